/** The fields with which Confluent's REST API describes a version. */
import { referencedName, type Registry, RegistryError, schemaFields, type SchemaVersion } from "../state/mod.ts";
import type { RegistryRequest } from "./request.ts";

const FORMATS = ["default", "resolved", "serialized", "ignore_extensions"];

export function versionReply(found: SchemaVersion) {
  const { subject, version, id, timestamp } = found;
  return { subject, version, id, ...schemaFields(found), ts: timestamp };
}

/** @throws {RegistryError} */
export function replyParameters(request: RegistryRequest) {
  if (request.http.query("findTags")) throw unsupportedParameter("findTags");
  return {
    format: request.choice("format", FORMATS),
    isQualified: request.choice("referenceFormat", ["default", "qualified"]) === "qualified",
  };
}

/** Applies the parameters `format` and `referenceFormat`. A format of another schema type leaves the text as it is. */
export async function formattedReply(request: RegistryRequest, registry: Registry, found: SchemaVersion) {
  const { call: { caller }, deadline, services: { schemaParser } } = request;
  const { format, isQualified } = replyParameters(request);
  const text = format === "default"
    ? undefined
    : await schemaParser.useFor(caller.principal, registry, found, deadline, (parsed) => parsed.formatted(format));
  const references = found.references.map((one) => isQualified ? { ...one, subject: referencedName(one.subject, found.subject) } : one);
  return versionReply({ ...found, schema: text ?? found.schema, references });
}

export const unsupportedParameter = (name: string) =>
  new RegistryError("invalid-request", `Barnabas does not support the parameter "${name}": leave it out`);
