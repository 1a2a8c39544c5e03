/** Converts keys and values to JSON for `consume` and `search`: with their schemas, or with the decoders that the flags name. */
import type { IncomingRecord } from "../../client/mod.ts";
import {
  type DecodeBytes,
  InvalidPayload,
  InvalidSchema,
  loadDecoder,
  type ParsedSchema,
  RECORD_DECODERS,
  type RecordPart,
  type SchemaId,
  splitSchemaId,
} from "../../formats/mod.ts";
import type { Context } from "../framework/context.ts";
import type { FlagValues } from "../framework/declare.ts";
import { CommandFailed, UsageError } from "../framework/exit.ts";
import { nullFor, REGISTRY_FLAG, RegistryClient, RegistryCode } from "../schema/registry_client.ts";

export const DECODE_FLAGS = {
  "decode": { type: "boolean", short: "d", help: "convert keys and values that have a schema id to JSON" },
  "decode-only": { type: "choice", choices: ["key", "value"], help: "like --decode, for one part of the record" },
  "key-decoder": { type: "choice", choices: RECORD_DECODERS, help: "convert keys without a schema to JSON" },
  "value-decoder": { type: "choice", choices: RECORD_DECODERS, help: "convert values without a schema to JSON" },
  "registry": REGISTRY_FLAG,
} as const;

/** Maximum number of cached schemas. The oldest one is dropped. */
const SCHEMAS_MAX = 1_000;

/** Returns the decoded record, or null if it is skipped. @throws {CommandFailed} */
export type Decode = (record: IncomingRecord) => Promise<IncomingRecord | null>;

function encodedPart(record: IncomingRecord, part: RecordPart) {
  const split = record[part] && splitSchemaId(part, record[part], record.headers);
  // Registries count from 1. A small 64-bit integer starts with the bytes of id 0.
  return split?.id === 0 ? null : split;
}

export const hasSchemaId = (record: IncomingRecord): boolean => (encodedPart(record, "value") ?? encodedPart(record, "key")) !== null;

type DecodeFlags = FlagValues<typeof DECODE_FLAGS>;

/** Returns a function that loads a schema from the registry, or from a cache. */
function schemaLoader(context: Context, flags: DecodeFlags): (id: SchemaId, subject: string) => Promise<ParsedSchema> {
  const registry = new RegistryClient(context, flags.registry);
  const schemas = new Map<string, Promise<ParsedSchema>>();
  const load = async (id: SchemaId, subject: string) => {
    const schema = await registry.withId(id, subject).catch(nullFor(RegistryCode.unknownSchema));
    if (schema === null) throw new InvalidSchema("the registry does not have this schema");
    return await registry.parse(schema);
  };
  return (id, subject) => {
    const key = `${id} ${subject}`;
    if (!schemas.has(key) && schemas.set(key, load(id, subject)).size > SCHEMAS_MAX) schemas.delete(schemas.keys().next().value!);
    return schemas.get(key)!;
  };
}

/** Returns null if the flags ask for no decoding. @throws {UsageError} */
export function decoderOf(context: Context, flags: DecodeFlags, skipErrors: boolean): Decode | null {
  const only = flags["decode-only"];
  const named = { key: flags["key-decoder"], value: flags["value-decoder"] };
  if (only !== null && named[only] !== null) throw new UsageError(`Choose one of --decode-only ${only} and --${only}-decoder`);
  const parts = (["key", "value"] as const).filter((part) => named[part] !== null || (only === null ? flags.decode : only === part));
  if (parts.length === 0) return null;
  const schemaOf = flags.decode || only !== null ? schemaLoader(context, flags) : null;
  const decoders: Partial<Record<RecordPart, DecodeBytes>> = {};
  return async (record) => {
    for (const part of parts) {
      const [name, bytes] = [named[part], record[part]];
      const encoded = name === null ? encodedPart(record, part) : null;
      if (bytes === null || name === null && encoded === null) continue;
      try {
        const json = encoded === null
          ? (decoders[part] ??= await loadDecoder(name!))(bytes)
          : (await schemaOf!(encoded.id, `${record.topic}-${part}`)).decode(encoded.payload);
        record = { ...record, [part]: Buffer.from(json) };
      } catch (error) {
        if (!(error instanceof InvalidSchema || error instanceof InvalidPayload)) throw error;
        const how = encoded === null ? `as ${name}` : `with schema ${encoded.id}`;
        const message = `Cannot decode the ${part} at ${record.topic}-${record.partition} offset ${record.offset} ${how}: ${error.message}`;
        const advice = part === "key" && name === null ? ", or --decode-only value if the keys have no schema" : "";
        if (!skipErrors) throw new CommandFailed(`${message}. Add --skip-errors to skip such records${advice}`);
        context.out.error(`${message}: skipped the record`);
        return null;
      }
    }
    return record;
  };
}
