/** Changes the list of nodes at run time, with all users of the transport on a simulated network. The voters are nodes 1 and 2. */
import { describe, expect, test } from "bun:test";
import { type ForwardedBy, OutgoingRequests } from "../../../lib/broker/forwarding/outgoing.ts";
import { IncomingRequests } from "../../../lib/broker/mod.ts";
import { type RaftPeers, RemoteCommands } from "../../../lib/controller/mod.ts";
import { type Io, IoFailed, unpooled } from "../../../lib/io/mod.ts";
import { defaultPeerSettings, type PeerNetwork } from "../../../lib/peers/mod.ts";
import { type NodeId, nodeId, Produce } from "../../../lib/protocol/mod.ts";
import { ReplicaReceiver, ReplicaSet, Replicator } from "../../../lib/replication/mod.ts";
import { MetadataState } from "../../../lib/state/mod.ts";
import type { Storage } from "../../../lib/storage/types.ts";
import { MemoryStorage } from "../../support/replication/memory_log.ts";
import { batch, partitionState, SETTINGS, TOPIC_ID } from "../../support/replication/partition_setup.ts";
import { Cluster, heartbeat, nodesAt, type TestNode } from "../../support/peers/cluster.ts";

const [ONE, TWO, THREE] = [nodeId(1), nodeId(2), nodeId(3)];
const VOTERS = { 1: 1, 2: 2 };
const ALL = { ...VOTERS, 3: 3 };
const READ_LEASE_MS = 5_000;

/** A node with every user of the transport. Node 1 leads a partition that has replicas on nodes 1, 2 and 3. */
class Node {
  readonly io: Io;
  readonly base: TestNode;
  readonly raft: RaftPeers;
  readonly network: PeerNetwork;
  readonly commands: RemoteCommands;
  readonly forwarding: OutgoingRequests;
  readonly replicator: Replicator;
  readonly replicas: ReplicaSet;
  readonly storage = new MemoryStorage();
  /** The in-sync replicas that this node has asked the controller for. */
  readonly inSyncRequests: (readonly number[])[] = [];

  constructor(cluster: Cluster, machine: number, id: NodeId, nodes: Readonly<Record<number, number>>) {
    this.base = cluster.start(machine, { id, voters: VOTERS, nodes });
    this.raft = this.base.peers;
    const network = this.network = this.raft.network;
    const io = this.io = network.context.io;
    this.commands = new RemoteCommands(network);
    this.commands.serve({ execute: () => Promise.resolve({ index: 1, reply: [] }), quorum: () => ({}) as never, onConnected() {} });
    this.commands.facts.serve(() => Promise.resolve({ version: "1", json: "{}" }));
    this.forwarding = new OutgoingRequests(network);
    new IncomingRequests(network);
    const replicator = this.replicator = new Replicator(network, {
      readLeaseMs: READ_LEASE_MS,
      isActive: () => true,
      change: (changes) => new Promise(() => this.inSyncRequests.push(...changes.map(({ isr }) => isr))),
    });
    const storage = this.storage as unknown as Storage;
    this.replicas = new ReplicaSet({ io, nodeId: id, storage, settingsOf: () => SETTINGS, replicator });
    const metadata = new MetadataState();
    this.replicas.start(metadata);
    const partitions = [partitionState({ replicas: [ONE, TWO, THREE], isr: [ONE, TWO, THREE] })];
    metadata.replay({
      type: "topicCreated",
      topic: { name: "orders", topicId: TOPIC_ID, internal: false, partitions, configs: new Map() },
    });
    this.replicas.apply(metadata.takeDelta(), metadata);
    new ReplicaReceiver(network).serve(this.replicas);
  }

  get log() {
    return this.storage.log(TOPIC_ID, 0)!;
  }

  /** Forwards a request. The other node has no server, so it answers by disconnecting the client, which calls `answered`. */
  forward(to: NodeId, answered: () => void): Promise<unknown> {
    const context = {
      closeConnection: answered,
      apiVersion: 9,
      clientId: "test",
      connection: { id: 1, listener: "PLAINTEXT", onlyBroker: null, remote: { host: "client", port: 1 } },
      deadline: this.io.deadlines.in("test", 1_000),
      services: { io: this.io, controller: { image: { index: 1 } } },
    } as unknown as ForwardedBy;
    return this.forwarding.send(to, Produce, { transactionalId: null, acks: -1, timeoutMs: 1_000, topicData: [] }, context).response;
  }
}

/** Each function sends one kind of traffic, and returns a function that tells whether it has arrived. */
const TRAFFIC: Readonly<Record<string, (from: Node, to: Node) => () => boolean>> = {
  "Raft messages": (from, to) => {
    const before = to.base.received.length;
    from.raft.send(heartbeat(from.network.nodeId, to.network.nodeId, 1));
    return () => to.base.received.length > before;
  },
  "commands": (from, to) => {
    let isAnswered = false;
    from.commands.send(to.network.nodeId, { kind: "deleteTopics", topics: [] }, false, from.io.deadlines.in("test", 1_000))
      .then(() => isAnswered = true, () => isAnswered = false);
    return () => isAnswered;
  },
  "requests for facts": (from, to) => {
    let isAnswered = false;
    void from.commands.facts.ask(to.network.nodeId, from.io.deadlines.in("test", 1_000)).then((answer) => isAnswered = "json" in answer);
    return () => isAnswered;
  },
  "replicated records": (from, to) => {
    expect(from.replicas.byId(TOPIC_ID, 0)!.append(batch(), unpooled, { acks: 1, internal: false })).toMatchObject({ ok: true });
    from.log.sync();
    return () => to.log.logEndOffset === from.log.logEndOffset;
  },
  "reads of remote replicas": (from, to) => {
    let isAnswered = false;
    // The other node has no such partition, and says so.
    void from.replicator.remote.read(to.network.nodeId, { topicId: TOPIC_ID, partition: 7 }, 0, 1)
      .then((answer) => isAnswered = answer === "it has not opened the partition");
    return () => isAnswered;
  },
  "forwarded requests": (from, to) => {
    let isAnswered = false;
    if (from.forwarding.canReach(to.network.nodeId)) void from.forward(to.network.nodeId, () => isAnswered = true);
    return () => isAnswered;
  },
};

/** Starts three nodes. @param listOfOne the list of nodes of node 1. The others know all nodes. */
function startThree(cluster: Cluster, listOfOne: Readonly<Record<number, number>> = ALL) {
  const nodes = [new Node(cluster, 1, ONE, listOfOne), new Node(cluster, 2, TWO, ALL), new Node(cluster, 3, THREE, ALL)] as const;
  cluster.run(100);
  return nodes;
}

for (const [traffic, send] of Object.entries(TRAFFIC)) {
  const arrives = (cluster: Cluster, from: Node, to: Node): boolean => {
    const hasArrived = send(from, to);
    for (let round = 0; round < 5; round++) {
      cluster.run(20);
      to.log.sync();
    }
    return hasArrived();
  };

  describe(`After PeerNetwork.setNodes(), ${traffic}`, () => {
    test("reach a node that was added", () => {
      using cluster = new Cluster();
      const [one, , three] = startThree(cluster, VOTERS);
      expect(arrives(cluster, one, three)).toBe(false);
      one.network.setNodes(nodesAt(ALL));
      cluster.run(10);
      expect(arrives(cluster, one, three)).toBe(true);
    });

    test("reach only the remaining nodes, until the removed node is added again", () => {
      using cluster = new Cluster();
      const [one, two, three] = startThree(cluster);
      expect(arrives(cluster, one, three)).toBe(true);
      one.network.setNodes(nodesAt(VOTERS));
      cluster.run(5_000);
      expect([arrives(cluster, one, two), arrives(cluster, one, three)]).toEqual([true, false]);
      one.network.setNodes(nodesAt(ALL));
      cluster.run(10);
      expect(arrives(cluster, one, three)).toBe(true);
    });

    test("reach a node at its new address", () => {
      using cluster = new Cluster();
      const [one, , three] = startThree(cluster);
      expect(arrives(cluster, one, three)).toBe(true);
      three.base.machine.end("process");
      const moved = new Node(cluster, 4, THREE, { ...VOTERS, 3: 4 });
      cluster.run(5_000);
      expect(arrives(cluster, one, moved)).toBe(false);
      one.network.setNodes(nodesAt({ ...VOTERS, 3: 4 }));
      cluster.run(10);
      expect(arrives(cluster, one, moved)).toBe(true);
    });
  });
}

describe("PeerNetwork.setNodes()", () => {
  test("keeps the connections of unchanged nodes", () => {
    using cluster = new Cluster();
    const [one] = startThree(cluster);
    const created = one.network.connectionsCreated;
    one.network.setNodes(nodesAt(ALL));
    one.network.setNodes(nodesAt(VOTERS));
    cluster.run(5_000);
    expect([created, one.network.connectionsCreated]).toEqual([8, 8]);
  });

  test("closes both directions to a removed node, fails its requests, and rejects its handshakes", () => {
    using cluster = new Cluster();
    const [one, , three] = startThree(cluster);
    cluster.run(2 * defaultPeerSettings.pingMs);
    const measured = () => one.network.context.roundTrips.all().map(({ node }) => node).toSorted();
    expect([measured(), cluster.network.open]).toEqual([[TWO, THREE], 24]);
    let outcome: unknown = null;
    one.forward(THREE, () => outcome = "answered").catch((error: unknown) => outcome = error);
    one.network.setNodes(nodesAt(VOTERS));
    cluster.run(5_000);
    expect(outcome).toBeInstanceOf(IoFailed);
    expect([measured(), one.commands.facts.others, one.base.down]).toEqual([[TWO], [TWO], []]);
    expect(cluster.network.open).toBe(16);
    expect(three.raft.problemOf(ONE)).toEndWith("node 3 is not one of the nodes 1, 2. Correct its id");
    expect(three.raft.hasEnded(ONE)).toBe(false);
  });

  test("rejects a removed node whose handshake was waiting for its previous process", () => {
    using cluster = new Cluster();
    const [one, , three] = startThree(cluster);
    three.base.machine.end("power");
    const again = new Node(cluster, 3, THREE, ALL);
    cluster.run(100);
    one.network.setNodes(nodesAt(VOTERS));
    cluster.run(5_000);
    expect(again.raft.problemOf(ONE)).toEndWith("node 3 is not one of the nodes 1, 2. Correct its id");
  });

  test("leaves the old address, whether the connection is open or still opening", () => {
    for (const afterMs of [0, 100]) {
      using cluster = new Cluster();
      const [one] = startThree(cluster, VOTERS);
      one.network.setNodes(nodesAt(ALL));
      if (afterMs > 0) cluster.run(afterMs);
      expect(one.forwarding.canReach(THREE)).toBe(afterMs > 0);
      one.network.setNodes(nodesAt({ ...VOTERS, 3: 2 }));
      cluster.run(100);
      expect(one.forwarding.canReach(THREE)).toBe(false);
      expect(one.raft.problemOf(THREE)).toContain("the address of node 3 leads to node 2");
    }
  });

  test("does not take a refusal at a new address as proof that the node has ended", () => {
    using cluster = new Cluster();
    const [one, , three] = startThree(cluster);
    cluster.machine(4).start();
    three.network.setNodes(nodesAt({ 2: 2 }));
    cluster.run(100);
    expect(one.raft.downSince(THREE)).not.toBeNull();
    one.network.setNodes(nodesAt({ ...VOTERS, 3: 4 }));
    cluster.run(5_000);
    expect(one.raft.problemOf(THREE)).toContain("no program listens there");
    expect(one.raft.hasEnded(THREE)).toBe(false);
  });

  test("connects to no node after close()", () => {
    using cluster = new Cluster();
    const [one] = startThree(cluster, VOTERS);
    one.network.close();
    one.network.setNodes(nodesAt(ALL));
    cluster.run(100);
    expect(one.network.connectionsCreated).toBe(4);
  });
});

test("Replicator removes a replica that has left the list from the in-sync replicas, but not while it may hold a lease", () => {
  using cluster = new Cluster();
  const [one] = startThree(cluster);
  one.network.setNodes(nodesAt(VOTERS));
  cluster.run(READ_LEASE_MS - 200);
  expect(one.inSyncRequests).toEqual([]);
  cluster.run(2 * READ_LEASE_MS);
  expect(one.inSyncRequests).toEqual([[ONE, TWO]]);
});

test("RaftPeers counts only voters for the majority and for probes of disks", () => {
  using cluster = new Cluster();
  const [one, two, three] = startThree(cluster);
  let probed = 0;
  one.raft.probeDisks(() => probed++);
  cluster.run(100);
  expect(probed).toBe(1);
  two.base.machine.end("process");
  cluster.run(100);
  expect([one.raft.isConnected(THREE), one.raft.hasMajority()]).toEqual([true, false]);
  new Node(cluster, 2, TWO, ALL);
  three.base.machine.end("process");
  cluster.run(100);
  expect([one.raft.problems(), one.raft.hasMajority()]).toEqual([[], true]);
});
