/** Runtimes without zstd, such as Node.js before 22.15. */
import { createRequire } from "node:module";
import { afterAll, beforeAll, expect, test } from "bun:test";
import { encodeBatch, INT64_MAX, validateProduceBatch } from "../../../lib/protocol/mod.ts";
import { Producer } from "../../../mod.ts";

const now = 1_700_000_000_000;
const records = [{ key: new Uint8Array(10), value: new Uint8Array(10), timestamp: now }];
const plain = encodeBatch({ records });
const compressed = encodeBatch({ records, compression: "zstd" });

const zlib = createRequire(import.meta.url)("node:zlib") as { zstdCompressSync: unknown };
const { zstdCompressSync } = zlib;
beforeAll(() => void (zlib.zstdCompressSync = undefined));
afterAll(() => void (zlib.zstdCompressSync = zstdCompressSync));

test("a producer with zstd cannot connect", async () => {
  const connecting = Producer.connect({ bootstrapServers: "127.0.0.1:1", compression: "zstd" });
  await expect(connecting).rejects.toThrow("this version of Node.js lacks it");
});

test("the broker rejects zstd if it must decompress or compress the batch", () => {
  const check = (bytes: Uint8Array, compacted: boolean, compression: "producer" | "zstd") => {
    const limits = { maxMessageBytes: 1_000_000, timestampBeforeMaxMs: INT64_MAX, timestampAfterMaxMs: 3_600_000 };
    return validateProduceBatch(bytes, { ...limits, timestampType: "CreateTime", compression, compacted }, { nowMs: now, internal: false });
  };
  expect(check(compressed, false, "producer")).toMatchObject({ ok: true });
  expect(check(compressed, true, "producer")).toMatchObject({ ok: false, error: "UNSUPPORTED_COMPRESSION_TYPE" });
  expect(check(plain, false, "zstd")).toMatchObject({ ok: false, error: "UNSUPPORTED_COMPRESSION_TYPE" });
});
