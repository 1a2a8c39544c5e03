/** Logs that are deleted while the disk has no space left. */
import { expect, test } from "bun:test";
import { type Disk, type Io, IoFailed, nextTurn } from "../../../lib/io/mod.ts";
import { topicDirectoryName } from "../../../lib/storage/directory/data_directory.ts";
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

const DELETED = id(1);
const KEPT = id(2);
const SMALL = logSettings({ segmentBytes: 100, fileDeleteDelayMs: 0 });

const noSpace = (op: string, path: string): Promise<never> => Promise.reject(new IoFailed(op, path, "ENOSPC"));

/** Opens storage with two logs that are in the checkpoint. The functions in `before` can delay or fail calls of the disk. */
async function start() {
  const inner = memory();
  const faulty = faultyDisk(inner);
  const pass = (_path: string): Promise<void> => Promise.resolve();
  const before = { walWrite: pass, segmentSync: pass, rename: pass };
  const guarded = guardedDisk(faulty, { change: (work) => work(), read: (work) => work() });
  const io = testIo({
    ...guarded,
    rename: (from, to, soon) => before.rename(from).then(() => guarded.rename(from, to, soon)),
    async open(path, options, soon) {
      const file = await guarded.open(path, options, soon);
      if (path.endsWith(".wal")) return { ...file, write: (...all) => before.walWrite(path).then(() => file.write(...all)) };
      return path.endsWith(".log") ? { ...file, sync: (soon) => before.segmentSync(path).then(() => file.sync(soon)) } : file;
    },
  });
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  await storage.inspected;
  for (const partition of [KEPT, DELETED]) await write(storage, partition, "first");
  await storage.checkpoint();
  return { io, storage, inner, before, kill: faulty.kill };
}

async function write(storage: NodeStorage, partition: typeof KEPT, value: string): Promise<void> {
  const log = storage.createLog(partition, SMALL);
  append(log, batch(value));
  await durable(log);
}

/** Starts a deletion that the test never lets complete. Its deadline passes after the test has ended. */
function startDeletion(io: Io, storage: NodeStorage): void {
  void Promise.allSettled([storage.deleteLog(DELETED, deadline(io))]);
}

/** Waits until the directory of the deleted topic is gone. */
async function untilRemoved(io: Io): Promise<void> {
  const topics = async () => (await io.disk.list(`${DIRECTORY}/topics`, deadline(io))).map(({ name }) => name);
  while ((await topics()).includes(topicDirectoryName(DELETED.topicId))) await nextTurn(io);
}

/**
 * Starts the storage and repeats the deletion, as `ReplicaSet.start` does. Checks that the other log is complete, and that no file of the
 * deleted log stays. Returns the state in which the deleted log was found.
 */
async function restart(disk: Disk, keptValues: readonly string[]): Promise<"absent" | "offline" | { start: number; end: number }> {
  const io = testIo(disk);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  await storage.inspected;
  const log = storage.log(DELETED.topicId, DELETED.partition);
  const found = log === null ? "absent" : log.offlineReason === null ? { start: log.logStartOffset, end: log.logEndOffset } : "offline";
  log?.configure(SMALL);
  await storage.deleteLog(DELETED, deadline(io));
  await untilRemoved(io);
  const kept = storage.log(KEPT.topicId, KEPT.partition)!;
  expect((await readAll(io, kept)).length).toBe(keptValues.reduce((sum, value) => sum + batch(value).length, 0));
  await storage.close(deadline(io));
  expect(io.fatals).toEqual([]);
  return found;
}

test("deleteLog() frees the space of a log whose directory cannot be renamed for lack of space", async () => {
  const { io, storage, inner, before, kill } = await start();
  before.rename = (path) => noSpace("rename", path);
  await storage.deleteLog(DELETED, deadline(io));
  await untilRemoved(io);
  await kill();
  expect(await restart(inner, ["first"])).toBe("absent");
});

// While the WAL has no space, a checkpoint does not wait for the deletion. A crash then leaves the log in one of the following states.

test("a start removes the files of a log that is missing from the checkpoint, although its deletion was lost", async () => {
  const { io, storage, inner, before, kill } = await start();
  before.walWrite = (path) => noSpace("write", path);
  startDeletion(io, storage);
  await storage.checkpoint();
  await kill();
  expect(await restart(inner, ["first"])).toBe("absent");
});

/** Starts a checkpoint, and pauses it after it has stored the state of both logs, but before it has synced their segments. */
async function pauseCheckpoint({ storage, before }: Awaited<ReturnType<typeof start>>) {
  const paused = Promise.withResolvers<void>();
  const resumed = Promise.withResolvers<void>();
  before.segmentSync = () => {
    paused.resolve();
    return resumed.promise;
  };
  const saved = storage.checkpoint();
  await paused.promise;
  return () => {
    resumed.resolve();
    return saved;
  };
}

test("deleteLog() removes a log that has returned with only its newest records, because its deletion was lost", async () => {
  const node = await start();
  const { io, storage, inner, before, kill } = node;
  await write(storage, KEPT, "second");
  const written = Promise.withResolvers<void>();
  const writing = Promise.withResolvers<void>();
  before.walWrite = () => {
    before.walWrite = (path) => noSpace("write", path);
    writing.resolve();
    return written.promise;
  };
  append(storage.createLog(DELETED, SMALL), batch("second"));
  await writing.promise;
  startDeletion(io, storage);
  const finishCheckpoint = await pauseCheckpoint(node);
  written.resolve();
  await finishCheckpoint();
  await kill();
  expect(await restart(inner, ["first", "second"])).toEqual({ start: 1, end: 2 });
});

test("deleteLog() removes a log that has returned with a missing segment, because its deletion was lost", async () => {
  const node = await start();
  const { io, storage, inner, before, kill } = node;
  for (const partition of [KEPT, DELETED]) await write(storage, partition, "second");
  const finishCheckpoint = await pauseCheckpoint(node);
  before.walWrite = (path) => noSpace("write", path);
  startDeletion(io, storage);
  await finishCheckpoint();
  await kill();
  expect(await restart(inner, ["first", "second"])).toBe("offline");
});
