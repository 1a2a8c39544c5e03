/** The limits of users and client ids. */
import {
  api,
  apiList,
  Await,
  type Column,
  Confirm,
  DialogButton,
  formatBytes,
  FormDialog,
  may,
  Name,
  type Responses,
  Select,
  TextField,
  useData,
  useForm,
} from "../ui/mod.ts";
import { List } from "./list.tsx";

const perSecond = (bytes: number) => `${formatBytes(bytes)}/s`;

const LIMITS = [
  { key: "producer_byte_rate", label: "Produce", unit: "Bytes per second and node", format: perSecond },
  { key: "consumer_byte_rate", label: "Fetch", unit: "Bytes per second and node", format: perSecond },
  { key: "request_percentage", label: "Request time", unit: "Percent of one thread", format: (value: number) => `${value} %` },
  {
    key: "controller_mutation_rate",
    label: "Partition changes",
    unit: "Created or deleted per second",
    format: (value: number) => `${value}/s`,
  },
] as const;

type LimitKey = (typeof LIMITS)[number]["key"];

type Entity = Pick<Quota, "user" | "clientId">;
type Quota = Responses.Quota;

function entityText({ user, clientId }: Entity): string {
  const part = (noun: string, name: Entity["user"]) => name === undefined ? [] : [name === null ? `each ${noun}` : `${noun} "${name}"`];
  return [...part("user", user), ...part("client id", clientId)].join(" with ");
}

const nameCell = (name: Entity["user"]) =>
  typeof name === "string" ? <Name>{name}</Name> : <span class="muted">{name === null ? "each (default)" : "any"}</span>;

const COLUMNS: readonly Column<Quota>[] = [
  { label: "User", cell: ({ user }) => nameCell(user), sortBy: ({ user }) => user },
  { label: "Client id", cell: ({ clientId }) => nameCell(clientId), sortBy: ({ clientId }) => clientId },
  ...LIMITS.map(({ key, label, format }): Column<Quota> => ({
    label,
    width: label.length > 12 ? 150 : 120,
    isNumeric: true,
    cell: (quota) => typeof quota[key] === "number" ? format(quota[key]) : <span class="muted">–</span>,
    sortBy: (quota) => quota[key],
  })),
];

const ACTIONS: Column<Quota> = {
  label: "Actions",
  width: 140,
  isNumeric: true,
  isLabelHidden: true,
  cell: (quota) => (
    <>
      <DialogButton
        kind="quiet"
        label={`Edit quota of ${entityText(quota)}`}
        dialog={(close) => <SetQuota quota={quota} onClose={close} />}
      >
        Edit
      </DialogButton>
      <DialogButton
        kind="quiet"
        label={`Delete quota of ${entityText(quota)}`}
        dialog={(close) => <DeleteQuota quota={quota} onClose={close} />}
      >
        Delete
      </DialogButton>
    </>
  ),
};

export function Quotas() {
  const loaded = useData((signal) => apiList(["quotas"], (page: Responses.QuotaPage) => page.quotas, { signal }), []);
  const mayChange = may("alter-configs", "cluster");
  return (
    <Await loaded={loaded}>
      {(quotas) => (
        <List
          noun="quotas"
          rows={quotas}
          columns={COLUMNS}
          textOf={entityText}
          mayChange={mayChange}
          actions={ACTIONS}
          add={<DialogButton kind="primary" dialog={(close) => <SetQuota onClose={close} />}>Add quota</DialogButton>}
        >
          Add a quota to keep one client from slowing down the others.
        </List>
      )}
    </Await>
  );
}

/** Changes `quota`, or adds one. */
function SetQuota({ quota, onClose }: { quota?: Quota; onClose: () => void }) {
  const [names, bindName] = useForm({ userScope: "one", user: "", clientScope: "any", clientId: "" });
  const [texts, bind] = useForm(Object.fromEntries(LIMITS.map(({ key }) => [key, String(quota?.[key] ?? "")])) as Record<LimitKey, string>);
  const nameOf = (scope: string, name: string) => scope === "one" ? name : scope === "each" ? null : undefined;
  const { user, clientId } = quota ?? { user: nameOf(names.userScope, names.user), clientId: nameOf(names.clientScope, names.clientId) };
  const submit = async () => {
    if (user === undefined && clientId === undefined) throw new Error("Choose a user or a client id");
    if (LIMITS.every(({ key }) => texts[key] === "")) throw new Error("Enter at least one limit");
    // An empty field of a new quota must not remove a limit that the user has not seen.
    const limits = LIMITS.map(({ key }) => [key, texts[key] !== "" ? Number(texts[key]) : quota && null]);
    await api("PATCH", ["quotas"], { body: { user, clientId, ...Object.fromEntries(limits) } });
    return `Saved the quota of ${entityText({ user, clientId })}`;
  };
  const scopes = (noun: string) => [["one", `One ${noun}`], ["each", `Default for each ${noun}`], ["any", "Any"]] as const;
  return (
    <FormDialog title={quota ? `Quota of ${entityText(quota)}` : "Add quota"} action="Save" onSubmit={submit} onClose={onClose}>
      {quota === undefined && (
        <>
          <div class="fields">
            <Select label="Users" options={scopes("user")} {...bindName("userScope")} />
            {names.userScope === "one" && <TextField label="User name" required {...bindName("user")} />}
          </div>
          <div class="fields">
            <Select label="Clients" options={scopes("client id")} {...bindName("clientScope")} />
            {names.clientScope === "one" && <TextField label="Client id" required {...bindName("clientId")} />}
          </div>
        </>
      )}
      <div class="fields">
        {LIMITS.map(({ key, label, unit, format }) => (
          <TextField
            key={key}
            label={label}
            type="number"
            min={0}
            step="any"
            placeholder="No limit"
            hint={texts[key] === "" || format !== perSecond ? unit : `${format(Number(texts[key]))} on each node`}
            {...bind(key)}
          />
        ))}
      </div>
    </FormDialog>
  );
}

function DeleteQuota({ quota, onClose }: { quota: Quota; onClose: () => void }) {
  const body = { ...quota, ...Object.fromEntries(LIMITS.map(({ key }) => [key, null])) };
  const lost = LIMITS.flatMap(({ key, label, format }) =>
    typeof quota[key] === "number" ? [`${label.toLowerCase()} ${format(quota[key])}`] : []
  );
  const submit = () => api("PATCH", ["quotas"], { body }).then(() => "Deleted the quota");
  return (
    <Confirm title={`Delete the quota of ${entityText(quota)}?`} action="Delete quota" onSubmit={submit} onClose={onClose}>
      These limits end at once: {lost.join(", ")}. A more general quota may then apply.
    </Confirm>
  );
}
