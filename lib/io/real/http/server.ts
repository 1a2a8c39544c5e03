/**
 * The HTTP/1.1 server of the admin API and the schema registry. It runs on the same sockets as the Kafka listeners, so no runtime parses,
 * answers or buffers anything on its own. Source: docs/decisions/76_http_server.md.
 */
import { IoFailed } from "../../errors.ts";
import type { Clock, HttpHandler, HttpLimits, Socket, SocketHandler, Timer, Timers } from "../../io.ts";
import type { TlsServer } from "../../tls/types.ts";
import { type ConnectionOwner, HttpConnection } from "./connection.ts";
import { HEAD_BYTES_MAX } from "./messages.ts";

/** Without a limit, a burst of requests would delay heartbeats until the node is fenced. */
export const REQUESTS_PER_TURN = 8;
/** Time for which the connections of a closed server may stay open. */
const CLOSE_MS = 2_000;

export class HttpServer implements ConnectionOwner {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly serve: HttpHandler;
  readonly #limits: HttpLimits;
  readonly #onTlsFailure: TlsServer["onFailure"];
  /** The connection that has made no progress for the longest time is first. */
  readonly #connections = new Set<HttpConnection>();
  /** Connections whose work has not ended. A handler continues after its connection has closed. */
  readonly #running = new Set<HttpConnection>();
  /** Requests that wait for a later turn of the event loop, oldest first. A connection has at most one. */
  readonly #waiting: (() => void)[] = [];
  #startedInTurn = 0;
  #closeTimer: Timer | null = null;

  constructor(time: { clock: Clock; timers: Timers }, serve: HttpHandler, limits: HttpLimits, onTlsFailure?: TlsServer["onFailure"]) {
    this.clock = time.clock;
    this.timers = time.timers;
    this.serve = serve;
    this.#limits = limits;
    this.#onTlsFailure = onTlsFailure;
  }

  /** Closes an old connection instead of the new one, so that a client cannot lock out the health checks or other clients. */
  accept(socket: Socket): SocketHandler {
    const connection = new HttpConnection(socket, this);
    if (this.#hasAbandonedTooMany(socket.remote.host)) {
      connection.destroy();
      return connection;
    }
    this.#connections.add(connection);
    if (this.#connections.size > this.#limits.connectionsMax) this.#evict([...this.#connections], () => 1);
    this.#running.add(connection);
    void connection.run().then(() => this.#running.delete(connection));
    return connection;
  }

  /** Lets the requests in progress finish, and closes all connections, so that the process can exit. */
  close(): void {
    if (this.#connections.size > 0) {
      this.#closeTimer ??= this.timers.after(CLOSE_MS, () => this.#connections.forEach((one) => one.destroy()));
    }
    for (const connection of this.#connections) connection.closeWhenIdle();
  }

  turn(): Promise<void> {
    if (this.#startedInTurn === REQUESTS_PER_TURN) return new Promise((resolve) => this.#waiting.push(resolve));
    if (this.#startedInTurn++ === 0) this.timers.soon(() => this.#nextTurn());
    return Promise.resolve();
  }

  onProgress(connection: HttpConnection): void {
    if (this.#connections.delete(connection)) this.#connections.add(connection);
  }

  /** A single response may exceed the limit, because its client could otherwise never get it. */
  onBuffered(connection: HttpConnection): void {
    if (!isLarge(connection)) return;
    for (;;) {
      const large = [...this.#connections].filter(isLarge);
      if (large.length <= 1 || large.reduce((sum, one) => sum + one.bufferedBytes, 0) <= this.#limits.bufferedBytesMax) return;
      this.#evict(large, (one) => one.bufferedBytes);
    }
  }

  onClosed(connection: HttpConnection, error: Error | null): void {
    const { remote, tls } = connection.socket;
    if (tls === undefined && error instanceof IoFailed && error.code === "ETLS") this.#onTlsFailure?.(remote, error.reason);
    this.#connections.delete(connection);
    if (this.#connections.size === 0) this.#closeTimer?.cancel();
  }

  /** Prevents that a client starts any number of requests by closing each connection at once. */
  #hasAbandonedTooMany(host: string): boolean {
    if (this.#running.size < 2 * this.#limits.connectionsMax) return false;
    return this.#running.values().some((one) => one.socket.remote.host === host && !this.#connections.has(one));
  }

  #nextTurn(): void {
    this.#startedInTurn = 0;
    for (const start of this.#waiting.splice(0, REQUESTS_PER_TURN)) void this.turn().then(start);
  }

  /** Finds the client address that uses most, and closes its connection that has made no progress for the longest time. */
  #evict(candidates: readonly HttpConnection[], useOf: (connection: HttpConnection) => number): void {
    const total = (connections: readonly HttpConnection[]) => connections.reduce((sum, one) => sum + useOf(one), 0);
    const hosts = [...Map.groupBy(candidates, ({ socket }) => socket.remote.host).values()].map((all) => ({ all, use: total(all) }));
    const victim = hosts.reduce((most, next) => next.use > most.use ? next : most).all[0]!;
    this.#connections.delete(victim);
    victim.destroy();
  }
}

/** The limit for the number of connections covers small buffers. */
const isLarge = ({ bufferedBytes }: HttpConnection): boolean => bufferedBytes > HEAD_BYTES_MAX;
