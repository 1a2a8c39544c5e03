import { expect, test } from "bun:test";
import { Admin, Broker, Cluster } from "../../../mod.ts";
import { ID, NOTE, OPTIONAL_NOTE, record, restClient, schemaRecord, startRegistry, startWith } from "../../support/registry/support.ts";

const codeOf = async (reply: Promise<{ error_code?: number }>) => (await reply).error_code;
const uses = (subject: string, version = 1) => ({
  ...record([{ name: "item", type: "Item" }]),
  references: [{ name: "Item", subject, version }],
});

test("the registry is off by default, and creates no topic for reads", async () => {
  await using off = await Broker.start({ storage: "memory" });
  expect(off.schemaRegistryUrl).toBeNull();
  await using on = await startRegistry();
  expect([await on.rest("GET /subjects"), await on.rest("GET /config/")]).toEqual([[], { compatibilityLevel: "BACKWARD" }]);
  expect(on.broker.topics).toEqual([]);
});

test("each node of a cluster in a test serves the registry", async () => {
  await using cluster = await Cluster.start({ schemaRegistry: true });
  for (const { id, schemaRegistryUrl } of cluster.nodes) {
    expect(await restClient(schemaRegistryUrl!)(`POST /subjects/s${id}/versions`, record([], `R${id}`))).toMatchObject({ id });
  }
});

test("equal schemas share an id, and are found by id, GUID, version and text", async () => {
  await using started = await startRegistry();
  const { rest } = started;
  const { id, guid } = await rest("POST /subjects/a%2Fb/versions", { schema: '{ "type": "string" }', unknownField: 1 });
  expect(id).toBe(1);
  expect(await rest("POST /subjects/c/versions", { schema: '"string"' })).toMatchObject({ id, version: 1 });
  expect(await rest("POST /subjects/c/versions", { schema: '"string"' })).toMatchObject({ id, version: 1 });
  const fields = { guid, schemaType: "AVRO", schema: '"string"', deleted: false, ts: expect.any(Number) };
  expect(await rest("GET /schemas/ids/1?subject=c")).toEqual({ subject: "c", version: 1, ...fields });
  expect(await rest(`GET /schemas/guids/${guid}`)).toEqual(fields);
  expect(await rest("GET /schemas/ids/1/subjects")).toEqual(["a/b", "c"]);
  expect(await rest(`GET /schemas/guids/${guid}/ids`)).toEqual([{ context: ".", id }]);
  expect(await rest("GET /subjects/c/versions/-1/schema")).toBe("string");
  expect(await rest("POST /subjects/c", { schema: '"string"' })).toEqual({ subject: "c", version: 1, id, ...fields });
  expect(await rest("GET /schemas?offset=1&limit=1")).toMatchObject([{ subject: "c" }]);
});

test("bad requests get Confluent's error codes", async () => {
  await using started = await startRegistry();
  await started.rest("POST /subjects/a/versions", record([ID]));
  const cases: readonly (readonly [string, number, unknown?])[] = [
    ["GET /subjects/b/versions", 40401],
    ["GET /schemas/ids/2", 40403],
    ["POST /subjects/a", 40403, record([])],
    ["DELETE /subjects/a?permanent=true", 40405],
    ["DELETE /subjects/a/versions/1?permanent=true", 40407],
    ["GET /config/a", 40408],
    ["GET /mode/a", 40409],
    ["POST /subjects/a/versions", 42201, { schema: "{" }],
    ["POST /subjects/a/versions", 42201, { schema: "{}", schemaType: "XML" }],
    ["POST /subjects/a/versions", 42201, uses("missing")],
    ["GET /subjects/a/versions/0", 42202],
    ["PUT /config", 42203, { compatibility: "SIDEWAYS" }],
    ["PUT /config/a", 42203, { compatibility: "NONE", normalise: false }],
    ["PUT /mode", 42204, { mode: "X" }],
    ["PUT /mode", 42205, { mode: "IMPORT" }],
    ["POST /subjects/b/versions", 42205, { ...record([]), id: 7 }],
    ["POST /subjects/a%00/versions", 42208, record([])],
    ["POST /subjects/a/versions", 400, "[".repeat(100_000) + "]".repeat(100_000)],
    ["DELETE /subjects/a?permanent=yes", 400],
    ["GET /associations/resources/-/orders", 404],
    ["POST /associations:batch", 404, {}],
    ["POST /contexts/x/subjects/a/versions/1/tags", 404, {}],
    ["POST /compatibility/subjects/b/versions/1", 40402, record([])],
    ["POST /subjects/a/versions", 42201, { ...record([]), propagateSchemaTags: true }],
    ["POST /subjects/a/versions?format=pretty", 400, record([])],
    ["GET /subjects/a/versions/2", 40402],
    ["GET /subjects/a/versions/1?findTags=PII", 400],
    ["GET /schemas?lifecycle=STRONG", 400],
    ["PUT /config", 42203, { validateFields: true }],
    ["PUT /config", 42203, { compatibilityPolicy: "LENIENT" }],
    ["PUT /mode", 42204, {}],
    ["PUT /config", 400, '{"defaultMetadata":{"properties":{"__proto__":"a"}}}'],
    ["PUT /subjects", 405],
  ];
  for (const [request, error_code, body] of cases) {
    expect([request, await started.rest(request, body)]).toEqual([request, { error_code, message: expect.any(String) }]);
  }
});

test.each([
  ["NONE", [true, true, true]],
  ["BACKWARD", [true, true, false]],
  ["BACKWARD_TRANSITIVE", [false, true, false]],
  ["FORWARD", [true, false, true]],
  ["FORWARD_TRANSITIVE", [true, false, true]],
  ["FULL", [true, false, false]],
  ["FULL_TRANSITIVE", [false, false, false]],
])("level %s decides which changes are accepted", async (compatibility, expected) => {
  await using started = await startRegistry();
  const { rest } = started;
  expect(await rest("PUT /config", { compatibility })).toEqual({ compatibility });
  for (const [at, fields] of [[ID, NOTE], [], [ID, { name: "total", type: "int" }]].entries()) {
    const path = `/subjects/s${at}/versions`;
    for (const earlier of [[ID], [ID, OPTIONAL_NOTE]]) await rest(`POST ${path}`, record(earlier));
    expect(await rest(`POST /compatibility${path}`, record(fields))).toEqual({ is_compatible: expected[at] });
    expect(await rest(`POST ${path}`, record(fields))).toMatchObject(expected[at] ? { version: 3 } : { error_code: 409 });
  }
});

test("a refusal names the field and the rule", async () => {
  await using started = await startRegistry();
  await started.rest("POST /subjects/a/versions", record([ID]));
  const { message } = await started.rest("POST /subjects/a/versions", record([ID, NOTE]));
  expect(message).toMatch(/BACKWARD.*Order\.note.*READER_FIELD_MISSING_DEFAULT_VALUE/);
  const checked = await started.rest("POST /compatibility/subjects/a/versions/1?verbose=true", { schemaType: "JSON", schema: "{}" });
  expect(checked.messages[0]).toContain("SCHEMA_TYPE_CHANGED");
});

test("normalize ignores the order of properties", async () => {
  await using started = await startRegistry();
  const [first, second] = ['{"type":"string","title":"a"}', '{"title":"a","type":"string"}'].map((schema) => ({
    schemaType: "JSON",
    schema,
  }));
  await started.rest("POST /subjects/a/versions", first);
  expect(await codeOf(started.rest("POST /subjects/a", second))).toBe(40403);
  expect(await started.rest("POST /subjects/a/versions?normalize=true", second)).toMatchObject({ id: 1 });
});

test("a new version inherits metadata, and a compatibility group starts anew", async () => {
  await using started = await startRegistry();
  const { rest } = started;
  const major = (major: string) => ({ metadata: { properties: { major } } });
  await rest("PUT /config/a", { compatibilityGroup: "major" });
  await rest("POST /subjects/a/versions", { ...record([ID]), ...major("1") });
  expect(await rest("POST /subjects/a/versions", record([]))).toMatchObject({ version: 2, ...major("1") });
  expect(await rest("POST /subjects/a/versions", { ...record([NOTE]), ...major("2") })).toMatchObject({ version: 3 });
  expect(await rest("GET /subjects/a/metadata?key=major&value=1")).toMatchObject({ version: 2 });
});

test("deletion has two steps, and respects references", async () => {
  await using started = await startRegistry();
  const { rest } = started;
  await rest("POST /subjects/item/versions", record([ID], "Item"));
  await rest("POST /subjects/order/versions", uses("item", -1));
  expect(await rest("GET /subjects/item/versions/1/referencedby")).toEqual([2]);
  expect(await codeOf(rest("DELETE /subjects/item"))).toBe(42206);
  expect(await rest("DELETE /subjects/order/versions/latest")).toBe(1);
  expect(await codeOf(rest("DELETE /subjects/order/versions/1"))).toBe(40406);
  expect([await rest("GET /subjects"), await rest("GET /subjects?deletedOnly=true")]).toEqual([["item"], ["order"]]);
  expect(await rest("GET /schemas/ids/2")).toMatchObject(uses("item"));
  expect(await rest("DELETE /subjects/item")).toEqual([1]);
  expect(await codeOf(rest("DELETE /subjects/item"))).toBe(40404);
  expect(await codeOf(rest("DELETE /subjects/item?permanent=true"))).toBe(42206);
  expect(await rest("DELETE /subjects/order?permanent=true")).toEqual([1]);
  expect(await codeOf(rest("GET /schemas/ids/2"))).toBe(40403);
  expect(await rest("POST /subjects/item/versions", record([ID], "Item"))).toMatchObject({ id: 1, version: 2 });
});

test("a deleted version cannot get a new reference, and keeps the settings of its subject until it is gone", async () => {
  await using started = await startRegistry();
  const { rest } = started;
  for (const fields of [[ID], []]) await rest("POST /subjects/item/versions", record(fields, "Item"));
  expect(await rest("PUT /config/item", { compatibility: "FULL", validateNewSchemas: true, validateFields: false }))
    .toEqual({ compatibility: "FULL", validateNewSchemas: true, validateFields: false });
  await rest("DELETE /subjects/item/versions/1");
  expect(await rest("GET /subjects/item/versions?deletedAsNegative=true")).toEqual([-1, 2]);
  expect(await codeOf(rest("POST /subjects/order/versions", uses("item")))).toBe(42201);
  await rest("DELETE /subjects/item");
  expect(await rest("GET /config/item")).toMatchObject({ compatibilityLevel: "FULL" });
  await rest("DELETE /subjects/item?permanent=true");
  expect(await codeOf(rest("GET /config/item"))).toBe(40408);
});

test("a stored reference to version -1 means the latest version", async () => {
  await using started = await startWith([schemaRecord("item", 3, 1, record([ID], "Item")), schemaRecord("order", 1, 2, uses("item", -1))]);
  expect(await started.rest("POST /subjects/order/versions", uses("item", -1))).toMatchObject({ id: 2 });
});

test("parameters and metadata routes that tools use", async () => {
  await using started = await startRegistry();
  const { rest } = started;
  await rest("POST /subjects/:.x:item/versions", record([ID], "Item"));
  await rest("POST /subjects/:.x:order/versions", uses("item"));
  expect(await rest("GET /schemas/ids/2?subject=order&referenceFormat=qualified")).toMatchObject(uses(":.x:item"));
  expect(await rest("GET /schemas/ids/1?subject=item&fetchMaxId=true")).toMatchObject({ maxId: 2 });
  expect(await rest("GET /subjects?limit=0")).toHaveLength(2);
  expect(await rest("POST /compatibility/subjects/a/versions?verbose=true", { schema: "{" })).toMatchObject({ is_compatible: false });
  await rest("PUT /mode/a", { mode: "READONLY" });
  await rest("PUT /mode/a", { mode: null });
  expect(await codeOf(rest("GET /mode/a"))).toBe(40409);
  expect([await rest("POST /", {}), (await rest("GET /v1/metadata/id")).scope.clusters["kafka-cluster"]]).toEqual([{}, expect.any(String)]);
});

test("the id of a permanently deleted schema stays reserved after compaction", async () => {
  await using first = await startRegistry();
  await first.rest("POST /subjects/a/versions", record([ID]));
  for (const query of ["", "?permanent=true"]) await first.rest(`DELETE /subjects/a${query}`);
  const latest = new Map((await first.broker.records("_schemas")).map(({ key, value }) => [key, { key, value }]));
  await using second = await startRegistry();
  await second.broker.produce("_schemas", [...latest.values()].filter(({ value }) => value !== null));
  expect(await second.rest("POST /subjects/a/versions", record([]))).toMatchObject({ id: 2, version: 1 });
  await second.rest("PUT /mode/b", { mode: "IMPORT" });
  expect(await codeOf(second.rest("POST /subjects/b/versions", { ...record([NOTE]), id: 1 }))).toBe(42205);
});

test("IMPORT keeps ids and versions, READONLY refuses changes, and a context has its own ids", async () => {
  await using started = await startRegistry();
  const { rest } = started;
  await rest("PUT /mode", { mode: "IMPORT" });
  await rest("POST /subjects/a/versions", { ...record([ID]), id: 40, version: 4 });
  await rest("POST /subjects/a/versions", { ...record([NOTE]), id: 20, version: 2 });
  expect(await rest("GET /subjects/a/versions")).toEqual([2, 4]);
  for (const numbers of [{}, { id: 40 }, { id: 50, version: 4 }]) {
    expect(await codeOf(rest("POST /subjects/a/versions", { ...record([]), ...numbers }))).toBe(42205);
  }
  await rest("PUT /mode", { mode: "READONLY" });
  expect([await codeOf(rest("POST /subjects/a/versions", record([]))), await codeOf(rest("DELETE /subjects/a"))]).toEqual([42205, 42205]);
  await rest("DELETE /mode");
  expect(await rest("POST /subjects/a/versions", record([]))).toMatchObject({ id: 41, version: 5 });
  expect(await rest("POST /subjects/:.other:a/versions", record([]))).toMatchObject({ id: 1, version: 1 });
  expect([await codeOf(rest("GET /schemas/ids/1")), await codeOf(rest("GET /schemas/ids/1?subject=:.other:"))]).toEqual([40403, undefined]);
  expect(await rest("GET /contexts")).toEqual([".", ".other"]);
});

test("the records of another registry are read, and new ones have their format", async () => {
  const stored = (subject: string, id: number, schema: string) => schemaRecord(subject, 1, id, { schema });
  // A mirror can also bring records that no registry reads.
  await using started = await startWith([
    { key: '{"keytype":"NOOP","magic":0}', value: null },
    { key: "garbage", value: "garbage" },
    stored("a", 7, '{ "type": "int" }'),
    stored("conflict", 7, '"string"'),
    stored("deleted", 8, '"string"'),
    schemaRecord("plugin", 1, 9, { schemaType: "XML", schema: "<a/>" }),
    { key: '{"keytype":"DELETE_SUBJECT","subject":"deleted","magic":0}', value: '{"subject":"deleted","version":1}' },
    { key: '{"keytype":"CONFIG","subject":null,"magic":0}', value: '{"compatibilityLevel":"NONE"}' },
  ]);
  const { rest, broker } = started;
  expect(await rest("GET /subjects")).toEqual(["a"]);
  expect(await rest("POST /subjects/a/versions", { schema: '"int"' })).toMatchObject({ id: 7 });
  await rest("POST /subjects/a/versions", { schema: '"bytes"' });
  const last = (await broker.records("_schemas")).at(-1)!;
  expect(last.key).toBe('{"keytype":"SCHEMA","subject":"a","version":2,"magic":1}');
  expect(JSON.parse(last.value!)).toEqual({
    subject: "a",
    version: 2,
    id: 10,
    guid: expect.any(String),
    schemaType: "AVRO",
    schema: '"bytes"',
    deleted: false,
  });
});

test("_schemas has one compacted partition", async () => {
  await using broker = await Broker.start({ storage: "memory", settings: { "num.partitions": "3" } });
  await expect(broker.createTopic("_schemas", { partitions: 2 })).rejects.toThrow("exactly one");
  await expect(broker.createTopic("_schemas", { configs: { "cleanup.policy": "compact,delete" } })).rejects.toThrow("schema registry");
  await broker.createTopic("_schemas");
  await using admin = await Admin.connect({ bootstrapServers: broker.bootstrapServers });
  const changes = [{ name: "cleanup.policy", operation: "set", value: "delete" }] as const;
  const [outcome] = await admin.alterConfigs([{ resource: { type: "topic", name: "_schemas" }, changes }]);
  expect(outcome).toMatchObject({ ok: false, error: { message: expect.stringContaining("schema registry") } });
});

test("the registry has the broker's TLS, users and ACLs", async () => {
  await using started = await startRegistry({
    tls: true,
    users: { root: "secret", shop: "secret" },
    settings: { "super.users": "User:root" },
    acls: [{ principal: "User:shop", operation: "write", resourceType: "topic", resourceName: "orders" }],
  });
  const as = (login: string) =>
    restClient(started.broker.schemaRegistryUrl!, { authorization: `Basic ${btoa(login)}` }, started.broker.ca!);
  const [root, shop] = [as("root:secret"), as("shop:secret")];
  expect(await as("shop:wrong")("GET /subjects")).toEqual({ error_code: 401, message: expect.any(String) });
  await root("POST /subjects/item/versions", record([ID], "Item"));
  const denied: readonly (readonly [string, unknown?])[] = [
    ["GET /schemas/ids/1"],
    ["GET /subjects/item/versions/1"],
    ["GET /subjects/missing/versions/1"],
    ["POST /subjects/item/versions", record([])],
    ["POST /subjects/orders-value/versions", uses("item")],
    ["DELETE /subjects/orders-value"],
    ["PUT /config/orders-value", { compatibility: "NONE" }],
    ["PUT /mode", { mode: "READONLY" }],
  ];
  for (const [request, body] of denied) expect([request, await codeOf(shop(request, body))]).toEqual([request, 40301]);
  expect(await shop("GET /schemas")).toEqual([]);
  expect(await shop("POST /subjects/orders-key/versions", record([]))).toMatchObject({ id: 2 });
  await root("POST /subjects/orders-value/versions", uses("item"));
  expect(await shop("GET /subjects/item/versions/1")).toMatchObject({ id: 1 });
  expect(await shop("GET /subjects")).toEqual(["orders-key", "orders-value"]);
});
