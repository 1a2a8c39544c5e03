/** HTTP through `node:http`, for Node.js and Deno, and for secured nodes on Bun too. Hono's adapter converts requests and responses. Loaded on first use. */
import { getRequestListener, type Http2Bindings, type HttpBindings } from "@hono/node-server";
import { createServer as createHttpServer, type Server } from "node:http";
import { createServer, type Server as NetServer, type Socket as NetSocket } from "node:net";
import type { Address, HttpHandler, Listener } from "../io.ts";
import type { TlsServer, TlsSession } from "../tls/types.ts";
import { realTimers } from "./clock.ts";
import { BODY_BYTES_MAX, DEFAULT_HOST, IDLE_TIMEOUT_S } from "./http_limits.ts";
import { plainIp } from "./tcp.ts";
import { bind } from "./tcp_node.ts";
import type { TlsAcceptor } from "./tls.ts";

/** A connection with more unanswered requests is closed. `node:http` would start any number of pipelined requests at once. */
const UNANSWERED_MAX = 4;
/** Time for which the connections of a closed server may stay open. */
const CLOSE_MS = 2_000;

/** @param tls for HTTPS. The handshakes have the same limits and reloads as those of other listeners. */
export async function listenWithNode(
  address: Address,
  serve: HttpHandler,
  connectionsMax: number,
  tls?: TlsAcceptor,
  onFailure?: TlsServer["onFailure"],
): Promise<Listener> {
  const sessions = new WeakMap<object, TlsSession>();
  const http = httpServer(serve, sessions);
  if (tls === undefined && connectionsMax === Infinity) return { address: await bind(http, address), close: () => closeServer(http) };
  // A server of its own accepts the connections, because Bun's `node:http` does not report those that stay silent.
  const tcp = createServer({ noDelay: true }, (socket) => {
    if (tls === undefined) return void http.emit("connection", socket);
    const remote = { host: plainIp(socket.remoteAddress), port: socket.remotePort ?? 0 };
    tls.accept(socket, (result) => {
      if (result === null) return;
      if (typeof result === "string") return onFailure?.(remote, result);
      if (result.session !== undefined) sessions.set(result.stream, result.session);
      result.stream.on("pause", () => result.setReading(false)).on("resume", () => result.setReading(true));
      http.emit("connection", result.stream);
    });
  });
  limitConnections(tcp, connectionsMax);
  const bound = await bind(tcp, address);
  http.emit("listening"); // Starts the timeouts for slow requests, and the tracking of idle connections.
  Object.defineProperty(http, "listening", { get: () => tcp.listening }); // Otherwise Deno closes each connection after one request.
  return {
    address: bound,
    close() {
      tls?.abort();
      closeServer(http, tcp);
    },
  };
}

/** Closes old connections instead of new ones, so that a client cannot lock out the health checks or other clients. */
function limitConnections(server: NetServer, connectionsMax: number): void {
  /** Open connections by client address, oldest first. Contains no empty sets. */
  const byHost = new Map<string, Set<NetSocket>>();
  let count = 0;
  const forget = (host: string, socket: NetSocket): void => {
    const sockets = byHost.get(host);
    if (sockets?.delete(socket)) count--;
    if (sockets?.size === 0) byHost.delete(host);
  };
  server.on("connection", (socket: NetSocket) => {
    const host = socket.remoteAddress ?? "";
    byHost.set(host, (byHost.get(host) ?? new Set<NetSocket>()).add(socket));
    socket.once("close", () => forget(host, socket));
    if (++count <= connectionsMax) return;
    const [busiest, [oldest]] = [...byHost].reduce((most, next) => next[1].size > most[1].size ? next : most);
    forget(busiest, oldest!);
    oldest!.destroy();
  });
}

function httpServer(serve: HttpHandler, sessions: WeakMap<object, TlsSession>): Server {
  const listener = getRequestListener(
    (request: Request, env: unknown) => {
      if (Number(request.headers.get("content-length") ?? 0) > BODY_BYTES_MAX) return new Response(null, { status: 413 });
      const { socket } = (env as HttpBindings | Http2Bindings).incoming;
      const { remoteAddress, remotePort } = socket;
      return serve(
        request,
        remoteAddress === undefined ? null : { host: plainIp(remoteAddress), port: remotePort ?? 0 },
        sessions.get(socket),
      );
    },
    { hostname: DEFAULT_HOST, overrideGlobalObjects: false },
  );
  const unanswered = new WeakMap<object, number>();
  const server = createHttpServer((request, response) => {
    const { socket } = request;
    const count = (unanswered.get(socket) ?? 0) + 1;
    if (count > UNANSWERED_MAX) return void socket.destroy();
    unanswered.set(socket, count);
    response.once("finish", () => unanswered.set(socket, unanswered.get(socket)! - 1));
    void listener(request, response);
  });
  server.keepAliveTimeout = IDLE_TIMEOUT_S * 1000;
  return server;
}

/**
 * Stops accepting connections and lets requests in progress finish. Closes each connection once it is idle, so that the process can exit.
 */
function closeServer(server: Server, listening: NetServer = server): void {
  const closeIdle = () => {
    timer = realTimers.after(50, closeIdle);
    server.closeIdleConnections();
  };
  let timer = realTimers.after(50, closeIdle);
  // A connection is never idle if it has sent no request yet, or if its client does not read the response.
  const limit = realTimers.after(CLOSE_MS, () => server.closeAllConnections());
  listening.close(() => {
    limit.cancel();
    timer.cancel();
    if (listening !== server) server.close();
  });
  server.closeIdleConnections();
}
