import { expect, test } from "bun:test";
import fc from "fast-check";
import { nextHighWatermark } from "../../../lib/replication/partition/partition_state.ts";

test("nextHighWatermark() with one replica returns its durable end", () => {
  const alone = { highWatermark: 3, leaderEnd: 9, followerEnds: [] };
  expect(nextHighWatermark(alone)).toBe(9);
});

test.each([
  ["the slowest member of the in-sync set holds it", { leaderEnd: 9, followerEnds: [7, 5] }, 5],
  ["it never goes back", { leaderEnd: 9, followerEnds: [1, 8] }, 3],
])("nextHighWatermark() with three replicas: %s", (_name, state, expected) => {
  expect(nextHighWatermark({ highWatermark: 3, ...state })).toBe(expected);
});

test("nextHighWatermark() never decreases, and advances only to offsets that all in-sync replicas have", () => {
  const ends = fc.array(fc.nat(100), { maxLength: 4 });
  fc.assert(
    fc.property(fc.nat(100), fc.nat(100), ends, (highWatermark, leaderEnd, followerEnds) => {
      const next = nextHighWatermark({ highWatermark, leaderEnd, followerEnds });
      expect(next).toBeGreaterThanOrEqual(highWatermark);
      if (next > highWatermark) {
        for (const end of [leaderEnd, ...followerEnds]) expect(next).toBeLessThanOrEqual(end);
      }
    }),
  );
});
