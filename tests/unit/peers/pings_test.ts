/** Pings on connections between nodes that are not used for Raft. */
import { expect, test } from "bun:test";
import { DescribeQuorum } from "../../../lib/controller/commands/messages.ts";
import { longestPingInterval } from "../../../lib/peers/pings.ts";
import { defaultPeerSettings } from "../../../lib/peers/settings.ts";
import { Cluster, type TestNode } from "../../support/peers/cluster.ts";

const { pingMs, unusedPingMs } = defaultPeerSettings;

/** Opens a connection to node 1 from another node. */
function connect({ peers: { network } }: TestNode) {
  return network.connectTo(network.others[0]!, "test");
}

function connected(cluster: Cluster) {
  const [one, two] = [cluster.start(1), cluster.start(2)];
  const accepted: string[] = [];
  one.peers.network.handle("test", {
    onOpen: () => void accepted.push("open"),
    onRequest() {},
    onClose: () => void accepted.push("closed"),
  });
  const connection = connect(two);
  cluster.run(2 * pingMs);
  expect(connection.isOpen).toBe(true);
  return { one, two, connection, accepted };
}

test("an unused connection stays open with few pings", () => {
  using cluster = new Cluster();
  const { connection } = connected(cluster);
  let pings = 0;
  for (let ms = 0; ms < 10 * unusedPingMs; ms += pingMs) {
    const before = connection.sentBytes;
    cluster.run(pingMs);
    if (connection.sentBytes > before) pings++;
  }
  expect([pings, connection.created, connection.isOpen]).toEqual([10, 1, true]);
});

test("an unused connection to a machine without power closes soon after the Raft connection", () => {
  using cluster = new Cluster();
  const { one, connection } = connected(cluster);
  one.machine.end("power");
  cluster.run(6 * pingMs);
  expect(connection.isOpen).toBe(false);
});

test("a request to a machine without power is lost after three pings, also if the connection was unused", () => {
  using cluster = new Cluster();
  const { one, connection } = connected(cluster);
  one.machine.end("power");
  const outcomes: string[] = [];
  connection.request(DescribeQuorum, {}, () => outcomes.push("answered"), () => outcomes.push("lost"));
  cluster.run(3 * pingMs + 1);
  expect(outcomes).toEqual(["lost"]);
});

test("an unused connection is replaced soon after the other node has restarted from a power loss", () => {
  using cluster = new Cluster();
  const { one, connection } = connected(cluster);
  one.machine.end("power");
  cluster.start(1).peers.network.handle("test", { onOpen() {}, onRequest() {}, onClose() {} });
  cluster.run(4 * pingMs);
  expect([connection.created, connection.isOpen]).toEqual([2, true]);
});

test("an unused connection from a machine without power closes with the Raft connection", () => {
  using cluster = new Cluster();
  const { two, accepted } = connected(cluster);
  two.machine.end("power");
  cluster.run(6 * pingMs + 1);
  expect(accepted).toEqual(["open", "closed"]);
});

test("a node that has replaced its Raft connection after a power loss opens its other connections at once", () => {
  using cluster = new Cluster();
  const { two } = connected(cluster);
  two.machine.end("power");
  const again = cluster.start(2);
  cluster.run(3 * pingMs);
  const connection = connect(again);
  connection.connect();
  cluster.run(100);
  expect(connection.isOpen).toBe(true);
});

test("a second node with the same id cannot replace an unused connection", () => {
  using cluster = new Cluster();
  const { connection } = connected(cluster);
  const duplicate = connect(cluster.start(4, { id: 2 }));
  cluster.run(2 * unusedPingMs);
  expect([connection.created, connection.isOpen, duplicate.isOpen]).toEqual([1, true, false]);
});

test("only Raft connections always send frequent pings", () => {
  expect(["raft", "test"].map((purpose) => longestPingInterval(defaultPeerSettings, purpose))).toEqual([pingMs, unusedPingMs]);
});
