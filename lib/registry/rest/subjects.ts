/** The routes below `/subjects` and `/compatibility`. */
import { InvalidSchema } from "../../formats/mod.ts";
import {
  addVersion,
  deleteSubject,
  deleteVersion,
  type Registry,
  RegistryError,
  type SchemaVersion,
  subjectWith,
  unknownVersion,
  versionOf,
  versionsOf,
} from "../state/mod.ts";
import { Candidate } from "./candidate.ts";
import { formattedReply, replyParameters } from "./replies.ts";
import type { RegistryRequest, Route } from "./request.ts";
import { textResponse } from "./response.ts";
import { visibleSubjects } from "./schemas.ts";

const VERSION = "/subjects/:subject/versions/:version";

export const SUBJECT_ROUTES: readonly Route[] = [
  { method: "GET", path: "/subjects", access: "in-handler", handle: listSubjects },
  { method: "POST", path: "/subjects/:subject", access: "describe", handle: lookUp },
  {
    method: "DELETE",
    path: "/subjects/:subject",
    access: "delete",
    handle: (request) =>
      request.change((registry) => deleteSubject(registry, request.target(registry, "delete"), request.flag("permanent"))),
  },
  { method: "GET", path: "/subjects/:subject/metadata", access: "describe", handle: latestWithMetadata },
  { method: "GET", path: "/subjects/:subject/versions", access: "describe", handle: listVersions },
  { method: "POST", path: "/subjects/:subject/versions", access: "write", handle: register },
  { method: "GET", path: VERSION, access: "in-handler", handle: getVersion },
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
    handle: (request) =>
      request.change((registry) => deleteVersion(registry, request.target(registry, "delete"), request.version, request.flag("permanent"))),
  },
  { method: "POST", path: "/compatibility/subjects/:subject/versions/:version?", access: "describe", handle: checkCompatibility },
];

async function listSubjects(request: RegistryRequest) {
  const registry = await request.registry();
  const prefix = request.http.query("subjectPrefix") ?? (request.http.param("context") === undefined ? ":*:" : "");
  const subjects = visibleSubjects(request, registry, prefix).map((name) => ({ name, deleted: registry.versions(name).length === 0 }));
  return request.page(request.listed(subjects)).map(({ name }) => name);
}

async function listVersions(request: RegistryRequest) {
  const registry = await request.registry();
  const isSigned = request.flag("deletedAsNegative");
  const versions = versionsOf(
    registry,
    request.target(registry, "describe"),
    isSigned || request.flag("deleted") || request.flag("deletedOnly"),
  );
  return request.page(isSigned ? versions : request.listed(versions)).map(({ version, deleted }) =>
    isSigned && deleted ? -version : version
  );
}

function readVersion({ subject: named, version, access }: RegistryRequest, registry: Registry, withDeleted: boolean): SchemaVersion {
  const subject = subjectWith(registry, registry.aliased(named), version, withDeleted);
  access.checkVersion(registry, subject, version, named);
  return versionOf(registry, subject, version, withDeleted);
}

async function getVersion(request: RegistryRequest) {
  const registry = await request.registry();
  return await formattedReply(request, registry, readVersion(request, registry, request.flag("deleted")));
}

async function listReferrers(request: RegistryRequest) {
  const registry = await request.registry();
  const referrers = registry.referrers(readVersion(request, registry, true));
  return request.page([...new Set(request.listed(referrers).map(({ id }) => id))].sort((a, b) => a - b));
}

async function latestWithMetadata(request: RegistryRequest) {
  const registry = await request.registry();
  const [keys, values] = [request.http.queries("key") ?? [], request.http.queries("value") ?? []];
  if (keys.length !== values.length) throw new RegistryError("invalid-request", 'Pass one parameter "value" for each parameter "key"');
  const found = versionsOf(registry, request.target(registry, "describe"), request.flag("deleted"))
    .findLast(({ metadata }) => keys.every((key, at) => metadata?.properties?.[key] === values[at]));
  if (found === undefined) {
    throw new RegistryError("unknown-schema", `Schema not found: no version of "${request.subject}" has this metadata`);
  }
  return await formattedReply(request, registry, found);
}

async function lookUp(request: RegistryRequest) {
  const registry = await request.registry();
  const [target, withDeleted] = [request.target(registry, "describe"), request.flag("deleted")];
  let invalid: InvalidSchema | undefined;
  for (const subject of registry.searchedFor(target)) {
    const versions = registry.versions(subject, withDeleted);
    if (versions.length === 0) continue;
    try {
      const found = await (await Candidate.of(request, registry, subject)).lookUp(versions);
      if (found !== undefined) return await formattedReply(request, registry, found);
    } catch (error) {
      // The references of the schema may exist only in another context.
      if (!(error instanceof InvalidSchema)) throw error;
      if (subject === target) invalid = error;
    }
  }
  versionsOf(registry, target, withDeleted);
  throw invalid ?? new RegistryError("unknown-schema", `Schema not found in subject "${target}": register it first`);
}

async function register(request: RegistryRequest) {
  // A wrong parameter must fail before the change.
  replyParameters(request);
  // Serializers register their schema at every start. It usually exists, and then this node can answer.
  const registry = await request.registry();
  const candidate = await Candidate.of(request, registry, request.target(registry, "write"));
  const found = await candidate.registered() ?? await add(request, registry, candidate);
  // The header Confluent-Accept-Unknown-Properties cannot select the fields: the Java client 8.0.0 needs the GUID, but sends no such header.
  return { ...await formattedReply(request, registry, found), subject: undefined };
}

/** Checks a schema before its change begins, because the changes of all users wait for each other. Repeats only an outdated check. */
async function add(request: RegistryRequest, earlier: Registry, first: Candidate): Promise<SchemaVersion> {
  await request.requireWriter();
  const firstCheck = requireCompatibility(first, earlier);
  await Promise.allSettled([firstCheck]);
  return await request.change(async (registry) => {
    const subject = request.target(registry, "write");
    const isChecked = subject === first.schema.subject && first.isCurrent(registry);
    const candidate = isChecked ? first : await Candidate.of(request, registry, subject);
    const existing = isChecked ? undefined : await candidate.registered();
    if (existing !== undefined) return { records: [], reply: existing };
    const decision = addVersion(registry, candidate.schema, candidate.body);
    await (isChecked ? firstCheck : requireCompatibility(candidate, registry));
    return decision;
  });
}

async function requireCompatibility(candidate: Candidate, registry: Registry): Promise<void> {
  const { subject } = candidate.schema;
  if (registry.mode(subject) === "IMPORT") return;
  await candidate.validate();
  const problems = await candidate.problemsWith(registry.versions(subject));
  if (problems.length === 0) return;
  // Some clients search for the first words.
  const summary = `Schema being registered is incompatible with an earlier schema for subject "${subject}"`;
  throw new RegistryError("incompatible", `${summary} at level ${registry.config(subject).compatibilityLevel}. ${problems.join("; ")}`);
}

async function checkCompatibility(request: RegistryRequest) {
  const registry = await request.registry();
  const subject = request.target(registry, "describe");
  const [isVerbose, versions] = [request.flag("verbose"), versionsToCheck(request, registry.versions(subject))];
  try {
    const candidate = await Candidate.of(request, registry, subject);
    await candidate.validate();
    const messages = await candidate.problemsWith(versions);
    return { is_compatible: messages.length === 0, ...isVerbose && { messages } };
  } catch (error) {
    if (!(error instanceof InvalidSchema) || !isVerbose) throw error;
    return { is_compatible: false, messages: [`Invalid schema: ${error.message}`] };
  }
}

function versionsToCheck(request: RegistryRequest, all: readonly SchemaVersion[]): readonly SchemaVersion[] {
  if (request.http.param("version") === undefined) return all;
  const name = request.version;
  if (name === "latest") return all.slice(-1);
  const found = all.find(({ version }) => version === name);
  if (found === undefined) throw unknownVersion(name);
  return [found];
}
