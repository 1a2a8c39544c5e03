/**
 * Compresses and decompresses LZ4 frames (v1.6.x) as Kafka uses them (KIP-57). The decoder supports everything except dictionaries. The
 * encoder writes independent blocks of 64 KiB, as the Java client does.
 *
 * We need a decoder that limits its output before allocating and that works in a compiled executable. No npm package does both
 * (docs/internals/dependencies.md).
 */
import { CorruptRecords } from "../errors.ts";
import { BoundedOutput } from "./output.ts";
import { xxhash32 } from "./xxhash32.ts";

const MAGIC = 0x184d2204;
const BLOCK_MAX_BYTES = [0, 0, 0, 0, 64 << 10, 256 << 10, 1 << 20, 4 << 20];
const UNCOMPRESSED_BLOCK = 0x80000000;
const BLOCK_BYTES = 64 << 10;
const MATCH_MIN_BYTES = 4;
/** LZ4 requires that a block ends with five literal bytes, and that no match starts in the last twelve. */
const LAST_LITERAL_BYTES = 5;
const LAST_MATCH_MARGIN_BYTES = 12;

const corrupt = (problem: string): never => {
  throw new CorruptRecords(`Cannot decompress lz4: ${problem}`);
};

function uint32le(bytes: Uint8Array, at: number): number {
  if (at + 4 > bytes.length) corrupt("the frame is truncated");
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
}

/**
 * Decompresses the first LZ4 frame. Unless `strict` is set, ignores any further frames, as Java does.
 * @param strict whether to reject data that Java or librdkafka cannot read.
 * @throws {CorruptRecords} @throws {DecompressionLimitExceeded}
 */
export function decompressLz4(bytes: Uint8Array, maxOutputBytes: number, strict: boolean): Uint8Array {
  if (uint32le(bytes, 0) !== MAGIC) corrupt("the data does not start with an LZ4 frame header");
  const flags = bytes[4] ?? 0;
  if (flags >> 6 !== 1) corrupt(`frame version ${flags >> 6} is not supported`);
  if (flags & 0x01) corrupt("dictionaries are not supported");
  const [blockChecksum, hasContentSize, contentChecksum] = [flags & 0x10, flags & 0x08, flags & 0x04];
  const blockMaxBytes = BLOCK_MAX_BYTES[((bytes[5] ?? 0) >> 4) & 7] || corrupt("the block size in the frame header is invalid");
  const headEnd = 6 + (hasContentSize ? 8 : 0);
  if (headEnd >= bytes.length) corrupt("the frame header is truncated");
  // The first Kafka clients with LZ4 included the magic number in this checksum. They used message format v0, which is not supported, so
  // only the correct checksum is accepted.
  if (((xxhash32(bytes.subarray(4, headEnd)) >>> 8) & 0xff) !== bytes[headEnd]) corrupt("the checksum of the frame header is wrong");
  if (strict && (flags & 0x02 || bytes[5]! & 0x8f)) corrupt("a reserved bit in the frame header is set");
  if (strict && !(flags & 0x20)) corrupt("the blocks are linked, but Java clients read only independent blocks");

  const output = new BoundedOutput("lz4", Math.min(bytes.length * 3, maxOutputBytes), maxOutputBytes);
  let at = headEnd + 1;
  for (;;) {
    const sizeField = uint32le(bytes, at);
    at += 4;
    if (sizeField === 0) break;
    const size = sizeField & ~UNCOMPRESSED_BLOCK;
    if (size > blockMaxBytes || size > bytes.length - at) corrupt(`a block has the length ${size}`);
    const block = bytes.subarray(at, at + size);
    const blockStart = output.length;
    if (sizeField >>> 31) output.append(block);
    else decompressBlock(block, output, blockMaxBytes, strict);
    at += size;
    if (blockChecksum) {
      if (uint32le(bytes, at) !== xxhash32(block)) corrupt("a block's checksum is wrong");
      at += 4;
    }
    if (strict && output.length === blockStart && uint32le(bytes, at) !== 0) corrupt("Java clients cannot read past an empty block");
  }
  if (contentChecksum && uint32le(bytes, at) !== xxhash32(output.result())) corrupt("the content's checksum is wrong");
  if (strict && at + (contentChecksum ? 4 : 0) < bytes.length) corrupt("more data follows the frame, which librdkafka cannot read");
  if (strict && hasContentSize) {
    // 0 means that the size is unknown.
    const declared = uint32le(bytes, 6) + uint32le(bytes, 10) * 2 ** 32;
    if (declared !== 0 && declared !== output.length) corrupt(`the frame declares ${declared} bytes, but contains ${output.length}`);
  }
  return output.result();
}

/**
 * Decompresses a block and appends the result to `output`. Unless `strict` is set, a block may refer to data of earlier blocks, so `output`
 * must contain them all.
 */
function decompressBlock(block: Uint8Array, output: BoundedOutput, blockMaxBytes: number, strict: boolean): void {
  const blockEnd = output.length + blockMaxBytes;
  const historyStart = strict ? output.length : 0;
  // Other decoders measure the margin from the maximum size of a block, not from its actual end.
  const matchStartMax = strict ? blockEnd - LAST_MATCH_MARGIN_BYTES : blockEnd;
  let matchEnd = -1;
  let at = 0;
  const extended = (nibble: number): number => {
    let length = nibble;
    if (nibble === 15) {
      for (let byte = 255; byte === 255;) {
        if (at >= block.length) corrupt("a block is truncated");
        byte = block[at++]!;
        length += byte;
      }
    }
    return length;
  };
  while (at < block.length) {
    const token = block[at++]!;
    const literals = extended(token >> 4);
    if (literals > block.length - at || output.length + literals > blockEnd) corrupt("a block has too many literal bytes");
    output.append(block.subarray(at, at + literals));
    at += literals;
    if (at >= block.length) break;
    const distance = block[at]! | ((block[at + 1] ?? 0) << 8);
    at += 2;
    const length = extended(token & 15) + MATCH_MIN_BYTES;
    if (distance === 0 || distance > output.length - historyStart) {
      corrupt(`a match refers to data ${distance} bytes back, but there are only ${output.length - historyStart}`);
    }
    if (output.length + length > blockEnd) corrupt("a block exceeds its maximum size");
    if (output.length > matchStartMax) corrupt("a match starts in the last twelve bytes of a full block");
    output.reserve(length);
    const { bytes } = output;
    const from = output.length - distance;
    if (distance >= length) bytes.copyWithin(output.length, from, from + length);
    else for (let i = 0; i < length; i++) bytes[output.length + i] = bytes[from + i]!;
    matchEnd = output.length += length;
  }
  if (strict && matchEnd >= 0 && output.length - matchEnd < LAST_LITERAL_BYTES) corrupt("a block does not end with five literal bytes");
}

export function compressLz4(bytes: Uint8Array): Uint8Array {
  const output = new BoundedOutput("lz4", bytes.length + 64, Number.MAX_SAFE_INTEGER);
  // Flags of the frame: version 1, independent blocks of at most 64 KiB, no checksums of the content.
  const descriptor = Uint8Array.of(0x60, 0x40);
  output.append(Uint8Array.of(0x04, 0x22, 0x4d, 0x18, ...descriptor, (xxhash32(descriptor) >>> 8) & 0xff));
  const scratch = new Uint8Array(BLOCK_BYTES + 512);
  const table = new Int32Array(1 << 13);
  for (let at = 0; at < bytes.length; at += BLOCK_BYTES) {
    const block = bytes.subarray(at, at + BLOCK_BYTES);
    const size = compressBlock(block, scratch, table);
    const stored = size === 0;
    const field = stored ? (block.length | UNCOMPRESSED_BLOCK) >>> 0 : size;
    output.append(Uint8Array.of(field, field >>> 8, field >>> 16, field >>> 24));
    output.append(stored ? block : scratch.subarray(0, size));
  }
  output.append(new Uint8Array(4));
  return output.result();
}

/** Returns the compressed size, or 0 if the result would not be smaller than the block. Searches for matches with one hash table. */
function compressBlock(block: Uint8Array, into: Uint8Array, table: Int32Array): number {
  table.fill(-1);
  const limit = block.length - 1;
  const matchStartMax = block.length - LAST_MATCH_MARGIN_BYTES;
  const matchEndMax = block.length - LAST_LITERAL_BYTES;
  let out = 0;
  let anchor = 0;
  const emit = (literalEnd: number, distance: number, length: number): boolean => {
    const literals = literalEnd - anchor;
    if (out + literals + literals / 255 + length / 255 + 16 > limit) return false;
    const extra = length - MATCH_MIN_BYTES;
    into[out++] = (Math.min(literals, 15) << 4) | (distance === 0 ? 0 : Math.min(extra, 15));
    for (let rest = literals - 15; rest >= 0; rest -= 255) into[out++] = Math.min(rest, 255);
    into.set(block.subarray(anchor, literalEnd), out);
    out += literals;
    if (distance === 0) return true;
    into[out++] = distance;
    into[out++] = distance >> 8;
    for (let rest = extra - 15; rest >= 0; rest -= 255) into[out++] = Math.min(rest, 255);
    return true;
  };
  for (let at = 0; at < matchStartMax;) {
    const sequence = block[at]! | (block[at + 1]! << 8) | (block[at + 2]! << 16) | (block[at + 3]! << 24);
    const slot = Math.imul(sequence, 2654435761 | 0) >>> 19;
    const candidate = table[slot]!;
    table[slot] = at;
    if (
      candidate < 0 || block[candidate] !== block[at] || block[candidate + 1] !== block[at + 1] ||
      block[candidate + 2] !== block[at + 2] || block[candidate + 3] !== block[at + 3]
    ) {
      at++;
      continue;
    }
    let end = at + MATCH_MIN_BYTES;
    while (end < matchEndMax && block[end] === block[candidate + end - at]) end++;
    if (!emit(at, at - candidate, end - at)) return 0;
    at = anchor = end;
  }
  return emit(block.length, 0, 0) ? out : 0;
}
