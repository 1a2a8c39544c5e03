/** Tests of the high watermark that a log keeps over restarts. */
import { expect, test } from "bun:test";
import { openStorage, type PartitionLog } from "../../../lib/storage/mod.ts";
import { readCheckpointFile, writeCheckpointFile } from "../../../lib/storage/checkpoint/checkpoint_file.ts";
import { faultyDisk } from "../../support/storage/faulty_disk.ts";
import { append, batch, deadline, DIRECTORY, id, logSettings, memory, SETTINGS, synced, testIo } from "../../support/storage/setup.ts";

const LATER = { op: "test", at: Infinity };

async function fill(log: PartitionLog, count: number): Promise<void> {
  for (let i = 0; i < count; i++) append(log, batch(`value ${i}`));
  await synced(log);
}

test("PartitionLog.highWatermark is the same after a clean restart, although no record was appended since the last checkpoint", async () => {
  const disk = memory();
  const io = testIo(disk);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), logSettings());
  await fill(log, 10);
  await storage.checkpoint();
  log.advanceHighWatermark(7);
  await storage.close(deadline(io));
  const again = await openStorage(io, SETTINGS, DIRECTORY);
  const found = again.log(id(1).topicId, 0)!;
  expect([found.highWatermark, found.durableEndOffset]).toEqual([7, 10]);
  await found.advanceLogStart(7, LATER);
  await again.close(deadline(io));
});

test("PartitionLog.uncleanEpoch is the same after a clean restart, although no record was appended since the last checkpoint", async () => {
  const io = testIo(memory());
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), logSettings());
  await fill(log, 10);
  await storage.checkpoint();
  log.uncleanEpoch = 3;
  await storage.close(deadline(io));
  const again = await openStorage(io, SETTINGS, DIRECTORY);
  expect(again.log(id(1).topicId, 0)!.uncleanEpoch).toBe(3);
  await again.close(deadline(io));
});

test("after a kill, PartitionLog.highWatermark has the value of the last checkpoint, but at most the end of a later truncation", async () => {
  for (const truncateTo of [10, 4]) {
    const disk = memory();
    const faulty = faultyDisk(disk);
    const storage = await openStorage(testIo(faulty), SETTINGS, DIRECTORY);
    const log = storage.createLog(id(1), logSettings());
    await fill(log, 10);
    log.advanceHighWatermark(6);
    await storage.checkpoint();
    log.advanceHighWatermark(8);
    await log.truncateTo(truncateTo, LATER);
    await faulty.kill();
    const io = testIo(disk);
    const again = await openStorage(io, SETTINGS, DIRECTORY);
    expect(again.log(id(1).topicId, 0)!.highWatermark).toBe(Math.min(6, truncateTo));
    await again.close(deadline(io));
  }
});

test("openStorage() reads checkpoints of older versions, which contain no high watermark", async () => {
  const io = testIo(memory());
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), logSettings());
  await fill(log, 10);
  log.advanceHighWatermark(10);
  await log.advanceLogStart(3, LATER);
  await storage.close(deadline(io));
  const checkpointFile = await readCheckpointFile(io, DIRECTORY, LATER);
  if (checkpointFile === null || checkpointFile === "damaged") throw new Error("There is no checkpoint");
  const { wal, clean, sequence, raftIndex } = checkpointFile;
  const logs = checkpointFile.logs.map(({ highWatermark: _, ...saved }) => JSON.stringify(saved));
  await writeCheckpointFile(io, DIRECTORY, { wal, clean, sequence: sequence!, raftIndex: raftIndex!, logs }, LATER);
  const again = await openStorage(io, SETTINGS, DIRECTORY);
  const found = again.log(id(1).topicId, 0)!;
  expect([found.logStartOffset, found.highWatermark, found.logEndOffset]).toEqual([3, 3, 10]);
  await again.close(deadline(io));
});

test("PartitionLog.highWatermark includes records that were committed by other nodes before they were durable here", async () => {
  const io = testIo(memory());
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), logSettings());
  append(log, batch("value"));
  log.advanceHighWatermark(1);
  expect(log.highWatermark).toBe(0);
  await synced(log);
  expect(log.highWatermark).toBe(1);
  await storage.close(deadline(io));
});
