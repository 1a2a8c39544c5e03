/** The routes that describe the whole registry, and those of the features that it lacks. */
import { SCHEMA_TYPES } from "../../formats/mod.ts";
import { VERSION } from "../../version.ts";
import { contextName, RegistryError } from "../state/mod.ts";
import type { RegistryRequest, Route } from "./request.ts";
import { visibleSubjects } from "./schemas.ts";

const open = (path: string, handle: Route["handle"]): Route => ({ method: "GET", path, access: "everyone", handle });

export const SERVER_ROUTES: readonly Route[] = [
  open("/", () => ({})),
  { method: "POST", path: "/", access: "everyone", handle: () => ({}) },
  open("/schemas/types", () => SCHEMA_TYPES),
  open("/v1/metadata/id", describeCluster),
  open("/v1/metadata/version", () => ({ version: VERSION, commitId: "barnabas" })),
  open("/v1/metadata/deployment", () => ({ attributes: [] })),
  { method: "GET", path: "/contexts", access: "in-handler", handle: listContexts },
];

export const DELETE_CONTEXT: Route = { method: "DELETE", path: "/contexts/:context", access: "alter-configs", handle: deleteContext };

/** The features that Barnabas lacks, by their paths. */
export const UNSUPPORTED_PATHS: Readonly<Record<string, string>> = {
  "/associations/*": "associations",
  "/:path{associations:.*}": "associations",
  "/exporters/*": 'exporters. Copy the topic "_schemas" with "barnabas mirror"',
  "/dek-registry/*": "the registry of encryption keys",
  "/subjects/:subject/versions/:version/tags": "tag operations. Register the schema with the tags in its text or its metadata",
};

function describeCluster({ services: { controller } }: RegistryRequest) {
  return { scope: { path: [], clusters: { "kafka-cluster": controller.image.clusterId, "schema-registry-cluster": "schema-registry" } } };
}

async function listContexts(request: RegistryRequest) {
  const names = new Set([".", ...visibleSubjects(request, await request.registry(), ":*:").map(contextName).sort()]);
  return request.page([...names].filter((name) => name.startsWith(request.http.query("contextPrefix") ?? "")));
}

/** A context exists only while it has subjects, so there is nothing to store. */
async function deleteContext(request: RegistryRequest) {
  const { context } = request;
  if ((await request.registry()).subjectsIn(context).length === 0) return new Response(null, { status: 204 });
  throw new RegistryError("context-not-empty", `Context "${contextName(context)}" has subjects: first delete them permanently`);
}
