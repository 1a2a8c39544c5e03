/**
 * Compares the logs of a restarted node with the other replicas that may become leader, before the node leads anything.
 *
 * A replica with a longer log may only have records that were never committed. But the restarted node may also have forgotten records,
 * because its disk was restored from a snapshot of its last moments. The two cases look the same, so it must catch up first (decision 35).
 *
 * This runs only below version level 6, where the metadata cannot store a doubt (decision 91).
 */
import type { OutgoingConnection } from "../../peers/mod.ts";
import type { Io } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/mod.ts";
import type { LogEnd, ShorterLog } from "../../state/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import { ANY_EPOCH, LogEnds } from "../messages.ts";
import type { LocalPartition } from "../partition/partition.ts";

/** Maximum time to wait for replicas that are down or still starting, in addition to one round trip. */
const WAIT_MS = 2_000;

const log = logOf("replication");

/** Another node with a connection for replication. */
export interface ComparedNode {
  readonly id: NodeId;
  /** Calls `use` now if the connection is open, and after each reconnect, until the call is cancelled. */
  whileConnected(use: (connection: OutgoingConnection) => void): { cancel(): void };
}

const mayLead = ({ image }: LocalPartition, id: NodeId): boolean => image.isr.includes(id) || image.elr.includes(id);

const isBehind = (own: LogEnd, other: LogEnd): boolean =>
  other.endOffset > 0 && (own.epoch < other.epoch || own.epoch === other.epoch && own.endOffset < other.endOffset);

/**
 * Returns the partitions in which another replica that may lead has a longer log, or an intact one while the local log is unverified.
 * One answer for each partition is enough, because each such replica has all committed records.
 */
export async function findShorterLogs(
  io: Io,
  own: NodeId,
  nodes: readonly ComparedNode[],
  partitions: Iterable<LocalPartition>,
  roundTripMs: number,
): Promise<readonly ShorterLog[]> {
  const open = new Set([...partitions].filter((partition) => mayLead(partition, own) && nodes.some(({ id }) => mayLead(partition, id))));
  if (open.size === 0) return [];
  const shorter: ShorterLog[] = [];
  const { promise, resolve } = Promise.withResolvers<void>();
  const silent = new Set(nodes.filter(({ id }) => open.values().some((partition) => mayLead(partition, id))));
  const asking = [...silent].map((node) =>
    node.whileConnected((connection) => {
      const asked = [...open].filter((partition) => mayLead(partition, node.id));
      const keys = asked.map(({ topicId, partition }) => ({ topicId, partition }));
      connection.request(LogEnds, { partitions: keys.map((key) => ({ ...key, partitionEpoch: ANY_EPOCH })) }, ({ partitions: ends }) => {
        for (const [at, partition] of asked.entries()) {
          const end = ends[at];
          if (end === undefined || end.endOffset < 0 || !open.delete(partition)) continue;
          if (partition.isUnverified || isBehind(partition.logEnd, end)) shorter.push({ ...keys[at]!, longerOn: node.id });
        }
        silent.delete(node);
        if (open.size === 0 || silent.size === 0) resolve();
      });
    })
  );
  const timer = io.timers.after(WAIT_MS + roundTripMs, resolve);
  await promise;
  for (const each of [timer, ...asking]) each.cancel();
  open.clear(); // Ignores late answers.
  if (shorter.length > 0) {
    log("info", "Other replicas have records that this node lacks. It copies them before it leads", { partitions: shorter.length });
  }
  return shorter;
}
