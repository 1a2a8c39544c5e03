/**
 * Reads the log of a coordinator's partition. Loading fails if any batch is damaged, because skipping the batch could make the
 * coordinator return outdated offsets.
 */
import type { Io } from "../io/mod.ts";
import { forEachBatch } from "../protocol/records/mod.ts";
import type { Partition } from "../replication/types.ts";
import type { ReplayBudget } from "./replay_budget.ts";

/** Timeout of one read. */
const READ_BUDGET_MS = 30_000;

/**
 * Reads all records up to the current log end, and waits until they are committed.
 * @param replay applies whole batches. Returns the offset after the last one, or -1 if there is none.
 * @param onWait called before each wait for the high watermark.
 * @param isClosed checked after each pause that `budget` requires.
 * @returns False if leadership was lost or the shard was closed meanwhile.
 * @throws Errors of `partition.read`, and errors for damaged records.
 */
export async function loadLog(
  io: Io,
  partition: Partition,
  bufferBytes: number,
  budget: ReplayBudget,
  replay: (bytes: Uint8Array) => number,
  onWait: () => void,
  isClosed: () => boolean,
): Promise<boolean> {
  const end = partition.logEndOffset;
  let offset = partition.logStartOffset;
  while (offset < end) {
    if (!partition.isLeader) return false;
    if (partition.highWatermark <= offset) {
      onWait();
      await nextChange(partition);
      continue;
    }
    const request = { fetchOffset: offset, maxBytes: bufferBytes, atLeastOne: true, reader: "consumer" } as const;
    const { records, highWatermark } = await partition.read(request, io.deadlines.in("coordinator.load", READ_BUDGET_MS));
    try {
      let next = -1;
      for (const batch of batchesOf(joined(records.chunks, records.byteLength))) {
        while (budget.isSpent) {
          await budget.nextTurn();
          if (isClosed()) return false;
        }
        budget.spend(batch.length);
        next = replay(batch);
      }
      // The read returns no batches if compaction has removed all of them up to the high watermark.
      offset = next === -1 ? highWatermark : next;
    } finally {
      records.bufferRef.release();
    }
  }
  return true;
}

function batchesOf(bytes: Uint8Array): Uint8Array[] {
  const batches: Uint8Array[] = [];
  forEachBatch(bytes, (at, size) => void batches.push(bytes.subarray(at, at + size)));
  return batches;
}

function joined(chunks: readonly Uint8Array[], byteLength: number): Uint8Array {
  if (chunks.length === 1) return chunks[0]!;
  const bytes = new Uint8Array(byteLength);
  let at = 0;
  for (const chunk of chunks) {
    bytes.set(chunk, at);
    at += chunk.length;
  }
  return bytes;
}

/** Waits until the partition's high watermark or another of its offsets changes, or until the partition closes. */
function nextChange(partition: Partition): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const watching = partition.subscribe(() => {
    watching.cancel();
    resolve();
  });
  return promise;
}
