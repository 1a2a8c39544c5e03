/** Durability after a first start that was interrupted, or after the checkpoint was lost. */
import { expect, test } from "bun:test";
import { unpooled } from "../../../lib/io/mod.ts";
import { Machine, Network, PageCacheDisk, World } from "../../../lib/sim/mod.ts";
import { openStorage, startupRollback, type Storage } from "../../../lib/storage/mod.ts";
import { OneMachine } from "../../support/sim/one_machine.ts";
import { append, batch, deadline, DIRECTORY, durable, id, logSettings, SETTINGS, testIo } from "../../support/storage/setup.ts";

test("after a first start that was killed, acknowledged records survive a power loss", () => {
  let killed = 0;
  for (let wait = 0; wait < 80; wait++) {
    const world = new World(11);
    const machine = new Machine(world, "node1", new PageCacheDisk(world, "node1"), new Network(world));
    let storage: Storage | null = null;
    const open = (ms: number): void => {
      storage = null;
      openStorage(machine.start(), SETTINGS, DIRECTORY).then((opened) => storage = opened);
      world.run(world.now + ms, () => storage !== null);
    };
    open(wait * 0.1);
    if (storage === null) killed++;
    machine.end("process");
    open(5000);
    const log = storage!.createLog(id(1), logSettings());
    log.append(batch("acknowledged"), unpooled, 0, 1000);
    world.run(world.now + 1000);
    expect([wait, log.durableEndOffset]).toEqual([wait, 1]);
    machine.end("power");
    open(5000);
    expect([wait, world.violation, storage!.log(id(1).topicId, 0)?.logEndOffset]).toEqual([wait, null, 1]);
  }
  expect(killed).toBeGreaterThan(20);
});

test("records found by a start without a checkpoint survive a power loss", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const world = new World(seed);
    const disk = new PageCacheDisk(world, "node1");
    const machine = new Machine(world, "node1", disk, new Network(world));
    let storage: Storage | null = null;
    const open = (): void => {
      storage = null;
      openStorage(machine.start(), { ...SETTINGS, tailBytesMax: 1 }, DIRECTORY).then((opened) => storage = opened);
      world.run(world.now + 5000, () => storage !== null);
    };
    const log = () => storage!.log(id(1).topicId, 0)!;
    open();
    storage!.createLog(id(1), logSettings()).append(batch("acknowledged"), unpooled, 0, 1000);
    world.run(world.now + 1000, () => log().durableEndOffset === 1 && storage!.stats.unwrittenBytes === 0);
    machine.end("process");
    // Simulates a first checkpoint that could not be written because the disk was full.
    disk.tree.removeFile(`${DIRECTORY}/checkpoint`);
    open();
    expect([seed, world.violation, log().offlineReason, log().logEndOffset]).toEqual([seed, null, null, 1]);
    machine.end("power");
    open();
    world.run(world.now + 1000);
    expect([seed, world.violation, log().offlineReason, log().logEndOffset]).toEqual([seed, null, null, 1]);
  }
});

test("a node starts after a power loss that follows the cleanup of a failed first start", () => {
  for (let seed = 1; seed <= 100; seed++) {
    const one = new OneMachine(seed);
    const io = one.start();
    one.run(io.disk.makeDirectory(DIRECTORY, io.deadlines.in("test", 1_000)));
    const rollback = one.run(startupRollback(io, DIRECTORY, io.deadlines.in("test", 1_000)))!.value;
    one.run(one.run(openStorage(io, SETTINGS, DIRECTORY))!.value.close(io.deadlines.in("test", 1_000)));
    one.run(rollback.takeBack());
    one.end("power");
    expect(one.run(openStorage(one.start(), SETTINGS, DIRECTORY))).not.toBeNull();
  }
});

test.each(["process", "power"] as const)("a failed first start is removed completely or not at all if the %s ends meanwhile", (kind) => {
  let removed = 0;
  for (let seed = 1; seed <= 100; seed++) {
    const one = new OneMachine(seed);
    const io = one.start();
    const later = deadline(io);
    if (seed % 2 === 0) one.run(io.disk.makeDirectory(DIRECTORY, later));
    const rollback = one.run(startupRollback(io, DIRECTORY, later))!.value;
    const first = one.run(openStorage(io, SETTINGS, DIRECTORY))!.value;
    one.run(first.raft.persist({ term: 7, votedFor: null, commit: 0 }, [], later));
    one.run(first.close(later));
    void rollback.takeBack();
    one.world.run(one.world.now + 0.01 * 1.07 ** seed);
    one.end(kind);
    const { identity, raft } = one.run(openStorage(one.start(), SETTINGS, DIRECTORY))!.value;
    const isNew = identity.directoryId !== first.identity.directoryId;
    expect([seed, raft.recovered.hardState?.term]).toEqual([seed, isNew ? undefined : 7]);
    if (isNew) removed++;
  }
  expect(removed).toBeGreaterThan(20);
});

test.each(["retention", "DeleteRecords", "a reset"])("a log that %s has emptied keeps its offsets without a checkpoint", async (cause) => {
  const io = testIo();
  let storage = await openStorage(io, SETTINGS, DIRECTORY);
  for (const end of [1, 2]) {
    const log = storage.createLog(id(1), logSettings({ retentionMs: 1_000 }));
    if (cause === "a reset") await log.resetTo(end, deadline(io));
    else await durable(log, append(log, batch("old")));
    if (cause === "DeleteRecords") await log.advanceLogStart(end, deadline(io));
    io.clock.pass(2_000);
    await storage.maintain();
    // After the second stop, the WAL has no entry of the log.
    for (const _ of [1, 2]) {
      await storage.close(deadline(io));
      storage = await openStorage(io, SETTINGS, DIRECTORY);
      await storage.inspected;
    }
    await storage.close(deadline(io));
    await io.disk.removeFile(`${DIRECTORY}/checkpoint`, deadline(io));
    storage = await openStorage(io, SETTINGS, DIRECTORY);
    expect(storage.log(id(1).topicId, 0)).toMatchObject({ logStartOffset: end, logEndOffset: end, offlineReason: null });
  }
  await storage.close(deadline(io));
});
