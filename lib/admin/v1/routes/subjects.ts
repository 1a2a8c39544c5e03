/** Operations that read the schema registry. Changes use Confluent's API, in `registry/rest`. */
import { z } from "@hono/zod-openapi";
import { SCHEMA_TYPES } from "../../../formats/mod.ts";
import { type RegistryServices, SubjectAccess, topicOfSubject } from "../../../registry/mod.ts";
import {
  COMPATIBILITY_LEVELS,
  referencedName,
  type Registry,
  REGISTRY_MODES,
  SCHEMA_ID_MAX,
  type SchemaVersion,
  subjectWith,
  versionOf,
  versionsOf,
} from "../../../registry/state/mod.ts";
import type { Permission } from "../access.ts";
import type { Api } from "../operation.ts";
import { nextCursor, pageByNumber, pageByText, pageQuery } from "../paging.ts";
import { count, field, flag, integerParam, subjectName, text } from "../params.ts";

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
