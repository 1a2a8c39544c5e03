/**
 * Checks the second row of the fault model (decision 95): each acknowledged record is still in its partition, or a node has set it aside
 * and `doctor` reports that. Call these functions when all nodes run and are in sync.
 */
import { setAsideFacts, setAsideFindings } from "../../diagnosis/mod.ts";
import type { RunningNode } from "../../node/mod.ts";
import { decodeBatch, forEachBatch, isControl, readBatchHeader } from "../../protocol/mod.ts";
import type { LocalPartition } from "../../replication/mod.ts";
import type { History, Produced } from "../history.ts";
import { byPartition, changesOf, eventsOf, latestEffectAt, lossesOf, partitionName } from "../oracles/facts.ts";
import { recordIdIn } from "../workloads/values.ts";
import { batchesOf } from "./replica_records.ts";

const BATCH_BYTES_MAX = 1 << 24;

/** Returns the findings of `doctor` about old copies and set-aside records. */
export const lossFindings = (nodes: readonly RunningNode[]) => [
  ...setAsideFindings({ brokers: nodes.map(({ services }) => ({ id: services.nodeId, ...setAsideFacts(services) })) }),
];

/** Returns the ids of the records in the files that a node reports. */
export async function setAsideRecords({ services: { storage: { setAside } } }: RunningNode): Promise<readonly string[]> {
  const parts: Uint8Array[] = [];
  for (const { id } of setAside.reported) {
    for (let position = 0, part; (part = await setAside.read(id, position))?.length; position += part!.length) parts.push(part!);
  }
  return parts.flatMap(recordIdsIn);
}

/**
 * Returns a problem for each acknowledged record that is neither in its partition, nor set aside and reported.
 * @param excused ids of the records whose last copy was on a bad disk.
 */
export async function destroyedRecords(
  nodes: readonly RunningNode[],
  history: History,
  excused: ReadonlySet<string>,
): Promise<readonly string[]> {
  const named = lossFindings(nodes).filter(({ id }) => id === "records-set-aside").flatMap((finding) => finding.nodes);
  const setAside = new Set(
    (await Promise.all(nodes.filter(({ services }) => named.includes(services.nodeId)).map(setAsideRecords))).flat(),
  );
  const { deleted, retained } = lossesOf(history);
  const problems: string[] = [];
  for (const [place, produced] of byPartition(eventsOf(history, "produced"))) {
    const { topic, partition } = produced[0]!;
    const acknowledged = produced.filter(({ outcome, recordId }) => outcome === "ok" && !excused.has(recordId));
    if (acknowledged.length === 0 || deleted.has(topic) || retained.has(topic)) continue;
    const replicas = nodes.map((node) => ({ node, log: node.services.partitions.byName(topic, partition) as LocalPartition }));
    const leader = replicas.find(({ log }) => log?.isLeader) ?? replicas.find(({ log }) => log !== null)!;
    const present = new Set((await batchesOf(leader, leader.log.localStartOffset)).flatMap(recordIdsIn));
    for (const event of acknowledged) {
      const { recordId, offset } = event;
      if (present.has(recordId) || setAside.has(recordId) || mayBeDeleted(history, event) || mayBeCompacted(produced, event)) continue;
      problems.push(`destroyed-record: ${place}: ${recordId} was acknowledged at offset ${offset}, and is neither readable nor set aside`);
    }
  }
  return problems;
}

const mayBeDeleted = (history: History, record: Produced): boolean =>
  changesOf(history, "deleteRecords").some((deletion) =>
    partitionName(deletion) === partitionName(record) && latestEffectAt(deletion) >= record.invokedAt &&
    (Number(deletion.detail) > record.offset || Number(deletion.detail) < 0)
  );

/** A transaction counts as aborted if its marker is lost. Without idempotence, a delayed request can write a record again at any offset. */
const mayBeCompacted = (produced: readonly Produced[], record: Produced): boolean =>
  record.key !== undefined && (record.isTombstone === true || record.transaction !== undefined ||
    produced.some((other) =>
      other !== record && other.key === record.key && other.outcome !== "failed" &&
      (other.offset < 0 || other.offset > record.offset || !other.idempotent)
    ));

function recordIdsIn(batches: Uint8Array): readonly string[] {
  const ids: string[] = [];
  forEachBatch(batches, (at) => {
    if (!isControl(readBatchHeader(batches, at))) ids.push(...decodeBatch(batches, at, BATCH_BYTES_MAX).map(recordIdIn));
  });
  return ids;
}
