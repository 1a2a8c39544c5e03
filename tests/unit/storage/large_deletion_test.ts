/** Deletion of a topic with many partitions. */
import { expect, test } from "bun:test";
import { openStorage } from "../../../lib/storage/mod.ts";
import { guardedDisk } from "../../support/guarded_disk.ts";
import {
  append,
  batch,
  deadline,
  DIRECTORY,
  durable,
  id,
  logSettings,
  memory,
  readAll,
  SETTINGS,
  testIo,
} from "../../support/storage/setup.ts";
import { WorkPerTurn } from "./work_per_turn.ts";

const PARTITIONS = 1_000;

/** Creates a topic whose partitions all have files, and starts to delete it. */
async function deleting() {
  const inner = guardedDisk(memory(), { change: (work) => work(), read: (work) => work() });
  const counts = { renames: 0, listed: 0 };
  const { promise: reached, resolve: reach } = Promise.withResolvers<void>();
  const { promise: removed, resolve: remove } = Promise.withResolvers<void>();
  const io = testIo({
    ...inner,
    rename(from, to, soon) {
      if (to.endsWith(".deleted")) {
        counts.renames++;
        renames.add(1);
        reach();
      }
      return inner.rename(from, to, soon);
    },
    async list(path, soon) {
      const entries = await inner.list(path, soon);
      counts.listed += entries.length;
      return entries;
    },
    async removeDirectory(path, soon) {
      await inner.removeDirectory(path, soon);
      if (/\/topics\/[^/]+$/.test(path)) remove();
    },
  });
  const renames = new WorkPerTurn(io);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  await storage.inspected;
  const logs = Array.from({ length: PARTITIONS }, (_, at) => storage.createLog(id(1, at), logSettings({ fileDeleteDelayMs: 200 })));
  for (const log of logs) append(log, batch("old"));
  await Promise.all(logs.map((log) => durable(log)));
  await storage.checkpoint();
  const deleted = Promise.all(logs.map((log) => storage.deleteLog(log, deadline(io))));
  return { io, storage, counts, renames, reached, deleted, removed };
}

test("Storage.deleteLog() renames few directories in one event-loop turn", async () => {
  const { io, storage, counts, renames, deleted } = await deleting();
  await deleted;
  expect(counts.renames).toBe(PARTITIONS);
  expect(renames.max).toBeLessThanOrEqual(300);
  await storage.close(deadline(io));
});

test("the removal of a large topic does not list its directory once per partition", async () => {
  const { io, storage, counts, removed } = await deleting();
  await removed;
  expect(counts.listed).toBeLessThanOrEqual(20 * PARTITIONS);
  await storage.close(deadline(io));
});

test("a new log keeps its records if the rename of its predecessor is still queued", async () => {
  const { io, storage, reached, deleted } = await deleting();
  await reached;
  const log = storage.createLog(id(1, PARTITIONS - 1), logSettings());
  append(log, batch("the new record"));
  await durable(log);
  await storage.checkpoint();
  await deleted;
  expect(await readAll(io, log)).toHaveLength(batch("the new record").length);
  await storage.close(deadline(io));
});

test("Storage.close() leaves no rename queued", async () => {
  const { io, storage, counts, reached, deleted } = await deleting();
  await reached;
  await storage.close(deadline(io));
  expect(counts.renames).toBe(PARTITIONS);
  await deleted;
});
