/** Converts the keys and values of one request to bytes, with a schema if they have the format `schema`. */
import type { z } from "@hono/zod-openapi";
import { type Call, type Services, SubjectAccess } from "../../../broker/mod.ts";
import { InvalidPayload, InvalidSchema, type RecordPart, splitSchemaId, withSchemaId } from "../../../formats/mod.ts";
import type { RecordHeader } from "../../../protocol/mod.ts";
import { type Registry, storedName, versionOf } from "../../../state/registry/mod.ts";
import { Refused } from "../status.ts";
import { fromPayload, type GivenKeyOrValue } from "./payload.ts";

/** Limit for one request. Default values can make a record much larger than its JSON. */
const ENCODED_BYTES_MAX = 4 * 1024 * 1024;

type GivenRecord = { readonly [part in RecordPart]?: z.output<typeof GivenKeyOrValue> | undefined };

/** Returns a function that throws `Refused` or `RegistryError`. Its `index` is the place of the record in the request. */
export function schemaEncoder({ authorizer, schemas, schemaParser }: Services, topic: string, { caller, deadline }: Call) {
  const access = new SubjectAccess(authorizer, caller);
  let registry: Registry | undefined;
  let encodedBytes = 0;
  return async (part: RecordPart, record: GivenRecord, headers: readonly RecordHeader[], index: number): Promise<Uint8Array | null> => {
    const given = record[part];
    if (typeof given === "string" || given?.format !== "schema") return fromPayload(given);
    const { data, message, version: wanted = "latest" } = given;
    const subject = storedName(given.subject ?? `${topic}-${part}`);
    registry ??= await schemas.current(deadline);
    access.checkVersion(registry, subject, wanted);
    const version = versionOf(registry, subject, wanted);
    try {
      if (splitSchemaId(part, new Uint8Array(), headers) !== null) {
        throw new InvalidPayload(`the header "__${part}_schema_id" already names a schema: remove this header`);
      }
      const parsed = await schemaParser.parsed(registry, version, deadline);
      const bytes = await schemaParser.step(deadline, () => parsed.encode(typeof data === "string" ? data : JSON.stringify(data), message));
      encodedBytes += bytes.length;
      if (encodedBytes <= ENCODED_BYTES_MAX) return withSchemaId(version.id, bytes);
    } catch (error) {
      if (!(error instanceof InvalidPayload || error instanceof InvalidSchema)) throw error;
      const schema = `version ${version.version} of subject "${subject}"`;
      throw new Refused("INVALID_RECORD", `Cannot encode the ${part} with ${schema}: ${error.message}`, [
        { in: "body", path: `/records/${index}/${part}/data`, accepted: `JSON that matches ${schema}` },
      ]);
    }
    throw new Refused("MESSAGE_TOO_LARGE", `The encoded records have more than ${ENCODED_BYTES_MAX} bytes: send several smaller requests`);
  };
}
