/** HTTP through `node:http`, for Node.js and Deno. Hono's adapter converts requests and responses. Loaded only when HTTP is used. */
import { createAdaptorServer, type Http2Bindings, type HttpBindings } from "@hono/node-server";
import type { Server } from "node:http";
import type { Address, HttpHandler, Listener } from "../io.ts";
import { BODY_BYTES_MAX, DEFAULT_HOST, IDLE_TIMEOUT_S } from "./http_limits.ts";

export function listenWithNode(address: Address, serve: HttpHandler): Promise<Listener> {
  const server = createAdaptorServer({
    fetch(request: Request, env: unknown) {
      if (Number(request.headers.get("content-length") ?? 0) > BODY_BYTES_MAX) return new Response(null, { status: 413 });
      const { remoteAddress, remotePort } = (env as HttpBindings | Http2Bindings).incoming.socket;
      return serve(request, remoteAddress === undefined ? null : { host: remoteAddress, port: remotePort ?? 0 });
    },
    hostname: DEFAULT_HOST,
    overrideGlobalObjects: false,
  }) as Server;
  server.keepAliveTimeout = IDLE_TIMEOUT_S * 1000;
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen({ host: address.host, port: address.port }, () => {
      const { port } = server.address() as { readonly port: number };
      resolve({ address: { host: address.host, port }, close: () => closeServer(server) });
    });
  });
}

/**
 * Stops accepting connections and lets requests in progress finish. Closes each connection once it is idle, so that the process can exit.
 */
function closeServer(server: Server): void {
  const timer = setInterval(() => server.closeIdleConnections(), 50);
  server.close(() => clearInterval(timer));
  server.closeIdleConnections();
}
