/** Reads and writes single values in Avro's binary encoding. Source: "Binary Encoding" in the specification. */

import { Buffer } from "node:buffer";

export class BinaryReader {
  readonly #bytes: Buffer;
  readonly #malformed: (problem: string) => Error;
  #offset = 0;

  constructor(bytes: Uint8Array, malformed: (problem: string) => Error) {
    this.#bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#malformed = malformed;
  }

  get remaining(): number {
    return this.#bytes.length - this.#offset;
  }

  take(length: number): Buffer {
    if (length < 0 || length > this.remaining) throw this.#malformed(`the record has no room for ${length} bytes`);
    this.#offset += length;
    return this.#bytes.subarray(this.#offset - length, this.#offset);
  }

  byte(): number {
    if (this.remaining === 0) throw this.#malformed("the record ends too early");
    return this.#bytes[this.#offset++]!;
  }

  int(): number {
    const value = Number(this.long());
    if (value !== (value | 0)) throw this.#malformed("a number or count has more than 32 bits");
    return value;
  }

  /** Returns a bigint only for a value of more than 49 bits. */
  long(): number | bigint {
    let low = 0;
    for (let factor = 1; factor < 2 ** 49; factor *= 128) {
      const byte = this.byte();
      low += (byte & 127) * factor;
      if (byte < 128) return low % 2 === 0 ? low / 2 : -(low + 1) / 2;
    }
    let high = 0;
    for (let shift = 0, byte = 128; byte >= 128; shift += 7) {
      byte = this.byte();
      if (shift === 14 && byte > 1) throw this.#malformed("a number has more than 64 bits");
      high |= (byte & 127) << shift;
    }
    const zigzag = BigInt(high) << 49n | BigInt(low);
    return zigzag >> 1n ^ -(zigzag & 1n);
  }
}

/** The caller limits the size. */
export class BinaryWriter {
  #bytes = Buffer.alloc(64);
  #length = 0;

  get written(): Buffer {
    return this.#bytes.subarray(0, this.#length);
  }

  long(value: number | bigint): void {
    this.#reserve(10);
    let zigzag = BigInt(value) << 1n ^ BigInt(value) >> 63n;
    for (; zigzag > 127n; zigzag >>= 7n) this.#bytes[this.#length++] = Number(zigzag & 127n) | 128;
    this.#bytes[this.#length++] = Number(zigzag);
  }

  float(value: number, kind: "float" | "double"): void {
    this.#reserve(8);
    this.#length = kind === "float" ? this.#bytes.writeFloatLE(value, this.#length) : this.#bytes.writeDoubleLE(value, this.#length);
  }

  fixed(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#bytes.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  bytes(bytes: Uint8Array): void {
    this.long(bytes.length);
    this.fixed(bytes);
  }

  #reserve(length: number): void {
    if (this.#length + length > this.#bytes.length) this.#bytes = Buffer.concat([this.written], 2 * this.#length + length);
  }
}
