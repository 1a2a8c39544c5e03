/** Accepts connections from other nodes. After the handshake, passes each connection to the handler for its purpose, such as `raft`. */
import type { Address, Deadline, Listener, Socket } from "../io/mod.ts";
import type { NodeId } from "../protocol/mod.ts";
import type { FramedSocket } from "./framed_socket.ts";
import { duplicate, type Introduction, oldCopy, RAFT_PURPOSE, wrongNode } from "./handshake.ts";
import { type HelloRequest, IncomingConnection, type PurposeHandler } from "./incoming.ts";
import type { PeerContext } from "./outgoing.ts";
import { handshakeMs } from "./settings.ts";

export class PeerListener {
  readonly #context: PeerContext;
  readonly #handlers = new Map<string, PurposeHandler>();
  readonly #all = new Set<IncomingConnection>();
  /** Open connections by purpose and node. There is at most one connection for each purpose and node. */
  readonly #identified = new Map<string, IncomingConnection>();
  #listener: Listener | null = null;
  readonly #onOpen: (node: NodeId) => void;

  /** @param onOpen called when another node has opened a connection. */
  constructor(context: PeerContext, onOpen: (node: NodeId) => void) {
    this.#context = context;
    this.#onOpen = onOpen;
  }

  /** Sets the handler for connections with a purpose such as `raft`. Call this before `listen`. */
  handle(purpose: string, handler: PurposeHandler): void {
    this.#handlers.set(purpose, handler);
  }

  /** @throws {IoFailed} if the address cannot be used. */
  async listen(address: Address, deadline: Deadline): Promise<Address> {
    const { io, security } = this.#context;
    this.#listener = await io.net.listen(address, (socket) => this.#accept(socket), deadline, security.listen);
    return this.#listener.address;
  }

  close(): void {
    this.#listener?.close();
    this.#listener = null;
    for (const connection of this.#all) connection.socket.close("this node is stopping");
  }

  /** Closes the open connections from a node. */
  closeFrom(node: NodeId, why: string): void {
    for (const connection of [...this.#identified.values()]) if (connection.nodeId === node) connection.socket.close(why);
  }

  #accept(socket: Socket): FramedSocket {
    const { settings, security } = this.#context;
    const connection = new IncomingConnection(this.#context, socket, {
      greeted: (hello) => this.#greeted(connection, hello),
      refused: (why) => this.#logRejected(connection, why),
      closed: (why, byPeer) => this.#closed(connection, why, byPeer),
    });
    this.#all.add(connection);
    const limitMs = handshakeMs(settings, security);
    connection.socket.closeAfter(limitMs, `no handshake within ${limitMs} ms`);
    if (this.#all.size - this.#identified.size > settings.unidentifiedMax) {
      // Close the oldest one. Otherwise silent connections could keep the other nodes from connecting.
      this.#all.values().find(({ isOpen }) => !isOpen)!.socket.close("too many connections without a handshake");
    }
    return connection.socket;
  }

  #greeted(connection: IncomingConnection, hello: HelloRequest): void {
    const { io, settings: { pingMs }, identity } = this.#context;
    const own = identity.introduce();
    const isForOther = hello.receiverId !== own.nodeId && hello.nodeId !== own.nodeId;
    const problem = isForOther ? wrongNode(hello.receiverId, own.nodeId) : identity.problemWith(hello) ?? this.#problemOf(hello.purpose);
    if (problem !== null) {
      if (hello.hasController && hello.receiverId === own.nodeId && hello.originId !== own.originId) identity.cluster?.claimedBy?.(hello);
      return this.#reject(connection, own, problem);
    }
    const reportedSequence = this.#reportedSequence(hello);
    const fork = hello.commit < 0 ? null : identity.disk?.compare(hello.nodeId, hello) ?? null;
    if (fork !== null) return this.#reject(connection, own, fork, reportedSequence);
    // Without terms to compare, this node cannot follow an old copy safely.
    const isRisky = hello.purpose === RAFT_PURPOSE && hello.terms.length === 0 && identity.disk?.isStarting;
    if (isRisky && reportedSequence > hello.recoveredSequence) {
      return this.#reject(connection, own, oldCopy(hello.nodeId, own.nodeId), reportedSequence);
    }
    const known = this.#identified.get(keyOf(hello));
    if (known === undefined || known.peer.incarnationId === hello.incarnationId) return this.#open(connection, own, hello);
    // There is still a connection from another process with this node id. If that process has died without closing its connection, it sends
    // nothing more, and the new connection replaces the old one. If it sends another ping on any connection, two nodes have the same id,
    // and the new one is rejected.
    const before = this.#connectionsOf(known.peer).map(({ socket }) => ({ socket, received: socket.received }));
    io.timers.after(2 * pingMs, () => {
      if (connection.socket.isClosed) return;
      const isSilent = before.every(({ socket, received }) => socket.isClosed || socket.received === received);
      // The node may have left the list meanwhile.
      const problem = isSilent ? identity.problemWith(hello) : duplicate(hello.nodeId);
      if (problem === null) this.#open(connection, own, hello);
      else this.#reject(connection, own, problem);
    });
  }

  #reportedSequence(hello: HelloRequest): number {
    return this.#context.identity.disk?.witness.sequenceBefore(hello) ?? 0;
  }

  /** Returns the open connections from one process. */
  #connectionsOf({ nodeId, incarnationId }: HelloRequest): IncomingConnection[] {
    return [...this.#identified.values()].filter(({ peer }) => peer.nodeId === nodeId && peer.incarnationId === incarnationId);
  }

  #problemOf(purpose: string): string | null {
    if (this.#handlers.has(purpose)) return null;
    const { nodeId } = this.#context.identity;
    return `node ${nodeId} does not support connections for "${purpose}". Upgrade node ${nodeId}`;
  }

  #open(connection: IncomingConnection, own: Introduction, hello: HelloRequest): void {
    const key = keyOf(hello);
    const handler = this.#handlers.get(hello.purpose)!;
    this.#context.identity.accepted(hello);
    this.#context.identity.cluster?.nodes.heard(hello.nodeId as NodeId, hello);
    const known = this.#identified.get(key);
    // The old connection may still contain messages. They must not arrive after those of the new connection.
    known?.socket.close("replaced by a newer connection");
    if (known !== undefined && known.peer.incarnationId !== hello.incarnationId) this.#closeAllOf(known.peer, "the node has restarted");
    this.#identified.set(key, connection);
    connection.open(own, hello, handler, this.#reportedSequence(hello));
    handler.onOpen(connection);
    this.#onOpen(connection.nodeId);
  }

  #closeAllOf(peer: HelloRequest, why: string): void {
    for (const { socket } of this.#connectionsOf(peer)) socket.close(why);
  }

  #reject(connection: IncomingConnection, own: Introduction, problem: string, reportedSequence = 0): void {
    connection.reject(own, problem, reportedSequence);
    this.#logRejected(connection, problem);
  }

  #logRejected({ socket: { remote } }: IncomingConnection, cause: string): void {
    this.#context.log.write("warn", "Rejected a connection to the listener for other nodes", cause, { remote, cause });
  }

  #closed(connection: IncomingConnection, why: string, byPeer: boolean): void {
    this.#all.delete(connection);
    if (connection.isOpen) {
      const key = keyOf(connection.peer);
      if (this.#identified.get(key) === connection) this.#identified.delete(key);
      connection.handler.onClose(connection, byPeer);
      // The other connections get pings only rarely, so they would notice the failure much later.
      if (connection.peer.purpose === RAFT_PURPOSE && connection.socket.wasSilent) this.#closeAllOf(connection.peer, "the node is silent");
      if (byPeer || this.#listener === null) return;
      const node = connection.nodeId;
      this.#context.log.write("info", "Closed a connection from another node", `${node} ${why}`, { node, cause: why });
    } else if (!byPeer && this.#listener !== null) {
      this.#logRejected(connection, why);
    }
  }
}

const keyOf = ({ purpose, nodeId }: { readonly purpose: string; readonly nodeId: number }): string => `${purpose}/${nodeId}`;
