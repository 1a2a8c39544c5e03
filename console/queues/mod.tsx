/** The area for queues, which are share groups. */
import {
  apiPages,
  Await,
  type Column,
  Empty,
  formatCount,
  href,
  Name,
  navigate,
  Notice,
  Page,
  type Responses,
  Table,
  useData,
} from "../ui/mod.ts";
import { countColumn, FIGURE_COLUMNS, QueuePage } from "./queue.tsx";

type Queue = Responses.Queue;

const linkTo = ({ groupId }: Queue) => href(["queues", groupId]);

const COLUMNS: readonly Column<Queue>[] = [
  {
    label: "Queue",
    cell: (queue) => (
      <a href={linkTo(queue)}>
        <Name>{queue.groupId}</Name>
      </a>
    ),
    sortBy: ({ groupId }) => groupId,
  },
  { label: "Topics", cell: ({ topics }) => <Name>{topics.join(", ")}</Name>, sortBy: ({ topics }) => topics[0], isSecondary: true },
  ...FIGURE_COLUMNS,
  {
    ...countColumn<Queue>("Dead", ({ dead }) => dead),
    cell: ({ dead, deadLetterProblem }) =>
      deadLetterProblem !== null
        ? <span class="badge bad">Blocked</span>
        : dead
        ? <span class="badge warning">{formatCount(dead)}</span>
        : formatCount(dead),
  },
];

export function Queues({ path: [groupId] }: { readonly path: readonly string[] }) {
  return groupId ? <QueuePage key={groupId} groupId={groupId} /> : <QueueList />;
}

function QueueList() {
  const loaded = useData(async (signal) => {
    const pages = await apiPages<Responses.QueuePage>(["queues"], { query: { limit: 200 }, signal });
    return { queues: pages.flatMap(({ queues }) => queues), isComplete: pages.every(({ complete }) => complete) };
  }, []);
  const none = (
    <Empty title="No queues yet">
      A queue gives each record to one worker, and retries those that fail. Try <code>barnabas queue create mailer --topic emails</code>
    </Empty>
  );
  return (
    <Page title="Queues">
      <Await loaded={loaded}>
        {({ queues, isComplete }) => (
          <>
            {!isComplete && <Notice tone="warning">Some queues may be missing, because a node is not available.</Notice>}
            <Table
              label="Queues"
              rows={queues}
              columns={COLUMNS}
              keyOf={({ groupId }) => groupId}
              onRowClick={(queue) => navigate(linkTo(queue))}
              empty={isComplete && none}
            />
          </>
        )}
      </Await>
    </Page>
  );
}
