/**
 * An incoming connection from another node. Handles the authentication, the handshake and pings, and passes all other requests to
 * the handler for the connection's purpose (such as `raft`).
 */
import { invariant } from "../base/mod.ts";
import { type BufferPool, type BufferRef, type Socket, stopIfBroken } from "../io/mod.ts";
import {
  decode,
  DecodeError,
  encodeResponse,
  type HeaderOf,
  type Message,
  type NodeId,
  nodeId,
  readClientId,
  Reader,
  readRequestPrefix,
  REQUEST_BYTES_MIN,
  type RequestPrefix,
  type Uuid,
  Writer,
  ZERO_UUID,
} from "../protocol/mod.ts";
import { DialerCheck, newNonce, WRONG_SECRET } from "./authentication.ts";
import { FramedSocket, type FrameHandler } from "./framed_socket.ts";
import { commonVersion, type Introduction, type RaftHistory, removed } from "./handshake.ts";
import type { JoinProblem, JoinRequest, JoinResponse } from "./join.ts";
import { Challenge, Hello, Join, Ping, Proof } from "./messages.ts";
import { NO_ANNOUNCEMENT } from "./node_list.ts";
import type { PeerContext } from "./outgoing.ts";
import { longestPingInterval } from "./pings.ts";

/** Handles the connections that other nodes open for one purpose, for example `raft`. */
export interface PurposeHandler {
  /** Pool for the buffers of requests. Without it, each request has its own buffer. */
  readonly buffers?: BufferPool;
  onOpen(connection: IncomingConnection): void;
  /**
   * Handles a request. `body` is positioned at the start of the request body.
   * @param bufferRef reference to the request's buffer. Call `retain` to keep using the buffer after this call.
   * @throws {DecodeError} if the request is malformed. The connection is then closed.
   */
  onRequest(connection: IncomingConnection, request: RequestPrefix, body: Reader, bufferRef: BufferRef): void;
  /** Called when all responses have been sent, after some had to wait. */
  onWritable?(connection: IncomingConnection): void;
  /** @param byPeer true if the operating system of the other node closed the connection, probably because the process has ended. */
  onClose(connection: IncomingConnection, byPeer: boolean): void;
}

type PeerApi<Response> = HeaderOf & { readonly response: Message<unknown, Response> };

/** Maximum size of a request before the handshake is complete. */
const HELLO_BYTES_MAX = 4 * 1024;

/** The handshake request of another node: its identity, what the connection is for (such as `raft`), and the node it wants to reach. */
export type HelloRequest = Introduction & RaftHistory & {
  readonly purpose: string;
  readonly receiverId: number;
  readonly directoryId: Uuid;
  readonly recoveredSequence: number;
  readonly hasController: boolean;
};

/** State after a successful handshake. */
interface Opened {
  readonly peer: HelloRequest;
  readonly handler: PurposeHandler;
  readonly version: number;
}

interface IncomingOwner {
  /** Called with the handshake request of an authenticated node. Must respond by calling `open` or `reject` on the connection. */
  greeted(hello: HelloRequest): void;
  /** Called if the other end has failed to authenticate. It has been sent the response. */
  refused(why: string): void;
  closed(why: string, byPeer: boolean): void;
}

/** The introduction for an end that has not authenticated. It reveals nothing about this node. */
const NO_INTRODUCTION: Introduction = {
  ...NO_ANNOUNCEMENT,
  clusterId: null,
  nodeId: -1,
  incarnationId: ZERO_UUID,
  voters: [],
  minVersion: 0,
  maxVersion: 0,
  roundTripMaxMs: 0,
  apis: [],
};

/** The fields of a refused `Join`. */
const NO_CLUSTER = { ...NO_ANNOUNCEMENT, nodeId: -1, responderId: -1, clusterId: null, founders: [], nodes: [] };
const JOIN_MS_MAX = 15_000;

export class IncomingConnection implements FrameHandler {
  readonly socket: FramedSocket;
  readonly #context: PeerContext;
  readonly #owner: IncomingOwner;
  readonly #writer = new Writer(1024);
  readonly #check: DialerCheck;
  #greetingId: number | null = null;
  #greeterId = -1;
  #opened: Opened | null = null;

  constructor(context: PeerContext, socket: Socket, owner: IncomingOwner) {
    this.#context = context;
    this.#owner = owner;
    this.#check = new DialerCheck(context.security);
    this.socket = new FramedSocket(context.io, socket, { bytesMin: REQUEST_BYTES_MIN, bytesMax: HELLO_BYTES_MAX }, this);
  }

  /** Whether the handshake was successful. Remains true after the connection is closed. */
  get isOpen(): boolean {
    return this.#opened !== null;
  }
  get peer(): HelloRequest {
    return this.#state.peer;
  }
  get handler(): PurposeHandler {
    return this.#state.handler;
  }
  get unsentBytes(): number {
    return this.socket.unsentBytes;
  }
  get nodeId(): NodeId {
    return nodeId(this.peer.nodeId);
  }

  get #state(): Opened {
    invariant(this.#opened !== null, "the handshake identifies the other node");
    return this.#opened;
  }

  open(own: Introduction, peer: HelloRequest, handler: PurposeHandler, reportedSequence: number): void {
    const { settings, clock } = this.#context;
    this.#opened = { peer, handler, version: commonVersion(own, peer) };
    this.socket.frameBytesMax = settings.messageBytesMax;
    this.socket.buffers = handler.buffers ?? null;
    this.socket.write(this.#encode(Hello, 0, this.#greetingId!, { ...own, problem: null, reportedSequence, wallMs: clock.own.wall() }));
    // The other node sends the pings, and closes the connection if this node does not answer them. This check only detects that the other
    // node has disappeared.
    this.socket.watch(longestPingInterval(settings, peer.purpose) * settings.missedPingsMax, 2, this.#context.delays, () => true);
  }

  /**
   * Rejects the handshake and sends `problem` as the reason. The connection stays open until the other node closes it, because closing it
   * now could discard the response.
   */
  reject(own: Introduction, problem: string, reportedSequence = 0): void {
    const isRemoved = problem === removed(this.#greeterId);
    this.socket.write(this.#encode(Hello, 0, this.#greetingId!, { ...own, problem, reportedSequence, isRemoved }));
  }

  respond<Response>(api: PeerApi<Response>, correlationId: number, response: Response): void {
    this.socket.write(this.#encode(api, this.#state.version, correlationId, response));
  }

  #encode<Response>(api: PeerApi<Response>, version: number, correlationId: number, response: Response): readonly Uint8Array[] {
    return encodeResponse(api, version, correlationId, response, this.#writer);
  }

  onFrame(frame: Uint8Array, bufferRef: BufferRef): void {
    const reader = new Reader(frame);
    const request = readRequestPrefix(reader);
    const { apiKey, apiVersion, correlationId } = request;
    if (this.#opened === null) return this.#greet(request, reader);
    if (apiVersion !== this.#opened.version) {
      throw new DecodeError("request header", "apiVersion", `is ${apiVersion}, expected ${this.#opened.version}`, 2);
    }
    readClientId(reader, true);
    if (apiKey !== Ping.key) return this.#opened.handler.onRequest(this, request, reader, bufferRef);
    const { delays, clock } = this.#context;
    const respond = (): void => this.respond(Ping, correlationId, { ...delays.own, wallMs: clock.own.wall() });
    if (decode(Ping.request, apiVersion, reader).probesDisk) this.#context.probeDisk(respond);
    else respond();
  }

  #greet({ apiKey, apiVersion, correlationId }: RequestPrefix, reader: Reader): void {
    if (this.#greetingId !== null) throw new DecodeError("request", "apiKey", "follows before the handshake is complete", 0);
    if (![Challenge.key, Proof.key, Hello.key, Join.key].includes(apiKey) || apiVersion !== 0) {
      return this.socket.close("it looks like a Kafka client. Clients must connect to another listener of this broker");
    }
    readClientId(reader, true);
    if (apiKey === Challenge.key) return this.#challenge(correlationId, reader);
    if (apiKey === Proof.key) return this.#verify(correlationId, reader);
    this.#greetingId = correlationId;
    if (apiKey === Join.key) return this.#join(correlationId, decode(Join.request, 0, reader));
    const hello = decode(Hello.request, 0, reader);
    this.#greeterId = hello.nodeId;
    const problem = this.#problemAs(hello);
    if (problem === null) return this.#owner.greeted(hello);
    this.reject(NO_INTRODUCTION, problem);
    this.#owner.refused(problem);
  }

  #problemAs({ nodeId, host }: { readonly nodeId: number; readonly host: string }): string | null {
    return this.#check.problemAs(nodeId, this.#context.hostOf(nodeId), this.socket.tls, host, this.#context.hosts);
  }

  #join(correlationId: number, request: JoinRequest): void {
    const respond = (response: JoinResponse | JoinProblem) =>
      this.socket.write(this.#encode(Join, 0, correlationId, { ...NO_CLUSTER, ...response }));
    const problem = this.#problemAs(request);
    if (problem !== null) {
      respond({ problem, isFinal: true });
      return this.#owner.refused(problem);
    }
    const { io, identity: { cluster } } = this.#context;
    if (cluster?.answer === undefined) return this.socket.close("this node does not accept new nodes");
    this.socket.closeAfter(JOIN_MS_MAX, "a node that wants to join has not closed its connection");
    cluster.answer(request, this.socket.remoteHost).then(respond, (error: unknown) => {
      stopIfBroken(io, error);
      respond({ problem: String(error), isFinal: false });
    });
  }

  #challenge(correlationId: number, reader: Reader): void {
    const { io, identity } = this.#context;
    const own = { nodeId: identity.nodeId, nonce: newNonce(io.random("peer nonce")) };
    this.#check.challenge(decode(Challenge.request, 0, reader), own, this.socket.tls);
    this.socket.write(this.#encode(Challenge, 0, correlationId, own));
  }

  #verify(correlationId: number, reader: Reader): void {
    const proof = this.#check.verify(decode(Proof.request, 0, reader).proofs.map(({ code }) => code));
    this.socket.write(this.#encode(Proof, 0, correlationId, { proof }));
    if (proof === null) this.#owner.refused(WRONG_SECRET);
  }

  onWritable(): void {
    this.#opened?.handler.onWritable?.(this);
  }

  onClose(why: string, byPeer: boolean): void {
    this.#owner.closed(why, byPeer);
  }
}
