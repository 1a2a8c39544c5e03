/** The routes below `/subjects` and `/compatibility`. */
import {
  addVersion,
  deleteSubject,
  deleteVersion,
  type Registry,
  RegistryError,
  type SchemaVersion,
  versionFields,
  versionOf,
  versionsOf,
  versionsToCompare,
} from "../state/mod.ts";
import { Candidate } from "./candidate.ts";
import type { RegistryRequest, Route } from "./request.ts";
import { textResponse } from "./response.ts";
import { formatted, visibleSubjects } from "./schemas.ts";

const VERSION = "/subjects/:subject/versions/:version";

export const SUBJECT_ROUTES: readonly Route[] = [
  { method: "GET", path: "/subjects", access: "in-handler", handle: listSubjects },
  { method: "POST", path: "/subjects/:subject", access: "describe", handle: lookUp },
  {
    method: "DELETE",
    path: "/subjects/:subject",
    access: "delete",
    handle: (request) => request.change((registry) => deleteSubject(registry, request.subject, request.flag("permanent"))),
  },
  { method: "GET", path: "/subjects/:subject/metadata", access: "describe", handle: latestWithMetadata },
  { method: "GET", path: "/subjects/:subject/versions", access: "describe", handle: listVersions },
  { method: "POST", path: "/subjects/:subject/versions", access: "write", handle: register },
  { method: "GET", path: VERSION, access: "in-handler", handle: async (request) => versionFields(await getVersion(request)) },
  {
    method: "GET",
    path: `${VERSION}/schema`,
    access: "in-handler",
    handle: async (request) => textResponse((await getVersion(request)).schema),
  },
  { method: "GET", path: `${VERSION}/referencedby`, access: "describe", handle: listReferrers },
  {
    method: "DELETE",
    path: VERSION,
    access: "delete",
    handle: (request) => request.change((registry) => deleteVersion(registry, request.subject, request.version, request.flag("permanent"))),
  },
  { method: "POST", path: "/compatibility/subjects/:subject/versions/:version?", access: "describe", handle: checkCompatibility },
];

async function listSubjects(request: RegistryRequest) {
  const registry = await request.registry();
  const subjects = visibleSubjects(request, registry).map((name) => ({ name, deleted: registry.versions(name).length === 0 }));
  return request.page(request.listed(subjects)).map(({ name }) => name);
}

async function listVersions(request: RegistryRequest) {
  const versions = versionsOf(await request.registry(), request.subject, request.flag("deleted") || request.flag("deletedOnly"));
  return request.page(request.listed(versions)).map(({ version }) => version);
}

async function getVersion(request: RegistryRequest): Promise<SchemaVersion> {
  const { subject, version, access } = request;
  const registry = await request.registry();
  access.checkVersion(registry, subject, version);
  return await formatted(request, registry, versionOf(registry, subject, version, request.flag("deleted")));
}

async function listReferrers(request: RegistryRequest) {
  const registry = await request.registry();
  const referrers = registry.referrers(versionOf(registry, request.subject, request.version, true));
  return request.page([...new Set(request.listed(referrers).map(({ id }) => id))].sort((a, b) => a - b));
}

async function latestWithMetadata(request: RegistryRequest) {
  const registry = await request.registry();
  const [keys, values] = [request.http.queries("key") ?? [], request.http.queries("value") ?? []];
  if (keys.length !== values.length) throw new RegistryError("invalid-request", 'Pass one parameter "value" for each parameter "key"');
  const found = versionsOf(registry, request.subject, request.flag("deleted"))
    .findLast(({ metadata }) => keys.every((key, at) => metadata?.properties?.[key] === values[at]));
  if (found === undefined) {
    throw new RegistryError("unknown-schema", `Schema not found: no version of "${request.subject}" has this metadata`);
  }
  return versionFields(await formatted(request, registry, found));
}

async function lookUp(request: RegistryRequest) {
  const registry = await request.registry();
  const versions = versionsOf(registry, request.subject, request.flag("deleted"));
  const found = await (await Candidate.of(request, registry)).findIn(versions);
  if (found === undefined) throw new RegistryError("unknown-schema", `Schema not found in subject "${request.subject}": register it first`);
  return versionFields(await formatted(request, registry, found));
}

async function register(request: RegistryRequest) {
  // Serializers register their schema at every start. It usually exists, and then this node can answer.
  const registry = await request.registry();
  const found = await registered(await Candidate.of(request, registry), registry) ?? await request.change(async (registry) => {
    const candidate = await Candidate.of(request, registry);
    const existing = await registered(candidate, registry);
    if (existing !== undefined) return { records: [], reply: existing };
    const decision = addVersion(registry, candidate.schema, candidate.body);
    if (registry.mode(request.subject) !== "IMPORT") await requireCompatibility(candidate, registry);
    return decision;
  });
  // The header Confluent-Accept-Unknown-Properties cannot select the fields: the Java client 8.0.0 needs the GUID, but sends no such header.
  return { ...versionFields(await formatted(request, registry, found)), subject: undefined };
}

function registered(candidate: Candidate, registry: Registry): Promise<SchemaVersion | undefined> {
  const { id, version } = candidate.body;
  const versions = registry.versions(candidate.schema.subject);
  return candidate.findIn(versions.filter((one) => (id ?? one.id) === one.id && (version ?? one.version) === one.version));
}

async function requireCompatibility(candidate: Candidate, registry: Registry): Promise<void> {
  const { subject } = candidate.schema;
  const problems = await candidate.problemsWith(versionsToCompare(registry, candidate.schema));
  if (problems.length === 0) return;
  // Some clients search for the first words.
  const summary = `Schema being registered is incompatible with an earlier schema for subject "${subject}"`;
  throw new RegistryError("incompatible", `${summary} at level ${registry.config(subject).compatibilityLevel}. ${problems.join("; ")}`);
}

async function checkCompatibility(request: RegistryRequest) {
  const { subject, http } = request;
  const registry = await request.registry();
  const candidate = await Candidate.of(request, registry);
  const versions = http.param("version") === undefined
    ? versionsToCompare(registry, candidate.schema)
    : request.version === "latest"
    ? registry.versions(subject).slice(-1)
    : [versionOf(registry, subject, request.version)];
  const messages = await candidate.problemsWith(versions);
  return { is_compatible: messages.length === 0, ...request.flag("verbose") && { messages } };
}
