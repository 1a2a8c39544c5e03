import { expect, test } from "bun:test";
import { unpooled } from "../../../lib/io/mod.ts";
import { Machine, Network, PageCacheDisk, World } from "../../../lib/sim/mod.ts";
import { type NodeStorage, openStorage, type Storage } from "../../../lib/storage/mod.ts";
import type { StoredLog } from "../../../lib/storage/log/partition_log.ts";
import { faultyDisk } from "../../support/storage/faulty_disk.ts";
import { append, batch, deadline, DIRECTORY, durable, id, logSettings, memory, SETTINGS, testIo } from "../../support/storage/setup.ts";

test("records committed during a checkpoint are covered by another one, even if no more are appended", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const world = new World(seed);
    const machine = new Machine(world, "node1", new PageCacheDisk(world, "node1"), new Network(world));
    let storage: Storage | null = null;
    const settings = { ...SETTINGS, checkpointMs: 20, checkpointWalBytes: seed % 2 === 0 ? 1 << 20 : 100 };
    openStorage(machine.start(), settings, DIRECTORY).then((opened) => storage = opened);
    world.run(1000, () => storage !== null);
    const log = storage!.createLog(id(1), logSettings());
    const append = () => void log.append(batch("x".repeat(100)), unpooled, 0, 1000);
    append();
    // Slow down the disk, so that a checkpoint takes longer than the interval between checkpoints.
    machine.disk.apply({ kind: "diskSlow", at: 0, node: 1, factor: 100, forMs: 2000 });
    for (let at = 0; at < 20; at++) {
      world.run(world.now + world.draws("test").between(0, 100));
      append();
    }
    world.run(world.now + 5000);
    expect([seed, world.violation, log.durableEndOffset, storage!.stats.unwrittenBytes]).toEqual([seed, null, 21, 0]);
  }
});

test("after a checkpoint during a truncation and a power loss, the log ends at the truncation point", () => {
  let during = 0;
  for (let wait = 0; wait < 100; wait++) {
    const world = new World(7);
    const disk = new PageCacheDisk(world, "node1");
    const machine = new Machine(world, "node1", disk, new Network(world));
    let storage: Storage | null = null;
    const open = (): void => {
      storage = null;
      openStorage(machine.start(), { ...SETTINGS, checkpointMs: 60_000, checkpointWalBytes: 1 << 30 }, DIRECTORY).then((opened) =>
        storage = opened
      );
      world.run(world.now + 1000, () => storage !== null);
    };
    open();
    const io = { op: "test", at: Infinity };
    const log = storage!.createLog(id(1), logSettings());
    for (let count = 0; count < 14; count++) log.append(batch("x".repeat(100)), unpooled, 0, 1000);
    world.run(world.now + 100);
    // Write all records to the segment, so that the next checkpoint does not wait for other work on the log.
    void (storage! as NodeStorage).checkpoint();
    world.run(world.now + 1000);
    let isCut = false;
    log.truncateTo(8, io).then(() => isCut = true);
    // Start the checkpoint a little later in each run.
    world.run(world.now + 1000, () => (log as StoredLog).truncations > 0);
    world.run(world.now + wait * 0.001);
    let isSaved = false;
    (storage! as NodeStorage).checkpoint().then(() => isSaved = true);
    if (!isCut) during++;
    world.run(world.now + 1000, () => isSaved && isCut);
    expect([wait, isSaved, isCut, storage!.health.state]).toEqual([wait, true, true, "ok"]);
    machine.end("power");
    open();
    expect([wait, world.violation, storage!.log(id(1).topicId, 0)!.logEndOffset]).toEqual([wait, null, 8]);
  }
  expect(during).toBeGreaterThan(5);
});

test("a new segment without durable records when compaction starts loses no records after a kill", () => {
  const world = new World(3);
  const machine = new Machine(world, "node1", new PageCacheDisk(world, "node1"), new Network(world));
  let storage: NodeStorage | null = null;
  const open = (): NodeStorage => {
    storage = null;
    openStorage(machine.start(), { ...SETTINGS, checkpointMs: 60_000 }, DIRECTORY).then((opened) => storage = opened);
    world.run(world.now + 1000, () => storage !== null);
    return storage!;
  };
  const first = open();
  // Each record gets its own segment.
  const compacted = logSettings({ segmentBytes: 150, minCleanableDirtyRatio: 0, cleanupPolicy: { delete: false, compact: true } });
  const log = first.createLog(id(1), compacted);
  const record = (key: string): Uint8Array => batch("v".repeat(100), { key, timestamp: machine.clock.wall() });
  const put = (key: string): void => void log.append(record(key), unpooled, 0, machine.clock.wall());
  for (let count = 0; count < 6; count++) put(`key${count % 2}`);
  world.run(world.now + 100);
  void first.checkpoint();
  world.run(world.now + 100);
  // Delay the commit of the last record until the checkpoint before the compaction has read the state of the logs.
  machine.disk.apply({ kind: "syncStalls", at: 0, node: 1, forMs: 200 });
  put("last");
  world.run(world.now + 10);
  let isDone = false;
  first.maintain().then(() => isDone = true);
  world.run(world.now + 5000);
  expect([isDone, log.durableEndOffset]).toEqual([true, 7]);
  machine.end("process");
  const second = open();
  const found = second.log(id(1).topicId, 0)!;
  // After this checkpoint, the record is read from its segment instead of memory.
  void second.checkpoint();
  world.run(world.now + 1000);
  let bytes = 0;
  found.read(6, 7, 1000, true, { op: "test", at: Infinity }).then(({ byteLength }) => bytes = byteLength);
  world.run(world.now + 1000);
  expect([found.logEndOffset, bytes]).toEqual([7, record("last").length]);
});

test("a checkpoint of many logs serializes few of them at a time, and includes changes that happen meanwhile", () => {
  const world = new World(5);
  const machine = new Machine(world, "node1", new PageCacheDisk(world, "node1"), new Network(world));
  let storage: NodeStorage | null = null;
  const open = (): void => {
    storage = null;
    const settings = { ...SETTINGS, checkpointMs: 600_000, checkpointWalBytes: 1 << 30 };
    openStorage(machine.start(), settings, DIRECTORY).then((opened) => storage = opened as NodeStorage);
    world.run(world.now + 60_000, () => storage !== null);
  };
  open();
  const logs = Array.from({ length: 1_000 }, (_, partition) => storage!.createLog(id(1, partition), logSettings()) as StoredLog);
  for (const log of logs) log.append(batch("first"), unpooled, 0, 1000);
  world.run(world.now + 1_000);

  const countByTime = new Map<number, number>();
  for (const log of logs) {
    const stateAt = log.stateAt.bind(log);
    log.stateAt = (end) => {
      countByTime.set(world.now, (countByTime.get(world.now) ?? 0) + 1);
      // Changes the first log after it was serialized. The high watermark is stored only in the checkpoint.
      if (log === logs.at(-1)) logs[0]!.advanceHighWatermark(1);
      return stateAt(end);
    };
  }
  let isSaved = false;
  void storage!.checkpoint().then(() => isSaved = true);
  world.run(world.now + 60_000, () => isSaved);
  expect(isSaved).toBe(true);
  expect(countByTime.size).toBeGreaterThan(1);
  expect(Math.max(...countByTime.values())).toBeLessThanOrEqual(400);

  machine.end("power");
  open();
  expect(world.violation).toBeNull();
  expect(logs.filter(({ topicId, partition }) => storage!.log(topicId, partition)?.logEndOffset !== 1)).toEqual([]);
  expect([0, 1].map((partition) => storage!.log(id(1).topicId, partition)!.highWatermark)).toEqual([1, 0]);
});

test("storage writes its buffered records to their segments when the process becomes idle", () => {
  const world = new World(1);
  const machine = new Machine(world, "node1", new PageCacheDisk(world, "node1"), new Network(world));
  const listeners: (() => void)[] = [];
  const io = { ...machine.start(), onIdle: (freeMemory: () => void) => void listeners.push(freeMemory) };
  let storage: Storage | null = null;
  openStorage(io, { ...SETTINGS, checkpointMs: 60_000, tailBytesMax: 1 << 20 }, DIRECTORY).then((opened) => storage = opened);
  world.run(1000, () => storage !== null);
  storage!.createLog(id(1), logSettings()).append(batch("x"), unpooled, 0, 1000);
  world.run(world.now + 1000);
  expect(storage!.stats.unwrittenBytes).toBeGreaterThan(0);
  for (const freeMemory of listeners) freeMemory();
  world.run(world.now + 1000);
  expect([world.violation, storage!.stats.unwrittenBytes]).toEqual([null, 0]);
});

test("a checkpoint does not store the timestamp of a batch that is not durable, because a crash may lose the batch", async () => {
  const inner = memory();
  const disk = faultyDisk(inner);
  let isWalHanging = false;
  const { open } = disk;
  disk.open = async (path, options, until) => {
    const file = await open(path, options, until);
    return { ...file, write: (...call) => isWalHanging && path.includes("/wal/") ? new Promise(() => {}) : file.write(...call) };
  };
  const settings = logSettings({ indexIntervalBytes: 1 });
  const first = await openStorage(testIo(disk), SETTINGS, DIRECTORY);
  const old = first.createLog(id(1), settings);
  for (const timestamp of [1000, 3000]) append(old, batch("r", { timestamp }));
  await durable(old);
  isWalHanging = true;
  for (const timestamp of [1000, 1000, 1000, 1000, 5000]) append(old, batch("lost", { timestamp }));
  await first.checkpoint();
  await disk.kill();
  const io = testIo(inner);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), settings);
  for (const timestamp of [2000, 2000, 2000, 2000, 2000]) append(log, batch("r", { timestamp }));
  await durable(log);
  expect(await log.maxTimestamp(7, deadline(io))).toMatchObject({ timestamp: 3000, offset: 1 });
  await storage.close(deadline(io));
});
