/** The connections with one other node: sends Raft messages to it, and counts the traffic in both directions. */
import { type NodeId, Writer } from "../../protocol/mod.ts";
import type { Message } from "../../raft/types.ts";
import { type IncomingConnection, type OutgoingConnection, type PeerContext, type PeerNetwork, RAFT_PURPOSE } from "../../peers/mod.ts";
import { WalProgress } from "./messages.ts";
import { encodeRaft, frameOf, type RaftMessage } from "./raft_codec.ts";
import { SendQueue } from "./send_queue.ts";
import { SnapshotReceiver, SnapshotSender } from "./snapshot_transfer.ts";

/** Counters of the connections with one node, since the start of the process. */
export interface PeerStats {
  readonly id: NodeId;
  /** Number of connections that this node has opened to the peer. A value above 1 means that it had to reconnect. */
  readonly connectionsCreated: number;
  /** Number of open connections. There is at most one in each direction. */
  readonly connectionsOpen: number;
  readonly messagesSent: number;
  readonly messagesDropped: number;
  readonly messagesReceived: number;
  readonly bytesSent: number;
  readonly bytesReceived: number;
  /** Connections that were closed because the other node sent invalid data. Anything but 0 is a bug. */
  readonly invalidConnections: number;
}

/** Another node, with the connections in both directions. */
export class RaftPeer {
  readonly connection: OutgoingConnection;
  readonly snapshots: SnapshotReceiver;
  messagesReceived = 0;
  /** Time at which the other node closed all its connections, probably by crashing. Reset to null when the node reconnects. */
  downSince: number | null = null;
  /** True if the other node's process has certainly exited: it closed its connections, and an attempt to reconnect was refused. */
  hasEnded = false;
  readonly #id: NodeId;
  readonly #context: PeerContext;
  readonly #onDown: (id: NodeId) => void;
  readonly #queue: SendQueue;
  readonly #sender: SnapshotSender;
  readonly #writer = new Writer();
  #incoming: IncomingConnection | null = null;
  /** WAL progress that was last sent on the current connection. */
  #reportedSequence = 0;
  #messagesSent = 0;
  #oversizedDropped = 0;
  #receivedBefore = 0;
  #invalid = 0;

  constructor(network: PeerNetwork, id: NodeId, onDown: (id: NodeId) => void) {
    const { context } = network;
    const { settings } = context;
    this.#id = id;
    this.#context = context;
    this.#onDown = onDown;
    this.#queue = new SendQueue(settings);
    this.snapshots = new SnapshotReceiver(settings.snapshotBytesMax);
    this.connection = network.connectTo(id, RAFT_PURPOSE, {
      onOpen: () => this.#sendQueued(),
      onWritable: () => this.#sendQueued(),
      onRoundTrip: (ms) => context.roundTrips.measured(id, ms),
      onPing: () => this.reportProgress(),
      onClose: (byPeer) => {
        this.#reportedSequence = 0;
        context.roundTrips.disconnected(id);
        this.#sender.interrupted();
        network.checkConnectionsTo(id);
        if (byPeer && this.#incoming === null) this.#down();
      },
      onRefused: () => {
        if (this.downSince !== null && !this.hasEnded) this.#ended();
      },
    });
    this.#sender = new SnapshotSender(this.connection, settings.snapshotChunkBytes);
  }

  send(message: Message): void {
    if (message.kind === "snapshot") {
      if (message.data.length > this.#context.settings.snapshotBytesMax) return this.#dropOversized("snapshot", message.data.length);
      this.#messagesSent++;
      return this.#sender.send(message);
    }
    if (this.connection.isWritable && this.#queue.length === 0) this.#write(message);
    else this.#queue.push(message);
  }

  reportProgress(): void {
    if (this.connection.isOpen) this.connection.send(...this.#progressFrames());
  }

  #sendQueued(): void {
    while (this.#queue.length > 0 && this.connection.isWritable) this.#write(this.#queue.shift()!);
    this.#sender.sendNext();
  }

  /** Returns a report of how far this node's WAL has grown, if that is news. It must precede messages that depend on the WAL. */
  #progressFrames(): readonly Uint8Array[] {
    const sequence = this.#context.identity.disk?.sequence() ?? 0;
    const { version } = this.connection;
    if (sequence <= this.#reportedSequence) return [];
    this.#reportedSequence = sequence;
    return [frameOf(WalProgress, { sequence }, version, this.#writer)];
  }

  #write(message: RaftMessage): void {
    const frame = encodeRaft(message, this.connection.version, this.#writer);
    if (frame.length > this.#context.settings.messageBytesMax) return this.#dropOversized(message.kind, frame.length);
    this.connection.send(...this.#progressFrames(), frame);
    this.#messagesSent++;
  }

  /**
   * Logs and counts a message that is dropped for exceeding `messageBytesMax`. Replication to the other node cannot continue until that
   * limit is raised.
   */
  #dropOversized(kind: Message["kind"], bytes: number): void {
    this.#oversizedDropped++;
    this.#context.log.write("error", "Cannot send a message to another node: it is too large", this.#id, { node: this.#id, kind, bytes });
  }

  connected(connection: IncomingConnection): void {
    this.#incoming = connection;
    this.downSince = null;
    this.hasEnded = false;
  }

  disconnected(connection: IncomingConnection, byPeer: boolean): void {
    this.#receivedBefore += connection.socket.receivedBytes;
    if (connection.socket.hasInvalidData) this.#invalid++;
    if (this.#incoming !== connection) return;
    this.#incoming = null;
    if (byPeer && !this.connection.isOpen) this.#down();
  }

  #ended(): void {
    this.hasEnded = true;
    this.#onDown(this.#id);
  }

  #down(): void {
    this.downSince = this.#context.io.clock.mono();
    this.#onDown(this.#id);
  }

  /** True if the connections in both directions are open. Can stay true for up to three ping intervals after the peer stops responding. */
  get isConnected(): boolean {
    return this.connection.isOpen && this.#incoming !== null;
  }

  /** Why the two nodes cannot exchange messages, and what to do about it. Null if there is no such reason. */
  get problem(): string | null {
    const { problem, isOpen, address: { host, port } } = this.connection;
    if (problem !== null) return `node ${this.#id} at ${host}:${port}: ${problem}`;
    if (!isOpen || this.#incoming !== null) return null;
    return `node ${this.#id} does not connect to this node. Check this node's address in its list of voters, and firewalls between the nodes`;
  }

  stats(): PeerStats {
    return {
      id: this.#id,
      connectionsCreated: this.connection.created,
      connectionsOpen: Number(this.connection.isOpen) + Number(this.#incoming !== null),
      messagesSent: this.#messagesSent,
      messagesDropped: this.#queue.dropped + this.#oversizedDropped,
      messagesReceived: this.messagesReceived,
      bytesSent: this.connection.sentBytes,
      bytesReceived: this.#receivedBefore + (this.#incoming?.socket.receivedBytes ?? 0),
      invalidConnections: this.#invalid + this.connection.invalid,
    };
  }
}
