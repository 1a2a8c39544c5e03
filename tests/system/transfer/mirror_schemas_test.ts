/** `barnabas mirror` reports the schemas that would not work in the target. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { openCluster } from "../../../lib/client/mod.ts";
import { Mirror } from "../../../lib/transfer/mod.ts";
import type { Broker } from "../../../mod.ts";
import { io } from "../../support/client/setup.ts";
import { startRegistry } from "../../support/registry/support.ts";
import { at, cli, startBroker } from "../../support/transfer/support.ts";

setDefaultTimeout(60_000);

const removal = (subject: string) => ({ key: JSON.stringify({ keytype: "SCHEMA", subject, version: 1, magic: 1 }), value: null });
const stored = (subject: string, id: number, fields: object = {}) => ({
  ...removal(subject),
  value: JSON.stringify({ subject, version: 1, id, schema: '"int"', deleted: false, ...fields }),
});
const large = (id: number) => stored(`s${id}`, id, { schemaType: "JSON", schema: JSON.stringify({ title: `${id}`.padEnd(450_000) }) });
const once = (source: Broker, target: Broker, ...args: string[]) =>
  cli(target, "mirror", "--once", "--from", String(source.bootstrapServers), ...args);

async function startSource(records: readonly { key: string; value: string | null }[]): Promise<Broker> {
  const source = await startBroker({ topics: ["orders"] });
  await source.createTopic("_schemas", { configs: { "allow.loss.of": "schemas" } });
  await source.produce("_schemas", [...records]);
  return source;
}

test("mirror --once reports each schema that would not work once, and copies the records nevertheless", async () => {
  await using source = await startSource([
    stored("good", 1),
    stored("conflict", 1, { schema: '"long"' }),
    stored("type", 2, { schemaType: "XML" }),
    stored("text", 3, { schema: "{" }),
    stored("reference", 4, { references: [{ name: "A", subject: "missing", version: 1 }] }),
    stored("defect", 5, { schemaType: "JSON", schema: '{"required":true}' }),
    stored("secret", 6, { ruleSet: { domainRules: [{ name: "pii", kind: "TRANSFORM", mode: "WRITEREAD", type: "ENCRYPT" }] } }),
    { key: "garbage", value: "garbage" },
  ]);
  await using target = await startBroker();
  await source.produce("orders", [{ value: "a" }]);
  const { code, out, error } = await once(source, target);
  expect([code, out]).toEqual([1, expect.stringContaining("6 schemas would not work")]);
  expect(error.trim().split("\n")).toEqual([
    /Version 1 of subject "conflict" \(id 1\) would not work here: another schema has the same id/,
    /"type" \(id 2\).*"schemaType" is missing or invalid/,
    /"secret" \(id 6\).*encryption keys/,
    /entry garbage .*cannot be read/,
    /"reference" \(id 4\).*"missing", which does not exist/,
    /"text" \(id 3\).*not valid JSON/,
    /reached the end, but/,
  ].map((pattern) => expect.stringMatching(pattern)));
  expect(await target.records("orders")).toHaveLength(1);
  const { schemas } = JSON.parse((await once(source, target, "--json")).out);
  expect([schemas.length, schemas[0]]).toEqual([6, { subject: "conflict", version: 1, id: 1, message: expect.any(String) }]);
});

test("mirror.round() follows registrations and permanent deletions in the source", async () => {
  await using source = await startSource([stored("user", 1, { references: [{ name: "A", subject: "part", version: 1 }] })]);
  await using target = await startBroker();
  await using from = openCluster(io, at(source));
  await using to = openCluster(io, at(target));
  const mirror = new Mirror(io, from, to, { topics: [], excluded: [], replicationFactor: null });
  const reported = async (isFull = true) => (await mirror.round(isFull, Infinity)).schemas.map(({ subject }) => subject);
  expect([await reported(), await reported(false)]).toEqual([["user"], ["user"]]);
  await source.produce("_schemas", [stored("part", 2), stored("text", 3, { schema: "{" }), stored("conflict", 2, { schema: '"long"' })]);
  expect([await reported(), await reported()]).toEqual([["conflict", "text"], ["conflict", "text"]]);
  await source.produce("_schemas", [removal("text"), removal("conflict")]);
  expect(await reported()).toEqual([]);
});

test("mirror --once reports the schemas for which the target answers with status 507", async () => {
  await using source = await startSource([large(1)]);
  for (const id of [2, 3, 4]) await source.produce("_schemas", [large(id)]);
  await using target = await startRegistry({ settings: { "memory.limit.bytes": "50000000" } });
  expect(await once(source, target.broker)).toMatchObject({ code: 1, error: expect.stringMatching(/^[^\n]*"s4".*no memory/) });
  expect(String((await target.rest("GET /schemas/ids/4")).error_code)).toStartWith("507");
  await source.produce("_schemas", [removal("s1")]);
  expect(await once(source, target.broker)).toMatchObject({ code: 0 });
});

test("mirror names an amount of memory with which the target holds a large registry and accepts new schemas", async () => {
  await using source = await startSource([large(1)]);
  for (let id = 2; id <= 20; id++) await source.produce("_schemas", [large(id)]);
  await using unlimited = await startBroker();
  expect(await once(source, unlimited)).toMatchObject({ code: 0, error: expect.stringContaining("needs about 512 MiB of memory") });
  await using target = await startRegistry({ settings: { "memory.limit.bytes": String(512 * 2 ** 20) } });
  expect(await once(source, target.broker)).toMatchObject({ code: 0, error: "" });
  expect(await target.rest("POST /subjects/new/versions", { schema: '"int"' })).toMatchObject({ id: 21 });
});

test("mirror has a note if it does not bring the registry along", async () => {
  await using source = await startBroker({ topics: ["orders", "_schemas_prod"] });
  await using target = await startBroker();
  expect(await once(source, target)).toMatchObject({ code: 0, error: expect.stringContaining("IMPORT for it: _schemas_prod") });
  await source.createTopic("_schemas");
  expect(await once(source, target, "--topic", "orders")).toMatchObject({ code: 0, error: expect.stringContaining("neither copied") });
});
