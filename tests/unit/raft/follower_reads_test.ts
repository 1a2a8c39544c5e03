import { expect, test } from "bun:test";
import { defaultRaftSettings } from "../../../lib/raft/mod.ts";
import { Cluster } from "./cluster.ts";

const { heartbeatMs, leaseMs } = defaultRaftSettings;

/** Delivers all messages and completes all writes, except for the nodes in `cut` and in `stalled`. */
function settle(cluster: Cluster, { cut = 0, stalled = 0 } = {}): void {
  const writer = () => cluster.nodes.find(({ id, writes }) => id !== stalled && writes.length > 0);
  while (cluster.wire.length > 0 || writer() !== undefined) {
    const [message] = cluster.wire;
    if (message === undefined) cluster.persist(writer()!);
    else if (message.from === cut || message.to === cut) cluster.drop(0);
    else cluster.deliver(0);
  }
}

function heartbeats(cluster: Cluster, count: number, faults: Parameters<typeof settle>[1] = {}): void {
  for (let sent = 0; sent < count; sent++) {
    cluster.elapse(heartbeatMs);
    settle(cluster, faults);
  }
}

/** Returns three nodes, of which node 1 is the leader. */
function elected(): Cluster {
  const cluster = new Cluster({ size: 3, settings: { leaseMs }, random: (id) => (id - 1) / 3 });
  heartbeats(cluster, 10);
  expect(cluster.node(1).raft.role).toBe("leader");
  return cluster;
}

test("a follower renews its lease with each heartbeat, even if no request checks the lease", () => {
  const cluster = elected();
  heartbeats(cluster, 10);
  // The lease starts at the follower's reply to the previous heartbeat.
  expect(cluster.node(2).raft.readableUntil).toBe(cluster.now - heartbeatMs + leaseMs);
});

test("a follower has no lease until it has stored the leader's snapshot", () => {
  const cluster = elected();
  const [leader, follower] = [cluster.node(1), cluster.node(3)];
  for (const text of ["a", "b"]) cluster.propose(leader, text);
  heartbeats(cluster, 5, { cut: 3 });
  cluster.compact(leader);
  for (let count = 0; count < 4; count++) {
    heartbeats(cluster, 1, { stalled: 3 });
    expect(follower.applied.map(({ text }) => text)).toEqual(["noop"]);
    expect(follower.raft.readableUntil).toBeLessThanOrEqual(cluster.now);
  }
  // The delayed reply to the snapshot has an old timestamp, so only a later reply renews the lease.
  heartbeats(cluster, 3);
  expect(follower.applied.map(({ text }) => text)).toEqual(["noop", "a", "b"]);
  expect(follower.raft.readableUntil).toBeGreaterThan(cluster.now);
});
