/**
 * The HTTP server of a node, and the entry point of the `admin` module. The server answers health checks during recovery, so that a
 * recovering node is not mistaken for a dead one. The other routes are loaded once the node is ready.
 */
import { Lazy } from "@std/async/lazy";
import { ANONYMOUS, type ListenerTls, NO_ADDRESS, NO_GROUPS, PeerLog, unmappedSubject } from "../broker/mod.ts";
import type { Address, Deadline, HttpLimits, Io, TlsServer } from "../io/mod.ts";
import { type ProcessMeter, processMeter } from "../io/real/process.ts";
import { registryErrorResponse, type RegistryServices } from "../registry/mod.ts";
import type { AdminDependencies, ForwardedDependencies } from "./context.ts";
import { DiskSpace, type FactCollector } from "../diagnosis/mod.ts";
import { type App, forwardedHttp, problem, type RequestEnv, RequestsInProgress } from "../http/mod.ts";
import type { Site } from "../http/callers/mod.ts";
import { LeadershipChanges } from "./metrics/leadership_changes.ts";
import type { HttpService } from "./over_kafka.ts";

export type * as Responses from "./v1/responses.ts";
export { adminRequestHandler } from "./over_kafka.ts";
export type { ProcessMeter };

const CONNECTIONS_MAX = 1_000;
/** Maximum share of the file descriptors for HTTP connections. A node that cannot open a file must stop (HAZARDS X1). */
const SOCKET_FRACTION = 0.04;
/** Typical memory of a connection with TLS and a request in progress. */
const CONNECTION_BYTES = 32 * 1024;

function limitsOf({ net }: Io, memoryBytes: number): HttpLimits {
  const connectionsMax = Math.ceil(
    Math.min(CONNECTIONS_MAX, (net.socketsMax ?? Infinity) * SOCKET_FRACTION, memoryBytes / CONNECTION_BYTES),
  );
  return { connectionsMax, bufferedBytesMax: memoryBytes };
}

/** Returns the handler for the HTTP requests that other nodes forward to this one. It also works if this node has no HTTP listener. */
export const forwardedHttpHandler = (parts: ForwardedDependencies) =>
  forwardedHttp(async () => (await import("./v1/app.ts")).forwardedApp(parts));

export interface AdminNode extends HttpService {
  readonly address: Address;
  /** Enables all routes. Called when the node is ready. */
  serve(needs: AdminDependencies): void;
  /**
   * Refuses further operations with status 503. Health checks and metrics continue to work. Resolves when the requests in progress are
   * answered, or at the deadline. Can be called again to wait longer.
   */
  drain(deadline: Deadline): Promise<void>;
  /** Waits until clients have stopped sending requests, or until the deadline. */
  whenQuiet(deadline: Deadline): Promise<void>;
  close(): void;
}

export interface AdminSecurity {
  readonly tls?: ListenerTls | undefined;
  /** Whether callers need a login or ACLs. */
  readonly isRestricted: boolean;
  readonly needsLogin?: boolean;
  /** The setting `admin.origins`. */
  readonly origins?: readonly string[];
  /** Host names in the settings of this node's listeners. */
  readonly hosts?: readonly string[];
  /** The budget `httpConnections` of the node's memory. Default: no limit. */
  readonly memoryBytes?: number;
}

const siteOf = ({ host }: Address, { tls, needsLogin, origins = [], hosts = [] }: AdminSecurity): Site => (
  { boundTo: host, origins, hosts, isOpen: tls === undefined && !needsLogin }
);

/**
 * Starts the HTTP server.
 * @param meter source of the process metrics. Closed with the server.
 * @throws {IoFailed} if the address cannot be used.
 */
export async function openAdmin(
  io: Io,
  facts: FactCollector,
  address: Address,
  deadline: Deadline,
  security: AdminSecurity,
  meter: ProcessMeter = processMeter(),
): Promise<AdminNode> {
  const site = siteOf(address, security);
  let app: Promise<App> | null = null;
  const startApp = new Lazy(async () => (await import("./app.ts")).startApp(facts, site, security.isRestricted));
  const answer = async (request: Request, env: RequestEnv): Promise<Response> => {
    if (app !== null) return await (await app).fetch(request, env);
    if (request.method !== "GET" || !["/", "/v1/diagnosis"].includes(new URL(request.url).pathname)) {
      return starting(request, facts.waitsFor());
    }
    return await (await startApp.get()).fetch(request, env);
  };
  try {
    const listener = await listen(io, address, deadline, security, answer);
    return {
      ...listener,
      serve(needs) {
        const { nodeId, controller, storage } = needs.services;
        const leadershipChanges = new LeadershipChanges(nodeId, controller);
        app = import("./app.ts").then(({ adminApp }) =>
          adminApp({ ...needs, site, facts, meter, disk: new DiskSpace(storage, io.deadlines), leadershipChanges })
        );
      },
      close() {
        listener.close();
        meter.close();
      },
    };
  } catch (error) {
    meter.close();
    throw error;
  }
}

/** Starts the HTTP server of the schema registry. @throws {IoFailed} if the address cannot be used. */
export async function openRegistry(io: Io, address: Address, deadline: Deadline, security: AdminSecurity): Promise<AdminNode> {
  const site = siteOf(address, security);
  let services: RegistryServices | null = null;
  const app = new Lazy(async () => (await import("../registry/http/app.ts")).registryApp(services!, site));
  const listener = await listen(io, address, deadline, security, async (request, env) => {
    if (services === null) return registryErrorResponse(503, "The node is starting: retry in a moment");
    return await (await app.get()).fetch(request, env);
  });
  return { ...listener, serve: (needs) => void (services = needs.services) };
}

async function listen(
  io: Io,
  address: Address,
  deadline: Deadline,
  { tls, memoryBytes = Infinity }: AdminSecurity,
  answer: (request: Request, env: RequestEnv) => Promise<Response>,
): Promise<Omit<AdminNode, "serve">> {
  const requests = new RequestsInProgress(io);
  const limits = limitsOf(io, memoryBytes);
  const listener = await io.net.listenHttp(
    address,
    (request, remote, session, closed) => {
      const principal = tls === undefined ? ANONYMOUS : tls.principalOf(session!);
      if (principal === null) return new Response(`Cannot identify the client: ${unmappedSubject(session!)}\n`, { status: 403 });
      const connection = closed && { closed, countMax: limits.connectionsMax };
      const caller = { principal, groups: NO_GROUPS, remote: remote ?? NO_ADDRESS };
      return requests.run((isLate) => answer(request, { isLate, stopping: requests.stopping, connection, caller }));
    },
    deadline,
    tls && loggingFailures(tls.server, new PeerLog(io.clock)),
    limits,
  );
  return {
    address: listener.address,
    answerOverKafka: (request, caller) =>
      requests.run((isLate) => answer(request, { isLate, stopping: requests.stopping, caller, isOverKafka: true })),
    drain: (deadline) => requests.drain(deadline),
    whenQuiet: (deadline) => requests.whenQuiet(deadline),
    close: () => listener.close(),
  };
}

/** Loads the applications now instead of on first use. */
export async function loadAdmin(): Promise<void> {
  await Promise.all([import("./app.ts"), import("./v1/app.ts"), import("../registry/http/app.ts")]);
}

/** Answers HTTP requests during startup: `/livez` succeeds, and all other paths return status 503. */
function starting(request: Request, cause: string): Response {
  const reason = `The node is starting: ${cause}`;
  const { pathname } = new URL(request.url);
  if (pathname === "/livez") return Response.json({ status: "ok" });
  if (pathname === "/readyz") return Response.json({ status: "unavailable", reasons: [reason] }, { status: 503 });
  return problem("starting", `${reason}; retry when "/readyz" reports that it is ready`, { headers: { "retry-after": "1" } });
}

function loggingFailures(server: TlsServer, log: PeerLog): TlsServer {
  return {
    ...server,
    get credentials() {
      return server.credentials;
    },
    onFailure: (remote, reason) => log.log("badTls", remote, "Closed an HTTP connection", reason),
  };
}
