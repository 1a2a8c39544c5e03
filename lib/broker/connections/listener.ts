/** The Kafka listeners of a node. Accepts connections up to the limits, and closes all further connections at once (HAZARDS X1). */
import {
  type Address,
  BufferPool,
  type BufferPoolStats,
  ByteBudget,
  type ByteBudgetStats,
  type Deadline,
  type Io,
  type Listener,
  newScratch,
  type Socket,
} from "../../io/mod.ts";
import { Connection, type ConnectionState, type SharedResources } from "./connection.ts";
import { ConnectionMemory } from "./connection_memory.ts";
import type { AnyHandler } from "../handler.ts";
import { type BrokerLimits, DEFAULT_LIMITS } from "./limits.ts";
import type { ListenerTls } from "./listener_tls.ts";
import { type PeerEvent, PeerLog } from "./client_log.ts";
import { type ApiCount, Router } from "../router.ts";
import type { Services } from "../services.ts";
import { TurnLimit } from "./turn_limit.ts";

export interface KafkaServerStats {
  readonly connections: number;
  readonly accepted: number;
  readonly refused: number;
  /** Number of requests in progress on all connections. */
  readonly requestsInFlight: number;
  readonly listeners: readonly ListenerStats[];
  readonly budget: ByteBudgetStats;
  readonly buffers: BufferPoolStats;
  /** Memory that the open connections hold: received bytes, requests in progress, and unsent replies without their records. */
  readonly connectionBytes: number;
  /** Bytes of replies, including fetched records, that the sockets have not accepted yet. */
  readonly unsentBytes: number;
  readonly apis: readonly ApiCount[];
  /** Number of connections that were refused or closed because of the client, by reason. */
  readonly peerEvents: ReadonlyMap<PeerEvent, number>;
}

export interface ListenerStats {
  readonly name: string;
  readonly connections: number;
  readonly accepted: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
}

export interface KafkaServerOptions {
  readonly limits?: Partial<BrokerLimits>;
  /** Listeners whose clients see this node as the only broker (`forwarding.listeners`). */
  readonly forwardingListeners?: readonly string[];
  /** Listeners whose clients must log in. */
  readonly loginListeners?: readonly string[];
  readonly log?: PeerLog;
}

/**
 * Maximum share of the file descriptors that Kafka connections may use. The rest is for files, other nodes and the HTTP API (HAZARDS X1).
 */
const SOCKET_FRACTION = 0.7;
/** Number of file descriptors set aside for the standard streams, the runtime and the write-ahead log. */
const OTHER_FILES = 40;

/**
 * Caps `inFlightBytesResume` at this fraction of `inFlightBytesSoft`. If the two limits were closer, sockets would pause and resume too
 * often.
 */
const RESUME_SHARE_MAX = 0.9;

export class KafkaServer {
  /** Called by `refuseClients`, for the clients whose requests other nodes forward to this one. */
  onRefusal: (why: string) => void = () => {};
  /** Why new connections are refused during the start. Unlike after `refuseClients`, the requests of other nodes are executed. */
  startRefusal: string | null = null;
  readonly #io: Io;
  readonly #limits: BrokerLimits;
  readonly #log: PeerLog;
  readonly #shared: SharedResources;
  readonly #rate: AcceptRate;
  readonly #listeners: Listener[] = [];
  readonly #connections = new Set<Connection>();
  /** Oldest first. A connection that is no longer a newcomer is removed only when the set is full. */
  readonly #newcomers = new Set<Connection>();
  readonly #perIp = new Map<string, number>();
  /** Statistics per listener: the number of connections accepted so far, and the bytes transferred by those that have since closed. */
  readonly #past = new Map<string, { accepted: number; receivedBytes: number; sentBytes: number }>();
  #refused = 0;
  #isStopping = false;
  /** Reasons passed to `refuseClients`. While there is at least one, new connections are refused. */
  readonly #refusals = new Set<string>();
  /** Runs when the last connection closes. Set by `stop`. */
  #onEmpty: (() => void) | null = null;

  constructor(
    services: Services,
    handlers: readonly AnyHandler[],
    { limits = {}, forwardingListeners = [], loginListeners = [], log }: KafkaServerOptions = {},
  ) {
    this.#io = services.io;
    const configured = { ...DEFAULT_LIMITS, ...limits };
    const socketsMax = Math.max(1, Math.floor(((this.#io.net.socketsMax ?? Infinity) - OTHER_FILES) * SOCKET_FRACTION));
    this.#limits = { ...configured, connectionsMax: Math.min(configured.connectionsMax, socketsMax) };
    this.#log = log ?? new PeerLog(this.#io.clock);
    this.#rate = new AcceptRate(this.#limits.acceptsPerSecondMax);
    this.#shared = {
      io: this.#io,
      limits: this.#limits,
      pool: new BufferPool({ idleBytesMax: this.#limits.idleBufferBytesMax }, this.#io),
      budget: new ByteBudget({
        softBytes: this.#limits.inFlightBytesSoft,
        resumeBytes: Math.min(this.#limits.inFlightBytesResume, this.#limits.inFlightBytesSoft * RESUME_SHARE_MAX),
      }),
      memory: new ConnectionMemory(Math.max(this.#limits.inFlightBytesHard, this.#limits.inFlightBytesSoft)),
      scratch: newScratch(),
      unsent: { bytes: 0 },
      router: new Router(services, handlers, this.#log, this.#limits),
      turnLimit: new TurnLimit(services.io, this.#limits.turnMsMax),
      forwardingListeners: new Set(forwardingListeners),
      loginListeners: new Set(loginListeners),
      earlyMemory: { bytes: 0 },
      onClosed: (connection) => this.#forget(connection),
    };
  }

  /**
   * Opens a listener and returns its address.
   * @param name for example `PLAINTEXT`.
   * @throws {IoFailed} if the address is not available.
   */
  async listen(name: string, address: Address, deadline: Deadline, tls?: ListenerTls): Promise<Address> {
    // Creates the counters before the first connection can arrive.
    this.#past.set(name, { accepted: 0, receivedBytes: 0, sentBytes: 0 });
    const listener = await this.#io.net.listen(address, (socket) => this.#accept(socket, name, tls), deadline, tls?.server);
    this.#listeners.push(listener);
    return listener.address;
  }

  get limits(): BrokerLimits {
    return this.#limits;
  }

  get turnLimit(): TurnLimit {
    return this.#shared.turnLimit;
  }

  get router(): Router {
    return this.#shared.router;
  }

  /** The reason why this broker refuses all clients, as passed to `refuseClients`. Null if it accepts clients. */
  get refusal(): string | null {
    return this.#refusals.values().next().value ?? null;
  }

  get stats(): KafkaServerStats {
    const { pool, budget, router } = this.#shared;
    return {
      connections: this.#connections.size,
      accepted: [...this.#past.values()].reduce((sum, { accepted }) => sum + accepted, 0),
      refused: this.#refused,
      requestsInFlight: [...this.#connections].reduce((sum, { replies }) => sum + replies.unanswered, 0),
      listeners: this.#listenerStats(),
      budget: budget.stats,
      buffers: pool.stats,
      connectionBytes: this.#shared.memory.usedBytes,
      unsentBytes: this.#shared.unsent.bytes,
      // A getter, because counting takes long and not every caller needs the result.
      get apis() {
        return router.counts();
      },
      peerEvents: this.#log.counts(),
    };
  }

  /** Returns the open connections in no particular order. */
  *connections(): Iterable<ConnectionState> {
    for (const connection of this.#connections) yield connection.state;
  }

  /**
   * Closes all client connections and refuses new ones, so that clients switch to other brokers. Used while this broker cannot respond or
   * has stale metadata. To undo this, call `acceptClients` with the same `why`.
   */
  refuseClients(why: string): void {
    this.#refusals.add(why);
    for (const connection of [...this.#connections]) connection.destroy();
    this.onRefusal(why);
  }

  acceptClients(why: string): void {
    this.#refusals.delete(why);
  }

  /** Stops accepting connections, completes requests in progress, and closes. Drops connections that are still busy at the deadline. */
  async stop(deadline: Deadline): Promise<void> {
    this.#refuseAll();
    for (const connection of [...this.#connections]) connection.drain();
    await this.#whenEmpty(deadline, () => {
      for (const connection of [...this.#connections]) connection.destroy();
    });
  }

  /**
   * Stops accepting connections, and closes each open one the next time it finishes its pending requests. Resolves when all connections are
   * closed, or at the deadline.
   * @param producersMs time for which the connections of producers stay open.
   */
  async release(deadline: Deadline, producersMs: number): Promise<void> {
    this.#refuseAll();
    for (const connection of this.#connections) connection.closesWhenIdle = !connection.isProducer;
    const timer = this.#io.timers.after(producersMs, () => {
      for (const connection of this.#connections) connection.closesWhenIdle = true;
    });
    await new Promise<void>((resolve) => void this.#whenEmpty(deadline, resolve).then(resolve));
    timer.cancel();
  }

  #refuseAll(): void {
    this.#isStopping = true;
    this.#shared.router.faults?.stop();
    for (const listener of this.#listeners) listener.close();
  }

  async #whenEmpty(deadline: Deadline, atDeadline: () => void): Promise<void> {
    if (this.#connections.size === 0) return;
    await new Promise<void>((resolve) => {
      const timer = this.#io.deadlines.wake(deadline, atDeadline);
      this.#onEmpty = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  #listenerStats(): readonly ListenerStats[] {
    const stats = new Map([...this.#past].map(([name, past]) => [name, { name, connections: 0, ...past }]));
    for (const { info, traffic } of this.#connections) {
      const own = stats.get(info.listener)!;
      own.connections++;
      own.receivedBytes += traffic.receivedBytes;
      own.sentBytes += traffic.sentBytes;
    }
    return [...stats.values()];
  }

  #accept(socket: Socket, listener: string, tls: ListenerTls | undefined) {
    const isNewcomer = tls !== undefined || this.#shared.loginListeners.has(listener);
    const reason = this.#refusalFor(socket.remote.host) ?? (isNewcomer ? this.#makeRoomForNewcomer(socket.remote.host) : null);
    if (reason !== null) {
      this.#refused++;
      this.#io.coveragePoint("broker.connection.refused");
      this.#log.log(
        this.#isStopping || (this.refusal ?? this.startRefusal) !== null ? "unavailable" : "tooManyConnections",
        socket.remote,
        "Refused a connection",
        reason,
      );
      socket.destroy();
      return IGNORE_SOCKET;
    }
    this.#past.get(listener)!.accepted++;
    this.#perIp.set(socket.remote.host, (this.#perIp.get(socket.remote.host) ?? 0) + 1);
    const connection = new Connection(this.#shared, socket, listener, tls);
    this.#connections.add(connection);
    if (isNewcomer) this.#newcomers.add(connection);
    return connection;
  }

  /** Returns why a connection from this address is refused, or null if it is accepted. */
  #refusalFor(ip: string): string | null {
    const { connectionsMax, connectionsPerIpMax, acceptsPerSecondMax } = this.#limits;
    if (this.#isStopping) return "the broker is stopping";
    if (this.refusal !== null || this.startRefusal !== null) return this.refusal ?? this.startRefusal;
    if (this.#connections.size >= connectionsMax) return `${connectionsMax} are open`;
    if ((this.#perIp.get(ip) ?? 0) >= connectionsPerIpMax) return `${connectionsPerIpMax} are open from this address`;
    if (!this.#rate.take(this.#io.clock.mono())) return `more than ${acceptsPerSecondMax} were opened within a second`;
    return null;
  }

  /**
   * Keeps strangers from taking all connections, and the memory of their TLS sessions. At the limit, the address with the most newcomers
   * loses its oldest one. Among equal addresses the older connections stay, so that a crowd of ordinary clients makes progress.
   * @returns why the connection is refused, or null.
   */
  #makeRoomForNewcomer(ip: string): string | null {
    const { newcomersMax } = this.#limits;
    if (this.#newcomers.size < newcomersMax) return null;
    for (const connection of this.#newcomers) if (!connection.isNewcomer) this.#newcomers.delete(connection);
    if (this.#newcomers.size < newcomersMax) return null;
    const byIp = Map.groupBy(this.#newcomers, ({ info }) => info.remote.host);
    const most = byIp.values().reduce((most, next) => next.length > most.length ? next : most);
    const why = `${newcomersMax} connections have not finished their TLS handshake or login`;
    if (most.length <= (byIp.get(ip)?.length ?? 0) + 1) return why;
    most[0]!.abort("tooManyConnections", `${why}, and this address has most of them`);
    return null;
  }

  #forget(connection: Connection): void {
    this.#newcomers.delete(connection);
    if (!this.#connections.delete(connection)) return;
    const { listener, remote: { host: ip } } = connection.info;
    const past = this.#past.get(listener)!;
    past.receivedBytes += connection.traffic.receivedBytes;
    past.sentBytes += connection.traffic.sentBytes;
    const left = this.#perIp.get(ip)! - 1;
    if (left > 0) this.#perIp.set(ip, left);
    else this.#perIp.delete(ip);
    if (this.#connections.size === 0) this.#onEmpty?.();
  }
}

/** Ignores all events of a refused socket. */
const IGNORE_SOCKET = { onData() {}, onDrain() {}, onClose() {} };

/** Limits new connections per second with a token bucket. */
class AcceptRate {
  readonly #perSecond: number;
  /** Tokens left in the bucket, at most `#perSecond`. Accepting a connection uses one token. */
  #tokens: number;
  #at = -Infinity;

  constructor(perSecond: number) {
    this.#perSecond = perSecond;
    this.#tokens = perSecond;
  }

  take(nowMs: number): boolean {
    this.#tokens = Math.min(this.#perSecond, this.#tokens + (nowMs - this.#at) / 1000 * this.#perSecond);
    this.#at = nowMs;
    if (this.#tokens < 1) return false;
    this.#tokens--;
    return true;
  }
}
