/** Exchanges Raft messages with all other nodes, whether they vote or not. Each pair of nodes has two connections, one for each direction. */
import type { Peers } from "./raft_driver.ts";
import { decode, DecodeError, type NodeId, type Reader, type RequestPrefix } from "../../protocol/mod.ts";
import type { Message } from "../../raft/types.ts";
import { type IncomingConnection, type PeerNetwork, Ping, type PurposeHandler, RAFT_PURPOSE, type VoterRule } from "../../peers/mod.ts";
import { SnapshotChunk, WalProgress } from "./messages.ts";
import { type PeerStats, RaftPeer } from "./raft_peer.ts";
import { decodeRaft } from "./raft_codec.ts";

/** State of another node's Raft log. `copying` means that the node has entries, but is still a learner. */
type ReportedLog = "empty" | "copying" | "voting";

/** Returns the handshake's rule for the first voters: all nodes must have the same founders. Otherwise they could elect two leaders. */
export function sameVoters(ids: readonly NodeId[]): VoterRule {
  const listOf = (voters: readonly number[]): string => voters.toSorted((a, b) => a - b).join(", ");
  return {
    ids,
    problemBetween(own, other) {
      const [ours, theirs] = [listOf(own.voters), listOf(other.voters)];
      if (ours === theirs) return null;
      return `node ${own.nodeId} has the voters ${ours}, and node ${other.nodeId} has ${theirs}. Start all nodes with the same list. ` +
        'A node that replaces or adds to those of a running cluster needs "--join" instead';
    },
  };
}

export class RaftPeers implements Peers, PurposeHandler {
  readonly network: PeerNetwork;
  readonly #peers: ReadonlyMap<NodeId, RaftPeer>;
  readonly #onDown: ((node: NodeId) => void)[] = [];
  readonly #onUp: (() => void)[] = [];
  /** For each node that has replied to a pre-vote, the state of its Raft log at its latest reply. */
  readonly #logs = new Map<NodeId, ReportedLog>();
  /** Nodes whose latest message has said that they have a leader. Cleared when this node hears from a leader itself. */
  readonly #withLeader = new Set<NodeId>();
  /** Called after each reply to a pre-vote. */
  onPreVoteReply: () => void = () => {};
  /** Set when the Raft core exists. */
  core: { readonly voters: readonly NodeId[] } | null = null;
  #receive: ((message: Message) => void) | null = null;

  /** Sets up the Raft connections to and from the other nodes. Call this before `network.start`. */
  constructor(network: PeerNetwork) {
    this.network = network;
    network.handle(RAFT_PURPOSE, this);
    this.#peers = network.perNode((node) => new RaftPeer(network, node, (id) => this.#down(id)), {
      removed: (_, node) => {
        this.#logs.delete(node);
        this.#withLeader.delete(node);
      },
    });
  }

  /** The voters according to the Raft log, including this node if it is one. The founders until the log is open. */
  get voters(): readonly NodeId[] {
    return this.core?.voters ?? this.network.context.identity.voters.ids;
  }
  get #otherVoters(): readonly NodeId[] {
    return this.voters.filter((id) => id !== this.network.nodeId);
  }

  send(message: Message): void {
    this.#peers.get(message.to)?.send(message);
  }

  onMessage(receive: (message: Message) => void): void {
    this.#receive = receive;
  }

  onPeerDown(listener: (node: NodeId) => void): void {
    this.#onDown.push(listener);
  }

  /** Registers a listener that is called when another node has connected to this one. */
  onPeerUp(listener: () => void): void {
    this.#onUp.push(listener);
  }

  downSince(node: NodeId): number | null {
    return this.#peers.get(node)?.downSince ?? null;
  }

  hasEnded(node: NodeId): boolean {
    return this.#peers.get(node)?.hasEnded ?? false;
  }

  isConnected(node: NodeId): boolean {
    return this.#peers.get(node)?.isConnected ?? false;
  }

  /** Returns true unless the node is known to be down. */
  mayRun(node: NodeId): boolean {
    return this.#peers.get(node)?.connection.isPeerRunning ?? false;
  }

  /** Returns true if the node has reported a leader since this node last heard from one. */
  reportsLeader(node: NodeId): boolean {
    return this.#withLeader.has(node);
  }

  /** Tests the disk of each other voter. Calls `done` once for each: when its disk has completed a sync, or if it is unreachable. */
  probeDisks(done: () => void): void {
    for (const node of this.#otherVoters) {
      const connection = this.#peers.get(node)?.connection;
      if (connection?.isOpen) connection.request(Ping, { probesDisk: true }, done, done);
      else done();
    }
  }

  /** Returns why other voters cannot be reached, and what to do about it. */
  problems(): readonly string[] {
    return this.#otherVoters.map((node) => this.problemOf(node)).filter((problem) => problem !== null);
  }

  /** Returns whether this node can reach a majority of the voters, counting itself if it is one. */
  hasMajority(): boolean {
    return 2 * this.problems().length < this.voters.length;
  }

  /** Returns why one node cannot be reached, or null. */
  problemOf(node: NodeId): string | null {
    const peer = this.#peers.get(node);
    return peer === undefined ? `node ${node} is not in the list of nodes` : peer.problem;
  }

  /** Returns the reachable voters whose latest reply to a pre-vote has reported the given state of their Raft log. */
  nodesWithLog(state: ReportedLog): readonly NodeId[] {
    return this.#otherVoters.filter((id) => this.#logs.get(id) === state && this.problemOf(id) === null);
  }

  /** Reports this node's WAL progress now. Otherwise a node that gets no Raft messages from this one learns it with the next ping. */
  reportProgress(): void {
    for (const peer of this.#peers.values()) peer.reportProgress();
  }

  stats(): readonly PeerStats[] {
    return Array.from(this.#peers.values(), (peer) => peer.stats());
  }

  #down(id: NodeId): void {
    for (const listener of this.#onDown) listener(id);
  }

  // ── called by the listener ──────────────────────────────────────────────────────────────────────────────────────────

  onOpen(connection: IncomingConnection): void {
    this.#peers.get(connection.nodeId)!.connected(connection);
    for (const listener of this.#onUp) listener();
  }

  onRequest(connection: IncomingConnection, { apiKey, apiVersion, correlationId }: RequestPrefix, body: Reader): void {
    const from = connection.nodeId;
    const to = this.network.nodeId;
    const peer = this.#peers.get(from)!;
    if (apiKey === WalProgress.apiKey) {
      const { directoryId, incarnationId } = connection.peer;
      const { sequence } = decode(WalProgress, apiVersion, body);
      return this.network.context.identity.disk?.witness.record({ nodeId: from, directoryId, incarnationId, sequence });
    }
    if (apiKey === SnapshotChunk.key) {
      const chunk = decode(SnapshotChunk.request, apiVersion, body);
      const { nextOffset, snapshot } = peer.snapshots.receive(chunk);
      connection.respond(SnapshotChunk, correlationId, { nextOffset });
      if (snapshot !== null) this.#deliver(peer, { kind: "snapshot", from, to, term: chunk.term, sentAt: chunk.sentAt, ...snapshot });
      return;
    }
    const message = decodeRaft(apiKey, apiVersion, body, from, to);
    if (message === null) throw new DecodeError("request header", "apiKey", `${apiKey} is unknown`, 0);
    if (message.kind === "append" && message.entries.length > 0) peer.snapshots.release();
    this.#deliver(peer, message);
  }

  #deliver(peer: RaftPeer, message: Message): void {
    peer.messagesReceived++;
    if (message.kind === "preVoteReply" && message.hasLeader) this.#withLeader.add(message.from);
    else if (message.kind !== "append") this.#withLeader.delete(message.from);
    else if (this.#withLeader.size > 0) this.#withLeader.clear();
    this.#receive?.(message);
    if (message.kind !== "preVoteReply") return;
    this.#logs.set(message.from, message.isEmpty ? "empty" : message.isCopying ? "copying" : "voting");
    this.onPreVoteReply();
  }

  onClose(connection: IncomingConnection, byPeer: boolean): void {
    this.#peers.get(connection.nodeId)!.disconnected(connection, byPeer);
  }
}
