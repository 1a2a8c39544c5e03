/** The routes below `/schemas`. */
import { contextName, contextOf, isFoundIn, type Registry, RegistryError, rulesOf, type SchemaVersion } from "../state/mod.ts";
import { formattedReply, unsupportedParameter, versionReply } from "./replies.ts";
import type { RegistryRequest, Route } from "./request.ts";
import { textResponse } from "./response.ts";

/** Maximum length of a list of schemas, as a part of the node's memory for the registry. */
const LISTED_PART = 1 / 8;

const read = (path: string, handle: Route["handle"]): Route => ({ method: "GET", path, access: "in-handler", handle });

export const SCHEMA_ROUTES: readonly Route[] = [
  read("/schemas", listSchemas),
  read("/schemas/ids/:id", getSchema),
  read("/schemas/ids/:id/schema", async (request) => textResponse((await getSchema(request)).schema)),
  read("/schemas/ids/:id/subjects", async (request) => request.page([...new Set((await usesOf(request)).map(({ subject }) => subject))])),
  read(
    "/schemas/ids/:id/versions",
    async (request) => request.page(await usesOf(request)).map(({ subject, version }) => ({ subject, version })),
  ),
  read("/schemas/guids/:guid", getSchema),
  read("/schemas/guids/:guid/ids", listIds),
];

/** Returns the test for the parameter `subjectPrefix`. The prefix `:*:` matches all contexts. */
function hasPrefix(request: RegistryRequest, prefix: string): (subject: string) => boolean {
  if (prefix.startsWith(":*:")) return (subject) => subject.startsWith(prefix.slice(3), contextOf(subject).length);
  const qualified = request.qualified(prefix);
  return (subject) => subject.startsWith(qualified) && contextOf(subject) === contextOf(qualified);
}

export function visibleSubjects(request: RegistryRequest, registry: Registry, prefix: string): readonly string[] {
  return registry.subjects().filter(hasPrefix(request, prefix)).filter((subject) => request.access.maySee(subject));
}

async function listSchemas(request: RegistryRequest) {
  const { services: { schemaParser, memory }, call, deadline, http } = request;
  const unsupported = ["resourceType", "associationType", "lifecycle"].find((name) => http.query(name));
  if (unsupported !== undefined) throw unsupportedParameter(unsupported);
  const registry = await request.registry();
  return await schemaParser.inTurn(call.caller.principal, deadline, () =>
    schemaParser.step(deadline, () => {
      const prefix = http.query("subjectPrefix") ?? "";
      const aliases = aliasesByTarget(request, registry, prefix);
      const subjects = [...new Set([...visibleSubjects(request, registry, prefix), ...aliases.keys()])].sort();
      let length = 0;
      const texts = request.page(listedVersions(request, registry, subjects)).map((version) => {
        const text = JSON.stringify({ ...versionReply(version), aliases: aliases.get(version.subject) });
        length += text.length;
        if (length <= memory.budgetOf("registry") * LISTED_PART) return text;
        throw new RegistryError("invalid-request", 'The response would be too large: read it in parts, with "offset" and "limit"');
      });
      return textResponse(`[${texts.join()}]`);
    }));
}

/** Applies the parameter `aliases`. */
function aliasesByTarget(request: RegistryRequest, registry: Registry, prefix: string): ReadonlyMap<string, readonly string[]> {
  const names = request.flag("aliases") ? registry.namesWith("config").filter(hasPrefix(request, prefix)) : [];
  const isShown = (name: string) =>
    registry.aliased(name) !== name && [name, registry.aliased(name)].every((one) => request.access.maySee(one));
  return Map.groupBy(names.filter(isShown), (name) => registry.aliased(name));
}

/** Applies the parameters `deleted`, `latestOnly` and `ruleType`. */
function listedVersions(request: RegistryRequest, registry: Registry, subjects: readonly string[]): readonly SchemaVersion[] {
  const [withDeleted, from, ruleType] = [request.flag("deleted"), request.flag("latestOnly") ? -1 : 0, request.http.query("ruleType")];
  return subjects.flatMap((subject) => registry.versions(subject, withDeleted).slice(from))
    .filter((version) => !ruleType || rulesOf(version.ruleSet).some(({ type }) => type === ruleType));
}

async function getSchema(request: RegistryRequest) {
  const { services: { schemas }, access, deadline, http } = request;
  const wantsMaxId = request.flag("fetchMaxId");
  // In an outdated copy, the subject through which the caller may read the schema could be missing.
  const ifUsable = (copy: Registry) => access.mayRead(copy, withId(request, copy)) && !isAmbiguous(copy) ? copy : undefined;
  const isNamed = (copy: Registry) => isFoundIn(readerOf(request, copy), withId(request, copy)[0]!);
  // The subject of another context may have got the same id meanwhile, for another schema.
  const isAmbiguous = (copy: Registry) => !isNamed(copy) && copy.searchedFor(readerOf(request, copy)).length > 1;
  const isFinal = (copy: Registry) => !wantsMaxId && isNamed(copy);
  const registry = await schemas.find(deadline, ifUsable, isFinal) ?? await request.registry();
  const versions = readable(request, registry);
  const seen = versions.filter(({ subject }) => access.maySee(subject));
  const visible = seen.find((one) => !one.deleted && isFoundIn(readerOf(request, registry), one)) ?? seen[0];
  const { subject, version, id: _id, ...fields } = await formattedReply(request, registry, visible ?? versions[0]!);
  const hasName = visible !== undefined && http.param("id") !== undefined;
  return { ...hasName && { subject, version }, ...fields, ...wantsMaxId && { maxId: registry.highestId(contextOf(subject)) } };
}

/** Returns the visible versions that have the id in the path. */
async function usesOf(request: RegistryRequest): Promise<readonly SchemaVersion[]> {
  return request.listed(readable(request, await request.registry())).filter(({ subject }) => request.access.maySee(subject))
    .sort((a, b) => a.subject === b.subject ? a.version - b.version : a.subject < b.subject ? -1 : 1);
}

async function listIds(request: RegistryRequest) {
  const versions = readable(request, await request.registry()).filter(({ subject }) => request.access.maySee(subject));
  const ids = versions.map(({ subject, id }) => ({ context: contextName(subject), id })).sort((a, b) => a.context < b.context ? -1 : 1);
  return [...new Map(ids.map((one) => [JSON.stringify(one), one])).values()];
}

/** Returns the subject or context for which the client looks up an id. */
const readerOf = (request: RegistryRequest, registry: Registry): string =>
  registry.aliased(request.qualified(request.http.query("subject") ?? ""));

function withId(request: RegistryRequest, registry: Registry): readonly SchemaVersion[] {
  const { http } = request;
  const id = http.param("guid")?.toLowerCase() ?? (/^\d+$/.test(http.param("id")!) ? Number(http.param("id")) : -1);
  return registry.withId(id, readerOf(request, registry));
}

function readable(request: RegistryRequest, registry: Registry): readonly SchemaVersion[] {
  const { http, access } = request;
  const versions = withId(request, registry);
  if (versions.length === 0) throw new RegistryError("unknown-schema", `Schema ${http.param("id") ?? http.param("guid")} not found`);
  access.checkId(registry, versions);
  return versions;
}
