/** Preallocation of WAL files. The WAL also works without spare files, and filling them must not delay commits. */
import { expect, test } from "bun:test";
import { type Disk, IoFailed, nextTurn, unpooled } from "../../../lib/io/mod.ts";
import { createMemoryDisk } from "../../../lib/io/memory/mod.ts";
import { Machine, Network, PageCacheDisk, World } from "../../../lib/sim/mod.ts";
import { openStorage, type Storage } from "../../../lib/storage/mod.ts";
import { WalFiles } from "../../../lib/storage/wal/file.ts";
import { guardedDisk } from "../../support/guarded_disk.ts";
import { faultyDisk } from "../../support/storage/faulty_disk.ts";
import { append, batch, deadline, DIRECTORY, id, logSettings, memory, SETTINGS, synced, testIo } from "../../support/storage/setup.ts";

test("commits continue without spare files after the disk has hung while a spare file was filled", () => {
  const world = new World(5);
  const machine = new Machine(world, "node1", new PageCacheDisk(world, "node1"), new Network(world));
  let storage: Storage | null = null;
  const settings = {
    ...SETTINGS,
    walPreallocate: true,
    walFileBytes: 4 << 20,
    largeCommitBytes: Infinity, // All records go to the WAL.
    syncFatalMs: 300_000,
    checkpointWalBytes: 1 << 30,
    checkpointMs: 600_000,
  };
  openStorage(machine.start(), settings, DIRECTORY).then((opened) => storage = opened);
  world.run(1000, () => storage !== null);
  const log = storage!.createLog(id(1), logSettings());
  const append = (): void => {
    log.append(batch("x".repeat(250_000)), unpooled, 0, 1000);
    world.run(world.now + 100, () => log.durableEndOffset === log.logEndOffset);
  };
  for (let count = 0; count < 5; count++) append();
  machine.disk.apply({ kind: "syncStalls", at: 0, node: 1, forMs: 60_000 });
  log.append(batch("x".repeat(300_000)), unpooled, 0, 1000);
  world.run(world.now + 70_000);
  expect([world.violation, log.durableEndOffset]).toEqual([null, 6]);
  for (let count = 0; count < 30; count++) append();
  expect([world.violation, log.durableEndOffset]).toEqual([null, 36]);
});

test("WalFiles.prepare() fills a spare file only as fast as the current one is used", async () => {
  const io = testIo();
  await io.disk.makeDirectory("/wal", deadline(io));
  const fileBytes = 8 << 20;
  const files = new WalFiles(io, "/wal", { fileBytes, preallocate: true, sparesMax: 1, durableWrites: false });
  const turns = async (count: number) => {
    for (let turn = 0; turn < count; turn++) await nextTurn(io);
  };
  files.prepare(0.25);
  await turns(200);
  const file = await io.disk.open("/wal/filling.tmp", { mode: "read" }, deadline(io));
  const filledShare = await file.size(deadline(io)) / fileBytes;
  expect(filledShare).toBeGreaterThanOrEqual(0.5);
  expect(filledShare).toBeLessThan(0.6);
  expect(files.hasSpare).toBe(false);
  files.prepare(0.5);
  await turns(200);
  expect(files.hasSpare).toBe(true);
});

test("WalFiles.prepare() leaves the space of a small disk to the records, and tries again later", async () => {
  let [freeBytes, checks] = [2 << 20, 0];
  const disk = guardedDisk(testIo().disk, { change: (work) => work(), read: (work) => work() });
  const io = testIo({ ...disk, space: () => (checks++, Promise.resolve({ totalBytes: 1e9, freeBytes })) });
  await io.disk.makeDirectory("/wal", deadline(io));
  const files = new WalFiles(io, "/wal", { fileBytes: 1 << 20, preallocate: true, sparesMax: 1, durableWrites: false });
  const commits = async () => {
    for (let turn = 0; turn < 100; turn++) {
      files.prepare(1);
      await nextTurn(io);
    }
  };
  await commits();
  expect([checks, await io.disk.list("/wal", deadline(io))]).toEqual([1, []]);
  freeBytes = 3 << 20;
  io.clock.pass(10_000);
  await commits();
  expect([checks, files.hasSpare]).toEqual([2, true]);
});

test("WalFiles.prepare() removes the incomplete file if the disk becomes full", async () => {
  const disk = guardedDisk(createMemoryDisk(600 * 1024), { change: (work) => work(), read: (work) => work() });
  const io = testIo({ ...disk, space: async () => ({ totalBytes: 1e9, freeBytes: 1e9 }) });
  await io.disk.makeDirectory("/wal", deadline(io));
  const files = new WalFiles(io, "/wal", { fileBytes: 1 << 20, preallocate: true, sparesMax: 1, durableWrites: false });
  files.prepare(1);
  for (let turn = 0; turn < 100; turn++) await nextTurn(io);
  expect([files.hasSpare, await io.disk.list("/wal", deadline(io))]).toEqual([false, []]);
});

test("WalFiles.makeReady() creates the next file early, and a clean stop turns it into a spare file again", async () => {
  const io = testIo();
  await io.disk.makeDirectory("/wal", deadline(io));
  const options = { fileBytes: 1 << 20, preallocate: true, sparesMax: 1, durableWrites: false };
  const names = async () => (await io.disk.list("/wal", deadline(io))).map(({ name }) => name);
  const withSpare = async () => {
    const files = new WalFiles(io, "/wal", options);
    files.prepare(1);
    while (!files.hasSpare) await nextTurn(io);
    return files;
  };
  const files = await withSpare();
  files.makeReady(7);
  expect(files.hasSpare).toBe(true);
  const file = await files.take(7);
  expect([file.generation, file.preallocatedBytes]).toEqual([7, options.fileBytes]);
  expect(await names()).toEqual([`${"7".padStart(20, "0")}.wal`]);
  await files.close(file);
  await files.free(7);
  files.makeReady(8);
  await files.stop();
  expect(await names()).toEqual([expect.stringMatching(/^\d+\.spare$/)]);
});

test.each([["open", "EMFILE", 7], ["sync directory", "EIO", "EIO"]])(
  "WalFiles.take() repeats the sync of makeReady() only if it had not started: %s fails with %s",
  async (op, code, outcome) => {
    const io = testIo();
    await io.disk.makeDirectory("/wal", deadline(io));
    await io.disk.open("/wal/0.spare", { mode: "create" }, deadline(io));
    let syncs = 0;
    const disk: Disk = {
      ...guardedDisk(io.disk, { change: (work) => work(), read: (work) => work() }),
      syncDirectory: () => syncs++ === 0 ? Promise.reject(new IoFailed(op, "/wal", code)) : Promise.resolve(),
    };
    const files = new WalFiles({ ...io, disk }, "/wal", { fileBytes: 1 << 20, preallocate: true, sparesMax: 1, durableWrites: false });
    await files.list();
    files.makeReady(7);
    expect(await files.take(7).then(({ generation }) => generation, (error: IoFailed) => error.code)).toBe(outcome);
    expect(syncs).toBe(op === "open" ? 2 : 1);
  },
);

test("recovery reads the next WAL file if a frame was complete although its write reported a full disk", async () => {
  const inner = memory();
  const faulty = faultyDisk(inner, Infinity, "before", "process");
  const disk = guardedDisk(faulty, { change: (work) => work(), read: (work) => work() });
  const { open } = disk;
  let failsNext = false;
  disk.open = async (path, options, until) => {
    const file = await open(path, options, until);
    const write: typeof file.write = async (...call) => {
      await file.write(...call);
      if (!failsNext) return;
      failsNext = false;
      throw new IoFailed("write", path, "ENOSPC");
    };
    return path.endsWith(".wal") ? { ...file, write } : file;
  };
  const settings = { ...SETTINGS, walFileBytes: 16_384, largeCommitBytes: Infinity, checkpointWalBytes: 1 << 30 };
  const storage = await openStorage(testIo(disk), settings, DIRECTORY);
  const log = storage.createLog(id(1), logSettings());
  append(log, batch("first"));
  await synced(log);
  failsNext = true;
  const isFull = new Promise<void>((resolve) => storage.onHealth(({ state }) => state === "full" && resolve()));
  append(log, batch("second"));
  await isFull;
  // This batch joins the retried commit, which then no longer fits into the file.
  log.append(batch("x".repeat(16_384)), unpooled, 0, 1000, true);
  await synced(log);
  await faulty.kill();
  const io = testIo(inner);
  const again = await openStorage(io, settings, DIRECTORY);
  expect(again.log(id(1).topicId, 0)!.logEndOffset).toBe(3);
  await again.close(deadline(io));
});
