import { expect, test } from "bun:test";
import { RecentDurations } from "../../../lib/storage/wal/recent_durations.ts";

test("RecentDurations.medianMs() ignores single and old durations", () => {
  const durations = new RecentDurations();
  const add = (count: number, ms: number) => {
    for (let done = 0; done < count; done++) durations.add(1000 - ms, 1000);
    return durations.medianMs(1000);
  };
  expect([add(2, 900), add(1, 900), add(100, 2), add(7, 900), add(1, 900)]).toEqual([0, 900, 2, 2, 900]);
  expect(durations.medianMs(61_000)).toBe(0);
});
