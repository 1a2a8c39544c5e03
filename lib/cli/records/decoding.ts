/** Converts the keys and values that have a schema id to JSON, for `consume --decode` and `search --decode`. */
import type { IncomingRecord } from "../../client/mod.ts";
import { InvalidPayload, InvalidSchema, type ParsedSchema, type RecordPart, type SchemaId, splitSchemaId } from "../../formats/mod.ts";
import type { Context } from "../framework/context.ts";
import type { FlagValues } from "../framework/declare.ts";
import { CommandFailed } from "../framework/exit.ts";
import { nullFor, REGISTRY_FLAG, RegistryClient, RegistryCode } from "../schema/registry_client.ts";

export const DECODE_FLAGS = {
  "decode": { type: "boolean", short: "d", help: "convert keys and values that have a schema id to JSON" },
  "decode-only": { type: "choice", choices: ["key", "value"], help: "like --decode, for one part of the record" },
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

/** Returns null if the flags ask for no decoding. */
export function decoderOf(context: Context, flags: FlagValues<typeof DECODE_FLAGS>, skipErrors: boolean): Decode | null {
  const only = flags["decode-only"];
  if (!flags.decode && only === null) return null;
  const registry = new RegistryClient(context, flags.registry);
  const schemas = new Map<string, Promise<ParsedSchema>>();
  const load = async (id: SchemaId, subject: string) => {
    const schema = await registry.withId(id, subject).catch(nullFor(RegistryCode.unknownSchema));
    if (schema === null) throw new InvalidSchema("the registry does not have this schema");
    return await registry.parse(schema);
  };
  return async (record) => {
    for (const part of only === null ? ["key", "value"] as const : [only]) {
      const encoded = encodedPart(record, part);
      if (encoded === null) continue;
      const { id, payload } = encoded;
      const subject = `${record.topic}-${part}`;
      const key = `${id} ${subject}`;
      if (!schemas.has(key) && schemas.set(key, load(id, subject)).size > SCHEMAS_MAX) schemas.delete(schemas.keys().next().value!);
      try {
        record = { ...record, [part]: Buffer.from((await schemas.get(key)!).decode(payload)) };
      } catch (error) {
        if (!(error instanceof InvalidSchema || error instanceof InvalidPayload)) throw error;
        const message =
          `Cannot decode the ${part} at ${record.topic}-${record.partition} offset ${record.offset} with schema ${id}: ${error.message}`;
        const advice = part === "key" ? ", or --decode-only value if the keys have no schema" : "";
        if (!skipErrors) throw new CommandFailed(`${message}. Add --skip-errors to skip such records${advice}`);
        context.out.error(`${message}: skipped the record`);
        return null;
      }
    }
    return record;
  };
}
