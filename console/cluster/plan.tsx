/** The moves that run, those that balancing has planned, and the topics that it leaves out. */
import {
  api,
  Await,
  Button,
  type Column,
  DialogButton,
  Empty,
  formatBytes,
  FormDialog,
  href,
  may,
  Name,
  Notice,
  plural,
  type Responses,
  Section,
  Table,
  useData,
} from "../ui/mod.ts";
import type { Balance, PlannedMove } from "./types.ts";

export const REFRESH_MS = 2_000;

const REASONS: Readonly<Record<PlannedMove["reason"], string>> = {
  leaving: "A node leaves",
  gone: "A node is gone",
  racks: "Spread over racks",
  replicas: "Even out replicas",
  bytes: "Even out bytes",
  leaders: "Even out leaders",
};

const topicLink = (topic: string) => (
  <a href={href(["topics", topic])}>
    <Name>{topic}</Name>
  </a>
);

type AnyMove = Pick<PlannedMove, "topic" | "partition" | "from" | "to">;

const keyOf = ({ topic, partition }: AnyMove) => `${topic}:${partition}`;

const COLUMNS: readonly Column<AnyMove>[] = [
  { label: "Topic", cell: ({ topic }) => topicLink(topic) },
  { label: "Partition", cell: ({ partition }) => partition, isNumeric: true, width: 90 },
  { label: "From", cell: ({ from }) => from.join(", "), width: 120 },
  { label: "To", cell: ({ to }) => to.join(", "), width: 120 },
];

const PLAN_COLUMNS: readonly Column<PlannedMove>[] = [
  ...COLUMNS,
  { label: "Reason", cell: ({ reason }) => REASONS[reason], width: 160, isSecondary: true },
  { label: "To copy", cell: ({ bytes }) => formatBytes(bytes), isNumeric: true, width: 100, isSecondary: true },
];

type RunningMove = Responses.Move;

export function RunningMoves() {
  const loaded = useData((signal) => api<Responses.MovePage>("GET", ["moves"], { signal }), [], REFRESH_MS);
  const columns: Column<RunningMove>[] = [...COLUMNS, {
    label: "Progress",
    cell: (move) => move.obstacle === null ? <Progress {...move} /> : <Name>{move.obstacle}</Name>,
    width: 310,
  }];
  return (
    <Section title="Running moves">
      <Await loaded={loaded}>
        {(page) => (
          <>
            <div>
              {plural(page.moveCount, "partition")}: <Progress {...page} />
            </div>
            <Table label="Running moves" rows={page.moves} columns={columns} keyOf={keyOf} empty={null} />
          </>
        )}
      </Await>
    </Section>
  );
}

const Progress = ({ copiedBytes, totalBytes }: Pick<RunningMove, "copiedBytes" | "totalBytes">) => (
  <>
    <progress aria-label="Copied" value={copiedBytes} max={totalBytes || 1} /> {formatBytes(copiedBytes)} of {formatBytes(totalBytes)}
  </>
);

interface PlanProps {
  readonly balance: Balance;
  readonly isBalancing: boolean;
  readonly setBalancing: (isBalancing: boolean) => void;
}

export function Plan({ balance: { planned, runningCount, waitsFor, isOutage, obstacles }, isBalancing, setBalancing }: PlanProps) {
  const isOffered = isBalancing || waitsFor !== null && planned.length > 0 && may("alter", "cluster");
  const button = <Button onClick={() => setBalancing(!isBalancing)}>{isBalancing ? "Stop balancing" : "Balance now"}</Button>;
  const isBalanced = !isOutage && runningCount === 0 && obstacles.length === 0;
  const empty = (
    <Empty title={isBalanced ? "The cluster is balanced" : "No move is planned"}>
      Partitions move when a node joins, leaves or stays down, or when the load becomes uneven.
    </Empty>
  );
  return (
    <Section title="Planned moves" actions={isOffered && button}>
      {isBalancing
        ? <Notice>Further moves start while this page is visible.</Notice>
        : waitsFor !== null && (isOutage || planned.length > 0) && <Notice>{waitsFor}.</Notice>}
      <Table label="Planned moves" rows={planned} columns={PLAN_COLUMNS} keyOf={keyOf} empty={empty} />
    </Section>
  );
}

export function Pinned({ topics }: { readonly topics: readonly string[] }) {
  if (topics.length === 0) return null;
  const unpin = (topic: string) => (close: () => void) => {
    const submit = () => api("DELETE", ["balance", "pinned", topic]).then(() => "Unpinned the topic");
    return (
      <FormDialog title="Unpin the topic" action="Unpin" onSubmit={submit} onClose={close}>
        <div>
          Balancing may then undo moves of <bdi>{topic}</bdi> that were made by hand.
        </div>
      </FormDialog>
    );
  };
  const columns: Column<string>[] = [{ label: "Topic", cell: topicLink }, {
    label: "Actions",
    isLabelHidden: true,
    isNumeric: true,
    width: 90,
    cell: (topic) =>
      may("alter", "cluster") && <DialogButton kind="quiet" label={`Unpin ${topic}`} dialog={unpin(topic)}>Unpin</DialogButton>,
  }];
  return (
    <Section title="Pinned topics">
      <Notice>The replicas of these topics were placed by hand. They move only if a node leaves or is gone.</Notice>
      <Table label="Pinned topics" rows={topics} columns={columns} keyOf={(topic) => topic} empty={null} />
    </Section>
  );
}
