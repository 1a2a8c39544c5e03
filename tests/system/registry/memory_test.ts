/** The registry stays within its share of the memory, whoever fills it (decision 75). */
import { heapStats } from "bun:jsc";
import { expect, test } from "bun:test";
import { STANDARD_AUTHORIZER } from "../../../lib/config/security/acl_settings.ts";
import { unpooled } from "../../../lib/io/mod.ts";
import { SchemaLog } from "../../../lib/registry/topic/schema_log.ts";
import { SchemaParser } from "../../../lib/registry/topic/schema_parser.ts";
import { schemaTopic } from "../../../lib/registry/topic/schema_topic.ts";
import { decodeRegistryRecord, foreignRecordCheck, Registry } from "../../../lib/registry/state/mod.ts";
import { io } from "../../support/client/setup.ts";
import { basic } from "../../support/security/http_client.ts";
import type { TestCluster } from "../../support/cluster.ts";
import { batchOf, createOn, numbered, restOf, startNodes } from "../../support/registry/nodes.ts";
import { restClient, startRegistry } from "../../support/registry/support.ts";

const MIB = 1024 * 1024;
/** The registry gets 4 MiB of it. */
const SMALL_NODE = { "memory.limit.bytes": String(64 * MIB) };
const large = (number: number) => ({ schema: JSON.stringify({ type: "fixed", name: "F", size: number, doc: "x".repeat(100_000) }) });
const soon = () => io.deadlines.in("test", 30_000);

/** Returns a record as another registry writes it. */
const stored = (subject: string, id: number, body: object) => ({
  key: Buffer.from(JSON.stringify({ keytype: "SCHEMA", subject, version: 1, magic: 1 })),
  value: Buffer.from(JSON.stringify({ id, ...body })),
});

async function append(cluster: TestCluster, records: readonly ReturnType<typeof stored>[]): Promise<void> {
  const partition = cluster.node(1).services.partitions.byName("_schemas", 0)!;
  const result = partition.append(batchOf(records), unpooled, { internal: false });
  if (!result.ok) throw new Error(result.error);
  await new Promise((resolve) => partition.whenAcknowledged(result.lastOffset, -1, soon(), { acknowledged: resolve }, 0));
}

/** Registers large schemas until one is refused. Returns the refusal. */
async function fill(rest: ReturnType<typeof restClient>, subjectOf: (number: number) => string): Promise<string | undefined> {
  for (let number = 1; number < 30; number++) {
    const { message } = await rest(`POST /subjects/${subjectOf(number)}/versions`, large(number));
    if (message !== undefined) return message;
  }
}

test("settings cannot grow beyond the limits either", async () => {
  await using started = await startRegistry({ settings: SMALL_NODE });
  await started.rest("PUT /config/a", { compatibility: "NONE" });
  const put = (name: string) => started.rest("PUT /config/a", { [name]: { properties: { a: "x".repeat(300_000) } } });
  expect(await put("defaultMetadata")).toHaveProperty("defaultMetadata");
  expect(await put("overrideMetadata")).toMatchObject({ error_code: 42205 });
});

test("neither one topic nor one principal can use up the registry, and deletions make room", async () => {
  const users = { root: "root-secret", shop: "shop-secret" };
  await using started = await startRegistry({
    users,
    acls: [{ principal: "User:shop", operation: "write", resourceType: "topic", resourceName: "*" }],
    settings: { ...SMALL_NODE, "authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:root" },
  });
  const [root, shop] = [
    restClient(started.broker.schemaRegistryUrl!, basic("root")),
    restClient(started.broker.schemaRegistryUrl!, basic("shop")),
  ];
  expect(await fill(shop, (number) => `:.c${number}:orders-value`))
    .toMatch(/topic "orders" would need more than 0.5 MiB.*Delete unused subjects permanently, or raise "memory.limit.bytes"/);
  expect(await fill(shop, (number) => `t${number}`)).toContain("the schemas of User:shop would need more than 1.5 MiB");
  // A deletion by another principal does not move the memory to that principal.
  await root("DELETE /subjects/t1/versions/1");
  expect(await shop("POST /subjects/more/versions", large(99))).toMatchObject({ error_code: 42205 });
  expect(await fill(root, (number) => `r${number}`)).toContain("the registry would need more than 2.0 MiB");
  expect(await root("GET /subjects")).toContain("r4");
  expect(await shop("POST /subjects/t2/versions", large(2))).toHaveProperty("id");
  await root("DELETE /subjects/t1?permanent=true");
  expect(await shop("POST /subjects/more/versions", large(99))).toHaveProperty("id");
});

test("a node leaves out the texts that do not fit, serves other topics, and has all texts again after deletions", async () => {
  await using cluster = await startNodes({ nodes: 1, settings: SMALL_NODE });
  await createOn(cluster, "_schemas", [1]);
  const rest = restOf(cluster, 1);
  for (let at = 1; at <= 30; at++) await append(cluster, [stored(`:.c${at}:big`, 1, large(at))]);
  await append(cluster, [stored("small", 1, numbered(1))]);
  const noMemory = { error_code: 50701, message: expect.stringContaining('raise "memory.limit.bytes"') };
  expect(await rest("GET /subjects")).toHaveLength(31);
  expect(await rest("GET /schemas/ids/1")).toMatchObject(numbered(1));
  for (
    const request of ["GET /subjects/:.c30:big/versions/1", "GET /schemas/ids/1?subject=:.c30:", "DELETE /subjects/:.c30:big/versions/1"]
  ) {
    expect(await rest(request)).toEqual(noMemory);
  }
  expect(await rest("POST /subjects/:.c30:big/versions", large(30))).toEqual(noMemory);

  expect(await rest("DELETE /subjects/:.c29:big")).toEqual([1]);
  for (let at = 1; at <= 15; at++) for (const query of ["", "?permanent=true"]) await rest(`DELETE /subjects/:.c${at}:big${query}`);
  expect(await rest("GET /subjects/:.c30:big/versions/1")).toMatchObject(large(30));
  expect(await rest("GET /subjects/:.c29:big/versions/1")).toMatchObject({ error_code: 40401 });
  expect(await rest("GET /subjects/:.c29:big/versions/1?deleted=true")).toMatchObject(large(29));
  expect(await rest("POST /subjects/new/versions", numbered(2))).toMatchObject({ id: 2 });

  // A restarted node passes through the state that did not fit.
  const restarted = await new SchemaLog(io, schemaTopic(() => cluster.node(1).services), 4 * MIB).current(soon());
  expect(restarted.version(":.c30:big", 1)!.schema).toBe(large(30).schema);
});

test("a node that has no room even for the names gives no answer, and does not read the topic for each request", async () => {
  await using cluster = await startNodes({ nodes: 1 });
  await createOn(cluster, "_schemas", [1]);
  await append(cluster, Array.from({ length: 100 }, (_, at) => stored(`s${at}`, at + 1, numbered(at))));
  const topic = schemaTopic(() => cluster.node(1).services);
  let reads = 0;
  const copy = new SchemaLog(io, { ...topic, read: (...range) => (reads++, topic.read(...range)) }, 100_000);
  const failures = [await copy.current(soon()).catch(String), await copy.find(soon(), (registry) => registry.withId(1)[0]).catch(String)];
  expect([failures, reads]).toEqual([failures.map(() => expect.stringContaining('raise "memory.limit.bytes"')), 1]);
});

test.each<[string, (number: number) => object]>([
  ["small schemas", numbered],
  ["texts of two bytes for each character", (number) => ({ schema: `€${number}`.padEnd(20_000) })],
  ["many empty values", (number) => ({ schema: `${number}`, ruleSet: { rules: Array.from({ length: 1_000 }, () => ({})) } })],
  ["many different keys", (number) => ({ schema: "", ruleSet: Array.from({ length: 500 }, (_, at) => ({ [`k${number}-${at}`]: 0 })) })],
  [
    "many references",
    (number) => ({ schema: "", references: Array.from({ length: 100 }, (_, version) => ({ name: "a", subject: `${number}`, version })) }),
  ],
])("the memory of a registry with %s is within the estimate", (_name, bodyOf) => {
  const heapBytes = () => (Bun.gc(true), heapStats().heapSize);
  const [before, registry] = [heapBytes(), new Registry(8 * MIB)];
  for (let id = 1; !registry.isTooLarge; id++) {
    const { key, value } = stored(`subject-${id}`, id, bodyOf(id));
    registry.replay(decodeRegistryRecord(key, value)!);
  }
  expect([heapBytes() - before < 8 * MIB, registry.isTooLarge]).toEqual([true, true]);
});

test("the cache of parsed schemas evicts the least recently used ones", async () => {
  const [registry, parser] = [new Registry(Infinity), new SchemaParser(io, 32 * MIB)];
  const versions = [1, 2, 3].map((id) => {
    const { key, value } = stored(`s${id}`, id, large(id));
    registry.replay(decodeRegistryRecord(key, value)!);
    return registry.withId(id)[0]!;
  });
  for (const at of [0, 1, 0, 2]) await parser.use(registry, versions[at]!, soon(), () => {});
  expect(versions.map((version) => parser.cached(version) !== null)).toEqual([true, false, true]);
});

test("the requests of one principal take turns, and do not delay those of another", async () => {
  const parser = new SchemaParser(io, 32 * MIB);
  const { promise, resolve } = Promise.withResolvers<void>();
  let started = 0;
  const flood = Array.from({ length: 100 }, () => parser.inTurn("User:a", soon(), () => (started++, promise)));
  expect(await parser.inTurn("User:b", soon(), () => started)).toBe(1);
  resolve();
  await Promise.all(flood);
});

test("a caller without an ACL gets its denial before its schema is parsed", async () => {
  await using started = await startRegistry({ users: { guest: "guest-secret" }, acls: [] });
  const rest = restClient(started.broker.schemaRegistryUrl!, basic("guest"));
  for (
    const request of [
      "POST /subjects/a",
      "POST /subjects/a/versions",
      "POST /compatibility/subjects/a/versions",
      "PUT /config",
      "PUT /mode/a",
    ]
  ) {
    expect([request, await rest(request, "{ not JSON")]).toMatchObject([request, { error_code: 40301 }]);
  }
});

test("a client cannot write a huge record to _schemas", () => {
  const { key, value } = stored("s", 1, { schema: "x".repeat(2 * MIB) });
  expect(foreignRecordCheck(new Registry(Infinity))(key, value)).toContain("more than");
});
