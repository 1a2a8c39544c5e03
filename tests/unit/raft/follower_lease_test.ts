import { expect, test } from "bun:test";
import { FollowerLease } from "../../../lib/raft/follower_lease.ts";

test("a follower's lease starts when it sent the reply that the leader has confirmed", () => {
  const lease = new FollowerLease(1_000_000);
  const stamp = lease.stamp(100.7);
  // The confirmation waited while the follower was paused.
  lease.confirmed(stamp, 5, 1, 9_000);
  expect(lease.startsAt(4)).toBe(-Infinity);
  expect(lease.startsAt(5)).toBe(100);
});

test("a follower's lease continues while the leader adds entries all the time", () => {
  const lease = new FollowerLease(1);
  lease.confirmed(lease.stamp(100), 5, 1, 110);
  lease.confirmed(lease.stamp(110), 6, 1, 120);
  expect(lease.startsAt(5)).toBe(100);
  lease.confirmed(lease.stamp(120), 7, 1, 130);
  expect(lease.startsAt(7)).toBe(120);
});

test("a restarted follower gets no lease for the replies of its earlier process", () => {
  const stamp = new FollowerLease(5_000_000).stamp(100);
  const lease = new FollowerLease(3_000_000);
  lease.confirmed(stamp, 5, 1, 200);
  expect(lease.startsAt(5)).toBe(-Infinity);
});

test("a confirmation of an earlier leader does not prevent those of the next one", () => {
  const lease = new FollowerLease(1);
  // This entry is lost with its leader.
  lease.confirmed(lease.stamp(100), 50, 1, 110);
  lease.confirmed(lease.stamp(200), 10, 2, 210);
  expect(lease.startsAt(10)).toBe(200);
});
