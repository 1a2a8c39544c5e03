/** Compares the committed records of the replicas of a partition. Each replica deletes and compacts records on its own schedule. */
import type { RunningNode } from "../../node.ts";
import { batchSize, decodeBatch, forEachBatch, isTransactional, lastOffsetOf, readBatchHeader } from "../../protocol/mod.ts";
import type { LocalPartition } from "../../replication/mod.ts";
import { OffsetOutOfRange } from "../../storage/mod.ts";

const READ_BYTES = 1 << 20;
const READ_MS = 30_000;

export interface Replica {
  readonly node: RunningNode;
  readonly log: LocalPartition;
}

/**
 * Returns how the replicas differ above their highest log start offset, or null if they are equal. They must have the same bytes, or in a
 * compacted topic the same latest record of each key.
 */
export async function differenceInRecords(replicas: readonly Replica[]): Promise<string | null> {
  const highestStart = () => Math.max(...replicas.map(({ log }) => log.logStartOffset));
  const from = highestStart();
  const logs = await Promise.all(replicas.map((replica) => batchesOf(replica, from))).catch((error: unknown) => {
    if (error instanceof OffsetOutOfRange && highestStart() > from) return [];
    throw error;
  });
  // Retention has deleted records during the reads.
  if (highestStart() > from) return await differenceInRecords(replicas);
  const isCompacted = replicas.some(({ log }) => log.settings.log.cleanupPolicy.compact);
  // The latest record of a key may be aborted, and only some of the replicas may have removed it.
  if (isCompacted && logs.flat().some((batch) => isTransactional(readBatchHeader(batch, 0)))) return null;
  const [first, ...others] = logs.map((batches) => isCompacted ? latestRecords(batches, from) : Buffer.concat(batches));
  const at = others.findIndex((bytes) => !bytes.equals(first!));
  if (at < 0) return null;
  const [one, other] = [replicas[0]!, replicas[at + 1]!].map(({ node }) => node.services.nodeId);
  return `has other records on node ${other} than on node ${one}, from offset ${from} on`;
}

/** Returns the offset, key and value of the latest record of each key, in a form that can be compared. */
function latestRecords(batches: readonly Uint8Array[], from: number): Buffer {
  const records = batches.flatMap((batch) => decodeBatch(batch, 0, READ_BYTES)).filter(({ offset }) => offset >= from);
  const latest = new Map(records.map((record) => [String(record.key), record]));
  return Buffer.from([...latest].map(([key, { offset, value }]) => `${offset} ${key} ${value}`).sort().join("\n"));
}

/** Reads all committed batches of a replica from `from` on. */
async function batchesOf({ node, log }: Replica, from: number): Promise<readonly Uint8Array[]> {
  const batches: Uint8Array[] = [];
  for (let next = from; next < log.highWatermark;) {
    const read = await log.readFromDisk(next, READ_BYTES, node.services.io.deadlines.in("compare replicas", READ_MS));
    for (const chunk of read.chunks) {
      forEachBatch(chunk, (at) => {
        if (next >= log.highWatermark) return;
        batches.push(chunk.slice(at, at + batchSize(chunk, at)));
        next = lastOffsetOf(chunk, at) + 1;
      });
    }
    read.lease.release();
  }
  return batches;
}
