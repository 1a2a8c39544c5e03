/** Tests of storage through its public interface: opening a data directory, restarts, lost files, disk errors and a full disk. */
import { expect, test } from "bun:test";
import { DeadlineExceeded, type Disk, type DiskFile, IoFailed, nextTurn } from "../../../lib/io/mod.ts";
import type { Entry, NodeId } from "../../../lib/raft/types.ts";
import {
  DataDirectoryRefused,
  DiskFull,
  type NodeStorage,
  openStorage,
  StorageFailed,
  type StorageHealth,
} from "../../../lib/storage/mod.ts";
import type { Uuid } from "../../../lib/protocol/mod.ts";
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

const LATER = { op: "test", at: Infinity };
const SMALL = logSettings({ segmentBytes: 1500, indexIntervalBytes: 100, fileDeleteDelayMs: 0 });

test("openStorage() rejects a directory that is in use, belongs to another node or cluster, or contains other files", async () => {
  const disk = memory();
  const io = testIo(disk);
  const storage = await openStorage(io, { ...SETTINGS, clusterId: "one" as Uuid }, DIRECTORY);
  await expect(openStorage(io, SETTINGS, DIRECTORY)).rejects.toThrow(/another node is using it\. Stop that node/);
  await storage.close(deadline(io));
  await expect(openStorage(io, { ...SETTINGS, nodeId: 2 }, DIRECTORY)).rejects.toThrow(/belongs to node 1, this is node 2\. Start with/);
  await expect(openStorage(io, { ...SETTINGS, clusterId: "two" as Uuid }, DIRECTORY)).rejects.toThrow(/belongs to cluster "one"/);
  const again = await openStorage(io, SETTINGS, DIRECTORY);
  await again.close(deadline(io));
  await disk.makeDirectory("/other/photos", LATER);
  await expect(openStorage(io, SETTINGS, "/other")).rejects.toThrow(DataDirectoryRefused);
});

test("storage.setClusterId() uses its own deadline, because the other nodes may start long after the directory was opened", async () => {
  const disk = memory();
  const storage = await openStorage(testIo(disk), { ...SETTINGS, voters: [1, 2, 3] }, DIRECTORY, false);
  const rename = disk.rename.bind(disk);
  const deadlines: unknown[] = [];
  disk.rename = (from, to, used) => {
    deadlines.push(used);
    return rename(from, to, used);
  };
  await storage.setClusterId("one" as Uuid, LATER);
  expect(deadlines).toEqual([LATER]);
  await storage.close(LATER);
});

test("openStorage() rejects the data of other voters", async () => {
  const io = testIo(memory());
  const open = (directory: string, voters: readonly number[]) => openStorage(io, { ...SETTINGS, voters }, directory);
  const use = async (directory: string, voters: readonly number[]) => {
    const storage = await open(directory, voters);
    await storage.setClusterId("one" as Uuid, deadline(io));
    await storage.close(deadline(io));
  };
  await use("/single", [1]);
  await expect(open("/single", [1, 2, 3])).rejects.toThrow(
    /data of a single node, and this node is part of a cluster .* "--peer-listen" instead/,
  );
  await use("/cluster", [1, 2, 3]);
  await expect(open("/cluster", [1])).rejects.toThrow(/a cluster of the nodes 1, 2, 3, and this node is a single node\. Set .*--voters/);
  await expect(open("/cluster", [1, 2, 4])).rejects.toThrow(DataDirectoryRefused);
  await use("/cluster", [3, 1, 2]);
  // A node that has never reached a cluster may start with a corrected list.
  await (await open("/new", [1, 2, 4])).close(deadline(io));
  await use("/new", [1, 2, 3]);
});

test("Storage.createLog() creates no directories before the first append", async () => {
  const disk = memory();
  const io = testIo(disk);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  for (let n = 0; n < 250; n++) for (let partition = 0; partition < 4; partition++) storage.createLog(id(n, partition), SMALL);
  await storage.close(deadline(io));
  expect(await disk.list(`${DIRECTORY}/topics`, LATER)).toEqual([]);
});

test("Storage keeps the records of 1,000 partitions after a clean restart and after a kill", async () => {
  const disk = memory();
  for (let round = 0; round < 3; round++) {
    const faulty = faultyDisk(disk);
    const io = testIo(faulty);
    const storage = await openStorage(io, { ...SETTINGS, openFilesMax: 50, tailBytesMax: 40_000 }, DIRECTORY);
    const logs = Array.from({ length: 1000 }, (_, n) => storage.createLog(id(n % 250, Math.floor(n / 250)), SMALL));
    expect(logs.map(({ logEndOffset }) => logEndOffset)).toEqual(logs.map(() => round));
    for (const log of logs) append(log, batch(`round ${round}`));
    await Promise.all(logs.map((log) => durable(log)));
    if (round === 0) await storage.close(deadline(io));
    else {
      if (round === 1) await storage.checkpoint();
      await faulty.kill();
    }
  }
});

test("Storage rebuilds missing or damaged indexes and checkpoints", async () => {
  const disk = memory();
  const io = testIo(disk);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), SMALL);
  for (let i = 0; i < 30; i++) append(log, batch(`value ${i}`, { producerId: 3, producerEpoch: 0, baseSequence: i }), 1 + (i >> 4));
  await durable(log);
  const whole = await readAll(io, log);
  await storage.close(deadline(io));
  const directory = `${DIRECTORY}/topics/80000000000000000000000000000001/0`;
  const indexes = (await disk.list(directory, LATER)).filter(({ name }) => name.endsWith("index"));
  expect(indexes.length).toBeGreaterThan(1);
  const damage: (() => Promise<void>)[] = [
    async () => await disk.removeFile(`${directory}/${indexes[0]!.name}`, LATER),
    async () => await overwrite(disk, `${directory}/${indexes[0]!.name}`, new Uint8Array(400).fill(0xff)),
    async () => await overwrite(disk, `${directory}/${indexes[1]!.name}`, new Uint8Array(3)),
    async () => await disk.removeFile(`${DIRECTORY}/checkpoint`, LATER),
    async () => await overwrite(disk, `${DIRECTORY}/checkpoint`, new Uint8Array(100)),
  ];
  for (const harm of damage) {
    await harm();
    const again = await openStorage(io, SETTINGS, DIRECTORY);
    const found = again.log(id(1).topicId, 0)!;
    expect(Buffer.compare(await readAll(io, found, 100), whole)).toBe(0);
    for (let offset = 0; offset < 30; offset++) {
      const read = await found.read(offset, 30, 1, true, LATER);
      expect(new DataView(read.chunks[0]!.buffer, read.chunks[0]!.byteOffset).getBigInt64(0)).toBe(BigInt(offset));
      read.bufferRef.release();
    }
    expect([found.epochAt(15), found.epochAt(16)]).toEqual([1, 2]);
    expect(found.checkSequence(batch("", { producerId: 3, producerEpoch: 0, baseSequence: 29 })).kind).toBe("duplicate");
    await again.close(deadline(io));
  }
});

test("Storage takes a partition with a missing or short segment offline, and serves the others", async () => {
  for (const harm of ["middle", "last", "short"]) {
    const disk = memory();
    const io = testIo(disk);
    const storage = await openStorage(io, SETTINGS, DIRECTORY);
    const [bad, good] = [storage.createLog(id(1), SMALL), storage.createLog(id(2), SMALL)];
    for (let i = 0; i < 40; i++) {
      append(bad, batch(`value ${i}`));
      append(good, batch(`value ${i}`));
    }
    await durable(good);
    await storage.close(deadline(io));
    const directory = `${DIRECTORY}/topics/80000000000000000000000000000001/0`;
    const segments = (await disk.list(directory, LATER)).filter(({ name }) => name.endsWith(".log"));
    expect(segments.length).toBeGreaterThan(2);
    if (harm === "short") await overwrite(disk, `${directory}/${segments.at(-1)!.name}`, new Uint8Array(10));
    else await disk.removeFile(`${directory}/${segments.at(harm === "middle" ? 1 : -1)!.name}`, LATER);
    const again = await openStorage(io, SETTINGS, DIRECTORY);
    await again.inspected;
    expect(again.log(id(1).topicId, 0)!.offlineReason).toMatch(/missing|bytes/);
    expect(() => append(again.log(id(1).topicId, 0)!, batch("no"))).toThrow(/offline/);
    const served = again.log(id(2).topicId, 0)!;
    expect(served.offlineReason).toBeNull();
    expect((await readAll(io, served)).length).toBe(40 * batch("value 10").length - 10);
    await again.close(deadline(io));
  }
});

test("Storage.deleteLog() removes all records, and a new log with the same id starts empty", async () => {
  const disk = memory();
  const faulty = faultyDisk(disk);
  let io = testIo(faulty);
  let storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), SMALL);
  for (let i = 0; i < 30; i++) append(log, batch("old"));
  await durable(log);
  await storage.checkpoint();
  await storage.deleteLog(id(1), deadline(io));
  expect(storage.log(id(1).topicId, 0)).toBeNull();
  expect(() => append(log, batch("late"))).toThrow();
  const fresh = storage.createLog(id(1), SMALL);
  append(fresh, batch("new"));
  await durable(fresh);
  await faulty.kill();
  io = testIo(disk);
  storage = await openStorage(io, SETTINGS, DIRECTORY);
  expect(storage.log(id(1).topicId, 0)!.logEndOffset).toBe(1);
  await storage.close(deadline(io));
});

test("RaftStore keeps hard state, entries and snapshot through checkpoints and kills", async () => {
  const disk = memory();
  const entry = (index: number, term = 1): Entry => ({ index, term, kind: "command", data: new Uint8Array([index, term]) });
  let faulty = faultyDisk(disk);
  let io = testIo(faulty);
  let storage = await openStorage(io, SETTINGS, DIRECTORY);
  await storage.raft.persist({ term: 1, votedFor: 1 as NodeId, commit: 0 }, [entry(1), entry(2), entry(3)], deadline(io));
  await storage.checkpoint();
  // These entries replace the conflicting ones from index 2 on.
  await storage.raft.persist({ term: 2, votedFor: null, commit: 2 }, [entry(2, 2), entry(3, 2), entry(4, 2)], deadline(io));
  await storage.raft.persist(null, [entry(4, 3)], deadline(io));
  await faulty.kill();
  for (let round = 0; round < 2; round++) {
    faulty = faultyDisk(disk);
    io = testIo(faulty);
    storage = await openStorage(io, SETTINGS, DIRECTORY);
    expect(storage.raft.recovered).toEqual({
      hardState: { term: 2, votedFor: null, commit: 2 },
      entries: [entry(1), entry(2, 2), entry(3, 2), entry(4, 3)],
      snapshot: null,
    });
    await faulty.kill();
  }
  io = testIo(disk);
  storage = await openStorage(io, SETTINGS, DIRECTORY);
  const meta = { index: 3, term: 2, voters: [1 as NodeId] };
  await storage.raft.saveSnapshot(meta, new Uint8Array([9, 9]), deadline(io));
  await storage.close(deadline(io));
  storage = await openStorage(io, SETTINGS, DIRECTORY);
  expect(storage.raft.recovered.entries).toEqual([entry(4, 3)]);
  expect(storage.raft.recovered.snapshot).toEqual({ meta, data: new Uint8Array([9, 9]) });
  await storage.close(deadline(io));
});

test("a failed sync stops the WAL: pending appends fail, nothing is synced again, and acknowledged records survive", async () => {
  const disk = memory();
  let broken = false;
  let syncsAfter = 0;
  const io = testIo(withSync(disk, async (sync) => {
    if (broken) {
      syncsAfter++;
      throw new IoFailed("sync", "wal", "EIO");
    }
    await sync();
  }));
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const healths: StorageHealth[] = [];
  storage.onHealth((health) => healths.push(health));
  const log = storage.createLog(id(1), SMALL);
  append(log, batch("kept"));
  await durable(log);
  broken = true;
  append(log, batch("unknown"));
  await expect(durable(log)).rejects.toThrow(StorageFailed);
  expect(() => append(log, batch("refused"))).toThrow(StorageFailed);
  expect(io.fatals.length).toBe(1);
  expect(healths.at(-1)?.state).toBe("failed");
  expect(syncsAfter).toBe(1);
  await expect(storage.raft.persist(null, [{ index: 1, term: 1, kind: "noop", data: new Uint8Array() }], deadline(io))).rejects.toThrow(
    StorageFailed,
  );
  await storage.close(deadline(io));
  const again = await openStorage(testIo(disk), SETTINGS, DIRECTORY);
  expect(again.log(id(1).topicId, 0)!.logEndOffset).toBeGreaterThanOrEqual(1);
  await again.close(deadline(io));
});

test("a start fails with the disk's error if a segment cannot be written during recovery", async () => {
  const disk = memory();
  const before = await openStorage(testIo(disk), SETTINGS, DIRECTORY);
  const log = before.createLog(id(1), SMALL);
  for (let round = 0; round < 20; round++) {
    append(log, batch(`record ${round}`));
    await durable(log);
  }
  disk.crash();
  const settings = { ...SETTINGS, tailBytesMax: 200, tailBytesLimit: 400 };
  const refusing = testIo({
    ...bound(disk),
    open: async (path, options, d) => {
      const file = await disk.open(path, options, d);
      return path.endsWith(".log") ? handle(file, { write: () => Promise.reject(new IoFailed("write", path, "EIO")) }) : file;
    },
  });
  await expect(openStorage(refusing, settings, DIRECTORY)).rejects.toThrow(/Cannot write .*EIO/);
  disk.crash();
  const after = await openStorage(testIo(disk), settings, DIRECTORY);
  expect(after.log(id(1).topicId, 0)!.logEndOffset).toBe(20);
  await after.close(deadline(testIo(disk)));
});

test("a sync that hangs first changes the health to stalled, and then stops the WAL", async () => {
  const disk = memory();
  let hang = false;
  const io = testIo(
    withSync(disk, (sync, { op, at }) => hang ? io.deadlines.guard({ op, at }, "wal", new Promise<void>(() => {})) : sync()),
  );
  const storage = await openStorage(io, { ...SETTINGS, syncStalledMs: 20, syncFatalMs: 60 }, DIRECTORY);
  const states: string[] = [];
  const stalled = new Promise<void>((resolve) =>
    storage.onHealth(({ state }) => {
      states.push(state);
      if (state === "stalled") resolve();
    })
  );
  const log = storage.createLog(id(1), SMALL);
  hang = true;
  append(log, batch("never"));
  const outcome = durable(log).catch((error: unknown) => error);
  await stalled;
  expect(storage.health.state).toBe("stalled");
  expect(await outcome).toBeInstanceOf(StorageFailed);
  expect(states).toEqual(["stalled", "failed"]);
  expect(io.fatals[0]).toContain("outcome unknown");
  expect(DeadlineExceeded).toBeDefined();
});

test("a full disk rejects producers but not internal records and reads, and recovers automatically", async () => {
  const disk = memory();
  let freeBytes = 1e9;
  const io = testIo({ ...bound(disk), space: async () => ({ totalBytes: 1e9, freeBytes }) });
  const storage = await openStorage(io, { ...SETTINGS, minFreeBytes: 1e6 }, DIRECTORY);
  const log = storage.createLog(id(1), SMALL);
  append(log, batch("before"));
  await durable(log);
  freeBytes = 10;
  const changes: string[] = [];
  const recovered = new Promise<void>((resolve) =>
    storage.onHealth(({ state }) => {
      changes.push(state);
      if (state === "ok") resolve();
    })
  );
  // Enough bytes to trigger a check of the free space.
  log.append(batch("x".repeat(17 * 1024 * 1024)), { retain() {}, release() {} }, 0, 0);
  await durable(log);
  await nextTurn(io);
  expect(() => append(log, batch("refused"))).toThrow(DiskFull);
  log.append(batch("internal"), { retain() {}, release() {} }, 0, 0, true);
  await durable(log);
  expect((await log.read(0, 1, 1000, true, LATER)).byteLength).toBeGreaterThan(0);
  freeBytes = 1e9;
  await recovered;
  append(log, batch("after"));
  await durable(log);
  expect(changes[0]).toBe("full");
  await storage.close(deadline(io));
});

test("while the disk is full, the files of deleted logs are removed without delay", async () => {
  const disk = memory();
  let freeBytes = 1e9;
  const io = testIo({ ...bound(disk), space: async () => ({ totalBytes: 1e9, freeBytes }) });
  const storage = await openStorage(io, { ...SETTINGS, minFreeBytes: 1e6 }, DIRECTORY);
  const full = new Promise<void>((resolve) => storage.onHealth(() => resolve()));
  const logs = [1, 2, 3].map((topic) => storage.createLog(id(topic), logSettings({ fileDeleteDelayMs: 3_600_000 })));
  for (const log of logs) {
    append(log, batch("deleted"));
    await durable(log);
  }
  await storage.checkpoint();
  const topics = async () => (await disk.list(`${DIRECTORY}/topics`, LATER)).length;
  await storage.deleteLog(logs[0]!, deadline(io));
  expect(await topics()).toBe(3);
  freeBytes = 10;
  // Enough bytes to trigger a check of the free space.
  logs[2]!.append(batch("x".repeat(17 * 1024 * 1024)), { retain() {}, release() {} }, 0, 0);
  await full;
  await storage.deleteLog(logs[1]!, deadline(io));
  while (await topics() > 1) await nextTurn(io);
  freeBytes = 1e9;
  await storage.close(deadline(io));
});

test("a WAL write that fails because the disk is full is retried once there is space", async () => {
  const disk = memory();
  let full = false;
  const wrapped = bound(disk);
  const io = testIo({
    ...wrapped,
    open: async (path, options, d) => {
      const file = await disk.open(path, options, d);
      return handle(file, {
        write: (chunks, offset, later) =>
          full && path.endsWith(".wal") ? Promise.reject(new IoFailed("write", path, "ENOSPC")) : file.write(chunks, offset, later),
      });
    },
  });
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), SMALL);
  full = true;
  append(log, batch("patient"));
  const acknowledged = durable(log);
  await new Promise<void>((resolve) => storage.onHealth(({ state }) => state === "full" && resolve()));
  expect(log.durableEndOffset).toBe(0);
  full = false;
  await acknowledged;
  expect(io.fatals).toEqual([]);
  await storage.close(deadline(io));
});

test("the node stops if syncing the WAL directory fails for lack of space: a failed sync is never retried", async () => {
  const disk = memory();
  let full = false;
  let syncs = 0;
  const io = testIo({
    ...bound(disk),
    async syncDirectory(path, d) {
      if (!full || !path.endsWith("/wal")) return await disk.syncDirectory(path, d);
      syncs++;
      throw new IoFailed("sync directory", path, "ENOSPC");
    },
  });
  // Each group commit starts a new WAL file.
  const storage = await openStorage(io, { ...SETTINGS, walFileBytes: 1, walPreallocate: false }, DIRECTORY);
  const log = storage.createLog(id(1), SMALL);
  append(log, batch("before"));
  await durable(log);
  full = true;
  append(log, batch("unknown"));
  await expect(durable(log)).rejects.toThrow(/Cannot sync directory .*ENOSPC/);
  expect(syncs).toBe(1);
  expect(io.fatals).toEqual([expect.stringMatching(/Cannot sync directory .*ENOSPC/)]);
});

test("the node stops if syncing a segment fails for lack of space: a failed sync is never retried", async () => {
  const disk = memory();
  let syncs = 0;
  const io = testIo({
    ...bound(disk),
    open: async (path, options, d) => {
      const file = await disk.open(path, options, d);
      return handle(file, {
        async sync(later) {
          if (!path.endsWith(".log")) return await file.sync(later);
          syncs++;
          throw new IoFailed("sync", path, "ENOSPC");
        },
      });
    },
  });
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), SMALL);
  append(log, batch("only in the WAL"));
  await durable(log);
  await (storage as NodeStorage).checkpoint();
  await (storage as NodeStorage).checkpoint();
  expect(syncs).toBe(1);
  expect(io.fatals).toEqual([expect.stringMatching(/Cannot sync .*ENOSPC/)]);
});

test("the commit in progress fails if a background task stops the node", async () => {
  const disk = memory();
  let isBroken = false;
  const io = testIo({
    ...bound(disk),
    open: async (path, options, d) => {
      if (isBroken && path.endsWith(".log")) throw new IoFailed("open", path, "EIO");
      const file = await disk.open(path, options, d);
      return handle(file, {
        async sync(later) {
          if (isBroken) await storage.checkpoint();
          await file.sync(later);
        },
      });
    },
  });
  const storage: NodeStorage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), SMALL);
  append(log, batch("before"));
  await durable(log);
  isBroken = true;
  append(log, batch("unknown"));
  await expect(durable(log)).rejects.toThrow(StorageFailed);
  expect(io.fatals).toEqual([expect.stringMatching(/EIO/)]);
});

test("advanceLogStart() deletes old segments although the full disk has no space for the newest records", async () => {
  const disk = memory();
  let isFull = false;
  const io = testIo({
    ...bound(disk),
    open: async (path, options, d) => {
      const file = await disk.open(path, options, d);
      return handle(file, {
        // The WAL still has space, because its files are preallocated.
        write: (chunks, offset, later) =>
          isFull && path.endsWith(".log") ? Promise.reject(new IoFailed("write", path, "ENOSPC")) : file.write(chunks, offset, later),
      });
    },
  });
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), logSettings({ segmentBytes: 1 }));
  for (let count = 0; count < 3; count++) append(log, batch("old"));
  await durable(log);
  await storage.checkpoint();
  isFull = true;
  append(log, batch("only in the WAL"));
  await durable(log);
  await log.advanceLogStart(2, LATER);
  expect(log.segments.map(({ base }) => base)).toEqual([2, 3]);
  isFull = false;
  await storage.close(deadline(io));
});

test("the commit queue has a limit, signals backpressure, and reserves space for internal records", async () => {
  const io = testIo(memory());
  const storage = await openStorage(io, { ...SETTINGS, queueBytesMax: 10_000, queueBytesReserved: 2000, commitBytesMax: 3000 }, DIRECTORY);
  const log = storage.createLog(id(1), logSettings());
  const signals: boolean[] = [];
  storage.backpressure.onChange((paused) => signals.push(paused));
  const kilo = batch("k".repeat(900));
  let accepted = 0;
  expect(() => {
    for (; accepted < 100; accepted++) append(log, kilo.slice());
  }).toThrow(/Cannot accept more/);
  expect(accepted).toBe(Math.floor(10_000 / kilo.length));
  expect(log.append(kilo.slice(), { retain() {}, release() {} }, 0, 0, true).baseOffset).toBe(accepted);
  await durable(log);
  expect(log.durableEndOffset).toBe(accepted + 1);
  expect(signals).toEqual([true, false]);
  await storage.close(deadline(io));
});

async function overwrite(disk: Disk, path: string, bytes: Uint8Array): Promise<void> {
  const file = await disk.open(path, { mode: "create" }, LATER);
  await file.truncate(0, LATER);
  await file.write([bytes], 0, LATER);
  await file.close(LATER);
}

function bound(disk: Disk): Disk {
  return {
    open: (...args) => disk.open(...args),
    list: (...args) => disk.list(...args),
    makeDirectory: (...args) => disk.makeDirectory(...args),
    rename: (...args) => disk.rename(...args),
    removeFile: (...args) => disk.removeFile(...args),
    removeDirectory: (...args) => disk.removeDirectory(...args),
    syncDirectory: (...args) => disk.syncDirectory(...args),
    space: (...args) => disk.space(...args),
    lock: (...args) => disk.lock(...args),
  };
}

function handle(file: DiskFile, changes: Partial<DiskFile>): DiskFile {
  return {
    path: file.path,
    write: (...args) => file.write(...args),
    sync: (...args) => file.sync(...args),
    read: (...args) => file.read(...args),
    size: (...args) => file.size(...args),
    truncate: (...args) => file.truncate(...args),
    close: (...args) => file.close(...args),
    ...changes,
  };
}

function withSync(
  disk: Disk,
  sync: (real: () => Promise<void>, deadline: { readonly op: string; readonly at: number }) => Promise<void>,
): Disk {
  return {
    ...bound(disk),
    open: async (path, options, d) => {
      const file = await disk.open(path, options, d);
      return handle(file, { sync: (later) => path.endsWith(".wal") ? sync(() => file.sync(later), later) : file.sync(later) });
    },
  };
}

test("a disk that hangs while appends wait for segment writes changes the health to stalled", async () => {
  let responds = Promise.resolve();
  const io = testIo(guardedDisk(memory(), { change: (work) => responds.then(work), read: (work) => work() }));
  // Without background work, no segment is written. So the first record fills the memory.
  const storage = await openStorage(io, { ...SETTINGS, syncStalledMs: 20, tailBytesMax: 1, tailBytesLimit: 1 }, DIRECTORY);
  const log = storage.createLog(id(1), SMALL);
  append(log, batch("fills the memory"));
  await durable(log);
  const { promise, resolve: resume } = Promise.withResolvers<void>();
  responds = promise;
  append(log, batch("waits"));
  const health = (wanted: string) => new Promise<void>((resolve) => storage.onHealth(({ state }) => state === wanted && resolve()));
  await health("stalled");
  resume();
  await health("ok");
  expect(log.durableEndOffset).toBe(1);
  storage.beginBackgroundWork();
  await durable(log);
  await storage.close(LATER);
});
