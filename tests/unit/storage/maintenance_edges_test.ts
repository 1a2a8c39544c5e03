/** Retention and compaction together with truncations, deletions, a full disk, and unusual offsets and timestamps. */
import { expect, test } from "bun:test";
import { IoFailed, nextTurn, unpooled } from "../../../lib/io/mod.ts";
import { decodeBatch, forEachBatch } from "../../../lib/protocol/records/mod.ts";
import { readRecords } from "../../../lib/replication/partition/partition_reads.ts";
import type { StoredLog } from "../../../lib/storage/log/partition_log.ts";
import { type LogSettings, OffsetOutOfRange, openStorage, type PartitionLog } from "../../../lib/storage/mod.ts";
import { COMPACT, HOUR, LATER, opened } from "./maintenance_setup.ts";
import {
  append,
  batch,
  deadline,
  DIRECTORY,
  durable,
  id,
  logSettings,
  readAll,
  SETTINGS,
  synced,
  type TestIo,
  testIo,
} from "../../support/storage/setup.ts";
import { TransactionalLog } from "./transactional_log.ts";

const COMPACT_AND_DELETE = { ...COMPACT, cleanupPolicy: { delete: true, compact: true } };

/** Appends batches with different keys. A segment of 500 bytes has room for only one of them. */
function fill(log: PartitionLog, count: number, changes = {}): void {
  for (let i = 0; i < count; i++) append(log, batch("r".repeat(200), { key: `key${log.logEndOffset}`, ...changes }));
}

async function offsetsOf(io: TestIo, log: PartitionLog, from = log.logStartOffset): Promise<number[]> {
  const bytes = await readAll(io, log, 1 << 20, from);
  const offsets: number[] = [];
  forEachBatch(bytes, (at) => void offsets.push(...decodeBatch(bytes, at, 1 << 20).map(({ offset }) => offset)));
  return offsets;
}

test("maintenance does not roll a log during a truncation, because the new segment would begin after the log end", async () => {
  const { io, storage, log, disk } = await opened({ ...COMPACT, segmentMs: HOUR, minCompactionLagMs: 100 * HOUR });
  const { open } = disk;
  disk.open = async (path, options, until) => {
    const file = await open(path, options, until);
    const truncate: typeof file.truncate = async (size, later) => {
      if (path.endsWith("01.log") && size > 0) await storage.maintain();
      await file.truncate(size, later);
    };
    return { ...file, truncate };
  };
  fill(log, 2);
  await durable(log);
  fill(log, 3);
  await synced(log);
  io.clock.pass(2 * HOUR);
  await log.truncateTo(2, LATER);
  expect(log.logEndOffset).toBe(2);
  fill(log, 2);
  await durable(log);
  await storage.checkpoint();
  expect(await offsetsOf(io, log)).toEqual([0, 1, 2, 3]);
  await storage.close(deadline(io));
});

test("compaction continues if segments are deleted that were already below the log start when it began", async () => {
  const { io, storage, log, disk } = await opened({ ...COMPACT_AND_DELETE, segmentMs: HOUR });
  fill(log, 1);
  await durable(log);
  // The active segment stays, although all its records are deleted.
  await log.advanceLogStart(1, LATER);
  io.clock.pass(2 * HOUR);
  const { open } = disk;
  disk.open = async (path, options, until) => {
    // The next retention run does the same.
    if (/checkpoint[^/]*$/.test(path)) await log.advanceLogStart(1, LATER);
    return await open(path, options, until);
  };
  await storage.maintain();
  disk.open = open;
  expect([storage.health.state, log.offlineReason]).toEqual(["ok", null]);
  await storage.close(deadline(io));
});

test("compaction continues if a truncation removes its segments", async () => {
  const { io, storage, log, disk } = await opened(COMPACT);
  fill(log, 6);
  await durable(log);
  const { open } = disk;
  disk.open = async (path, options, until) => {
    if (/checkpoint[^/]*$/.test(path)) await log.truncateTo(2, LATER);
    return await open(path, options, until);
  };
  await storage.maintain();
  disk.open = open;
  expect([storage.health.state, log.offlineReason]).toEqual(["ok", null]);
  expect(await offsetsOf(io, log)).toEqual([0, 1]);
  await storage.close(deadline(io));
});

test("a read of a compacted segment skips no records if its offsets are more than 2^31 apart", async () => {
  for (const isOneAppend of [false, true]) {
    const { io, storage, log } = await opened({ ...COMPACT, segmentBytes: 100_000 });
    const offsets = [0, 1, 2, 3, 2 ** 31 - 2, 2 ** 31, 2 ** 31 + 1, 2 ** 31 + 2, 2 ** 31 + 3, 2 ** 31 + 4, 2 ** 31 + 5];
    const batches = offsets.map((baseOffset) => batch("r".repeat(200), { key: `key${baseOffset}`, baseOffset, leaderEpoch: 0 }));
    for (const bytes of isOneAppend ? [Buffer.concat(batches)] : batches) log.appendCopy(bytes, unpooled, 0);
    await durable(log);
    io.clock.pass(8 * 24 * HOUR);
    await storage.maintain();
    await storage.checkpoint();
    for (const [index, offset] of offsets.entries()) expect(await offsetsOf(io, log, offset)).toEqual(offsets.slice(index));
    await storage.close(deadline(io));
  }
});

test("compaction keeps the last committed batch, so that a truncation does not move the log end below the high watermark", async () => {
  const { io, storage, log } = await opened({ ...COMPACT, segmentMs: HOUR });
  append(log, batch("1", { key: "a" }));
  append(log, batch("", { key: "b", tombstone: true }));
  await durable(log);
  io.clock.pass(2 * HOUR);
  await storage.maintain();
  // This replica copies the tombstone with its delete horizon, and then a record that will never be committed.
  const copy = storage.createLog(id(2), logSettings({ ...COMPACT, segmentMs: HOUR }));
  copy.purgeOffset = log.logEndOffset;
  copy.appendCopy(await readAll(io, log), unpooled, 0);
  await durable(copy);
  io.clock.pass(2 * HOUR);
  append(copy, batch("2", { key: "c", timestamp: io.clock.wall() }));
  await synced(copy);
  await storage.maintain();
  expect(await offsetsOf(io, copy)).toEqual([0, 2]);
  await copy.truncateTo(2, LATER);
  expect([copy.logEndOffset, copy.highWatermark]).toEqual([2, 2]);
  await storage.close(deadline(io));
});

test("advanceLogStart() does not move the log start beyond the end of a log that is truncated meanwhile", async () => {
  const { io, storage, log } = await opened({});
  fill(log, 6);
  await durable(log);
  // After an unclean election, a follower truncates committed records. Retention may run at the same time.
  await Promise.all([log.truncateTo(2, LATER), log.advanceLogStart(5, LATER)]);
  expect([log.logStartOffset, log.logEndOffset]).toEqual([2, 2]);
  fill(log, 2);
  await durable(log);
  expect(await offsetsOf(io, log)).toEqual([2, 3]);
  await storage.close(deadline(io));
});

test("retention.ms keeps new records without timestamps after a compaction, a truncation or a start without a checkpoint", async () => {
  const starts: Record<string, number> = {};
  for (const change of ["compaction", "truncation", "start"]) {
    const settings = { ...change === "compaction" ? COMPACT_AND_DELETE : {}, retentionMs: HOUR };
    let { io, storage, log, disk } = await opened(settings);
    for (let i = 0; i < 3; i++) log.append(batch("r".repeat(200), { key: `key${i}`, timestamp: -1 }), unpooled, 0, io.clock.wall());
    await durable(log);
    if (change === "compaction") await storage.maintain();
    else if (change === "truncation") await log.truncateTo(1, LATER);
    else {
      await storage.close(deadline(io));
      await disk.removeFile(`${DIRECTORY}/checkpoint`, LATER);
      ({ io, storage, log, disk } = await opened(settings, disk));
      log.advanceHighWatermark(3);
    }
    await storage.maintain();
    starts[change] = log.logStartOffset;
    io.clock.pass(2 * HOUR);
    await storage.maintain();
    expect(log.logStartOffset).toBe(log.logEndOffset);
    await storage.close(deadline(io));
  }
  expect(starts).toEqual({ compaction: 0, truncation: 0, start: 0 });
});

/** Appends a batch without a timestamp at the current time. */
function appendWithoutTimestamp(io: TestIo, log: PartitionLog, key = `key${log.logEndOffset}`): void {
  log.append(batch("r".repeat(200), { key, timestamp: -1 }), unpooled, 0, io.clock.wall());
}

async function restarted({ io, storage, disk }: Awaited<ReturnType<typeof opened>>, changes: Partial<LogSettings>) {
  await storage.close(deadline(io));
  return await opened(changes, disk, io.clock.wall());
}

test("retention.ms counts from the last write to a segment without timestamps", async () => {
  const starts: Record<string, number> = {};
  for (const change of ["nothing", "compaction", "truncation", "restart"]) {
    const settings = { ...change === "compaction" ? COMPACT_AND_DELETE : {}, segmentBytes: 900, retentionMs: 3 * HOUR };
    let node = await opened(settings);
    appendWithoutTimestamp(node.io, node.log);
    node.io.clock.pass(2 * HOUR);
    for (let i = 0; i < 3; i++) appendWithoutTimestamp(node.io, node.log);
    await durable(node.log);
    if (change === "compaction") await node.storage.maintain();
    if (change === "truncation") await node.log.truncateTo(2, LATER);
    if (change === "restart") node = await restarted(node, settings);
    const { io, storage, log } = node;
    io.clock.pass(2 * HOUR);
    await storage.maintain();
    starts[change] = log.logStartOffset;
    io.clock.pass(2 * HOUR);
    await storage.maintain();
    expect(log.logStartOffset).toBe(log.logEndOffset);
    await storage.close(deadline(io));
  }
  expect(starts).toEqual({ nothing: 0, compaction: 0, truncation: 0, restart: 0 });
});

test("retention.ms deletes segments without timestamps even if the node restarts more often than that", async () => {
  const settings = { retentionMs: 3 * HOUR };
  let node = await opened(settings);
  for (let i = 0; i < 6; i++) {
    appendWithoutTimestamp(node.io, node.log);
    await durable(node.log);
    node.io.clock.pass(HOUR);
    node = await restarted(node, settings);
  }
  await node.storage.maintain();
  expect(node.log.logStartOffset).toBe(2);
  await node.storage.close(deadline(node.io));
});

test("compaction does not give records without timestamps the age of an older segment", async () => {
  const { io, storage, log } = await opened({ retentionMs: 3 * HOUR });
  fill(log, 1);
  io.clock.pass(2 * HOUR);
  for (let i = 0; i < 2; i++) appendWithoutTimestamp(io, log);
  await durable(log);
  log.configure(logSettings({ ...COMPACT_AND_DELETE, retentionMs: 3 * HOUR }));
  await storage.maintain();
  io.clock.pass(2 * HOUR);
  await storage.maintain();
  expect(await offsetsOf(io, log)).toEqual([1, 2]);
  await storage.close(deadline(io));
});

test("min.compaction.lag.ms protects records without timestamps", async () => {
  const { io, storage, log } = await opened({ ...COMPACT, minCompactionLagMs: HOUR });
  for (let i = 0; i < 3; i++) appendWithoutTimestamp(io, log, "same");
  await durable(log);
  await storage.maintain();
  expect(await offsetsOf(io, log)).toEqual([0, 1, 2]);
  io.clock.pass(2 * HOUR);
  await storage.maintain();
  expect(await offsetsOf(io, log)).toEqual([1, 2]);
  await storage.close(deadline(io));
});

test("compaction takes only its own log offline if a segment file is missing", async () => {
  const first = await opened(COMPACT);
  fill(first.log, 3);
  await durable(first.log);
  const { io, storage, log, disk } = await restarted(first, COMPACT);
  const other = storage.createLog(id(2), logSettings({ ...COMPACT, segmentBytes: 500 }));
  fill(other, 3, { key: "same" });
  await durable(other);
  // The check after the start has opened the file. Close it, as the cache of open files eventually does.
  const { store, segments } = log as StoredLog;
  store.forgetFiles(segments);
  await disk.removeFile(store.path({ base: 1 }, ".log"), LATER);
  await storage.maintain();
  expect([storage.health.state, log.offlineReason]).toEqual(["ok", expect.stringContaining("00000000000000000001.log")]);
  expect(await offsetsOf(io, other)).toEqual([1, 2]);
  await storage.close(deadline(io));
});

test("retention continues with the other logs if a log goes offline while its change is queued", async () => {
  const { io, storage, log } = await opened({ retentionMs: HOUR });
  const other = storage.createLog(id(2), logSettings({ retentionMs: HOUR }));
  for (const each of [log, other]) {
    fill(each, 3);
    await durable(each);
  }
  io.clock.pass(2 * HOUR);
  const maintained = storage.maintain();
  log.takeOffline("a read has found damage");
  await maintained;
  expect([storage.health.state, log.logStartOffset, other.logStartOffset]).toEqual(["ok", 0, 3]);
  await storage.close(deadline(io));
});

test("the check of the log directories after a start does not remove the file of a running compaction", async () => {
  const { io: firstIo, storage: first, log: plain, disk } = await opened({});
  for (const each of [plain, first.createLog(id(2), logSettings({ segmentBytes: 500 }))]) {
    fill(each, 3);
    await durable(each);
  }
  await first.close(deadline(firstIo));
  // The check of the first log is slow. It ends when the second log has a complete swap file, or when no compaction has begun.
  const slow = Promise.withResolvers<void>();
  const { list, open } = disk;
  disk.list = async (path, until) => {
    if (path === (plain as StoredLog).store.directory) await slow.promise;
    return await list(path, until);
  };
  disk.open = async (path, options, until) => {
    const file = await open(path, options, until);
    if (!path.endsWith(".swap")) return file;
    return { ...file, sync: (later) => file.sync(later).then(() => slow.resolve()).then(() => storage.inspected) };
  };
  const io = testIo(disk);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(2), logSettings(COMPACT));
  const maintained = storage.maintain();
  for (let turn = 0; turn < 100; turn++) await nextTurn(io);
  slow.resolve();
  await maintained;
  expect(await offsetsOf(io, log)).toEqual([0, 1, 2]);
  expect((log as StoredLog).cleanedTo).toBe(2);
  await storage.close(deadline(io));
});

test("compaction removes its incomplete file if the disk is full", async () => {
  const { io, storage, log, disk } = await opened(COMPACT);
  fill(log, 3);
  await durable(log);
  let directory = "";
  const { open } = disk;
  disk.open = async (path, options, until) => {
    const file = await open(path, options, until);
    if (!path.endsWith(".swap")) return file;
    directory = path.slice(0, path.lastIndexOf("/"));
    return { ...file, write: (...call) => file.write(...call).then(() => Promise.reject(new IoFailed("write", path, "ENOSPC"))) };
  };
  await storage.maintain();
  expect((await disk.list(directory, LATER)).filter(({ name }) => name.endsWith(".swap"))).toEqual([]);
  expect(await offsetsOf(io, log)).toEqual([0, 1, 2]);
  await storage.close(deadline(io));
});

test("readRecords() does not return aborted records as committed if their marker is deleted during the read", async () => {
  const first = await opened({ segmentBytes: 400 });
  const transactions = new TransactionalLog(first.log);
  transactions.write(1, { value: "r".repeat(300) });
  transactions.end(1, false);
  fill(first.log, 2);
  await durable(first.log);
  await first.storage.close(deadline(first.io));
  // After a restart, the read must load the list of aborted transactions from its file.
  const { io, storage, log, disk } = await opened({ segmentBytes: 400 }, first.disk);
  const { open } = disk;
  disk.open = async (path, options, until) => {
    if (path.endsWith(".txnindex")) await log.advanceLogStart(3, LATER);
    return await open(path, options, until);
  };
  const offsets = { highWatermark: 4, lastStableOffset: 4, logStartOffset: 0 };
  const read = readRecords(log, offsets, { fetchOffset: 0, maxBytes: 1000, atLeastOne: true, reader: "committed" }, LATER);
  expect(await read.then(({ abortedTransactions }) => abortedTransactions, (error: unknown) => error)).toBeInstanceOf(OffsetOutOfRange);
  await storage.close(deadline(io));
});
