/** One queue: its figures, dead letters, partitions and workers. */
import {
  ActionMenu,
  api,
  Await,
  type Column,
  Empty,
  Facts,
  formatCount,
  formatDuration,
  FormDialog,
  href,
  hrefWith,
  isReadOnly,
  may,
  Name,
  navigate,
  Notice,
  Page,
  param,
  plural,
  type Responses,
  Stat,
  Stats,
  Table,
  Tabs,
  useData,
} from "../ui/mod.ts";
import { DeadLetterActions, DeadLetters } from "./dead_letters.tsx";

type Queue = Responses.QueueDetail;
type Partition = Queue["partitions"][number];
type Figures = Pick<Partition, "waiting" | "inProgress" | "delayed" | "oldestMs">;

const formatAge = (ms: number | null): string => ms === 0 ? "0 s" : formatDuration(ms);

export const countColumn = <Row,>(label: string, countOf: (row: Row) => number | null): Column<Row> => (
  { label, cell: (row) => formatCount(countOf(row)), sortBy: countOf, isNumeric: true, width: 115 }
);

export const FIGURE_COLUMNS: readonly Column<Figures>[] = [
  countColumn("Waiting", ({ waiting }) => waiting),
  countColumn("In progress", ({ inProgress }) => inProgress),
  countColumn("Delayed", ({ delayed }) => delayed),
  { ...countColumn<Figures>("Oldest", ({ oldestMs }) => oldestMs), cell: ({ oldestMs }) => formatAge(oldestMs) },
];

const PARTITION_COLUMNS: readonly Column<Partition>[] = [
  {
    label: "Topic",
    cell: ({ topic }) => (
      <a href={href(["topics", topic])}>
        <Name>{topic}</Name>
      </a>
    ),
  },
  countColumn("Partition", ({ partition }) => partition),
  ...FIGURE_COLUMNS,
];

const WORKER_COLUMNS: readonly Column<Queue["members"][number]>[] = [
  { label: "Client", cell: ({ clientId }) => <Name>{clientId}</Name>, sortBy: ({ clientId }) => clientId },
  { label: "Host", cell: ({ clientHost }) => <Name>{clientHost}</Name>, sortBy: ({ clientHost }) => clientHost },
  { label: "Member", cell: ({ memberId }) => <Name>{memberId}</Name>, isSecondary: true },
];

const TABS = { "": "Dead letters", "partitions": "Partitions", "workers": "Workers", "settings": "Settings" };

export function QueuePage({ groupId }: { readonly groupId: string }) {
  const loaded = useData((signal) => api<Queue>("GET", ["queues", groupId], { signal }), [groupId]);
  const tab = Object.hasOwn(TABS, param("tab")) ? param("tab") : "";
  const deletion = (close: () => void) => <DeleteQueue queue={loaded.data!} onClose={close} />;
  const actions = loaded.data && !isReadOnly.value && (
    <>
      <DeadLetterActions queue={loaded.data} />
      {may("delete", "group", groupId) && (
        <ActionMenu items={[{ label: "Delete queue", isOffered: true, isDestructive: true, dialog: deletion }]} />
      )}
    </>
  );
  return (
    <Page title={groupId} parent={{ label: "Queues", href: href(["queues"]) }} actions={actions}>
      <Await loaded={loaded}>
        {(queue) => (
          <>
            <Summary queue={queue} />
            <Tabs
              label="Parts of the queue"
              tabs={Object.entries(TABS).map(([name, label]) => ({
                label,
                href: hrefWith({ tab: name, sort: null }),
                isCurrent: name === tab,
              }))}
            />
            {tab === "" && <DeadLetters queue={queue} />}
            {tab === "partitions" && (
              <Table
                label="Partitions"
                rows={queue.partitions}
                columns={PARTITION_COLUMNS}
                keyOf={(row) => `${row.topic}:${row.partition}`}
                empty={<Empty title="The queue reads no topic" />}
              />
            )}
            {tab === "workers" && (
              <Table
                label="Workers"
                rows={queue.members}
                columns={WORKER_COLUMNS}
                keyOf={({ memberId }) => memberId}
                empty={<Empty title="No Kafka client has joined">Workers that use HTTP are not listed.</Empty>}
              />
            )}
            {tab === "settings" && <Settings queue={queue} />}
          </>
        )}
      </Await>
    </Page>
  );
}

function Summary({ queue }: { readonly queue: Queue }) {
  const { pendingDeadLetters, deadLetterProblem } = queue;
  return (
    <>
      {deadLetterProblem !== null && <Notice tone="bad">{deadLetterProblem}. Until then, dead records wait in the queue.</Notice>}
      <Stats>
        <Stat label="Waiting">{formatCount(queue.waiting)}</Stat>
        <Stat label="In progress">{formatCount(queue.inProgress)}</Stat>
        <Stat label="Delayed">{formatCount(queue.delayed)}</Stat>
        <Stat label="Oldest">{formatAge(queue.oldestMs)}</Stat>
        <Stat label="Dead" hint={pendingDeadLetters ? `and ${formatCount(pendingDeadLetters)} not written yet` : undefined}>
          {formatCount(queue.dead)}
        </Stat>
      </Stats>
    </>
  );
}

function Settings({ queue: { settings, deadLetterTopic } }: { readonly queue: Queue }) {
  const { deliveriesMax, lockMs, backoffMs, backoffMaxMs, isDelayed } = settings;
  return (
    <>
      <Facts
        facts={{
          "Deliveries": formatCount(deliveriesMax),
          "Lock": formatDuration(lockMs),
          "Back-off": backoffMs === 0 ? "None" : `${formatDuration(backoffMs)}, doubling up to ${formatDuration(backoffMaxMs)}`,
          "Delayed jobs": isDelayed ? "On" : "Off",
          "Dead letters": deadLetterTopic === null ? "None" : <Name>{deadLetterTopic}</Name>,
        }}
      />
      <p class="hint">
        Change them with <code>barnabas queue create</code>
      </p>
    </>
  );
}

function DeleteQueue({ queue: { groupId, members }, onClose }: { readonly queue: Queue; readonly onClose: () => void }) {
  const submit = async () => {
    await api("DELETE", ["groups", groupId]);
    navigate(href(["queues"]));
    return "Deleted the queue";
  };
  return (
    <FormDialog
      title="Delete the queue"
      action="Delete queue"
      isDestructive
      canSubmit={members.length === 0}
      onSubmit={submit}
      onClose={onClose}
    >
      <p>The queue forgets which jobs are done. Its topics and settings stay.</p>
      {members.length > 0 && <Notice tone="warning">First stop its {plural(members.length, "worker")}.</Notice>}
    </FormDialog>
  );
}
