/**
 * Copies of a partition that keep their offsets in another cluster (decision 61). A copy is a sequence of record batches without gaps
 * between them. Its batches have no producer id and belong to no transaction. A control batch, which consumers skip, stands for each range
 * of offsets without visible records. The unused sequence number of the other batches names the topic that they come from (decision 72).
 */
import { ZERO_UUID } from "../ids.ts";
import type { AbortedTransactions } from "./aborted_transactions.ts";
import {
  attributesOf,
  type BatchHeader,
  batchSize,
  compressionOf,
  forEachBatch,
  hasDeleteHorizon,
  hasLogAppendTime,
  hasValidCrc,
  isControl,
  isTransactional,
  lastOffsetOf,
  patchCrc,
  readBatchHeader,
  wholeBatchAt,
  writeInt16,
  writeInt32,
} from "./batch.ts";
import { decodeBatch, type DecodedRecord, encodeBatch } from "./build.ts";
import { crc32c } from "./crc32c.ts";
import { CorruptRecords } from "./errors.ts";

/** Maximum number of offsets in one append. A segment stores its offsets relative to the first one, in 31 bits. */
export const COPY_OFFSETS_MAX = 2 ** 31 - 1;

/** Key and value of a commit marker. Without a producer id, the marker ends no transaction. */
const GAP_RECORD = { key: Uint8Array.of(0, 0, 0, 1), value: new Uint8Array(6), timestamp: -1 };
const DECOMPRESSED_BYTES_MAX = 256 * 1024 * 1024;

/** Yields the batches that stand for the offsets from `from` to `end`. They are not empty, because some clients never pass an empty batch. */
export function* gapBatches(from: number, end: number): Iterable<Uint8Array> {
  for (let baseOffset = from; baseOffset < end; baseOffset += COPY_OFFSETS_MAX) {
    const offsetDelta = Math.min(end - baseOffset, COPY_OFFSETS_MAX) - 1;
    yield encodeBatch({ baseOffset, control: true, records: [{ ...GAP_RECORD, offsetDelta }] });
  }
}

export interface ConvertedBatches {
  readonly chunks: readonly Uint8Array[];
  /** Offset after the last converted batch. */
  readonly endOffset: number;
  readonly recordCount: number;
  /** The header that the last converted batch has in the source. Null if there is none. */
  readonly lastHeader: BatchHeader | null;
  /** Whether compaction has removed records among these offsets. */
  readonly isCompacted: boolean;
}

/**
 * Converts the batches of a `read_committed` fetch response to the next part of a copy. Changes `bytes`.
 * @param from end of the copy so far. The first batch must not begin before it.
 * @param end batches from this offset on are left out.
 * @param origin see `originOf`.
 * @throws {CorruptRecords} if a checksum is wrong, or offsets overlap.
 */
export function convertToCopy(
  bytes: Uint8Array,
  from: number,
  end: number,
  aborted: AbortedTransactions,
  origin: number,
): ConvertedBatches {
  const chunks: Uint8Array[] = [];
  let [copiedTo, endOffset, recordCount, isCompacted] = [from, from, 0, false];
  let lastHeader: BatchHeader | null = null;
  /** The adjacent batches that become the next chunk. */
  let [runStart, runEnd] = [0, 0];
  const endRun = (at: number, offset: number): void => {
    if (runEnd > runStart) chunks.push(bytes.subarray(runStart, runEnd));
    for (const gap of gapBatches(copiedTo, offset)) chunks.push(gap);
    runStart = runEnd = at;
  };
  for (let at = 0, size; endOffset < end && (size = wholeBatchAt(bytes, at)) > 0; at += size) {
    const header = readBatchHeader(bytes, at);
    const { baseOffset, lastOffsetDelta } = header;
    if (!hasValidCrc(bytes, at) || baseOffset < endOffset) throw new CorruptRecords(`the batch at offset ${baseOffset} is damaged`);
    isCompacted ||= baseOffset > endOffset || !isControl(header) && header.recordCount <= lastOffsetDelta;
    [endOffset, lastHeader] = [baseOffset + lastOffsetDelta + 1, header];
    if (!aborted.isVisible(bytes, at) || header.recordCount === 0) continue;
    if (at > runEnd || baseOffset > copiedTo) endRun(at, baseOffset);
    replaceProducer(bytes, at, header, origin);
    [runEnd, copiedTo] = [at + size, endOffset];
    recordCount += header.recordCount;
  }
  endRun(0, endOffset);
  return { chunks, endOffset, recordCount, lastHeader, isCompacted };
}

/** Changes a batch so that it belongs to no producer and to no transaction. @param origin see `originOf`. */
export function replaceProducer(bytes: Uint8Array, at: number, { attributes }: BatchHeader, origin: number): void {
  writeInt16(bytes, at + 21, attributes & ~attributesOf({ transactional: true }));
  // The producer's id and epoch become -1.
  bytes.fill(0xff, at + 43, at + 53);
  writeInt32(bytes, at + 53, origin);
  patchCrc(bytes, at);
}

/**
 * Returns the sequence number for the batches that are copied from a topic: a hash of its id. It is above 0, because producers without an id
 * write 0 or -1. Returns -1 for a topic of Kafka 2.7 or older, which has no id.
 */
export function originOf(topicId: string): number {
  return topicId === ZERO_UUID ? -1 : 1 + crc32c(new TextEncoder().encode(topicId)) % (2 ** 31 - 1);
}

/** Identifies the source's batch at which a copy ends. */
export type AnchorBatch = Pick<BatchHeader, "baseOffset" | "lastOffsetDelta" | "producerId" | "recordCount" | "crc">;

export const offsetOfAnchor = ({ baseOffset, lastOffsetDelta }: AnchorBatch): number => baseOffset + lastOffsetDelta;

/** Returns whether `fetched`, which was read at the anchor's offset, begins with another batch. Compaction may have changed the anchor. */
export function isReplaced(anchor: AnchorBatch, fetched: Uint8Array): boolean {
  const found = readBatchHeader(fetched);
  // Compaction may leave an empty batch without a producer in the place of removed ones.
  const isFiller = found.recordCount === 0 && found.producerId < 0;
  const isRemoved = isFiller || found.baseOffset > offsetOfAnchor(anchor);
  const hasSameOffsets = found.baseOffset === anchor.baseOffset && found.lastOffsetDelta === anchor.lastOffsetDelta;
  const isCompacted = found.producerId === anchor.producerId && (found.recordCount < anchor.recordCount || hasDeleteHorizon(found));
  return !isRemoved && !(hasSameOffsets && (found.crc === anchor.crc || isCompacted));
}

/** Returns the batches that replace a batch of a copy, if the offsets before `offset` are left out. */
export function batchesFrom(batch: Uint8Array, offset: number): readonly Uint8Array[] {
  const header = readBatchHeader(batch);
  const end = lastOffsetOf(batch) + 1;
  const kept = recordsOfCopy(batch).filter((record) => record.offset >= offset);
  if (kept.length === 0) return [...gapBatches(offset, end)];
  const records = kept.map((record) => ({ ...record, offsetDelta: record.offset - offset }));
  const rest = encodeBatch({ baseOffset: offset, records, compression: compressionOf(header)!, baseSequence: header.baseSequence });
  writeInt16(rest, 21, attributesOf({ compression: compressionOf(header)!, logAppendTime: hasLogAppendTime(header) }));
  patchCrc(rest, 0);
  return [rest, ...gapBatches(kept.at(-1)!.offset + 1, end)];
}

/** Returns the records of a batch of a copy. A gap has none. @throws {CorruptRecords} @throws {DecompressionLimitExceeded} */
export const recordsOfCopy = (bytes: Uint8Array, at = 0): readonly DecodedRecord[] =>
  isControl(readBatchHeader(bytes, at)) ? [] : decodeBatch(bytes, at, DECOMPRESSED_BYTES_MAX);

/** Returns why `bytes` are not a part of a copy that begins at `offset` and fits one append. Returns null if they are. */
export function copyProblem(bytes: Uint8Array, offset: number): string | null {
  let problem: string | null = null;
  let next = offset;
  const read = forEachBatch(bytes, (at) => {
    const header = readBatchHeader(bytes, at);
    const why = header.baseOffset === next ? batchProblem(bytes, at, header) : `has offset ${header.baseOffset}`;
    if (why !== null) problem ??= `the batch for offset ${next} ${why}`;
    next += header.lastOffsetDelta + 1;
  });
  if (read < bytes.length) problem ??= `the bytes from position ${read} on are not a whole batch`;
  return problem ?? (next - offset > COPY_OFFSETS_MAX ? `the batches have more than ${COPY_OFFSETS_MAX} offsets` : null);
}

function batchProblem(bytes: Uint8Array, at: number, header: BatchHeader): string | null {
  const { recordCount, lastOffsetDelta, baseOffset } = header;
  if (!hasValidCrc(bytes, at)) return "has a wrong checksum";
  if (header.producerId !== -1 || isTransactional(header)) return "belongs to a producer";
  if (compressionOf(header) === null) return "has an unknown compression type";
  if (recordCount < 1 || recordCount > lastOffsetDelta + 1) return `has ${recordCount} records for ${lastOffsetDelta + 1} offsets`;
  if (!isControl(header)) return null;
  const [gap] = gapBatches(baseOffset, baseOffset + lastOffsetDelta + 1);
  const isGap = header.crc === readBatchHeader(gap!).crc && batchSize(bytes, at) === gap!.length;
  return isGap ? null : "is a control batch that does not stand for a gap";
}
