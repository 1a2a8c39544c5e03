/** Operations on the caller: its identity, its permissions, and the session of a browser. */
import { type OpenAPIHono, z } from "@hono/zod-openapi";
import { auditChange, groupsIn, type LoggedIn, NO_GROUPS, type Services } from "../../../broker/mod.ts";
import { isHttpRestricted } from "../../../config/mod.ts";
import { ACL_OPERATIONS, STRING_BYTES_MAX } from "../../../protocol/mod.ts";
import { problemOf } from "../../../http/mod.ts";
import { closeSession, openSession, PEER_SESSIONS_PATH, sessionCookie } from "../../../http/callers/mod.ts";
import { type Api, count, field, flag, Refused, text } from "../../../http/api/mod.ts";

const common = { tag: "security", access: "everyone", skipsMetadataUpdate: true, worksReadOnly: true } as const;
const RESOURCES_MAX = 500;

const principal = text("Name of the caller in ACLs; `User:ANONYMOUS` without a login", "User:alice");
export const Me = z.object({
  principal,
  groups: field(z.array(z.string()), "Further names of the caller in ACLs, from its token", ["Group:sales"]),
  hasAnyPermission: flag("False if no ACL or setting allows the caller anything"),
  clusterId: text("Id of the cluster, so that a confirmation can name it", "5L6g3nShT-eMCtK--X86sw"),
  isUnrestricted: flag("Whether the caller has all permissions, because it is a super user or because ACLs are not enforced", false),
  isReadOnly: flag("Whether this node refuses all changes over HTTP (`admin.read.only`)", false),
  acceptsLogin: flag("False if this node has no ACLs and needs no login, so that it ignores credentials"),
  hasSession: flag("Whether the cookie of a session has identified the caller", false),
  hasBucket: flag("Whether this node has `bucket.url`, so that deletions may be undone", false),
}).openapi("Me");

const Operation = z.enum(ACL_OPERATIONS).exclude(["unknown", "any", "all"]);
const Resource = z.strictObject({
  type: field(z.enum(["topic", "group", "transactional-id", "cluster"]), "Type of the resource", "topic"),
  name: field(
    z.string().max(STRING_BYTES_MAX).optional(),
    "Default: at least one resource of the type. The cluster needs no name",
    "orders",
  ),
});
export const Permissions = z.object({
  operations: field(z.array(z.array(Operation)), "The allowed operations of each resource, in the order of the request", [["describe"]]),
}).openapi("Permissions");

const Session = z.object({ principal, lifetimeMs: count("Time until the session expires", 43_200_000) }).openapi("Session");

const redirectUri = field(
  z.string().max(2_000).regex(/^https?:\/\/[^#]+$/, "an http or https URL without a fragment"),
  "Address to which the browser returns. The identity provider accepts only the addresses that are registered there",
  "https://kafka.example.com/",
);
const secret = field(
  z.string().regex(/^[\da-f]{64}$/, "64 hexadecimal digits"),
  "Ties the login to the browser that has started it",
  "5e".repeat(32),
);
export const SignOn = z.object({
  issuer: field(z.string().nullable(), "URL of the identity provider; null without single sign-on", "https://id.example.com"),
}).openapi("SignOn");
export const SignOnStart = z.object({ url: text("Login page of the provider", "https://id.example.com/auth?state=1"), secret })
  .openapi("SignOnStart");

export function callerRoutes(api: Api, services: Services): void {
  identityRoutes(api, services);
  sessionRoutes(api, services);
  signOnRoutes(api, services);
}

function identityRoutes(api: Api, { authorizer, controller, settings, nodeSettings }: Services): void {
  const acceptsLogin = isHttpRestricted(nodeSettings);
  api.add({
    ...common,
    method: "get",
    path: "/v1/me",
    id: "getMe",
    summary: "Show the caller",
    description: "The identity that the credentials of this request prove.",
    answer: Me,
    answers: { 200: "The caller" },
  }, ({ caller, proof }) => {
    const names = { principal: caller.principal, groups: groupsIn(caller.groups) };
    const hasAnyPermission = authorizer.hasAnyPermission(caller);
    const { reason } = authorizer.decide({
      ...names,
      host: caller.remote.host,
      operation: "all",
      resourceType: "cluster",
      resourceName: "",
    });
    const isUnrestricted = reason === "super-user" || !authorizer.isOn || settings.authorizerLogOnly;
    const hasSession = proof !== undefined && "session" in proof;
    const { clusterId } = controller.image;
    const ofNode = { isReadOnly: settings.adminReadOnly, acceptsLogin, hasBucket: settings.bucketUrl !== "" };
    return { status: 200, body: { ...names, hasAnyPermission, clusterId, isUnrestricted, hasSession, ...ofNode } };
  });

  api.add({
    ...common,
    method: "post",
    path: "/v1/me/permissions",
    id: "listPermissions",
    summary: "Show the caller's permissions",
    description: "The operations that the ACLs allow the caller on each resource, whether or not it exists. Changes nothing.",
    body: z.strictObject({
      resources: field(z.array(Resource).max(RESOURCES_MAX), "Resources to check", [{ type: "topic", name: "orders" }]),
    }).openapi("Resources"),
    audited: () => null,
    answer: Permissions,
    answers: { 200: "The permissions" },
  }, ({ caller, body }) => {
    const operations = body.resources.map(({ type, name }) =>
      Operation.options.filter((operation) =>
        name === undefined && type !== "cluster"
          ? authorizer.allowsAny(caller, operation, type) || settings.authorizerLogOnly
          : authorizer.allowsQuietly(caller, operation, type, name)
      )
    );
    return { status: 200, body: { operations } };
  });
}

function sessionRoutes(api: Api, services: Services): void {
  api.add({
    ...common,
    method: "post",
    path: "/v1/session",
    id: "openSession",
    summary: "Log in a browser",
    description: "Exchanges the password or token in the header `Authorization` for a cookie, which all nodes accept. The session ends " +
      "after 12 hours, when the token expires, when the password changes, or when this node stops.",
    answer: Session,
    answers: { 201: "The header `Set-Cookie` has the session" },
  }, ({ proof, headers }) => {
    if (proof === undefined || "session" in proof) {
      const advice = isHttpRestricted(services.nodeSettings) ? 'send a password or a token in "Authorization"' : "this node needs no login";
      throw new Refused("INVALID_REQUEST", `Cannot open a session: ${advice}`);
    }
    return sessionReply(services, proof, headers);
  });

  api.add({
    ...common,
    method: "delete",
    path: "/v1/session",
    id: "closeSession",
    summary: "Log out a browser",
    description: "Ends the session that has identified the caller, and removes its cookie.",
    answer: z.object({ wasOpen: flag("Whether the caller had a session") }).openapi("ClosedSession"),
    answers: { 200: "The caller has no session" },
  }, async ({ proof, headers }) => {
    const wasOpen = proof !== undefined && "session" in proof;
    if (wasOpen) await closeSession(services, proof.session);
    return { status: 200, body: { wasOpen }, headers: { "set-cookie": sessionCookie(services, "", 0, headers) } };
  });
}

function sessionReply(services: Services, login: LoggedIn, headers: Headers) {
  const { lifetimeMs, cookie } = openSession(services, login, headers);
  return { status: 201, body: { principal: login.principal, lifetimeMs: Math.floor(lifetimeMs) }, headers: { "set-cookie": cookie } };
}

/** Strangers reach these routes (`isSignOn`). None uses POST, whose response the node would keep for an `Idempotency-Key`. */
function signOnRoutes(api: Api, services: Services): void {
  const { logins } = services;
  api.add({
    ...common,
    method: "get",
    path: "/v1/sso",
    id: "getSignOn",
    summary: "Show the provider of single sign-on",
    description: "Works without a login.",
    answer: SignOn,
    answers: { 200: "The provider" },
  }, () => ({ status: 200, body: { issuer: logins.signOnIssuer } }));

  api.add({
    ...common,
    method: "get",
    path: "/v1/sso/start",
    id: "startSignOn",
    summary: "Start a single sign-on",
    description: "The browser keeps `secret`, and opens `url`. The node stores nothing. Works without a login.",
    query: { redirectUri },
    answer: SignOnStart,
    answers: { 200: "The login page" },
  }, async ({ query, caller }) => {
    const started = await logins.startSignOn(query.redirectUri, caller.remote);
    if ("message" in started) throw new Refused(problemOf("sign-on-failed", started.message));
    return { status: 200, body: started };
  });

  api.add({
    ...common,
    method: "put",
    // The cookie is valid for the directory of this path.
    path: "/v1/sso",
    id: "finishSignOn",
    summary: "Finish a single sign-on",
    description: "Exchanges the response of the identity provider for the cookie of a session, on any node. Works without a login.",
    body: z.strictObject({ redirectUri, secret, query: text("The query with which the browser has returned", "?code=2&state=1") })
      .openapi("SignOnReturn"),
    hasSecretBody: true,
    // The caller is still anonymous. Failures have their own lines, with a limit.
    audited: () => null,
    answer: Session,
    answers: { 201: "The header `Set-Cookie` has the session" },
  }, async ({ body, caller: { remote }, headers }) => {
    const login = await logins.finishSignOn(body, remote);
    if (!login.ok) throw new Refused(problemOf("sign-on-failed", login.message));
    auditChange({ ...login, remote }, "finishSignOn", { groups: groupsIn(login.groups) });
    return sessionReply(services, login, headers);
  });
}

/** Adds the routes with which other nodes check and end the sessions of this node. */
export function peerSessionRoutes(app: OpenAPIHono, { logins: { sessions } }: Services): void {
  app.on(["GET", "DELETE"], `${PEER_SESSIONS_PATH}/:id`, ({ req }) => {
    if (req.method === "DELETE") sessions.close(req.param("id"));
    const identity = sessions.identityOf(req.param("id"));
    return Response.json(identity?.groups === NO_GROUPS ? identity.principal : identity);
  });
}
