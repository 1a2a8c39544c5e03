/** Writes a copy to a partition of Barnabas, and follows changes of the leader. Never writes records from before the copy's log start. */
import { type AdminContext, expectNoError, KafkaError } from "../../client/mod.ts";
import { invariant } from "../../base/mod.ts";
import { baseOffsetOf, batchesFrom, COPY_OFFSETS_MAX, gapBatches, ImportRecords, lastOffsetOf, wholeBatchAt } from "../../protocol/mod.ts";
import { continuationOf, isCopyOf, type Original, tailOf } from "./continuation.ts";
import { atLeader, offsetsAt } from "./export.ts";
import { type Log, nameOf, type Place, TransferFailed } from "./types.ts";

/** Maximum number of attempts that find the log end in an unexpected place, without progress between them. */
const RESUMES_MAX = 10;

/** The offsets that a partition has before an import. */
export interface Imported {
  readonly startOffset: number;
  readonly endOffset: number;
  readonly hasRecords: boolean;
}

export const NOTHING_IMPORTED: Imported = { startOffset: 0, endOffset: 0, hasRecords: false };

/**
 * Returns the offsets of a partition into which `original` can be imported. Its log is empty, or is what an earlier import has written.
 * @throws {TransferFailed} if the partition has other records.
 */
export async function importedRange(requests: AdminContext, place: Place, original: Original): Promise<Imported> {
  const [start] = await offsetsAt(requests, [place], "earliest");
  const [end] = await offsetsAt(requests, [place], "latest");
  const tail = await tailOf(requests, place, start!, end!);
  const range = { startOffset: tail.startOffset, endOffset: tail.endOffset, hasRecords: tail.lastBatch !== null };
  const continuation = await continuationOf(tail, original);
  if (continuation === "continues") return range;
  const isOlderCopy = continuation === "unknown" && isCopyOf(tail, original.topicId);
  // Compaction has removed the records to compare, but no offset is missing. The restore then compares the keys, as the mirror does.
  if (isOlderCopy && original.isCompacted && tail.endOffset > original.log.startOffset) return range;
  const found = isOlderCopy ? "records of an earlier copy that the backup no longer has" : "other records";
  const advice = "If these are not needed, stop its producers, and delete the topic. Otherwise choose the other topics with --topic";
  throw new TransferFailed(`Cannot restore "${nameOf(place)}": it has ${found}, up to offset ${end}. ${advice}`);
}

/**
 * Appends the rest of a log to a partition. Can be called again after a failure.
 * @param from the end of the partition that the caller expects. Only a partition without records takes over the log start.
 * @param appended called with each part that is committed.
 * @throws {TransferFailed} if the partition has other records. @throws {KafkaError}
 */
export async function importPartition(
  requests: AdminContext,
  place: Place,
  original: Original,
  from: Imported,
  appended: (records: Uint8Array) => void,
): Promise<void> {
  const { log } = original;
  const logStartOffset = from.hasRecords ? Math.min(from.startOffset, log.startOffset) : log.startOffset;
  const send = (offset: number, records: Uint8Array) => appendAt(requests, place, "restore", { offset, records, logStartOffset });
  for (let offset = from.endOffset, resumes = 0;;) {
    try {
      for await (const records of appendsOf(log, offset)) {
        [offset, resumes] = [await send(offset, records), 0];
        appended(records);
      }
      invariant(offset === log.endOffset, "an import ends at the end of its copy");
      // The response to an earlier request may have been lost before the log start had moved on all replicas.
      return void await send(offset, new Uint8Array(0));
    } catch (error) {
      if (!isAtOtherOffset(error) || ++resumes > RESUMES_MAX) throw error;
      const { endOffset } = await importedRange(requests, place, original);
      if (endOffset > offset) resumes = 0;
      offset = endOffset;
    }
  }
}

/** Returns whether `appendAt` has found another log end: a request was repeated, a new leader has a part of it, or a producer writes. */
export const isAtOtherOffset = (error: unknown): boolean => error instanceof KafkaError && error.error === "OFFSET_OUT_OF_RANGE";

/** Sends one ImportRecords request, and returns the new log end. @throws {KafkaError} */
export async function appendAt(
  requests: AdminContext,
  place: Place,
  action: string,
  part: { readonly offset: number; readonly records: Uint8Array; readonly logStartOffset: number },
): Promise<number> {
  let endOffset = part.offset;
  for (let at = 0, size; (size = wholeBatchAt(part.records, at)) > 0; at += size) endOffset = lastOffsetOf(part.records, at) + 1;
  await atLeader(requests, place, action, async (node, deadline) => {
    const request = { topic: place.topic, partition: place.partition, ...part, timeoutMs: requests.brokerTimeoutMs(deadline) };
    const { errorCode, errorMessage } = await requests.cluster.call(node, ImportRecords, request, { deadline });
    expectNoError(errorCode, `${action} "${nameOf(place)}"`, errorMessage);
  });
  return endOffset;
}

/** Yields the batches from `offset` on, in parts that fit one append. Gaps stand for the offsets before the log start. */
export async function* appendsOf(log: Log, offset: number): AsyncIterable<Uint8Array> {
  yield* gapBatches(offset, log.startOffset);
  const from = Math.max(offset, log.startOffset);
  if (from >= log.endOffset) return;
  for await (const chunk of log.chunksFrom(from)) {
    let first = 0;
    for (let at = 0, size; (size = wholeBatchAt(chunk, at)) > 0; at += size) {
      const lastOffset = lastOffsetOf(chunk, at);
      if (baseOffsetOf(chunk, at) < from) {
        // DeleteRecords can move the log start into a batch.
        if (lastOffset >= from) yield* batchesFrom(chunk.subarray(at, at + size), from);
        first = at + size;
      } else if (at > first && lastOffset - baseOffsetOf(chunk, first) >= COPY_OFFSETS_MAX) {
        yield chunk.subarray(first, at);
        first = at;
      }
    }
    if (first < chunk.length) yield chunk.subarray(first);
  }
}
