/**
 * Tests unusual compressed data. Each case names the consumers that cannot read it: Java (kafka-clients 4.3.1), librdkafka 2.0.2, or
 * both.
 */
import { describe, expect, test } from "bun:test";
import zlib from "node:zlib";
import { INT64_MAX } from "../../../../lib/protocol/mod.ts";
import { xxhash32 } from "../../../../lib/protocol/records/compression/xxhash32.ts";
import {
  BATCH_HEADER_BYTES,
  type BatchRules,
  compress,
  decodeBatch,
  encodeBatch,
  patchCrc,
  validateProduceBatch,
  writeInt32,
} from "../../../../lib/protocol/records/mod.ts";

type Part = Uint8Array | readonly number[];
type Codec = "lz4" | "snappy" | "gzip" | "zstd";

const joined = (...parts: readonly Part[]) => Uint8Array.from(parts.flatMap((part) => [...part]));
const uint32le = (value: number) => [value, value >>> 8, value >>> 16, value >>> 24];
const zeros = (length: number) => new Uint8Array(length);
const batchOf = (valueBytes: number, compression: Codec | "none") =>
  encodeBatch({ compression, records: [{ key: zeros(0), value: zeros(valueBytes), timestamp: 0 }] });
const payloadOf = (valueBytes: number) => batchOf(valueBytes, "none").subarray(BATCH_HEADER_BYTES);

const SMALL = payloadOf(40);
/** Records that fill an LZ4 block of 64 KiB. */
const FULL = payloadOf(65_525);
const [HEAD, TAIL] = [SMALL.subarray(0, 10), SMALL.subarray(10)];

const frameWith = (descriptor: Part, ...blocks: readonly Part[]) =>
  joined(uint32le(0x184d2204), descriptor, [xxhash32(joined(descriptor)) >>> 8], ...blocks, zeros(4));
const frame = (...blocks: readonly Part[]) => frameWith([0x60, 0x40], ...blocks);
const sized = (low: number, high = 0) => frameWith([0x68, 0x40, ...uint32le(low), ...uint32le(high)], stored(SMALL));
const stored = (bytes: Part) => joined(uint32le(bytes.length | 0x80000000), bytes);
const block = (...sequences: readonly Part[]) => joined(uint32le(joined(...sequences).length), ...sequences);

/** Returns an LZ4 sequence: literals, then a match that repeats the last byte. */
function sequence(literals: Part, matchBytes = 0): Uint8Array {
  const extension = (length: number) => length < 15 ? [] : [...zeros(Math.floor((length - 15) / 255)).fill(255), (length - 15) % 255];
  const extra = Math.max(0, matchBytes - 4);
  const token = (Math.min(literals.length, 15) << 4) | Math.min(extra, 15);
  return joined([token], extension(literals.length), literals, matchBytes === 0 ? [] : [1, 0, ...extension(extra)]);
}

/** Returns a frame with one block that ends with a match and then `literals` bytes. */
const ending = (payload: Uint8Array, matchBytes: number, literals: number) =>
  frame(block(
    sequence(payload.subarray(0, 20), payload.length - 21 - matchBytes - literals),
    sequence([0], matchBytes),
    sequence(zeros(literals)),
  ));

type Case = readonly [name: string, failsIn: string | null, codec: Codec, data: Uint8Array];

const CASES: readonly Case[] = [
  ["the right content size", null, "lz4", sized(SMALL.length)],
  ["the content size 0", null, "lz4", sized(0)],
  ["a smaller content size", "librdkafka", "lz4", sized(SMALL.length - 1)],
  ["a content size above 32 bits", "librdkafka", "lz4", sized(SMALL.length, 1)],
  ["a content checksum", null, "lz4", joined(frameWith([0x64, 0x40], stored(SMALL)), uint32le(xxhash32(SMALL)))],
  ["a block that ends with a match", "both", "lz4", frame(block(sequence(HEAD, TAIL.length)))],
  ["4 literals after the last match", "both", "lz4", ending(SMALL, 4, 4)],
  ["5 literals after the last match", null, "lz4", ending(SMALL, 4, 5)],
  ["a match 11 bytes before the end of a full block", "both", "lz4", ending(FULL, 6, 5)],
  ["a match 12 bytes before the end of a full block", null, "lz4", ending(FULL, 7, 5)],
  ["a match in the previous block", "both", "lz4", frame(stored(HEAD), block(sequence([], TAIL.length - 5), sequence(zeros(5))))],
  ["linked blocks", "Java", "lz4", frameWith([0x40, 0x40], stored(SMALL))],
  ["a reserved flag", "both", "lz4", frameWith([0x62, 0x40], stored(SMALL))],
  ["a reserved bit in the block size", "both", "lz4", frameWith([0x60, 0x41], stored(SMALL))],
  ["an empty uncompressed block first", "Java", "lz4", frame(stored([]), stored(SMALL))],
  ["an empty uncompressed block last", null, "lz4", frame(stored(SMALL), stored([]))],
  ["an empty compressed block last", null, "lz4", frame(stored(SMALL), block(sequence([])))],
  ["an empty compressed block first", "Java", "lz4", frame(block(sequence([])), stored(SMALL))],
  ["a second frame", "librdkafka", "lz4", joined(frame(stored(SMALL)), frame(stored(SMALL)))],
  ["blocks of our encoder", null, "lz4", compress("lz4", FULL)],
  ["blocks of our encoder", null, "snappy", compress("snappy", FULL)],
  ["a second stream", "librdkafka", "snappy", joined(compress("snappy", HEAD), compress("snappy", TAIL))],
];

const GZIP = compress("gzip", SMALL);
const gzipWith = (flags: number, fields: Part) => joined(GZIP.subarray(0, 3), [flags], GZIP.subarray(4, 10), fields, GZIP.subarray(10));
const headerCrc = uint32le(zlib.crc32(gzipWith(2, []).subarray(0, 10))).slice(0, 2);

const GZIP_CASES: readonly Case[] = [
  ["one member", null, "gzip", GZIP],
  ["an extra field, a name and a comment", null, "gzip", gzipWith(4 | 8 | 16, [2, 0, 0, 0, 65, 0, 66, 0])],
  ["a header checksum", null, "gzip", gzipWith(2, headerCrc)],
  ["a wrong header checksum", "both", "gzip", gzipWith(2, [headerCrc[0]! ^ 1, headerCrc[1]!])],
  ["a name without an end", "both", "gzip", joined(gzipWith(8, []).subarray(0, 10), [65])],
  ["a wrong checksum", "both", "gzip", joined(GZIP.subarray(0, -8), zeros(4), GZIP.subarray(-4))],
  ["a wrong size", "both", "gzip", joined(GZIP.subarray(0, -4), zeros(4))],
  ["a truncated trailer", "both", "gzip", GZIP.subarray(0, -1)],
  ["a second member", "librdkafka", "gzip", joined(compress("gzip", HEAD), compress("gzip", TAIL))],
  ["an empty member first", "librdkafka", "gzip", joined(compress("gzip", zeros(0)), GZIP)],
];

const zstdFrame = (header: Part, ...blocks: readonly Part[]) => joined(uint32le(0xfd2fb528), header, ...blocks);
const rawBlock = (bytes: Part, isLast: boolean) => joined(uint32le(bytes.length << 3 | Number(isLast)).slice(0, 3), bytes);
const STREAMED = [rawBlock(SMALL, false), rawBlock([], true)];
const withWindow = (descriptor: number) => zstdFrame([0x80, descriptor, ...uint32le(SMALL.length)], rawBlock(SMALL, true));
/** A skippable frame that ends just before the end of Java's input buffer. */
const LONG_SKIPPABLE = joined(uint32le(0x184d2a50), uint32le(131_040), zeros(131_040));
const HAS_ZSTD = typeof zlib.zstdCompressSync === "function";

const ZSTD_CASES: readonly Case[] = !HAS_ZSTD ? [] : [
  ["a frame of our encoder", null, "zstd", compress("zstd", FULL)],
  ["no content size", null, "zstd", zstdFrame([0, 0x58], ...STREAMED)],
  ["a block of one repeated byte", null, "zstd", zstdFrame([0, 0x58], rawBlock(HEAD, false), uint32le(TAIL.length << 3 | 3))],
  ["a skippable frame last", null, "zstd", joined(compress("zstd", SMALL), uint32le(0x184d2a50), uint32le(1), [7])],
  ["no last block", "both", "zstd", zstdFrame([0, 0x58], rawBlock(SMALL, false))],
  ["a truncated checksum", "both", "zstd", zstdFrame([4, 0x58], rawBlock(SMALL, true), [])],
  ["bytes after the frame", "both", "zstd", joined(compress("zstd", SMALL), zeros(3))],
  ["a larger content size", "librdkafka", "zstd", zstdFrame([0x80, 0x58, ...uint32le(0x7f000000)], ...STREAMED)],
  ["a window of 128 MiB", null, "zstd", withWindow(0x88)],
  ["a window of 256 MiB after a long skippable frame", "Java", "zstd", joined(LONG_SKIPPABLE, withWindow(0x90))],
];

function batchWith(codec: Codec, data: Uint8Array): Uint8Array {
  const bytes = joined(batchOf(0, codec).subarray(0, BATCH_HEADER_BYTES), data);
  writeInt32(bytes, 8, bytes.length - 12);
  patchCrc(bytes, 0);
  return bytes;
}

/** Returns the error for a batch in a compacted topic, for which the broker decompresses all batches. */
function errorOf(bytes: Uint8Array, compression: BatchRules["compression"]): string {
  const times = { timestampType: "CreateTime", timestampBeforeMaxMs: INT64_MAX, timestampAfterMaxMs: INT64_MAX } as const;
  const rules = { ...times, maxMessageBytes: 1 << 20, compacted: true, compression };
  const checked = validateProduceBatch(bytes, rules, { nowMs: 0, internal: false });
  return checked.ok ? "NONE" : checked.error;
}

describe("validateProduceBatch()", () => {
  for (const [name, failsIn, codec, data] of [...CASES, ...GZIP_CASES, ...ZSTD_CASES]) {
    test(`${failsIn === null ? "accepts" : "rejects"} ${codec} with ${name}`, () => {
      expect(errorOf(batchWith(codec, data), "producer")).toBe(failsIn === null ? "NONE" : "INVALID_RECORD");
    });
  }

  test("accepts all of the LZ4 and Snappy batches if it compresses them again", () => {
    for (const [name, , codec, data] of CASES) expect([name, errorOf(batchWith(codec, data), "gzip")]).toEqual([name, "NONE"]);
  });

  test("rejects a record that continues in a second LZ4 frame, as Kafka does", () => {
    expect(errorOf(batchWith("lz4", joined(frame(stored(HEAD)), frame(stored(TAIL)))), "gzip")).toBe("INVALID_RECORD");
  });
});

test("decodeBatch() reads all of the LZ4 and Snappy batches, because a log may contain them", () => {
  for (const [, , codec, data] of CASES) expect(() => decodeBatch(batchWith(codec, data), 0, 1 << 20)).not.toThrow();
});
