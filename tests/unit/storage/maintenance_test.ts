/** Retention and compaction, with a clock that the tests control. */
import { expect, test } from "bun:test";
import { decodeBatch, forEachBatch } from "../../../lib/protocol/records/mod.ts";
import { OffsetOutOfRange, openStorage, type PartitionLog } from "../../../lib/storage/mod.ts";
import { createMemoryDisk } from "../../../lib/io/memory/mod.ts";
import { unpooled } from "../../../lib/io/mod.ts";
import { faultyDisk } from "../../support/storage/faulty_disk.ts";
import { COMPACT, HOUR, LATER, opened } from "./maintenance_setup.ts";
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
  type TestIo,
  testIo,
} from "../../support/storage/setup.ts";

async function fill(io: TestIo, log: PartitionLog, count: number, stepMs: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    append(log, batch("r".repeat(200), { timestamp: io.clock.wall() }));
    await durable(log);
    io.clock.pass(stepMs);
  }
}

test("retention.ms deletes segments whose newest record has expired, even the active one", async () => {
  const { io, storage, log } = await opened({ retentionMs: 5 * HOUR });
  await fill(io, log, 10, HOUR);
  await storage.maintain();
  // Segments of 500 bytes have room for only one batch of 270 bytes.
  expect(log.logStartOffset).toBe(5);
  io.clock.pass(6 * HOUR);
  await storage.maintain();
  expect([log.logStartOffset, log.logEndOffset]).toEqual([10, 10]);
  append(log, batch("next", { timestamp: io.clock.wall() }));
  await durable(log);
  expect((await log.read(10, 11, 1000, true, LATER)).byteLength).toBeGreaterThan(0);
  await storage.close(deadline(io));
});

test("retention.ms treats a future timestamp as the current time", async () => {
  const { io, storage, log } = await opened({ retentionMs: 5 * HOUR });
  append(log, batch("f".repeat(400), { timestamp: io.clock.wall() + 1000 * HOUR }));
  await fill(io, log, 3, HOUR);
  await storage.maintain();
  expect(log.logStartOffset).toBe(0);
  await storage.close(deadline(io));
});

test("retention.bytes keeps at least that many bytes, and a restart changes nothing", async () => {
  const { io, storage, log } = await opened({ retentionBytes: 1000 });
  await fill(io, log, 12, 1);
  await storage.maintain();
  expect(log.sizeBytes).toBeGreaterThanOrEqual(1000);
  expect(log.sizeBytes).toBeLessThan(1500);
  const start = log.logStartOffset;
  const kept = await readAll(io, log);
  await storage.close(deadline(io));
  const again = await openStorage(io, SETTINGS, DIRECTORY);
  await again.inspected;
  const found = again.log(id(1).topicId, 0)!;
  expect([found.logStartOffset, found.offlineReason]).toEqual([start, null]);
  expect(Buffer.compare(await readAll(io, found), kept)).toBe(0);
  await again.close(deadline(io));
});

test("retention deletes no records above the high watermark, because a new leader may not have them", async () => {
  for (const limit of [{ retentionMs: 5 * HOUR }, { retentionBytes: 0 }]) {
    const { io, storage, log } = await opened(limit);
    for (let i = 0; i < 6; i++) append(log, batch("r".repeat(200), { timestamp: io.clock.wall() }));
    await synced(log);
    io.clock.pass(6 * HOUR);
    await storage.maintain();
    expect([log.logStartOffset, log.highWatermark]).toEqual([0, 0]);
    log.advanceHighWatermark(3);
    await storage.maintain();
    expect(log.logStartOffset).toBe(3);
    await expect(log.advanceLogStart(4, LATER)).rejects.toThrow(OffsetOutOfRange);
    log.advanceHighWatermark(100);
    expect(log.highWatermark).toBe(6);
    await log.advanceLogStart(4, LATER);
    expect(log.logStartOffset).toBe(4);
    await storage.close(deadline(io));
  }
});

test("after the wall clock jumps, each retention run deletes at most one segment (HAZARDS C1)", async () => {
  const { io, storage, log } = await opened({ retentionMs: 5 * HOUR });
  await fill(io, log, 8, 1);
  io.clock.wallMs += 24 * HOUR;
  await storage.maintain();
  expect(log.logStartOffset).toBe(1);
  await storage.maintain();
  expect(log.logStartOffset).toBe(2);
  io.clock.wallMs -= 24 * HOUR;
  await storage.maintain();
  expect(log.logStartOffset).toBe(2);
  await storage.close(deadline(io));
});

test("producers are forgotten after producer.id.expiration.ms without an append", async () => {
  const { io, storage, log } = await opened({});
  append(log, batch("p", { timestamp: io.clock.wall(), producerId: 4, producerEpoch: 0, baseSequence: 0 }));
  await durable(log);
  await storage.maintain();
  expect(log.producers().length).toBe(1);
  io.clock.pass(25 * HOUR);
  await storage.maintain();
  expect(log.producers().length).toBe(0);
  await storage.close(deadline(io));
});

/** Returns the latest value of each key, and the offsets of all records. */
async function view(io: TestIo, log: PartitionLog): Promise<{ readonly values: Map<string, string | null>; readonly offsets: number[] }> {
  const values = new Map<string, string | null>();
  const offsets: number[] = [];
  const bytes = await readAll(io, log, 300);
  forEachBatch(bytes, (at) => {
    for (const { key, value, offset } of decodeBatch(bytes, at, 1 << 20)) {
      values.set(new TextDecoder().decode(key!), value === null ? null : new TextDecoder().decode(value));
      offsets.push(offset);
    }
  });
  return { values, offsets };
}

const put = (log: PartitionLog, io: TestIo, key: string, value: string | null, changes = {}): number =>
  append(log, batch(value ?? "", { key, tombstone: value === null, timestamp: io.clock.wall(), ...changes }));

test("compaction ignores values above the high watermark, because a new leader may not have them", async () => {
  const { io, storage, log } = await opened(COMPACT);
  const putFrom = (from: number, to: number) => {
    for (let i = from; i < to; i++) put(log, io, "key", `${i} ${"v".repeat(300)}`);
  };
  putFrom(0, 4);
  await durable(log);
  putFrom(4, 10);
  await synced(log);
  io.clock.pass(HOUR);
  await storage.maintain();
  expect((await view(io, log)).offsets).toEqual([3, 4, 5, 6, 7, 8, 9]);
  log.advanceHighWatermark(10);
  await storage.maintain();
  // The active segment is never compacted.
  expect((await view(io, log)).offsets).toEqual([8, 9]);
  await storage.close(deadline(io));
});

test("compaction keeps the latest value of every key and its offset, and reads at removed offsets work", async () => {
  const { io, storage, log } = await opened(COMPACT);
  const expected = new Map<string, string>();
  for (let i = 0; i < 120; i++) {
    const key = `key-${i % 3 === 0 ? i : i % 7}`;
    expected.set(key, `value ${i}`);
    put(log, io, key, `value ${i}`, i % 2 === 0 ? { compression: "gzip" } : {});
    if (i % 10 === 9) await durable(log);
  }
  await durable(log);
  const before = log.sizeBytes;
  for (let round = 0; round < 2; round++) {
    await storage.maintain();
    const { values, offsets } = await view(io, log);
    expect(values).toEqual(expected);
    expect(offsets).toEqual([...offsets].sort((a, b) => a - b));
    expect(log.sizeBytes).toBeLessThan(before * 0.7);
    for (let offset = 0; offset < 120; offset++) {
      const read = await log.read(offset, 120, 1, true, LATER);
      expect(read.byteLength).toBeGreaterThan(0);
      read.bufferRef.release();
    }
  }
  await storage.close(deadline(io));
  const again = await openStorage(io, SETTINGS, DIRECTORY);
  await again.inspected;
  const found = again.log(id(1).topicId, 0)!;
  expect(found.offlineReason).toBeNull();
  expect((await view(io, found)).values).toEqual(expected);
  await again.close(deadline(io));
});

test("compaction removes a tombstone delete.retention.ms after it was first compacted", async () => {
  const { io, storage, log } = await opened(COMPACT);
  put(log, io, "a", "1");
  put(log, io, "a", null);
  for (let i = 0; i < 12; i++) put(log, io, `other-${i}`, "x".repeat(60));
  await durable(log);
  await storage.maintain();
  expect((await view(io, log)).values.get("a")).toBeNull();
  for (const [passMs, gone] of [[HOUR / 2, false], [HOUR, true]] as const) {
    io.clock.pass(passMs);
    for (let i = 0; i < 12; i++) put(log, io, `other-${i}`, "y".repeat(60));
    await durable(log);
    await storage.maintain();
    expect((await view(io, log)).values.has("a")).toBe(!gone);
  }
  await storage.close(deadline(io));
});

test("compaction keeps the last batch of a log, because followers and consumers could not reach the log end without it", async () => {
  const { io, storage, log } = await opened({ ...COMPACT, segmentMs: HOUR });
  put(log, io, "a", "1");
  put(log, io, "b", "2");
  put(log, io, "a", null);
  await durable(log);
  io.clock.pass(2 * HOUR);
  await storage.maintain();
  // A replica that copies the tombstone later may remove it at once.
  const copy = storage.createLog(id(2), logSettings({ ...COMPACT, segmentMs: HOUR }));
  copy.purgeOffset = log.logEndOffset;
  copy.appendCopy(await readAll(io, log), unpooled, 0);
  await durable(copy);
  io.clock.pass(2 * HOUR);
  await storage.maintain();
  expect([copy.logEndOffset, (await view(io, copy)).offsets]).toEqual([3, [1]]);
  expect((await copy.read(2, 3, 1000, true, LATER)).byteLength).toBeGreaterThan(0);
  await storage.close(deadline(io));
});

test("compaction keeps a producer's last sequence number even if all its records are removed", async () => {
  const { io, storage, log } = await opened(COMPACT);
  for (let i = 0; i < 3; i++) put(log, io, "k", `${i}`, { producerId: 6, producerEpoch: 0, baseSequence: i });
  for (let i = 0; i < 12; i++) put(log, io, "k", "x".repeat(100));
  await durable(log);
  await storage.maintain();
  await storage.close(deadline(io));
  await io.disk.removeFile(`${DIRECTORY}/checkpoint`, LATER);
  const again = await openStorage(io, SETTINGS, DIRECTORY);
  const found = again.log(id(1).topicId, 0)!;
  expect(found.checkSequence(batch("", { producerId: 6, producerEpoch: 0, baseSequence: 2 })).kind).toBe("duplicate");
  expect(found.checkSequence(batch("", { producerId: 6, producerEpoch: 0, baseSequence: 3 })).kind).toBe("append");
  await again.close(deadline(io));
});

test("compaction waits for the dirty ratio and for min.compaction.lag.ms", async () => {
  const { io, storage, log } = await opened({ ...COMPACT, minCleanableDirtyRatio: 0.9, minCompactionLagMs: HOUR });
  for (let i = 0; i < 30; i++) put(log, io, "k", `${i}`.repeat(30));
  await durable(log);
  await storage.maintain();
  expect((await view(io, log)).offsets.length).toBe(30);
  io.clock.pass(2 * HOUR);
  await storage.maintain();
  const compacted = (await view(io, log)).offsets.length;
  expect(compacted).toBeLessThan(10);
  for (let i = 0; i < 4; i++) put(log, io, "k", "y".repeat(300));
  await durable(log);
  log.configure(logSettings({ ...COMPACT, minCleanableDirtyRatio: 1 }));
  io.clock.pass(2 * HOUR);
  await storage.maintain();
  expect((await view(io, log)).offsets.length).toBe(compacted + 4);
  await storage.close(deadline(io));
});

test("compaction does not restore records that are truncated meanwhile, and the next compaction works", async () => {
  const disk = memory();
  let atSwap: (() => Promise<void>) | null = null;
  const open = disk.open.bind(disk);
  disk.open = async (path, options, deadline) => {
    const work = path.endsWith(".swap") ? atSwap : null;
    if (work !== null) atSwap = null;
    await work?.();
    return await open(path, options, deadline);
  };
  const { io, storage, log } = await opened({ ...COMPACT, segmentBytes: 900 }, disk);
  for (let i = 0; i < 12; i++) put(log, io, `key${i % 3}`, `${i}`.padEnd(200, "."));
  await durable(log);
  atSwap = () => log.truncateTo(4, deadline(io));
  await storage.maintain();
  expect([log.logEndOffset, log.offlineReason]).toEqual([4, null]);
  expect((await view(io, log)).offsets).toEqual([0, 1, 2, 3]);
  for (let i = 4; i < 12; i++) put(log, io, `key${i % 2}`, `again ${i}`.padEnd(200, "."));
  await durable(log);
  await storage.maintain();
  const { values, offsets } = await view(io, log);
  expect(offsets.length).toBeLessThan(12);
  expect(Object.fromEntries([...values].map(([key, value]) => [key, value!.replaceAll(".", "")]))).toEqual({
    key0: "again 10",
    key1: "again 11",
    key2: "2",
  });
  await storage.close(deadline(io));
});

test("DeleteRecords can remove segments while they are compacted", async () => {
  for (const file of [/checkpoint[^/]*$/, /\.swap$/]) {
    const disk = memory();
    let atOpen: (() => Promise<void>) | null = null;
    const open = disk.open.bind(disk);
    disk.open = async (path, options, deadline) => {
      const work = file.test(path) ? atOpen : null;
      if (work !== null) atOpen = null;
      await work?.();
      return await open(path, options, deadline);
    };
    const first = await opened(COMPACT, disk);
    for (let i = 0; i < 12; i++) put(first.log, first.io, `key${i % 3}`, `${i}`.padEnd(200, "."));
    await durable(first.log);
    await first.storage.close(deadline(first.io));
    // With larger segments, compaction joins several old ones.
    const { io, storage, log } = await opened({ ...COMPACT, segmentBytes: 100_000 }, disk);
    log.advanceHighWatermark(12);
    atOpen = () => log.advanceLogStart(7, deadline(io));
    await storage.maintain();
    expect([atOpen, storage.health.state, log.offlineReason]).toEqual([null, "ok", null]);
    await storage.maintain();
    expect((await view(io, log)).offsets).toEqual([8, 9, 10, 11]);
    await storage.close(deadline(io));
  }
});

test("retention continues while a compaction runs, because that can take minutes", async () => {
  const disk = memory();
  const compacting = Promise.withResolvers<void>();
  const mayContinue = Promise.withResolvers<void>();
  const open = disk.open.bind(disk);
  disk.open = async (path, options, deadline) => {
    if (path.endsWith(".swap")) {
      compacting.resolve();
      await mayContinue.promise;
    }
    return await open(path, options, deadline);
  };
  const { io, storage, log } = await opened(COMPACT, disk);
  const other = storage.createLog(id(2), logSettings({ segmentBytes: 500, retentionBytes: 1000, fileDeleteDelayMs: 0 }));
  for (let i = 0; i < 12; i++) put(log, io, `key${i % 3}`, `${i}`.padEnd(200, "."));
  await durable(log);
  const first = storage.maintain();
  await compacting.promise;
  await fill(io, other, 12, 1);
  const second = storage.maintain();
  for (let turn = 0; turn < 1000 && other.logStartOffset === 0; turn++) await new Promise((resolve) => setImmediate(resolve));
  expect(other.logStartOffset).toBeGreaterThan(0);
  mayContinue.resolve();
  await Promise.all([first, second]);
  await storage.close(deadline(io));
});

test("a crash at any disk call during compaction loses no key", async () => {
  for (const kind of ["power", "process"] as const) {
    let at = 1;
    for (let finished = false; !finished; at += 3) {
      const disk = createMemoryDisk(64 * 1024 * 1024);
      const faulty = faultyDisk(disk, at, at % 2 === 0 ? "before" : "after", kind);
      const acknowledged = new Map<string, string>();
      finished = await Promise.race([compactTwice(testIo(faulty), acknowledged).then(() => true), faulty.died.then(() => false)]);
      await faulty.kill();
      for (let start = 0; start < 2; start++) {
        const again = faultyDisk(disk, Infinity, "before", kind);
        const io = testIo(again);
        const storage = await openStorage(io, SETTINGS, DIRECTORY);
        await storage.inspected;
        const log = storage.log(id(1).topicId, 0);
        if (acknowledged.size > 0) {
          expect([at, log!.offlineReason]).toEqual([at, null]);
          const { values } = await view(io, log!);
          for (const [key, value] of acknowledged) expect(Number(values.get(key))).toBeGreaterThanOrEqual(Number(value));
        }
        await again.kill();
      }
    }
    expect(at).toBeGreaterThan(60);
  }
}, 60_000);

async function compactTwice(io: TestIo, acknowledged: Map<string, string>): Promise<void> {
  const storage = await openStorage(io, { ...SETTINGS, tailBytesMax: 1000 }, DIRECTORY);
  const log = storage.createLog(id(1), logSettings({ ...COMPACT, segmentBytes: 500, indexIntervalBytes: 100 }));
  for (let i = 0; i < 60; i++) {
    put(log, io, `k${i % 5}`, String(i));
    await durable(log);
    acknowledged.set(`k${i % 5}`, String(i));
    if (i % 20 === 19) await storage.maintain();
  }
}

/** Returns the paths of all files and directories below `topics`. */
async function topicFiles(io: TestIo): Promise<readonly string[]> {
  const found: string[] = [];
  const walk = async (path: string): Promise<void> => {
    for (const { name, kind } of await io.disk.list(path, LATER)) {
      found.push(`${path}/${name}`.slice(`${DIRECTORY}/topics/`.length));
      if (kind === "directory") await walk(`${path}/${name}`);
    }
  };
  await walk(`${DIRECTORY}/topics`);
  return found;
}

test("the next start removes the files of a log that was deleted shortly before the stop, and no others", async () => {
  const { io, storage, log, disk } = await opened({ fileDeleteDelayMs: 60_000 });
  const kept = storage.createLog(id(2), logSettings({ fileDeleteDelayMs: 60_000 }));
  await fill(io, log, 3, 1);
  await fill(io, kept, 1, 1);
  await storage.checkpoint();
  await storage.deleteLog(log, deadline(io));
  expect((await topicFiles(io)).filter((path) => path.endsWith(".deleted"))).toHaveLength(1);
  await storage.close(deadline(io));
  expect((await topicFiles(io)).filter((path) => path.endsWith(".deleted"))).toHaveLength(1);

  const again = testIo(disk);
  const next = await openStorage(again, { ...SETTINGS, nodeId: 1 }, DIRECTORY);
  await next.inspected;
  const left = await topicFiles(again);
  expect(left.filter((path) => path.endsWith(".deleted"))).toEqual([]);
  expect(left.filter((path) => !path.includes("/"))).toHaveLength(1);
  expect([...next.logs()].map(({ topicId, logEndOffset }) => [topicId, logEndOffset])).toEqual([[kept.topicId, 1]]);
  await next.close(deadline(again));
});
