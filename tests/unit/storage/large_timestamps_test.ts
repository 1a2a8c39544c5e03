/** Tests that storage, searches and compaction keep the exact value of record timestamps beyond 2^53, such as nanoseconds. */
import { expect, test } from "bun:test";
import { decodeBatch, forEachBatch, type Int64, INT64_MAX, toInt64 } from "../../../lib/protocol/mod.ts";
import { openStorage, type PartitionLog } from "../../../lib/storage/mod.ts";
import { HOUR, LATER, opened } from "./maintenance_setup.ts";
import { append, batch, deadline, DIRECTORY, durable, id, readAll, SETTINGS, type TestIo } from "../../support/storage/setup.ts";

/** Returns timestamps that differ by 1 nanosecond. Converted to a JavaScript number, they would be equal. */
const nanoseconds = (record: number): Int64 => toInt64(1_767_225_600_000_000_001n + BigInt(record));

async function timestamps(io: TestIo, log: PartitionLog): Promise<ReadonlyMap<number, Int64>> {
  const found = new Map<number, Int64>();
  const bytes = await readAll(io, log, 300);
  forEachBatch(bytes, (at) => decodeBatch(bytes, at, 1 << 20).forEach(({ offset, timestamp }) => found.set(offset, timestamp)));
  return found;
}

for (const compression of ["none", "zstd"] as const) {
  test(`compaction keeps nanosecond timestamps (${compression})`, async () => {
    const { io, storage, log } = await opened({ cleanupPolicy: { delete: false, compact: true }, minCleanableDirtyRatio: 0 });
    for (let i = 0; i < 60; i += 3) {
      // The first of the three records is replaced by later ones, so compaction must rewrite the batch.
      const records = [0, 1, 2].map((at) => ({
        key: new TextEncoder().encode(at === 0 ? "replaced" : `kept-${i + at}`),
        value: at === 1 ? null : new Uint8Array(40),
        timestamp: nanoseconds(i + at),
      }));
      append(log, batch("", { records, compression }));
      await durable(log);
    }
    await storage.maintain();
    const found = await timestamps(io, log);
    expect(found.size).toBeLessThan(50);
    expect(found.size).toBeGreaterThan(39);
    for (const [offset, timestamp] of found) expect([offset, timestamp]).toEqual([offset, nanoseconds(offset)]);
    await storage.close(deadline(io));
  });
}

test("findTimestamp() and maxTimestamp() tell neighbouring nanoseconds apart, also after a restart", async () => {
  const { io, storage, log } = await opened({});
  for (let i = 0; i < 40; i++) {
    append(log, batch("r".repeat(60), { timestamp: nanoseconds(i), producerId: 7, producerEpoch: 0, baseSequence: i }));
  }
  await durable(log);
  const check = async (log: PartitionLog) => {
    for (let i = 0; i < 40; i++) {
      expect(await log.findTimestamp(nanoseconds(i), 40, LATER)).toMatchObject({ timestamp: nanoseconds(i), offset: i });
    }
    expect(await log.findTimestamp(nanoseconds(40), 40, LATER)).toBeNull();
    expect(await log.maxTimestamp(40, LATER)).toMatchObject({ timestamp: nanoseconds(39), offset: 39 });
    expect(log.producers()).toMatchObject([{ producerId: 7, lastTimestamp: nanoseconds(39) }]);
  };
  await check(log);
  await storage.close(deadline(io));
  const again = await openStorage(io, SETTINGS, DIRECTORY);
  await again.inspected;
  await check(again.log(id(1).topicId, 0)!);
  await again.close(deadline(io));
});

test("retention.ms keeps segments with timestamps far ahead of the clock, as Kafka does, and deletes the others", async () => {
  const { io, storage, log } = await opened({ retentionMs: 5 * HOUR });
  append(log, batch("r".repeat(400), { timestamp: io.clock.wall() }));
  append(log, batch("r".repeat(400), { timestamp: nanoseconds(0) }));
  append(log, batch("r".repeat(400), { timestamp: INT64_MAX }));
  await durable(log);
  io.clock.pass(6 * HOUR);
  await storage.maintain();
  expect(log.logStartOffset).toBe(1);
  await storage.close(deadline(io));
});
