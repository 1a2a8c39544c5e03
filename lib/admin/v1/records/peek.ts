/** Reads one page of records from a partition, limited by count and size. Commits no offsets and does not wait for new records. */
import { type Call, readBatches, type Services } from "../../../broker/mod.ts";
import { type Deadline, type Io, narrow } from "../../../io/mod.ts";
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
  type RecordHeader,
  type RecordView,
} from "../../../protocol/mod.ts";
import type { Partition } from "../../../replication/types.ts";
import { Refused } from "../status.ts";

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

export interface Peeked {
  readonly records: readonly PeekedRecord[];
  /** Offset at which the next page starts. */
  readonly nextOffset: number;
}

/** Maximum number of log reads per request. Keeps a request from scanning a long run of empty or aborted batches. */
const READS_MAX = 64;
const READ_BYTES = 256 * 1024;
/** Maximum size of a decompressed batch, because a small batch can decompress to a very large one (HAZARDS N5). */
const DECOMPRESSED_BYTES_MAX = 16 * 1024 * 1024;

/** Returns the end of the readable log: the last stable offset if `isCommittedOnly` is set, otherwise the high watermark. */
export const readableEnd = (partition: Partition, isCommittedOnly: boolean): number =>
  isCommittedOnly ? partition.lastStableOffset : partition.highWatermark;

export async function peek(services: Services, partition: Partition, request: PeekRequest, call: Call): Promise<Peeked> {
  const { from, limit, maxBytes, isCommittedOnly } = request;
  const end = readableEnd(partition, isCommittedOnly);
  const range = { topic: partition.topic, partition: partition.partition, maxBytes: READ_BYTES, isCommittedOnly };
  const records: PeekedRecord[] = [];
  let offset = from;
  let bytes = 0;
  // An empty page also needs a read, because the caller sees the offsets of the partition only if the Fetch handler accepts the request.
  for (let reads = 0; reads === 0 || reads < READS_MAX && offset < end; reads++) {
    const read = await readBatches(services, { ...range, from: offset }, call);
    if (!read.ok && read.error === "THROTTLING_QUOTA_EXCEEDED" && reads > 0) break;
    if (!read.ok) throw new Refused(read.error, read.message);
    if (read.value.length === 0) break;
    for (const { baseOffset, nextOffset, bytes: visible } of read.value) {
      // A read can return batches that were not yet readable when the page began.
      if (baseOffset >= end) return { records, nextOffset: Math.max(from, end) };
      // One more record than fits shows where the next page starts.
      const wanted = { from: offset, count: limit - records.length + 1 };
      const batch = visible === null ? [] : await opened(visible, wanted, services.io, call.deadline).catch((error: unknown) => {
        if (error instanceof Refused && records.length > 0) return null;
        throw error;
      });
      // End the page before an unreadable batch. The request for the next page gets the error.
      if (batch === null) return { records, nextOffset: baseOffset };
      for (const record of batch) {
        const size = sizeOf(record);
        if (records.length === limit || (records.length > 0 && bytes + size > maxBytes)) return { records, nextOffset: record.offset };
        records.push(record);
        bytes += size;
      }
      offset = Math.max(offset, nextOffset);
    }
  }
  return { records, nextOffset: Math.max(from, Math.min(offset, end)) };
}

/** Decodes only the wanted records, because a batch can have millions. */
async function opened(bytes: Uint8Array, wanted: { from: number; count: number }, io: Io, deadline: Deadline): Promise<PeekedRecord[]> {
  const header = readBatchHeader(bytes);
  const payload = await recordsOf(bytes, header, io, deadline);
  const records: PeekedRecord[] = [];
  forEachRecord(
    payload,
    0,
    payload.length,
    header.recordCount,
    (record) => header.baseOffset + record.offsetDelta < wanted.from || records.push(decodeRecord(header, payload, record)) < wanted.count,
  );
  return records;
}

/** Returns the decompressed records of a batch. @throws {Refused} if they are too large, or the codec is unknown. */
export async function recordsOf(bytes: Uint8Array, header: BatchHeader, io: Io, deadline: Deadline): Promise<Uint8Array> {
  const codec = compressionOf(header);
  if (codec === null) throw new Refused("UNSUPPORTED_COMPRESSION_TYPE", `The batch at offset ${header.baseOffset} has an unknown codec`);
  const packed = bytes.subarray(BATCH_HEADER_BYTES);
  const inner = narrow(deadline, "admin.decompress", io.clock.mono(), Infinity);
  return codec === "none"
    ? packed
    : await io.cpu.run(() => decompressAsync(codec, packed, DECOMPRESSED_BYTES_MAX), inner).catch((error: unknown) => {
      if (!(error instanceof DecompressionLimitExceeded)) throw error;
      const why = `has more than ${DECOMPRESSED_BYTES_MAX} bytes when decompressed: read it with a Kafka client, or continue after it`;
      throw new Refused(
        "MESSAGE_TOO_LARGE",
        `The batch from offset ${header.baseOffset} to ${header.baseOffset + header.lastOffsetDelta} ${why}`,
      );
    });
}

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

/** Returns the size that counts for `maxBytes`. An empty header counts one byte, because a record can have millions of them. */
export const sizeOf = ({ key, value, headers }: PeekedRecord): number =>
  (key?.length ?? 0) + (value?.length ?? 0) +
  headers.reduce((sum, header) => sum + Math.max(1, header.key.length + (header.value?.length ?? 0)), 0);
