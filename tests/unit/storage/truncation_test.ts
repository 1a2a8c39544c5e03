/** Tests of truncations, as a follower needs them after a change of the leader. */
import { expect, test } from "bun:test";
import { nextTurn, unpooled } from "../../../lib/io/mod.ts";
import { LogTruncating, openStorage, type PartitionLog } from "../../../lib/storage/mod.ts";
import { guardedDisk } from "../../support/guarded_disk.ts";
import type { StoredLog } from "../../../lib/storage/log/partition_log.ts";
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
  synced,
  testIo,
} from "../../support/storage/setup.ts";
import { TransactionalLog } from "./transactional_log.ts";

const LATER = { op: "test", at: Infinity };

test("append() is refused during truncateTo(), so that the log after a restart is the same", async () => {
  const disk = memory();
  const faulty = faultyDisk(disk, Infinity, "before", "process");
  const io = testIo(faulty);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), logSettings());
  for (let i = 0; i < 10; i++) append(log, batch("old"));
  let refused = 0;
  let isTruncated = false;
  const truncated = log.truncateTo(4, LATER).then(() => isTruncated = true);
  for (let step = 0; !isTruncated; step++) {
    // Continue after each step of the truncation. Sometimes let the timers run too.
    await (step % 50 === 49 ? nextTurn(io) : Promise.resolve());
    try {
      if (!isTruncated) append(log, batch("too early"));
    } catch (error) {
      expect(error).toBeInstanceOf(LogTruncating);
      refused++;
    }
  }
  await truncated;
  expect(refused).toBeGreaterThan(0);
  expect(append(log, batch("new"))).toBe(4);
  await synced(log);
  const content = await readAll(io, log);
  await faulty.kill();
  const after = testIo(disk);
  const again = await openStorage(after, SETTINGS, DIRECTORY);
  const found = again.log(id(1).topicId, 0)!;
  expect([found.offlineReason, found.logEndOffset]).toEqual([null, 5]);
  expect(Buffer.compare(await readAll(after, found), content)).toBe(0);
  await again.close(deadline(after));
});

test("truncateTo() reads neither old segments nor the committed part of the last one, also after a restart", async () => {
  let readBytes = 0;
  const plain = guardedDisk(memory(), { change: (work) => work(), read: (work) => work() });
  const open: typeof plain.open = async (path, options, soon) => {
    const file = await plain.open(path, options, soon);
    const read: typeof file.read = async (into, position, later) => {
      const count = await file.read(into, position, later);
      readBytes += count;
      return count;
    };
    return { ...file, read };
  };
  const disk = { ...plain, open };
  const producersOf = (log: PartitionLog) => log.producers().toSorted((a, b) => a.producerId - b.producerId);
  const append100 = async (log: PartitionLog): Promise<void> => {
    for (let i = 0; i < 100; i++) {
      const { logEndOffset } = log;
      append(log, batch("x".repeat(2_000), { producerId: 1 + i % 3, producerEpoch: 0, baseSequence: logEndOffset }));
    }
    await synced(log);
  };
  let io = testIo(disk);
  let storage = await openStorage(io, SETTINGS, DIRECTORY);
  let log = storage.createLog(id(1), logSettings({ segmentBytes: 1_000_000 }));
  for (let i = 0; i < 20; i++) {
    await append100(log);
    log.advanceHighWatermark(log.logEndOffset - 10);
  }
  const producers = producersOf(log);
  for (const isRestarted of [false, true]) {
    const end = log.logEndOffset;
    await append100(log);
    if (isRestarted) {
      await storage.close(deadline(io));
      io = testIo(disk);
      storage = await openStorage(io, SETTINGS, DIRECTORY);
      log = storage.createLog(id(1), logSettings({ segmentBytes: 1_000_000 }));
    }
    readBytes = 0;
    await log.truncateTo(end, LATER);
    expect(log.logEndOffset).toBe(end);
    expect(producersOf(log)).toEqual(producers);
    expect(readBytes).toBeLessThan(1_000_000);
  }
  await storage.close(deadline(io));
});

test("truncateTo() keeps the state of a producer whose batch begins before the log start", async () => {
  const io = testIo();
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), logSettings());
  append(log, batch("old"));
  await synced(log);
  await log.resetTo(11, LATER);
  log.advanceHighWatermark(11);
  const producer = { producerId: 5, producerEpoch: 0 };
  const copy = (changes: object) => log.appendCopy(batch("value", { ...producer, leaderEpoch: 0, ...changes }), unpooled, 1000);
  copy({ baseOffset: 10, baseSequence: 0, count: 2 });
  copy({ baseOffset: 12, baseSequence: 2 });
  await synced(log);
  await log.truncateTo(12, LATER);
  expect(log.producers().map(({ lastSequence }) => lastSequence)).toEqual([1]);
  await storage.close(deadline(io));
});

test("after resetTo(), a checkpoint omits the producer of a batch that begins before the log start until the batch is durable", async () => {
  const io = testIo();
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), logSettings()) as StoredLog;
  await log.resetTo(11, LATER);
  const header = { producerId: 5, producerEpoch: 0, leaderEpoch: 0, baseOffset: 10, baseSequence: 0, count: 2 };
  log.appendCopy(batch("value", header), unpooled, 1000);
  const savedCounts = () => [log.serialize().producers.length, JSON.parse(log.stateAt(log.durableEndOffset)).producers.length];
  expect(savedCounts()).toEqual([0, 0]);
  await synced(log);
  expect(savedCounts()).toEqual([1, 1]);
  await storage.close(deadline(io));
});

test("truncateTo() keeps the sequence numbers of batches that were deleted with the oldest segments", async () => {
  const io = testIo();
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), logSettings({ segmentBytes: 400 }));
  const write = (producerId: number, baseSequence: number) =>
    append(log, batch("r".repeat(200), { producerId, producerEpoch: 0, baseSequence }));
  write(5, 0);
  await durable(log);
  write(5, 1);
  for (let sequence = 0; sequence < 8; sequence++) write(6, sequence);
  await synced(log);
  log.advanceHighWatermark(8);
  await log.advanceLogStart(8, LATER);
  await log.truncateTo(9, LATER);
  const sequences = new Map(log.producers().map(({ producerId, lastSequence }) => [producerId, lastSequence]));
  expect([sequences.get(5), sequences.get(6)]).toEqual([1, 6]);
  await storage.close(deadline(io));
});

/** Returns a disk that can delay the result of one read from a segment file. */
function slowReadDisk() {
  const disk = guardedDisk(memory(), { change: (work) => work(), read: (work) => work() });
  const { open } = disk;
  let pause: (() => Promise<void>) | null = null;
  disk.open = async (path, options, until) => {
    const file = await open(path, options, until);
    const read: typeof file.read = async (...call) => {
      const count = await file.read(...call);
      const paused = pause;
      pause = null;
      await paused?.();
      return count;
    };
    return path.endsWith(".log") ? { ...file, read } : file;
  };
  return { disk, duringNextRead: (work: () => Promise<void>) => void (pause = work) };
}

test("a read that overlaps a truncation does not make the new records unreadable", async () => {
  const disk = guardedDisk(memory(), { change: (work) => work(), read: (work) => work() });
  const { open } = disk;
  disk.open = async (path, options, until) => {
    const file = await open(path, options, until);
    const truncate: typeof file.truncate = async (size, later) => {
      if (path.endsWith(".log") && size > 0) (await log.read(0, 4, 1 << 20, true, LATER)).bufferRef.release();
      await file.truncate(size, later);
    };
    return { ...file, truncate };
  };
  const io = testIo(disk);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), logSettings());
  for (let i = 0; i < 4; i++) append(log, batch("old"));
  await synced(log);
  await storage.checkpoint();
  await log.truncateTo(1, LATER);
  const batches = Array.from({ length: 5 }, () => batch("a longer record of the new leader"));
  for (const bytes of batches) append(log, bytes, 1);
  await durable(log);
  await storage.checkpoint();
  expect(await readAll(io, log, 1 << 20, 4)).toEqual(Buffer.concat(batches.slice(3)));
  await storage.close(deadline(io));
});

test("a rebuild of an index that overlaps a truncation does not bring back a removed abort marker", async () => {
  const { disk, duringNextRead } = slowReadDisk();
  const io = testIo(disk);
  const first = await openStorage(io, SETTINGS, DIRECTORY);
  const old = first.createLog(id(1), logSettings({ segmentBytes: 400 }));
  const transactions = new TransactionalLog(old);
  transactions.write(1);
  transactions.end(1, false);
  append(old, batch("r".repeat(300)));
  await synced(old);
  await first.close(deadline(io));
  await disk.removeFile((old as StoredLog).store.path({ base: 0 }, ".txnindex"), LATER);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), logSettings({ segmentBytes: 400 }));
  duringNextRead(() => log.truncateTo(1, LATER));
  await log.abortedTransactions(0, 1);
  const again = new TransactionalLog(log);
  again.end(1, true);
  await durable(log);
  expect(await again.aborted()).toBe("");
  await storage.close(deadline(io));
});

test("truncateTo() keeps the largest timestamp of a segment whose newest index entries were lost in a restart", async () => {
  const io = testIo();
  const settings = logSettings({ indexIntervalBytes: 1 });
  const first = await openStorage(io, SETTINGS, DIRECTORY);
  const old = first.createLog(id(1), settings);
  for (let i = 0; i < 200; i++) append(old, batch("r", { timestamp: 1000 }));
  await durable(old);
  await first.checkpoint();
  // These are too few entries for another write to the index files.
  append(old, batch("r", { timestamp: 5000 }));
  await durable(old);
  await first.close(deadline(io));
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), settings);
  for (let i = 0; i < 5; i++) append(log, batch("r", { timestamp: 2000 }));
  await synced(log);
  await log.truncateTo(205, LATER);
  expect(await log.maxTimestamp(205, LATER)).toMatchObject({ timestamp: 5000, offset: 200 });
  expect(await log.findTimestamp(3000, 205, LATER)).toMatchObject({ offset: 200 });
  await storage.close(deadline(io));
});

test("read() does not report damage if its records are truncated meanwhile", async () => {
  const { disk, duringNextRead } = slowReadDisk();
  const io = testIo(disk);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), logSettings());
  for (let i = 0; i < 4; i++) append(log, batch("old"));
  await synced(log);
  await storage.checkpoint();
  duringNextRead(() => log.truncateTo(1, LATER));
  expect((await log.read(2, 4, 1 << 20, true, LATER)).byteLength).toBe(0);
  await storage.close(deadline(io));
});

test("a checkpoint during truncateTo() does not report a full disk", async () => {
  const disk = guardedDisk(memory(), { change: (work) => work(), read: (work) => work() });
  const { open } = disk;
  const { promise: isTruncating, resolve: beginTruncating } = Promise.withResolvers<void>();
  const { promise: isFlushing, resolve: beginFlushing } = Promise.withResolvers<void>();
  const { promise: isRereading, resolve: beginRereading } = Promise.withResolvers<void>();
  let saved: Promise<void> | null = null;
  disk.open = async (path, options, until) => {
    const file = await open(path, options, until);
    if (!path.endsWith(".log")) return file;
    return {
      ...file,
      // The checkpoint reads the log end before the truncation lowers it, and compares it while the truncation still reads the producers.
      async truncate(size, later) {
        if (size > 0) {
          beginTruncating();
          await isFlushing;
        }
        await file.truncate(size, later);
      },
      async read(into, position, later) {
        if (log.logEndOffset === 2) {
          beginRereading();
          await saved;
        }
        return await file.read(into, position, later);
      },
      async write(chunks, position, later) {
        if (path.startsWith(other.store.directory)) {
          beginFlushing();
          await isRereading;
        }
        await file.write(chunks, position, later);
      },
    };
  };
  const io = testIo(disk);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), logSettings());
  const other = storage.createLog(id(2), logSettings());
  for (let at = 0; at < 4; at++) append(log, batch("value", { producerId: 1, producerEpoch: 0, baseSequence: at }));
  await synced(log);
  await storage.checkpoint();
  const truncated = log.truncateTo(2, LATER);
  await isTruncating;
  // A record of another log becomes durable between the two flushes of the checkpoint.
  const writeIndexes = log.syncs.writeIndexes.bind(log.syncs);
  log.syncs.writeIndexes = async () => {
    log.syncs.writeIndexes = writeIndexes;
    append(other, batch("other"));
    await synced(other);
    await writeIndexes();
  };
  await (saved = storage.checkpoint());
  await truncated;
  expect(storage.health.state).toBe("ok");
  await storage.close(deadline(io));
});
