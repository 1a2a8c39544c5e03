/** The routes below `/schemas`, and those that describe the whole registry. */
import { SCHEMA_TYPES } from "../../formats/mod.ts";
import { contextOf, type Registry, RegistryError, schemaFields, type SchemaVersion, storedName, versionFields } from "../state/mod.ts";
import type { RegistryRequest, Route } from "./request.ts";
import { textResponse } from "./response.ts";

/** Maximum length of a list of schemas, as a part of the node's memory for the registry. */
const LISTED_PART = 1 / 8;

const read = (path: string, handle: Route["handle"]): Route => ({ method: "GET", path, access: "in-handler", handle });

export const SCHEMA_ROUTES: readonly Route[] = [
  { method: "GET", path: "/", access: "everyone", handle: () => ({}) },
  { method: "GET", path: "/schemas/types", access: "everyone", handle: () => SCHEMA_TYPES },
  read("/contexts", listContexts),
  read("/schemas", listSchemas),
  read("/schemas/ids/:id", schemaReply),
  read("/schemas/ids/:id/schema", async (request) => textResponse((await getSchema(request)).schema)),
  read("/schemas/ids/:id/subjects", async (request) => request.page([...new Set((await usesOf(request)).map(({ subject }) => subject))])),
  read(
    "/schemas/ids/:id/versions",
    async (request) => request.page(await usesOf(request)).map(({ subject, version }) => ({ subject, version })),
  ),
  read("/schemas/guids/:guid", schemaReply),
  read("/schemas/guids/:guid/ids", listIds),
];

/** Returns the subjects that the caller may see, and that match the parameter `subjectPrefix`. The prefix `:*:` matches all contexts. */
export function visibleSubjects({ http, access }: RegistryRequest, registry: Registry): readonly string[] {
  const prefix = storedName(http.query("subjectPrefix") ?? ":*:");
  const matches = (subject: string) =>
    prefix.startsWith(":*:")
      ? subject.startsWith(prefix.slice(3), contextOf(subject).length)
      : subject.startsWith(prefix) && contextOf(subject) === contextOf(prefix);
  return registry.subjects().filter((subject) => matches(subject) && access.maySee(subject));
}

/** Applies the parameter `format`. With `serialized`, the text of a Protobuf schema is its descriptor in base64. */
export async function formatted(request: RegistryRequest, registry: Registry, found: SchemaVersion): Promise<SchemaVersion> {
  const { deadline, services: { schemaParser } } = request;
  const format = request.http.query("format");
  if (format === "resolved" && found.schemaType === "AVRO" && found.references.length > 0) {
    throw new RegistryError("invalid-request", 'The format "resolved" is not supported: read the references of the schema instead');
  }
  if (format !== "serialized" || found.schemaType !== "PROTOBUF") return found;
  return { ...found, schema: await schemaParser.use(registry, found, deadline, (parsed) => parsed.formatted("serialized")!) };
}

const contextName = (subject: string): string => contextOf(subject).slice(1, -1) || ".";

async function listContexts(request: RegistryRequest) {
  return request.page([...new Set([".", ...visibleSubjects(request, await request.registry()).map(contextName)])]);
}

async function listSchemas(request: RegistryRequest) {
  const registry = await request.registry();
  const [withDeleted, from] = [request.flag("deleted"), request.flag("latestOnly") ? -1 : 0];
  const { services: { schemaParser, memory }, call, deadline } = request;
  return await schemaParser.inTurn(call.caller.principal, deadline, () =>
    schemaParser.step(deadline, () => {
      const versions = visibleSubjects(request, registry).flatMap((subject) => registry.versions(subject, withDeleted).slice(from));
      let length = 0;
      const texts = request.page(versions).map((version) => {
        const text = JSON.stringify(versionFields(version));
        length += text.length;
        if (length <= memory.shareOf("registry") * LISTED_PART) return text;
        throw new RegistryError("invalid-request", 'The response would be too large: read it in parts, with "offset" and "limit"');
      });
      return textResponse(`[${texts.join()}]`);
    }));
}

async function schemaReply(request: RegistryRequest) {
  const found = await getSchema(request);
  return { guid: found.guid, ...schemaFields(found) };
}

async function getSchema(request: RegistryRequest): Promise<SchemaVersion> {
  const { services: { schemas }, access, deadline } = request;
  // In an outdated copy, the subject through which the caller may read the schema could be missing.
  const registry = await schemas.find(deadline, (one) => access.mayRead(one, withId(request, one)) ? one : undefined) ??
    await request.registry();
  return await formatted(request, registry, readable(request, registry)[0]!);
}

/** Returns the visible versions that have the id in the path. */
async function usesOf(request: RegistryRequest): Promise<readonly SchemaVersion[]> {
  return request.listed(readable(request, await request.registry())).filter(({ subject }) => request.access.maySee(subject))
    .sort((a, b) => a.subject === b.subject ? a.version - b.version : a.subject < b.subject ? -1 : 1);
}

async function listIds(request: RegistryRequest) {
  const ids = (await usesOf(request)).map(({ subject, id }) => ({ context: contextName(subject), id }));
  return [...new Map(ids.map((one) => [JSON.stringify(one), one])).values()];
}

function withId({ http }: RegistryRequest, registry: Registry): readonly SchemaVersion[] {
  const id = http.param("guid")?.toLowerCase() ?? (/^\d+$/.test(http.param("id")!) ? Number(http.param("id")) : -1);
  return registry.withId(id, contextOf(storedName(http.query("subject") ?? "")));
}

function readable(request: RegistryRequest, registry: Registry): readonly SchemaVersion[] {
  const { http, access } = request;
  const versions = withId(request, registry);
  if (versions.length === 0) throw new RegistryError("unknown-schema", `Schema ${http.param("id") ?? http.param("guid")} not found`);
  access.checkId(registry, versions);
  return versions;
}
