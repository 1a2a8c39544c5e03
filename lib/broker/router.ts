/**
 * Decodes requests, calls their handlers and encodes the responses. Decides when a request may start, so that the requests of a connection
 * take effect in order (docs/decisions/19_request_order.md). Contains no code for specific APIs. Source: HAZARDS N4, N6, N7.
 */
import { invariant, InvariantBroken } from "../base/mod.ts";
import { type BufferRef, type Deadline, DeadlineExceeded, EXIT_SOFTWARE, type Piece } from "../io/mod.ts";
import {
  DecodeError,
  decodePart,
  encodeResponse,
  isFlexible,
  isServed,
  readClientId,
  Reader,
  readRequestPrefix,
  SaslAuthenticate,
  Writer,
} from "../protocol/mod.ts";
import { Histogram, type HistogramCounts } from "../telemetry/mod.ts";
import { apiFamilyOf, isUnexpected, kafkaErrorOf } from "./error_mapping.ts";
import { type CountErrors, errorCounterOf } from "./connections/reply_errors.ts";
import { FaultInjector } from "./faults/injector.ts";
import { type AnyHandler, type ConnectionInfo, ELEMENT_BYTES, NO_REPLY, type RequestContext } from "./handler.ts";
import type { PeerEvent, PeerLog } from "./connections/client_log.ts";
import { LARGE_FRAME_BYTES, LargeRequests } from "./connections/large_requests.ts";
import type { DeferredConnection } from "./connections/recent_load.ts";
import type { BrokerLimits } from "./connections/limits.ts";
import type { ReplySlot, ReplyWriter } from "./connections/reply_writer.ts";
import type { Throttle } from "./security/quotas/throttle.ts";
import type { Services } from "./services.ts";
import type { UnansweredAppends } from "./produce/unanswered_appends.ts";
import { type WaitingProducer, WaitingProducers } from "./connections/waiting_producers.ts";

/** Upper limit for timeouts that clients choose. */
const BUDGET_MS_MAX = 3_600_000;
/** Grace period after a request's deadline. If the handler has not responded by then, the router responds with an error. */
const GRACE_MS = 1_000;
/** Estimated memory of a request in progress, without its elements and strings. */
const REQUEST_OVERHEAD_BYTES = 2048;
/** Maximum number of array elements from a caller without any permission. Enough that a usual client gets its authorization errors. */
const STRANGER_ELEMENTS_MAX = 2_000;

type RouterLimits = Pick<BrokerLimits, "requestElementsMax" | "responseBytesMax">;

/** The parts of a connection that the router uses. */
export interface Origin {
  readonly info: ConnectionInfo;
  readonly replies: Pick<ReplyWriter, "open" | "unanswered">;
  /** Upper limit for the timeout of each request from this connection, in milliseconds. */
  readonly budgetMs: number;
  readonly isClosed: boolean;
  readonly unansweredAppends: UnansweredAppends;
  /** Null for a forwarded request, which counts on the node that has received it from the client. */
  readonly throttle: Throttle | null;
  /** API key of the latest request that was started. -1 before the first one. */
  latestApiKey: number;
  /** Calls `fire` once when the connection closes, or at once if it has already closed. */
  whenClosed(fire: () => void): { cancel(): void };
  /** Closes the connection and logs the reason. */
  abort(event: PeerEvent, why: string): void;
}

export interface ApiCount {
  readonly name: string;
  /** Number of requests for each API version. The version is the index. */
  readonly requests: readonly number[];
  /** Number of requests whose handler threw an exception or did not respond in time. */
  readonly failures: number;
  /** Number of errors in responses, by error code. */
  readonly errors: ReadonlyMap<number, number>;
  /** Seconds from the request's last byte to its encoded reply. */
  readonly seconds: HistogramCounts;
}

export class Router {
  readonly services: Services;
  readonly peerLog: PeerLog;
  /** Encodes the responses of all connections. One writer is enough, because encoding is synchronous. */
  readonly writer: Writer;
  readonly waitingProducers: WaitingProducers;
  /** Null unless a test can add faults. */
  readonly faults: FaultInjector | null;
  readonly #largeRequests: LargeRequests;
  readonly #elementsMax: number;
  readonly #routes: (Route | undefined)[] = [];

  /** @param handlers at most one per API key. */
  constructor(services: Services, handlers: readonly AnyHandler[], peerLog: PeerLog, limits: RouterLimits) {
    this.writer = new Writer(undefined, limits.responseBytesMax);
    this.#elementsMax = limits.requestElementsMax;
    this.#largeRequests = new LargeRequests(services.io);
    this.services = services;
    this.peerLog = peerLog;
    this.waitingProducers = new WaitingProducers(services.storage.backpressure);
    this.faults = services.faults === undefined ? null : new FaultInjector(services.faults);
    for (const handler of handlers) {
      invariant(this.#routes[handler.api.key] === undefined, `API key ${handler.api.key} has one handler`);
      this.#routes[handler.api.key] = new Route(handler);
    }
  }

  counts(): readonly ApiCount[] {
    return this.#routes.flatMap((route) => route === undefined ? [] : [route.count]);
  }

  /**
   * Returns whether a connection's next request may start.
   * - A request normally waits until all earlier ones have been answered, so that it sees their effects.
   * - As an exception, consecutive requests of the same API may overlap if its handler sets `isPipelined`.
   * - A request that appends records also waits while the disk is overloaded.
   * - Large requests of the other APIs take turns.
   */
  mayStart(apiKey: number, frameBytes: number, origin: Origin & WaitingProducer & DeferredConnection): boolean {
    const { replies, latestApiKey } = origin;
    if (this.faults?.isHeld(origin) || this.mustWaitForDisk(apiKey, origin)) return false;
    if (this.#isLarge(apiKey, frameBytes) && this.#largeRequests.mustWait(origin)) return false;
    return replies.unanswered === 0 || (apiKey === latestApiKey && this.isPipelined(apiKey));
  }

  /**
   * Returns true if the request appends records and appends are currently paused. Calls `producer.onDiskReady` when they resume.
   * Appends are paused while the disk is overloaded, and while a stopping node hands over leadership.
   */
  mustWaitForDisk(apiKey: number, producer: WaitingProducer): boolean {
    return this.appendsRecords(apiKey) && this.waitingProducers.mustWait(producer);
  }

  isPipelined(apiKey: number): boolean {
    return this.#routes[apiKey]?.handler.isPipelined === true;
  }

  appendsRecords(apiKey: number): boolean {
    return this.#routes[apiKey]?.handler.appendsRecords === true;
  }

  /** Decodes a request and starts its handler. Takes ownership of `frame`. Does not throw if the input is invalid or the handler fails. */
  route(frame: Piece, origin: Origin): void {
    if (this.faults?.isSilent(origin)) return frame.release();
    const throttle = origin.throttle?.isOn === true ? origin.throttle : null;
    const startedAt = throttle === null ? 0 : this.services.io.clock.mono();
    let request: ActiveRequest | null = null;
    try {
      request = this.#open(frame, origin);
    } catch (error) {
      if (error instanceof DecodeError) origin.abort("badRequest", error.message);
      else this.stop(error);
    }
    if (request === null) frame.release();
    else if (this.faults?.hasFaults && !origin.info.isForwarded) request.startWithFaults(this.faults, throttle);
    else request.start(throttle);
    throttle?.worked(origin.latestApiKey, startedAt);
  }

  /** Stops the node after a broken invariant. */
  stop(error: unknown): void {
    const broken = error instanceof Error ? error : new InvariantBroken(String(error));
    this.services.io.fatal(EXIT_SOFTWARE, broken.stack ?? broken.message);
  }

  /** A pipelined API does its work before its first `await`, and a login has limits of its own. */
  #isLarge(apiKey: number, frameBytes: number): boolean {
    return frameBytes > LARGE_FRAME_BYTES && apiKey !== SaslAuthenticate.key && !this.isPipelined(apiKey);
  }

  /** Decodes a request. Returns null if the API or its version is not supported. @throws {DecodeError} */
  #open(frame: Piece, origin: Origin): ActiveRequest | null {
    const reader = new Reader(frame.bytes);
    const isStranger = frame.bytes.length > STRANGER_ELEMENTS_MAX && !this.services.authorizer.hasAnyPermission(origin.info);
    reader.requestElementsMax = isStranger ? STRANGER_ELEMENTS_MAX : this.#elementsMax;
    const { apiKey, apiVersion, correlationId } = readRequestPrefix(reader);
    origin.latestApiKey = apiKey;
    const route = this.#routes[apiKey];
    if (route === undefined) {
      origin.abort("unknownApi", `API key ${apiKey} is not supported`);
      return null;
    }
    const { handler } = route;
    const { api } = handler;
    if (!isServed(api, apiVersion)) {
      this.#rejectVersion(handler, apiVersion, correlationId, origin);
      return null;
    }
    route.requests[apiVersion]!++;
    const clientId = readClientId(reader, isFlexible(api, apiVersion));
    // Keeps the known string if it is equal, so that no request leaves new memory in a connection that lives long.
    if (clientId !== origin.info.clientId) origin.info.clientId = clientId;
    // Bytes after the message are ignored, as in Kafka: librdkafka 2.16 sends three extra bytes with Metadata v13.
    const request = decodePart(api.request, apiVersion, reader);
    const wantedMs = handler.budgetMs?.(request) ?? this.services.settings.requestTimeoutMs;
    const budgetMs = Math.min(BUDGET_MS_MAX, origin.budgetMs, Math.max(0, wantedMs));
    const startedAt = this.services.io.clock.mono();
    const deadline = { op: api.name, at: startedAt + budgetMs };
    const active = new ActiveRequest(
      this,
      route,
      origin,
      request,
      frame,
      origin.info.clientId,
      apiVersion,
      correlationId,
      deadline,
      startedAt,
    );
    const bytes = REQUEST_OVERHEAD_BYTES + reader.elements * ELEMENT_BYTES + reader.copiedBytes;
    active.holds(bytes);
    if (this.#isLarge(apiKey, frame.bytes.length)) active.onEnded = this.#largeRequests.start(bytes);
    return active;
  }

  #rejectVersion({ api, unsupportedVersion }: AnyHandler, version: number, correlationId: number, origin: Origin): void {
    if (unsupportedVersion === undefined) {
      const supported = `${api.minVersion} to ${api.maxVersion}`;
      return origin.abort("unsupportedVersion", `${api.name} v${version} is not supported, only versions ${supported} are`);
    }
    origin.replies.open().answer(encodeResponse(api, 0, correlationId, unsupportedVersion(), this.writer), []);
  }
}

/** A handler with its counters. */
class Route {
  readonly handler: AnyHandler;
  readonly countErrors: CountErrors;
  readonly errors = new Map<number, number>();
  readonly seconds = new Histogram();
  readonly requests: number[];
  failures = 0;

  constructor(handler: AnyHandler) {
    this.handler = handler;
    this.requests = new Array<number>(handler.api.maxVersion + 1).fill(0);
    this.countErrors = errorCounterOf(handler.api.response.fields, this.errors);
  }

  get count(): ApiCount {
    const { handler, requests, failures, errors, seconds } = this;
    return { name: handler.api.name, requests, failures, errors, seconds: seconds.counts() };
  }
}

/** A request in progress. Runs the handler and passes the encoded response to the connection. */
class ActiveRequest implements RequestContext {
  readonly connection: ConnectionInfo;
  readonly services: Services;
  /** Called when the handler has ended, and its response is encoded. */
  onEnded: (() => void) | null = null;
  readonly #slot: ReplySlot;
  /** References that keep the response's buffers allocated until it is sent. Handed to the reply writer together with the response. */
  #held: BufferRef[] = [];
  /** True after the request was answered. A later result of the handler is ignored. */
  #isAnswered = false;
  readonly #startedAt: number;
  #throttle: Throttle | null = null;
  /** Set by a fault, and called instead of sending the response. */
  #onResponse: (() => void) | undefined;

  constructor(
    readonly router: Router,
    readonly route: Route,
    readonly origin: Origin,
    readonly request: unknown,
    readonly bufferRef: Piece,
    readonly clientId: string | null,
    readonly apiVersion: number,
    readonly correlationId: number,
    public deadline: Deadline,
    startedAt: number,
  ) {
    this.connection = origin.info;
    this.services = router.services;
    this.#startedAt = startedAt;
    this.#slot = origin.replies.open();
  }

  holds(bytes: number): void {
    this.#slot.holds(bytes);
  }

  holdUntilSent(bufferRef: BufferRef): void {
    this.#held.push(bufferRef);
  }

  startWithFaults(faults: FaultInjector, throttle: Throttle | null): void {
    const { origin, request, route: { handler }, deadline } = this;
    faults.intercept({
      origin,
      handler,
      request,
      context: this,
      start: (handle, onResponse) => {
        // A delay does not count toward the time limit.
        this.deadline = { op: deadline.op, at: deadline.at + this.services.io.clock.mono() - this.#startedAt };
        this.#onResponse = onResponse;
        this.start(throttle, handle === undefined ? handler : { ...handler, handle });
      },
    });
  }

  /**
   * Calls the handler, which runs synchronously up to its first `await`.
   * @param throttle null if no quota can apply.
   */
  start(throttle: Throttle | null, handler = this.route.handler): void {
    this.#throttle = throttle;
    let outcome: unknown;
    try {
      outcome = handler.handle(throttle?.begin(handler.api.key, this.request) ?? this.request, this);
    } catch (error) {
      this.#fail(error);
      return this.#end();
    } finally {
      // A handler that needs the request's bytes after its first `await` has retained the buffer. Otherwise, this call frees it.
      this.bufferRef.release();
    }
    if (!(outcome instanceof Promise)) {
      this.#answer(outcome);
      return this.#end();
    }
    const { deadline } = this;
    const timer = this.services.io.deadlines.wake({ op: deadline.op, at: deadline.at + GRACE_MS }, () => {
      this.#fail(new DeadlineExceeded(deadline.op, this.connection.remote.host, GRACE_MS));
    });
    outcome.then((response) => {
      timer.cancel();
      const startedAt = throttle === null ? 0 : this.services.io.clock.mono();
      this.#answer(response);
      throttle?.worked(handler.api.key, startedAt);
      this.#end();
    }, (error) => {
      timer.cancel();
      this.#fail(error);
      this.#end();
    });
  }

  #answer(response: unknown): void {
    if (this.#isAnswered) return;
    if (this.#onResponse !== undefined) {
      this.#isAnswered = true;
      this.#slot.skip();
      return this.#onResponse();
    }
    if (response === NO_REPLY || this.route.handler.expectsNoReply?.(this.request) === true) {
      this.#isAnswered = true;
      if (response !== NO_REPLY) this.closeConnection("the request failed, and the client expects no response");
      this.#countTime();
      return this.#slot.skip();
    }
    const { handler: { api }, countErrors } = this.route;
    try {
      const throttled = this.#throttle?.end(api.key, response) ?? response;
      const chunks = encodeResponse(api, this.apiVersion, this.correlationId, throttled, this.router.writer);
      this.#isAnswered = true;
      countErrors(response);
      this.#countTime();
      const held = this.#held;
      this.#held = [];
      this.#slot.answer(chunks, held);
    } catch (error) {
      this.#abandon(error);
    }
  }

  #fail(error: unknown): void {
    if (this.#isAnswered) return;
    const { handler } = this.route;
    this.route.failures++;
    try {
      const name = kafkaErrorOf(error, apiFamilyOf(handler.api.key));
      const message = error instanceof Error ? error.message : String(error);
      if (isUnexpected(error)) {
        const detail = error instanceof Error ? error.stack ?? message : message;
        this.router.peerLog.log(
          "internalError",
          this.connection.remote,
          "Cannot handle a request",
          `${handler.api.name} v${this.apiVersion}: ${detail}`,
        );
      }
      this.#answer(handler.refuse(this.request, name, message));
    } catch (broken) {
      this.#abandon(broken);
    }
  }

  #countTime(): void {
    this.route.seconds.observe((this.services.io.clock.mono() - this.#startedAt) / 1000);
  }

  /**
   * Gives up on a request that cannot be answered. Closes the connection, because the missing reply would block all later replies. Also
   * stops the node if `error` is a broken invariant.
   */
  #abandon(error: unknown): void {
    if (error instanceof InvariantBroken) this.router.stop(error);
    const detail = error instanceof Error ? error.stack ?? error.message : String(error);
    this.origin.abort("internalError", `Cannot answer ${this.route.handler.api.name} v${this.apiVersion}: ${detail}`);
    if (this.#isAnswered) return;
    this.#isAnswered = true;
    this.#slot.skip();
  }

  get unansweredAppends(): UnansweredAppends {
    return this.origin.unansweredAppends;
  }

  get isGone(): boolean {
    return this.origin.isClosed;
  }

  whenInterrupted(fire: () => void): { cancel(): void } {
    return this.origin.whenClosed(fire);
  }

  closeConnection(why: string): void {
    this.origin.abort("closedByHandler", `${this.route.handler.api.name} v${this.apiVersion}: ${why}`);
  }

  #end(): void {
    for (const bufferRef of this.#held) bufferRef.release();
    this.#held = [];
    this.onEnded?.();
  }
}
