/**
 * Manages this node's connections to the other nodes of the cluster. Each kind of traffic (a "purpose", such as `raft` or `replication`)
 * has separate connections, so that bulk data does not delay heartbeats. A node sends requests only on its outgoing connections.
 */
import type { Address, Io } from "../io/mod.ts";
import type { NodeId } from "../protocol/mod.ts";
import { RoundTrips } from "./round_trips.ts";
import { ConnectionLog } from "./connection_log.ts";
import { Identity, type LocalNode } from "./handshake.ts";
import type { PurposeHandler } from "./incoming.ts";
import { PeerListener } from "./listener.ts";
import { OutgoingConnection, type OutgoingOwner, type PeerContext } from "./outgoing.ts";
import { defaultPeerSettings, type PeerSettings } from "./settings.ts";

export interface Voter {
  readonly id: NodeId;
  /** Address of the voter's listener for other nodes. */
  readonly address: Address;
}

const LISTEN_MS = 5_000;

export class PeerNetwork {
  readonly context: PeerContext;
  /** All voters except this node. */
  readonly others: readonly Voter[];
  readonly #listener: PeerListener;
  readonly #connections: OutgoingConnection[] = [];

  /** @param voters all voters, including this node. */
  constructor(io: Io, local: LocalNode, voters: readonly Voter[], settings: Partial<PeerSettings> = {}) {
    const all = { ...defaultPeerSettings, ...settings };
    const roundTrips = new RoundTrips(all.roundTripMaxMs);
    this.context = {
      io,
      identity: new Identity(local, voters.map(({ id }) => id), roundTrips),
      settings: all,
      roundTrips,
      probeDisk: local.probeDisk ?? ((done) => done()),
      log: new ConnectionLog(io.clock),
    };
    this.others = voters.filter(({ id }) => id !== local.nodeId);
    this.#listener = new PeerListener(this.context, (node) => {
      // The node is running, so connect at once instead of waiting for the next attempt.
      for (const connection of this.#connections) if (connection.peerId === node) connection.connectNow();
      this.checkConnectionsTo(node);
    });
  }

  get nodeId(): NodeId {
    return this.context.identity.nodeId;
  }

  /** Sets the handler for incoming connections with the given purpose, such as `raft`. Call this before `start`. */
  handle(purpose: string, handler: PurposeHandler): void {
    this.#listener.handle(purpose, handler);
  }

  /**
   * Creates an outgoing connection to `voter` for a purpose such as `raft`. Call this before `start`, which opens the connection. It
   * reconnects after each failure.
   */
  connectTo(voter: Voter, purpose: string, owner: OutgoingOwner): OutgoingConnection {
    const connection = new OutgoingConnection(this.context, voter, purpose, owner);
    this.#connections.push(connection);
    return connection;
  }

  /** Pings all connections to a node soon. Call this if the node may have failed or restarted without closing them. */
  checkConnectionsTo(node: NodeId): void {
    for (const connection of this.#connections) if (connection.peerId === node) connection.pingSoon();
  }

  /** Returns whether a node has stopped answering pings on any connection, or has been unreachable for longer than a reconnect takes. */
  isCutOff(node: NodeId): boolean {
    return this.#connections.some((connection) => connection.peerId === node && connection.isCutOff);
  }

  /** Listens for the other voters and connects to them. Returns the address. @throws {IoFailed} if the address cannot be used. */
  async start(listen: Address): Promise<Address> {
    const address = await this.#listener.listen(listen, this.context.io.deadlines.in("peer.listen", LISTEN_MS));
    this.connect();
    return address;
  }

  /** Connects to the other voters. Call this instead of `start` if this node only sends requests. */
  connect(): void {
    for (const connection of this.#connections) connection.connect();
  }

  /** Number of connections that this node has opened since startup. Once all nodes are connected, it grows only through reconnects. */
  get connectionsCreated(): number {
    return this.#connections.reduce((sum, { created }) => sum + created, 0);
  }

  close(): void {
    for (const connection of this.#connections) connection.stop();
    this.#listener.close();
  }
}
