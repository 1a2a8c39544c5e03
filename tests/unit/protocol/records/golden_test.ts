import { INT64_MAX } from "../../../../lib/protocol/mod.ts";
import { describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { hasValidCrc, patchBaseOffset, patchLeaderEpoch, validateProduceBatch } from "../../../../lib/protocol/records/mod.ts";
import { described, samples } from "../../../support/protocol/samples.ts";

interface Golden {
  readonly name: string;
  readonly hex: string;
  /** Batches that Kafka's class MemoryRecords decodes from these bytes. */
  readonly batches: readonly object[];
}

const golden = (file: string): Golden[] =>
  JSON.parse(readFileSync(join(import.meta.dir, "../../../support/golden/records", `${file}.json`), "utf8"));
const bytesOf = ({ hex }: Golden): Uint8Array => new Uint8Array(Buffer.from(hex, "hex"));
const ours = new Map(samples().map(({ name, bytes }) => [name, bytes]));
const java = golden("java");

for (const [file, maker] of [["java", "kafka-clients"], ["librdkafka", "librdkafka"], ["franz_go", "franz-go"]] as const) {
  describe(`decodeBatch() with batches of ${maker}`, () => {
    for (const batch of golden(file)) {
      test(`returns the same content as Kafka's classes: ${batch.name}`, () => {
        expect(hasValidCrc(bytesOf(batch))).toBe(true);
        expect(described(bytesOf(batch))).toEqual(batch.batches as object[]);
      });
    }
  });
}

describe("encodeBatch()", () => {
  // Transaction markers get their offset later. A separate test below covers them.
  for (const batch of golden("ours_read_by_java").filter(({ name }) => !name.startsWith("end of transaction"))) {
    test(`writes batches that Kafka's classes can read: ${batch.name}`, () => {
      expect(batch.batches).toEqual(java.find(({ name }) => name === batch.name)!.batches as object[]);
    });
    // Other versions of zlib and zstd may compress to different bytes, so only the decoded content is compared.
    if (/gzip|zstd/.test(batch.name)) continue;
    test(`still writes the same bytes as in the golden file: ${batch.name}`, () => {
      expect(Buffer.from(ours.get(batch.name)!).toString("hex")).toBe(batch.hex);
    });
  }
  test("writes the same bytes as the Java client for uncompressed records", () => {
    expect(Buffer.from(ours.get("small none")!).toString("hex")).toBe(java.find(({ name }) => name === "small none")!.hex);
  });
});

test("encodeEndTransactionMarker() writes the same bytes as Java, except for offset and leader epoch", () => {
  for (const type of ["commit", "abort"]) {
    const marker = ours.get(`end of transaction ${type}`)!.slice();
    patchBaseOffset(marker, 0, 77);
    patchLeaderEpoch(marker, 0, 5);
    expect(Buffer.from(marker).toString("hex")).toBe(java.find(({ name }) => name === `end of transaction ${type}`)!.hex);
  }
});

test("validateProduceBatch() accepts the batches of all clients and converts them to all compression types", () => {
  const rules = {
    maxMessageBytes: 1 << 20,
    timestampType: "CreateTime",
    timestampBeforeMaxMs: INT64_MAX,
    timestampAfterMaxMs: INT64_MAX,
  } as const;
  const context = { nowMs: 0, internal: false, produceVersion: 13 };
  for (const file of ["librdkafka", "franz_go"]) {
    for (const batch of golden(file)) {
      const compacted = batch.name.startsWith("large");
      const bytes = bytesOf(batch);
      expect(validateProduceBatch(bytes, { ...rules, compacted, compression: "producer" }, context)).toMatchObject({
        ok: true,
        records: bytes,
      });
      expect(Buffer.from(bytes).toString("hex")).toBe(batch.hex);
      for (const compression of ["none", "gzip", "snappy", "lz4", "zstd"] as const) {
        const checked = validateProduceBatch(bytes, { ...rules, compacted, compression }, context);
        if (!checked.ok) throw new Error(checked.message);
        expect(described(checked.records)).toEqual(batch.batches.map((of) => ({ ...of, codec: compression })));
      }
    }
  }
});
