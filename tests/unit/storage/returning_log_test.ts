/** A log that is deleted and created again under the same id, as when a replica moves away and soon returns. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { Closed, type Disk, IoFailed, nextTurn, unpooled } from "../../../lib/io/mod.ts";
import { patchBaseOffset, patchLeaderEpoch } from "../../../lib/protocol/records/mod.ts";
import { type NodeStorage, openStorage, type PartitionLog } from "../../../lib/storage/mod.ts";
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

const SMALL = logSettings({ segmentBytes: 500, fileDeleteDelayMs: 0 });

/** Appends one batch per value and makes all durable. */
async function fill(log: PartitionLog, values: readonly string[]): Promise<void> {
  for (const value of values) append(log, batch(value));
  await durable(log);
}

const bytesOf = (values: readonly string[]): number => values.reduce((sum, value) => sum + batch(value).length, 0);

/** A memory disk on which renaming a log's directory, or removing a topic's directory, waits until `resume` is called. */
function pausedDisk(kind: "rename" | "removeDirectory") {
  const inner = memory();
  const { promise: resumed, resolve: resume } = Promise.withResolvers<void>();
  const { promise: reached, resolve: reach } = Promise.withResolvers<void>();
  const disk = guardedDisk(inner, { change: (work) => work(), read: (work) => work() });
  const paused = async <T>(path: string, work: () => Promise<T>): Promise<T> => {
    if (/\/topics\/[^.]+$/.test(path)) {
      reach();
      await resumed;
    }
    return await work();
  };
  const rename: typeof disk.rename = (from, to, soon) => paused(from, () => disk.rename(from, to, soon));
  const removeDirectory: typeof disk.removeDirectory = (path, soon) => paused(path, () => disk.removeDirectory(path, soon));
  return { disk: { ...disk, ...kind === "rename" ? { rename } : { removeDirectory } }, inner, reached, resume };
}

for (const kind of ["rename", "removeDirectory"] as const) {
  test(`a new log keeps its files if the deletion of its predecessor is still at "${kind}"`, async () => {
    const { disk, inner, reached, resume } = pausedDisk(kind);
    const io = testIo(disk);
    const storage = await openStorage(io, SETTINGS, DIRECTORY);
    await fill(storage.createLog(id(1), SMALL), ["old", "old", "old"]);
    await storage.checkpoint();
    const deleted = storage.deleteLog(id(1), deadline(io));
    await reached;
    const log = storage.createLog(id(1), SMALL);
    await fill(log, ["new", "newer"]);
    const saved = storage.checkpoint();
    for (let i = 0; i < 100; i++) await nextTurn(io);
    resume();
    await deleted;
    await saved;
    expect((await readAll(io, log)).length).toBe(bytesOf(["new", "newer"]));
    await storage.close(deadline(io));
    const next = testIo(inner);
    const again = await openStorage(next, SETTINGS, DIRECTORY);
    await again.inspected;
    const found = again.log(id(1).topicId, 0)!;
    expect([found.offlineReason, found.logEndOffset]).toEqual([null, 2]);
    expect((await readAll(next, found)).length).toBe(bytesOf(["new", "newer"]));
    await again.close(deadline(next));
  });
}

test("a new log loses no records if the files of its predecessor cannot be moved away", async () => {
  const disk = memory();
  const rename: typeof disk.rename = (from, to, soon) =>
    from.includes("/topics/") ? Promise.reject(new IoFailed("rename", from, "EIO")) : disk.rename(from, to, soon);
  const io = testIo({ ...guardedDisk(disk, { change: (work) => work(), read: (work) => work() }), rename });
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  await fill(storage.createLog(id(1), SMALL), ["old", "old", "old"]);
  await storage.checkpoint();
  const deleted = storage.deleteLog(id(1), deadline(io));
  const log = storage.createLog(id(1), SMALL);
  await expect(deleted).rejects.toThrow("rename");
  await fill(log, ["new"]);
  await storage.checkpoint();
  // The node stops instead of mixing the files of both logs. The next start repeats the deletion.
  expect(io.fatals).toHaveLength(1);
  await storage.close(deadline(io)).catch(() => {});
  const next = testIo(disk);
  const again = await openStorage(next, SETTINGS, DIRECTORY);
  await again.inspected;
  const found = again.log(id(1).topicId, 0)!;
  expect((await readAll(next, found)).length).toBe(bytesOf(["new"]));
  await again.close(deadline(next));
});

test("a deleted log does not return after a restart, even if it was deleted right after an append", async () => {
  const disk = memory();
  const faulty = faultyDisk(disk);
  const io = testIo(faulty);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  append(storage.createLog(id(1), SMALL), batch("not durable yet"));
  await storage.deleteLog(id(1), deadline(io));
  await storage.checkpoint();
  await faulty.kill();
  const next = testIo(disk);
  const again = await openStorage(next, SETTINGS, DIRECTORY);
  expect([...again.logs()]).toEqual([]);
  await again.close(deadline(next));
});

test("deletions, returns, checkpoints and crashes in any order lose no records of the newest log", async () => {
  const step = fc.oneof(
    { weight: 4, arbitrary: fc.constant("append" as const) },
    { weight: 2, arbitrary: fc.constant("return" as const) },
    fc.constantFrom("checkpoint" as const, "maintain" as const, "crash" as const, "settle" as const),
  );
  await fc.assert(
    fc.asyncProperty(fc.array(fc.tuple(step, fc.nat(6)), { maxLength: 40 }), fc.nat(), async (steps, seed) => {
      const disk = memory();
      let state = seed;
      const start = async () => {
        const faulty = faultyDisk(disk, Infinity, "before", seed % 2 === 0 ? "power" : "process");
        // Every change of a file waits for a few turns of the event loop, so that changes overtake each other.
        const slow = guardedDisk(faulty, {
          async change(work) {
            state = (state * 1_103_515_245 + 12_345) % 2 ** 31;
            for (let turns = state % 5; turns > 0; turns--) await nextTurn(io);
            return await work();
          },
          read: (work) => work(),
        });
        const io = testIo(slow);
        const storage: NodeStorage = await openStorage(io, { ...SETTINGS, tailBytesMax: 300 }, DIRECTORY);
        return { io, storage, faulty };
      };
      let node = await start();
      let log: PartitionLog = node.storage.createLog(id(1), SMALL);
      let values: string[] = [];
      let number = 0;
      const check = async () => {
        expect([log.offlineReason, log.logEndOffset]).toEqual([null, values.length]);
        expect(Buffer.compare(await readAll(node.io, log), Buffer.concat(expected(values)))).toBe(0);
      };
      for (const [kind, count] of steps) {
        if (kind === "append") {
          const added = Array.from({ length: count + 1 }, () => `value ${number++}`);
          await fill(log, added);
          values.push(...added);
        } else if (kind === "return") {
          void node.storage.deleteLog(id(1), deadline(node.io)).catch(() => {});
          log = node.storage.createLog(id(1), SMALL);
          values = [];
          if (count > 3) append(log, batch(values[0] = `value ${number++}`));
          if (count > 5) await durable(log);
        } else if (kind === "checkpoint") void node.storage.checkpoint();
        else if (kind === "maintain") await node.storage.maintain();
        else if (kind === "settle") {
          for (let i = 0; i < 5 * count; i++) await nextTurn(node.io);
        } else {
          if (values.length > 0) await durable(log);
          await node.faulty.kill();
          const before = values;
          node = await start();
          if (count > 3) await node.storage.inspected;
          log = node.storage.createLog(id(1), SMALL);
          // If nothing was appended after the last deletion, the deletion itself may not have been durable.
          if (before.length === 0 && log.logEndOffset > 0) {
            await node.storage.deleteLog(id(1), deadline(node.io));
            log = node.storage.createLog(id(1), SMALL);
          }
          await check();
        }
      }
      if (values.length > 0) await durable(log);
      await check();
      await node.storage.checkpoint();
      await check();
      await node.storage.close(deadline(node.io));
      expect(node.io.fatals).toEqual([]);
    }),
    { numRuns: 150 },
  );
}, 120_000);

function expected(values: readonly string[]): Uint8Array[] {
  return values.map((value, offset) => {
    const bytes = batch(value);
    patchBaseOffset(bytes, 0, offset);
    patchLeaderEpoch(bytes, 0, 0);
    return bytes;
  });
}

/** A disk that can crash. `holdNext` makes its next change wait, and resolves with the function that lets the change continue. */
function holdingDisk() {
  const inner = memory();
  const faulty = faultyDisk(inner);
  let hold: ((resume: () => void) => void) | null = null;
  const disk = guardedDisk(faulty, {
    async change(work) {
      const held = hold;
      hold = null;
      if (held !== null) await new Promise<void>(held);
      return await work();
    },
    read: (work) => work(),
  });
  return { disk, inner, kill: faulty.kill, holdNext: () => new Promise<() => void>((resolve) => hold = resolve) };
}

/** Starts the storage, and checks that the log has exactly these values. */
async function expectAfterStart(disk: Disk, values: readonly string[]): Promise<void> {
  const io = testIo(disk);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  await storage.inspected;
  const log = storage.log(id(1).topicId, 0)!;
  expect([log.offlineReason, log.logStartOffset, log.logEndOffset]).toEqual([null, 0, values.length]);
  expect(await readAll(io, log)).toEqual(Buffer.concat(expected(values)));
  await storage.close(deadline(io));
}

test("the removal of leftovers after a start leaves the directory of a deletion in progress alone", async () => {
  const { disk, inner, kill, holdNext } = holdingDisk();
  const io = testIo(disk);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  await fill(storage.createLog(id(1), SMALL), ["old", "older"]);
  await storage.checkpoint();
  await storage.close(deadline(io));
  const next = testIo(disk);
  const again = await openStorage(next, SETTINGS, DIRECTORY);
  const held = holdNext();
  again.deleteLog(id(1), deadline(next)).catch(() => {});
  await held;
  for (let i = 0; i < 100; i++) await nextTurn(next);
  await kill();
  await expectAfterStart(inner, ["old", "older"]);
});

test("a new log does not write to the removed files of its predecessor after recovery has repeated the deletion", async () => {
  const { disk, inner, kill } = holdingDisk();
  const io = testIo(disk);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const old = storage.createLog(id(1), SMALL);
  await fill(old, ["old", "old", "old"]);
  await storage.checkpoint();
  // Recovery opens the segment to repeat this change.
  await old.advanceLogStart(1, deadline(io));
  await storage.deleteLog(id(1), deadline(io));
  await fill(storage.createLog(id(1), SMALL), ["new", "newer"]);
  await kill();
  await expectAfterStart(inner, ["new", "newer"]);
  await expectAfterStart(inner, ["new", "newer"]);
});

test("recovery does not apply the truncation of a deleted log to the new log", async () => {
  const { disk, inner, kill, holdNext } = holdingDisk();
  const io = testIo(disk);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const old = storage.createLog(id(1), logSettings({ segmentBytes: 1 }));
  await fill(old, ["old", "old", "old"]);
  const held = holdNext();
  const truncated = old.truncateTo(1, deadline(io)).catch((error: unknown) => error);
  const resume = await held;
  const deleted = storage.deleteLog(id(1), deadline(io));
  await fill(storage.createLog(id(1), SMALL), ["new", "newer"]);
  resume();
  expect(await truncated).toBeInstanceOf(Closed);
  await deleted;
  await kill();
  await expectAfterStart(inner, ["new", "newer"]);
});

test("recovery does not apply the resetTo() of a deleted empty log to the new log", async () => {
  const { disk, inner, kill, holdNext } = holdingDisk();
  const io = testIo(disk);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const held = holdNext();
  const reset = storage.createLog(id(1), SMALL).resetTo(50, deadline(io));
  const resume = await held;
  const deleted = storage.deleteLog(id(1), deadline(io));
  resume();
  await Promise.all([reset, deleted]);
  await fill(storage.createLog(id(1), SMALL), ["new", "newer"]);
  await kill();
  await expectAfterStart(inner, ["new", "newer"]);
});

test("inspect() of a new log keeps the files of its predecessor until that deletion is durable", async () => {
  const { disk, inner, kill, holdNext } = holdingDisk();
  const io = testIo(disk);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  await storage.inspected;
  await fill(storage.createLog(id(1), SMALL), ["old", "older"]);
  await storage.checkpoint();
  const held = holdNext();
  storage.deleteLog(id(1), deadline(io)).catch(() => {});
  await held;
  void storage.createLog(id(1), SMALL).inspect();
  for (let i = 0; i < 100; i++) await nextTurn(io);
  expect((await inner.list(storage.log(id(1).topicId, 0)!.store.directory, deadline(io))).length).toBeGreaterThan(0);
  await kill();
  await expectAfterStart(inner, ["old", "older"]);
});

/** Opens storage on a disk that is nearly full, with a log of two records. Each write to the WAL first waits for `wal.beforeWrite`. */
async function onFullDisk() {
  const inner = memory();
  const faulty = faultyDisk(inner);
  const wal = { beforeWrite: (): Promise<void> => Promise.resolve() };
  const guarded = guardedDisk(faulty, { change: (work) => work(), read: (work) => work() });
  const io = testIo({
    ...guarded,
    space: () => Promise.resolve({ totalBytes: 1e9, freeBytes: 10 }),
    async open(path, options, soon) {
      const file = await guarded.open(path, options, soon);
      return path.endsWith(".wal") ? { ...file, write: (...all) => wal.beforeWrite().then(() => file.write(...all)) } : file;
    },
  });
  const storage = await openStorage(io, { ...SETTINGS, minFreeBytes: 1e6 }, DIRECTORY);
  const log = storage.createLog(id(1), SMALL);
  const appendInternal = (value: string) => log.append(batch(value), unpooled, 0, 1000, true);
  for (const value of ["old", "older"]) appendInternal(value);
  await durable(log);
  await storage.checkpoint();
  expect(storage.health.state).toBe("full");
  return { io, storage, inner, kill: faulty.kill, wal, appendInternal };
}

test("a checkpoint on a nearly full disk waits until the deletion of a log is durable", async () => {
  const { io, storage, inner, kill, wal, appendInternal } = await onFullDisk();
  const holdWrite = () => new Promise<() => void>((held) => wal.beforeWrite = () => new Promise((resume) => held(resume)));
  appendInternal("last");
  const resumeAppend = await holdWrite();
  storage.deleteLog(id(1), deadline(io)).catch(() => {});
  void storage.checkpoint();
  for (let i = 0; i < 100; i++) await nextTurn(io);
  resumeAppend();
  await holdWrite();
  await kill();
  await expectAfterStart(inner, ["old", "older", "last"]);
});

test("a checkpoint does not wait for the deletion of a log if the WAL has no space for it", async () => {
  const { io, storage, wal } = await onFullDisk();
  wal.beforeWrite = () => Promise.reject(new IoFailed("write", "wal", "ENOSPC"));
  const deleted = storage.deleteLog(id(1), deadline(io));
  await storage.checkpoint();
  await storage.checkpoint();
  wal.beforeWrite = () => Promise.resolve();
  await deleted;
  await storage.close(deadline(io));
});
