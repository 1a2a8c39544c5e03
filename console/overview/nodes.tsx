/** The table of nodes. */
import { Badge, type Column, formatBytes, formatCount, formatDuration, Name, Table } from "../ui/mod.ts";
import type { Broker, Cluster, History, NodeHistory } from "./types.ts";

/** Used share of a disk from which its meter has the colour of a warning. */
const NEARLY_FULL = 0.9;

type Row = Broker & Partial<NodeHistory>;

export function Nodes({ cluster, history }: { readonly cluster: Cluster; readonly history: History }) {
  const rows = cluster.brokers.map((broker): Row => ({ ...history.nodes.find(({ id }) => id === broker.id), ...broker }));
  const columns: Column<Row>[] = [
    { label: "Node", cell: ({ id }) => <>{id} {id === cluster.controllerId && <Badge tone="accent">Controller</Badge>}</>, width: 120 },
    { label: "State", cell: (row) => <State row={row} />, width: 120 },
    {
      label: "Address",
      cell: ({ listeners }) => <Name>{listeners.map(({ host, port }) => `${host}:${port}`).join(", ")}</Name>,
      width: 140,
    },
    { label: "Version", cell: ({ version }) => version ?? "–", width: 80 },
    {
      label: "Uptime",
      cell: ({ startedAtMs: at }) => formatDuration(at ? Math.max(0, Date.now() - at) : null),
      isNumeric: true,
      width: 110,
    },
    { label: "Leads", cell: ({ leaderCount }) => formatCount(leaderCount), isNumeric: true, width: 70 },
    { label: "In sync", cell: (row) => `${formatCount(row.inSyncCount)} of ${formatCount(row.replicaCount)}`, isNumeric: true, width: 120 },
    { label: "Stored", cell: ({ disk }) => formatBytes(disk?.logBytes), isNumeric: true, width: 90 },
    { label: "Disk", cell: ({ disk }) => disk ? <FreeDisk {...disk} /> : "–", isNumeric: true, width: 175 },
  ];
  return <Table label="Nodes" rows={rows} columns={columns} keyOf={({ id }) => id} empty={null} />;
}

function State({ row: { version, fenced, inSyncCount, replicaCount } }: { readonly row: Row }) {
  if (!version) return <Badge tone="bad">Unreachable</Badge>;
  if (fenced) return <Badge tone="bad">Fenced</Badge>;
  return inSyncCount < replicaCount ? <Badge tone="warning">Catching up</Badge> : <Badge tone="good">Running</Badge>;
}

function FreeDisk({ totalBytes, freeBytes }: { readonly totalBytes: number; readonly freeBytes: number }) {
  const used = 1 - freeBytes / Math.max(1, totalBytes);
  const percent = `${Math.round(used * 100)}%`;
  return (
    <span title={`${percent} of ${formatBytes(totalBytes)} used`}>
      {formatBytes(freeBytes)} free
      <span class={`disk-meter ${used >= NEARLY_FULL ? "warning" : "accent"}`} style={{ "--used": percent }} />
    </span>
  );
}
