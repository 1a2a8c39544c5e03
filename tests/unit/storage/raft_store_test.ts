/** Raft's recovered state after a crash, for example when a snapshot from another node had replaced uncommitted entries. */
import { expect, test } from "bun:test";
import { createDeadlines, type Deadline } from "../../../lib/io/mod.ts";
import type { Entry, NodeId } from "../../../lib/raft/types.ts";
import { openStorage, type RaftStore } from "../../../lib/storage/mod.ts";
import { ManualTime } from "../../support/io/manual_time.ts";
import { changeByte, namesIn } from "../../support/files.ts";
import { faultyDisk } from "../../support/storage/faulty_disk.ts";
import { deadline, DIRECTORY, memory, SETTINGS, testIo } from "../../support/storage/setup.ts";

const entry = (index: number, term: number): Entry => ({ index, term, kind: "command", data: new Uint8Array([index, term]) });
const show = (entries: readonly Entry[]): string => entries.map(({ index, term }) => `${index}@${term}`).join(" ");

for (const checkpoint of [false, true]) {
  test(`a snapshot that conflicts with the log removes all later entries, also after a crash${checkpoint ? " and a checkpoint" : ""}`, async () => {
    const disk = memory();
    const meta = { index: 3, term: 2, voters: [1 as NodeId] };
    let faulty = faultyDisk(disk);
    const reopen = async () => {
      await faulty.kill();
      faulty = faultyDisk(disk);
      return await openStorage(testIo(faulty), SETTINGS, DIRECTORY);
    };
    let io = testIo(faulty);
    let storage = await openStorage(io, SETTINGS, DIRECTORY);
    await storage.raft.persist(
      { term: 1, votedFor: 1 as NodeId, commit: 0 },
      [1, 2, 3, 4, 5].map((index) => entry(index, 1)),
      deadline(io),
    );
    if (checkpoint) await storage.checkpoint();
    await storage.raft.saveSnapshot(meta, new Uint8Array([9]), deadline(io));

    for (let round = 0; round < 2; round++) {
      storage = await reopen();
      expect([show(storage.raft.recovered.entries), storage.raft.recovered.snapshot?.meta]).toEqual(["", meta]);
    }
    io = testIo(faulty);
    await storage.raft.persist({ term: 2, votedFor: null, commit: 3 }, [entry(4, 2), entry(5, 2)], deadline(io));
    for (let round = 0; round < 2; round++) {
      storage = await reopen();
      expect(show(storage.raft.recovered.entries)).toBe("4@2 5@2");
      if (checkpoint) await storage.checkpoint();
    }
    // A snapshot that matches the log keeps the later entries.
    await storage.raft.saveSnapshot({ ...meta, index: 4 }, new Uint8Array([10]), deadline(io));
    storage = await reopen();
    expect(show(storage.raft.recovered.entries)).toBe("5@2");
    await storage.close(deadline(io));
  });
}

test("a checkpoint saves only Raft's durable state, not writes in progress", async () => {
  const disk = memory();
  let isStuck = false;
  const faulty = faultyDisk(disk);
  const io = testIo({
    ...faulty,
    open: async (path, options, d) => {
      const file = await faulty.open(path, options, d);
      const write: typeof file.write = (...args) => isStuck && path.endsWith(".wal") ? new Promise(() => {}) : file.write(...args);
      return Object.assign(Object.create(file) as typeof file, { write });
    },
  });
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  await storage.raft.persist({ term: 1, votedFor: 1 as NodeId, commit: 0 }, [entry(1, 1), entry(2, 1)], deadline(io));
  isStuck = true;
  void storage.raft.persist({ term: 2, votedFor: null, commit: 1 }, [entry(2, 2), entry(3, 2)], { op: "test", at: Infinity });
  await storage.checkpoint();
  await faulty.kill();
  const again = await openStorage(testIo(faultyDisk(disk)), SETTINGS, DIRECTORY);
  expect([again.raft.recovered.hardState?.term, show(again.raft.recovered.entries)]).toEqual([1, "1@1 2@1"]);
});

test("raft.persist() reports a timeout as one of the disk", async () => {
  const faulty = faultyDisk(memory());
  const time = new ManualTime();
  const io = { ...testIo(faulty), clock: time.clock, deadlines: createDeadlines(time.clock, time.timers) };
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  await faulty.kill();
  const failure = storage.raft.persist(null, [entry(1, 1)], io.deadlines.in("test", 100)).catch((error: unknown) => error);
  time.advance(1000);
  expect(await failure).toMatchObject({ name: "DeadlineExceeded", isOnDisk: true });
});

/** Runs `change` between two checkpoints, and crashes in the second one after it has saved Raft's state. Returns the recovered entries. */
async function afterInterruptedCheckpoint(change: (raft: RaftStore, until: Deadline) => Promise<void>): Promise<string> {
  const disk = memory();
  const faulty = faultyDisk(disk);
  let isCrashing = false;
  const { promise: hasCrashed, resolve: crash } = Promise.withResolvers<void>();
  const rename: typeof disk.rename = (from, to, until) =>
    isCrashing && !to.includes("/raft/") ? new Promise(() => crash()) : faulty.rename(from, to, until);
  const io = testIo({ ...faulty, rename });
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  await storage.raft.persist({ term: 3, votedFor: null, commit: 1 }, [1, 2, 3].map((index) => entry(index, 1)), deadline(io));
  await storage.checkpoint();
  await storage.raft.persist(null, [entry(4, 1), entry(5, 1)], deadline(io));
  await change(storage.raft, deadline(io));
  isCrashing = true;
  void storage.checkpoint();
  await hasCrashed;
  await faulty.kill();
  const nextIo = testIo(disk);
  const next = await openStorage(nextIo, SETTINGS, DIRECTORY);
  const { entries } = next.raft.recovered;
  await next.close(deadline(nextIo));
  return show(entries);
}

test("after an interrupted checkpoint, the WAL may begin behind the end of a log that has become shorter", async () => {
  expect(await afterInterruptedCheckpoint((raft, until) => raft.persist(null, [entry(2, 2)], until))).toBe("1@1 2@2");
});

test.each([2, 3])("after an interrupted checkpoint, the WAL brings back no entry that snapshot %p has removed", async (index) => {
  const meta = { index, term: 2, voters: [1 as NodeId] };
  expect(await afterInterruptedCheckpoint((raft, until) => raft.saveSnapshot(meta, new Uint8Array([9]), until))).toBe("");
});

test("in a cluster, damage to the latest confirmed entry is not taken for a torn write", async () => {
  const disk = memory();
  const faulty = faultyDisk(disk);
  const io = testIo(faulty);
  const settings = { ...SETTINGS, isInCluster: true };
  const storage = await openStorage(io, settings, DIRECTORY);
  await storage.raft.persist(null, [{ ...entry(1, 1), data: new TextEncoder().encode("confirmed") }], deadline(io));
  await faulty.kill();
  const name = (await namesIn(disk, `${DIRECTORY}/wal`)).find((name) => name.endsWith(".wal"));
  await changeByte(disk, `${DIRECTORY}/wal/${name}`, (bytes) => bytes.indexOf("confirmed"));
  await expect(openStorage(testIo(faultyDisk(disk)), settings, DIRECTORY)).rejects.toThrow("valid data follows");
});
