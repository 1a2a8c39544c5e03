import { describe, expect, test } from "bun:test";
import { FollowerProgress } from "../../../lib/replication/leader/follower_progress.ts";
import type { CopyResult } from "../../../lib/replication/messages.ts";

const copied = (endOffset: number): CopyResult => ({ result: "copied", endOffset, epoch: -1 });
const BUSY: CopyResult = { result: "busy", endOffset: -1, epoch: -1 };
const noEpochs = (): number => 0;

function matched(end: number): FollowerProgress {
  const progress = new FollowerProgress(end);
  progress.sent(end, 0, 0);
  progress.received(progress.rewinds, copied(end), 0, noEpochs);
  return progress;
}

describe("FollowerProgress", () => {
  test("sends one request at a time until the logs match, then continues without waiting", () => {
    const progress = new FollowerProgress(10);
    progress.sent(12, 0, 0);
    expect([progress.maySend, progress.next]).toEqual([false, 10]);
    progress.received(progress.rewinds, copied(12), 0, noEpochs);
    expect([progress.maySend, progress.next, progress.durableEnd]).toEqual([true, 12, 12]);
    progress.sent(15, 0, 0);
    expect([progress.maySend, progress.next, progress.durableEnd]).toEqual([true, 15, 12]);
  });

  test("continues at the end of the latest common epoch, but not below the log start", () => {
    const progress = new FollowerProgress(10);
    progress.sent(10, 0, 0);
    progress.received(progress.rewinds, { result: "differs", endOffset: 8, epoch: 3 }, 2, (epoch) => epoch === 3 ? 6 : 99);
    expect(progress.next).toBe(6);
    progress.sent(10, 0, 0);
    progress.received(progress.rewinds, { result: "differs", endOffset: 1, epoch: 1 }, 2, () => 4);
    expect(progress.next).toBe(2);
  });

  test("ignores responses to requests from before a rewind", () => {
    const progress = matched(10);
    const { rewinds } = progress;
    progress.sent(12, 0, 0);
    progress.sent(14, 0, 0);
    expect(progress.received(rewinds, BUSY, 0, noEpochs)).toBe(true);
    expect(progress.next).toBe(10);
    expect(progress.received(rewinds, copied(14), 0, noEpochs)).toBe(false);
    expect(progress.durableEnd).toBe(10);
  });

  test("lost() continues at the durable end, and forgets it, because the follower may return without its records", () => {
    const progress = matched(10);
    progress.lost(0);
    expect([progress.next, progress.durableEnd, progress.isMatched]).toEqual([10, 0, false]);
  });

  test("behindMs() counts from the first check at which the follower lacked records, unless it reaches that end", () => {
    const progress = matched(10);
    expect(progress.behindMs(1_000, 10)).toBe(0);
    expect(progress.behindMs(2_000, 15)).toBe(0);
    expect(progress.behindMs(3_000, 20)).toBe(1_000);
    progress.received(progress.rewinds, copied(15), 0, noEpochs);
    // It still lacks records, but it has those that were missing at the first check.
    expect(progress.behindMs(4_000, 30)).toBe(0);
    expect(progress.behindMs(9_000, 30)).toBe(5_000);
    progress.received(progress.rewinds, copied(30), 0, noEpochs);
    expect(progress.behindMs(9_500, 30)).toBe(0);
  });
});
