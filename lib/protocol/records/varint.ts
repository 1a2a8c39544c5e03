/** Signed varints (zigzag encoding) of the record format (KIP-98). Kafka's messages use unsigned varints instead: see `wire/`. */
import { type Int64, toInt64 } from "../int64.ts";
import { CorruptRecords } from "./errors.ts";

/** A position in `bytes`. The functions below move `at` past the value that they read. */
export interface Cursor {
  readonly bytes: Uint8Array;
  at: number;
  readonly end: number;
}

/** Reads a 32-bit integer of at most 5 bytes. @throws {CorruptRecords} */
export function readVarint(cursor: Cursor): number {
  let value = 0;
  for (let shift = 0; shift < 35; shift += 7) {
    if (cursor.at >= cursor.end) throw new CorruptRecords("Cannot read varint: the data is truncated");
    const byte = cursor.bytes[cursor.at++]!;
    value |= (byte & 0x7f) << shift;
    if (byte < 0x80) return (value >>> 1) ^ -(value & 1);
  }
  throw new CorruptRecords("Cannot read varint: it is longer than 5 bytes");
}

/** Reads a 64-bit integer of at most 10 bytes. @throws {CorruptRecords} */
export function readVarlong(cursor: Cursor): Int64 {
  const start = cursor.at;
  let low = 0;
  let high = 0;
  for (let shift = 0; shift < 70; shift += 7) {
    if (cursor.at >= cursor.end) throw new CorruptRecords("Cannot read varlong: the data is truncated");
    const byte = cursor.bytes[cursor.at++]!;
    if (shift < 28) low += (byte & 0x7f) * 2 ** shift;
    else high += (byte & 0x7f) * 2 ** (shift - 28);
    if (byte < 0x80) {
      const odd = low % 2 === 1;
      // The encoded value is high·2^28 + low, and the result is about half of it. This half is exact if it is below 2^53.
      const half = high * 134217728 + Math.floor(low / 2);
      return half < Number.MAX_SAFE_INTEGER ? odd ? -half - 1 : half : largeVarlong(cursor.bytes, start, cursor.at);
    }
  }
  throw new CorruptRecords("Cannot read varlong: it is longer than 10 bytes");
}

function largeVarlong(bytes: Uint8Array, start: number, end: number): Int64 {
  let zigzag = 0n;
  for (let at = end - 1; at >= start; at--) zigzag = (zigzag << 7n) | BigInt(bytes[at]! & 0x7f);
  return toInt64(BigInt.asIntN(64, (zigzag >> 1n) ^ -(zigzag & 1n)));
}

export function varintBytes(value: number): number {
  const zigzag = ((value << 1) ^ (value >> 31)) >>> 0;
  return zigzag < 0x80 ? 1 : zigzag < 0x4000 ? 2 : zigzag < 0x200000 ? 3 : zigzag < 0x10000000 ? 4 : 5;
}

export function varlongBytes(value: Int64): number {
  let size = 1;
  if (typeof value === "bigint" || value > SMALL_MAX || value < -SMALL_MAX) {
    for (let zigzag = largeZigzag(value); zigzag >= 0x80n; size++) zigzag >>= 7n;
    return size;
  }
  for (let zigzag = value < 0 ? -value * 2 - 1 : value * 2; zigzag >= 0x80; size++) zigzag = Math.floor(zigzag / 0x80);
  return size;
}

/** Writes a 32-bit integer at `at`. Returns the position after the value. */
export function writeVarint(bytes: Uint8Array, at: number, value: number): number {
  let zigzag = ((value << 1) ^ (value >> 31)) >>> 0;
  for (; zigzag >= 0x80; zigzag >>>= 7) bytes[at++] = (zigzag & 0x7f) | 0x80;
  bytes[at++] = zigzag;
  return at;
}

/** Writes a 64-bit integer at `at`. Returns the position after the value. */
export function writeVarlong(bytes: Uint8Array, at: number, value: Int64): number {
  if (typeof value === "bigint" || value > SMALL_MAX || value < -SMALL_MAX) {
    let zigzag = largeZigzag(value);
    for (; zigzag >= 0x80n; zigzag >>= 7n) bytes[at++] = Number(zigzag & 0x7fn) | 0x80;
    bytes[at++] = Number(zigzag);
    return at;
  }
  let zigzag = value < 0 ? -value * 2 - 1 : value * 2;
  for (; zigzag >= 0x80; zigzag = Math.floor(zigzag / 0x80)) bytes[at++] = (zigzag % 0x80) | 0x80;
  bytes[at++] = zigzag;
  return at;
}

/** Largest absolute value that can be encoded without bigints. Zigzag encoding doubles the value, and numbers are exact only up to 2^53. */
const SMALL_MAX = 2 ** 52;
const largeZigzag = (value: Int64): bigint => BigInt.asUintN(64, (BigInt(value) << 1n) ^ (BigInt(value) >> 63n));
