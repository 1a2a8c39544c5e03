/**
 * The cookie of a browser's session. It contains a secret and the id of the node that has the session. Other nodes ask that node, so a
 * load balancer needs no sticky sessions.
 */
import { parse, serialize } from "hono/utils/cookie";
import { type Identity, type LoggedIn, NO_GROUPS, NODE_CALLER, type Services } from "../../broker/mod.ts";
import { adminProtocolOf, usesTls } from "../../config/mod.ts";
import { InvariantBroken } from "../../base/mod.ts";
import { hash } from "../../protocol/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import { forwardHttp } from "../forwarding.ts";
import type { SessionName } from "../requests_in_progress.ts";

/** Only other nodes can reach this path. */
export const PEER_SESSIONS_PATH = "/sessions";
const SECRET_BYTES = 32;
const ASK_MS = 3_000;

/** Browsers send a cookie to all ports of a host, so each cluster needs its own name. */
const cookieName = ({ controller }: Services): string => `barnabas-${hash("sha256", controller.image.clusterId).toHex().slice(0, 12)}`;

/** Returns the session that a request names, or null. */
export function sessionIn(services: Services, headers: Headers): SessionName | null {
  // SameSite=Strict still lets pages on other ports and subdomains send the cookie.
  if (headers.get("sec-fetch-site") === "same-site") return null;
  const name = cookieName(services);
  const [, node, secret] = /^(\d{1,10})\.([\da-f]{64})$/.exec(parse(headers.get("cookie") ?? "", name)[name] ?? "") ?? [];
  const broker = services.controller.image.brokers.values().find(({ id }) => String(id) === node);
  return broker === undefined ? null : { node: broker.id, id: hash("sha256", secret!).toHex() };
}

/** Opens a session on this node. @param headers of the request. */
export function openSession(services: Services, login: LoggedIn, headers: Headers): { lifetimeMs: number; cookie: string } {
  const secret = services.io.random("session").bytes(SECRET_BYTES).toHex();
  const lifetimeMs = services.logins.sessions.open(hash("sha256", secret).toHex(), login);
  return { lifetimeMs, cookie: sessionCookie(services, `${services.nodeId}.${secret}`, lifetimeMs, headers) };
}

/** Returns the value of `Set-Cookie`. Without a `Path`, the browser uses the directory of the request, with the prefix of any proxy. */
export function sessionCookie(services: Services, value: string, lifetimeMs: number, headers: Headers): string {
  const secure = usesTls(adminProtocolOf(services.settings)) || (headers.get("origin")?.startsWith("https:") ?? false);
  return serialize(cookieName(services), value, { httpOnly: true, sameSite: "Strict", secure, maxAge: Math.ceil(lifetimeMs / 1_000) });
}

/** Returns the user of a session. Null if the session has ended, or if its node does not answer. The user can then log in on this node. */
export async function sessionIdentity(services: Services, session: SessionName): Promise<Identity | null> {
  if (session.node === services.nodeId) return services.logins.sessions.identityOf(session.id);
  try {
    return await askNode(services, "GET", session);
  } catch (error) {
    if (!(error instanceof Error) || error instanceof InvariantBroken) throw error;
    logOf("admin")("debug", "Cannot check a session of another node", { node: session.node, error: error.message });
    return null;
  }
}

/** Ends a session. @throws if its node does not answer. */
export async function closeSession(services: Services, session: SessionName): Promise<void> {
  if (session.node === services.nodeId) services.logins.sessions.close(session.id);
  else await askNode(services, "DELETE", session);
}

async function askNode({ nodeRequests, io }: Services, method: string, { node, id }: SessionName): Promise<Identity | null> {
  if (nodeRequests === null) return null;
  const request = { method, url: `http://localhost${PEER_SESSIONS_PATH}/${id}`, body: "" };
  const response = await forwardHttp(nodeRequests, node, request, {
    caller: NODE_CALLER,
    deadline: io.deadlines.in("admin.session", ASK_MS),
  });
  if (!response.ok) throw new Error(`Node ${node} responds with status ${response.status}`);
  const user = await response.json() as Identity | string | null;
  return typeof user === "string" ? { principal: user, groups: NO_GROUPS } : user;
}
