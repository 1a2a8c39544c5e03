/** Lists and deletes the ACLs of the cluster. */
import {
  api,
  apiPages,
  Await,
  Badge,
  type Column,
  Confirm,
  DialogButton,
  may,
  Name,
  Notice,
  param,
  type Responses,
  setParams,
  useData,
} from "../ui/mod.ts";
import { List } from "./list.tsx";
import { type Acl, aclText, resourceText } from "./acl.ts";
import { AddAcls } from "./add_acls.tsx";

/** Further notes appear only as the tooltips of their rows. */
const NOTES_MAX = 3;

const COLUMNS: readonly Column<Acl>[] = [
  { label: "Principal", cell: ({ principal }) => <Name>{principal}</Name>, sortBy: ({ principal }) => principal },
  {
    label: "Permission",
    width: 110,
    cell: ({ permission }) => permission === "allow" ? <Badge tone="good">Allow</Badge> : <Badge tone="bad">Deny</Badge>,
    sortBy: ({ permission }) => permission,
  },
  { label: "Operation", width: 150, cell: ({ operation }) => operation, sortBy: ({ operation }) => operation },
  { label: "Resource", cell: (acl) => <Name>{resourceText(acl)}</Name>, sortBy: resourceText },
  { label: "Host", width: 130, cell: ({ host }) => host === "*" ? <span class="muted">any</span> : <Name>{host}</Name> },
];

const noteColumn = (notes: ReadonlyMap<string, string>): Column<Acl> => ({
  label: "Note",
  width: 130,
  cell: ({ principal }) =>
    notes.has(principal) && (
      <span title={notes.get(principal)}>
        {principal.startsWith("User:") ? <Badge>Unknown user</Badge> : <Badge tone="warning">No effect</Badge>}
      </span>
    ),
});

const ACTIONS: Column<Acl> = {
  label: "Actions",
  width: 90,
  isNumeric: true,
  isLabelHidden: true,
  cell: (acl) => (
    <DialogButton kind="quiet" label={`Delete: ${aclText(acl)}`} dialog={(close) => <DeleteAcl acl={acl} onClose={close} />}>
      Delete
    </DialogButton>
  ),
};

async function load(signal: AbortSignal) {
  const query = { principal: "User:ANONYMOUS", operation: "describe", resourceType: "cluster" };
  const [pages, { isEnforced }] = await Promise.all([
    apiPages<Responses.AclPage>(["acls"], { signal }),
    api<Responses.Decision>("GET", ["acls", "check"], { query, signal }),
  ]);
  const notes = new Map(pages.flatMap((page) => Object.entries(page.notes)));
  return { acls: pages.flatMap((page) => page.acls), notes, isEnforced };
}

export const NotEnforced = () => (
  <Notice tone="warning">
    ACLs are not enforced, so every client may do everything. To enforce them, set <code>authorizer.class.name</code> and turn off{" "}
    <code>authorizer.log.only</code>.
  </Notice>
);

export function Acls() {
  const loaded = useData(load, []);
  const mayChange = may("alter", "cluster");
  return (
    <Await loaded={loaded}>
      {({ acls, notes, isEnforced }) => (
        <>
          {!isEnforced && <NotEnforced />}
          <List
            noun="ACLs"
            rows={acls}
            columns={notes.size === 0 ? COLUMNS : [...COLUMNS, noteColumn(notes)]}
            textOf={aclText}
            mayChange={mayChange}
            actions={ACTIONS}
            add={<DialogButton kind="primary" dialog={(close) => <AddAcls onClose={close} />}>Add ACLs</DialogButton>}
          >
            Add ACLs to let a user produce to a topic or consume from it. Super users need none.
          </List>
          {[...new Set(notes.values())].slice(0, NOTES_MAX).map((note) => <p key={note} class="hint">{note}</p>)}
          {mayChange && param("grant") !== "" && <AddAcls user={param("grant")} onClose={() => setParams({ grant: null })} />}
        </>
      )}
    </Await>
  );
}

function DeleteAcl({ acl, onClose }: { acl: Acl; onClose: () => void }) {
  const submit = () => api("DELETE", ["acls"], { query: { ...acl } }).then(() => "Deleted the ACL");
  return (
    <Confirm title="Delete this ACL?" action="Delete ACL" onSubmit={submit} onClose={onClose}>
      <strong>{aclText(acl)}.</strong> {acl.permission === "allow"
        ? "Clients lose this permission at once, unless another ACL allows it."
        : "Clients gain this permission at once, if another ACL allows it."}
    </Confirm>
  );
}
