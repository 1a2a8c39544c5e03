/**
 * Record batches of one partition from one fetch response. Batches are checked and decoded one at a time, when their records are needed.
 * Skips control batches and aborted transactions.
 *
 * Keys and values are views into the response or the decompressed batch. Holding on to one record keeps that whole buffer in memory.
 */
import type { Deadline, Io } from "../../io/mod.ts";
import {
  type AbortedTransactions,
  addInt64,
  BATCH_HEADER_BYTES,
  type BatchHeader,
  compressionOf,
  CorruptRecords,
  decompressAsync,
  DecompressionLimitExceeded,
  forEachBatch,
  forEachRecord,
  hasLogAppendTime,
  hasValidCrc,
  isControl,
  isTransactional,
  lastOffsetOf,
  MAGIC_V2,
  readBatchHeader,
  readControlType,
  readHeaders,
  readMagic,
  type RecordHeader,
  recordsPayload,
  wholeBatchAt,
} from "../../protocol/mod.ts";
import { CorruptBatch } from "../errors.ts";
import type { IncomingRecord, TopicPartition } from "../types.ts";

/** The records of one decoded batch. */
export interface OpenedBatch {
  /** Empty for control batches and aborted transactions. */
  readonly records: readonly IncomingRecord[];
  /** Offset after the last record of the batch, at which reading continues. */
  readonly nextOffset: number;
  readonly leaderEpoch: number;
  /** Size of the batch in the response, in bytes. */
  readonly bytes: number;
}

/** Maximum decompressed size of a batch. Limits the memory that a malicious batch can use. */
const DECOMPRESSED_BYTES_MAX = 256 * 1024 * 1024;
/** Minimum size for decompression on the thread pool. The main thread is faster for smaller batches. */
const THREAD_POOL_BYTES_MIN = 64 * 1024;
const NO_HEADERS: readonly RecordHeader[] = Object.freeze([]);

export class FetchedBatches {
  readonly #of: TopicPartition;
  readonly #bytes: Uint8Array;
  readonly #end: number;
  readonly #aborted: AbortedTransactions | null;
  readonly #from: number;
  #at = 0;
  /** Offset after the last batch, at which the next fetch starts. */
  readonly nextOffset: number;

  /**
   * @param bytes records field of the response. An incomplete batch at the end is ignored.
   * @param from requested offset; it may be inside the first batch.
   * @param aborted filter for aborted transactions, or null to return all records.
   */
  constructor(of: TopicPartition, bytes: Uint8Array, from: number, aborted: AbortedTransactions | null) {
    this.#of = of;
    this.#bytes = bytes;
    this.#from = from;
    this.#aborted = aborted;
    let nextOffset = from;
    this.#end = forEachBatch(bytes, (at) => {
      nextOffset = Math.max(nextOffset, lastOffsetOf(bytes, at) + 1);
    });
    this.nextOffset = nextOffset;
  }

  get bytesLeft(): number {
    return this.#end - this.#at;
  }
  get isEmpty(): boolean {
    return this.#at >= this.#end;
  }
  /** Whether the response contains data, but no complete batch in a known format. */
  get isUnreadable(): boolean {
    return this.#end === 0 && this.#bytes.length > 0;
  }
  /** Reason for `isUnreadable`, for the error message. */
  get unreadableBecause(): string {
    if (this.#bytes.length < BATCH_HEADER_BYTES) return `the broker sent only ${this.#bytes.length} bytes, less than a batch header`;
    const magic = readMagic(this.#bytes);
    return magic === MAGIC_V2 ? "the broker sent an incomplete batch" : `the record format v${magic} is not supported, only v2`;
  }

  /**
   * Decodes the next batch, or returns null if none is left. The result is a promise only for a large batch, which is decompressed on the
   * thread pool.
   * @throws {CorruptBatch} if the batch cannot be decoded. The next call tries the same batch again.
   */
  open(io: Io, deadline: Deadline): OpenedBatch | Promise<OpenedBatch> | null {
    const [bytes, at] = [this.#bytes, this.#at];
    const size = wholeBatchAt(bytes, at, this.#end);
    if (size === 0) return null;
    const header = readBatchHeader(bytes, at);
    if (!hasValidCrc(bytes, at)) throw this.#corrupt(header, "its checksum (CRC-32C) is wrong");
    const nextOffset = Math.max(this.#from, header.baseOffset + header.lastOffsetDelta + 1);
    const opened = { records: [], nextOffset, leaderEpoch: header.partitionLeaderEpoch, bytes: size };
    if (isControl(header)) {
      this.#readMarker(header);
      this.#at += size;
      return opened;
    }
    const { producerId } = header;
    if (isTransactional(header) && this.#aborted?.isAborted(producerId, nextOffset - 1)) {
      this.#at += size;
      return opened;
    }
    const codec = compressionOf(header);
    const finish = (payload: Uint8Array, start: number, end: number): OpenedBatch => {
      const records = this.#recordsOf(header, payload, start, end);
      this.#at = at + size;
      return { ...opened, records };
    };
    if (codec === "none") return finish(bytes, at + BATCH_HEADER_BYTES, at + size);
    if ((codec === "gzip" || codec === "zstd") && size >= THREAD_POOL_BYTES_MIN) {
      const compressed = bytes.subarray(at + BATCH_HEADER_BYTES, at + size);
      return io.cpu.run(() => decompressAsync(codec, compressed, DECOMPRESSED_BYTES_MAX), deadline)
        .catch((error) => this.#translate(header, error))
        .then((payload) => finish(payload, 0, payload.length));
    }
    const payload = this.#translateErrors(header, () => recordsPayload(bytes, at, header, DECOMPRESSED_BYTES_MAX));
    return finish(payload, 0, payload.length);
  }

  #readMarker(header: BatchHeader): void {
    if (this.#aborted === null) return;
    const payload = this.#translateErrors(header, () => recordsPayload(this.#bytes, this.#at, header, DECOMPRESSED_BYTES_MAX));
    this.#translateErrors(header, () =>
      forEachRecord(payload, 0, payload.length, header.recordCount, ({ key }) => {
        if (key !== null && readControlType(key) === "abort") this.#aborted?.markerRead(header.producerId, header.baseOffset);
        return false;
      }));
  }

  #recordsOf(header: BatchHeader, payload: Uint8Array, start: number, end: number): readonly IncomingRecord[] {
    const { topic, partition } = this.#of;
    const { baseOffset, baseTimestamp, maxTimestamp, partitionLeaderEpoch: leaderEpoch } = header;
    const usesLogAppendTime = hasLogAppendTime(header);
    const records: IncomingRecord[] = [];
    this.#translateErrors(header, () =>
      forEachRecord(payload, start, end, header.recordCount, (record) => {
        const offset = baseOffset + record.offsetDelta;
        if (offset < this.#from) return;
        records.push({
          topic,
          partition,
          offset,
          timestamp: usesLogAppendTime ? maxTimestamp : addInt64(baseTimestamp, record.timestampDelta),
          timestampType: usesLogAppendTime ? "log-append" : "create",
          key: record.key,
          value: record.value,
          headers: payload[record.headersAt] === 0 ? NO_HEADERS : readHeaders(payload, record),
          leaderEpoch,
        });
      }));
    return records;
  }

  #translateErrors<T>(header: BatchHeader, read: () => T): T {
    try {
      return read();
    } catch (error) {
      return this.#translate(header, error);
    }
  }

  #translate(header: BatchHeader, error: unknown): never {
    if (error instanceof CorruptRecords || error instanceof DecompressionLimitExceeded) throw this.#corrupt(header, error.message, error);
    throw error;
  }

  #corrupt(header: BatchHeader, why: string, cause?: unknown): CorruptBatch {
    const { topic, partition } = this.#of;
    const { baseOffset, lastOffsetDelta } = header;
    const nextOffset = Math.max(this.#from, baseOffset + Math.max(0, lastOffsetDelta)) + 1;
    return new CorruptBatch({ topic, partition, baseOffset, nextOffset }, why, { cause });
  }
}
