/** Converts the keys and values of one request to bytes, with a schema if they have the format `schema`. */
import type { z } from "@hono/zod-openapi";
import type { Call } from "../../../broker/mod.ts";
import type { RecordPart } from "../../../formats/mod.ts";
import type { RecordHeader } from "../../../protocol/mod.ts";
import type { RegistryServices } from "../../../registry/mod.ts";
import { CannotEncode, SchemaEncoder } from "../../../registry/records/mod.ts";
import { Refused } from "../../../http/api/mod.ts";
import { fromPayload, type GivenKeyOrValue } from "../../../search/records/mod.ts";

/** Limit for one request. Default values can make a record much larger than its JSON. */
const ENCODED_BYTES_MAX = 4 * 1024 * 1024;

type GivenRecord = { readonly [part in RecordPart]?: z.output<typeof GivenKeyOrValue> | undefined };

/** Returns a function that throws `Refused` or `RegistryError`. Its `index` is the place of the record in the request. */
export function partEncoder(services: RegistryServices, topic: string, call: Call) {
  const encoder = new SchemaEncoder(services, topic, call);
  let encodedBytes = 0;
  return async (part: RecordPart, record: GivenRecord, headers: readonly RecordHeader[], index: number): Promise<Uint8Array | null> => {
    const given = record[part];
    if (typeof given === "string" || given?.format !== "schema") return fromPayload(given);
    const bytes = await encoder.encode(part, given, headers).catch((error) => {
      if (!(error instanceof CannotEncode)) throw error;
      throw new Refused("INVALID_RECORD", error.message, [
        { in: "body", path: `/records/${index}/${part}/data`, accepted: `JSON that matches ${error.schema}` },
      ]);
    });
    encodedBytes += bytes.length;
    if (encodedBytes <= ENCODED_BYTES_MAX) return bytes;
    throw new Refused("MESSAGE_TOO_LARGE", `The encoded records have more than ${ENCODED_BYTES_MAX} bytes: send several smaller requests`);
  };
}
