/** Tests subjects, and records with a schema, in the `/v1` API. */
import { afterAll, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import type { RunningNode } from "../../../lib/node/mod.ts";
import { RegistryError } from "../../../lib/registry/state/mod.ts";
import { Broker } from "../../../mod.ts";
import { basic, send } from "../../support/security/http_client.ts";
import { eventsOf } from "../../support/events.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { ID, NOTE, OPTIONAL_NOTE, record, restClient } from "../../support/registry/support.ts";

setDefaultTimeout(60_000);

const clock = useSteadyClock();
const broker = await Broker.start({
  storage: "memory",
  admin: "127.0.0.1:0",
  schemaRegistry: true,
  users: { root: "root-secret", shop: "shop-secret" },
  settings: { "super.users": "User:root" },
  acls: [{ principal: "User:shop", operation: "all", resourceType: "topic", resourceName: "shop" }],
});
afterAll(() => broker.close().finally(() => clock[Symbol.dispose]()));
const { port } = broker.adminAddress!;
const { schemas } = (broker.node as RunningNode).services;
const rest = restClient(broker.schemaRegistryUrl!, basic("root"));
const get = async (path: string, user = "root") => (await send(port, basic(user), `GET /v1/${path}`)).body;
const produce = (topic: string, records: object[], user = "root") =>
  send(port, basic(user), `POST /v1/topics/${topic}/records`, { records });
const encoded = (data: unknown, more = {}) => ({ format: "schema", data, ...more });
const raw = (id: number, hex = "") => ({ format: "hex", data: id.toString(16).padStart(10, "0") + hex });

async function createTopic(name: string, schema: object = record([ID])): Promise<{ id: number; guid: string }> {
  await send(port, basic("root"), `PUT /v1/topics/${name}`, { partitions: 1 });
  return await rest(`POST /subjects/${name}-value/versions`, schema);
}

async function search(topic: string, filter: string, user?: string) {
  const path = `topics/${topic}/records?order=oldest&${filter}`;
  const pages = [await get(path, user)];
  while (pages.at(-1).cursor) pages.push(await get(`${path}&cursor=${pages.at(-1).cursor}`, user));
  return { records: pages.flatMap(({ records }) => records), skipped: pages.flatMap(({ skipped, warnings }) => [...skipped, ...warnings]) };
}

const BIG = "9007199254740993";
for (
  const [schemaType, schema, json] of [
    ["AVRO", record([ID]).schema, `{"id":${BIG}}`],
    ["JSON", '{"type":"object","properties":{"id":{"type":"integer"}}}', `{"id":${BIG}}`],
    ["PROTOBUF", 'syntax = "proto3"; message Other {} message Order { int64 id = 1; }', `{"id":"${BIG}"}`],
  ] as const
) {
  test(`${schemaType} records are encoded, read, searched and followed without rounding`, async () => {
    const topic = schemaType.toLowerCase();
    const { id } = await createTopic(topic, { schemaType, schema });
    const order = (data: unknown) => ({ value: encoded(data, { message: "Order" }) });
    const events = eventsOf(
      await fetch(`http://127.0.0.1:${port}/v1/topics/${topic}/tail?filter=int(value.id)>1`, { headers: basic("root") }),
    );
    let { records } = (await events.next()).value!.data;
    expect((await produce(topic, [order({ id: 2 }), order({ id: "x" })])).body)
      .toMatchObject({ status: 400, errors: [{ path: "/records/1/value/data" }] });
    await produce(topic, [order({ id: 1 }), order(json)]);
    const expected = [{ offset: 1, value: { decoded: { schemaId: id, subject: `${topic}-value`, version: 1, json, problem: null } } }];
    while (records.length === 0) ({ records } = (await events.next()).value!.data);
    await events.return();
    expect(records).toMatchObject(expected);
    expect((await get(`topics/${topic}/partitions/0/records?last=1`)).records).toMatchObject(expected);
    for (const filter of [`contains=${BIG}`, `filter=int(value.id)==${BIG}`, "regex=id.*993"]) {
      expect(await search(topic, filter)).toMatchObject({ records: expected, skipped: [] });
    }
  });
}

test("a key and a GUID in a header are decoded, and keep their bytes", async () => {
  const { id, guid } = await createTopic("parts");
  const headers = [{ key: "__value_schema_id", value: { format: "hex", data: `01${guid.replaceAll("-", "")}` } }];
  await produce("parts", [{ key: encoded({ id: 7 }, { subject: "parts-value", version: 1 }) }]);
  await produce("parts", [{ value: { format: "hex", data: "0e" }, headers }]);
  expect((await search("parts", 'contains="id":7&keyFormat=hex')).records)
    .toMatchObject([{ key: raw(id, "0e") }, { value: { data: "\x0e", decoded: { schemaId: guid } } }]);
  expect((await produce("parts", [{ value: encoded({ id: 7 }), headers }])).body.detail).toContain("remove this header");
  expect((await produce("parts", [{ key: encoded(7) }])).status).toBe(404);
});

test("undecodable records do not fail a page, and all unknown ids share one update", async () => {
  const { id } = await createTopic("broken");
  await produce("broken", [raw(901), raw(902), raw(903), raw(id, "ff"), encoded({ id: 7 })].map((value) => ({ value })));
  const pageWith = (unknown: string) => [
    ...[unknown, unknown, unknown, ""].map((text) => ({ value: { decoded: { json: null, problem: expect.stringContaining(text) } } })),
    { value: { decoded: { json: '{"id":7}' } } },
  ];
  const skipped = (offsets: readonly number[]) => offsets.map((at) => ({ detail: expect.stringContaining(`value at offset ${at}`) }));
  expect(await search("broken", "filter=value.id==7")).toMatchObject({ records: [{ offset: 4 }], skipped: skipped([0, 1, 2, 3]) });
  expect(await search("broken", "contains=id")).toMatchObject({ records: [{ offset: 4 }], skipped: skipped([0, 1, 2, 3]) });
  expect(await search("broken", "contains=id&in=key")).toMatchObject({ records: [], skipped: [] });
  using current = spyOn(schemas, "current");
  expect((await get("topics/broken/partitions/0/records")).records).toMatchObject(pageWith("no schema with this id"));
  current.mockImplementation(() => Promise.reject(new RegistryError("unavailable", "No leader")));
  expect((await get("topics/broken/partitions/0/records")).records).toMatchObject(pageWith("No leader"));
  expect(current).toHaveBeenCalledTimes(2);
  expect((await get("subjects")).status).toBe(503);
});

test("the size of decoded and encoded records is limited", async () => {
  await createTopic("wide", record([{ name: "n".repeat(400), type: "int", default: 0 }]));
  await produce("wide", Array(5).fill({ value: encoded({}) }));
  expect(await get("topics/wide/partitions/0/records?maxBytes=1000")).toMatchObject({ records: [{}, {}], nextOffset: 2 });
  expect((await get("topics/wide/partitions/0/records?maxBytes=8")).records)
    .toMatchObject([{ value: { truncated: false, decoded: { json: '{"nnnnnn', truncated: true } } }]);
  await createTopic("defaults", record([{ ...NOTE, default: "x".repeat(100_000) }]));
  expect((await produce("defaults", Array(50).fill({ value: encoded({}) }))).body.detail).toContain("encoded records have more than");
});

test("a record does not reveal a schema that the ACLs hide", async () => {
  await createTopic("shop");
  await createTopic("staff", record([{ name: "salary", type: "int" }]));
  const records = [{ value: encoded({ salary: 1 }, { subject: "staff-value" }) }, { value: encoded({ id: 1 }) }];
  expect([(await produce("shop", records, "shop")).status, (await produce("shop", records)).status]).toEqual([403, 200]);
  expect((await search("shop", "in=all", "shop")).records.map(({ value }) => value.decoded))
    .toMatchObject([{ subject: null, json: null }, { subject: "shop-value", json: '{"id":1}' }]);
  expect((await search("shop", "contains=salary", "shop")).records).toEqual([]);
  expect((await get("subjects", "shop")).subjects).toMatchObject([{ subject: "shop-value" }]);
});

test("a subject shows its level and its versions, also after a soft deletion", async () => {
  for (const fields of [[ID], [ID, OPTIONAL_NOTE]]) await rest("POST /subjects/a%2Fb-key/versions", record(fields));
  await rest("PUT /config/a%2Fb-key", { compatibility: "FULL" });
  expect(await get("subjects?topic=a%2Fb")).toMatchObject({ subjects: [{ compatibilityLevel: "FULL", latest: { version: 2 } }] });
  await rest("DELETE /subjects/a%2Fb-key");
  expect((await get("subjects?topic=a%2Fb")).subjects).toEqual([]);
  const { nextCursor } = await get("subjects/a%2Fb-key?limit=1");
  expect((await get(`subjects/a%2Fb-key?cursor=${nextCursor}`)).versions).toMatchObject([{ version: 2, deleted: true }]);
  expect(await get("subjects/a%2Fb-key/versions/1")).toMatchObject(record([ID]));
  expect((await get("subjects/a%2Fb-key/versions/3")).status).toBe(404);
});

test("a cluster without schemas decodes nothing", async () => {
  await using plain = await Broker.start({ storage: "memory", admin: "127.0.0.1:0", topics: ["tea"] });
  await plain.produce("tea", ["\0\0\0\0\x01"]);
  const { body } = await send(plain.adminAddress!.port, {}, "GET /v1/topics/tea/partitions/0/records");
  expect(body.records[0].value).not.toHaveProperty("decoded");
});
