/** Converts keys and values from JSON to the format of their schema, for `produce --encode`. */
import type { OutgoingRecord } from "../../client/mod.ts";
import { ID_HEADERS, InvalidPayload, InvalidSchema, type RecordPart, withSchemaId } from "../../formats/mod.ts";
import type { RecordHeader } from "../../protocol/mod.ts";
import type { Context } from "../framework/context.ts";
import type { FlagValues } from "../framework/declare.ts";
import { CommandFailed, UsageError } from "../framework/exit.ts";
import {
  nullFor,
  parseSubjectVersion,
  REGISTRY_FLAG,
  RegistryClient,
  RegistryCode,
  type SubjectVersion,
} from "../schema/registry_client.ts";
import { utf8Text } from "./input.ts";

const SCHEMA = { type: "string", value: "SUBJECT[:VERSION]", completes: "subject" } as const;

export const ENCODE_FLAGS = {
  "encode": { type: "boolean", short: "e", help: "encode JSON with the latest schemas of TOPIC-value and, if it exists, TOPIC-key" },
  "value-schema": { ...SCHEMA, help: "encode values with this schema" },
  "key-schema": { ...SCHEMA, help: "encode keys with this schema" },
  "value-message": { type: "string", value: "NAME", help: "Protobuf message type of values; default the first one" },
  "key-message": { type: "string", value: "NAME", help: "Protobuf message type of keys; default the first one" },
  "registry": REGISTRY_FLAG,
} as const;
type EncodeFlags = FlagValues<typeof ENCODE_FLAGS>;

/** @param record with its headers as a list. @param where returns its position in the input. @throws {CommandFailed} */
export type Encode = (record: OutgoingRecord, where: () => string) => OutgoingRecord;

/** Fetches the schemas that the flags name. Without such flags, the returned function changes nothing. */
export async function encoderOf(context: Context, topic: string, flags: EncodeFlags): Promise<Encode> {
  const value = await partEncoder(context, topic, flags, "value");
  const key = await partEncoder(context, topic, flags, "key");
  return (record, where) => value(key(record, where), where);
}

async function partEncoder(context: Context, topic: string, flags: EncodeFlags, part: RecordPart): Promise<Encode> {
  const [named, message] = [flags[`${part}-schema`], flags[`${part}-message`]];
  const registry = flags.encode || named !== null ? new RegistryClient(context, flags.registry) : null;
  const schema = registry &&
    await (named === null ? schemaOfTopic(registry, topic, part) : registry.version(...parseSubjectVersion(named)));
  if (message !== null && schema?.schemaType !== "PROTOBUF") {
    throw new UsageError(`--${part}-message needs a Protobuf schema from --encode or --${part}-schema`);
  }
  if (registry === null || schema === null) return (record) => record;
  const name = `version ${schema.version} of "${schema.subject}"`;
  const parsed = await registry.parse(schema).catch((error: unknown) => {
    throw error instanceof InvalidSchema ? new CommandFailed(`Cannot use ${name}: ${error.message}`) : error;
  });
  return (record, where) => {
    const json = record[part] ?? null;
    if (json === null) return record;
    try {
      const text = typeof json === "string" ? json : utf8Text(json);
      if (text === null) throw new InvalidPayload("it is not JSON in UTF-8");
      const payload = parsed.encode(text, message ?? undefined);
      // Consumers would prefer the old id in a header of a copied record.
      const headers = (record.headers as readonly RecordHeader[]).filter(({ key }) => key !== ID_HEADERS[part]);
      return { ...record, headers, [part]: withSchemaId(schema.id, payload) };
    } catch (error) {
      if (!(error instanceof InvalidPayload)) throw error;
      throw new CommandFailed(`Cannot encode the ${part} of ${where()} with ${name}: ${error.message}`);
    }
  };
}

async function schemaOfTopic(registry: RegistryClient, topic: string, part: RecordPart): Promise<SubjectVersion | null> {
  const schema = await registry.version(`${topic}-${part}`, null).catch(nullFor(RegistryCode.unknownSubject));
  if (schema !== null || part === "key") return schema;
  throw new CommandFailed(`Topic "${topic}" has no schema: run "barnabas schema register ${topic}-value FILE", or use --value-schema`);
}
