/** Durability after a first start that was interrupted, or after the checkpoint was lost. */
import { expect, test } from "bun:test";
import { unpooled } from "../../lib/io/mod.ts";
import { Machine, Network, PageCacheDisk, World } from "../../lib/sim/mod.ts";
import { openStorage, startupRollback, type Storage } from "../../lib/storage/mod.ts";
import { OneMachine } from "../sim/one_machine.ts";
import { batch, DIRECTORY, id, logSettings, SETTINGS } from "./setup.ts";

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
