/**
 * Four client libraries of the schema registry, and Barnabas's own formats, read each other's records. Each library has a program that
 * reads JSON from standard input, runs one command and prints its result as JSON:
 * - `write` registers the schemas of the records, and produces the records.
 * - `read` consumes the records. Returns the value or the error message for each key.
 * - `admin` changes and deletes a subject. Returns the replies and refusals.
 * - `descriptors` (only Go) compiles the Protobuf files, because Confluent's serializers need compiled types.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { cp } from "node:fs/promises";
import { join } from "node:path";
import { loadFormat, type SchemaId, splitSchemaId, withSchemaId } from "../../../lib/formats/mod.ts";
import { Consumer, Producer } from "../../../mod.ts";
import { ID, NOTE, OPTIONAL_NOTE, restClient } from "../../support/registry/support.ts";
import { goProgram, node, nodePackage, python } from "../../support/processes/install.ts";
import { mustRun } from "../../support/processes/process.ts";
import { type Client, CLIENTS, type Order, PROTO_FILES, RECORDS } from "./records.ts";
import { startRegistry } from "./start.ts";

type Library = Exclude<Client, "barnabas">;
const LIBRARIES = CLIENTS.filter((client) => client !== "barnabas");
const topic = "orders";
const TIMEOUT_MS = 120_000;

let broker: Awaited<ReturnType<typeof startRegistry>>;
let rest: ReturnType<typeof restClient>;
let programs: Record<Library, readonly string[]>;
let descriptors: unknown;

async function call(library: Library, command: string, input: object) {
  const stdin = JSON.stringify({ bootstrap: broker.bootstrap, url: broker.registry, topic, descriptors, ...input });
  return JSON.parse((await mustRun([...programs[library], command], { stdin, timeoutMs: 110_000 })).stdout);
}

const recordsOf = (client: Client) => RECORDS.filter(({ writer }) => writer === client);

beforeAll(async () => {
  const [node22, packages] = [await node("node22"), await nodePackage("registry")];
  for (const file of ["commands.mjs", "confluent.mjs", "kafkajs.mjs"]) await cp(join(import.meta.dir, file), join(packages, file));
  programs = {
    python: [await python("registry"), join(import.meta.dir, "confluent.py")],
    confluent_js: [node22, join(packages, "confluent.mjs")],
    kafkajs: [node22, join(packages, "kafkajs.mjs")],
    franz_go: [await goProgram("registry")],
  };
  broker = await startRegistry();
  rest = restClient(broker.registry);
  descriptors = await call("franz_go", "descriptors", { files: PROTO_FILES });
  await writeWithBarnabas();
  await Promise.all(LIBRARIES.map((library) => call(library, "write", { records: recordsOf(library) })));
}, 600_000);

afterAll(() => broker?.[Symbol.asyncDispose](), TIMEOUT_MS);

async function parsed(id: SchemaId) {
  const found = await rest(`GET /schemas/${typeof id === "number" ? "ids" : "guids"}/${id}`);
  const { schemaType: type = "AVRO", schema: text, references: [{ name, subject, version }] } = found;
  const { schema } = await rest(`GET /subjects/${subject}/versions/${version}`);
  return (await loadFormat(type))({ type, text, references: new Map([[name, schema]]) });
}

async function writeWithBarnabas(): Promise<void> {
  await using producer = await Producer.connect({ bootstrapServers: broker.bootstrap });
  for (const { key, type: schemaType, schema, referenceName, referenced, messageName, value } of recordsOf("barnabas")) {
    await rest(`POST /subjects/${key}-customer/versions`, { schemaType, schema: referenced });
    const references = [{ name: referenceName, subject: `${key}-customer`, version: 1 }];
    const { id } = await rest(`POST /subjects/${key}-value/versions`, { schemaType, schema, references });
    await producer.send({ topic, key, value: withSchemaId(id, (await parsed(id)).encode(JSON.stringify(value), messageName)) });
  }
}

async function readWithBarnabas(): Promise<Record<string, unknown>> {
  await using consumer = await Consumer.connect({ bootstrapServers: broker.bootstrap, groupId: "barnabas", autoOffsetReset: "earliest" });
  consumer.subscribe([topic]);
  const values: Record<string, unknown> = {};
  while (Object.keys(values).length < RECORDS.length) {
    for (const { key, value, headers } of await consumer.poll(1_000)) {
      const name = Buffer.from(key!).toString();
      const { id, payload } = splitSchemaId("value", value!, headers)!;
      expect(typeof id, name).toBe(name.endsWith("-guid") ? "string" : "number");
      values[name] = await parsed(id).then((schema) => JSON.parse(schema.decode(payload))).catch(String);
    }
  }
  return values;
}

/** Returns the value that a reader must get, or its error if a library does not follow Confluent's wire format. */
function expected(reader: Client, { writer, format, inHeader, value }: Order): unknown {
  // The library of kafkajs does not read headers.
  if (reader === "kafkajs" && inHeader) return expect.stringContaining("magic byte");
  // It also knows no message indexes of Protobuf. It writes none, and can only skip the index of the first message type.
  if (writer === "kafkajs" && format === "protobuf" && reader !== "kafkajs") return expect.stringMatching(/index/);
  if (reader === "kafkajs" && format === "nested") return expect.stringMatching(/Error/);
  return value;
}

for (const reader of CLIENTS) {
  test.concurrent(`${reader} reads the records of all clients`, async () => {
    const values = reader === "barnabas" ? await readWithBarnabas() : await call(reader, "read", { records: RECORDS });
    expect(values).toEqual(Object.fromEntries(RECORDS.map((order) => [order.key, expected(reader, order)])));
  }, TIMEOUT_MS);
}

test("all clients get the same id for the same schema, also if they send a Protobuf descriptor", async () => {
  for (const { key, type, writer } of RECORDS) {
    const subject = type === "PROTOBUF" && ["python", "confluent_js"].includes(writer) ? "customer.proto" : `${key}-customer`;
    const { id, schema } = await rest(`GET /subjects/barnabas-${type.toLowerCase()}-id-customer/versions/latest`);
    expect(await rest(`GET /subjects/${subject}/versions/latest`), key).toMatchObject({ id, schema });
  }
}, TIMEOUT_MS);

const COMMON_REPLIES = {
  findsFirst: true,
  findsLatest: true,
  incompatible: expect.stringMatching(/^409 .*at level FULL.*price.*READER_FIELD_MISSING_DEFAULT_VALUE/),
};
const ALL_REPLIES = {
  ...COMMON_REPLIES,
  level: "FULL",
  verdicts: [true, false],
  versions: [1, 2],
  deleted: [1, 2],
  invalid: expect.stringMatching(/^42201 /),
  readOnly: expect.stringMatching(/^42205 /),
  unknownId: expect.stringMatching(/^40403 /),
  unknownSubject: expect.stringMatching(/^40401 /),
};
const REPLIES: Record<Library, object> = {
  python: ALL_REPLIES,
  franz_go: ALL_REPLIES,
  // Has no calls for modes.
  confluent_js: { ...ALL_REPLIES, readOnly: undefined },
  // Only registers and finds schemas. Its errors have the HTTP status instead of the error code.
  kafkajs: { ...COMMON_REPLIES, unknownId: expect.stringMatching(/^404 .*99999/) },
};

for (const library of LIBRARIES) {
  test.concurrent(`${library} manages a subject and reports refusals`, async () => {
    const [first, compatible, incompatible] = [[ID], [ID, OPTIONAL_NOTE], [ID, { ...NOTE, name: "price" }]]
      .map((fields) => JSON.stringify({ type: "record", namespace: "shop", name: "Order", fields }));
    expect(await call(library, "admin", { subject: `shop/${library}`, first, compatible, incompatible })).toEqual(REPLIES[library]);
  }, TIMEOUT_MS);
}
