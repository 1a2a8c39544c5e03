/**
 * The HTTP application: the console, health, metrics and version. The `/v1` API is loaded when its first request arrives, because its schemas are large
 * and many nodes never use them.
 */
import { Lazy } from "@std/async/lazy";
import { Hono } from "hono";
import { stopIfBroken } from "../io/mod.ts";
import { VERSION } from "../version.ts";
import { clusterStatus, consoleHandler } from "./console.ts";
import { browserGuard, checkPermission, Denied, identify, isSignOn, type Site, withoutLoginDialog } from "../http/callers/mod.ts";
import type { FactCollector } from "../diagnosis/mod.ts";
import { problem, type RequestEnv } from "../http/mod.ts";
import type { AdminContext } from "./context.ts";
import { collect } from "./metrics/collect.ts";
import { behindCount } from "./stop_check.ts";

const DOCS = "/v1/docs";

export function adminApp(needs: AdminContext): Hono {
  const { authorizer, controller, io } = needs.services;
  const app = new Hono();
  app.get("/livez", (context) => context.json({ status: "ok" }));
  app.get("/readyz", (context) => {
    const reasons = needs.readiness.reasons().map(({ message }) => message);
    const behind = context.req.query("in-sync") === undefined ? 0 : behindCount(controller.image, needs.services.nodeId);
    if (behind > 0) reasons.push(`The node has not caught up: ${behind} of its replicas are not in sync`);
    return reasons.length === 0 ? context.json({ status: "ok" }) : context.json({ status: "unavailable", reasons }, 503);
  });
  // Load balancers send any `Host` with the probes above.
  app.use(browserGuard(needs.site, controller));
  const serveConsole = consoleHandler();
  app.get("/", ({ req }) => serveConsole(req.raw));
  app.get("/status", ({ json }) => json(clusterStatus(needs), 200, { "cache-control": "no-store" }));
  // The routes above need no credentials: probes have none, and the console has its own login form.
  const identifyCaller = identify(needs.services);
  app.use(withoutLoginDialog, (context, next) => isSignOn(context.req) ? next() : identifyCaller(context, next));
  app.get("/metrics", async ({ env }) => {
    // Metrics contain the names of all topics and groups.
    checkPermission(authorizer, (env as RequestEnv).caller, "describe", "cluster");
    const { contentType, body } = await (await collect(needs)).render();
    return new Response(body, { headers: { "content-type": contentType } });
  });
  app.get("/version", (context) => context.json({ name: "barnabas", version: VERSION }));
  // Relative redirects keep the path prefix of a proxy.
  app.get("/v1", (context) => context.redirect("v1/docs"));
  app.get("/v1/", (context) => context.redirect("docs"));
  const readable = app.routes.filter(({ method }) => method === "GET").map(({ path }) => path);
  const paths = [...new Set(readable).difference(new Set(["/", "/v1", "/v1/"])), DOCS].sort();

  const v1 = new Lazy(async () => (await import("./v1/app.ts")).v1App(needs));
  app.all("/v1/*", async ({ req, env }) => (await v1.get()).fetch(req.raw, env as RequestEnv));
  app.notFound(({ req: { method, path } }) => {
    if (!paths.includes(path)) return problem("not-found", `There is no "${path}": there are ${paths.join(", ")}`);
    return problem("method-not-allowed", `"${path}" does not support ${method}: use GET`, { headers: { Allow: "GET, HEAD" } });
  });
  app.onError((error) => {
    if (error instanceof Denied) return error.response();
    stopIfBroken(io, error);
    return problem("internal-error", error.message);
  });
  return app;
}

/**
 * Returns the application that serves the console and makes a diagnosis while the node starts.
 * @param isRestricted whether callers need a login or ACLs. The node cannot check these before it has its metadata.
 */
export async function startApp(facts: FactCollector, site: Site, isRestricted: boolean): Promise<Hono> {
  const { diagnoser, publicPart } = await import("../diagnosis/doctor/mod.ts");
  const diagnoseAll = diagnoser(facts);
  const diagnose = isRestricted ? async () => publicPart(await diagnoseAll()) : diagnoseAll;
  const serveConsole = consoleHandler();
  return new Hono().use(browserGuard(site, null))
    .get("/", ({ req }) => serveConsole(req.raw))
    .get("/v1/diagnosis", async ({ json }) => json(await diagnose(), 200, { "cache-control": "no-store" }));
}
