/** Finds out who sends an HTTP request. Every kind of credentials belongs in `proofOf`. The access rules are in `v1/access.ts`. */
import type { HonoRequest, MiddlewareHandler } from "hono";
import { ANONYMOUS, type LoginFailure, type LoginResult, type Services } from "../../broker/mod.ts";
import { ADMIN_LISTENER, adminProtocolOf, httpNeedsLogin, isHttpRestricted, usesSasl } from "../../config/mod.ts";
import { type Address, DeadlineExceeded, IoFailed, Overloaded } from "../../io/mod.ts";
import { HOW_TO_LOG_IN, loginRequired } from "./denial.ts";
import { problem } from "../problem.ts";
import { announcedBytesOf, SMALL_BODY_BYTES_MAX } from "../request_body.ts";
import type { Proof, RequestEnv } from "../requests_in_progress.ts";
import { sessionIdentity, sessionIn } from "./session_cookie.ts";

const LOGIN_MS = 10_000;

/** Returns the middleware that replaces the caller of the connection with the user that the request proves. */
export function identify(services: Services): MiddlewareHandler {
  // An open node ignores credentials, because they may be meant for a proxy in front of it.
  if (!isHttpRestricted(services.nodeSettings)) return (_context, next) => next();
  const needsLoginOverHttp = httpNeedsLogin(services.nodeSettings);
  // The Kafka listener has admitted such a caller already.
  const needsLoginOverKafka = usesSasl(adminProtocolOf(services.settings));
  return async (context, next) => {
    const env = context.env as RequestEnv;
    const check = () => proofOf(services, context.req.raw.headers, env.caller.remote);
    let proof: Proof | LoginFailure | null;
    try {
      proof = await check();
    } catch (error) {
      if (!(error instanceof Overloaded || error instanceof DeadlineExceeded || error instanceof IoFailed)) throw error;
      return problem("login-unavailable", "Cannot check the credentials now: retry in a moment", { headers: { "retry-after": "1" } });
    }
    if (proof?.ok === false) return loginRequired(proof.message);
    const needsLogin = env.isOverKafka ? needsLoginOverKafka : needsLoginOverHttp;
    if (proof === null && needsLogin && env.caller.principal === ANONYMOUS) {
      const why = needsLoginOverKafka ? "" : ", because no Kafka listener serves this network without one";
      return loginRequired(`This node needs a login${why}: ${HOW_TO_LOG_IN}`);
    }
    if (proof !== null) {
      const isStillLoggedIn = async () => (await check())?.ok === true;
      const caller = { ...env.caller, principal: proof.principal, groups: proof.groups };
      context.env = { ...env, caller, proof, isStillLoggedIn } satisfies RequestEnv;
    }
    return await next();
  };
}

/** Returns whether a request is a step of single sign-on that a stranger may send. */
export function isSignOn(req: HonoRequest): boolean {
  if (req.path !== "/v1/sso" && req.path !== "/v1/sso/start") return false;
  const isSmall = req.method === "GET" || announcedBytesOf(req.raw) <= SMALL_BODY_BYTES_MAX;
  // A handler continues after its timeout. With a short one, a single connection could start any number of handlers.
  return isSmall && !("timeoutMs" in req.queries());
}

/** Keeps the browser from opening its own login dialog for the requests of a page that has a login form. */
export const withoutLoginDialog: MiddlewareHandler = async (context, next) => {
  await next();
  if (context.res.status === 401 && context.req.header("x-requested-with") !== undefined) {
    context.res.headers.set("www-authenticate", 'Bearer realm="Barnabas"');
  }
};

/**
 * Checks the credentials of a request. Returns null if it has none, or only a session that has ended. A client certificate belongs to the
 * connection instead.
 */
async function proofOf(services: Services, headers: Headers, remote: Address): Promise<Proof | LoginFailure | null> {
  const header = headers.get("authorization");
  if (header !== null) return await loginOf(services, header, remote);
  const session = sessionIn(services, headers);
  const identity = session && await sessionIdentity(services, session);
  return identity === null ? null : { ok: true, ...identity, session: session! };
}

async function loginOf({ logins, io }: Services, header: string, remote: Address): Promise<LoginResult> {
  const deadline = io.deadlines.in("admin.login", LOGIN_MS);
  const [, scheme = "", credentials = ""] = /^(\w+) +(\S+)$/.exec(header) ?? [];
  if (scheme.toLowerCase() === "bearer") return await logins.checkToken(ADMIN_LISTENER, credentials, remote, deadline);
  const text = scheme.toLowerCase() === "basic" ? Buffer.from(credentials, "base64").toString() : "";
  const colon = text.indexOf(":");
  if (colon >= 0) return await logins.checkPassword(ADMIN_LISTENER, text.slice(0, colon), text.slice(colon + 1), remote, deadline);
  logins.recordFailure({ listener: ADMIN_LISTENER, mechanism: "other", remote }, "invalid Authorization header");
  return { ok: false, message: `Cannot read the header "Authorization": ${HOW_TO_LOG_IN}` };
}
