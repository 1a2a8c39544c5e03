/** What Confluent's registry has stored keeps working, although a new schema could not be the same. */
import { expect, test } from "bun:test";
import { withSchemaId } from "../../../lib/formats/mod.ts";
import { cli } from "../../support/transfer/support.ts";
import { ID, NOTE, record, schemaRecord, startRegistry, startWith } from "../../support/registry/support.ts";

const WRONG_DEFAULT = { ...NOTE, default: null };

const proto = (text: string) => ({ schemaType: "PROTOBUF", schema: `syntax = "proto3"; ${text}` });
const validated = (fields: string) =>
  proto(`import "validate/validate.proto"; message Order { string note = 1 [(validate.rules).string.min_len = 1]; ${fields} }`);

const STORED = [
  {
    name: "an Avro string with the default null",
    stored: record([WRONG_DEFAULT]),
    payload: [2, 65],
    json: '{"note":"A"}',
    next: [record([WRONG_DEFAULT, { ...ID, default: 0 }]), record([{ ...WRONG_DEFAULT, type: ["null", "string"] }])],
    isNewRefused: true,
  },
  {
    name: "a Protobuf import for options that has no reference",
    stored: validated(""),
    payload: [0, 10, 1, 65],
    json: '{"note":"A"}',
    next: [validated("int32 id = 2;")],
    isNewRefused: false,
  },
  {
    name: "a Protobuf enum without a zero",
    stored: proto("message Order { State state = 1; } enum State { OPEN = 1; }"),
    payload: [0, 8, 1],
    json: '{"state":"OPEN"}',
    next: ["OPEN = 1; PAID = 2;", "NONE = 0; OPEN = 1;"].map((values) =>
      proto(`message Order { State state = 1; } enum State { ${values} }`)
    ),
    isNewRefused: true,
  },
];

test.each(STORED)("$name can be found, decoded and followed", async ({ stored, payload, json, next, isNewRefused }) => {
  await using started = await startWith([schemaRecord("t-value", 1, 7, stored)]);
  const { rest, broker } = started;
  await broker.produce("t", [{ value: withSchemaId(7, Uint8Array.from(payload)) }]);
  expect((await cli(broker, "consume", "t", "--decode", "--count", "1")).out).toBe(`${json}\n`);
  for (const [at, body] of next.entries()) expect(await rest("POST /subjects/t-value/versions", body)).toMatchObject({ version: at + 2 });
  for (const path of ["", "/versions"]) expect(await rest(`POST /subjects/t-value${path}`, stored)).toMatchObject({ id: 7, version: 1 });
  expect(await rest("POST /compatibility/subjects/t-value/versions/1", stored)).toEqual({ is_compatible: true });
  expect((await rest("POST /subjects/new/versions", stored)).error_code).toBe(isNewRefused ? 42201 : undefined);
});

test("a new defect is refused, except in an import or without validateNewSchemas", async () => {
  await using started = await startWith([schemaRecord("a", 1, 7, record([WRONG_DEFAULT]))]);
  const { rest } = started;
  const worse = record([WRONG_DEFAULT, { ...ID, default: "none" }]);
  expect(await rest("POST /subjects/a/versions", worse)).toEqual({ error_code: 42201, message: expect.stringContaining("Order.id") });
  await rest("PUT /mode/b", { mode: "IMPORT" });
  expect(await rest("POST /subjects/b/versions", { ...worse, id: 0 })).toMatchObject({ id: 0 });
  await rest("PUT /config/c", { validateNewSchemas: false });
  expect(await rest("POST /subjects/c/versions", worse)).toMatchObject({ version: 1 });
});

test("a normalized schema is found with the text that was sent", async () => {
  const sent = record([{ name: "total", type: "double", default: 0 }]);
  await using started = await startWith([schemaRecord("a", 1, 7, { schema: sent.schema.replace(":0", ":0.0") })]);
  for (const subject of ["a", "a/versions", "b/versions"]) {
    expect(await started.rest(`POST /subjects/${subject}?normalize=true`, sent)).toMatchObject({ id: 7, version: 1 });
  }
});

test("compatibility is checked with the normalized text, which can lack a default", async () => {
  await using started = await startRegistry();
  await started.rest("POST /subjects/a/versions", record([]));
  const body = record([{ name: "note", type: ["null", "string"], default: "none" }]);
  expect(await started.rest("POST /subjects/a/versions?normalize=true", body)).toMatchObject({ error_code: 409 });
});

test("an Avro schema with references is found with its types inline", async () => {
  await using started = await startRegistry();
  const { rest } = started;
  const address = { type: "record", name: "Address", fields: [{ name: "zip", type: "double", default: 0 }] };
  const user = (type: unknown) => record([{ name: "home", type }], "User");
  await rest("POST /subjects/address/versions", { schema: JSON.stringify(address) });
  await rest("POST /subjects/user/versions", { ...user("Address"), references: [{ name: "Address", subject: "address", version: 1 }] });
  for (const path of ["", "?normalize=true", "/versions"]) {
    expect(await rest(`POST /subjects/user${path}`, user(address))).toMatchObject({ id: 2, version: 1 });
  }
  expect(await rest("POST /subjects/user", user({ ...address, fields: [] }))).toMatchObject({ error_code: 40403 });
  expect(await rest("GET /schemas/ids/2?format=resolved")).toMatchObject(user(address));
});
