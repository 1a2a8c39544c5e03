/**
 * The network for simulations of Raft over TCP: runs the real node-to-node transport (`lib/peers`) on simulated TCP. Checks that
 * messages arrive unchanged, at most once and in order, and that no connection is lost or leaked.
 */
import { type Peers, RaftPeers, sameVoters } from "../../controller/mod.ts";
import type { Io } from "../../io/mod.ts";
import { type IncomingConnection, type LocalNode, PeerNetwork, type PeerNode } from "../../peers/mod.ts";
import { type NodeId, uuidFromBytes, ZERO_UUID } from "../../protocol/mod.ts";
import type { Message } from "../../raft/mod.ts";
import type { Machine } from "../machine.ts";
import { Network } from "../net/network.ts";
import type { NetFault } from "../plan.ts";
import type { Knobs } from "../raft/knobs.ts";
import { LeaderIsolation, type NodeIsolation } from "../raft/leader_isolation.ts";
import type { RaftNetwork } from "../raft/network.ts";
import type { World } from "../world.ts";
import { DeliveryCheck } from "./delivery_check.ts";

const PORT = 9093;
/** Maximum time until all nodes are connected again after all faults have ended. */
const CONNECTED_MS = 15_000;

interface Node {
  readonly id: NodeId;
  readonly machine: Machine;
  readonly received: () => void;
  peers: RaftPeers | null;
}

/** Checks that a connection is closed before its replacement opens. Its late messages are too rare for `DeliveryCheck` to find. */
class CheckedPeers extends RaftPeers {
  readonly #world: World;
  readonly #latest = new Map<NodeId, IncomingConnection>();

  constructor(world: World, network: PeerNetwork) {
    super(network);
    this.#world = world;
  }

  override onOpen(connection: IncomingConnection): void {
    const { nodeId: from } = connection;
    if (this.#latest.get(from)?.socket.isClosed === false) {
      this.#world.fail(`Node ${this.network.nodeId} has two open connections from node ${from}`);
    }
    this.#latest.set(from, connection);
    super.onOpen(connection);
  }
}

export class PeerConnections implements RaftNetwork, NodeIsolation {
  readonly net: Network;
  readonly #world: World;
  readonly #knobs: Knobs;
  readonly #voters: readonly PeerNode[];
  readonly #nodes: Node[] = [];
  readonly #delivery: DeliveryCheck;
  /** Isolates newly elected leaders. Created when the first `leaderCut` fault occurs. */
  #leaderIsolation: LeaderIsolation | null = null;

  constructor(world: World, voters: readonly NodeId[], knobs: Knobs) {
    const { delayMs, loss } = knobs.world;
    this.#world = world;
    this.#knobs = knobs;
    this.#voters = voters.map((id) => ({ id, address: { host: nameOf(id), port: PORT } }));
    this.#delivery = new DeliveryCheck(world);
    this.net = new Network(world, { delayMsMin: delayMs / 4, delayMsMax: delayMs, lossShare: loss });
  }

  addNode(id: NodeId, machine: Machine, received: () => void): void {
    this.#nodes.push({ id, machine, received, peers: null });
  }

  attach(id: NodeId, io: Io, sent: (message: Message) => void): Peers {
    const node = this.#nodes.find((one) => one.id === id)!;
    const owner = node.machine.process!;
    const local: LocalNode = {
      nodeId: id,
      incarnationId: uuidFromBytes(io.random("incarnation").bytes(16)),
      clusterId: () => ZERO_UUID,
      voters: sameVoters(this.#voters.map(({ id }) => id)),
    };
    const peers = node.peers = new CheckedPeers(this.#world, new PeerNetwork(io, local, this.#voters, this.#knobs.peers));
    peers.network.start({ host: nameOf(id), port: PORT }).catch((error: unknown) => {
      if (owner.alive) this.#world.fail(`Node ${id} cannot listen for other nodes: ${String(error)}`);
    });
    return {
      send: (message) => {
        if (!owner.alive) return;
        sent(message);
        this.#leaderIsolation?.beforeSend(message);
        this.#delivery.sent(message);
        peers.send(message);
      },
      onPeerDown: (listener) => peers.onPeerDown(listener),
      downSince: (node) => peers.downSince(node),
      hasEnded: (node) => peers.hasEnded(node),
      onMessage: (receive) =>
        peers.onMessage((message) => {
          this.#delivery.received(message);
          receive(message);
          node.received();
        }),
    };
  }

  apply(fault: NetFault): void {
    this.net.apply(fault);
  }

  cutNextLeader(messages: number, forMs: number): void {
    (this.#leaderIsolation ??= new LeaderIsolation(this)).isolateNext({ messages, forMs });
  }

  isolate(node: NodeId, forMs: number): void {
    for (const { id } of this.#nodes) if (id !== node) this.#cut(node, id, forMs);
  }

  reconnect(node: NodeId): void {
    this.net.heal(nameOf(node));
  }

  heal(nodes: readonly NodeId[]): void {
    this.#leaderIsolation = null;
    this.net.heal();
    for (const { id } of this.#nodes) if (!nodes.includes(id)) this.isolate(id, Infinity);
  }

  #cut(one: NodeId, other: NodeId, forMs: number): void {
    const at = this.#world.now;
    this.net.apply({ kind: "cut", at, from: nameOf(one), to: nameOf(other), forMs });
    this.net.apply({ kind: "cut", at, from: nameOf(other), to: nameOf(one), forMs });
  }

  checkFinalState(): void {
    for (const { id, peers } of this.#nodes) {
      const invalid = peers!.stats().find(({ invalidConnections }) => invalidConnections > 0);
      if (invalid !== undefined) return this.#world.fail(`Node ${id} received invalid data from node ${invalid.id}`);
    }
    const expected = this.#nodes.length * (this.#nodes.length - 1);
    const isConnected = (): boolean =>
      this.net.open === expected && this.#nodes.every(({ peers }) => peers!.stats().every(({ connectionsOpen }) => connectionsOpen === 2));
    this.#world.run(this.#world.now + CONNECTED_MS, isConnected);
    if (isConnected() || this.#world.violation !== null) return;
    const open = this.#nodes.map(({ id, peers }) =>
      `node ${id}: ${peers!.stats().map((peer) => `${peer.connectionsOpen} with ${peer.id}`).join(", ")}`
    );
    this.#world.fail(`Not all nodes are connected ${CONNECTED_MS} ms after the faults: ${this.net.open} connections, ${open.join("; ")}`);
  }
}

const nameOf = (id: NodeId): string => `node${id}`;
