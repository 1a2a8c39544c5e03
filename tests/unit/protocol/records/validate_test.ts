import { type Int64, INT64_MIN } from "../../../../lib/protocol/mod.ts";
import { INT64_MAX } from "../../../../lib/protocol/mod.ts";
import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import {
  type BatchRules,
  decodeBatch,
  encodeBatch,
  hasValidCrc,
  type NewBatch,
  patchCrc,
  readBatchHeader,
  validateProduceBatch,
  writeInt64,
} from "../../../../lib/protocol/records/mod.ts";

const now = 1_700_000_000_000;
const rules: BatchRules = {
  maxMessageBytes: 1_000_000,
  timestampType: "CreateTime",
  timestampBeforeMaxMs: INT64_MAX,
  timestampAfterMaxMs: 3_600_000,
  compression: "producer",
  compacted: false,
};
const value = new TextEncoder().encode("value");
const batch = (extra: Partial<NewBatch> = {}) =>
  encodeBatch({ records: [{ key: value, value, timestamp: now }, { key: value, value, timestamp: now }], ...extra });
const check = (bytes: Uint8Array, changed: Partial<BatchRules> = {}, internal = false) =>
  validateProduceBatch(bytes, { ...rules, ...changed }, { nowMs: now, internal });
/** Returns a batch with changed header bytes and a valid checksum. */
function forged(change: (bytes: Uint8Array) => void): Uint8Array {
  const bytes = batch();
  change(bytes);
  patchCrc(bytes, 0);
  return bytes;
}
const keyless = () => batch({ records: [{ key: value, value, timestamp: now }, { key: null, value, timestamp: now }] });

describe("validateProduceBatch()", () => {
  test("accepts a good batch and keeps its bytes", () => {
    const bytes = batch({ compression: "lz4" });
    const before = bytes.slice();
    expect(check(bytes)).toMatchObject({ ok: true, records: bytes, producerId: -1, logAppendTimeMs: -1 });
    expect(bytes).toEqual(before);
  });

  test("counts the records of a compressed batch that claims too many for its size", () => {
    const bytes = batch({ compression: "gzip" });
    const view = new DataView(bytes.buffer, bytes.byteOffset);
    view.setInt32(23, 2 ** 31 - 2);
    view.setInt32(57, 2 ** 31 - 1);
    patchCrc(bytes, 0);
    expect(check(bytes)).toMatchObject({ ok: false, error: "INVALID_RECORD" });
  });

  const refusals: [string, Uint8Array, string][] = [
    ["nothing", new Uint8Array(0), "INVALID_RECORD"],
    ["half a header", batch().subarray(0, 40), "INVALID_RECORD"],
    ["a batch cut short", batch().subarray(0, -1), "INVALID_RECORD"],
    ["two batches", Buffer.concat([batch(), batch()]), "INVALID_RECORD"],
    ["a wrong checksum", batch().map((byte, i) => i === 70 ? byte ^ 1 : byte), "CORRUPT_MESSAGE"],
    ["format v1", batch().map((byte, i) => i === 16 ? 1 : byte), "INVALID_RECORD"],
    ["an unknown magic", batch().map((byte, i) => i === 16 ? 9 : byte), "CORRUPT_MESSAGE"],
    ["an unknown codec", forged((bytes) => (bytes[22] = 7)), "INVALID_RECORD"],
    ["no records", forged((bytes) => (bytes[60] = 0)), "INVALID_RECORD"],
    ["a count that contradicts the offsets", forged((bytes) => (bytes[60] = 3)), "INVALID_RECORD"],
    ["a control batch of a client", batch({ control: true }), "INVALID_RECORD"],
    ["a producer id without sequence", batch({ producerId: 5, producerEpoch: 0 }), "INVALID_RECORD"],
    ["a time too far ahead", batch({ records: [{ key: null, value, timestamp: now + 3_600_001 }] }), "INVALID_TIMESTAMP"],
  ];
  for (const [what, bytes, error] of refusals) {
    test(`rejects ${what} with ${error}`, () => {
      expect(check(bytes)).toMatchObject({ ok: false, error });
    });
  }

  test("lists at most 1,000 of the records without a key", () => {
    const bytes = batch({
      compression: "zstd",
      records: Array.from({ length: 5_000 }, () => ({ key: null, value: null, timestamp: now })),
    });
    const checked = check(bytes, { compacted: true });
    expect(checked).toMatchObject({ ok: false, error: "INVALID_RECORD" });
    if (!checked.ok) expect(checked.recordErrors).toHaveLength(1_000);
  });

  test("limits the decompressed size to four times max.message.bytes, but always accepts 1 MiB", () => {
    const bomb = (valueBytes: number) =>
      batch({ compression: "zstd", records: [{ key: value, value: new Uint8Array(valueBytes), timestamp: now }] });
    const inside = (maxMessageBytes: number, valueBytes: number) => check(bomb(valueBytes), { compacted: true, maxMessageBytes });
    expect(inside(1_000_000, 3_999_000)).toMatchObject({ ok: true });
    expect(inside(1_000_000, 4_000_000)).toMatchObject({ ok: false, error: "MESSAGE_TOO_LARGE" });
    expect(inside(1_000, 1_000_000)).toMatchObject({ ok: true });
    expect(inside(100_000_000, 70_000_000)).toMatchObject({ ok: false, error: "MESSAGE_TOO_LARGE" });
  });

  test("limits each record of a compressed batch to max.decompressed.message.bytes", () => {
    const errorOf = (maxDecompressedBytes: number, compression: "zstd" | "none", ...sizes: number[]) => {
      const records = sizes.map((size) => ({ key: null, value: new Uint8Array(size), timestamp: now }));
      const checked = check(batch({ compression, records }), { maxDecompressedBytes });
      return checked.ok ? "NONE" : checked.error;
    };
    // The other fields of such a record take 7 bytes.
    expect(errorOf(1_000, "zstd", 993, 993)).toBe("NONE");
    expect(errorOf(1_000, "zstd", 1, 994, 1)).toBe("INVALID_RECORD");
    expect(errorOf(1_000, "none", 994)).toBe("NONE");
    // These batches are larger than four times max.message.bytes.
    expect(errorOf(6_000_000, "zstd", 5_000_000)).toBe("NONE");
    expect(errorOf(1_000, "zstd", 5_000_000)).toBe("INVALID_RECORD");
    expect(errorOf(3_000_000, "zstd", 2_500_000, 2_500_000, 2_500_000)).toBe("MESSAGE_TOO_LARGE");
  });

  test("never throws for random bytes with a valid checksum", () => {
    for (const compression of ["none", "gzip", "snappy", "lz4", "zstd"] as const) {
      const good = batch({ compression });
      fc.assert(
        fc.property(
          fc.array(fc.tuple(fc.integer({ min: 17, max: good.length - 1 }), fc.nat(255)), { minLength: 1, maxLength: 4 }),
          (changes) => {
            const bytes = good.slice();
            for (const [at, byte] of changes) bytes[at] = byte;
            patchCrc(bytes, 0);
            const checked = check(bytes, { compacted: true });
            if (checked.ok) expect(hasValidCrc(checked.records)).toBe(true);
            else expect(checked.message.length).toBeGreaterThan(0);
          },
        ),
        { numRuns: 300 },
      );
    }
  });

  test("lets the broker write control batches", () => {
    expect(check(batch({ control: true }), {}, true)).toMatchObject({ ok: true });
  });

  test("rejects batches above max.message.bytes", () => {
    const bytes = batch();
    expect(check(bytes, { maxMessageBytes: bytes.length })).toMatchObject({ ok: true });
    expect(check(bytes, { maxMessageBytes: bytes.length - 1 })).toMatchObject({ ok: false, error: "MESSAGE_TOO_LARGE" });
  });

  test("lists the records without a key if the topic is compacted", () => {
    expect(check(keyless())).toMatchObject({ ok: true });
    expect(check(keyless(), { compacted: true })).toMatchObject({ ok: false, error: "INVALID_RECORD", recordErrors: [{ batchIndex: 1 }] });
    expect(check(batch({ compression: "zstd" }), { compacted: true })).toMatchObject({ ok: true });
  });

  test("sets the current time if the topic uses LogAppendTime, whatever timestamps the client sent", () => {
    const bytes = batch({ records: [{ key: null, value, timestamp: 1 }] });
    expect(check(bytes, { timestampType: "LogAppendTime", timestampBeforeMaxMs: 10 })).toMatchObject({ ok: true, logAppendTimeMs: now });
    expect(decodeBatch(bytes, 0, 1000)[0]!.timestamp).toBe(now);
  });

  test("changes the compression type to that of the topic, and keeps the other header fields", () => {
    const bytes = batch({ compression: "gzip", producerId: 9, producerEpoch: 2, baseSequence: 40 });
    const checked = check(bytes, { compression: "zstd" });
    if (!checked.ok) throw new Error(checked.message);
    expect(readBatchHeader(checked.records)).toMatchObject({
      attributes: 4,
      producerId: 9,
      producerEpoch: 2,
      baseSequence: 40,
      recordCount: 2,
    });
    expect(decodeBatch(checked.records, 0, 1000)).toEqual(decodeBatch(bytes, 0, 1000));
    expect(check(checked.records)).toMatchObject({ ok: true });
  });
});

describe("validateProduceBatch() with timestamps beyond 2^53", () => {
  const nanoseconds = 1_767_225_600_000_000_001n;
  const limit = nanoseconds - BigInt(now);
  const sent = (...timestamps: readonly Int64[]) => batch({ records: timestamps.map((timestamp) => ({ key: value, value, timestamp })) });
  for (const [what, first] of [["near each other", nanoseconds - 9n], ["far apart", 5], ["after a record without one", -1]] as const) {
    test(`accepts the last timestamp that the topic allows and rejects the next one, ${what}`, () => {
      const bytes = sent(first, nanoseconds);
      expect(check(bytes, { timestampAfterMaxMs: limit })).toMatchObject({ ok: true });
      expect(readBatchHeader(bytes).maxTimestamp).toBe(nanoseconds);
      const refused = check(sent(first, nanoseconds + 1n), { timestampAfterMaxMs: limit });
      expect(refused).toMatchObject({ ok: false, error: "INVALID_TIMESTAMP", recordErrors: [{ batchIndex: 1 }] });
      expect(JSON.stringify(refused)).toContain("Timestamp 1767225600000000002 is out of the range");
    });
  }
  test("accepts every timestamp if the topic has no limit", () => {
    expect(check(sent(INT64_MIN, 0, INT64_MAX), { timestampAfterMaxMs: INT64_MAX })).toMatchObject({ ok: true });
  });
  test("rejects a producer id beyond 2^53, which would be rounded to another id", () => {
    const bytes = forged((bytes) => {
      writeInt64(bytes, 43, 2n ** 53n + 1n);
      bytes.fill(0, 51, 57);
    });
    expect(check(bytes)).toMatchObject({ ok: false, error: "INVALID_RECORD" });
  });
});
