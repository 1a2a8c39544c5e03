/** Finds out who sends an HTTP request. Every kind of credentials belongs in `loginOf`. The access rules are in `v1/access.ts`. */
import type { MiddlewareHandler } from "hono";
import { ANONYMOUS, type LoginResult, type Services } from "../broker/mod.ts";
import { ADMIN_LISTENER, httpNeedsLogin, isHttpRestricted } from "../config/mod.ts";
import { type Address, DeadlineExceeded, IoFailed, Overloaded } from "../io/mod.ts";
import { HOW_TO_LOG_IN, loginRequired } from "./denial.ts";
import { problem } from "./problem.ts";
import type { RequestEnv } from "./requests_in_progress.ts";

const LOGIN_MS = 10_000;

/** Returns the middleware that replaces the caller of the connection with the user that the request proves. */
export function identify(services: Services): MiddlewareHandler {
  // An open node ignores credentials, because they may be meant for a proxy in front of it.
  if (!isHttpRestricted(services.nodeSettings)) return (_context, next) => next();
  const needsLogin = httpNeedsLogin(services.nodeSettings);
  return async (context, next) => {
    const env = context.env as RequestEnv;
    let login: LoginResult | null;
    try {
      login = await loginOf(services, context.req.raw.headers, env.caller.remote);
    } catch (error) {
      if (!(error instanceof Overloaded || error instanceof DeadlineExceeded || error instanceof IoFailed)) throw error;
      return problem("login-unavailable", "Cannot check the credentials now: retry in a moment", { headers: { "retry-after": "1" } });
    }
    if (login?.ok === false) return loginRequired(login.message);
    const principal = login?.principal ?? env.caller.principal;
    if (needsLogin && login === null && principal === ANONYMOUS) return loginRequired(`This node needs a login: ${HOW_TO_LOG_IN}`);
    const isStillLoggedIn = async () => (await loginOf(services, context.req.raw.headers, env.caller.remote))?.ok === true;
    context.env = { ...env, caller: { ...env.caller, principal }, ...(login !== null && { isStillLoggedIn }) } satisfies RequestEnv;
    return await next();
  };
}

/** Checks the credentials of a request. Returns null if it has none. A client certificate belongs to the connection instead. */
async function loginOf({ logins, io }: Services, headers: Headers, remote: Address): Promise<LoginResult | null> {
  const header = headers.get("authorization");
  if (header === null) return null;
  const deadline = io.deadlines.in("admin.login", LOGIN_MS);
  const [, scheme = "", credentials = ""] = /^(\w+) +(\S+)$/.exec(header) ?? [];
  if (scheme.toLowerCase() === "bearer") return await logins.checkToken(ADMIN_LISTENER, credentials, remote, deadline);
  const text = scheme.toLowerCase() === "basic" ? Buffer.from(credentials, "base64").toString() : "";
  const colon = text.indexOf(":");
  if (colon >= 0) return await logins.checkPassword(ADMIN_LISTENER, text.slice(0, colon), text.slice(colon + 1), remote, deadline);
  logins.recordFailure({ listener: ADMIN_LISTENER, mechanism: "other", remote }, "invalid Authorization header");
  return { ok: false, message: `Cannot read the header "Authorization": ${HOW_TO_LOG_IN}` };
}
