/**
 * Writes the primitive types of Kafka's protocol. Returns each message as a list of chunks, so that large record data is not copied.
 * Source: Kafka protocol guide, KIP-482 (compact types, tagged fields).
 */
import type { Int64 } from "../int64.ts";
import { EncodeError } from "./errors.ts";
import { STRING_BYTES_MAX } from "./limits.ts";
import { UUID_BYTES, writeUuid } from "./uuid.ts";

const TWO_32 = 4_294_967_296;
const NULL = -1;
/** Size of the buffer that consecutive messages share. Most responses are small, and allocating a buffer for each would be slow. */
const SLAB_BYTES = 64 * 1024;
/** If the write buffer has grown beyond this size, it is replaced after the current message instead of being reused. */
const SLAB_KEPT_BYTES_MAX = 1024 * 1024;
/** Record data up to this size is copied into the buffer, because that is faster than sending it as a separate chunk. */
const COPIED_RECORDS_BYTES_MAX = 512;
const UTF8_BYTES_PER_UNIT_MAX = 3;

/** Bytes in one or more parts, to be sent in this order. */
export type Chunks = Uint8Array | readonly Uint8Array[];

/**
 * Encodes one message at a time. Write the fields, then call `finish` to get the message and start the next one.
 *
 * Large record data is not copied into the writer's buffer. Positions in a message (`mark`) count only the bytes in that buffer.
 */
export class Writer {
  /** Name of the message that is being encoded, for the text of an `EncodeError`. Set by the message encoders. */
  context = "";
  /** Path of the field that is being encoded, for the text of an `EncodeError`. */
  field = "";
  #slab: Uint8Array;
  /** Position in the buffer at which the current message starts. */
  #start = 0;
  #at = 0;
  /** Record data that is sent without being copied into the buffer. It belongs to the caller. */
  #uncopied: Uint8Array[] = [];
  /** For each uncopied chunk of record data in `#uncopied`: the byte position in the message where the chunk belongs. */
  #uncopiedPositions: number[] = [];
  #uncopiedBytes = 0;
  #utf8: TextEncoder | null = null;

  /**
   * @param slabBytes size of a new buffer. Longer messages get a larger one.
   * @param bytesMax maximum size of a message, without record data that is not copied.
   */
  constructor(readonly slabBytes: number = SLAB_BYTES, readonly bytesMax: number = Infinity) {
    this.#slab = new Uint8Array(slabBytes);
  }

  /** Size of the current message in bytes, including chunks that are not copied. */
  get byteLength(): number {
    return this.#at - this.#start + this.#uncopiedBytes;
  }

  /**
   * Returns the message as chunks in order, and starts a new message. The writer never changes returned chunks. Large record data is
   * returned without a copy, so the caller must not change it until the message is sent.
   */
  finish(): Uint8Array[] {
    const chunks: Uint8Array[] = [];
    let from = this.#start;
    for (let i = 0; i < this.#uncopied.length; i++) {
      const until = this.#start + this.#uncopiedPositions[i]!;
      if (until > from) chunks.push(this.#slab.subarray(from, until));
      chunks.push(this.#uncopied[i]!);
      from = until;
    }
    if (this.#at > from) chunks.push(this.#slab.subarray(from, this.#at));
    this.#start = this.#at;
    this.#dropUncopied();
    if (this.#slab.length > SLAB_KEPT_BYTES_MAX) this.#newSlab();
    return chunks;
  }

  /** Returns the message as a single array and starts a new message. Copies the data if there are several chunks. */
  finishJoined(): Uint8Array {
    const length = this.byteLength;
    const chunks = this.finish();
    if (chunks.length === 1) return chunks[0]!;
    const joined = new Uint8Array(length);
    let at = 0;
    for (const chunk of chunks) {
      joined.set(chunk, at);
      at += chunk.length;
    }
    return joined;
  }

  /** Discards the current message, for example after an `EncodeError`. */
  reset(): void {
    this.#at = this.#start;
    this.#dropUncopied();
    if (this.#slab.length > SLAB_KEPT_BYTES_MAX) this.#newSlab();
  }

  /** Always throws an `EncodeError`. `problem` is the text after the field name, for example "is not bytes". */
  fail(problem: string): never {
    throw new EncodeError(this.context, this.field, problem);
  }

  bool(value: boolean): void {
    this.#ensureCapacity(1);
    this.#slab[this.#at++] = value ? 1 : 0;
  }

  int8(value: number): void {
    if (value << 24 >> 24 !== value) this.fail(`is ${value}, not an int8`);
    this.#ensureCapacity(1);
    this.#slab[this.#at++] = value;
  }

  int16(value: number): void {
    if (value << 16 >> 16 !== value) this.fail(`is ${value}, not an int16`);
    this.#twoBytes(value);
  }

  uint16(value: number): void {
    if ((value & 0xffff) !== value) this.fail(`is ${value}, not a uint16`);
    this.#twoBytes(value);
  }

  int32(value: number): void {
    if ((value | 0) !== value) this.fail(`is ${value}, not an int32`);
    this.#fourBytes(value);
  }

  uint32(value: number): void {
    if (value >>> 0 !== value) this.fail(`is ${value}, not a uint32`);
    this.#fourBytes(value);
  }

  int64(value: number): void {
    if (!Number.isSafeInteger(value)) this.fail(`is ${value}, not an integer up to ±(2^53 - 1)`);
    const high = Math.floor(value / TWO_32);
    this.#fourBytes(high);
    this.#fourBytes(value - high * TWO_32);
  }

  anyInt64(value: Int64): void {
    if (typeof value !== "bigint") return this.int64(value);
    if (BigInt.asIntN(64, value) !== value) this.fail(`is ${value}, not an int64`);
    this.#fourBytes(Number(value >> 32n));
    this.#fourBytes(Number(value & 0xffff_ffffn));
  }

  float64(value: number): void {
    if (typeof value !== "number") this.fail(`is ${value}, not a float64`);
    this.#ensureCapacity(8);
    new DataView(this.#slab.buffer, this.#slab.byteOffset + this.#at, 8).setFloat64(0, value);
    this.#at += 8;
  }

  uuid(value: string): void {
    this.#ensureCapacity(UUID_BYTES);
    if (typeof value !== "string" || !writeUuid(value, this.#slab, this.#at)) this.fail(`is ${JSON.stringify(value)}, not a UUID`);
    this.#at += UUID_BYTES;
  }

  uvarint(value: number): void {
    this.#ensureCapacity(5);
    let rest = value;
    while (rest > 0x7f) {
      this.#slab[this.#at++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    this.#slab[this.#at++] = rest;
  }

  /** Returns at most `charsMax` characters of an error message. Cuts the middle, because the cause is often at the end. */
  shortened<T extends string | null>(value: T, charsMax: number): T | string {
    if (typeof value !== "string" || value.length <= charsMax) return value;
    const half = (charsMax - 1) >> 1;
    return `${value.slice(0, half)}…${value.slice(-half)}`;
  }

  string(value: string): void {
    if (typeof value !== "string") this.fail(`is ${value}, not a string`);
    this.#text(value, false);
  }

  nullableString(value: string | null): void {
    if (value === null) this.int16(NULL);
    else this.string(value);
  }

  compactString(value: string): void {
    if (typeof value !== "string") this.fail(`is ${value}, not a string`);
    this.#text(value, true);
  }

  compactNullableString(value: string | null): void {
    if (value === null) this.uvarint(0);
    else this.compactString(value);
  }

  bytes(value: Uint8Array): void {
    if (!(value instanceof Uint8Array)) this.fail("is not bytes");
    this.int32(value.length);
    this.raw(value);
  }

  nullableBytes(value: Uint8Array | null): void {
    if (value === null) this.int32(NULL);
    else this.bytes(value);
  }

  compactBytes(value: Uint8Array): void {
    if (!(value instanceof Uint8Array)) this.fail("is not bytes");
    this.uvarint(value.length + 1);
    this.raw(value);
  }

  compactNullableBytes(value: Uint8Array | null): void {
    if (value === null) this.uvarint(0);
    else this.compactBytes(value);
  }

  /** Writes record data after its length. Large data is not copied and must not change until the message is sent. */
  records(value: Chunks): void {
    this.int32(this.#lengthOf(value));
    this.chunks(value);
  }

  nullableRecords(value: Chunks | null): void {
    if (value === null) this.int32(NULL);
    else this.records(value);
  }

  compactRecords(value: Chunks): void {
    this.uvarint(this.#lengthOf(value) + 1);
    this.chunks(value);
  }

  compactNullableRecords(value: Chunks | null): void {
    if (value === null) this.uvarint(0);
    else this.compactRecords(value);
  }

  /** Copies bytes into the message without a length. */
  raw(value: Uint8Array): void {
    this.#ensureCapacity(value.length);
    this.#slab.set(value, this.#at);
    this.#at += value.length;
  }

  /** Appends bytes without a length prefix. Short chunks are copied, and long ones are kept by reference. */
  chunks(value: Chunks): void {
    if (value instanceof Uint8Array) this.#chunk(value);
    else for (const chunk of value) this.#chunk(chunk);
  }

  count(value: number): void {
    this.int32(value);
  }

  compactCount(value: number): void {
    this.uvarint(value + 1);
  }

  /** Reserves space for an int32 whose value is not known yet. Pass the returned position to `patchInt32`. */
  reserveInt32(): number {
    const mark = this.#at - this.#start;
    this.#ensureCapacity(4);
    this.#at += 4;
    return mark;
  }

  /** Writes an int32 into the space that `reserveInt32` reserved. */
  patchInt32(mark: number, value: number): void {
    const end = this.#at;
    this.#at = this.#start + mark;
    this.int32(value);
    this.#at = end;
  }

  /**
   * Starts the value of a tagged field. After writing the value, pass the returned position to `endSized`, which inserts the size prefix.
   *
   * The value must not contain record batches. The writer stores large batches separately, together with their positions in the message.
   * `endSized` may shift the value to make room for the prefix, and does not update those positions.
   */
  beginSized(): number {
    const mark = this.#at - this.#start;
    this.#ensureCapacity(1);
    this.#at++;
    return mark;
  }

  /** Ends the value of a tagged field and inserts its size before it. `mark` is the result of `beginSized`. */
  endSized(mark: number): void {
    const size = this.#at - this.#start - mark - 1;
    let moreBytes = 0;
    for (let rest = size; rest > 0x7f; rest >>>= 7) moreBytes++;
    this.#ensureCapacity(moreBytes);
    const slab = this.#slab;
    let at = this.#start + mark;
    if (moreBytes > 0) slab.copyWithin(at + 1 + moreBytes, at + 1, this.#at);
    this.#at += moreBytes;
    let rest = size;
    for (; rest > 0x7f; rest >>>= 7) slab[at++] = (rest & 0x7f) | 0x80;
    slab[at] = rest;
  }

  #twoBytes(value: number): void {
    this.#ensureCapacity(2);
    const slab = this.#slab;
    slab[this.#at++] = value >>> 8;
    slab[this.#at++] = value;
  }

  #fourBytes(value: number): void {
    this.#ensureCapacity(4);
    const slab = this.#slab;
    const at = this.#at;
    slab[at] = value >>> 24;
    slab[at + 1] = value >>> 16;
    slab[at + 2] = value >>> 8;
    slab[at + 3] = value;
    this.#at = at + 4;
  }

  /** Writes a string. Encodes ASCII directly, and uses the slower TextEncoder only for strings with other characters. */
  #text(value: string, compact: boolean): void {
    const length = value.length;
    if (length > STRING_BYTES_MAX) this.fail(`has ${length} characters, but a string can have at most ${STRING_BYTES_MAX} bytes`);
    this.#ensureCapacity(length * UTF8_BYTES_PER_UNIT_MAX + 3);
    const begin = this.#at;
    this.#textLength(length, compact);
    const slab = this.#slab;
    let at = this.#at;
    for (let i = 0; i < length; i++) {
      const unit = value.charCodeAt(i);
      if (unit > 0x7f) return this.#unicode(value, begin, compact);
      slab[at++] = unit;
    }
    this.#at = at;
  }

  #unicode(value: string, begin: number, compact: boolean): void {
    this.#utf8 ??= new TextEncoder();
    const encoded = this.#utf8.encode(value);
    if (encoded.length > STRING_BYTES_MAX) this.fail(`has ${encoded.length} bytes, but a string can have at most ${STRING_BYTES_MAX}`);
    this.#at = begin;
    this.#textLength(encoded.length, compact);
    this.raw(encoded);
  }

  #textLength(length: number, compact: boolean): void {
    if (compact) this.uvarint(length + 1);
    else this.int16(length);
  }

  #lengthOf(value: Chunks): number {
    if (value instanceof Uint8Array) return value.length;
    if (!Array.isArray(value)) this.fail("is not bytes");
    let length = 0;
    for (const chunk of value as readonly Uint8Array[]) length += chunk.length;
    return length;
  }

  #chunk(chunk: Uint8Array): void {
    if (chunk.length <= COPIED_RECORDS_BYTES_MAX) return this.raw(chunk);
    this.#uncopied.push(chunk);
    this.#uncopiedPositions.push(this.#at - this.#start);
    this.#uncopiedBytes += chunk.length;
  }

  #ensureCapacity(bytes: number): void {
    if (this.#slab.length - this.#at < bytes) this.#grow(bytes);
  }

  #grow(bytes: number): void {
    const used = this.#at - this.#start;
    const needed = used + bytes;
    if (needed > this.bytesMax) this.fail(`makes the message larger than ${this.bytesMax} bytes`);
    const grown = new Uint8Array(needed <= this.slabBytes >>> 1 ? this.slabBytes : Math.min(2 * needed, this.bytesMax));
    grown.set(this.#slab.subarray(this.#start, this.#at));
    this.#slab = grown;
    this.#start = 0;
    this.#at = used;
  }

  #newSlab(): void {
    this.#slab = new Uint8Array(this.slabBytes);
    this.#start = 0;
    this.#at = 0;
  }

  #dropUncopied(): void {
    if (this.#uncopied.length === 0) return;
    this.#uncopied = [];
    this.#uncopiedPositions = [];
    this.#uncopiedBytes = 0;
  }
}
