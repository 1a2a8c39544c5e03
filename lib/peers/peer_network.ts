/**
 * Manages this node's connections to the other nodes of the cluster. Each kind of traffic (a "purpose", such as `raft` or `replication`)
 * has separate connections, so that bulk data does not delay heartbeats. A node sends requests only on its outgoing connections.
 *
 * The list of nodes can change at any time. It is separate from the list of voters (decision 42).
 */
import { invariant } from "../base/mod.ts";
import type { Address, Io } from "../io/mod.ts";
import type { NodeId } from "../protocol/mod.ts";
import { NO_SECURITY } from "./authentication.ts";
import { RoundTrips } from "./round_trips.ts";
import { ClusterClock } from "./cluster_clock.ts";
import { ConnectionLog } from "./connection_log.ts";
import { Delays } from "./delays.ts";
import { Identity, type LocalNode } from "./handshake.ts";
import type { PurposeHandler } from "./incoming.ts";
import { PeerListener } from "./listener.ts";
import type { PeerNode } from "./node_list.ts";
import { OutgoingConnection, type OutgoingOwner, type PeerContext } from "./outgoing.ts";
import { defaultPeerSettings, type PeerSettings } from "./settings.ts";

/** Callbacks for changes of the list of nodes. The map that `perNode` returns already shows the change. */
export interface NodeChanges<Value> {
  added?(value: Value): void;
  /** Called after all connections from and to the node were closed. */
  removed?(value: Value, node: NodeId): void;
}

const LISTEN_MS = 5_000;
const REMOVED = "the node was removed from the list of nodes";

export class PeerNetwork {
  readonly context: PeerContext;
  /** The list of nodes, without this node. */
  readonly #addresses = new Map<NodeId, Address>();
  readonly #users: { add(node: NodeId): void; remove(node: NodeId): void }[] = [];
  readonly #listener: PeerListener;
  #connections: readonly OutgoingConnection[] = [];
  #phase: "created" | "running" | "closed" = "created";
  /** Number of connections that were opened to nodes that have left the list. */
  #createdBefore = 0;

  /** @param nodes the first list of nodes. See `setNodes`. If `io` has a `ClusterClock`, the network keeps it up to date. */
  constructor(io: Io, local: LocalNode, nodes: readonly PeerNode[], settings: Partial<PeerSettings> = {}) {
    const all = { ...defaultPeerSettings, ...settings };
    const roundTrips = new RoundTrips(all.roundTripMaxMs);
    const clock = io.clock instanceof ClusterClock ? io.clock : new ClusterClock(io.clock);
    this.#users.push(clock);
    this.context = {
      clock,
      io,
      identity: new Identity(local, () => [local.nodeId, ...this.others], roundTrips),
      settings: all,
      security: local.security ?? NO_SECURITY,
      hostOf: (node) => this.#addresses.get(node as NodeId)?.host,
      hosts: () => [...this.#addresses.values(), this.context.identity.introduce()].map(({ host }) => host),
      roundTrips,
      delays: new Delays(io.clock, () => this.#addresses.size + 1),
      probeDisk: local.probeDisk ?? ((done) => done()),
      log: new ConnectionLog(io.clock),
    };
    this.#listener = new PeerListener(this.context, (node) => {
      // The node is running, so connect at once instead of waiting for the next attempt.
      for (const connection of this.#connections) if (connection.peerId === node) connection.connectNow();
      this.checkConnectionsTo(node);
    });
    this.setNodes(nodes);
    const list = local.cluster?.nodes;
    if (list !== undefined) list.onChange = () => this.#phase === "closed" || this.setNodes(list.nodes);
  }

  get nodeId(): NodeId {
    return this.context.identity.nodeId;
  }

  /** Ids of all nodes in the list, except this node. */
  get others(): readonly NodeId[] {
    return [...this.#addresses.keys()];
  }

  /**
   * Replaces the list of nodes. Connects to new nodes and to changed addresses, and closes the connections from and to missing nodes.
   * Requests on a closed connection are reported as lost. An entry for this node is ignored.
   */
  setNodes(nodes: readonly PeerNode[]): void {
    const wanted = new Map(nodes.filter(({ id }) => id !== this.nodeId).map(({ id, address }) => [id, address]));
    for (const id of this.others) if (!wanted.has(id)) this.#remove(id);
    for (const [id, address] of wanted) {
      const known = this.#addresses.get(id);
      if (known?.host === address.host && known.port === address.port) continue;
      this.#addresses.set(id, address);
      for (const connection of this.#connections) if (connection.peerId === id) connection.moveTo(address);
      if (known !== undefined) continue;
      for (const user of this.#users) user.add(id);
    }
  }

  #remove(node: NodeId): void {
    this.#addresses.delete(node);
    const connections = this.#connections.filter(({ peerId }) => peerId === node);
    this.#connections = this.#connections.filter(({ peerId }) => peerId !== node);
    for (const connection of connections) {
      this.#createdBefore += connection.created;
      connection.stop(REMOVED);
    }
    this.#listener.closeFrom(node, REMOVED);
    for (const user of this.#users) user.remove(node);
  }

  /**
   * Returns a map that has one value for each other node, and follows the list of nodes. A value survives a change of the address.
   * @param create called for each node in the list, and for each node that is added later. It usually calls `connectTo`.
   */
  perNode<Value>(create: (node: NodeId) => Value, changes: NodeChanges<Value> = {}): ReadonlyMap<NodeId, Value> {
    const values = new Map(this.others.map((node) => [node, create(node)]));
    this.#users.push({
      add(node) {
        const value = create(node);
        values.set(node, value);
        changes.added?.(value);
      },
      remove(node) {
        const value = values.get(node)!;
        values.delete(node);
        changes.removed?.(value, node);
      },
    });
    return values;
  }

  /** Sets the handler for incoming connections with the given purpose, such as `raft`. Call this before `start`. */
  handle(purpose: string, handler: PurposeHandler): void {
    this.#listener.handle(purpose, handler);
  }

  /**
   * Creates an outgoing connection to a node in the list, for a purpose such as `raft`. It opens once the network has started, and
   * reconnects after each failure until the node leaves the list.
   */
  connectTo(node: NodeId, purpose: string, owner: OutgoingOwner = {}): OutgoingConnection {
    const address = this.#addresses.get(node);
    invariant(address !== undefined, "connections lead only to nodes in the list");
    const connection = new OutgoingConnection(this.context, { id: node, address }, purpose, owner);
    this.#connections = [...this.#connections, connection];
    if (this.#phase === "running") connection.connect();
    return connection;
  }

  /** Pings all connections to a node soon. Call this if the node may have failed or restarted without closing them. */
  checkConnectionsTo(node: NodeId): void {
    for (const connection of this.#connections) if (connection.peerId === node) connection.pingSoon();
  }

  isConnectedTo(node: NodeId): boolean {
    return this.#connections.some((connection) => connection.peerId === node && connection.isOpen);
  }

  /** Returns whether a node has stopped answering pings on any connection, or has been unreachable for longer than a reconnect takes. */
  isCutOff(node: NodeId): boolean {
    return this.#connections.some((connection) => connection.peerId === node && connection.isCutOff);
  }

  /** Returns whether a large ping to a node is unanswered, although the handshake before it has passed. */
  isProbing(node: NodeId): boolean {
    return this.#connections.some((connection) => connection.peerId === node && connection.isProbing);
  }

  /** Returns the nodes that get small packets from this node, but no large ones. */
  withoutLargePackets(): readonly NodeId[] {
    return this.#connections.filter(({ losesLargePackets }) => losesLargePackets).map(({ peerId }) => peerId);
  }

  /** Listens for the other nodes and connects to them. Returns the address. @throws {IoFailed} if the address cannot be used. */
  async start(listen: Address): Promise<Address> {
    const address = await this.#listener.listen(listen, this.context.io.deadlines.in("peer.listen", LISTEN_MS));
    this.connect();
    return address;
  }

  /** Connects to the other nodes. Call this instead of `start` if this node only sends requests. */
  connect(): void {
    if (this.#phase !== "created") return;
    this.#phase = "running";
    for (const connection of this.#connections) connection.connect();
  }

  /** Number of connections that this node has opened since startup. Once all nodes are connected, it grows only through reconnects. */
  get connectionsCreated(): number {
    return this.#connections.reduce((sum, { created }) => sum + created, this.#createdBefore);
  }

  close(): void {
    this.#phase = "closed";
    for (const connection of this.#connections) connection.stop("this node is stopping");
    this.#listener.close();
  }
}
