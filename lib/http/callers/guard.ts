/**
 * Protects the HTTP API from malicious web pages (cross-site request forgery and DNS rebinding, HAZARDS S3).
 * - The `Host` of a request must be a name that no stranger can point at this node. On a loopback address, these are localhost and IP
 *   addresses. On other addresses, also the hosts of the cluster and names that cannot exist in the public DNS.
 * - If TLS or logins keep web pages out, programs on the network may use any `Host`. Only writes from browsers are checked then.
 * - The origins in `admin.origins`, and their hosts, count as those of the node. A reverse proxy needs this.
 * - Cross-origin write requests are rejected. The server sends no CORS headers and accepts only application/json bodies.
 */
import type { MiddlewareHandler } from "hono";
import type { Services } from "../../broker/mod.ts";
import { isLoopback } from "../../config/mod.ts";
import { problem } from "../problem.ts";

const SAFE = new Set(["GET", "HEAD", "OPTIONS"]);
/** Values of `Sec-Fetch-Site` for requests from our own page or from the address bar. */
const OWN_SITES = new Set(["same-origin", "none"]);
const IP_ADDRESS = /^[\d.]+$|:/;
/** Names of one label, as in Docker Compose, the names of Kubernetes, and the top-level domain for private networks. */
const PRIVATE_NAME = /^[^.]+$|\.(?:svc|cluster\.local|internal)$/;
const PROXY_ADVICE = 'Behind a reverse proxy, add its origin, such as https://kafka.example.com, to the setting "admin.origins"';

export interface Site {
  /** Host that the HTTP server listens on. */
  readonly boundTo: string;
  /** The setting `admin.origins`. */
  readonly origins: readonly string[];
  /** Whether a request needs neither TLS nor a login. */
  readonly isOpen: boolean;
  /** Host names in the settings of this node's listeners. */
  readonly hosts: readonly string[];
}

/**
 * Returns the middleware that protects the API.
 * @param controller has the advertised hosts of all brokers. Null while the node starts.
 */
export function browserGuard(
  { boundTo, origins, isOpen, hosts }: Site,
  controller: Pick<Services["controller"], "image"> | null,
): MiddlewareHandler {
  const onLoopback = isLoopback(boundTo);
  const listed = origins.map((origin) => new URL(origin));
  const isOfCluster = (host: string): boolean => {
    const advertised = [...controller?.image.brokers.values() ?? []].flatMap(({ endpoints }) => endpoints.map((one) => one.host));
    return [...hosts, ...advertised].some((one) => plainName(one) === host);
  };
  const isKnown = (host: string): boolean => {
    if (isLoopback(host) || IP_ADDRESS.test(host)) return true;
    if (listed.some(({ hostname }) => plainName(hostname) === host)) return true;
    return !onLoopback && (PRIVATE_NAME.test(host) || isOfCluster(host));
  };
  return async ({ req }, next) => {
    const url = new URL(req.url);
    const host = plainName(url.hostname);
    const origin = req.header("origin");
    const isListed = listed.some((one) => one.origin === origin);
    const isWrite = !SAFE.has(req.method);
    const needsKnownHost = onLoopback || isOpen || (isWrite && origin !== undefined);
    if (needsKnownHost && !isListed && !isKnown(host)) {
      const advice = `To allow this name, add ${url.origin} to the setting "admin.origins"`;
      return problem("host-not-allowed", `"${host}" is not a known name of this node: use its IP address or localhost. ${advice}`);
    }
    const site = req.header("sec-fetch-site");
    const isOtherOrigin = () => origin !== undefined && !isListed && hostOf(origin) !== url.host;
    const isOtherSite = site !== undefined && !OWN_SITES.has(site);
    if (isWrite && (isOtherOrigin() || isOtherSite)) {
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

const plainName = (host: string): string => host.toLowerCase().replace(/^\[|[\].]$/g, "");

/** Returns the host of an origin. Ignores the scheme, because a proxy may use TLS. */
function hostOf(origin: string): string | null {
  return URL.parse(origin)?.host ?? null;
}
