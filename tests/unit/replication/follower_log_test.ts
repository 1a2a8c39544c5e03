import { describe, expect, test } from "bun:test";
import { unpooled } from "../../../lib/io/mod.ts";
import { FollowerLog } from "../../../lib/replication/follower/follower_log.ts";
import type { LeaderRecords } from "../../../lib/replication/messages.ts";
import { ManualTime } from "../../support/replication/manual_time.ts";
import { MemoryLog } from "../../support/replication/memory_log.ts";
import { batch, LOG_SETTINGS, timeOnly, TOPIC_ID } from "../../support/replication/partition_setup.ts";

/** Returns batches with one record each. */
const records = (epoch: number, ...offsets: number[]): Uint8Array =>
  Buffer.concat(offsets.map((baseOffset) => batch(1, { baseOffset, leaderEpoch: epoch })));

function setUp(epochs: readonly (readonly [epoch: number, ...offsets: number[]])[]) {
  const log = new MemoryLog({ topicId: TOPIC_ID, partition: 0 }, LOG_SETTINGS);
  for (const [epoch, ...offsets] of epochs) log.appendCopy(records(epoch, ...offsets));
  log.sync();
  let changes = 0;
  const follower = new FollowerLog(timeOnly(new ManualTime()), log, () => changes++);
  const copy = (leader: Partial<LeaderRecords>, mayEmpty = false) =>
    follower.copy({ startOffset: 0, previousEpoch: -1, logStartOffset: 0, records: new Uint8Array(0), ...leader }, unpooled, mayEmpty);
  return { log, follower, copy, changes: () => changes };
}
const settled = async (): Promise<void> => {
  for (let tick = 0; tick < 8; tick++) await null;
};

describe("FollowerLog.copy()", () => {
  test("appends records that follow its log, and skips those that it has", () => {
    const { log, copy } = setUp([[1, 0, 1, 2]]);
    expect(copy({ startOffset: 1, previousEpoch: 1, records: records(1, 1, 2, 3, 4) })).toEqual({
      result: "copied",
      endOffset: 5,
      epoch: -1,
    });
    expect(log.batches.map(({ base }) => base)).toEqual([0, 1, 2, 3, 4]);
    expect(copy({ startOffset: 1, previousEpoch: 1, records: records(1, 1, 2) })).toEqual({ result: "copied", endOffset: 3, epoch: -1 });
  });

  test("reports its latest epoch that may be common if the logs differ before the records", () => {
    const { copy } = setUp([[1, 0, 1], [2, 2, 3]]);
    expect(copy({ startOffset: 4, previousEpoch: 3 })).toEqual({ result: "differs", endOffset: 4, epoch: 2 });
    expect(copy({ startOffset: 9, previousEpoch: 2 })).toEqual({ result: "differs", endOffset: 4, epoch: 2 });
    expect(copy({ startOffset: 4, previousEpoch: 1 })).toEqual({ result: "differs", endOffset: 2, epoch: 1 });
  });

  test("removes records that the leader does not have, and is busy until this is done", async () => {
    const { log, follower, copy, changes } = setUp([[1, 0, 1], [2, 2, 3]]);
    const next = { startOffset: 2, previousEpoch: 1, records: records(3, 2) };
    expect(copy(next).result).toBe("busy");
    expect([follower.isChanging, copy(next).result]).toEqual([true, "busy"]);
    await settled();
    expect([follower.isChanging, changes(), log.logEndOffset]).toEqual([false, 1, 2]);
    expect(copy(next)).toEqual({ result: "copied", endOffset: 3, epoch: -1 });
  });

  test("removes uncommitted records in a gap that compaction has left in the leader's log, but keeps committed ones", async () => {
    const { log, copy } = setUp([[1, 0, 1, 2, 3]]);
    log.advanceHighWatermark(2);
    expect(copy({ startOffset: 1, previousEpoch: 1, records: records(2, 5) }).result).toBe("busy");
    await settled();
    expect(log.logEndOffset).toBe(2);
    expect(copy({ startOffset: 1, previousEpoch: 1, records: records(2, 5) })).toEqual({ result: "copied", endOffset: 6, epoch: -1 });
  });

  test("starts again at the leader's log start if the leader has deleted the next records", async () => {
    const { log, copy } = setUp([[1, 0, 1]]);
    const next = { startOffset: 7, logStartOffset: 7, records: records(1, 7) };
    expect(copy(next).result).toBe("busy");
    await settled();
    expect([log.logStartOffset, log.logEndOffset]).toEqual([7, 7]);
    expect(copy(next)).toEqual({ result: "copied", endOffset: 8, epoch: -1 });
  });

  test("starts again at the first batch of the leader if its log start is in the middle of this batch", async () => {
    const { log, copy } = setUp([[1, 0, 1]]);
    const next = { startOffset: 7, logStartOffset: 7, records: batch(4, { baseOffset: 5, leaderEpoch: 1 }) };
    expect(copy(next).result).toBe("busy");
    await settled();
    expect(copy(next)).toEqual({ result: "copied", endOffset: 9, epoch: -1 });
    expect(log.batches.map(({ base }) => base)).toEqual([5]);
  });

  test("copies newer records below its log start, as a leader after an unclean election may have them", async () => {
    const { log, copy } = setUp([[1, 0, 1, 2, 3, 4]]);
    log.advanceHighWatermark(5);
    await log.advanceLogStart(4);
    expect(copy({ startOffset: 1, previousEpoch: 1, records: records(1, 1, 2) }).result).toBe("copied");
    const next = { startOffset: 2, previousEpoch: 1, records: records(2, 2, 3) };
    expect(copy(next).result).toBe("busy");
    await settled();
    expect([log.logStartOffset, log.logEndOffset]).toEqual([2, 2]);
    expect(copy(next)).toEqual({ result: "copied", endOffset: 4, epoch: -1 });
    expect(log.epochAt(3)).toBe(2);
  });

  test.each([
    { first: 9, second: 9, mayEmpty: true, logEndOffset: 3 },
    { first: 0, second: 2, mayEmpty: true, logEndOffset: 3 },
    { first: 0, second: 3, mayEmpty: true, logEndOffset: 0 },
    { first: 9, second: 0, mayEmpty: true, logEndOffset: 0 },
    { first: 0, second: 9, mayEmpty: false, logEndOffset: 3 },
  ])(
    "starts again only if the purge offset changes before the log has reached it: %j",
    async ({ first, second, mayEmpty, logEndOffset }) => {
      const { log, copy } = setUp([]);
      copy({ records: records(1, 0, 1), purgeOffset: first }, true);
      copy({ startOffset: 2, previousEpoch: 1, records: records(1, 2), purgeOffset: second }, mayEmpty);
      await settled();
      expect(log.logEndOffset).toBe(logEndOffset);
      expect(copy({ records: records(1, 0, 1, 2, 3), purgeOffset: second }, mayEmpty).endOffset).toBe(4);
    },
  );

  test("copies a compacted log again once after each unclean election", async () => {
    const { log, follower } = setUp([[1, 0, 1]]);
    log.configure({ ...LOG_SETTINGS, cleanupPolicy: { delete: false, compact: true } });
    const leader = { startOffset: 0, previousEpoch: -1, logStartOffset: 0, records: records(1, 0, 1) };
    const results = [];
    for (const uncleanEpoch of [3, 3, 3, 5, 5]) {
      results.push(follower.copy(leader, unpooled, true, uncleanEpoch).result);
      await settled();
      log.sync();
    }
    expect(results).toEqual(["busy", "copied", "copied", "busy", "copied"]);
  });

  for (const [age, ownEpoch] of [["an earlier", 1], ["a later", 3]] as const) {
    test(`starts again at the leader's log start if its record before that offset has ${age} epoch`, async () => {
      const { log, copy } = setUp([[1, 0], [ownEpoch, 1, 2]]);
      const next = { startOffset: 3, logStartOffset: 3, previousEpoch: 2, records: records(2, 3) };
      while (copy(next).result === "busy") await settled();
      expect([log.logStartOffset, log.logEndOffset, log.epochAt(3)]).toEqual([3, 4, 2]);
    });
  }

  test("refuses damaged records, so that the leader sends them again", () => {
    const { log, copy } = setUp([[1, 0, 1]]);
    const next = { startOffset: 2, previousEpoch: 1, records: records(1, 2, 3) };
    const damaged = new Uint8Array(next.records);
    damaged[damaged.length - 1]! ^= 1;
    expect([copy({ ...next, records: damaged }).result, log.logEndOffset]).toEqual(["busy", 2]);
    expect([copy(next).result, log.logEndOffset]).toEqual(["copied", 4]);
  });

  test("calls back after a failed change, too, so that the partition does not wait for ever", async () => {
    const { log, copy, changes, follower } = setUp([[1, 0, 1]]);
    log.truncateTo = () => Promise.reject(new Error("disk"));
    copy({ startOffset: 1, previousEpoch: 1, records: records(2, 1) });
    await settled();
    expect([changes(), follower.isChanging]).toEqual([1, false]);
  });

  test("reports a failed change, so that the leader waits before the next attempt", async () => {
    const { log, copy, changes } = setUp([[1, 0, 1]]);
    log.truncateTo = () => Promise.reject(new Error("the disk is full"));
    const results: string[] = [];
    for (let request = 0; request < 4; request++) {
      results.push(copy({ startOffset: 1, previousEpoch: 1, records: records(2, 1) }).result);
      await settled();
    }
    expect([results, changes()]).toEqual([["busy", "failed", "busy", "failed"], 2]);
  });
});
