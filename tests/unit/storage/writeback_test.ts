import { expect, test } from "bun:test";
import { IoFailed } from "../../../lib/io/mod.ts";
import type { StoredLog } from "../../../lib/storage/log/partition_log.ts";
import { Writeback } from "../../../lib/storage/checkpoint/writeback.ts";
import { memory, testIo } from "../../support/storage/setup.ts";

const SETTINGS = { tailBytesMax: 1_000, tailHeldBytesMax: 100, tailBytesLimit: 2_000, recoveryMemoryBytes: 0 };

/** Returns a fake log with unwritten bytes. Each write calls `disk`, which may throw. */
function logOn(disk: () => void) {
  const log = {
    hasUnwritten: true,
    writes: 0,
    syncs: { async syncFrom() {} },
    async flushSome() {
      log.writes++;
      disk();
      log.hasUnwritten = false;
    },
  };
  return log;
}

function writebackWith(failures: unknown[]) {
  const timers: (() => void)[] = [];
  const time = { ms: 0 };
  const real = testIo(memory());
  const io = {
    ...real,
    clock: { wall: () => 0, mono: () => time.ms },
    timers: { ...real.timers, after: (_ms: number, fire: () => void) => ({ cancel: () => {}, ...{ _: timers.push(fire) } }) },
  };
  const writeback = new Writeback(io, SETTINGS, { drained: () => {}, failed: (error) => void failures.push(error) });
  return { writeback, timers, time };
}

/** Waits until all promises that need no timer have settled. */
const settled = () => new Promise((resolve) => setImmediate(resolve));

test("Writeback.flush() rejects if a segment cannot be written, and nothing is written afterwards", async () => {
  const failures: unknown[] = [];
  const { writeback } = writebackWith(failures);
  const log = logOn(() => {
    throw new IoFailed("write", "a.log", "EIO");
  });
  writeback.unwritten(log as unknown as StoredLog, 10, false);
  await expect(writeback.flush(true)).rejects.toThrow(/EIO/);
  expect([failures.length, log.writes]).toEqual([1, 1]);
  await expect(writeback.flush(true)).rejects.toThrow(/EIO/);
  expect(log.writes).toBe(1);
});

test("Writeback retries bytes in network buffers once the disk has space", async () => {
  const { writeback, timers } = writebackWith([]);
  let isFull = true;
  const log = logOn(() => {
    if (isFull) throw new IoFailed("write", "a.log", "ENOSPC");
  });
  writeback.unwritten(log as unknown as StoredLog, SETTINGS.tailHeldBytesMax, true);
  writeback.look();
  while (timers.length === 0) await Promise.resolve();
  isFull = false;
  timers[0]!();
  expect(log.writes).toBe(2);
});

test("Writeback.flush() does not wait for records that are added meanwhile", async () => {
  const { writeback } = writebackWith([]);
  const busy = logOn(() => {
    if (busy.writes < 100) writeback.unwritten(busy as unknown as StoredLog, 10, false);
  });
  const quiet = logOn(() => {});
  for (const log of [busy, quiet]) writeback.unwritten(log as unknown as StoredLog, 10, false);
  await writeback.flush(true);
  expect([busy.writes, quiet.writes]).toEqual([1, 1]);
});

test("replayed bytes do not count towards the memory limit until they are written", () => {
  const writeback = new Writeback(testIo(memory()), { ...SETTINGS, recoveryMemoryBytes: 5_000 }, { drained() {}, failed() {} });
  const log = logOn(() => {}) as unknown as StoredLog;
  writeback.unwritten(log, 4_000, false);
  writeback.endRecovery();
  writeback.unwritten(log, 1_999, false);
  expect(writeback.isFull).toBe(false);
  writeback.unwritten(log, 1, false);
  expect([writeback.isFull, writeback.excessBytes]).toEqual([true, 0]);
  writeback.written(6_000, false);
  writeback.unwritten(log, 2_000, false);
  expect(writeback.isFull).toBe(true);
});

test("Writeback writes only the oldest logs until memory is below its limit", async () => {
  const { writeback } = writebackWith([]);
  const logs = [1, 2, 3].map(() => logOn(() => writeback.written(400, false)));
  for (const log of logs) writeback.unwritten(log as unknown as StoredLog, 400, false);
  writeback.look();
  await settled();
  expect(logs.map(({ writes }) => writes)).toEqual([1, 0, 0]);
});

test("Writeback.flush() pauses after each millisecond of writing, so that commits are not delayed", async () => {
  const { writeback, timers, time } = writebackWith([]);
  const logs = [1, 2].map(() => logOn(() => void (time.ms += 1)));
  for (const log of logs) writeback.unwritten(log as unknown as StoredLog, 10, false);
  const flushed = writeback.flush(false);
  await settled();
  expect([logs[1]!.writes, timers.length]).toEqual([0, 1]);
  timers[0]!();
  await flushed;
  expect(logs[1]!.writes).toBe(1);
});

test("Writeback.flush() does not pause if it is urgent", async () => {
  const { writeback, timers, time } = writebackWith([]);
  const logs = [1, 2].map(() => logOn(() => void (time.ms += 1)));
  for (const log of logs) writeback.unwritten(log as unknown as StoredLog, 10, false);
  await writeback.flush(true);
  expect([logs[1]!.writes, timers.length]).toEqual([1, 0]);
});

test("Writeback.abandon() ends a flush that pauses", async () => {
  const { writeback, time } = writebackWith([]);
  const logs = [1, 2].map(() => logOn(() => void (time.ms += 1)));
  for (const log of logs) writeback.unwritten(log as unknown as StoredLog, 10, false);
  const flushed = writeback.flush(false);
  await settled();
  await Promise.all([writeback.abandon(), expect(flushed).rejects.toThrow(/closed/i)]);
});
