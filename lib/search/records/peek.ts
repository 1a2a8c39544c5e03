/** Reads one page of records from a partition, limited by count and size. Commits no offsets and does not wait for new records. */
import { type Call, readWithTransactions, type Services, type TransactionOutcome } from "../../broker/mod.ts";
import { type Deadline, type Io, narrow } from "../../io/mod.ts";
import {
  addInt64,
  BATCH_HEADER_BYTES,
  type BatchHeader,
  compressionOf,
  decompressAsync,
  DecompressionLimitExceeded,
  forEachRecord,
  hasLogAppendTime,
  type Int64,
  readBatchHeader,
  readHeaders,
  readVarint,
  type RecordHeader,
  type RecordView,
} from "../../protocol/mod.ts";
import type { Partition } from "../../replication/types.ts";
import { Refused } from "../../http/api/mod.ts";
import { DECOMPRESSED_BYTES_MAX, NeedsMoreMemory } from "./read_memory.ts";

export interface PeekedRecord {
  readonly offset: number;
  readonly timestamp: Int64;
  /** Whether the broker set the timestamp, not the producer. */
  readonly isAppendTime: boolean;
  /**
   * Record key. Like the value and the headers, it points into the batch's buffer and keeps that whole buffer in memory. Copy it before
   * storing it.
   */
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly RecordHeader[];
}

export interface PeekRequest {
  readonly from: number;
  readonly limit: number;
  /** Whether to skip aborted transactions and stop before the first open one. */
  readonly isCommittedOnly: boolean;
  /** Maximum total size of keys, values and headers. The first record is always returned, even if it is larger. */
  readonly maxBytes: number;
}

type RecordOfPage = PeekedRecord & { readonly transaction: TransactionOutcome };

export interface Peeked {
  readonly records: readonly RecordOfPage[];
  /** Offset at which the next page starts. */
  readonly nextOffset: number;
}

/** Maximum number of log reads per request. Keeps a request from scanning a long run of empty or aborted batches. */
const READS_MAX = 64;
const READ_BYTES = 256 * 1024;
/** Maximum number of headers of a record that is decoded. A record can have millions. */
export const HEADERS_MAX = 10_000;
const HEADER_BYTES_MIN = 16;

type Readable = Pick<Partition, "topic" | "partition" | "highWatermark" | "lastStableOffset">;

/** Returns the end of the readable log: the last stable offset if `isCommittedOnly` is set, otherwise the high watermark. */
export const readableEnd = (partition: Readable, isCommittedOnly: boolean): number =>
  isCommittedOnly ? partition.lastStableOffset : partition.highWatermark;

/** @param unpackedBytesMax see `withReadMemory`. */
export async function peek(
  services: Services,
  partition: Readable,
  request: PeekRequest,
  call: Call,
  unpackedBytesMax: number,
): Promise<Peeked> {
  const { from, limit, maxBytes, isCommittedOnly } = request;
  const end = readableEnd(partition, isCommittedOnly);
  const range = { topic: partition.topic, partition: partition.partition, maxBytes: READ_BYTES, isCommittedOnly };
  const records: RecordOfPage[] = [];
  const local = services.partitions.byName(partition.topic, partition.partition);
  let offset = from;
  let bytes = 0;
  // An empty page also needs a read, because the caller sees the offsets of the partition only if the Fetch handler accepts the request.
  for (let reads = 0; reads === 0 || reads < READS_MAX && offset < end; reads++) {
    const read = await readWithTransactions(services, local, { ...range, from: offset }, call);
    if (!read.ok && read.error === "THROTTLING_QUOTA_EXCEEDED" && reads > 0) break;
    if (!read.ok) throw new Refused(read.error, read.message);
    if (read.value.length === 0) break;
    for (const { baseOffset, nextOffset, bytes: visible, transaction } of read.value) {
      // A read can return batches that were not yet readable when the page began.
      if (baseOffset >= end) return { records, nextOffset: Math.max(from, end) };
      // One more record than fits shows where the next page starts.
      const wanted = { from: offset, count: limit - records.length + 1, bytes: maxBytes - bytes, unpackedBytesMax };
      const batch = visible === null
        ? { records: [], endsAt: null }
        : await opened(visible, wanted, services.io, call.deadline).catch((error: unknown) => {
          if (error instanceof Refused && records.length > 0) return null;
          throw error;
        });
      // End the page before an unreadable batch. The request for the next page gets the error.
      if (batch === null) return { records, nextOffset: baseOffset };
      for (const record of batch.records) {
        const size = sizeOf(record);
        if (records.length === limit || (records.length > 0 && bytes + size > maxBytes)) return { records, nextOffset: record.offset };
        records.push({ ...record, transaction });
        bytes += size;
      }
      if (batch.endsAt !== null) return { records, nextOffset: batch.endsAt };
      offset = Math.max(offset, nextOffset);
    }
  }
  return { records, nextOffset: Math.max(from, Math.min(offset, end)) };
}

interface Opened {
  readonly records: readonly PeekedRecord[];
  /** Offset of a record that cannot be shown. */
  readonly endsAt: number | null;
}

interface Wanted {
  readonly from: number;
  readonly count: number;
  readonly bytes: number;
  readonly unpackedBytesMax: number;
}

/** Decodes only the wanted records, because a batch can have millions. */
async function opened(bytes: Uint8Array, wanted: Wanted, io: Io, deadline: Deadline): Promise<Opened> {
  const header = readBatchHeader(bytes);
  const payload = await recordsOf(bytes, header, wanted.unpackedBytesMax, io, deadline);
  const records: PeekedRecord[] = [];
  let endsAt: number | null = null;
  let bytesLeft = wanted.bytes;
  forEachRecord(payload, 0, payload.length, header.recordCount, (view) => {
    const offset = header.baseOffset + view.offsetDelta;
    if (offset < wanted.from) return true;
    if (headerCountOf(payload, view) > HEADERS_MAX) {
      // The page ends before this record.
      endsAt = offset;
      if (records.length > 0) return false;
      const why = `has more than ${HEADERS_MAX} headers: read it with a Kafka client, or continue after it`;
      throw new Refused("MESSAGE_TOO_LARGE", `The record at offset ${offset} ${why}`);
    }
    records.push(decodeRecord(header, payload, view));
    bytesLeft -= sizeOf(records.at(-1)!);
    return records.length < wanted.count && (bytesLeft >= 0 || records.length === 1);
  });
  return { records, endsAt };
}

/** Returns the decompressed records of a batch. @throws {Refused} if they are too large, or the codec is unknown. */
export async function recordsOf(bytes: Uint8Array, header: BatchHeader, bytesMax: number, io: Io, deadline: Deadline): Promise<Uint8Array> {
  const codec = compressionOf(header);
  if (codec === null) throw new Refused("UNSUPPORTED_COMPRESSION_TYPE", `The batch at offset ${header.baseOffset} has an unknown codec`);
  const packed = bytes.subarray(BATCH_HEADER_BYTES);
  const inner = narrow(deadline, "admin.decompress", io.clock.mono(), Infinity);
  return codec === "none" ? packed : await io.cpu.run(() => decompressAsync(codec, packed, bytesMax), inner).catch((error: unknown) => {
    if (!(error instanceof DecompressionLimitExceeded)) throw error;
    if (bytesMax < DECOMPRESSED_BYTES_MAX) throw new NeedsMoreMemory();
    const why = `has more than ${DECOMPRESSED_BYTES_MAX} bytes when decompressed: read it with a Kafka client, or continue after it`;
    throw new Refused(
      "MESSAGE_TOO_LARGE",
      `The batch from offset ${header.baseOffset} to ${header.baseOffset + header.lastOffsetDelta} ${why}`,
    );
  });
}

export const headerCountOf = (payload: Uint8Array, { headersAt, end }: RecordView): number =>
  readVarint({ bytes: payload, at: headersAt, end });

export function decodeRecord(header: BatchHeader, payload: Uint8Array, record: RecordView): PeekedRecord {
  const isAppendTime = hasLogAppendTime(header);
  return {
    offset: header.baseOffset + record.offsetDelta,
    timestamp: isAppendTime ? header.maxTimestamp : addInt64(header.baseTimestamp, record.timestampDelta),
    isAppendTime,
    key: record.key,
    value: record.value,
    headers: readHeaders(payload, record),
  };
}

/** Returns the size that counts for `maxBytes`. A short header counts more than its size, because its JSON is much larger. */
export const sizeOf = ({ key, value, headers }: PeekedRecord): number =>
  (key?.length ?? 0) + (value?.length ?? 0) +
  headers.reduce((sum, header) => sum + Math.max(HEADER_BYTES_MIN, header.key.length + (header.value?.length ?? 0)), 0);
