/** The list of aborted transactions of a log: in memory, in the index files, and rebuilt from the segments (KIP-98). */
import { expect, test } from "bun:test";
import type { MemoryDisk } from "../../../lib/io/memory/mod.ts";
import { type NodeStorage, openStorage } from "../../../lib/storage/mod.ts";
import type { StorageSettings } from "../../../lib/storage/settings.ts";
import {
  append,
  batch,
  deadline,
  DIRECTORY,
  durable,
  id,
  logSettings,
  memory,
  SETTINGS,
  synced,
  type TestIo,
  testIo,
} from "../../support/storage/setup.ts";
import { TransactionalLog } from "./transactional_log.ts";

const LATER = { op: "test", at: Infinity };
const LOG = `${DIRECTORY}/topics/80000000000000000000000000000001/0`;

/** Opens the storage, and the log in it. */
async function opened(disk: MemoryDisk, changes: Partial<StorageSettings> = {}) {
  const io = testIo(disk);
  const storage = await openStorage(io, { ...SETTINGS, ...changes }, DIRECTORY);
  const settings = logSettings({ segmentBytes: 400, indexIntervalBytes: 100 });
  return { io, storage, log: new TransactionalLog(storage.log(id(1).topicId, 0) ?? storage.createLog(id(1), settings)) };
}

/** Writes transactions that overlap, in several segments. */
async function fill(log: TransactionalLog): Promise<void> {
  for (let round = 0; round < 4; round++) {
    for (const producerId of [1, 2]) log.write(producerId);
    log.end(2, round === 0);
    log.write(3);
    log.end(1, round === 2);
    log.end(3, false);
  }
  log.write(1);
  await durable(log.log);
}

/** The log of `fill` has 6 offsets in each round. */
const ALL = "1@0 3@3 1@6 2@7 3@9 2@13 3@15 1@18 2@19 3@21";

async function closed(io: TestIo, storage: NodeStorage): Promise<void> {
  await storage.close(deadline(io));
}

test("abortedTransactions() returns the transactions with records in a range, in the order of their first offsets", async () => {
  const { io, storage, log } = await opened(memory());
  await fill(log);
  expect(await log.aborted()).toBe(ALL);
  expect(await log.aborted(0, 1)).toBe("1@0");
  expect(await log.aborted(4, 5)).toBe("1@0 3@3");
  expect(await log.aborted(12, 19)).toBe("2@13 3@15 1@18");
  expect(await log.aborted(24, 25)).toBe("");
  await closed(io, storage);
});

test("abortedTransactions() returns the same after a power loss, a clean stop, and without a checkpoint or index files", async () => {
  for (const indexCacheBytes of [0, 1 << 20]) {
    const disk = memory();
    const first = await opened(disk, { indexCacheBytes });
    await fill(first.log);
    // The last transaction is only in the WAL, the others are also in the segments.
    await first.storage.checkpoint();
    first.log.write(2);
    first.log.end(2, false);
    await durable(first.log.log);
    disk.crash();
    const check = async (): Promise<void> => {
      const { io, storage, log } = await opened(disk, { indexCacheBytes });
      expect(await log.aborted()).toBe(`${ALL} 2@25`);
      await closed(io, storage);
    };
    await check();
    await check();
    await disk.removeFile(`${DIRECTORY}/checkpoint`, LATER);
    await check();
    const files = (await disk.list(LOG, LATER)).filter(({ name }) => name.endsWith(".txnindex"));
    expect(files.length).toBeGreaterThan(3);
    for (const [at, { name }] of files.entries()) {
      if (at % 2 === 0) await disk.removeFile(`${LOG}/${name}`, LATER);
      else {
        const file = await disk.open(`${LOG}/${name}`, { mode: "write" }, LATER);
        await file.write([new Uint8Array(1)], 33, LATER);
      }
    }
    await check();
  }
});

test("abortedTransactions() returns transactions that are only in memory, even if the index is rebuilt from the segment", async () => {
  const disk = memory();
  const { io, storage, log } = await opened(disk);
  log.log.configure(logSettings());
  const abort = async (count: number, producerId: number, log: TransactionalLog): Promise<void> => {
    for (let left = count; left > 0; left--) {
      log.write(producerId);
      log.end(producerId, false);
    }
    await durable(log.log);
  };
  await abort(200, 1, log);
  await closed(io, storage);
  const again = await opened(disk);
  again.log.log.configure(logSettings());
  await abort(1, 2, again.log);
  const file = await disk.open(`${LOG}/${"0".repeat(20)}.txnindex`, { mode: "write" }, LATER);
  await file.write([new Uint8Array([1])], 33, LATER);
  expect((await again.log.log.abortedTransactions(0, 402)).length).toBe(201);
  await closed(again.io, again.storage);
});

test("truncateTo() removes the aborted transactions whose marker it removes, and opens them again", async () => {
  const { io, storage, log } = await opened(memory());
  await fill(log);
  await storage.checkpoint();
  const markers = [4, 5, 10, 8, 11, 14, 17, 22, 20, 23];
  for (let end = 24; end >= 10; end--) {
    await log.log.truncateTo(end, LATER);
    expect(await log.aborted()).toBe(ALL.split(" ").filter((_, index) => markers[index]! < end).join(" "));
  }
  expect([log.log.isInTransaction(1, 1), log.log.isInTransaction(2, 2), log.log.isInTransaction(3, 1)]).toEqual([true, false, true]);
  expect(log.log.firstUnstableOffset).toBe(6);
  await closed(io, storage);
});

test("firstUnstableOffset considers markers that were durable but not committed before a restart", async () => {
  const disk = memory();
  const { io, storage, log } = await opened(disk);
  log.write(1);
  log.write(2);
  await durable(log.log);
  log.end(1, false);
  log.end(2, true);
  await synced(log.log);
  expect(log.log.firstUnstableOffset).toBe(0);
  await closed(io, storage);
  const again = await opened(disk);
  expect(again.log.log.firstUnstableOffset).toBe(0);
  again.log.log.advanceHighWatermark(3);
  expect(again.log.log.firstUnstableOffset).toBe(1);
  again.log.log.advanceHighWatermark(4);
  expect(again.log.log.firstUnstableOffset).toBe(4);
  await closed(again.io, again.storage);
});

test("truncateTo() below the log start forgets open transactions, whose markers this log may never get", async () => {
  const { io, storage, log } = await opened(memory());
  for (let count = 0; count < 9; count++) log.write(1);
  await durable(log.log);
  await log.log.advanceLogStart(8, LATER);
  await log.log.truncateTo(4, LATER);
  expect(log.log.isInTransaction(1, 0)).toBe(false);
  await closed(io, storage);
});

test("firstUnstableOffset is the log end after a restart if all transactions ended before the log start", async () => {
  const disk = memory();
  const { storage, log } = await opened(disk);
  log.write(1);
  log.end(1, true);
  await synced(log.log);
  // This checkpoint has a high watermark of 0.
  await storage.checkpoint();
  log.log.advanceHighWatermark(2);
  await log.log.advanceLogStart(2, LATER);
  append(log.log, batch("not in a transaction"));
  await synced(log.log);
  disk.crash();
  const again = await opened(disk);
  expect(again.log.log.firstUnstableOffset).toBe(3);
  await closed(again.io, again.storage);
});

test("truncateTo() opens no transaction again whose marker was deleted with the oldest segments", async () => {
  const { io, storage, log } = await opened(memory());
  log.write(1);
  await durable(log.log);
  log.end(1, true);
  for (let count = 0; count < 8; count++) append(log.log, batch("r".repeat(200)));
  await synced(log.log);
  log.log.advanceHighWatermark(8);
  await log.log.advanceLogStart(8, LATER);
  await log.log.truncateTo(9, LATER);
  expect([log.log.firstUnstableOffset, log.log.isInTransaction(1, 0)]).toEqual([9, false]);
  await closed(io, storage);
});
