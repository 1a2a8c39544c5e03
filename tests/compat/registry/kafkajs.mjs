/** The serializers of `@kafkajs/confluent-schema-registry`. */
import { SchemaRegistry } from "@kafkajs/confluent-schema-registry";
import { input, runCommand } from "./commands.mjs";

const registry = new SchemaRegistry({ host: input.url, retry: { retries: 0 } });

async function encode({ key, type, schema, referenceName, referenced, value }) {
  const subject = `${key}-customer`;
  await registry.register({ type, schema: referenced }, { subject });
  const references = [{ name: referenceName, subject, version: 1 }];
  const { id } = await registry.register({ type, schema, references }, { subject: `${key}-value` });
  return await registry.encode(id, value);
}

const refusal = (call) => call.catch((error) => `${error.status} ${error.message}`);

async function admin() {
  const { subject, first, compatible, incompatible } = input;
  // The first call sets the level. Later ones fail if the subject has another level.
  const register = (schema) => registry.register({ type: "AVRO", schema }, { subject, compatibility: "FULL" });
  const ids = [(await register(first)).id, (await register(compatible)).id];
  return {
    incompatible: await refusal(register(incompatible)),
    findsFirst: await registry.getRegistryIdBySchema(subject, { type: "AVRO", schema: first }) === ids[0],
    findsLatest: await registry.getLatestSchemaId(subject) === ids[1],
    unknownId: await refusal(registry.getSchema(99999)),
  };
}

await runCommand({ encode, decode: (_record, { value }) => registry.decode(value), admin });
