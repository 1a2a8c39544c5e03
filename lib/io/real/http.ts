/** HTTP/1.1 for the admin API, through `Bun.serve` or `node:http`. Limits the size of request bodies (HAZARDS S3). */
import { IoFailed } from "../errors.ts";
import type { Address, HttpHandler, Listener } from "../io.ts";
import { BODY_BYTES_MAX, DEFAULT_HOST, IDLE_TIMEOUT_S } from "./http_limits.ts";
import { isBun } from "./runtime.ts";
import { plainIp } from "./tcp.ts";

export async function listenHttp(address: Address, serve: HttpHandler, connectionsMax: number): Promise<Listener> {
  try {
    // `Bun.serve` starts faster, but cannot limit its connections.
    if (isBun && connectionsMax === Infinity) return listenWithBun(address, serve);
    return await (await import("./http_node.ts")).listenWithNode(address, serve, connectionsMax);
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : "EIO";
    throw new IoFailed("listen on", `${address.host}:${address.port}`, code, { cause: error });
  }
}

function listenWithBun(address: Address, serve: HttpHandler): Listener {
  const server = Bun.serve({
    hostname: address.host,
    port: address.port,
    // By default, Bun lets two processes listen on the same port, and each gets a part of the requests.
    reusePort: false,
    idleTimeout: IDLE_TIMEOUT_S,
    maxRequestBodySize: BODY_BYTES_MAX,
    development: false,
    async fetch(request, server) {
      const complete = withAbsoluteUrl(request);
      if (complete === null) return new Response("The Host header is invalid: send a host name or an IP address\n", { status: 400 });
      const ip = server.requestIP(request);
      // The idle timeout must not end a request that waits for its handler. Bun suspends the timeout by itself at the end of a body.
      if (!hasBody(request)) server.timeout(request, 0);
      try {
        return await serve(complete, ip === null ? null : { host: plainIp(ip.address), port: ip.port });
      } finally {
        server.timeout(request, IDLE_TIMEOUT_S);
      }
    },
  });
  return { address: { host: address.host, port: server.port ?? address.port }, close: () => void server.stop(false) };
}

/** Bun's `url` is only a path if the `Host` header is missing or invalid. Returns null for an invalid one. */
function withAbsoluteUrl(request: Request): Request | null {
  if (URL.canParse(request.url)) return request;
  return request.headers.get("host") ? null : new Request(`http://${DEFAULT_HOST}${request.url}`, request);
}

const hasBody = ({ headers }: Request): boolean => Number(headers.get("content-length") ?? 0) > 0 || headers.has("transfer-encoding");
