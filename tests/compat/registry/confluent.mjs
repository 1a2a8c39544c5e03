/** The serializers of `@confluentinc/schemaregistry`. */
import { Buffer } from "node:buffer";
import { create, createFileRegistry, fromBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema, FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import sr from "@confluentinc/schemaregistry";
import { input, runCommand } from "./commands.mjs";

const registry = new sr.SchemaRegistryClient({ baseURLs: [input.url] });
const { VALUE } = sr.SerdeType;

async function encode({ key, type, schema, referenceName, referenced, messageName, inHeader, value }, headers) {
  const config = inHeader ? { schemaIdSerializer: sr.HeaderSchemaIdSerializer } : {};
  if (type === "PROTOBUF") {
    const file = Object.values(input.descriptors).map((text) => fromBinary(FileDescriptorProtoSchema, Buffer.from(text, "base64")));
    const types = createFileRegistry(create(FileDescriptorSetSchema, { file }));
    const serializer = new sr.ProtobufSerializer(registry, VALUE, { ...config, autoRegisterSchemas: true, registry: types });
    return await serializer.serialize(key, create(types.getMessage(messageName), value), headers);
  }
  const subject = `${key}-customer`;
  await registry.register(subject, { schemaType: type, schema: referenced });
  await registry.register(`${key}-value`, { schemaType: type, schema, references: [{ name: referenceName, subject, version: 1 }] });
  const Serializer = type === "AVRO" ? sr.AvroSerializer : sr.JsonSerializer;
  return await new Serializer(registry, VALUE, { ...config, useLatestVersion: true, validate: true }).serialize(key, value, headers);
}

async function decode({ key, type }, { value, headers }) {
  const Deserializer = { AVRO: sr.AvroDeserializer, JSON: sr.JsonDeserializer, PROTOBUF: sr.ProtobufDeserializer }[type];
  const decoded = await new Deserializer(registry, VALUE, { validate: true }).deserialize(key, value, headers);
  return JSON.parse(JSON.stringify(decoded, (name, field) => name === "$typeName" ? undefined : field));
}

const refusal = (call) => call.catch((error) => `${error.errorCode} ${error.message}`);

async function admin() {
  const { subject, first, compatible, incompatible } = input;
  const register = (schema) => registry.register(subject, { schema });
  const fits = (schema) => registry.testSubjectCompatibility(subject, { schema });
  // Unlike the other calls, getAllVersions() does not escape the slash in the subject.
  const escaped = encodeURIComponent(subject);
  const firstId = await register(first);
  await registry.updateCompatibility(subject, "FULL");
  const secondId = await register(compatible);
  registry.clearCaches();
  return {
    level: await registry.getCompatibility(subject),
    verdicts: [await fits(compatible), await fits(incompatible)],
    incompatible: await refusal(register(incompatible)),
    invalid: await refusal(register("{")),
    findsFirst: await registry.getId(subject, { schema: first }) === firstId,
    findsLatest: (await registry.getLatestSchemaMetadata(subject)).id === secondId,
    versions: await registry.getAllVersions(escaped),
    unknownId: await refusal(registry.getBySubjectAndId(subject, 99999)),
    deleted: await registry.deleteSubject(subject, false).then(() => registry.deleteSubject(subject, true)),
    unknownSubject: await refusal(registry.getAllVersions(escaped)),
  };
}

await runCommand({ encode, decode, admin });
