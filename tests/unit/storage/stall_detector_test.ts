import { expect, test } from "bun:test";
import { StallDetector } from "../../../lib/storage/wal/stall_detector.ts";
import { ManualTime } from "../../support/replication/manual_time.ts";

const STALLED_MS = 1_000;

function detector() {
  const time = new ManualTime();
  const events: string[] = [];
  const stalls = new StallDetector({ clock: time, deadlines: time.deadlines, coveragePoint() {} }, STALLED_MS, {
    changed: () => events.push(stalls.isStalled ? "stalled" : "ok"),
    probe: () => events.push("probe"),
  });
  return { time, events, stalls };
}

test("StallDetector reports a commit that takes too long, counted from the start of that commit", () => {
  const { time, events, stalls } = detector();
  stalls.commitStarted(time.mono());
  time.advance(900);
  stalls.commitEnded();
  stalls.commitStarted(time.mono());
  time.advance(STALLED_MS - 10);
  expect(events).toEqual([]);
  time.advance(30);
  stalls.commitEnded();
  stalls.diskResponded();
  expect(events).toEqual(["stalled", "ok"]);
});

test.each([STALLED_MS + 50, 12_000])("StallDetector does not blame the disk if the process was blocked for %d ms", (blockedMs) => {
  const { time, events, stalls } = detector();
  stalls.commitStarted(time.mono());
  time.skip(blockedMs);
  time.advance(50);
  stalls.commitEnded();
  time.advance(STALLED_MS);
  expect(events).toEqual([]);
});

test("StallDetector does not blame the disk if the process was blocked twice during one commit", () => {
  const { time, events, stalls } = detector();
  stalls.commitStarted(time.mono());
  for (let block = 0; block < 2; block++) {
    time.skip(STALLED_MS);
    time.advance(10);
  }
  stalls.commitEnded();
  time.advance(STALLED_MS);
  expect(events).toEqual([]);
});

test("StallDetector reports a stalled disk even if the process is blocked again and again", () => {
  const { time, events, stalls } = detector();
  stalls.commitStarted(time.mono());
  for (let block = 0; block < 6; block++) {
    time.skip(STALLED_MS);
    time.advance(10);
  }
  expect(events).toEqual(["stalled"]);
});

test("StallDetector requests a probe only if no commit starts for some time", () => {
  const { time, events, stalls } = detector();
  stalls.commitsBlocked();
  stalls.commitStarted(time.mono());
  stalls.commitEnded();
  time.advance(STALLED_MS);
  expect(events).toEqual([]);
  stalls.commitsBlocked();
  time.advance(STALLED_MS);
  expect(events).toEqual(["probe"]);
});
