/** The behaviour that every `PartitionLog` shares: the real one, and the one in memory that tests of other modules use. */
import { describe, expect, test } from "bun:test";
import { unpooled } from "../../../lib/io/mod.ts";
import { patchBaseOffset, patchLeaderEpoch } from "../../../lib/protocol/records/mod.ts";
import { OffsetOutOfRange, openStorage, type PartitionLog } from "../../../lib/storage/mod.ts";
import { MemoryLog } from "../../support/replication/memory_log.ts";
import { append, batch, deadline, DIRECTORY, durable, id, logSettings, SETTINGS, testIo } from "../../support/storage/setup.ts";

const LATER = { op: "test", at: Infinity };

interface Subject {
  readonly log: PartitionLog;
  /** Makes all appends durable and raises the high watermark. */
  sync(): Promise<void>;
  close(): Promise<void>;
}

const logs: Record<string, () => Promise<Subject>> = {
  async "the log on disk"() {
    const io = testIo();
    const storage = await openStorage(io, SETTINGS, DIRECTORY);
    const log = storage.createLog(id(1), logSettings());
    return { log, sync: () => durable(log), close: () => storage.close(deadline(io)) };
  },
  async "the log in memory"() {
    const log = new MemoryLog(id(1), logSettings());
    return {
      log,
      sync: async () => {
        log.sync();
        log.advanceHighWatermark(log.durableEndOffset);
      },
      close: async () => {},
    };
  },
};

/** Runs a test with each kind of log. */
function withEveryLog(name: string, check: (subject: Subject) => Promise<void>): void {
  for (const [kind, open] of Object.entries(logs)) {
    test(`${name}: ${kind}`, async () => {
      const subject = await open();
      await check(subject);
      await subject.close();
    });
  }
}

/** Appends `count` batches of one record in each of the epochs. */
async function fill({ log, sync }: Subject, epochs: readonly (readonly [epoch: number, count: number])[]): Promise<void> {
  for (const [epoch, count] of epochs) for (let i = 0; i < count; i++) append(log, batch("a value"), epoch);
  await sync();
}

describe("epochEnd() returns where a follower's records differ from this log (KIP-101, KIP-279)", () => {
  withEveryLog("for epochs with and without records", async (subject) => {
    await fill(subject, [[2, 3], [5, 2], [6, 1]]);
    const { log } = subject;
    expect(log.epochEnd(-1)).toEqual({ leaderEpoch: -1, endOffset: -1 });
    expect(log.epochEnd(1)).toEqual({ leaderEpoch: 1, endOffset: 0 });
    expect(log.epochEnd(2)).toEqual({ leaderEpoch: 2, endOffset: 3 });
    expect(log.epochEnd(4)).toEqual({ leaderEpoch: 2, endOffset: 3 });
    expect(log.epochEnd(5)).toEqual({ leaderEpoch: 5, endOffset: 5 });
    expect(log.epochEnd(6)).toEqual({ leaderEpoch: 6, endOffset: 6 });
    expect([0, 2, 3, 5, 6].map((offset) => log.epochAt(offset))).toEqual([2, 2, 5, 6, 6]);
  });

  withEveryLog("for an epoch newer than all records, as a deposed leader may have one", async (subject) => {
    const { log } = subject;
    expect(log.epochEnd(7)).toEqual({ leaderEpoch: 7, endOffset: 0 });
    await fill(subject, [[2, 3]]);
    expect(log.epochEnd(7)).toEqual({ leaderEpoch: 2, endOffset: 3 });
    await fill(subject, [[8, 1]]);
    expect(log.epochEnd(7)).toEqual({ leaderEpoch: 2, endOffset: 3 });
  });

  withEveryLog("after the log start has moved, even if no records are left", async (subject) => {
    await fill(subject, [[2, 3], [5, 2]]);
    const { log } = subject;
    await log.advanceLogStart(4, LATER);
    expect(log.epochEnd(2)).toEqual({ leaderEpoch: 2, endOffset: 4 });
    await log.advanceLogStart(5, LATER);
    expect([log.logStartOffset, log.logEndOffset, log.latestEpoch]).toEqual([5, 5, 5]);
    expect(log.epochEnd(5)).toEqual({ leaderEpoch: 5, endOffset: 5 });
    expect(log.epochEnd(6)).toEqual({ leaderEpoch: 5, endOffset: 5 });
  });

  withEveryLog("after the log was truncated", async (subject) => {
    await fill(subject, [[2, 3], [5, 2]]);
    const { log } = subject;
    await log.truncateTo(3, LATER);
    expect([log.logEndOffset, log.durableEndOffset, log.latestEpoch]).toEqual([3, 3, 2]);
    expect(log.epochEnd(5)).toEqual({ leaderEpoch: 2, endOffset: 3 });
    await fill(subject, [[6, 1]]);
    expect(log.epochEnd(5)).toEqual({ leaderEpoch: 2, endOffset: 3 });
  });
});

withEveryLog("truncateTo() removes a batch that contains the offset as a whole, and its producer state", async ({ log, sync }) => {
  const producer = { producerId: 5, producerEpoch: 0 };
  append(log, batch("first", { ...producer, baseSequence: 0, count: 2 }));
  append(log, batch("second", { ...producer, baseSequence: 2, count: 3 }));
  await sync();
  expect(log.checkSequence(batch("third", { ...producer, baseSequence: 5 })).kind).toBe("append");
  await log.truncateTo(4, LATER);
  expect([log.logEndOffset, log.durableEndOffset]).toEqual([2, 2]);
  expect(log.checkSequence(batch("third", { ...producer, baseSequence: 5 })).kind).toBe("outOfOrder");
  expect(log.checkSequence(batch("second", { ...producer, baseSequence: 2 })).kind).toBe("append");
});

withEveryLog("truncateTo() moves the log start back if the offset is below it", async (subject) => {
  await fill(subject, [[1, 6], [2, 4]]);
  const { log, sync } = subject;
  await log.advanceLogStart(7, LATER);
  await log.truncateTo(5, LATER);
  expect([log.logStartOffset, log.logEndOffset, log.durableEndOffset, log.highWatermark]).toEqual([5, 5, 5, 5]);
  expect(append(log, batch("new"), 3)).toBe(5);
  await sync();
  expect([log.epochAt(5), log.latestEpoch]).toEqual([3, 3]);
});

withEveryLog("append() assigns offsets and the epoch to every batch in the bytes", async ({ log, sync }) => {
  const bytes = Buffer.concat([batch("one", { count: 2 }), batch("two", { count: 3 })]);
  append(log, bytes, 4);
  expect(append(log, batch("three"), 4)).toBe(5);
  expect([log.logEndOffset, log.durableEndOffset]).toEqual([6, 0]);
  await sync();
  expect([log.durableEndOffset, log.epochAt(0), log.epochAt(5)]).toEqual([6, 4, 4]);
  const read = await log.read(3, 6, 1, true, LATER);
  expect(read.byteLength).toBe(batch("two", { count: 3 }).length);
  read.bufferRef.release();
});

withEveryLog("advanceLogStart() rejects offsets above the high watermark, which is never above the durable end", async (subject) => {
  const { log } = subject;
  append(log, batch("not durable"));
  log.advanceHighWatermark(1);
  expect(log.highWatermark).toBe(0);
  await expect(log.advanceLogStart(1, LATER)).rejects.toThrow(OffsetOutOfRange);
  await subject.sync();
  await log.advanceLogStart(1, LATER);
  expect([log.logStartOffset, log.highWatermark]).toEqual([1, 1]);
});

describe("appendCopy() keeps the offsets and epochs of the leader's batches", () => {
  /** Returns batches of one record each at the given offsets. */
  const batchesAt = (...offsets: readonly number[]): Uint8Array =>
    Buffer.concat(offsets.map((offset) => {
      const bytes = batch(`value ${offset}`);
      patchBaseOffset(bytes, 0, offset);
      patchLeaderEpoch(bytes, 0, 7);
      return bytes;
    }));

  withEveryLog("also with gaps, which compaction leaves", async ({ log, sync }) => {
    log.appendCopy(batchesAt(0, 1, 5), unpooled, 0);
    log.appendCopy(batchesAt(9), unpooled, 0);
    await sync();
    expect([log.logStartOffset, log.logEndOffset, log.durableEndOffset, log.latestEpoch]).toEqual([0, 10, 10, 7]);
    const read = await log.read(2, 10, 10_000, true, LATER);
    expect(read.byteLength).toBe(batchesAt(5, 9).length);
    read.bufferRef.release();
  });

  withEveryLog("after resetTo(), which deletes all records", async ({ log, sync }) => {
    log.appendCopy(batchesAt(0, 1), unpooled, 0);
    await sync();
    await log.resetTo(50, LATER);
    expect([log.logStartOffset, log.logEndOffset]).toEqual([50, 50]);
    log.appendCopy(batchesAt(50, 52), unpooled, 0);
    await sync();
    expect([log.logStartOffset, log.logEndOffset, log.durableEndOffset]).toEqual([50, 53, 53]);
    const read = await log.read(50, 53, 10_000, true, LATER);
    expect(read.byteLength).toBe(batchesAt(50, 52).length);
    read.bufferRef.release();
  });
});

withEveryLog("readRecent() includes records that are not durable yet", async ({ log, sync }) => {
  append(log, batch("one"));
  const recent = log.readRecent(0, 1)!;
  expect([recent.byteLength, log.durableEndOffset]).toEqual([batch("one").length, 0]);
  recent.bufferRef.release();
  await sync();
});
