/**
 * Compresses and decompresses Snappy data with the snappyjs package. Kafka clients use two formats:
 * - librdkafka sends a single plain block.
 * - Java and kafkajs use the framing of xerial's snappy-java: a 16-byte header, followed by length-prefixed blocks.
 */
import { compress, uncompress } from "snappyjs";
import { readInt32, writeInt32 } from "../batch.ts";
import { CorruptRecords, DecompressionLimitExceeded } from "../errors.ts";
import { BoundedOutput } from "./output.ts";

/** Header of xerial's framing: 0x82 "SNAPPY" 0, version 1, compatible with version 1. */
const XERIAL_HEAD = Uint8Array.of(0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0, 0, 0, 0, 1, 0, 0, 0, 1);
const XERIAL_MAGIC_BYTES = 8;
const BLOCK_BYTES = 32 * 1024;

function isXerial(bytes: Uint8Array): boolean {
  if (bytes.length < XERIAL_HEAD.length) return false;
  for (let i = 0; i < XERIAL_MAGIC_BYTES; i++) if (bytes[i] !== XERIAL_HEAD[i]) return false;
  return true;
}

/** Reads the header of a block. Returns the declared uncompressed length, and the position at which the compressed data starts. */
function declared(block: Uint8Array): { readonly length: number; readonly elementsAt: number } {
  let length = 0;
  for (let i = 0; i < 5; i++) {
    const byte = block[i];
    if (byte === undefined) break;
    length += (byte & 0x7f) * 2 ** (7 * i);
    if (byte < 0x80) return { length, elementsAt: i + 1 };
  }
  throw new CorruptRecords("Cannot decompress snappy: the length of a block is missing or invalid");
}

/**
 * Computes the actual uncompressed length of a block. Returns -1 if the block is truncated. This check is needed because snappyjs accepts a
 * truncated block and fills the missing data with zeros.
 */
function elementBytes(block: Uint8Array, elementsAt: number): number {
  let total = 0;
  for (let at = elementsAt; at < block.length;) {
    const tag = block[at]!;
    const kind = tag & 3;
    if (kind === 0) {
      const extra = Math.max(0, (tag >> 2) - 59);
      let length = extra === 0 ? tag >> 2 : 0;
      for (let i = 0; i < extra; i++) length += (block[at + 1 + i] ?? 0) * 2 ** (8 * i);
      total += length + 1;
      at += 1 + extra + length + 1;
    } else {
      total += kind === 1 ? ((tag >> 2) & 7) + 4 : (tag >> 2) + 1;
      at += kind === 3 ? 5 : kind + 1;
    }
    if (at > block.length) return -1;
  }
  return total;
}

function decompressBlock(block: Uint8Array, maxOutputBytes: number): Uint8Array {
  const { length, elementsAt } = declared(block);
  if (length > maxOutputBytes) throw new DecompressionLimitExceeded("snappy", maxOutputBytes);
  if (elementBytes(block, elementsAt) !== length) {
    throw new CorruptRecords("Cannot decompress snappy: a block does not have its declared length");
  }
  try {
    // Pass a plain Uint8Array, because snappyjs would copy a Buffer.
    return uncompress(new Uint8Array(block.buffer, block.byteOffset, block.length), maxOutputBytes) as Uint8Array;
  } catch (cause) {
    throw new CorruptRecords("Cannot decompress snappy: a block is malformed", { cause });
  }
}

/**
 * Decompresses Snappy data, with or without xerial's framing.
 * @param strict whether to reject concatenated xerial streams. Java reads them, but librdkafka does not.
 * @throws {CorruptRecords}
 * @throws {DecompressionLimitExceeded} if the output would exceed `maxOutputBytes`. Checked before allocating.
 */
export function decompressSnappy(bytes: Uint8Array, maxOutputBytes: number, strict: boolean): Uint8Array {
  if (!isXerial(bytes)) return decompressBlock(bytes, maxOutputBytes);
  const output = new BoundedOutput("snappy", Math.min(bytes.length * 4, maxOutputBytes), maxOutputBytes);
  let at = XERIAL_HEAD.length;
  while (at < bytes.length) {
    if (bytes[at] === XERIAL_HEAD[0] && isXerial(bytes.subarray(at))) {
      if (strict) throw new CorruptRecords("Cannot decompress snappy: a second stream follows the first, which librdkafka cannot read");
      at += XERIAL_HEAD.length;
      continue;
    }
    const size = at + 4 <= bytes.length ? readInt32(bytes, at) : -1;
    if (size <= 0 || size > bytes.length - at - 4) {
      throw new CorruptRecords(`Cannot decompress snappy: block at ${at} has the length ${size}`);
    }
    output.append(decompressBlock(bytes.subarray(at + 4, at + 4 + size), maxOutputBytes - output.length));
    at += 4 + size;
  }
  return output.result();
}

/** Compresses with xerial's framing, as the Java client does. All clients can read it. */
export function compressSnappy(bytes: Uint8Array): Uint8Array {
  const output = new BoundedOutput("snappy", bytes.length + 64, Number.MAX_SAFE_INTEGER);
  output.append(XERIAL_HEAD);
  const size = new Uint8Array(4);
  for (let at = 0; at < bytes.length; at += BLOCK_BYTES) {
    const end = Math.min(at + BLOCK_BYTES, bytes.length);
    const block = compress(new Uint8Array(bytes.buffer, bytes.byteOffset + at, end - at)) as Uint8Array;
    writeInt32(size, 0, block.length);
    output.append(size);
    output.append(block);
  }
  return output.result();
}
