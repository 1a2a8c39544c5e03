/** HTTP through `node:http`, for Node.js and Deno, and for HTTPS on Bun too. Hono's adapter converts requests and responses. Loaded on first use. */
import { createAdaptorServer, type Http2Bindings, type HttpBindings } from "@hono/node-server";
import type { Server } from "node:http";
import { createServer, type Server as NetServer } from "node:net";
import type { Address, HttpHandler, Listener } from "../io.ts";
import type { TlsServer, TlsSession } from "../tls/types.ts";
import { BODY_BYTES_MAX, DEFAULT_HOST, IDLE_TIMEOUT_S } from "./http_limits.ts";
import { plainIp } from "./tcp.ts";
import { bind } from "./tcp_node.ts";
import type { TlsAcceptor } from "./tls.ts";

export async function listenWithNode(address: Address, serve: HttpHandler): Promise<Listener> {
  const server = httpServer(serve, new WeakMap());
  return { address: await bind(server, address), close: () => closeServer(server) };
}

/** Serves HTTPS. The handshakes have the same limits and reloads as those of other listeners. */
export async function listenWithTls(
  address: Address,
  serve: HttpHandler,
  tls: TlsAcceptor,
  onFailure: TlsServer["onFailure"],
): Promise<Listener> {
  const sessions = new WeakMap<object, TlsSession>();
  const http = httpServer(serve, sessions);
  const tcp = createServer({ noDelay: true }, (socket) => {
    const remote = { host: plainIp(socket.remoteAddress), port: socket.remotePort ?? 0 };
    tls.accept(socket, (result) => {
      if (result === null) return;
      if (typeof result === "string") return onFailure?.(remote, result);
      if (result.session !== undefined) sessions.set(result.stream, result.session);
      result.stream.on("pause", () => result.setReading(false)).on("resume", () => result.setReading(true));
      http.emit("connection", result.stream);
    });
  });
  const bound = await bind(tcp, address);
  http.emit("listening"); // Starts the timeouts for slow requests, and the tracking of idle connections.
  Object.defineProperty(http, "listening", { get: () => tcp.listening }); // Otherwise Deno closes each connection after one request.
  return {
    address: bound,
    close() {
      tls.abort();
      closeServer(http, tcp);
    },
  };
}

function httpServer(serve: HttpHandler, sessions: WeakMap<object, TlsSession>): Server {
  const server = createAdaptorServer({
    fetch(request: Request, env: unknown) {
      if (Number(request.headers.get("content-length") ?? 0) > BODY_BYTES_MAX) return new Response(null, { status: 413 });
      const { socket } = (env as HttpBindings | Http2Bindings).incoming;
      const { remoteAddress, remotePort } = socket;
      return serve(request, remoteAddress === undefined ? null : { host: remoteAddress, port: remotePort ?? 0 }, sessions.get(socket));
    },
    hostname: DEFAULT_HOST,
    overrideGlobalObjects: false,
  }) as Server;
  server.keepAliveTimeout = IDLE_TIMEOUT_S * 1000;
  return server;
}

/**
 * Stops accepting connections and lets requests in progress finish. Closes each connection once it is idle, so that the process can exit.
 */
function closeServer(server: Server, listening: NetServer = server): void {
  const timer = setInterval(() => server.closeIdleConnections(), 50);
  listening.close(() => {
    clearInterval(timer);
    if (listening !== server) server.close();
  });
  server.closeIdleConnections();
}
