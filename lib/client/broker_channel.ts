/**
 * Sends requests to one broker over one connection. Opens the connection on demand and closes it when it is idle or does not respond.
 * Queues requests during backoff and throttle times. Does not retry failed requests.
 */
import { type Address, type Deadline, DeadlineExceeded, type Io, narrow, Overloaded, type Timer } from "../io/mod.ts";
import { type AnyApi, type Api } from "../protocol/mod.ts";
import type { Log } from "../telemetry/mod.ts";
import { type AnyCall, Call } from "./call.ts";
import { connectFailure } from "./connect_failure.ts";
import { Connection, type ConnectionOwner } from "./connection.ts";
import { KafkaError } from "./errors.ts";
import { addressText, type ClientSettings } from "./options.ts";
import { backoffMs } from "./retry.ts";
import type { ClientCredentials } from "./security/credentials.ts";
import type { CallOptions } from "./types.ts";
import { commonVersion } from "./versions.ts";

/** Maximum number of unanswered requests on the connection. Further requests wait in the queue. */
const IN_FLIGHT_MAX = 100;
/** Maximum number of queued requests. More are rejected with `Overloaded`. */
const QUEUED_MAX = 10_000;

export interface ChannelContext {
  readonly io: Io;
  readonly settings: ClientSettings;
  readonly credentials: ClientCredentials;
  readonly softwareVersion: string;
  readonly log: Log;
  /** Called when a connection cannot be opened or was closed. The broker's address may have changed. */
  onUnreachable(): void;
}

export class BrokerChannel implements ConnectionOwner {
  readonly io: Io;
  readonly clientId: string;
  readonly credentials: ClientCredentials;
  readonly softwareVersion: string;
  readonly #context: ChannelContext;
  readonly #settings: ClientSettings;
  readonly #address: () => Address | null;
  readonly #label: string;
  /** Whether responses may take longer than `requestTimeoutMs`. True for fetches and group joins, which wait at the broker by design. */
  readonly #allowsLateReplies: boolean;
  readonly #queued = new Set<AnyCall>();
  #connection: Connection | null = null;
  #opening: Promise<Connection> | null = null;
  /** Number of consecutive connection failures, for the backoff. */
  #failures = 0;
  #connectNotBefore = 0;
  #throttledUntil = 0;
  #timers = new Set<Timer>();
  /** Ends the pause before a connection attempt. */
  #endPause = () => {};
  #lastUsedAt = 0;
  #closed: KafkaError | null = null;

  /**
   * @param address returns the current address for each connection attempt, or null if the broker is no longer known.
   * @param label name for log and error messages, for example `node 1`.
   */
  constructor(context: ChannelContext, label: string, address: () => Address | null, allowsLateReplies: boolean) {
    this.#context = context;
    this.io = context.io;
    this.#settings = context.settings;
    this.clientId = context.settings.clientId;
    this.credentials = context.credentials;
    this.softwareVersion = context.softwareVersion;
    this.#label = label;
    this.#address = address;
    this.#allowsLateReplies = allowsLateReplies;
  }

  get isConnected(): boolean {
    return this.#connection !== null;
  }

  /** Number of queued requests and requests in flight. */
  get load(): number {
    return this.#queued.size + (this.#connection?.inFlight ?? 0);
  }

  /**
   * Queues a request synchronously, so that requests are sent in the order of the `submit` calls.
   * @throws {KafkaError} if the request cannot be sent, or gets no response in time.
   * @throws {Overloaded} if too many requests are queued.
   */
  submit<Draft, Read>(api: Api<unknown, never, Draft, Read>, draft: Draft, options: CallOptions, hasReply = true): Promise<Read> {
    if (this.#closed !== null) return Promise.reject(this.#closed);
    if (this.#queued.size >= QUEUED_MAX) return Promise.reject(new Overloaded(`requests to ${this.#name}`, QUEUED_MAX));
    const call = new Call(api, draft, options, hasReply, (throttleTimeMs) => this.#onReplied(throttleTimeMs));
    call.timer = this.io.deadlines.wake(call.deadline, () => this.#onTimeout(call));
    this.#queued.add(call);
    this.#sendQueued();
    return call.result;
  }

  /** Opens the connection if necessary. @throws {KafkaError} */
  async connect(deadline: Deadline): Promise<Connection> {
    if (this.#closed !== null) throw this.#closed;
    if (this.#connection !== null) return this.#connection;
    try {
      return await this.io.deadlines.guard(deadline, this.#name, this.#open());
    } catch (error) {
      if (!(error instanceof DeadlineExceeded)) throw error;
      throw connectFailure(this.#name, this.#isAdvertised, error, this.credentials.usesTls);
    }
  }

  async versionOf(api: Pick<AnyApi, "key" | "minVersion" | "maxVersion">, deadline: Deadline): Promise<number | null> {
    return commonVersion(api, (await this.connect(deadline)).versions);
  }

  async featureLevel(name: string, deadline: Deadline): Promise<number> {
    return (await this.connect(deadline)).features.get(name) ?? 0;
  }

  /** Closes the channel and fails all requests with `why`. */
  close(why: KafkaError): void {
    if (this.#closed !== null) return;
    this.#closed = why;
    for (const timer of this.#timers) timer.cancel();
    this.#timers.clear();
    this.#endPause();
    this.#connection?.close(why);
    this.#failQueued(why);
  }

  onProgress(): void {
    this.#sendQueued();
  }

  onClosed(connection: Connection, why: KafkaError): void {
    if (connection !== this.#connection) return;
    this.#connection = null;
    this.#context.log("debug", "Connection closed", { peer: this.#name, cause: why.message });
    if (this.#closed !== null) return;
    this.#context.onUnreachable();
    if (this.#failures > 0) this.#backOff();
    this.#failures++;
    if (this.#queued.size > 0) this.#sendQueued();
  }

  get #name(): string {
    const address = this.#address();
    return address === null ? this.#label : this.#label === "" ? addressText(address) : `${this.#label} (${addressText(address)})`;
  }

  /** Whether the address comes from the cluster's metadata, and not from `bootstrapServers`. */
  get #isAdvertised(): boolean {
    return this.#label !== "";
  }

  #sendQueued(): void {
    if (this.#queued.size === 0 || this.#closed !== null) return;
    const connection = this.#connection;
    if (connection === null) {
      this.#open().catch((error: Error) => this.#failQueued(error));
      return;
    }
    const now = this.io.clock.mono();
    if (now < this.#throttledUntil) return;
    if (connection.needsLogin(now)) return connection.logInAgain(this.#settings.connectTimeoutMs);
    for (const call of this.#queued) {
      if (connection.inFlight >= IN_FLIGHT_MAX || connection.isBackedUp) return;
      this.#queued.delete(call);
      this.#lastUsedAt = now;
      call.sendOn(connection, this.#name, this.clientId, now);
      this.#watchReply(call, now);
    }
  }

  /**
   * Limits the wait for a response to `requestTimeoutMs`, even if the request's deadline is later. Fetch and JoinGroup requests are exempt,
   * because brokers delay their responses on purpose.
   */
  #watchReply(call: AnyCall, now: number): void {
    if (call.isSettled || this.#allowsLateReplies || call.deadline.at <= now + this.#settings.requestTimeoutMs) return;
    call.timer?.cancel();
    call.timer = this.io.deadlines.wake(
      narrow(call.deadline, call.title, now, this.#settings.requestTimeoutMs),
      () => this.#onTimeout(call),
    );
  }

  #onTimeout(call: AnyCall): void {
    if (call.isSettled) return;
    const wasQueued = this.#queued.delete(call);
    if (wasQueued) {
      const why = this.#connection === null ? "no connection" : "earlier requests are still queued";
      return call.fail(new KafkaError("REQUEST_TIMED_OUT", `Cannot send ${call.title} to ${this.#name} in time: ${why}`));
    }
    const waitedMs = this.io.clock.mono() - call.sentAt;
    const why = `Cannot tell the outcome of ${call.title}: no reply from ${this.#name} in ${Math.round(waitedMs)} ms`;
    call.fail(new KafkaError("REQUEST_TIMED_OUT", why, { isOutcomeUnknown: true }));
    this.#closeIfStuck(call);
  }

  /**
   * Handles a timed-out request, whose missing response blocks all later responses. Closes the connection if the request is still
   * unanswered `requestTimeoutMs` after it was sent. Fetch and JoinGroup connections are closed immediately.
   */
  #closeIfStuck(call: AnyCall): void {
    const connection = this.#connection;
    if (connection === null) return;
    const stuckAt = this.#allowsLateReplies ? 0 : call.sentAt + this.#settings.requestTimeoutMs;
    const end = () => {
      if (connection !== this.#connection || !connection.isInFlight(call)) return;
      this.io.coveragePoint("client.connection.stuck");
      connection.close(new KafkaError("NETWORK_EXCEPTION", `${this.#name} did not answer ${call.title} in time`));
    };
    if (this.io.clock.mono() >= stuckAt) end();
    else this.io.deadlines.wake({ op: call.title, at: stuckAt }, end);
  }

  #open(): Promise<Connection> {
    return this.#opening ??= this.#connect().finally(() => this.#opening = null);
  }

  async #connect(): Promise<Connection> {
    await this.#pauseUntil(this.#connectNotBefore);
    if (this.#closed !== null) throw this.#closed;
    const address = this.#address();
    if (address === null) throw new KafkaError("NETWORK_EXCEPTION", `Cannot connect to ${this.#label}: it is not in the metadata`);
    const name = this.#name;
    let connection: Connection;
    try {
      connection = await Connection.open(this, address, name, this.io.deadlines.in("connect", this.#settings.connectTimeoutMs));
    } catch (cause) {
      this.#failures++;
      this.#backOff();
      this.#context.onUnreachable();
      if (cause instanceof KafkaError && !cause.retriable) throw cause;
      throw connectFailure(name, this.#isAdvertised, cause, this.credentials.usesTls);
    }
    if (this.#closed !== null) {
      connection.close(this.#closed);
      throw this.#closed;
    }
    this.#connection = connection;
    this.#lastUsedAt = this.io.clock.mono();
    this.#watchIdle();
    this.#sendQueued();
    return connection;
  }

  #backOff(): void {
    this.#connectNotBefore = this.io.clock.mono() + backoffMs(this.#failures, this.#settings, this.io.random("client").float());
  }

  async #pauseUntil(at: number): Promise<void> {
    const ms = at - this.io.clock.mono();
    if (ms > 0) await new Promise<void>((resolve) => this.#after(ms, this.#endPause = resolve));
  }

  #after(ms: number, fire: () => void, keepsAlive = true): void {
    const timer = this.io.timers.after(ms, () => {
      this.#timers.delete(timer);
      fire();
    }, keepsAlive);
    this.#timers.add(timer);
  }

  #onReplied(ms: number): void {
    this.#failures = 0;
    if (ms <= 0) return;
    this.#throttledUntil = Math.max(this.#throttledUntil, this.io.clock.mono() + ms);
    this.#context.log("debug", "Throttled by the broker", { peer: this.#name, throttleTimeMs: ms });
    const until = this.#throttledUntil;
    this.#after(until - this.io.clock.mono(), () => {
      // The timer may fire slightly before the clock reaches `until`.
      if (this.#throttledUntil === until) this.#throttledUntil = 0;
      this.#sendQueued();
    });
  }

  #watchIdle(): void {
    const connection = this.#connection;
    const { connectionsMaxIdleMs } = this.#settings;
    const remainingMs = this.#lastUsedAt + connectionsMaxIdleMs - this.io.clock.mono();
    // If no time remains, a request still waits for its response. Check again after a whole period.
    this.#after(remainingMs > 0 ? Math.max(1, remainingMs) : connectionsMaxIdleMs, () => {
      if (connection === null || connection !== this.#connection) return;
      const isIdle = this.load === 0 && this.io.clock.mono() >= this.#lastUsedAt + connectionsMaxIdleMs;
      if (!isIdle) return this.#watchIdle();
      this.#connection = null;
      connection.close(new KafkaError("NETWORK_EXCEPTION", `Connection to ${this.#name} was idle`));
    }, false);
  }

  #failQueued(why: Error): void {
    const failed = [...this.#queued];
    this.#queued.clear();
    for (const call of failed) call.fail(why);
  }
}
