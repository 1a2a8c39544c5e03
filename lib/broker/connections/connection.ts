/**
 * A client connection. Passes requests to the router and sends the replies in request order.
 * - Pauses reading while too many requests are in progress, or while requests or unsent replies use too much memory.
 * - Goes ahead of heavy clients in these pauses while its own load is light.
 * - Starts no request while the client is over a quota.
 * - Closes if the client is too slow or does not speak the Kafka protocol.
 * Source: docs/internals/architecture.md "Produce", HAZARDS N2, N3, N7.
 */
import {
  type BufferPool,
  type ByteBudget,
  type Io,
  IoFailed,
  type Piece,
  type Socket,
  type SocketHandler,
  type TimerHandle,
} from "../../io/mod.ts";
import { FrameError, Produce, REQUEST_BYTES_MIN } from "../../protocol/mod.ts";
import { apiKeyAt, FrameReader, type FrameSink } from "./frame_reader.ts";
import { ANONYMOUS, clientOf, type ConnectionInfo } from "../call.ts";
import { ConnectionLogin, type EarlyMemory } from "../security/login/connection_login.ts";
import { NO_GROUPS } from "../security/login/groups.ts";
import type { PeerEvent } from "./client_log.ts";
import { Throttle } from "../security/quotas/throttle.ts";
import { ReplyWriter, type UnsentTotal } from "./reply_writer.ts";
import type { Origin, Router } from "../router.ts";
import { UnansweredAppends } from "../produce/unanswered_appends.ts";
import type { BrokerLimits } from "./limits.ts";
import { type ListenerTls, unmappedSubject } from "./listener_tls.ts";
import type { ConnectionMemory, Holding, MemoryHolder } from "./connection_memory.ts";
import { MILLISECOND_LOAD_BYTES, RecentLoad, REQUEST_LOAD_BYTES } from "./recent_load.ts";
import type { WaitingProducer } from "./waiting_producers.ts";
import type { TurnLimit } from "./turn_limit.ts";

/** A throttled connection checks this often whether its quota has been raised. */
const THROTTLE_CHECK_MS = 1_000;
/** Maximum size of a request from a caller without any permission. */
const STRANGER_FRAME_BYTES_MAX = 512 * 1024;
/** Added to the rank of such a caller, so that it gets memory after all others. */
const STRANGER_RANK = 1e9;
/** A larger frame usually arrives over several turns of the event loop. */
const LONG_FRAME_BYTES = 256 * 1024;
/** Replies report their memory in steps of this size, because a report for each small one costs too much. */
const REPORT_STEP_BYTES = 8 * 1024;

/** Dependencies and limits that all connections of a broker share. */
export interface SharedResources {
  readonly io: Io;
  readonly limits: BrokerLimits;
  readonly pool: BufferPool;
  readonly budget: ByteBudget;
  readonly memory: ConnectionMemory;
  /** Shared buffer in which small replies are joined into one write. */
  readonly scratch: Uint8Array;
  readonly unsent: UnsentTotal;
  readonly router: Router;
  readonly turnLimit: TurnLimit;
  /** Listeners whose clients see this node as the only broker (`forwarding.listeners`). */
  readonly forwardingListeners: ReadonlySet<string>;
  /** Listeners whose clients must log in. */
  readonly loginListeners: ReadonlySet<string>;
  readonly earlyMemory: EarlyMemory;
  /** Called once, after the connection has closed and released its buffers. */
  readonly onClosed: (connection: Connection) => void;
}

export interface ConnectionState {
  readonly info: ConnectionInfo;
  /** Milliseconds since 1970. */
  readonly openedAtMs: number;
  /** Milliseconds since the connection last received data or finished answering its requests, whichever is later. */
  readonly idleMs: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
  readonly requestsInFlight: number;
  /** Bytes of replies that the socket has not accepted yet. */
  readonly unsentBytes: number;
}

export class Connection implements SocketHandler, FrameSink, Origin, WaitingProducer, MemoryHolder {
  readonly info: ConnectionInfo;
  readonly budgetMs = Infinity;
  readonly replies: ReplyWriter;
  readonly throttle: Throttle;
  readonly unansweredAppends = new UnansweredAppends(() => this.replies.open());
  latestApiKey = -1;
  /** True once the client has sent a Produce request on this connection. */
  isProducer = false;
  /** If true, the connection closes as soon as it finishes answering a request and has no others pending. Set by `KafkaServer.release`. */
  closesWhenIdle = false;
  readonly #shared: SharedResources;
  readonly #socket: Socket;
  readonly #frames: FrameReader;
  readonly #holding: Holding;
  readonly #load = new RecentLoad();
  /** Requests since the load was last updated, and the total size of the replies at that time. */
  #newRequests = 0;
  #answeredBytes = 0;
  #latestChunkBytes = 0;
  /** Memory of requests and replies at the latest `#reportMemory`. */
  #reportedReplyBytes = 0;
  /** Null on a listener without SASL. */
  readonly #login: ConnectionLogin | null;
  /** Set until the principal has been taken from the TLS session. */
  #tls: ListenerTls | undefined;
  #isClosed = false;
  /** True after `drain`: no new requests start, and the connection closes after the last reply. */
  #isDraining = false;
  #isPaused = false;
  #waitsForMemory = false;
  /** Whether the caller had no permission at all when it last had to wait for memory. */
  #isStranger = false;
  #isContinueScheduled = false;
  #activeAt: number;
  readonly #openedAtMs: number;
  #idleTimer: TimerHandle;
  /** Timer that closes the connection if a request arrives too slowly. Null unless the broker is waiting for the rest of a request. */
  #frameTimer: TimerHandle | null = null;
  /** Timer that closes the connection if the client does not read its replies. Null unless replies are waiting for the client. */
  #drainTimer: TimerHandle | null = null;
  /** Timer that passes over a client that is slow to finish sending a request while other connections are waiting for memory. */
  #contendedTimer: TimerHandle | null = null;
  /** Timer that resumes reading after a quota was exceeded. */
  #throttleTimer: TimerHandle | null = null;
  /** Callbacks that run when the connection closes. At most one per request in progress. */
  readonly #closeListeners = new Set<() => void>();

  constructor(shared: SharedResources, socket: Socket, listener: string, tls?: ListenerTls) {
    this.#tls = tls;
    this.#shared = shared;
    this.#socket = socket;
    this.#login = shared.loginListeners.has(listener)
      ? new ConnectionLogin(shared.router.services, shared.earlyMemory, this, listener)
      : null;
    this.info = {
      id: socket.id,
      listener,
      isForwarded: false,
      onlyBroker: shared.forwardingListeners.has(listener) ? shared.router.services.nodeId : null,
      remote: socket.remote,
      local: socket.local,
      principal: ANONYMOUS,
      groups: NO_GROUPS,
      clientSoftwareName: "",
      clientSoftwareVersion: "",
      clientId: null,
      sasl: this.#login,
    };
    this.throttle = new Throttle(shared.router.services.quotas, shared.io.clock, this.info);
    this.replies = new ReplyWriter(socket, shared.scratch, shared.unsent, () => this.#onProgress());
    this.#frames = new FrameReader(shared.pool, shared.budget, shared.limits.frameBytesMax, this);
    this.#activeAt = shared.io.clock.mono();
    this.#openedAtMs = shared.io.clock.wall();
    this.#idleTimer = this.#watchIdle();
    this.#holding = shared.memory.add(this);
  }

  get traffic(): { readonly receivedBytes: number; readonly sentBytes: number } {
    return { receivedBytes: this.#frames.bytesRead, sentBytes: this.replies.sentBytes };
  }

  /** Whether the TLS handshake or the first login is unfinished. */
  get isNewcomer(): boolean {
    return this.earlyBytesMax !== undefined || (this.#tls !== undefined && this.#socket.tls === undefined);
  }

  get state(): ConnectionState {
    return {
      info: this.info,
      openedAtMs: this.#openedAtMs,
      idleMs: this.#shared.io.clock.mono() - this.#activeAt,
      receivedBytes: this.#frames.bytesRead,
      sentBytes: this.replies.sentBytes,
      requestsInFlight: this.replies.unanswered,
      unsentBytes: this.replies.unsentBytes,
    };
  }

  // ── called by the socket ──

  onData(chunk: Uint8Array): void {
    if (this.#tls !== undefined) this.#identify(this.#tls);
    this.#latestChunkBytes = chunk.length;
    this.#read(() => this.#frames.push(chunk), chunk.length);
  }

  onDrain(): void {
    this.#drainTimer?.cancel();
    this.#drainTimer = null;
    this.replies.onDrain();
  }

  onClose(error: Error | null): void {
    if (this.#isClosed) return;
    if (error instanceof IoFailed && error.code === "ETLS") {
      this.#shared.router.peerLog.log("badTls", this.info.remote, "Closed a connection", error.reason);
    }
    this.#isClosed = true;
    this.#idleTimer.cancel();
    this.#frameTimer?.cancel();
    this.#drainTimer?.cancel();
    this.#contendedTimer?.cancel();
    this.#throttleTimer?.cancel();
    this.#login?.close();
    this.#frames.close();
    this.replies.close();
    this.#shared.memory.remove(this.#holding);
    this.#shared.budget.forget(this);
    this.#shared.router.waitingProducers.forget(this);
    this.#shared.onClosed(this);
    for (const fire of this.#closeListeners) fire();
    this.#closeListeners.clear();
  }

  // ── called by the frame reader, the memory budget, the waiting producers and the turn limit ──

  get earlyBytesMax(): number | undefined {
    return this.#login?.earlyBytesMax;
  }

  get isLight(): boolean {
    return this.#load.isLow && Math.max(this.#latestChunkBytes, this.frameBytes) <= this.#shared.limits.lightFrameBytesMax;
  }

  get loadRank(): number {
    return this.#load.rank + (this.#isStranger ? STRANGER_RANK : 0);
  }

  get client(): string | null {
    return this.#isStranger || this.isNewcomer ? null : clientOf(this.info);
  }

  get isStalled(): boolean {
    return this.#shared.budget.isPassedOver(this);
  }

  get frameBytes(): number {
    return this.#frames.frameBytes;
  }

  limitBuffers(bytes: number): void {
    this.#socket.limitBuffers?.(bytes);
  }

  evict(why: string): void {
    this.#shared.io.coveragePoint("broker.connection.noMemory");
    this.#shared.router.peerLog.log("noMemory", this.info.remote, "Closed a connection", why);
    this.destroy();
  }

  onHead(apiKey: number, length: number): void {
    const { limits: { plainFrameBytesMax }, router } = this.#shared;
    if (length <= Math.min(plainFrameBytesMax, STRANGER_FRAME_BYTES_MAX)) return;
    const { principal } = this.info;
    if (length > plainFrameBytesMax && !router.appendsRecords(apiKey)) {
      const size = `a request without records has ${length} bytes`;
      this.abort("badFrame", `${size}, but this node accepts ${plainFrameBytesMax}: split the request, or raise "memory.limit.bytes"`);
    } else if (
      length > STRANGER_FRAME_BYTES_MAX && this.earlyBytesMax === undefined && !router.services.authorizer.hasAnyPermission(this.info)
    ) {
      this.abort("badFrame", `a request has ${length} bytes, but ${principal} has no permission at all: add an ACL`);
    }
  }

  onFrame(frame: Piece): void {
    this.#newRequests++;
    if (this.#login?.admits(apiKeyAt(frame.bytes, 0), frame.bytes) === false) return frame.release();
    this.#shared.router.route(frame, this);
    this.isProducer ||= this.latestApiKey === Produce.key;
  }

  shouldStop(): boolean {
    if (this.#isClosed || this.#isDraining) return true;
    const { limits, memory, router, turnLimit } = this.#shared;
    const { replies } = this;
    if (replies.unanswered >= limits.requestsInFlightMax) return true;
    if (replies.unsentBytes > this.#unsentBytesMax) return true;
    if (memory.exceedsPart(replies.unanswered, replies.inProgressBytes)) return true;
    const { apiKey } = this.#frames;
    if (apiKey === null) return false;
    if (!router.mayStart(apiKey, this.frameBytes, this) || this.#isThrottled(apiKey)) return true;
    return !this.#mustFinishFrame && turnLimit.mustWait(this);
  }

  onRoom(): void {
    this.#waitsForMemory = false;
    this.#scheduleContinue();
  }

  onDiskReady(): void {
    this.#shared.io.coveragePoint("broker.connection.waited_for_disk");
    this.#continueIfRoom();
  }

  onNextTurn(): void {
    this.#continueIfRoom();
  }

  // ── called by the router and the listener ──

  get isClosed(): boolean {
    return this.#isClosed;
  }

  whenClosed(fire: () => void): { cancel(): void } {
    if (this.#isClosed) fire();
    else this.#closeListeners.add(fire);
    return { cancel: () => void this.#closeListeners.delete(fire) };
  }

  abort(event: PeerEvent, why: string): void {
    if (this.#isClosed) return;
    this.#shared.io.coveragePoint(`broker.connection.${event}`);
    const client = this.info.clientSoftwareName === ""
      ? ""
      : ` (client ${this.info.clientSoftwareName} ${this.info.clientSoftwareVersion})`;
    this.#shared.router.peerLog.log(event, this.info.remote, "Closed a connection", why + client);
    this.#close();
  }

  /** Completes the requests in progress, then closes the connection. Starts no new requests. */
  drain(): void {
    this.#isDraining = true;
    this.#pause();
    this.#closeWhenDrained();
  }

  /** Closes the connection at once, without sending the remaining replies. */
  destroy(): void {
    this.#socket.destroy();
    this.onClose(null);
  }

  // ── reading ──

  #identify(tls: ListenerTls): void {
    this.#tls = undefined;
    const session = this.#socket.tls!;
    const principal = tls.principalOf(session);
    if (principal === null) this.abort("badTls", unmappedSubject(session));
    else this.info.principal = principal;
  }

  #read(step: () => void, receivedBytes = 0): void {
    if (this.#isClosed) return;
    const startedAt = this.#activeAt = this.#shared.io.clock.mono();
    // Sends all replies of this event-loop turn in one write.
    this.replies.cork();
    try {
      step();
    } catch (error) {
      this.#closeOn(error);
    }
    if (this.earlyBytesMax !== undefined && !this.#isClosed) this.#login!.holds(this.#frames.heldBytes);
    this.replies.uncork();
    this.#addLoad(receivedBytes, startedAt);
    this.#reportMemory();
    this.#update();
  }

  #addLoad(receivedBytes: number, startedAt: number): void {
    const now = this.#shared.io.clock.mono();
    const work = this.#newRequests * REQUEST_LOAD_BYTES + (now - startedAt) * MILLISECOND_LOAD_BYTES;
    this.#load.add(receivedBytes + this.replies.answeredBytes - this.#answeredBytes + work, now);
    this.#newRequests = 0;
    this.#answeredBytes = this.replies.answeredBytes;
  }

  /** May close this connection or others. */
  #reportMemory(): void {
    if (this.#isClosed) return;
    const { clientId, clientSoftwareName, clientSoftwareVersion } = this.info;
    const { unanswered, inProgressBytes, waitingBytes } = this.replies;
    this.#reportedReplyBytes = inProgressBytes + waitingBytes;
    const nameBytes = (clientId?.length ?? 0) + clientSoftwareName.length + clientSoftwareVersion.length;
    const bufferedBytes = this.#frames.heldBytes + (this.#socket.bufferedBytes ?? 0);
    this.#shared.memory.update(
      this.#holding,
      bufferedBytes + inProgressBytes + waitingBytes + nameBytes,
      unanswered,
      inProgressBytes,
    );
  }

  #closeOn(error: unknown): void {
    if (!(error instanceof FrameError)) throw error;
    const advice = error.looksLike === "TLS"
      ? `. Listener "${this.info.listener}" expects no TLS here: check the client's port and security.protocol`
      : "";
    this.abort("badFrame", error.message + advice);
  }

  /** Pauses the socket if the connection must not read further requests now. Starts or stops the timers that detect slow clients. */
  #update(): void {
    if (this.#isClosed) return;
    if (this.#isDraining) return this.#closeWhenDrained();
    if (this.shouldStop()) {
      this.#leaveMemoryQueue();
      this.#pause();
    } else if (!this.#waitsForMemory && !this.#queueForMemory() && this.#frames.hasBacklog) this.#pause();
    // Resumes reading at once if the socket has already accepted all replies, because no later event would resume it.
    this.#continueIfRoom();
    this.#watchFrame();
    this.#watchDrain();
  }

  /** A pause would pass the exemption on. Many large frames would then grow side by side, until the memory is exhausted. */
  get #mustFinishFrame(): boolean {
    return this.frameBytes > LONG_FRAME_BYTES && this.#shared.budget.isExempt(this) && !this.isStalled;
  }

  /** Returns true if the next request must wait because of a quota. In that case, reading resumes later. */
  #isThrottled(apiKey: number): boolean {
    const waitMs = this.throttle.isOn ? this.throttle.waitMs(apiKey) : 0;
    if (waitMs === 0) return false;
    this.#throttleTimer ??= this.#shared.io.timers.after(Math.min(Math.ceil(waitMs), THROTTLE_CHECK_MS), () => {
      this.#throttleTimer = null;
      this.#continueIfRoom();
    });
    return true;
  }

  /**
   * Returns true if the connection must wait because requests use too much memory. In that case, pauses the socket and adds the connection
   * to the wait queue.
   */
  #queueForMemory(): boolean {
    const { budget, io, router } = this.#shared;
    if (this.isLight || !budget.shouldWait(this, this.#frames.isMidFrame && !this.#frames.hasBacklog)) return false;
    this.#waitsForMemory = true;
    this.#isStranger = !router.services.authorizer.hasAnyPermission(this.info);
    io.coveragePoint("broker.connection.waits_for_memory");
    this.#pause();
    budget.waitForRoom(this);
    return true;
  }

  /**
   * Removes this connection from the queue of connections waiting for memory. Call this when the connection is paused for some other
   * reason, or has no request to finish, so that it does not hold up the queue.
   */
  #leaveMemoryQueue(): void {
    const { budget } = this.#shared;
    if (!this.#waitsForMemory && !budget.isExempt(this)) return;
    this.#waitsForMemory = false;
    budget.forget(this);
  }

  /**
   * Returns this connection's limit on unsent reply bytes. A lower limit applies while all connections together exceed `unsentBytesTotal`,
   * so that slow readers cannot exhaust memory.
   */
  get #unsentBytesMax(): number {
    const { limits, unsent } = this.#shared;
    return unsent.bytes > limits.unsentBytesTotal ? Math.min(limits.unsentBytesMax, limits.unsentBytesScarce) : limits.unsentBytesMax;
  }

  #onProgress(): void {
    const replyBytes = this.replies.inProgressBytes + this.replies.waitingBytes;
    if (replyBytes === 0 || Math.abs(replyBytes - this.#reportedReplyBytes) >= REPORT_STEP_BYTES) this.#reportMemory();
    if (this.#isClosed) return;
    if (this.#isDraining) return this.#closeWhenDrained();
    // The idle timeout starts after the last reply: the duration of a request is not idle time.
    if (this.replies.unanswered === 0) this.#activeAt = this.#shared.io.clock.mono();
    if (this.closesWhenIdle && !this.#frames.isMidFrame && !this.#frames.hasBacklog) this.#closeWhenDrained();
    this.#continueIfRoom();
    this.#watchDrain();
  }

  /**
   * Resumes reading once pending requests and unsent bytes have both dropped to half of their limits. Resuming earlier would make the
   * socket pause and resume too often.
   */
  #continueIfRoom(): void {
    if (!this.#isPaused || this.#waitsForMemory || this.shouldStop()) return;
    const { requestsInFlightMax } = this.#shared.limits;
    if (this.replies.unanswered * 2 <= requestsInFlightMax && this.replies.unsentBytes * 2 <= this.#unsentBytesMax) {
      this.#scheduleContinue();
    }
  }

  /** Resumes reading in a later event-loop turn, so that no new request starts in the middle of the caller's work. */
  #scheduleContinue(): void {
    if (this.#isContinueScheduled) return;
    this.#isContinueScheduled = true;
    this.#shared.io.timers.soon(() => {
      this.#isContinueScheduled = false;
      this.#continue();
    });
  }

  #continue(): void {
    if (this.#waitsForMemory) return;
    if (this.shouldStop()) return this.#leaveMemoryQueue();
    if (!this.#frames.isMidFrame && !this.#frames.hasBacklog) this.#leaveMemoryQueue();
    if (this.#queueForMemory()) return;
    if (this.#frames.hasBacklog) this.#read(() => this.#frames.proceed());
    if (this.#isClosed || this.#waitsForMemory || this.#frames.hasBacklog || this.shouldStop() || !this.#isPaused) return;
    this.#isPaused = false;
    this.#socket.resume();
    this.#watchFrame();
  }

  #pause(): void {
    if (this.#isPaused) return;
    this.#isPaused = true;
    this.#socket.pause();
  }

  // ── closing ──

  #close(): void {
    this.replies.uncork();
    this.#socket.end();
    this.onClose(null);
  }

  #closeWhenDrained(): void {
    if (!this.#isClosed && this.replies.unanswered === 0 && this.replies.unsentBytes === 0) this.#close();
  }

  // ── slow clients ──

  #watchIdle(): TimerHandle {
    const { io, limits } = this.#shared;
    return io.deadlines.wake({ op: "connection.idle", at: this.#activeAt + limits.idleMs }, () => {
      const isIdle = io.clock.mono() - this.#activeAt >= limits.idleMs && this.replies.unanswered === 0 && this.replies.unsentBytes === 0;
      if (isIdle) return this.#close();
      // A connection with a request in progress is not idle: check it again after a full idle timeout.
      if (this.replies.unanswered > 0) this.#activeAt = io.clock.mono();
      this.#idleTimer = this.#watchIdle();
    });
  }

  /**
   * Starts or stops the timer that disconnects a client for sending a request too slowly. The timer is off while the broker has paused
   * reading.
   */
  #watchFrame(): void {
    this.#watchExemption();
    const isAwaited = this.#frames.isMidFrame && !this.#isPaused;
    if (isAwaited && this.#frameTimer === null) this.#watchHeader();
    else if (!isAwaited && this.#frameTimer !== null) {
      this.#frameTimer.cancel();
      this.#frameTimer = null;
    }
  }

  /**
   * Starts a timer that lets other connections go ahead if this client is slow to finish a request for which it has got memory.
   */
  #watchExemption(): void {
    const { io, limits, budget } = this.#shared;
    const isExempt = budget.isExempt(this) && this.#frames.isMidFrame && !this.#isPaused;
    if (!isExempt) {
      this.#contendedTimer?.cancel();
      this.#contendedTimer = null;
    }
    if (!isExempt || this.#contendedTimer !== null) return;
    const before = this.#frames.bytesRead;
    this.#contendedTimer = io.deadlines.wake(io.deadlines.in("connection.exemption", limits.contendedWindowMs), () => {
      this.#contendedTimer = null;
      const read = this.#frames.bytesRead - before;
      if (!budget.isExempt(this) || !this.#frames.isMidFrame) return;
      if (read >= limits.contendedBytesMin || !budget.hasLine) return this.#watchExemption();
      budget.passOver(this);
    });
  }

  #watchHeader(): void {
    const { io, limits } = this.#shared;
    const before = this.#frames.bytesRead;
    this.#frameTimer = io.deadlines.wake(io.deadlines.in("connection.header", limits.headerMs), () => {
      const read = this.#frames.bytesRead - before;
      if (this.#frames.frameBytesRead < REQUEST_BYTES_MIN && read < REQUEST_BYTES_MIN) {
        return this.abort("tooSlow", `the header of a request did not arrive within ${limits.headerMs} ms`);
      }
      this.#watchSpeed(before);
    });
  }

  #watchSpeed(before: number): void {
    const { io, limits } = this.#shared;
    this.#frameTimer = io.deadlines.wake(io.deadlines.in("connection.frame", limits.frameWindowMs), () => {
      const read = this.#frames.bytesRead - before;
      if (read < limits.frameBytesPerWindowMin) {
        return this.abort("tooSlow", `only ${read} bytes of a request arrived within ${limits.frameWindowMs} ms`);
      }
      this.#watchSpeed(this.#frames.bytesRead);
    });
  }

  #watchDrain(): void {
    if (!this.replies.isBlocked || this.#drainTimer !== null || this.#isClosed) return;
    const { io, limits } = this.#shared;
    this.#drainTimer = io.deadlines.wake(io.deadlines.in("connection.drain", limits.drainMs), () => {
      io.coveragePoint("broker.connection.notReading");
      this.#shared.router.peerLog.log(
        "notReading",
        this.info.remote,
        "Closed a connection",
        `the client read none of ${this.replies.unsentBytes} bytes of replies within ${limits.drainMs} ms`,
      );
      this.destroy();
    });
  }
}
