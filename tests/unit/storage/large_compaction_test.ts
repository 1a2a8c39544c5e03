/** Compaction of batches that are small on disk but large after decompression. */
import { expect, test } from "bun:test";
import { decodeBatch, forEachBatch, readBatchHeader } from "../../../lib/protocol/records/mod.ts";
import { openStorage } from "../../../lib/storage/mod.ts";
import { append, batch, deadline, DIRECTORY, durable, id, logSettings, readAll, SETTINGS, testIo } from "../../support/storage/setup.ts";
import { WorkPerTurn } from "./work_per_turn.ts";

const BATCHES = 20;

/** Creates a log with a closed segment of compressed batches. Calls `visited` for each batch that a scan visits. */
async function opened(value: string, count: number, visited: (recordCount: number) => void) {
  const io = testIo();
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), logSettings({ cleanupPolicy: { compact: true, delete: false } }));
  for (let i = 0; i < BATCHES; i++) append(log, batch(value, { key: `key${i % 2}`, count, compression: "gzip" }));
  await durable(log);
  log.roll();
  const scan = log.store.scan.bind(log.store);
  log.store.scan = (segment, from, to, visit, ...rest) =>
    scan(segment, from, to, (bytes, at, size, position) => {
      visited(readBatchHeader(bytes, at).recordCount);
      return visit(bytes, at, size, position);
    }, ...rest);
  const offsets = async (): Promise<number[]> => {
    const bytes = await readAll(io, log);
    const found: number[] = [];
    forEachBatch(bytes, (at) => void found.push(...decodeBatch(bytes, at, 1 << 30).map(({ offset }) => offset)));
    return found;
  };
  return { io, storage, log, offsets };
}

for (const [what, value, count] of [["many records", "v", 2_000], ["large records", "v".repeat(400_000), 2]] as const) {
  test(`compaction decodes few batches with ${what} in one event-loop turn`, async () => {
    const { io, storage, offsets } = await opened(value, count, (recordCount) => work.add(recordCount));
    const work = new WorkPerTurn(io);
    await storage.maintain();
    expect(work.max).toBeLessThanOrEqual(6 * count);
    expect(await offsets()).toEqual([(BATCHES - 1) * count - 1, BATCHES * count - 1]);
    await storage.close(deadline(io));
  });
}

for (const [pass, at] of [["first", 5], ["second", BATCHES + 5]] as const) {
  for (const change of ["truncated", "deleted"] as const) {
    test(`compaction is discarded if the log is ${change} during a pause of the ${pass} pass`, async () => {
      let visits = 0;
      let changed: Promise<void> | undefined;
      const { io, storage, log, offsets } = await opened("v", 2_000, () => {
        if (++visits !== at) return;
        io.timers.soon(() => changed = change === "deleted" ? storage.deleteLog(log, deadline(io)) : log.truncateTo(4_000, deadline(io)));
      });
      await storage.maintain();
      expect(changed).toBeDefined();
      await changed;
      expect([io.fatals, storage.health.state, log.offlineReason]).toEqual([[], "ok", null]);
      if (change === "truncated") expect(await offsets()).toHaveLength(4_000);
      await storage.close(deadline(io));
      expect(storage.buffers.pieces).toBe(0);
    });
  }
}
