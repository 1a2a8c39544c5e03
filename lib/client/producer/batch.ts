/**
 * A batch of records for one partition. Records are encoded as they are added; the batch header is written by `seal`. Keeps the callbacks
 * of all records. Source: KIP-98.
 */
import {
  attributesOf,
  BATCH_HEADER_BYTES,
  compress,
  type CompressionType,
  decodeBatch,
  type Int64,
  LOG_OVERHEAD_BYTES,
  MAGIC_V2,
  patchCrc,
  subtractInt64,
  varintBytes,
  varlongBytes,
  writeInt16,
  writeInt32,
  writeInt64,
  writeVarint,
  writeVarlong,
} from "../../protocol/mod.ts";
import type { BufferPool, Piece } from "../../io/mod.ts";
import type { KafkaError } from "../errors.ts";
import { byteLength, type RecordParts } from "../input/records.ts";
import type { Bytes, RecordMetadata } from "../types.ts";

/** Callbacks that receive the result of each record. `appendId` is a number that the caller of `append` chose to identify the record. */
export interface Delivery {
  onDelivered(appendId: number, metadata: RecordMetadata): void;
  onFailed(appendId: number, error: KafkaError): void;
}

const CAPACITY_BYTES_MIN = 1024;

export class Batch {
  readonly topic: string;
  readonly partition: number;
  /** Earliest deadline of its records, in monotonic time. */
  readonly deadlineAt: number;
  /** Producer id of the batch, -1 before it has one. */
  producerId = -1;
  producerEpoch = -1;
  sequence = -1;
  /** Whether an earlier attempt may have written the batch to the log, for example one that got no response. */
  mayBeWritten = false;
  /** Number of requests that contained the batch. */
  tries = 0;
  /** Reason why the last request failed, or null if none has failed. */
  lastFailure: string | null = null;
  /** Sort key that orders the batches of a partition. */
  ordinal = 0;
  /** Gap between this batch's sort key (`ordinal`) and the next batch's. A split halves the gap, so that both halves fit into it. */
  ordinalGap = 1;
  /** Whether every record has been reported as delivered or failed. A timed-out batch is settled even if it is still in flight. */
  isSettled = false;
  readonly #buffers: BufferPool;
  /** The buffer borrowed from the pool to hold the encoded records. Null after it has been returned. */
  #piece: Piece | null;
  #bytes: Buffer;
  #end = BATCH_HEADER_BYTES;
  readonly #bytesMax: number;
  readonly #timestamps: Int64[] = [];
  readonly #deliveries: Delivery[] = [];
  readonly #appendIds: number[] = [];
  #onSettled: (() => void)[] = [];
  /** The two batches that replaced this one after a split. */
  halves: readonly Batch[] = [];
  #maxTimestamp: Int64 = -1;
  /**
   * Total size of the keys, values and headers, which counts toward the producer's `bufferBytes`. When a batch is split, the original keeps
   * this size and both halves have 0.
   */
  payloadBytes = 0;
  /** The encoded batch. Null until `seal` is called. */
  #sealed: Uint8Array | null = null;
  /** Whether the checksum in `#sealed` is up to date. The checksum is computed only when the batch is about to be sent. */
  #hasChecksum = false;

  constructor(topic: string, partition: number, bytesMax: number, deadlineAt: number, buffers: BufferPool) {
    this.topic = topic;
    this.partition = partition;
    this.deadlineAt = deadlineAt;
    this.#bytesMax = bytesMax;
    this.#buffers = buffers;
    this.#piece = buffers.take(Math.min(bytesMax, CAPACITY_BYTES_MIN));
    this.#bytes = bufferOf(this.#piece);
  }

  get count(): number {
    return this.#timestamps.length;
  }

  /** Size of the batch in bytes. `seal` makes it smaller if compression is on. */
  get byteLength(): number {
    return this.#sealed?.length ?? this.#end;
  }

  get isSealed(): boolean {
    return this.#sealed !== null;
  }

  /** Adds a record. Returns false if the batch is full. An empty batch accepts a record of any size. */
  append(parts: RecordParts, timestamp: Int64, delivery: Delivery, appendId: number): boolean {
    const { count } = this;
    const delta = count === 0 ? 0 : subtractInt64(timestamp, this.#timestamps[0]!);
    const size = recordBytes(parts, delta, count);
    const needed = this.#end + varintBytes(size) + size;
    if (count > 0 && needed > this.#bytesMax) return false;
    if (needed > this.#bytes.length) this.#grow(needed);
    this.#end = writeRecord(this.#bytes, this.#end, size, parts, delta, count);
    this.#timestamps.push(timestamp);
    this.#deliveries.push(delivery);
    this.#appendIds.push(appendId);
    if (timestamp > this.#maxTimestamp) this.#maxTimestamp = timestamp;
    this.payloadBytes += parts.bytes;
    return true;
  }

  /** Closes the batch: compresses the records and writes the header. The producer id is filled in later. */
  seal(compression: CompressionType, isTransactional = false): void {
    if (this.#sealed !== null) return;
    const { count } = this;
    let bytes: Uint8Array = this.#bytes.subarray(0, this.#end);
    if (compression !== "none") {
      const compressed = compress(compression, this.#bytes.subarray(BATCH_HEADER_BYTES, this.#end));
      bytes = new Uint8Array(BATCH_HEADER_BYTES + compressed.length);
      bytes.set(compressed, BATCH_HEADER_BYTES);
      this.#release();
    }
    writeInt64(bytes, 0, 0);
    writeInt32(bytes, 8, bytes.length - LOG_OVERHEAD_BYTES);
    writeInt32(bytes, 12, -1);
    bytes[16] = MAGIC_V2;
    writeInt16(bytes, 21, attributesOf({ compression, transactional: isTransactional }));
    writeInt32(bytes, 23, count - 1);
    writeInt64(bytes, 27, this.#timestamps[0]!);
    writeInt64(bytes, 35, this.#maxTimestamp);
    writeInt32(bytes, 57, count);
    this.#sealed = bytes;
    this.#bytes = Buffer.alloc(0);
    this.identify(-1, -1, -1);
  }

  /** Sets producer id, epoch and first sequence number. The batch must not be in flight. */
  identify(producerId: number, producerEpoch: number, sequence: number): void {
    // Use a copy, because the socket of an earlier attempt may still read the old buffer. `slice` would not copy a `Buffer`.
    if (this.producerId >= 0) this.#sealed = new Uint8Array(this.#sealed!);
    const bytes = this.#sealed!;
    this.producerId = producerId;
    this.producerEpoch = producerEpoch;
    this.sequence = sequence;
    writeInt64(bytes, 43, producerId);
    writeInt16(bytes, 51, producerEpoch);
    writeInt32(bytes, 53, sequence);
    this.#hasChecksum = false;
  }

  /** The encoded batch. Available after `seal`. */
  get bytes(): Uint8Array {
    const bytes = this.#sealed!;
    if (!this.#hasChecksum) patchCrc(bytes, 0);
    this.#hasChecksum = true;
    return bytes;
  }

  /**
   * Returns the batch's buffer to the pool. Call it only after the broker has responded.
   * Does nothing for a retried batch, because an earlier connection may still be sending the buffer.
   */
  recycle(): void {
    if (this.tries === 1) this.#release();
  }

  /** Calls `callback` when every record has succeeded or failed. */
  whenSettled(callback: () => void): void {
    if (this.isSettled) callback();
    else this.#onSettled.push(callback);
  }

  /**
   * Reports successful delivery for each record.
   * @param baseOffset offset of the first record, or -1 if unknown.
   * @param logAppendTimeMs timestamp assigned by the broker, or -1 if the records keep their own timestamps.
   */
  succeed(baseOffset: number, logAppendTimeMs: Int64): void {
    if (this.isSettled) return;
    this.isSettled = true;
    for (let i = 0; i < this.#appendIds.length; i++) {
      this.#deliveries[i]!.onDelivered(this.#appendIds[i]!, {
        topic: this.topic,
        partition: this.partition,
        offset: baseOffset < 0 ? -1 : baseOffset + i,
        timestamp: logAppendTimeMs < 0 ? this.#timestamps[i]! : logAppendTimeMs,
      });
    }
    this.#runCallbacks();
  }

  /** Reports a failure to all records. @param errorOf returns the error for the record with the given index. */
  fail(errorOf: (index: number) => KafkaError): void {
    if (this.isSettled) return;
    this.isSettled = true;
    for (let i = 0; i < this.#appendIds.length; i++) this.#deliveries[i]!.onFailed(this.#appendIds[i]!, errorOf(i));
    this.#runCallbacks();
  }

  /**
   * Splits a batch that the broker rejected as too large. Returns two sealed batches without producer id. The batch must have at least two
   * records.
   */
  split(compression: CompressionType, isTransactional = false): readonly [Batch, Batch] {
    this.isSettled = true;
    const records = decodeBatch(this.#sealed!, 0, this.#end - BATCH_HEADER_BYTES);
    const halves = [0, 1].map(() => new Batch(this.topic, this.partition, Infinity, this.deadlineAt, this.#buffers)) as [Batch, Batch];
    const middle = Math.ceil(records.length / 2);
    records.forEach((record, i) => {
      const { key, value, headers } = record;
      const parts = { key, keyLength: byteLength(key), value, valueLength: byteLength(value), headers, bytes: 0 };
      halves[i < middle ? 0 : 1].append(parts, this.#timestamps[i]!, this.#deliveries[i]!, this.#appendIds[i]!);
    });
    let unsettledHalves = halves.length;
    halves.forEach((half, i) => {
      half.seal(compression, isTransactional);
      half.tries = this.tries;
      half.ordinalGap = this.ordinalGap / 2;
      half.ordinal = this.ordinal + i * half.ordinalGap;
      half.whenSettled(() => --unsettledHalves === 0 && this.#runCallbacks());
    });
    return this.halves = halves;
  }

  #runCallbacks(): void {
    const callbacks = this.#onSettled;
    this.#onSettled = [];
    for (const callback of callbacks) callback();
  }

  #grow(needed: number): void {
    const piece = this.#buffers.take(Math.max(needed, Math.min(this.#bytesMax, 2 * this.#bytes.length)));
    const grown = bufferOf(piece);
    grown.set(this.#bytes.subarray(0, this.#end));
    this.#release();
    this.#piece = piece;
    this.#bytes = grown;
  }

  #release(): void {
    this.#piece?.release();
    this.#piece = null;
  }
}

const bufferOf = ({ bytes }: Piece): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/** Encoded size of a record without its length prefix. */
function recordBytes({ key, keyLength, value, valueLength, headers }: RecordParts, timestampDelta: Int64, offsetDelta: number): number {
  let size = 1 + varlongBytes(timestampDelta) + varintBytes(offsetDelta) + fieldBytes(key, keyLength) + fieldBytes(value, valueLength) +
    varintBytes(headers.length);
  for (const header of headers) size += fieldBytes(header.key, byteLength(header.key)) + fieldBytes(header.value, byteLength(header.value));
  return size;
}

/** Encoded size of a field with its length prefix. */
const fieldBytes = (field: Bytes | null, length: number): number => field === null ? 1 : varintBytes(length) + length;

function writeRecord(
  into: Buffer,
  from: number,
  size: number,
  { key, keyLength, value, valueLength, headers }: RecordParts,
  timestampDelta: Int64,
  offsetDelta: number,
): number {
  let at = writeVarint(into, from, size);
  into[at++] = 0;
  at = writeVarint(into, writeVarlong(into, at, timestampDelta), offsetDelta);
  at = writeField(into, writeField(into, at, key, keyLength), value, valueLength);
  at = writeVarint(into, at, headers.length);
  for (const header of headers) {
    at = writeField(into, at, header.key, byteLength(header.key));
    at = writeField(into, at, header.value, byteLength(header.value));
  }
  return at;
}

function writeField(into: Buffer, at: number, field: Bytes | null, length: number): number {
  if (field === null) return writeVarint(into, at, -1);
  const from = writeVarint(into, at, length);
  if (typeof field === "string") into.write(field, from, length, "utf8");
  else into.set(field, from);
  return from + length;
}
