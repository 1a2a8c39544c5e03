/**
 * Protects the HTTP API from malicious web pages (cross-site request forgery and DNS rebinding, HAZARDS S3).
 * - If the server listens on a loopback address, the `Host` header of every request must be localhost or an IP address.
 * - Otherwise, only write requests from browsers are checked. Their `Host` may also be one of the node's advertised hosts.
 * - The origins in `admin.origins`, and their hosts, count as those of the node. A reverse proxy needs this.
 * - Cross-origin write requests are rejected. The server sends no CORS headers and accepts only application/json bodies.
 */
import type { MiddlewareHandler } from "hono";
import { isLoopback } from "../config/mod.ts";
import { problem } from "./problem.ts";

const SAFE = new Set(["GET", "HEAD", "OPTIONS"]);
/** Values of `Sec-Fetch-Site` for requests from our own page or from the address bar. */
const OWN_SITES = new Set(["same-origin", "none"]);
const PROXY_ADVICE = 'Behind a reverse proxy, add its origin, such as https://kafka.example.com, to the setting "admin.origins"';

export interface Site {
  /** Host that the HTTP server listens on. */
  readonly boundTo: string;
  /** The setting `admin.origins`. */
  readonly origins: readonly string[];
}

/**
 * Returns the middleware that protects the API.
 * @param hosts returns the advertised hosts of this node.
 */
export function browserGuard({ boundTo, origins }: Site, hosts: () => Iterable<string>): MiddlewareHandler {
  const onLoopback = isLoopback(boundTo);
  const listed = origins.map((origin) => new URL(origin));
  return async ({ req }, next) => {
    const url = new URL(req.url);
    const host = url.hostname.replace(/^\[|\]$/g, "");
    const origin = req.header("origin");
    const isListed = listed.some((one) => one.origin === origin);
    const isKnown = isListed || listed.some(({ hostname }) => hostname === host) || isLoopback(host) || /^[\d.]+$|:/.test(host) ||
      (!onLoopback && [...hosts()].includes(host));
    const isWrite = !SAFE.has(req.method);
    if (!isKnown && (onLoopback || (isWrite && origin !== undefined))) {
      return problem("host-not-allowed", `"${host}" is not an address of this node: use its IP address or localhost. ${PROXY_ADVICE}`);
    }
    const site = req.header("sec-fetch-site");
    if (isWrite && ((origin !== undefined && !isListed && hostOf(origin) !== url.host) || (site !== undefined && !OWN_SITES.has(site)))) {
      return problem(
        "origin-not-allowed",
        `Pages of ${
          origin ?? "another site"
        } may not change this node: call it from a program, or from a page at ${url.origin}. ${PROXY_ADVICE}`,
      );
    }
    return await next();
  };
}

/** Returns the host of an origin. Ignores the scheme, because a proxy may use TLS. */
function hostOf(origin: string): string | null {
  return URL.parse(origin)?.host ?? null;
}
