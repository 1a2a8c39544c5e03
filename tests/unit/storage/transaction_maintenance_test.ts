/** Compaction and retention of logs with transactions (KIP-98, KIP-534). */
import { expect, test } from "bun:test";
import { decodeBatch, forEachBatch, isControl, readBatchHeader } from "../../../lib/protocol/records/mod.ts";
import { type LogSettings, type NodeStorage, openStorage } from "../../../lib/storage/mod.ts";
import {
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
import { TransactionalLog } from "./transactional_log.ts";

const HOUR = 3_600_000;
const LATER = { op: "test", at: Infinity };
const COMPACTED = { cleanupPolicy: { delete: false, compact: true }, minCleanableDirtyRatio: 0, deleteRetentionMs: HOUR };

async function opened(changes: Partial<LogSettings>, disk = memory()) {
  const io = testIo(disk);
  const storage = await openStorage(io, { ...SETTINGS, producerIdExpirationMs: 1000 * HOUR }, DIRECTORY);
  const settings = logSettings({ segmentBytes: 400, fileDeleteDelayMs: 0, ...changes });
  const log = new TransactionalLog(storage.log(id(1).topicId, 0) ?? storage.createLog(id(1), settings));
  log.log.configure(settings);
  return { io, storage, log, disk };
}

/** Describes the batches of a log: `key=value` for each record, `marker` for each transaction marker, and `-` for each batch without records. */
async function contentOf(io: TestIo, { log }: TransactionalLog): Promise<string> {
  const bytes = await readAll(io, log);
  const found: string[] = [];
  forEachBatch(bytes, (at) => {
    const records = decodeBatch(bytes, at, 1 << 20);
    if (records.length === 0) found.push("-");
    else if (isControl(readBatchHeader(bytes, at))) found.push("marker");
    else for (const { key, value } of records) found.push(`${new TextDecoder().decode(key!)}=${new TextDecoder().decode(value!)}`);
  });
  return found.join(" ");
}

/** Compacts everything that was appended so far. */
async function compact(io: TestIo, storage: NodeStorage, log: TransactionalLog): Promise<void> {
  await durable(log.log);
  io.clock.pass(8 * 24 * HOUR);
  await storage.maintain();
}

test("compaction removes records of aborted transactions, and keeps the latest committed value of each key", async () => {
  const { io, storage, log } = await opened({ ...COMPACTED, deleteRetentionMs: 1000 * HOUR });
  log.write(1, { key: "a", value: "old" });
  log.write(1, { key: "a", value: "committed" });
  log.end(1, true);
  log.write(2, { key: "a", value: "aborted" });
  log.write(3, { key: "b", value: "committed" });
  log.end(2, false);
  log.end(3, true);
  await compact(io, storage, log);
  expect(await contentOf(io, log)).toBe("a=committed marker b=committed marker marker");
  expect(await log.aborted()).toBe("2@3");
  await storage.close(deadline(io));
});

test("compaction removes a marker after delete.retention.ms, but not before all records of its transaction are gone", async () => {
  const { io, storage, log, disk } = await opened(COMPACTED);
  log.write(1, { key: "a" });
  log.write(2, { key: "b" });
  log.end(1, true);
  log.end(2, false);
  await compact(io, storage, log);
  expect(await contentOf(io, log)).toBe("a=value marker marker");
  log.write(3, { key: "a", value: "new" });
  log.end(3, true);
  // Removes the marker of producer 2. Its batch stays, because it has the latest epoch of the producer.
  await compact(io, storage, log);
  expect(await contentOf(io, log)).toBe("marker - a=new marker");
  expect(await log.aborted()).toBe("");
  log.write(4, { key: "c" });
  log.end(4, true);
  await compact(io, storage, log);
  expect(await contentOf(io, log)).toBe("- - a=new marker c=value marker");
  await storage.close(deadline(io));
  await disk.removeFile(`${DIRECTORY}/checkpoint`, LATER);
  const again = await opened(COMPACTED, disk);
  expect(again.log.log.producers().map(({ producerEpoch, currentTxnStartOffset }) => [producerEpoch, currentTxnStartOffset])).toEqual(
    Array.from({ length: 4 }, () => [1, -1]),
  );
  await again.storage.close(deadline(again.io));
});

/** Writes two committed transactions, with an open one between them. Returns the first offset of the open one. */
async function withOpenTransaction({ io, log }: Awaited<ReturnType<typeof opened>>): Promise<number> {
  const write = (producerId: number) => log.write(producerId, { key: "a", value: "v".repeat(200), timestamp: io.clock.wall() });
  for (let count = 0; count < 4; count++) write(1);
  log.end(1, true);
  const first = write(2);
  for (let count = 0; count < 4; count++) write(1);
  log.end(1, true);
  await durable(log.log);
  return first;
}

test("compaction changes nothing after the start of a transaction without a committed marker", async () => {
  const started = await opened(COMPACTED);
  const { io, storage, log } = started;
  const first = await withOpenTransaction(started);
  const bytesFrom = async (offset: number) => (await readAll(io, log.log, 1 << 20, offset)).length;
  const [all, undecided] = [await bytesFrom(0), await bytesFrom(first)];
  await compact(io, storage, log);
  expect(await bytesFrom(first)).toBe(undecided);
  expect(await bytesFrom(0)).toBeLessThan(all);
  log.end(2, false);
  await synced(log.log);
  await storage.maintain();
  expect(await bytesFrom(first)).toBeGreaterThan(undecided);
  await compact(io, storage, log);
  expect(await bytesFrom(first)).toBeLessThan(undecided);
  await storage.close(deadline(io));
});

test("retention deletes the segments of an open transaction, which can still end", async () => {
  for (const settings of [{ retentionMs: HOUR }, { retentionBytes: 0 }]) {
    const started = await opened(settings);
    const { io, storage, log: { log }, disk } = started;
    const first = await withOpenTransaction(started);
    io.clock.pass(8 * 24 * HOUR);
    await storage.maintain();
    expect(log.logStartOffset).toBeGreaterThan(first);
    // Consumers with read_committed still wait for the end of the transaction.
    expect(log.firstUnstableOffset).toBe(log.logStartOffset);
    started.log.end(2, false);
    await durable(log);
    expect(log.firstUnstableOffset).toBe(log.logEndOffset);
    await storage.close(deadline(io));
    const again = await opened(settings, disk);
    expect(again.log.log.firstUnstableOffset).toBe(again.log.log.logEndOffset);
    await again.storage.close(deadline(again.io));
  }
});
