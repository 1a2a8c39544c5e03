/**
 * Keeps one connection to another node open: connects, introduces this node, sends pings, and connects again after a failure. This node
 * sends its messages and requests on this connection. The other node does the same on a connection of its own.
 */
import type { Address, BufferRef, Io, Random, Socket, Timer } from "../io/mod.ts";
import {
  DecodeError,
  decodeResponse,
  encodeRequest,
  type NodeId,
  readInt32,
  RESPONSE_BYTES_MIN,
  Writer,
  ZERO_UUID,
} from "../protocol/mod.ts";
import { certificateProblem, newNonce, type PeerSecurity, Proofs, WRONG_SECRET } from "./authentication.ts";
import type { RoundTrips } from "./round_trips.ts";
import type { ClusterClock } from "./cluster_clock.ts";
import type { ConnectionLog } from "./connection_log.ts";
import { FramedSocket, type FrameHandler } from "./framed_socket.ts";
import { commonVersion, type Identity, wrongNode } from "./handshake.ts";
import type { Delays } from "./delays.ts";
import { Challenge, Hello, type PeerApi, Ping, Proof } from "./messages.ts";
import { PingSchedule } from "./pings.ts";
import { handshakeMs, type PeerSettings } from "./settings.ts";
import { isRefused, saysNotRunning, whyUnreachable } from "./unreachable.ts";

/** Settings and objects that all connections with other nodes share. */
export interface PeerContext {
  readonly io: Io;
  readonly settings: PeerSettings;
  readonly identity: Identity;
  readonly security: PeerSecurity;
  /** Returns the host of another node in the list of nodes. */
  readonly hostOf: (node: number) => string | undefined;
  /** Returns the hosts of all nodes. */
  readonly hosts: () => readonly string[];
  readonly log: ConnectionLog;
  readonly roundTrips: RoundTrips;
  readonly delays: Delays;
  readonly clock: ClusterClock;
  readonly probeDisk: (done: () => void) => void;
}

export interface OutgoingOwner {
  /** Whether a connection that has gone silent opens again only after a large ping. A handshake passes a link that loses large packets. */
  readonly needsLargePackets?: boolean;
  /** Called when the handshake is complete. */
  onOpen?(): void;
  /** Called when the connection accepts more data after `isWritable` was false. */
  onWritable?(): void;
  /**
   * Called when an open connection was lost.
   * @param byPeer true if the operating system of the other node closed the connection, probably because the process has ended.
   */
  onClose?(byPeer: boolean): void;
  /** Called each time the other machine refuses a connection, because no program listens at the address. */
  onRefused?(): void;
  /** Called before each ping. */
  onPing?(): void;
  /** Called with the time that the response to a ping has taken. */
  onRoundTrip?(ms: number): void;
}

/** Maximum size of the response to the handshake. */
const HELLO_BYTES_MAX = 16 * 1024;
const MOVED = "the address of the node has changed";
/** More than one packet holds, even a jumbo frame. */
const PADDING = " ".repeat(9_000);
const LARGE_PACKETS_LOST = "small packets arrive, but large ones do not. Check the MTU of the network";
const NOTHING = (): void => {};

export class OutgoingConnection implements FrameHandler {
  readonly #context: PeerContext;
  readonly peerId: NodeId;
  #address: Address;
  readonly #purpose: string;
  readonly #owner: OutgoingOwner;
  readonly #random: Random;
  readonly #writer = new Writer(4 * 1024);
  #socket: FramedSocket | null = null;
  /** Version that both nodes agreed on. Null before the handshake is complete. */
  #version: number | null = null;
  /** Requests that still wait for their response, by correlation id. Responses may arrive in any order. */
  #pending = new Map<number, { readonly onResponse: (frame: Uint8Array) => void; readonly onLost: () => void }>();
  #nextCorrelationId = 0;
  #pings: PingSchedule | null = null;
  #retry: Timer | null = null;
  #attempts = 0;
  /** Time at which the connection was last lost. Initially the creation time of this object. */
  #downSince: number;
  /** Whether this node closed the latest connection, usually because its pings were not answered. */
  #hasGivenUp = false;
  #isStopped = false;
  /** Whether a handshake has succeeded at the current address, which proves that the address is right. */
  #hasOpened = false;
  #hasMoved = false;
  /** Whether the next connection must carry a large ping before it opens. */
  #needsProbe = false;
  /** Whether the latest handshake has succeeded, but the large ping after it has had no response. */
  isProbing = false;
  /** Number of connections that were opened since the start. */
  created = 0;
  /** Number of connections that were closed because of an invalid response. */
  invalid = 0;
  /** Why the last attempt to connect has failed. Null while there is a connection, and before the first attempt ends. */
  problem: string | null = null;
  /** True unless the last connection attempt showed that the other node is down, for example because the connection was refused. */
  isPeerRunning = true;
  #sentBefore = 0;

  constructor(context: PeerContext, peer: { readonly id: NodeId; readonly address: Address }, purpose: string, owner: OutgoingOwner) {
    this.#context = context;
    this.peerId = peer.id;
    this.#address = peer.address;
    this.#purpose = purpose;
    this.#owner = owner;
    this.#random = context.io.random("peers");
    this.#downSince = context.io.clock.mono();
  }

  get address(): Address {
    return this.#address;
  }
  get isOpen(): boolean {
    return this.#version !== null;
  }
  /** False directly after the other node has closed the connection: it then either accepts a new one, or has ended and is soon fenced. */
  get isCutOff(): boolean {
    const { io, settings } = this.#context;
    return !this.isOpen && (this.#hasGivenUp || io.clock.mono() - this.#downSince >= settings.connectMs);
  }
  get losesLargePackets(): boolean {
    return this.problem === LARGE_PACKETS_LOST;
  }
  get isWritable(): boolean {
    return this.isOpen && this.#socket!.isWritable;
  }
  /** Protocol version negotiated in the handshake. @throws {TypeError} if the connection is not open. */
  get version(): number {
    if (this.#version === null) throw new TypeError("Cannot use a connection before its handshake");
    return this.#version;
  }
  get sentBytes(): number {
    return this.#sentBefore + (this.#socket?.sentBytes ?? 0);
  }

  connect(): void {
    if (this.#isStopped) return;
    const { io, settings, security: { dial: tls } } = this.#context;
    const deadline = io.deadlines.in("peer.connect", settings.connectMs * (tls === undefined ? 1 : 2));
    this.#retry = null;
    const address = this.#address;
    io.net.dial(address, (socket) => this.#greet(socket, address), deadline, tls).catch((error: unknown) => {
      // After a change of the address, the node may still run at the other one.
      if (!this.#isStopped && (this.#hasOpened || !this.#hasMoved)) {
        this.isPeerRunning = !saysNotRunning(error);
        if (isRefused(error)) this.#owner.onRefused?.();
      }
      this.#failed(whyUnreachable(error));
    });
  }

  /** Connects now instead of waiting for the next attempt. Call this when the other node is known to be running. */
  connectNow(): void {
    if (this.#retry === null) return;
    this.#retry.cancel();
    this.connect();
  }

  /** Closes the connection, and opens the next one at `address`. */
  moveTo(address: Address): void {
    this.#address = address;
    this.#hasOpened = false;
    this.#hasMoved = true;
    this.#attempts = 0;
    this.#socket?.close(MOVED);
    this.connectNow();
  }

  /** Sends a ping within `pingMs`, even if the connection is unused. */
  pingSoon(): void {
    this.#pings?.pingSoon();
  }

  stop(why: string): void {
    this.#isStopped = true;
    this.#retry?.cancel();
    this.#socket?.close(why);
  }

  /** Sends encoded messages that need no response. A failure closes the connection before this returns. */
  send(...frames: readonly Uint8Array[]): void {
    if (frames.length > 0) this.#socket?.write(frames);
  }

  /**
   * Sends a request, and passes the response to `onResponse`. If the connection is lost first, calls `onLost`: the outcome is then unknown.
   * @param bufferRefs references to pooled buffers that the request uses. They are released once the request is sent.
   * @throws {TypeError} if the connection is not open.
   */
  request<Draft, Response>(
    api: PeerApi<Draft, Response>,
    draft: Draft,
    onResponse: (response: Response) => void,
    onLost: () => void = NOTHING,
    bufferRefs: readonly BufferRef[] = [],
  ): void {
    this.#request(api, this.version, draft, onResponse, onLost, bufferRefs);
  }

  #request<Draft, Response>(
    api: PeerApi<Draft, Response>,
    version: number,
    draft: Draft,
    onResponse: (response: Response) => void,
    onLost: () => void,
    bufferRefs: readonly BufferRef[] = [],
  ): void {
    const correlationId = this.#nextCorrelationId;
    this.#nextCorrelationId = correlationId === 0x7fffffff ? 0 : correlationId + 1;
    const header = { apiVersion: version, correlationId, clientId: null };
    const chunks = encodeRequest(api, header, draft, this.#writer);
    this.#pending.set(correlationId, {
      onResponse: (received) => {
        // Decode first. An invalid response closes the connection, and the request must then still be pending to be reported as lost.
        const response = decodeResponse(api, version, correlationId, received);
        this.#pending.delete(correlationId);
        onResponse(response);
      },
      onLost,
    });
    this.#socket!.write(chunks, bufferRefs);
  }

  #greet(socket: Socket, address: Address): FramedSocket {
    const { io, settings, security } = this.#context;
    const framed = this.#socket = new FramedSocket(io, socket, { bytesMin: RESPONSE_BYTES_MIN, bytesMax: HELLO_BYTES_MAX }, this);
    if (this.#isStopped || address !== this.#address) {
      framed.close(this.#isStopped ? "the connection is no longer needed" : MOVED);
      return framed;
    }
    this.created++;
    this.isPeerRunning = true;
    const limitMs = handshakeMs(settings, security);
    framed.closeAfter(limitMs, `no response to the handshake within ${limitMs} ms`);
    const problem = certificateProblem(security, `node ${this.peerId}`, address.host, framed.tls);
    if (problem !== null) this.#refuse(framed, problem);
    else if (security.provesSecret) this.#proveSecret(framed);
    else this.#introduce(framed);
    return framed;
  }

  #proveSecret(framed: FramedSocket): void {
    const { io, identity, security } = this.#context;
    const own = { nodeId: identity.nodeId, nonce: newNonce(io.random("peer nonce")) };
    this.#request(Challenge, 0, own, (other) => {
      if (other.nodeId !== this.peerId) return this.#refuse(framed, wrongNode(this.peerId, other.nodeId));
      const proofs = new Proofs(security.secrets, own, other, framed.tls);
      this.#request(Proof, 0, { proofs: proofs.ofDialer().map((code) => ({ code })) }, ({ proof }) => {
        if (proof !== null && proofs.isOfListener(proof)) this.#introduce(framed);
        else this.#refuse(framed, WRONG_SECRET);
      }, NOTHING);
    }, NOTHING);
  }

  #introduce(framed: FramedSocket): void {
    const { identity, clock } = this.#context;
    const sentAt = clock.mono();
    const { directoryId, recoveredSequence } = identity.disk ?? { directoryId: ZERO_UUID, recoveredSequence: 0 };
    const introduction = { ...identity.introduce(), purpose: this.#purpose, receiverId: this.peerId, directoryId, recoveredSequence };
    const cluster = { ...identity.disk?.history(), hasController: identity.cluster?.hasController ?? false };
    this.#request(Hello, 0, { ...introduction, ...cluster }, (other) => {
      const own = identity.introduce();
      const isOther = other.nodeId !== this.peerId && other.nodeId !== own.nodeId;
      const problem = other.problem ??
        (isOther ? wrongNode(this.peerId, other.nodeId) : identity.problemWith(other));
      if (other.isRemoved) identity.cluster?.removed();
      const forgotten = identity.disk?.check(this.peerId, other.reportedSequence) ?? null;
      if (forgotten !== null) return framed.close(forgotten);
      if (problem === null) {
        identity.accepted(other);
        clock.reported(this.peerId, other.wallMs, sentAt);
        return this.#needsProbe ? this.#probe(framed, commonVersion(own, other)) : this.#opened(framed, commonVersion(own, other));
      }
      this.#refuse(framed, problem);
    }, NOTHING);
  }

  #probe(framed: FramedSocket, version: number): void {
    this.isProbing = true;
    framed.closeAfter(this.#context.settings.helloMs, LARGE_PACKETS_LOST);
    this.#request(Ping, version, { padding: PADDING }, () => {
      this.isProbing = this.#needsProbe = false;
      this.#opened(framed, version);
    }, NOTHING);
  }

  #refuse(framed: FramedSocket, problem: string): void {
    this.#log("warn", "Cannot connect to another node", problem);
    framed.close(problem);
  }

  #opened(socket: FramedSocket, version: number): void {
    const { pingMs, missedPingsMax, messageBytesMax } = this.#context.settings;
    this.#version = version;
    this.#hasOpened = true;
    this.problem = null;
    this.#attempts = 0;
    socket.frameBytesMax = messageBytesMax;
    const pings = this.#pings = new PingSchedule(this.#context.settings, this.#purpose);
    socket.watch(pingMs, missedPingsMax, this.#context.delays, () => {
      const isDue = pings.tick(this.#pending.size > 0);
      if (!isDue) return false;
      this.#owner.onPing?.();
      if (this.isOpen) this.#ping();
      return true;
    });
    this.#owner.onOpen?.();
  }

  #ping(): void {
    const { clock, delays } = this.#context;
    const sentAt = clock.mono();
    this.request(Ping, {}, (report) => {
      delays.reported(this.peerId, report);
      clock.reported(this.peerId, report.wallMs, sentAt);
      this.#owner.onRoundTrip?.(clock.mono() - sentAt);
    });
  }

  onFrame(frame: Uint8Array): void {
    const correlationId = readInt32(frame, 0);
    const pending = this.#pending.get(correlationId);
    if (pending === undefined) throw new DecodeError("response header", "correlationId", `${correlationId} belongs to no request`, 0);
    pending.onResponse(frame);
  }

  onWritable(): void {
    if (this.isOpen) this.#owner.onWritable?.();
  }

  onClose(why: string, byPeer: boolean): void {
    const wasOpen = this.isOpen;
    this.#version = null;
    const lost = this.#pending;
    this.#pending = new Map();
    this.#sentBefore += this.#socket?.sentBytes ?? 0;
    if (this.#socket?.hasInvalidData === true) this.invalid++;
    if (this.#socket?.wasSilent) this.#needsProbe = this.#owner.needsLargePackets === true;
    this.#socket = null;
    if (wasOpen) {
      this.#downSince = this.#context.io.clock.mono();
      this.#hasGivenUp = !byPeer;
      if (!this.#isStopped) this.#log("info", "Lost the connection to another node", why);
      this.#owner.onClose?.(byPeer);
    }
    for (const { onLost } of lost.values()) onLost();
    this.#failed(wasOpen || !byPeer ? why : `${why} during the handshake${this.#hint()}`);
  }

  /** Returns the likely reasons why the other side has closed the connection during the handshake. */
  #hint(): string {
    if (this.#context.security.dial !== undefined) return ". That node may not accept this node's certificate: see its log";
    if (this.#hasOpened) return "";
    return ". If this address is for Kafka clients, replace it by the one for other nodes. Otherwise that node may require TLS, or need an upgrade";
  }

  /** Schedules the next attempt to connect. Logs the failure if there has been no connection for some time. */
  #failed(why: string): void {
    if (this.#isStopped) return;
    const { io, log, settings: { backoffMinMs, backoffMaxMs, logAfterMs } } = this.#context;
    this.problem = why;
    this.isProbing = this.losesLargePackets;
    if (io.clock.mono() - this.#downSince >= logAfterMs && !log.isStarting) this.#log("warn", "Cannot connect to another node", why);
    const backoffMs = Math.min(backoffMaxMs, backoffMinMs * 2 ** this.#attempts++);
    this.#retry = io.timers.after(backoffMs * (0.5 + this.#random.float() / 2), () => this.connect());
  }

  #log(level: "info" | "warn", event: string, cause: string): void {
    const { host, port } = this.address;
    this.#context.log.write(level, event, `${this.peerId} ${cause}`, { node: this.peerId, address: `${host}:${port}`, cause });
  }
}
