/** The amount of WAL that recovery replays is limited, even if the process is killed repeatedly. */
import { expect, test } from "bun:test";
import { unpooled } from "../../../lib/io/mod.ts";
import { Machine, Network, PageCacheDisk, World } from "../../../lib/sim/mod.ts";
import { type NodeStorage, openStorage, type StorageSettings } from "../../../lib/storage/mod.ts";
import { batch, DIRECTORY, id, logSettings, SETTINGS } from "../../support/storage/setup.ts";

const KIB = 1024;

/** Starts the node `lives` times, lets each process append for `livesMs` and kills it. Returns the replayed bytes of each start. */
function killAgainAndAgain(settings: Partial<StorageSettings>, lives: number, livesMs: number, slowDisk = 1): number[] {
  const world = new World(1);
  const machine = new Machine(world, "node1", new PageCacheDisk(world, "node1"), new Network(world));
  const replayed: number[] = [];
  let end = 0;
  for (let life = 0; life < lives; life++) {
    let storage: NodeStorage | null = null;
    openStorage(machine.start(), { ...SETTINGS, checkpointMs: 60_000, ...settings }, DIRECTORY).then((opened) => storage = opened);
    if (slowDisk > 1) machine.disk.apply({ kind: "diskSlow", at: 0, node: 1, factor: slowDisk, forMs: 60_000 });
    world.run(world.now + 60_000, () => storage !== null);
    expect([life, world.violation, storage === null]).toEqual([life, null, false]);
    replayed.push(storage!.replayedBytes);
    const log = storage!.createLog(id(1), logSettings());
    expect([life, log.logEndOffset >= end]).toEqual([life, true]);
    const until = world.now + livesMs;
    while (world.now < until) {
      for (let count = 0; count < 8; count++) log.append(batch("x".repeat(KIB)), unpooled, 0, 1000);
      world.run(until, () => log.durableEndOffset === log.logEndOffset);
    }
    end = log.durableEndOffset;
    machine.end("process");
  }
  return replayed;
}

test("repeated kills shortly after the start do not increase the replayed bytes", () => {
  const replayed = killAgainAndAgain({ checkpointWalBytes: 128 * KIB, recoveryWalBytesMax: 1 << 30 }, 60, 20);
  expect(Math.max(...replayed)).toBeGreaterThan(32 * KIB);
  expect(Math.max(...replayed)).toBeLessThan(512 * KIB);
});

test("appends wait at a limit if the node is always killed before its checkpoint completes", () => {
  const replayed = killAgainAndAgain({ checkpointWalBytes: 16 * KIB, recoveryWalBytesMax: 128 * KIB, queueBytesMax: 16 * KIB }, 60, 5, 500);
  expect(Math.max(...replayed)).toBeGreaterThan(32 * KIB);
  expect(Math.max(...replayed)).toBeLessThan(192 * KIB);
});

test("many small appends reach that limit earlier, because each of them takes time to replay", () => {
  const settings = { checkpointWalBytes: 16 * KIB, recoveryWalBytesMax: 128 * KIB, replayAppendBytes: 8 * KIB, queueBytesMax: 16 * KIB };
  const replayed = killAgainAndAgain(settings, 60, 5, 500);
  expect(Math.max(...replayed)).toBeGreaterThan(8 * KIB);
  expect(Math.max(...replayed)).toBeLessThan(48 * KIB);
});

test("after a start with too much WAL, appends wait for the checkpoint; the start itself waits only if there is far too much", () => {
  const world = new World(1);
  const machine = new Machine(world, "node1", new PageCacheDisk(world, "node1"), new Network(world));
  /** Starts without background work, appends a record and returns the replayed bytes and whether the record became durable. */
  const start = (recoveryWalBytesMax: number): { readonly storage: NodeStorage; readonly isDurable: boolean } => {
    let storage: NodeStorage | null = null;
    const settings = { ...SETTINGS, checkpointWalBytes: 1 << 30, recoveryMemoryBytes: 1 << 30, recoveryWalBytesMax };
    openStorage(machine.start(), settings, DIRECTORY, false).then((opened) => storage = opened);
    world.run(world.now + 60_000, () => storage !== null);
    const log = storage!.createLog(id(1), logSettings());
    log.append(batch("x".repeat(100 * KIB)), unpooled, 0, 1000);
    world.run(world.now + 1000);
    return { storage: storage!, isDurable: log.durableEndOffset === log.logEndOffset };
  };
  expect(start(1 << 30).isDurable).toBe(true);
  machine.end("process");
  const { replayedBytes } = start(1 << 30).storage;
  machine.end("process");
  const isWaiting = start(replayedBytes * 1.9);
  expect([isWaiting.storage.replayedBytes > replayedBytes * 1.9, isWaiting.isDurable]).toEqual([true, false]);
  isWaiting.storage.beginBackgroundWork();
  world.run(world.now + 1000);
  expect(isWaiting.storage.log(id(1).topicId, 0)!.durableEndOffset).toBe(3);
  machine.end("process");
  expect(start(10 * KIB).isDurable).toBe(true);
  expect(world.violation).toBe(null);
});
