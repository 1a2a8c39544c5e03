import { expect, test } from "bun:test";
import { type Disk, nextTurn } from "../../../lib/io/mod.ts";
import { type NodeStorage, openStorage } from "../../../lib/storage/mod.ts";
import { guardedDisk } from "../../support/guarded_disk.ts";
import { faultyDisk } from "../../support/storage/faulty_disk.ts";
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

test("a read just before compaction replaces a segment file does not leave the old file in the cache of open files", async () => {
  const inner = memory();
  const reads: Promise<void>[] = [];
  const disk: Disk = {
    ...guardedDisk(inner, { change: (work) => work(), read: (work) => work() }),
    async rename(from, to, until) {
      if (from.endsWith(".swap")) {
        // The read opens the old file, and then waits until the compaction has ended.
        reads.push(log.read(0, log.durableEndOffset, 1, true, until).then(({ bufferRef }) => bufferRef.release()));
        await nextTurn(io);
      }
      await inner.rename(from, to, until);
    },
  };
  const io = testIo(disk);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const settings = logSettings({ segmentBytes: 1_000, minCleanableDirtyRatio: 0, cleanupPolicy: { delete: false, compact: true } });
  const log = storage.createLog(id(1), settings);
  for (let count = 0; count < 6; count++) append(log, batch(`value${count}`.padEnd(100), { key: "same" }));
  append(log, batch("x".repeat(800), { key: "other" }));
  await durable(log);
  await storage.maintain();

  expect((await Promise.all(reads)).length).toBeGreaterThan(0);
  expect(Buffer.from(await readAll(io, log)).toString("latin1").match(/value\d/g)).toEqual(["value5"]);
  await storage.close(deadline(io));
});

test("a compaction that a start has completed survives a power loss right after that start", async () => {
  const inner = memory();
  const faulty = faultyDisk(inner, Infinity, "before", "process");
  const disk: Disk = {
    ...faulty,
    async rename(from, to, until) {
      if (from.endsWith(".swap")) {
        // After this checkpoint, the WAL has no entries to replay.
        await storage.checkpoint();
        await faulty.kill();
      }
      await faulty.rename(from, to, until);
    },
  };
  const storage: NodeStorage = await openStorage(testIo(disk), SETTINGS, DIRECTORY);
  const settings = logSettings({ segmentBytes: 1_100, minCleanableDirtyRatio: 0, cleanupPolicy: { delete: false, compact: true } });
  const log = storage.createLog(id(1), settings);
  for (let count = 0; count < 6; count++) append(log, batch(`value${count}`.padEnd(100), { key: "same" }));
  append(log, batch("x".repeat(800), { key: "other" }));
  await durable(log);
  void storage.maintain();
  await faulty.died;

  const second = faultyDisk(inner);
  await openStorage(testIo(second), SETTINGS, DIRECTORY, false);
  await second.kill();

  const io = testIo(inner);
  const third = await openStorage(io, SETTINGS, DIRECTORY);
  await third.inspected;
  const bytes = await readAll(io, third.createLog(id(1), settings));
  expect(Buffer.from(bytes).toString("latin1").match(/value\d/g)).toEqual(["value5"]);
  await third.close(deadline(io));
});
