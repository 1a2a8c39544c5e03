/**
 * Reads and acquires the records of one share partition for a fetch. The read comes first and changes nothing. Its records are then acquired
 * in one synchronous step, so a failed read leaves no locks behind.
 */
import type { ShareGroupConfig } from "../../config/mod.ts";
import { type Io, nextTurn } from "../../io/mod.ts";
import {
  AbortedTransactions,
  addInt64,
  type BatchHeader,
  compressionOf,
  CompressionUnavailable,
  CorruptRecords,
  DecompressionLimitExceeded,
  forEachBatch,
  forEachRecord,
  hasLogAppendTime,
  type Int64,
  readBatchHeader,
  recordsPayload,
  toNumberOrInfinity,
  withRecordsBetween,
} from "../../protocol/mod.ts";
import type { PartitionRead } from "../../replication/types.ts";
import type { Now } from "../../state/groups/mod.ts";
import type { Claim, DeliveryWindow, Span } from "../../state/share/mod.ts";
import { OffsetOutOfRange } from "../../storage/mod.ts";
import type { SharePartition } from "./share_partition.ts";
import type { OperationCall } from "../../broker/mod.ts";

/** Records that are delivered again can be far apart, and each needs a read. */
const READS_MAX = 16;
const READ_BYTES_MIN = 4 * 1024;
/** A batch that grows beyond this size is not decoded. All of its records then wait for its largest timestamp. */
const DECOMPRESSED_BYTES_MAX = 16 * 1024 * 1024;
/** After decoding this much, a fetch lets other requests run. A few KB of the log can grow to gigabytes. */
const DECODED_BYTES_PER_TURN = 4 * 1024 * 1024;
/** A smaller batch is always sent whole. */
const TRIMMED_BYTES_MIN = 8 * 1024;

/** The sizes of the records of a whole response. */
export interface ResponseBytes {
  /** The client's limit. The first batch may exceed it. */
  readonly max: number;
  sent: number;
  /** The memory that was reserved for the fetch, and what its records occupy. */
  readonly granted: number;
  held: number;
  /** The bytes that were decoded since other requests last had a turn. */
  decoded: number;
}

/** Returns how many bytes to read for `records` records. */
export const bytesFor = (share: SharePartition, records: number): number =>
  READ_BYTES_MIN + Math.ceil(records * share.bytesPerRecord * 1.1);

/**
 * Acquires records for `claim`, and adds their batches to `batches`.
 * @throws the errors of `Partition.read`. The records that were acquired before stay in `claim` and `batches`.
 */
export async function acquire(
  share: SharePartition,
  claim: Claim,
  batches: Uint8Array[],
  size: ResponseBytes,
  call: OperationCall,
  io: Io,
): Promise<void> {
  const isWanted = () => !call.isGone && share.now.mono < call.deadline.at && share.refresh() && share.hasLease;
  let from = 0;
  for (let reads = 0; reads < READS_MAX; reads++) {
    if (isFull(claim) || size.held >= size.granted) return;
    if (!isWanted()) return;
    const span = share.next(from);
    if (span === null) return;
    const recordsMax = Math.min(claim.wanted, span.last - span.first + 1);
    const maxBytes = Math.min(size.granted - size.held, bytesFor(share, recordsMax));
    const reader = share.rules.isCommittedOnly ? "committed" : "consumer";
    let read: PartitionRead;
    try {
      read = await share.partition.read({ fetchOffset: span.first, maxBytes, atLeastOne: true, reader }, call.deadline);
    } catch (error) {
      // Retention was faster than the read.
      if (error instanceof OffsetOutOfRange) continue;
      throw error;
    }
    try {
      if (!isWanted()) return;
      const end = reader === "committed" ? read.lastStableOffset : read.highWatermark;
      // Without a batch, compaction has removed all records up to the end.
      if (read.records.byteLength === 0) share.window.finish({ first: span.first, last: end - 1 });
      const before = batches.length;
      from = offerAll(share, claim, read, span.first, batches, size);
      size.held += hold(batches.slice(before), read, call);
    } finally {
      read.records.bufferRef.release();
    }
    if (size.decoded < DECODED_BYTES_PER_TURN) continue;
    size.decoded = 0;
    await nextTurn(io);
  }
}

const isFull = (claim: Claim): boolean => claim.isClosed || claim.wanted <= 0;

/** Keeps the buffer of a read until the response is sent, unless all `batches` are copies. Returns the bytes that they occupy. */
function hold(batches: readonly Uint8Array[], { records: { bufferRef, chunks, byteLength } }: PartitionRead, call: OperationCall): number {
  const usesBuffer = batches.some(({ buffer }) => chunks.some((chunk) => chunk.buffer === buffer));
  if (!usesBuffer) return batches.reduce((sum, { length }) => sum + length, 0);
  bufferRef.retain();
  call.holdUntilSent(bufferRef);
  return byteLength;
}

/** Offers the batches of a read to the window until the claim is full. Returns the offset after the last offered batch. */
function offerAll(
  share: SharePartition,
  claim: Claim,
  read: PartitionRead,
  from: number,
  batches: Uint8Array[],
  size: ResponseBytes,
): number {
  const { window, rules, now } = share;
  const aborted = new AbortedTransactions(read.abortedTransactions ?? []);
  for (const chunk of read.records.chunks) {
    forEachBatch(chunk, (at, bytes) => {
      if (size.sent > 0 && size.sent + bytes > size.max) claim.isClosed = true;
      if (isFull(claim) || size.decoded >= DECODED_BYTES_PER_TURN) return;
      const header = readBatchHeader(chunk, at);
      const span = { first: Math.max(from, header.baseOffset), last: header.baseOffset + header.lastOffsetDelta };
      const wantedBefore = claim.wanted;
      window.finish({ first: from, last: span.first - 1 });
      from = span.last + 1;
      if (!aborted.isVisible(chunk, at) || header.recordCount === 0) return window.finish(span);
      share.bytesPerRecord = bytes / header.recordCount;
      const batch = chunk.subarray(at, at + bytes);
      size.decoded += offerBatch({ window, claim, rules, now }, batch, header, span);
      const count = wantedBefore - claim.wanted;
      if (count === 0) return;
      const isMostlyUnused = bytes >= TRIMMED_BYTES_MIN && count < header.recordCount / 2 && compressionOf(header) === "none";
      const first = claim.acquired.find(({ lastOffset }) => isMostlyUnused && lastOffset >= span.first)?.firstOffset;
      batches.push(first === undefined ? batch : withRecordsBetween(batch, first, claim.acquired.at(-1)!.lastOffset));
      size.sent += batches.at(-1)!.length;
    });
  }
  return from;
}

interface Offer {
  readonly window: DeliveryWindow;
  readonly claim: Claim;
  readonly rules: ShareGroupConfig;
  readonly now: Now;
}

/** Decodes a batch only if compaction has removed some of its records, or if some of them are delayed. Returns the decoded bytes. */
function offerBatch({ window, claim, rules, now }: Offer, batch: Uint8Array, header: BatchHeader, { first, last }: Span): number {
  const dueAt = (timestamp: Int64) => rules.isDelayed ? Math.min(Number.MAX_SAFE_INTEGER, toNumberOrInfinity(timestamp)) : 0;
  const hasDelays = last >= window.endOffset && dueAt(header.maxTimestamp) > now.wall;
  const decodes = hasDelays || header.recordCount <= header.lastOffsetDelta;
  if (decodes) {
    try {
      const payload = recordsPayload(batch, 0, header, DECOMPRESSED_BYTES_MAX);
      let isStopped = false;
      forEachRecord(payload, 0, payload.length, header.recordCount, ({ offsetDelta, timestampDelta }) => {
        const offset = header.baseOffset + offsetDelta;
        if (offset < first) return;
        // A compressed batch was not checked when it was produced. Its offsets must not finish the records of other batches.
        if (offset > last) throw new CorruptRecords(`Cannot read a record: its batch has no place for offset ${offset}`);
        window.finish({ first, last: offset - 1 });
        const timestamp = hasLogAppendTime(header) ? header.maxTimestamp : addInt64(header.baseTimestamp, timestampDelta);
        window.offer(claim, { first: offset, last: offset }, dueAt(timestamp), rules, now);
        first = offset + 1;
        isStopped = claim.isClosed || window.endOffset <= offset;
        return !isStopped;
      });
      if (!isStopped) window.finish({ first, last });
      return payload.length;
    } catch (error) {
      // The client gets the batch as it is, and reports the offsets without a record.
      if (![CorruptRecords, DecompressionLimitExceeded, CompressionUnavailable].some((type) => error instanceof type)) throw error;
    }
  }
  window.offer(claim, { first, last }, dueAt(header.maxTimestamp), rules, now);
  return decodes ? DECOMPRESSED_BYTES_MAX : 0;
}
