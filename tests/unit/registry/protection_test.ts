/** No entry point loses the schemas, the committed offsets or the state of transactions, unless an administrator has named that loss. */
import { expect, test } from "bun:test";
import { Admin } from "../../../lib/connect.ts";
import { Broker } from "../../../lib/embed.ts";
import { runWith } from "../../support/cli/fake.ts";
import { ID, NOTE, record, startRegistry } from "../../support/registry/support.ts";

const TOPICS = [["_schemas", "schemas"], ["__consumer_offsets", "offsets"], ["__transaction_state", "transactions"]];
const ALLOW = { name: "allow.loss.of", operation: "set", value: "schemas" } as const;

/** Starts a broker with one topic, whose defaults would delete all records at once. */
async function startWith(topic: string) {
  const settings = { "log.cleanup.policy": "delete", "log.retention.ms": "1" };
  const broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0", settings });
  await broker.createTopic(topic);
  const cli = (line: string) => runWith({ isReal: true }, ...line.split(" "), "--bootstrap", broker.bootstrapServers);
  const http = async (method: string, path: string) => {
    const response = await fetch(`http://127.0.0.1:${broker.adminAddress!.port}/v1/topics/${topic}${path}`, { method });
    return `${response.status} ${await response.text()}`;
  };
  return { broker, cli, http, [Symbol.asyncDispose]: () => broker[Symbol.asyncDispose]() };
}

const refusal = (text: string) => ({ code: 1, error: expect.stringContaining(text) });

test.each(TOPICS)("%s can be deleted only after allow.loss.of=%s", async (topic, content) => {
  await using started = await startWith(topic);
  const { broker, cli, http } = started;
  const allow = `config set topic/${topic} allow.loss.of=${content}`;
  expect(await cli(`topic delete ${topic} --yes`)).toMatchObject(refusal(`first run "barnabas ${allow}"`));
  expect(await http("DELETE", "")).toMatch(/^403 .*To accept the loss/);
  await expect(broker.deleteTopic(topic)).rejects.toThrow("To accept the loss");

  const other = content === "offsets" ? "schemas" : "offsets";
  expect(await cli(`config set topic/${topic} allow.loss.of=${other}`)).toMatchObject(refusal("applies only to"));
  expect(await cli(allow)).toMatchObject({ code: 0 });
  expect(await cli(`topic delete ${topic} --yes`)).toMatchObject({ code: 0 });

  await broker.createTopic(topic);
  await expect(broker.deleteTopic(topic)).rejects.toThrow("To accept the loss");
});

test("the HTTP API refuses to delete a protected _schemas before it asks, and then names the schemas as the loss", async () => {
  await using started = await startWith("_schemas");
  const { broker, cli, http } = started;
  await broker.produce("_schemas", [{ key: JSON.stringify({ keytype: "NOOP", magic: 0 }), value: null }]);
  expect(await http("DELETE", "")).toMatch(/^403 .*To accept the loss/);
  await cli("config set topic/_schemas allow.loss.of=schemas");
  expect(await http("DELETE", "")).toMatch(/^409 .*all schemas of the registry/);
});

test.each(TOPICS)("%s keeps its records, its partitions and its compaction", async (topic) => {
  await using started = await startWith(topic);
  const { broker, cli, http } = started;
  await using admin = await Admin.connect({ bootstrapServers: broker.bootstrapServers });
  expect(await http("DELETE", "/partitions/0/records?before=latest")).toMatch(/^40\d .*oldest records are still in use/);
  expect(await admin.deleteRecords([{ topic, partition: 0, offset: -1 }])).toMatchObject([{ ok: false }]);
  expect(await cli(`topic add-partitions ${topic} --to 2`)).toMatchObject(refusal("wrong partition"));
  for (const change of ["set", "append", "delete"] as const) {
    const changes = [{ name: "cleanup.policy", operation: change, ...change !== "delete" && { value: "delete" } }];
    expect(await admin.alterConfigs([{ resource: { type: "topic", name: topic }, changes }] as never))
      .toMatchObject([{ ok: false, error: { message: expect.stringContaining('needs "cleanup.policy=compact"') } }]);
  }
  expect((await cli(`config get topic/${topic} cleanup.policy`)).out).toContain("compact");
});

test("allow.loss.of is refused for a topic on which it has no effect", async () => {
  await using broker = await Broker.start({ storage: "memory" });
  await expect(broker.createTopic("orders", { configs: { "allow.loss.of": "schemas" } })).rejects.toThrow('only to "_schemas"');
});

const keyOf = (subject: string) => `{"keytype":"SCHEMA","subject":"${subject}","version":1,"magic":1}`;
const stored = (subject: string, id: number, schema: string, deleted = false) => ({
  key: keyOf(subject),
  value: JSON.stringify({ subject, version: 1, id, schema, deleted }),
});

test("records that would destroy a schema are refused, until the loss is allowed", async () => {
  await using started = await startRegistry();
  const { broker, rest } = started;
  await rest("POST /subjects/gone/versions", record([NOTE]));
  for (const query of ["", "?permanent=true"]) await rest(`DELETE /subjects/gone${query}`);
  await rest("POST /subjects/a/versions", record([ID]));
  const before = await broker.records("_schemas");
  const reservation = before.find(({ key }) => key!.includes("reserved-id"))!.key;
  const tombstone = { key: keyOf("a"), value: null };
  for (
    const [harmful, reason] of [
      [tombstone, 'delete version 1 of subject "a" for good'],
      [{ key: keyOf("a"), value: "" }, "for good"],
      [{ key: keyOf("a"), value: "garbage" }, "not a record of a schema registry"],
      [{ key: "garbage", value: "garbage" }, "not a record of a schema registry"],
      [stored("a", 2, '"int"'), "replace version 1"],
      [{ key: reservation, value: null }, "free the id"],
    ] as const
  ) await expect(broker.produce("_schemas", [harmful])).rejects.toThrow(reason);
  expect(await runWith({ isReal: true }, "produce", "_schemas", "--key", keyOf("a"), "-Z", "null", "null", "-b", broker.bootstrapServers))
    .toMatchObject(refusal("allow.loss.of=schemas"));
  expect(await broker.records("_schemas")).toEqual(before);

  await using admin = await Admin.connect({ bootstrapServers: broker.bootstrapServers });
  await admin.alterConfigs([{ resource: { type: "topic", name: "_schemas" }, changes: [ALLOW] }]);
  await broker.produce("_schemas", [tombstone]);
  expect(await rest("GET /subjects")).toEqual([]);
});

test("another registry can use _schemas as its store, and can delete its schemas in two steps", async () => {
  await using broker = await Broker.start({ storage: "memory" });
  await broker.createTopic("_schemas");
  const deleteSubject = { key: '{"keytype":"DELETE_SUBJECT","subject":"b","magic":0}', value: '{"subject":"b","version":1}' };
  const batches = [
    [{ key: '{"keytype":"NOOP","magic":0}', value: null }],
    [{ key: '{"keytype":"CONTEXT","tenant":"default","context":"x","magic":0}', value: "{}" }],
    [stored("a", 1, '"int"'), stored("b", 2, '"long"'), stored("c", 3, '"string"')],
    [stored("a", 1, '"int"', true)],
    [{ key: keyOf("a"), value: null }],
    [deleteSubject, { key: keyOf("b"), value: null }],
    [stored("c", 3, '"string"', true), { key: keyOf("c"), value: null }],
    [{ key: '{"keytype":"CONFIG","subject":"a","magic":0}', value: null }],
  ];
  for (const batch of batches) await broker.produce("_schemas", batch);
  expect(await broker.records("_schemas")).toHaveLength(batches.flat().length);
});
