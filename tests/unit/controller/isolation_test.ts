/** When a node without a Raft leader sends its clients to other nodes, and when it keeps them. */
import { expect, test } from "bun:test";
import { Isolation } from "../../../lib/controller/brokers/isolation.ts";
import type { NodeId } from "../../../lib/protocol/ids.ts";
import { ManualTime } from "../../support/io/manual_time.ts";

/** Returns node 1 of three. It has just lost its leader. By default, both other nodes run and are connected. */
function nodeWithoutLeader(others: { connected?: number[]; running?: number[]; withLeader?: number[] }) {
  const time = new ManualTime();
  const peers = { connected: [2, 3], running: [2, 3], withLeader: [] as number[], ...others };
  const core = { id: 1 as NodeId, leader: null as NodeId | null, status: { voters: [1, 2, 3] as NodeId[] } };
  const controller = { core, roundTrips: { longestMs: 0 }, isClosed: false, onLeaderChanged: () => {} };
  const changes: boolean[] = [];
  new Isolation({
    io: time,
    controller,
    peers: {
      isConnected: (id) => peers.connected.includes(id),
      mayRun: (id) => peers.running.includes(id),
      reportsLeader: (id) => peers.withLeader.includes(id),
    },
    onChange: (isIsolated) => changes.push(isIsolated),
  });
  controller.onLeaderChanged();
  const findLeader = () => {
    core.leader = 2 as NodeId;
    controller.onLeaderChanged();
  };
  return { time, peers, controller, changes, findLeader };
}

test("a node keeps its clients during an ordinary election", () => {
  const { time, changes } = nodeWithoutLeader({ connected: [3], running: [3] });
  time.advance(10_000);
  expect(changes).toEqual([]);
});

test("a node that reaches no other node is isolated until it has a leader again", () => {
  const { time, changes, findLeader } = nodeWithoutLeader({ connected: [] });
  expect(changes).toEqual([true]);
  findLeader();
  expect(changes).toEqual([true, false]);
  expect(time.pending).toBe(0);
});

test("a node keeps its clients if too many other nodes are down to have a leader", () => {
  const { time, changes } = nodeWithoutLeader({ connected: [], running: [3] });
  time.advance(10_000);
  expect(changes).toEqual([]);
});

test("a node is isolated if another node keeps reporting a leader that it does not hear", () => {
  const { time, changes } = nodeWithoutLeader({ withLeader: [3] });
  time.advance(399);
  expect(changes).toEqual([]);
  time.advance(1);
  expect(changes).toEqual([true]);
});

test("a node keeps its clients if the other node notices the leader's failure a moment later", () => {
  const { time, peers, changes } = nodeWithoutLeader({ withLeader: [3] });
  time.advance(300);
  peers.withLeader = [];
  time.advance(10_000);
  expect(changes).toEqual([]);
});

test("the report of a node that has disconnected does not count", () => {
  const { time, changes } = nodeWithoutLeader({ connected: [2], withLeader: [3] });
  time.advance(10_000);
  expect(changes).toEqual([]);
});

test("the checks end when the controller closes", () => {
  const { time, controller } = nodeWithoutLeader({});
  controller.isClosed = true;
  time.advance(200);
  expect(time.pending).toBe(0);
});
