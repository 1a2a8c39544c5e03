/** The partitions of a topic with their replicas. A row opens the details of its replicas. */
import { useState } from "preact/hooks";
import {
  Badge,
  Button,
  type Column,
  Dialog,
  formatBytes,
  formatCount,
  hrefWith,
  may,
  Notice,
  param,
  plural,
  setParams,
  Table,
} from "../ui/mod.ts";
import { isTiered, type Partition, recordsIn, type Topic } from "./model.ts";
import { MovePartition } from "./moves.tsx";

type Log = Partition["logs"][number];

const figure = <Row,>(
  label: string,
  width: number,
  of: (row: Row) => number | null,
  format: (value: number | null) => string = formatCount,
): Column<Row> => ({ label, width, isNumeric: true, sortBy: of, cell: (row) => format(of(row)) });

function stateOf({ inSyncReplicas, offlineReplicas, addingReplicas, removingReplicas }: Partition, node: number) {
  if (offlineReplicas.includes(node)) return { tone: "bad", text: "offline" } as const;
  if (removingReplicas.includes(node)) return { tone: "accent", text: "leaving" } as const;
  if (addingReplicas.includes(node)) return { tone: "accent", text: "new" } as const;
  return inSyncReplicas.includes(node) ? { tone: "neutral", text: "in sync" } as const : { tone: "warning", text: "out of sync" } as const;
}

const COLUMNS: readonly Column<Partition>[] = [
  {
    label: "Partition",
    width: 100,
    sortBy: ({ partition }) => partition,
    cell: ({ partition }) => <a href={hrefWith({ replicas: partition })} aria-label={`Replicas of partition ${partition}`}>{partition}</a>,
  },
  {
    label: "Leader",
    width: 110,
    sortBy: ({ leader }) => leader,
    cell: ({ leader }) => leader === null ? <Badge tone="bad">No leader</Badge> : `Node ${leader}`,
  },
  {
    label: "Replicas",
    cell: (partition) => (
      <span class="replicas">
        {partition.logs.map(({ node }) => {
          const { tone, text } = stateOf(partition, node);
          return <Badge key={node} tone={tone}>{node}{tone !== "neutral" && ` ${text}`}</Badge>;
        })}
      </span>
    ),
  },
  {
    label: "In sync",
    width: 80,
    isNumeric: true,
    sortBy: (row) => row.inSyncReplicas.length,
    cell: (row) => `${row.inSyncReplicas.length} of ${row.logs.length}`,
  },
  figure("Start offset", 130, ({ startOffset }) => startOffset),
  figure("End offset", 130, ({ highWatermark }) => highWatermark),
  figure("Records", 130, recordsIn),
];
const LOCAL_COLUMNS: typeof COLUMNS = [...COLUMNS, figure("Size", 100, ({ sizeBytes }) => sizeBytes, formatBytes)];
/** Makes room by leaving out two columns that follow from the others. */
const TIERED_COLUMNS: typeof COLUMNS = [
  ...COLUMNS.filter(({ label }) => label !== "In sync" && label !== "Records"),
  figure("Local start", 130, ({ localStartOffset }) => localStartOffset),
  figure("Local size", 100, ({ sizeBytes }) => sizeBytes, formatBytes),
  figure("Total size", 100, ({ totalSizeBytes }) => totalSizeBytes, formatBytes),
];

export function Partitions({ topic: { name, topicId, partitions } }: { readonly topic: Topic }) {
  const unknownCount = partitions.filter(({ highWatermark }) => highWatermark === null).length;
  const opened = partitions.find(({ partition }) => String(partition) === param("replicas"));
  return (
    <>
      {unknownCount > 0 && (
        <Notice tone="warning">
          No leader reports the offsets of {plural(unknownCount, "partition")}. If this lasts, see the findings in the{" "}
          <a href="#/">overview</a>.
        </Notice>
      )}
      <Table
        label="Partitions"
        rows={partitions}
        columns={partitions.some(isTiered) ? TIERED_COLUMNS : LOCAL_COLUMNS}
        keyOf={({ partition }) => partition}
        onRowClick={({ partition }) => setParams({ replicas: partition })}
        empty={null}
      />
      <p class="hint">
        Topic id <span class="mono">{topicId}</span>
      </p>
      {opened && <Replicas topic={name} partition={opened} />}
    </>
  );
}

function Replicas({ topic, partition }: { readonly topic: string; readonly partition: Partition }) {
  const close = () => setParams({ replicas: null });
  const [isMoved, setMoved] = useState(false);
  if (isMoved) return <MovePartition topic={topic} partition={partition} onClose={close} />;
  const { endOffset, leader } = partition;
  const columns: readonly Column<Log>[] = [
    { label: "Node", cell: ({ node }) => `Node ${node}${node === leader ? ", leader" : ""}` },
    { label: "State", width: 120, cell: ({ node }) => <Badge tone={stateOf(partition, node).tone}>{stateOf(partition, node).text}</Badge> },
    figure("End of the log", 140, (log) => log.endOffset),
    figure("Records behind", 140, (log) => endOffset === null || log.endOffset === null ? null : Math.max(0, endOffset - log.endOffset)),
    figure("Size", 100, ({ sizeBytes }) => sizeBytes, formatBytes),
  ];
  return (
    <Dialog title={`Replicas of partition ${partition.partition}`} onClose={close} isWide>
      <div class="stack">
        <Table label="Replicas" rows={partition.logs} columns={columns} keyOf={({ node }) => node} sortParam="sortReplicas" empty={null} />
        <div class="actions">
          {may("alter", "cluster") && <Button onClick={() => setMoved(true)}>Move to other nodes</Button>}
          <Button onClick={close}>Close</Button>
        </div>
      </div>
    </Dialog>
  );
}
