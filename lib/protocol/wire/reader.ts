/**
 * Reads the primitive types of Kafka's protocol from untrusted data. Checks every length against the remaining bytes before it allocates
 * memory. Source: Kafka protocol guide, KIP-482 (compact types, tagged fields).
 */
import type { Uuid } from "../ids.ts";
import type { Int64 } from "../int64.ts";
import { TOPIC_NAME_LENGTH_MAX } from "../topics.ts";
import { DecodeError } from "./errors.ts";
import {
  ARRAY_ELEMENTS_MAX,
  MEMORY_BYTES_FREE,
  MEMORY_PER_BYTE_MAX,
  MESSAGE_ELEMENTS_MAX,
  REQUEST_NAME_COPIES_BYTES_MAX,
  STRING_BYTES_MAX,
  TAGGED_FIELDS_MAX,
  VARINT_BYTES_MAX,
} from "./limits.ts";
import { asciiText } from "./ascii.ts";
import { readUuid, UUID_BYTES } from "./uuid.ts";

const TWO_32 = 4_294_967_296;
const NULL = -1;

/** Reads `bytes[start, end)` sequentially. Strings and byte fields are returned as copies, record batches as views into `bytes`. */
export class Reader {
  /** Name of the message that is being decoded, for the text of a `DecodeError`. Set by the message decoders. */
  context = "";
  /** Path of the field that is being decoded, for the text of a `DecodeError`. */
  field = "";
  /** Set for the request of a client, to which stricter limits apply: the maximum total number of its array elements. */
  requestElementsMax: number | null = null;
  /** Total number of the array elements so far. */
  elements = 0;
  /** Total size of the strings and byte fields so far. */
  copiedBytes = 0;
  readonly #bytes: Uint8Array;
  readonly #end: number;
  #at: number;
  /** Remaining memory allowance for the decoded arrays of this message, in bytes. Each array subtracts its estimated size. */
  #memoryLeft: number;
  /** Length of the longest string beyond `TOPIC_NAME_LENGTH_MAX`, by the path of its struct. Null if there is no such string. */
  #longNames: Map<string, number> | null = null;
  #nameCopiesBytes = 0;
  #utf8: TextDecoder | null = null;

  /** @param bytes must not change while the reader or its views are in use. */
  constructor(bytes: Uint8Array, start = 0, end = bytes.length) {
    this.#bytes = bytes;
    this.#at = start;
    this.#end = end;
    this.#memoryLeft = MEMORY_BYTES_FREE + MEMORY_PER_BYTE_MAX * (end - start);
  }

  /** Position of the next byte in `bytes`. */
  get offset(): number {
    return this.#at;
  }

  get remaining(): number {
    return this.#end - this.#at;
  }

  /** Always throws a `DecodeError`. `problem` is the text after the field name, for example "is null". */
  fail(problem: string): never {
    throw new DecodeError(this.context, this.field, problem, this.#at);
  }

  bool(): boolean {
    return this.#bytes[this.#take(1)]! !== 0;
  }

  int8(): number {
    return (this.#bytes[this.#take(1)]! << 24) >> 24;
  }

  int16(): number {
    const at = this.#take(2);
    const bytes = this.#bytes;
    return (bytes[at]! << 24 >> 16) | bytes[at + 1]!;
  }

  uint16(): number {
    const at = this.#take(2);
    return (this.#bytes[at]! << 8) | this.#bytes[at + 1]!;
  }

  int32(): number {
    const at = this.#take(4);
    const bytes = this.#bytes;
    return (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!;
  }

  uint32(): number {
    return this.int32() >>> 0;
  }

  /** Reads a 64-bit integer as a number. @throws {DecodeError} for a value beyond ±(2^53 - 1). */
  int64(): number {
    const value = this.anyInt64();
    return typeof value === "number" ? value : this.fail(`is ${value}, and this field supports integers up to ±(2^53 - 1)`);
  }

  anyInt64(): Int64 {
    const at = this.#take(8);
    const bytes = this.#bytes;
    const high = (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!;
    const low = ((bytes[at + 4]! << 24) | (bytes[at + 5]! << 16) | (bytes[at + 6]! << 8) | bytes[at + 7]!) >>> 0;
    const value = high * TWO_32 + low;
    return value <= Number.MAX_SAFE_INTEGER && value >= Number.MIN_SAFE_INTEGER ? value : (BigInt(high) << 32n) | BigInt(low);
  }

  float64(): number {
    const at = this.#take(8);
    return new DataView(this.#bytes.buffer, this.#bytes.byteOffset + at, 8).getFloat64(0);
  }

  uuid(): Uuid {
    return readUuid(this.#bytes, this.#take(UUID_BYTES));
  }

  /** Reads an unsigned 32-bit varint of at most five bytes. */
  uvarint(): number {
    let value = 0;
    for (let i = 0; i < VARINT_BYTES_MAX; i++) {
      const byte = this.#bytes[this.#take(1)]!;
      if (i === VARINT_BYTES_MAX - 1 && byte > 0x0f) break;
      value |= (byte & 0x7f) << (7 * i);
      if (byte < 0x80) return value >>> 0;
    }
    this.fail("is a varint of more than 32 bits");
  }

  string(): string {
    return this.#text(this.int16()) ?? this.fail("is null");
  }

  nullableString(): string | null {
    return this.#text(this.int16());
  }

  compactString(): string {
    return this.#text(this.uvarint() - 1) ?? this.fail("is null");
  }

  compactNullableString(): string | null {
    return this.#text(this.uvarint() - 1);
  }

  /** Reads a length and that many bytes. Returns a copy, which stays valid when the request's buffer is reused. */
  bytes(): Uint8Array {
    return this.#copy(this.int32()) ?? this.fail("is null");
  }

  nullableBytes(): Uint8Array | null {
    return this.#copy(this.int32());
  }

  compactBytes(): Uint8Array {
    return this.#copy(this.uvarint() - 1) ?? this.fail("is null");
  }

  compactNullableBytes(): Uint8Array | null {
    return this.#copy(this.uvarint() - 1);
  }

  /** Reads a length and record batches of this size. Returns a view, because copying large batches would be slow. */
  records(): Uint8Array {
    return this.#view(this.int32()) ?? this.fail("is null");
  }

  nullableRecords(): Uint8Array | null {
    return this.#view(this.int32());
  }

  compactRecords(): Uint8Array {
    return this.#view(this.uvarint() - 1) ?? this.fail("is null");
  }

  compactNullableRecords(): Uint8Array | null {
    return this.#view(this.uvarint() - 1);
  }

  /** Returns the next `length` bytes as a view. Use it for data that another decoder reads. */
  view(length: number): Uint8Array {
    return this.#view(length) ?? this.fail("has a negative length");
  }

  /**
   * Reads the number of elements of an array. Rejects numbers that are too large for the remaining bytes or for the memory limit.
   * @param elementBytesMin size of the smallest encoded element, in bytes.
   * @param elementMemory estimated memory of the smallest decoded element, in bytes.
   */
  count(elementBytesMin: number, elementMemory = 0): number {
    const count = this.int32();
    return count === NULL ? this.fail("is null") : this.#checkCount(count, elementBytesMin, elementMemory);
  }

  /** Reads an array length like `count`. Returns -1 if the array is null. */
  nullableCount(elementBytesMin: number, elementMemory = 0): number {
    const count = this.int32();
    return count === NULL ? NULL : this.#checkCount(count, elementBytesMin, elementMemory);
  }

  compactCount(elementBytesMin: number, elementMemory = 0): number {
    const count = this.uvarint() - 1;
    return count === NULL ? this.fail("is null") : this.#checkCount(count, elementBytesMin, elementMemory);
  }

  /** Reads the length of a compact array. Returns -1 if the array is null. */
  compactNullableCount(elementBytesMin: number, elementMemory = 0): number {
    const count = this.uvarint() - 1;
    return count === NULL ? NULL : this.#checkCount(count, elementBytesMin, elementMemory);
  }

  /** Reads the byte before a nullable struct. Returns false if the struct is null. */
  present(): boolean {
    return this.int8() >= 0;
  }

  tagCount(): number {
    const count = this.uvarint();
    if (count > TAGGED_FIELDS_MAX) this.fail(`has ${count} tagged fields, more than ${TAGGED_FIELDS_MAX}`);
    return count;
  }

  /** Reads the size of a tagged field. Returns the offset after the field. */
  tagEnd(): number {
    const size = this.uvarint();
    if (size > this.remaining) this.fail(`has a tagged field of ${size} bytes, but only ${this.remaining} remain`);
    return this.#at + size;
  }

  /** Skips to the end of a tagged field. `offset` is the result of `tagEnd`. */
  skipTo(offset: number): void {
    this.#at = offset;
  }

  /** Checks that a tagged field has exactly its declared size. @throws {DecodeError} unless the next byte is at `offset`. */
  expectAt(offset: number): void {
    if (this.#at !== offset) this.fail(`is a tagged field that ends at byte ${this.#at}, not where its size says (${offset})`);
  }

  /** Skips all tagged fields of a struct. */
  skipTags(): void {
    for (let left = this.tagCount(); left > 0; left--) {
      this.uvarint();
      this.#at = this.tagEnd();
    }
  }

  /** @throws {DecodeError} if there are unread bytes. */
  expectEnd(): void {
    if (this.#at !== this.#end) {
      this.field = "the message";
      this.fail(`is followed by ${this.remaining} more bytes`);
    }
  }

  #take(length: number): number {
    const at = this.#at;
    if (this.#end - at < length) this.fail(`needs ${length} bytes, but only ${this.#end - at} remain`);
    this.#at = at + length;
    return at;
  }

  /**
   * Checks a length prefix. Returns null if the length is -1, which stands for a null value.
   * @throws {DecodeError} for other negative lengths, and if fewer bytes remain.
   */
  #length(length: number): number | null {
    if (length < 0) return length === NULL ? null : this.fail(`has a length of ${length}`);
    if (length > this.#end - this.#at) this.fail(`has a length of ${length}, but only ${this.#end - this.#at} bytes remain`);
    return length;
  }

  #checkCount(count: number, elementBytesMin: number, elementMemory: number): number {
    if (count < 0 || count > ARRAY_ELEMENTS_MAX || count * elementBytesMin > this.#end - this.#at) {
      this.fail(`has a count of ${count}, which is not possible with ${this.#end - this.#at} remaining bytes`);
    }
    this.elements += count;
    const elementsMax = this.requestElementsMax ?? MESSAGE_ELEMENTS_MAX;
    if (this.elements > elementsMax) this.fail(`makes more than ${elementsMax} array elements in one message`);
    if (this.#longNames !== null) this.#checkNameCopies(count, this.#longNames);
    this.#memoryLeft -= count * elementMemory;
    if (this.#memoryLeft < 0) this.fail(`has a count of ${count}: too much memory for a message of its size`);
    return count;
  }

  #checkNameCopies(count: number, longNames: ReadonlyMap<string, number>): void {
    for (const [struct, length] of longNames) if (this.field.startsWith(struct)) this.#nameCopiesBytes += count * length;
    if (this.#nameCopiesBytes > REQUEST_NAME_COPIES_BYTES_MAX) this.fail(`has a count of ${count}: too many elements for such a long name`);
  }

  #noteLongName(length: number): void {
    const struct = this.field.slice(0, this.field.lastIndexOf(".") + 1);
    this.#longNames ??= new Map();
    this.#longNames.set(struct, Math.max(length - TOPIC_NAME_LENGTH_MAX, this.#longNames.get(struct) ?? 0));
  }

  #text(wireLength: number): string | null {
    const length = this.#length(wireLength);
    if (length === null) return null;
    if (length > STRING_BYTES_MAX) this.fail(`has ${length} bytes, but a string can have at most ${STRING_BYTES_MAX}`);
    if (length > TOPIC_NAME_LENGTH_MAX && this.requestElementsMax !== null) this.#noteLongName(length);
    this.copiedBytes += length;
    const start = this.#at;
    const end = start + length;
    const text = asciiText(this.#bytes, start, end);
    if (text === null) return this.#unicode(start, end);
    this.#at = end;
    return text;
  }

  #unicode(start: number, end: number): string {
    this.#utf8 ??= new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
    let text: string;
    try {
      text = this.#utf8.decode(this.#bytes.subarray(start, end));
    } catch {
      this.fail("is not valid UTF-8");
    }
    this.#at = end;
    return text;
  }

  #copy(wireLength: number): Uint8Array | null {
    const length = this.#length(wireLength);
    if (length === null) return null;
    const start = this.#at;
    this.#at = start + length;
    this.copiedBytes += length;
    return Uint8Array.prototype.slice.call(this.#bytes, start, this.#at);
  }

  #view(wireLength: number): Uint8Array | null {
    const length = this.#length(wireLength);
    if (length === null) return null;
    const start = this.#at;
    this.#at = start + length;
    return this.#bytes.subarray(start, this.#at);
  }
}
