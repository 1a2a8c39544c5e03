/** Compares the committed records of the replicas of a partition. Each replica deletes and compacts records on its own schedule. */
import { sleep } from "../../io/mod.ts";
import type { RunningNode } from "../../node/mod.ts";
import {
  AbortedTransactions,
  batchSize,
  decodeBatch,
  type DecodedRecord,
  forEachBatch,
  isControl,
  isTransactional,
  lastOffsetOf,
  readBatchHeader,
} from "../../protocol/mod.ts";
import type { LocalPartition } from "../../replication/mod.ts";
import { OffsetOutOfRange } from "../../storage/mod.ts";
import type { Produced } from "../history.ts";
import { returnedKeys } from "../oracles/deleted_keys.ts";

const READ_BYTES = 1 << 20;
const READ_MS = 30_000;

/** The records to compare. Use `read_committed` only after all transactions have ended. */
export type Isolation = "read_uncommitted" | "read_committed";

export interface Replica {
  readonly node: RunningNode;
  readonly log: LocalPartition;
}

/**
 * Returns how the replicas differ above their highest log start offset, or null if they are equal. They must have the same bytes, or in a
 * compacted topic the same latest value of each key, and no value that a tombstone has deleted.
 * @param produced the records that clients have sent to this partition.
 */
export async function differenceInRecords(
  replicas: readonly Replica[],
  produced: readonly Produced[],
  isolation: Isolation,
): Promise<string | null> {
  const isCommitted = isolation === "read_committed";
  const sizes = () => replicas.map(({ log }) => log.sizeBytes).join();
  const sizesBefore = sizes();
  const highestStart = () => Math.max(...replicas.map(({ log }) => Math.max(log.logStartOffset, log.localStartOffset)));
  const from = highestStart();
  const blocked = replicas.find(({ log }) => isCommitted && log.lastStableOffset < log.highWatermark);
  if (blocked !== undefined) {
    const { node, log: { lastStableOffset } } = blocked;
    // An unclean election has lost the marker, and the leader cannot abort the transaction: it may never have had the deleted records.
    if (from > 0 && lastStableOffset <= from) return null;
    return `has an open transaction on node ${node.services.nodeId}, at offset ${lastStableOffset}`;
  }
  const logs = await Promise.all(replicas.map((replica) => (isCommitted ? visibleBatchesOf : batchesOf)(replica, from))).catch(
    (error: unknown) => {
      if (error instanceof OffsetOutOfRange && highestStart() > from) return [];
      throw error;
    },
  );
  // Retention has deleted records during the reads.
  if (highestStart() > from) return await differenceInRecords(replicas, produced, isolation);
  const isCompacted = replicas.some(({ log }) => log.settings.log.cleanupPolicy.compact);
  // The latest record of a key may be aborted, and only some of the replicas may have removed it.
  if (isCompacted && !isCommitted && logs.flat().some((batch) => isTransactional(readBatchHeader(batch, 0)))) return null;
  // A read may have seen a value before compaction removed it, and then have missed its tombstone.
  if (isCompacted && sizes() !== sizesBefore) {
    return await differenceInRecords(replicas, produced, isolation);
  }
  const values = isCompacted ? logs.map((batches) => latestValues(batches, from)) : null;
  for (const [at, latest] of values?.entries() ?? []) {
    const [problem] = returnedKeys(produced, latest);
    if (problem !== undefined) return `has a deleted key on node ${replicas[at]!.node.services.nodeId}: ${problem}`;
  }
  const [first, ...others] = values?.map(comparable) ?? logs.map((batches) => Buffer.concat(batches));
  const at = others.findIndex((bytes) => !bytes.equals(first!));
  if (at < 0) return null;
  const [one, other] = [replicas[0]!, replicas[at + 1]!].map(({ node }) => node.services.nodeId);
  return `has other records on node ${other} than on node ${one}, from offset ${from} on`;
}

/** Returns the latest record of each key, unless it is a tombstone: some replicas may have removed that already. */
function latestValues(batches: readonly Uint8Array[], from: number): ReadonlyMap<string, DecodedRecord> {
  // The control batches of a restored log have a key too.
  const records = batches.filter((batch) => !isControl(readBatchHeader(batch, 0))).flatMap((batch) => decodeBatch(batch, 0, READ_BYTES))
    .filter(({ offset }) => offset >= from);
  const latest = new Map(records.map((record) => [Buffer.from(record.key ?? []).toString("latin1"), record]));
  return new Map([...latest].filter(([, { value }]) => value !== null));
}

const comparable = (latest: ReadonlyMap<string, DecodedRecord>): Buffer =>
  Buffer.from([...latest].map(([key, { offset, value }]) => `${offset} ${key} ${value}`).sort().join("\n"));

/** A follower can know that records are committed before they are on its own disk. Until then, a read finds nothing. */
const waitForSync = ({ services: { io } }: RunningNode): Promise<void> => sleep(io.timers, 1);

/** Reads all committed batches of a replica from `from` on. */
export async function batchesOf({ node, log }: Replica, from: number): Promise<readonly Uint8Array[]> {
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
    read.bufferRef.release();
    if (read.chunks.length === 0) await waitForSync(node);
  }
  return batches;
}

/** Reads the batches that a `read_committed` consumer would get from this replica, from `from` on. */
async function visibleBatchesOf({ node, log }: Replica, from: number): Promise<readonly Uint8Array[]> {
  const batches: Uint8Array[] = [];
  for (let next = from; next < log.lastStableOffset;) {
    const request = { fetchOffset: next, maxBytes: READ_BYTES, atLeastOne: true, reader: "committed" } as const;
    const { records, abortedTransactions } = await log.read(request, node.services.io.deadlines.in("compare replicas", READ_MS));
    const aborted = new AbortedTransactions(abortedTransactions ?? []);
    for (const chunk of records.chunks) {
      forEachBatch(chunk, (at) => {
        if (aborted.isVisible(chunk, at)) batches.push(chunk.slice(at, at + batchSize(chunk, at)));
        next = lastOffsetOf(chunk, at) + 1;
      });
    }
    records.bufferRef.release();
    if (records.chunks.length === 0) await waitForSync(node);
  }
  return batches;
}
