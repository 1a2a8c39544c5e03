/** Large group commits, whose batches are written to the segments instead of the WAL. */
import { expect, test } from "bun:test";
import type { Io } from "../../../lib/io/mod.ts";
import { type NodeStorage, openStorage } from "../../../lib/storage/mod.ts";
import type { StoredLog } from "../../../lib/storage/log/partition_log.ts";
import type { StorageSettings } from "../../../lib/storage/settings.ts";
import { readWholeFile, replaceFile } from "../../../lib/storage/directory/durable_file.ts";
import { GroupCommit } from "../../../lib/storage/wal/group_commit.ts";
import { type CrashPoint, faultyDisk } from "../../support/storage/faulty_disk.ts";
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

const LARGE = { ...SETTINGS, largeCommitBytes: 1_000 };
const LATER = { op: "test", at: Infinity };
const text = (at: number): string => `${at}`.padEnd(2_000, ".");

/** Returns a storage with two logs, each with one record. The checkpoint contains their segments. */
async function started(io: Io, changes: Partial<StorageSettings> = {}): Promise<NodeStorage> {
  const storage = await openStorage(io, { ...LARGE, ...changes }, DIRECTORY);
  for (const partition of [0, 1]) {
    const log = storage.createLog(id(1, partition), logSettings());
    append(log, batch("first"));
    await durable(log);
  }
  await storage.checkpoint();
  return storage;
}

test("a large commit writes its records to the segments, and not to the WAL", async () => {
  const disk = memory();
  const storage = await started(testIo(disk));
  const log = storage.log(id(1).topicId, 0)!;
  const before = storage.stats.writtenBytes;
  for (let at = 0; at < 20; at++) append(log, batch(text(at)));
  await durable(log);
  expect(storage.stats.writtenBytes - before).toBeLessThan(1_000);
  const expected = await readAll(testIo(disk), log);
  disk.crash();
  const io = testIo(disk);
  const next = await openStorage(io, LARGE, DIRECTORY);
  const recovered = next.createLog(id(1), logSettings());
  expect(recovered.logEndOffset).toBe(21);
  expect(await readAll(io, recovered)).toEqual(expected);
  await next.close(deadline(io));
});

test("a large commit creates the files of a new log", async () => {
  const disk = memory();
  const storage = await started(testIo(disk));
  const log = storage.createLog(id(2), logSettings());
  const before = storage.stats.writtenBytes;
  for (let at = 0; at < 5; at++) append(log, batch(text(at)));
  await durable(log);
  expect(storage.stats.writtenBytes - before).toBeLessThan(1_000);
  const expected = await readAll(testIo(disk), log);
  disk.crash();
  const io = testIo(disk);
  const next = await openStorage(io, LARGE, DIRECTORY);
  expect(await readAll(io, next.log(id(2).topicId, 0)!)).toEqual(expected);
  await next.close(deadline(io));
});

test("the directory that an interrupted large commit has left is removed with its log", async () => {
  const io = testIo(memory());
  const storage = await started(io);
  const { directory } = storage.createLog(id(2), logSettings()).store;
  await storage.close(deadline(io));
  await io.disk.makeDirectory(directory, LATER);
  const next = await openStorage(io, LARGE, DIRECTORY, false);
  const log = next.createLog(id(2), logSettings());
  next.beginBackgroundWork();
  await next.inspected;
  await next.deleteLog(log, LATER);
  await expect(io.disk.list(directory, LATER)).rejects.toThrow("ENOENT");
  await next.close(deadline(io));
});

test("a large commit uses the WAL if the state of the log is large, too", async () => {
  const storage = await started(testIo(memory()));
  const log = storage.log(id(1).topicId, 0)!;
  for (let producerId = 0; producerId < 101; producerId++) {
    append(log, batch("idempotent", { producerId, producerEpoch: 0, baseSequence: 0 }));
  }
  await durable(log);
  const before = storage.stats.writtenBytes;
  for (let at = 0; at < 5; at++) append(log, batch(text(at)));
  await durable(log);
  expect(storage.stats.writtenBytes - before).toBeGreaterThan(10_000);
});

test("records of large commits survive the loss of the checkpoint", async () => {
  const disk = memory();
  const storage = await started(testIo(disk));
  const log = storage.log(id(1).topicId, 0)!;
  for (let at = 0; at < 5; at++) append(log, batch(text(at)));
  await durable(log);
  append(log, batch("last"));
  await durable(log);
  disk.crash();
  await disk.removeFile(`${DIRECTORY}/checkpoint`, LATER);
  const io = testIo(disk);
  const next = await openStorage(io, LARGE, DIRECTORY);
  expect([0, 1].map((partition) => next.log(id(1).topicId, partition)!.logEndOffset)).toEqual([7, 1]);
  await next.close(deadline(io));
});

for (const steps of ["large", "truncation", "truncation large", "large truncation", "append-meanwhile"]) {
  test(`records survive a compaction and then the loss of the checkpoint: ${steps}`, async () => {
    const disk = memory();
    const before = testIo(disk);
    const storage = await started(before);
    const settings = logSettings({ cleanupPolicy: { compact: true, delete: false } });
    const log = storage.createLog(id(2), settings) as StoredLog;
    const add = async (value: string) => {
      append(log, batch(value, { key: `key${log.logEndOffset % 3}` }));
      await durable(log);
    };
    for (const step of steps.split(" ")) {
      await add(step === "large" ? text(0) : "small");
      if (step === "truncation") await log.truncateTo(log.logEndOffset - 1, LATER);
    }
    for (let count = 0; count < 3; count++) {
      await add("small");
      log.roll();
    }
    const swap = log.swap.bind(log);
    if (steps === "append-meanwhile") log.swap = (...change) => add("late").then(() => swap(...change));
    log.configure({ ...settings, segmentBytes: 100 });
    await storage.maintain();
    const expected = await readAll(before, log);
    disk.crash();
    await disk.removeFile(`${DIRECTORY}/checkpoint`, LATER);
    const io = testIo(disk);
    const next = await openStorage(io, LARGE, DIRECTORY);
    expect(await readAll(io, next.createLog(id(2), settings))).toEqual(expected);
    await next.close(deadline(io));
  });
}

test("a start refuses a directory of format 1, and leaves its format", async () => {
  const io = testIo(memory());
  const metaOf = async (): Promise<Record<string, unknown>> =>
    JSON.parse(new TextDecoder().decode(await readWholeFile(io, `${DIRECTORY}/meta.json`, LATER) as Uint8Array));
  await (await started(io)).close(deadline(io));
  const older = new TextEncoder().encode(JSON.stringify({ ...await metaOf(), formatVersion: 1 }));
  await replaceFile(io, DIRECTORY, "meta.json", [older], LATER);
  await expect(openStorage(io, LARGE, DIRECTORY)).rejects.toThrow("it has the old format 1");
  expect(await metaOf()).toMatchObject({ formatVersion: 1 });
});

test("a large commit does not wait for a change of its log that waits for the next commit", async () => {
  const io = testIo(memory());
  const storage = await started(io, { commitBytesMax: 1 });
  const log = storage.log(id(1).topicId, 0)!;
  // Each append gets a group commit of its own. The change of the log start waits for the one after the last append.
  for (let at = 0; at < 3; at++) append(log, batch(text(at)));
  const moved = log.advanceLogStart(1, LATER);
  await durable(log);
  await moved;
  expect([log.logStartOffset, log.logEndOffset, io.fatals]).toEqual([1, 4, []]);
  await storage.close(deadline(io));
});

test("a commit that gets more batches while it waits for disk space does not bypass the WAL with other entries", async () => {
  const io = testIo(memory());
  const storage = await started(io);
  const log = storage.log(id(1).topicId, 0)!;
  for (let deletions = 1; deletions <= 40; deletions++) {
    const group = new GroupCommit();
    for (let at = 0; at < deletions; at++) group.entries.delete(log.walId);
    const raft = new GroupCommit();
    raft.entries.hardState({ term: 1, votedFor: null, commit: 0 });
    group.absorb(raft);
    // The first write of the commit has failed here, and the commit has returned to the queue.
    for (let at = 0; at < 40; at++) {
      group.append(log, at, at + 1, batch(text(at)));
      expect([deletions, at, group.largeParts(1).length]).toEqual([deletions, at, 0]);
    }
  }
  await storage.close(deadline(io));
});

type Step = (storage: NodeStorage) => Promise<unknown>;

const appends = (...counts: readonly number[]): Step => async (storage) => {
  const logs = counts.map((_, partition) => storage.createLog(id(1, partition), logSettings()));
  for (const [partition, log] of logs.entries()) {
    for (let at = 0; at < counts[partition]!; at++) append(log, batch(text(log.logEndOffset)));
  }
  await Promise.all(logs.map((log) => durable(log)));
};
const small: Step = async (storage) => {
  const log = storage.log(id(1).topicId, 0)!;
  append(log, batch("small"));
  await durable(log);
};

/** Large and small commits, with changes of the log between them. */
const STEPS: readonly Step[] = [
  appends(2, 1),
  small,
  appends(1, 1),
  (storage) => storage.log(id(1).topicId, 0)!.advanceLogStart(3, LATER),
  appends(3, 0),
  (storage) => storage.checkpoint(),
  small,
  async (storage) => {
    storage.log(id(1).topicId, 1)!.roll();
    await appends(2, 2)(storage);
  },
  appends(1, 1),
  small,
  // The previous segment of log 0 has a batch that is only in the WAL. Log 2 has no directory yet.
  async (storage) => {
    storage.log(id(1).topicId, 0)!.roll();
    await appends(1, 0, 2)(storage);
  },
];

async function contentOf(io: Io, storage: NodeStorage): Promise<string[]> {
  const logs = [0, 1, 2].map((partition) => storage.createLog(id(1, partition), logSettings()));
  return await Promise.all(logs.map(async (log) => `${log.logStartOffset} ${(await readAll(io, log)).toHex()}`));
}

async function runSteps(io: Io, contents: string[][]): Promise<void> {
  const storage = await started(io);
  contents.push(await contentOf(io, storage));
  for (const step of STEPS) {
    await step(storage);
    contents.push(await contentOf(io, storage));
  }
  await storage.close(deadline(io));
}

for (const kind of ["power", "process"] as const) {
  test(`after a crash (${kind}) at any disk write of a large commit, each log is as before or after the step`, async () => {
    const expected: string[][] = [];
    await runSteps(testIo(memory()), expected);
    for (const point of ["before", "torn", "after"] as const satisfies readonly CrashPoint[]) {
      for (let at = 1, isDone = false; !isDone; at++) {
        const disk = memory();
        const faulty = faultyDisk(disk, at, point, kind);
        const contents: string[][] = [];
        isDone = await Promise.race([runSteps(testIo(faulty), contents).then(() => true), faulty.died.then(() => false)]);
        if (isDone || contents.length === 0) continue;
        const io = testIo(disk);
        const storage = await openStorage(io, LARGE, DIRECTORY);
        await storage.inspected;
        const possible = expected.slice(contents.length - 1, contents.length + 1);
        for (const [partition, content] of (await contentOf(io, storage)).entries()) {
          expect([`${at} ${point}`, ...possible.map((logs) => logs[partition])]).toContain(content);
        }
        await storage.close(deadline(io));
      }
    }
  }, 60_000);
}
