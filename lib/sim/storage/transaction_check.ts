/** Checks what `read_committed` consumers get: the last stable offset, and the aborted transactions among the records. */
import { forEachBatch, isControl, isTransactional, readBatchHeader, readEndTransactionMarker } from "../../protocol/records/mod.ts";
import type { AbortedTransaction, PartitionLog } from "../../storage/mod.ts";
import { Violation } from "../world.ts";
import type { PartitionModel } from "./partition_model.ts";

/**
 * Returns the expected last stable offset: the start of the oldest undecided transaction, or the log end if there is none. A transaction is
 * undecided until its commit or abort marker is below the high watermark.
 */
export function firstUnstable(model: PartitionModel, { logStartOffset, logEndOffset, highWatermark }: PartitionLog): number {
  return Math.min(logEndOffset, Math.max(logStartOffset, model.transactions.undecidedFrom(highWatermark)));
}

/** Checks the last stable offset of a log. @throws {Violation} */
export function checkStableOffset(model: PartitionModel, log: PartitionLog): void {
  const { firstUnstableOffset } = log;
  const expected = firstUnstable(model, log);
  if (firstUnstableOffset === expected) return;
  throw new Violation(`${model.name}: the first unstable offset is ${firstUnstableOffset}, expected ${expected}`);
}

/**
 * Compares the log's list of aborted transactions with the expected list. In a compacted log, entries may be missing.
 * @throws {Violation}
 */
export async function checkAborted(model: PartitionModel, log: PartitionLog): Promise<void> {
  const { logStartOffset, logEndOffset } = log;
  const { truncations } = model;
  const found = (await log.abortedTransactions(logStartOffset, logEndOffset)).map(nameOf);
  if (model.truncations !== truncations || log.logStartOffset !== logStartOffset) return;
  const expected = model.transactions.all.filter(({ outcome, lastOffset }) =>
    outcome === "abort" && lastOffset >= logStartOffset && lastOffset < logEndOffset
  ).map(nameOf);
  const isSame = model.isCompacted ? found.every((name) => expected.includes(name)) : found.join() === expected.join();
  if (!isSame) throw new Violation(`${model.name}: the aborted transactions are ${found.join()}, expected ${expected.join()}`);
}

const nameOf = ({ producerId, firstOffset }: AbortedTransaction): string => `${producerId}@${firstOffset}`;

/**
 * Checks the list of aborted transactions in a read result. Filtering the records by this list must remove exactly the aborted records.
 * @param isCommitted true for a `read_committed` read, which must not return records of open transactions.
 * @throws {Violation}
 */
export function checkVisible(
  model: PartitionModel,
  chunks: readonly Uint8Array[],
  aborted: readonly AbortedTransaction[],
  isCommitted: boolean,
): void {
  const skipped = new Set<number>();
  let next = 0;
  for (const chunk of chunks) {
    forEachBatch(chunk, (at) => {
      const header = readBatchHeader(chunk, at);
      const { producerId, baseOffset, lastOffsetDelta, recordCount } = header;
      for (; next < aborted.length && aborted[next]!.firstOffset <= baseOffset + lastOffsetDelta; next++) {
        skipped.add(aborted[next]!.producerId);
      }
      if (isControl(header)) {
        if (readEndTransactionMarker(chunk, at)?.type === "abort") skipped.delete(producerId);
        return;
      }
      const outcome = model.outcomeAt(baseOffset);
      if (recordCount === 0 || outcome === "open" && !isCommitted) return;
      if (outcome === "open") throw new Violation(`${model.name}: a consumer gets offset ${baseOffset} of an open transaction`);
      const isSkipped = isTransactional(header) && skipped.has(producerId);
      if (isSkipped === (outcome === "abort")) return;
      throw new Violation(
        `${model.name}: a consumer ${isSkipped ? "skips" : "gets"} offset ${baseOffset}, but its transaction has the outcome "${outcome}"`,
      );
    });
  }
}
