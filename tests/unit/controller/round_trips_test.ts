import { expect, test } from "bun:test";
import { raftSettingsFor } from "../../../lib/controller/mod.ts";
import { RoundTrips } from "../../../lib/peers/mod.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { defaultRaftSettings } from "../../../lib/raft/mod.ts";
import { checkRaftSettings } from "../../../lib/raft/settings.ts";

const TWO = nodeId(2);
const LIMITS = [100, 500, 2_000];

test("raftSettingsFor() gives nodes with different limits leases that end before the other node stops waiting", () => {
  for (const [own, other] of LIMITS.flatMap((own) => LIMITS.map((other) => [own, other] as const))) {
    const roundTrips = new RoundTrips(own);
    const settings = raftSettingsFor(roundTrips, () => 0);
    roundTrips.announced(TWO, other);
    checkRaftSettings(settings);
    // The other node need not know this node's limit: it may have an older version.
    const others = raftSettingsFor(new RoundTrips(other), () => 0);
    expect(settings.leaseMs).toBeLessThan(others.voteRefusalMs);
    expect(settings.voteRefusalMs).toBeGreaterThan(others.leaseMs);
  }
});

test("raftSettingsFor() returns the settings of older versions for the limit that they imply", () => {
  expect({ ...raftSettingsFor(new RoundTrips(), () => 0) }).toEqual(defaultRaftSettings);
});

test("RoundTrips ignores single late responses, and reports a round trip above the limit", () => {
  const roundTrips = new RoundTrips(500);
  for (const ms of [2, 900, 700]) roundTrips.measured(TWO, ms);
  expect([roundTrips.all(), roundTrips.problem]).toEqual([[{ node: TWO, ms: 2 }], null]);
  roundTrips.measured(TWO, 800);
  expect([roundTrips.longestMs, roundTrips.problem]).toEqual([500, expect.stringContaining("node 2 takes 700 ms")]);
  roundTrips.disconnected(TWO);
  expect([roundTrips.longestMs, roundTrips.problem]).toEqual([0, null]);
});
