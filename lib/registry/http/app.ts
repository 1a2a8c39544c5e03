/** Serves Confluent's REST API of the schema registry. Each node answers reads, and forwards changes to the leader of `_schemas`. */
import { type Context, Hono } from "hono";
import { ANONYMOUS, auditChange, type Call, isUnexpected } from "../../broker/mod.ts";
import { InvariantBroken } from "../../base/mod.ts";
import { sleep, stopIfBroken } from "../../io/mod.ts";
import { InvalidSchema } from "../../formats/mod.ts";
import type { RegistryServices } from "../services.ts";
import { errorResponse, MEDIA_TYPE, OnWriter, RegistryRequest, type Route, ROUTES, textResponse, UNSUPPORTED_ROUTES } from "../rest/mod.ts";
import { RegistryError } from "../state/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import { browserGuard, HOW_TO_LOG_IN, identify, loginRequired, type Site } from "../../http/callers/mod.ts";
import {
  type App,
  BODY_BYTES_MAX,
  BodyRefused,
  forwardHttp,
  HTTP_PROBLEMS,
  type Problem,
  REGISTRY_PREFIX,
  type RequestEnv,
  withBody,
} from "../../http/mod.ts";

/** Time limit of a request, including its retries during a failover. */
const REQUEST_MS = 10_000;
const RETRY_BACKOFF_MS = 50;

export function registryApp(services: RegistryServices, site: Site): App {
  const app = new Hono({ strict: false }).use(browserGuard(site, services.controller), identify(services));
  addRoutes(app, services);
  return { fetch: async (request, env) => await inConfluentForm(await app.fetch(request, env)) };
}

/** Returns the application for the requests that other nodes forward. It also works if this node does not listen for the registry. */
export function forwardedRegistryApp(services: RegistryServices): App {
  const app = new Hono({ strict: false }).basePath(REGISTRY_PREFIX);
  addRoutes(app, services);
  return app;
}

/** Returns a function with which `/v1` posts to a subject of the registry. The body is read already, and counts in that request's budget. */
export function registryPoster(services: RegistryServices): (path: string, body: object, call: Call) => Promise<Response> {
  const app = new Hono<{ Bindings: Call & { readonly body: string } }>().onError((error) => responseFor(services, error));
  for (const route of ROUTES.filter(({ method }) => method === "POST")) {
    app.post(route.path, ({ req, env: { body, ...call } }) => {
      const request = new RegistryRequest(services, req, body, call);
      checkAccess(route, request);
      return withRetries(route, request, call);
    });
  }
  return async (path, body, { caller, deadline }) =>
    await app.request(path, { method: "POST" }, { caller, deadline, body: JSON.stringify(body) });
}

function checkAccess({ access }: Route, request: RegistryRequest): void {
  if (access !== "everyone" && access !== "in-handler") request.access.check(access, request.subject);
}

function addRoutes(app: Hono, services: RegistryServices): void {
  for (const route of ROUTES) app.on(route.method, route.path, (context) => serve(services, route, context));
  for (const { path } of ROUTES) app.all(path, ({ req }) => errorResponse(405, `"${req.path}" does not support the method ${req.method}`));
  for (const { path, message } of UNSUPPORTED_ROUTES) app.all(path, () => errorResponse(404, message));
  app.all("*", ({ req }) => errorResponse(404, `There is no "${req.path}": start with /subjects, /schemas, /config or /mode`));
  app.onError((error) => responseFor(services, error));
}

/** Converts the problems of the middleware that the registry shares with the admin API. */
async function inConfluentForm(response: Response): Promise<Response> {
  if (response.headers.get("content-type") !== "application/problem+json" || response.body === null) return response;
  const { status, detail } = await response.json() as Problem;
  const headers = new Headers(response.headers);
  headers.set("content-type", MEDIA_TYPE);
  return new Response(JSON.stringify({ error_code: status, message: detail }), { status, headers });
}

async function serve(services: RegistryServices, route: Route, { req, env }: Context): Promise<Response> {
  const { caller, isLate, forwardedUntil } = env as RequestEnv;
  if (isLate) throw new RegistryError("unavailable", "The node is stopping and has not executed this request: send it to another node");
  const call = { caller, deadline: forwardedUntil ?? services.io.deadlines.in("registry.request", REQUEST_MS) };
  const response = await Promise.try(() => {
    checkAccess(route, new RegistryRequest(services, req, "", call));
    return withBody(services, req.raw, call, (body) => withRetries(route, new RegistryRequest(services, req, textOf(body), call), env));
  }).catch((error) => responseFor(services, error));
  if (response.status !== 403 || caller.principal !== ANONYMOUS || forwardedUntil !== undefined) return response;
  return loginRequired(`This request needs a login: ${HOW_TO_LOG_IN}`);
}

async function withRetries(
  route: Route,
  request: RegistryRequest,
  { caller, forwardedUntil, stopping }: Pick<RequestEnv, "caller" | "forwardedUntil" | "stopping">,
): Promise<Response> {
  const { services, http: req, deadline } = request;
  const { clock, timers } = services.io;
  const attempt = () => execute(route, request, forwardedUntil !== undefined).catch((error) => responseFor(services, error));

  let response = await attempt();
  if (forwardedUntil !== undefined) return response;
  let uncertain: Response | null = null;
  while (!stopping?.aborted && clock.mono() + 2 * RETRY_BACKOFF_MS < deadline.at) {
    // All requests except deletions have the same effect if they run twice.
    if (route.method !== "DELETE" && await isOutcomeUnknown(response)) uncertain = response;
    else if (response.status !== 503) break;
    await sleep(timers, RETRY_BACKOFF_MS);
    response = await attempt();
  }
  if (!response.ok) response = uncertain ?? response;
  const { pathname, search } = new URL(req.url);
  if (request.isChange) auditChange(caller, "SchemaRegistry", { method: req.method, path: pathname + search, status: response.status });
  return response;
}

const outcomeUnknown = (cause: string) => new RegistryError("outcome-unknown", `The change may or may not be stored: ${cause}`);

async function isOutcomeUnknown(response: Response): Promise<boolean> {
  return response.status === 500 && (await response.clone().json() as { error_code: number }).error_code === outcomeUnknown("").code;
}

function textOf(bytes: Uint8Array): string {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    throw new RegistryError("invalid-request", "Cannot read the body: send JSON in UTF-8");
  }
}

async function execute({ handle }: Route, request: RegistryRequest, isForwarded: boolean): Promise<Response> {
  try {
    const reply = await handle(request);
    return reply instanceof Response ? reply : textResponse(JSON.stringify(reply));
  } catch (error) {
    if (!(error instanceof OnWriter)) throw error;
    if (isForwarded) throw new RegistryError("unavailable", error.message);
    if (!request.services.nodeRequests!.canReach(error.node)) {
      throw new RegistryError("unavailable", `Cannot reach node ${error.node}, which changes the schemas: retry in a moment`);
    }
    return await forward(request, error);
  }
}

async function forward({ services, http, body, call }: RegistryRequest, { node }: OnWriter): Promise<Response> {
  const url = new URL(http.url);
  url.pathname = REGISTRY_PREFIX + url.pathname;
  try {
    const response = await forwardHttp(services.nodeRequests!, node, { method: http.method, url: url.href, body }, call);
    if (response.status === 504) throw new Error(`node ${node} has not finished it in time`);
    return response;
  } catch (error) {
    throw error instanceof Error && !(error instanceof InvariantBroken) ? outcomeUnknown(error.message) : error;
  } finally {
    services.schemas.expire();
  }
}

function responseFor(services: RegistryServices, error: Error): Response {
  stopIfBroken(services.io, error);
  if (error instanceof RegistryError) return errorResponse(error.code, error.message);
  if (error instanceof BodyRefused) {
    const tooLarge = `The body is larger than ${BODY_BYTES_MAX} bytes: remove unused types from the schema`;
    return errorResponse(HTTP_PROBLEMS[error.problem].status, error.problem === "body-too-large" ? tooLarge : error.message);
  }
  if (error instanceof InvalidSchema) return responseFor(services, new RegistryError("invalid-schema", `Invalid schema: ${error.message}`));
  if (!isUnexpected(error)) return responseFor(services, new RegistryError("unavailable", error.message));
  logOf("admin")("error", "Cannot handle a request to the schema registry", { error: error.stack ?? error.message });
  return errorResponse(500, `${error.message}: this is a bug in Barnabas, please report it`);
}
