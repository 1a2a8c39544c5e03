import { describe, expect, test } from "bun:test";
import { DescribeQuorum } from "../../../lib/controller/commands/messages.ts";
import { Ping } from "../../../lib/peers/messages.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import type { Message } from "../../../lib/raft/mod.ts";
import { Draws } from "../../../lib/sim/mod.ts";
import { Cluster, heartbeat, PORT, type TestNode, uuidOf } from "../../support/peers/cluster.ts";

const open = (...nodes: readonly TestNode[]) =>
  nodes.map(({ peers }) => peers.stats().reduce((sum, peer) => sum + peer.connectionsOpen, 0));
const snapshotOf = (data: Uint8Array, sentAt = 1): Message => ({
  kind: "snapshot",
  from: nodeId(1),
  to: nodeId(2),
  term: 3,
  meta: { index: 9, term: 2, voters: [1, 2, 3].map(nodeId) },
  data,
  sentAt,
});

describe("RaftPeers", () => {
  test("connects all nodes and delivers messages in order, also those sent before the connection was open", () => {
    using cluster = new Cluster();
    const [one, two, three] = [cluster.start(1), cluster.start(2), cluster.start(3)];
    const vote: Message = { kind: "vote", from: nodeId(1), to: nodeId(2), term: 1, lastIndex: 4, lastTerm: 1 };
    one.peers.send(vote);
    cluster.run(100);
    expect(open(one, two, three)).toEqual([4, 4, 4]);
    const sent = Array.from({ length: 50 }, (_, at) => heartbeat(1, 2, at + 0.5));
    for (const message of sent) one.peers.send(message);
    cluster.run(10);
    expect(two.received).toEqual([vote, ...sent]);
    expect(three.received).toEqual([]);
    cluster.run(60_000);
    expect(one.peers.stats().map(({ connectionsCreated }) => connectionsCreated)).toEqual([1, 1]);
    const [stats] = one.peers.stats();
    expect(stats).toMatchObject({ id: 2, messagesSent: 51, messagesDropped: 0, messagesReceived: 0 });
    expect(stats!.bytesSent).toBeGreaterThan(1_000);
    expect(stats!.bytesReceived).toBeGreaterThan(1_000);
  });

  test("reports within milliseconds that a process has died, and connects again when it is back", () => {
    using cluster = new Cluster();
    const [one, two, three] = [cluster.start(1), cluster.start(2), cluster.start(3)];
    cluster.run(100);
    two.machine.end("process");
    cluster.run(5);
    expect([one.down, three.down]).toEqual([[nodeId(2)], [nodeId(2)]]);
    // The process has certainly ended when its machine refuses new connections.
    cluster.run(50);
    expect([one.down, three.down]).toEqual([[nodeId(2), nodeId(2)], [nodeId(2), nodeId(2)]]);
    expect(one.peers.hasEnded(nodeId(2))).toBe(true);
    cluster.run(10_000);
    const again = cluster.start(2);
    cluster.run(50);
    expect(open(one, again, three)).toEqual([4, 4, 4]);
    expect([one.down.length, one.peers.hasEnded(nodeId(2))]).toEqual([2, false]);
    one.peers.send(heartbeat(1, 2, 7));
    cluster.run(5);
    expect(again.received).toEqual([heartbeat(1, 2, 7)]);
  });

  test("closes connections to a machine that lost its power, and does not report this as evidence of a crash", () => {
    using cluster = new Cluster();
    const [one, two] = [cluster.start(1), cluster.start(2)];
    cluster.run(100);
    expect(open(one)).toEqual([2]);
    two.machine.end("power");
    cluster.run(7_000);
    expect(open(one)).toEqual([0]);
    expect(one.down).toEqual([]);
    expect(cluster.causes).toContain("no data for 1500 ms");
  });

  test("keeps only useful messages while a node is down", () => {
    using cluster = new Cluster();
    const one = cluster.start(1);
    for (let at = 0; at < 1_000; at++) one.peers.send(heartbeat(1, 2, at));
    const two = cluster.start(2);
    cluster.run(2_000);
    expect(two.received).toEqual([heartbeat(1, 2, 999)]);
    expect(one.peers.stats()[0]).toMatchObject({ messagesSent: 1, messagesDropped: 999 });
  });

  test("sends a large snapshot without delaying heartbeats, and continues it after a lost connection", () => {
    using cluster = new Cluster();
    const settings = { snapshotChunkBytes: 16 * 1024 };
    const [one, two] = [cluster.start(1, { settings }), cluster.start(2)];
    cluster.run(100);
    const slow = { kind: "throttle", at: 0, from: "node1", to: "node2", forMs: 60_000, bytesPerMs: 1_000 } as const;
    cluster.network.apply(slow);
    const snapshot = snapshotOf(new Draws(1, "snapshot").bytes(2_000_000));
    one.peers.send(snapshot);
    const delays: number[] = [];
    const isComplete = () => two.received.some(({ kind }) => kind === "snapshot");
    for (let at = 0; at < 100 && !isComplete(); at++) {
      if (at === 10) cluster.network.apply({ kind: "reset", at: 0, node: 1 });
      const before = two.received.length;
      const sentAt = cluster.world.now;
      one.peers.send(heartbeat(1, 2, at));
      cluster.run(100, () => two.received.length > before);
      if (at !== 10) delays.push(cluster.world.now - sentAt);
      cluster.run(sentAt + 100 - cluster.world.now);
    }
    expect(Math.max(...delays)).toBeLessThan(50);
    expect(two.received.find(({ kind }) => kind === "snapshot")).toEqual(snapshot);
    expect(one.peers.stats()[0]!.bytesSent).toBeLessThan(2_100_000);
    // Raft repeats the snapshot until it gets an answer. Only one part is sent again.
    one.peers.send(snapshotOf((snapshot as { data: Uint8Array }).data, 2));
    cluster.run(100);
    expect(two.received.at(-1)).toMatchObject({ kind: "snapshot", sentAt: 2 });
    expect(one.peers.stats()[0]!.bytesSent).toBeLessThan(2_150_000);
  });
});

describe("The handshake", () => {
  test("connects a node that does not belong to a cluster yet", () => {
    using cluster = new Cluster();
    const nodes = [cluster.start(1, { clusterId: uuidOf(7) }), cluster.start(2), cluster.start(3, { clusterId: uuidOf(7) })];
    cluster.run(100);
    expect(open(...nodes)).toEqual([4, 4, 4]);
  });

  test("rejects a node of another cluster, on both sides and with a reason", () => {
    using cluster = new Cluster();
    const nodes = [cluster.start(1, { clusterId: uuidOf(7) }), cluster.start(2, { clusterId: uuidOf(8) })];
    cluster.run(10_000);
    expect(open(...nodes)).toEqual([0, 0]);
    for (const [id, other] of [[1, 2], [2, 1]]) {
      const cause = `node ${id} belongs to cluster "${uuidOf(6 + id!)}", and node ${other} to cluster "${uuidOf(6 + other!)}". ` +
        "Check the addresses in the list of voters, and the data directories of both nodes";
      expect(cluster.causes.filter((line) => line === cause)).toHaveLength(2);
    }
  });

  test("does not connect a new node to two clusters", () => {
    using cluster = new Cluster();
    const nodes = [cluster.start(1, { clusterId: uuidOf(7) }), cluster.start(2), cluster.start(3, { clusterId: uuidOf(8) })];
    cluster.run(5_000);
    expect(open(...nodes).toSorted()).toEqual([0, 2, 2]);
  });

  test("rejects a second node with the same id, but not a node that restarts after a power loss", () => {
    using cluster = new Cluster();
    const [one, two] = [cluster.start(1), cluster.start(2)];
    cluster.run(100);
    const second = cluster.start(4, { id: 2 });
    cluster.run(10_000);
    expect(cluster.causes).toContain("two running nodes have the id 2. Give each node its own id");
    second.machine.end("process");
    one.peers.send(heartbeat(1, 2, 1));
    cluster.run(2_000);
    expect(two.received).toEqual([heartbeat(1, 2, 1)]);
    two.machine.end("power");
    const again = cluster.start(2);
    cluster.run(3_000);
    expect(open(one, again)).toEqual([2, 2]);
  });

  const mistakes = [
    [
      "an address of another node",
      { voters: { 1: 1, 2: 3, 3: 3 } },
      "the address of node 2 leads to node 3. Correct the address in the list of voters",
    ],
    ["its own address", { voters: { 1: 1, 2: 1, 3: 3 } }, "node 1 has connected to itself. Correct the addresses in its list of voters"],
  ] as const;
  for (const [what, options, cause] of mistakes) {
    test(`rejects ${what} in the list of voters`, () => {
      using cluster = new Cluster();
      cluster.start(1, options);
      cluster.start(3);
      cluster.run(1_000);
      expect(cluster.causes).toContain(cause);
    });
  }

  test("rejects a node that is not a voter", () => {
    using cluster = new Cluster();
    cluster.start(1);
    cluster.start(4, { voters: { 1: 1, 4: 4 } });
    cluster.run(1_000);
    expect(cluster.causes.join()).toContain("node 1 has the voters 1, 2, 3, and node 4 has 1, 4. Start all nodes with the same list");
  });
});

test("OutgoingConnection reports a request as lost if its response cannot be decoded", () => {
  using cluster = new Cluster();
  const [one, two] = [cluster.start(1), cluster.start(2)];
  two.peers.network.handle("test", {
    onOpen() {},
    onRequest: (connection, { correlationId }) => connection.respond(Ping, correlationId, {}),
    onClose() {},
  });
  const { network } = one.peers;
  const connection = network.connectTo(network.others[0]!, "test");
  cluster.run(100);
  const outcomes: string[] = [];
  connection.request(DescribeQuorum, {}, () => outcomes.push("answered"), () => outcomes.push("lost"));
  cluster.run(100);
  expect(connection.invalid).toBe(1);
  expect(outcomes).toEqual(["lost"]);
});

test("PeerListener accepts a node while silent connections use up the limit for connections without a handshake", () => {
  using cluster = new Cluster();
  const one = cluster.start(1, { settings: { unidentifiedMax: 4 } });
  const { net, deadlines } = cluster.machine(9).start();
  const closed: number[] = [];
  for (const index of [0, 1, 2, 3]) {
    cluster.run(10);
    const silent = { onData() {}, onDrain() {}, onClose: () => void closed.push(index) };
    void net.dial({ host: "node1", port: PORT }, () => silent, deadlines.in("dial", 1_000));
  }
  cluster.run(10);
  const two = cluster.start(2);
  cluster.run(100);
  expect(open(one, two)).toEqual([2, 2]);
  expect(closed).toEqual([0]);
});
