/** Operations that read the schema registry and add schemas. Additions run the routes of Confluent's API, in `registry/rest`. */
import { z } from "@hono/zod-openapi";
import type { Call } from "../../broker/mod.ts";
import { SCHEMA_TYPES } from "../../formats/mod.ts";
import type { RegistryServices } from "../services.ts";
import { SubjectAccess } from "../subject_access.ts";
import {
  COMPATIBILITY_LEVELS,
  referencedName,
  type Registry,
  REGISTRY_MODES,
  SCHEMA_ID_MAX,
  type SchemaVersion,
  storedName,
  subjectWith,
  topicOfSubject,
  versionOf,
  versionsOf,
} from "../state/mod.ts";
import { problemOf } from "../../http/mod.ts";
import { registryPoster } from "./app.ts";
import {
  type Api,
  count,
  field,
  flag,
  integerParam,
  nextCursor,
  pageByNumber,
  pageByText,
  pageQuery,
  type Permission,
  Refused,
  subjectName,
  text,
} from "../../http/api/mod.ts";

const VERSION_FIELDS = {
  version: count("Number of the version", 2),
  id: count("Id with which records name the schema", 7),
  schemaType: field(z.enum(SCHEMA_TYPES), "Format of the schema", "AVRO"),
  deleted: flag("Whether the version is soft-deleted. Its records can still be decoded", false),
};
const VersionRow = z.object(VERSION_FIELDS).openapi("SubjectVersionRow", { description: "A version without its schema" });

const SUBJECT_FIELDS = {
  subject: subjectName,
  compatibilityLevel: field(z.enum(COMPATIBILITY_LEVELS), "The rule in effect for new versions", "BACKWARD"),
  mode: field(z.enum(REGISTRY_MODES), "The mode in effect", "READWRITE"),
  latest: VersionRow,
};

export const SubjectPage = z.object({
  subjects: field(z.array(z.object(SUBJECT_FIELDS)), "Ordered by name", []),
  registryEnabled: flag("Whether this node serves the registry to applications (`schema.registry.enable`)"),
  nextCursor,
}).openapi("SubjectPage");

export const Subject = z.object({ ...SUBJECT_FIELDS, versions: field(z.array(VersionRow), "Oldest first", []), nextCursor }).openapi(
  "Subject",
);

export const SubjectVersion = z.object({
  ...VERSION_FIELDS,
  guid: text("GUID of the schema", "095d71cf-1255-6b9d-5e33-0ad575b3df5d"),
  schema: text("Text of the schema", '"string"'),
  references: field(
    z.array(z.object({ name: text("The name in this schema", "Item"), subject: subjectName, version: VERSION_FIELDS.version })),
    "Schemas that this one uses",
    [],
  ),
}).openapi("SubjectVersion");

const NewSchema = z.strictObject({
  schemaType: VERSION_FIELDS.schemaType,
  schema: field(z.string().min(1), "Text of the schema", '"string"'),
  references: field(
    z.array(z.strictObject(SubjectVersion.shape.references.element.shape)).max(1_000).default([]),
    "Schemas that this one uses",
    [],
  ),
}).openapi("NewSchema");

export const SchemaCompatibility = z.object({
  isCompatible: flag("Whether the schema is valid, and follows the compatibility level"),
  compatibilityLevel: SUBJECT_FIELDS.compatibilityLevel,
  isNewSubject: flag("Whether the subject has no version yet", false),
  problems: field(z.array(z.string()), "Reasons why the schema is invalid or incompatible", []),
}).openapi("SchemaCompatibility");

export const RegisteredSchema = z.object({ subject: subjectName, version: VERSION_FIELDS.version, id: VERSION_FIELDS.id }).openapi(
  "RegisteredSchema",
);

const versionRow = ({ version, id, schemaType, deleted }: SchemaVersion) => ({ version, id, schemaType, deleted });

const subjectRow = (registry: Registry, subject: string) => ({
  subject,
  compatibilityLevel: registry.config(subject).compatibilityLevel,
  mode: registry.mode(subject),
  latest: versionRow(versionOf(registry, subject, "latest", true)),
});

const describesSubject: Permission<{ readonly params: { readonly subject: string } }> = {
  operation: "describe",
  type: "topic",
  namesIn: ({ params }) => [topicOfSubject(params.subject)],
};
const READS_SUBJECT = { method: "get", tag: "schemas", access: [describesSubject], problems: [404] } as const;

export function subjectRoutes(api: Api, services: RegistryServices): void {
  api.add({
    method: "get",
    path: "/v1/subjects",
    id: "listSubjects",
    tag: "schemas",
    summary: "List subjects",
    description: "Returns the subjects that are not deleted. The ACLs of topic `orders` apply to `orders-key` and `orders-value`.",
    query: { ...pageQuery, topic: subjectName.optional().openapi({ description: "Only the subjects of this topic", example: "orders" }) },
    access: "filtered",
    answer: SubjectPage,
    answers: { 200: "A page of subjects" },
  }, async ({ query, caller, deadline }) => {
    const registry = await services.schemas.current(deadline);
    const access = new SubjectAccess(services.authorizer, caller);
    // For a topic, the row describes the subject with which its records are encoded.
    const usedFor = (name: string) => query.topic === undefined ? name : subjectWith(registry, registry.aliased(name), "latest");
    const names = (query.topic === undefined ? registry.subjects() : [`${query.topic}-key`, `${query.topic}-value`])
      .filter((name) => access.maySee(name) && access.maySee(usedFor(name)) && registry.versions(usedFor(name)).length > 0);
    const { rows, nextCursor } = pageByText(names, (subject) => subject, query);
    const subjects = rows.map((subject) => ({ ...subjectRow(registry, usedFor(subject)), subject }));
    return { status: 200, body: { subjects, registryEnabled: services.settings.schemaRegistryEnable, nextCursor } };
  });

  api.add({
    ...READS_SUBJECT,
    path: "/v1/subjects/{subject}",
    id: "getSubject",
    summary: "Show a subject",
    description: "Returns the settings of a subject and a page of its versions, including soft-deleted ones.",
    params: { subject: subjectName },
    query: pageQuery,
    answer: Subject,
    answers: { 200: "The subject" },
  }, async ({ params: { subject }, query, deadline }) => {
    const registry = await services.schemas.current(deadline);
    const { rows, nextCursor } = pageByNumber(versionsOf(registry, subject, true), ({ version }) => version, query);
    return { status: 200, body: { ...subjectRow(registry, subject), versions: rows.map(versionRow), nextCursor } };
  });

  api.add({
    ...READS_SUBJECT,
    path: "/v1/subjects/{subject}/versions/{version}",
    id: "getSubjectVersion",
    summary: "Show a version of a subject",
    description: "Returns the schema and its references, also of a soft-deleted version.",
    params: { subject: subjectName, version: integerParam({ min: 1, max: SCHEMA_ID_MAX, example: 2 }, "Number of the version") },
    answer: SubjectVersion,
    answers: { 200: "The version" },
  }, async ({ params: { subject, version }, deadline }) => {
    const registry = await services.schemas.current(deadline);
    const found = versionOf(registry, subject, version, true);
    const references = found.references.map((reference) => ({
      name: reference.name,
      subject: referencedName(reference.subject, subject),
      version: registry.resolve(reference, found)?.version ?? reference.version,
    }));
    return { status: 200, body: { ...versionRow(found), guid: found.guid, schema: found.schema, references } };
  });
}

export function registrationRoutes(api: Api, services: RegistryServices): void {
  const postToRegistry = registryPoster(services);
  const post = async <T>(path: string, body: object, call: Call): Promise<T> => {
    if (!services.settings.schemaRegistryEnable) {
      throw new Refused(problemOf("not-found", "The schema registry of this node is off: restart the node with --schema-registry"));
    }
    const response = await postToRegistry(path, body, call);
    if (!response.ok) throw refusalOf(response.status, (await response.json() as { message: string }).message);
    return await response.json() as T;
  };
  const versionsPath = (subject: string) => `/subjects/${encodeURIComponent(subject)}/versions`;
  // The registry writes the audit line of a change.
  const common = { method: "post", tag: "schemas", params: { subject: subjectName }, body: NewSchema, audited: () => null } as const;

  api.add({
    ...common,
    path: "/v1/subjects/{subject}/compatibility",
    id: "checkSchema",
    summary: "Check a schema",
    description: "Checks whether a schema is valid, and compatible with the versions of a subject. Changes nothing.",
    access: [describesSubject],
    worksReadOnly: true,
    answer: SchemaCompatibility,
    answers: { 200: "The result, also if the schema is invalid" },
    problems: [404],
  }, async ({ params: { subject }, body, ...call }) => {
    const { messages: problems } = await post<{ messages: string[] }>(`/compatibility${versionsPath(subject)}?verbose=true`, body, call);
    const registry = await services.schemas.current(call.deadline);
    const target = registry.aliased(storedName(subject));
    const { compatibilityLevel } = registry.config(target);
    const isNewSubject = registry.versions(target).length === 0;
    return { status: 200, body: { isCompatible: problems.length === 0, compatibilityLevel, isNewSubject, problems } };
  });

  api.add({
    ...common,
    path: "/v1/subjects/{subject}/versions",
    id: "registerSchema",
    summary: "Register a schema",
    description: "Adds a version to a subject, or creates the subject. The schema must be compatible.",
    access: [{ ...describesSubject, operation: "write" }],
    answer: RegisteredSchema,
    answers: { 200: "The new version, or the one that has this schema already" },
    problems: [404, 409],
  }, async ({ params: { subject }, body, ...call }) => {
    const { version, id } = await post<SchemaVersion>(versionsPath(subject), body, call);
    const registry = await services.schemas.current(call.deadline);
    return { status: 200, body: { subject: registry.aliased(storedName(subject)), version, id } };
  });
}

/** Converts an error of Confluent's API. Its status 500 means that the outcome is unknown. */
function refusalOf(status: number, message: string): Refused {
  if (status > 500) return new Refused("LEADER_NOT_AVAILABLE", message);
  const kinds = { 403: "not-authorized", 404: "not-found", 409: "schema-incompatible", 500: "timed-out" } as const;
  return new Refused(problemOf(kinds[status as keyof typeof kinds] ?? "invalid-request", message));
}
