/** Contexts and aliases: which subject a request means. */
import { expect, test } from "bun:test";
import { withSchemaId } from "../../../lib/formats/mod.ts";
import { cli } from "../../support/transfer/support.ts";
import { ID, NOTE, record, restClient, startRegistry } from "../../support/registry/support.ts";

async function startWithImport() {
  const started = await startRegistry({ admin: "127.0.0.1:0" });
  await started.rest("POST /subjects/other-value/versions", record([NOTE]));
  await started.rest("PUT /mode/:.x:", { mode: "IMPORT" });
  await started.rest("POST /subjects/:.x:t-value/versions", { ...record([ID]), id: 1 });
  return started;
}

test("a name without a context finds an imported subject, and its id wins over that of the default context", async () => {
  await using started = await startWithImport();
  const { rest } = started;
  const imported = { subject: ":.x:t-value", ...record([ID]) };
  for (const path of ["/schemas/ids/1?subject=t-value", "/schemas/ids/1?subject=:.x", "/subjects/t-value/versions/latest"]) {
    expect(await rest(`GET ${path}`)).toMatchObject(imported);
  }
  expect(await rest("POST /subjects/t-value", record([ID]))).toMatchObject(imported);
  expect(await rest("GET /schemas/ids/1/subjects?subject=t-value")).toEqual([":.x:t-value"]);
  for (const query of ["", "?subject=other-value", "?subject=unknown"]) {
    expect(await rest(`GET /schemas/ids/1${query}`)).toMatchObject(record([NOTE]));
  }
  expect(await rest("GET /subjects/:.y:t-value/versions/1")).toMatchObject({ error_code: 40401 });
  expect(await rest("DELETE /subjects/t-value")).toMatchObject({ error_code: 40401 });
});

test("records are decoded with the imported schema of their topic", async () => {
  await using started = await startWithImport();
  const { broker } = started;
  await broker.produce("t", [{ value: withSchemaId(1, Uint8Array.of(14)) }]);
  expect((await cli(broker, "consume", "t", "--decode", "--count", "1")).out).toContain('{"id":7}');
  const page = await (await fetch(`http://127.0.0.1:${broker.adminAddress!.port}/v1/topics/t/partitions/0/records?offset=0`)).text();
  expect(page).toContain(JSON.stringify('{"id":7}'));
});

test("a client can have a context as its base URL", async () => {
  await using started = await startWithImport();
  const { rest, broker } = started;
  const inContext = restClient(`${broker.schemaRegistryUrl}/contexts/.y`);
  expect(await inContext("POST /subjects/a/versions", record([]))).toMatchObject({ id: 1 });
  await inContext("PUT /config", { compatibility: "FORWARD" });
  expect([await inContext("GET /subjects"), await inContext("GET /schemas/ids/1/subjects")]).toEqual([[":.y:a"], [":.y:a"]]);
  expect(await inContext("GET /schemas")).toMatchObject([record([])]);
  expect(await inContext("POST /compatibility/subjects/a/versions/1", record([ID]))).toEqual({ is_compatible: true });
  expect(await rest("GET /config/:.y:")).toEqual({ compatibilityLevel: "FORWARD" });
  expect(await rest("GET /contexts/y/subjects/:.x:t-value/versions")).toEqual([1]);
  expect([await rest("GET /contexts/:.:/subjects"), await rest("GET /schemas")]).toMatchObject([["other-value"], [record([NOTE])]]);
  expect(await rest("GET /contexts?contextPrefix=.y")).toEqual([".y"]);
  expect(await rest("DELETE /contexts/.y")).toMatchObject({ error_code: 42211 });
  for (const query of ["", "?permanent=true"]) await inContext(`DELETE /subjects/a${query}`);
  expect((await fetch(`${broker.schemaRegistryUrl}/contexts/.y`, { method: "DELETE" })).status).toBe(204);
  expect(await rest("GET /contexts")).toEqual([".", ".x"]);
});

test("other contexts inherit from the global context, and not from the default one", async () => {
  await using started = await startRegistry();
  const { rest } = started;
  await rest("PUT /config/:.__GLOBAL:", { compatibility: "FULL" });
  await rest("PUT /config", { compatibility: "NONE" });
  await rest("PUT /mode", { mode: "READONLY" });
  const settings = async (name: string) => ({
    ...await rest(`GET /config/${name}?defaultToGlobal=true`),
    ...await rest(`GET /mode/${name}?defaultToGlobal=true`),
  });
  expect(await settings("a")).toEqual({ compatibilityLevel: "NONE", mode: "READONLY" });
  expect(await settings(":.x:a")).toEqual({ compatibilityLevel: "FULL", mode: "READWRITE" });
  expect(await rest("POST /subjects/:.__GLOBAL:a/versions", record([]))).toMatchObject({ error_code: 42208 });
  await rest("PUT /mode", { mode: "READONLY_OVERRIDE" });
  expect(await rest("POST /subjects/:.x:a/versions", record([]))).toMatchObject({ error_code: 42205 });
});

test("a recursive deletion of a mode includes the subjects of its context", async () => {
  await using started = await startRegistry();
  const { rest } = started;
  const names = ["a", ":.x:a", ":.y:a"];
  const modes = () => Promise.all(names.map(async (name) => (await rest(`GET /mode/${name}`)).mode));
  for (const name of names) await rest(`PUT /mode/${name}`, { mode: "READONLY" });
  await rest("DELETE /mode");
  await rest("DELETE /mode/:.x:?recursive=true");
  expect(await modes()).toEqual(["READONLY", undefined, "READONLY"]);
  await rest("DELETE /mode?recursive=true");
  expect(await modes()).toEqual([undefined, undefined, undefined]);
});

test("an alias stands for its target, also in the check of produced records", async () => {
  await using started = await startWithImport();
  const { rest, broker } = started;
  await rest("PUT /config/old", { alias: "new" });
  await rest("POST /subjects/old/versions", record([]));
  expect(await rest("GET /subjects/old/versions/1")).toMatchObject({ subject: "new" });
  expect(await rest("GET /schemas?aliases=true&subjectPrefix=old")).toMatchObject([{ subject: "new", aliases: ["old"] }]);
  expect(await rest("DELETE /subjects/old")).toEqual([1]);
  expect(await rest("PUT /config", { alias: "new" })).toMatchObject({ error_code: 42203 });
  await broker.createTopic("t", { configs: { "confluent.value.schema.validation": "true" } });
  const produce = () => broker.produce("t", [{ value: withSchemaId(1, Uint8Array.of(0)) }]);
  await expect(produce()).rejects.toThrow("t-value");
  await rest("PUT /config/t-value", { alias: ":.x:t-value" });
  await produce();
});

test("an alias gives no access to its target, and an id reveals no hidden subject", async () => {
  const operations = ["write", "delete", "alter-configs"] as const;
  await using started = await startRegistry({
    users: { root: "secret", shop: "secret" },
    settings: { "super.users": "User:root" },
    acls: operations.map((operation) => ({ principal: "User:shop", operation, resourceType: "topic", resourceName: "orders" })),
  });
  const as = (user: string) => restClient(started.broker.schemaRegistryUrl!, { authorization: `Basic ${btoa(`${user}:secret`)}` });
  const [root, shop] = [as("root"), as("shop")];
  await root("POST /subjects/hidden/versions", record([ID]));
  expect(await shop("PUT /config/orders-value", { alias: "hidden" })).toMatchObject({ error_code: 40301 });
  await root("PUT /config/orders-value", { alias: "hidden" });
  const paths = [
    "GET /versions",
    "GET /versions/1",
    "GET /versions/1/referencedby",
    "GET /metadata",
    "POST ",
    "POST /versions",
    "DELETE ",
    "DELETE /versions/1",
  ];
  for (
    const request of [
      ...paths.map((path) => path.replace(" ", " /subjects/orders-value")),
      "POST /compatibility/subjects/orders-value/versions",
    ]
  ) {
    expect([request, await shop(request, request.startsWith("POST") ? record([ID]) : undefined)]).toMatchObject([request, {
      error_code: 40301,
    }]);
  }
  expect(await shop("GET /schemas?aliases=true")).toEqual([]);
  await root("PUT /config/other", { alias: "hidden" });
  await root("POST /subjects/:.hidden:imported/versions", record([ID]));
  for (const name of ["other", "imported"]) expect((await shop(`GET /subjects/${name}/versions/1`)).message).not.toContain("hidden");
  await shop("POST /subjects/orders-key/versions", record([ID]));
  expect(await shop("GET /schemas/ids/1?subject=hidden")).toMatchObject({ subject: "orders-key" });
});

test("the CLI decodes a record that has a GUID with the references in the context of its schema", async () => {
  await using started = await startRegistry();
  const { rest, broker } = started;
  await rest("POST /subjects/item/versions", record([{ name: "wrong", type: "long" }], "Item"));
  await rest("POST /subjects/:.x:item/versions", record([ID], "Item"));
  const references = [{ name: "Item", subject: "item", version: 1 }];
  const { guid } = await rest("POST /subjects/:.x:t-value/versions", { ...record([{ name: "item", type: "Item" }]), references });
  await broker.produce("t", [{ value: Buffer.from(`01${guid.replaceAll("-", "")}0e`, "hex") }]);
  expect((await cli(broker, "consume", "t", "--decode", "--count", "1")).out).toContain('{"item":{"id":7}}');
});

test("the CLI deletes nothing through an alias, and keeps the alias when it removes a level", async () => {
  await using started = await startRegistry();
  const { rest, broker } = started;
  await rest("POST /subjects/new/versions", record([ID]));
  await rest("PUT /config/old", { alias: "new", compatibility: "FULL" });
  expect((await cli(broker, "schema", "delete", "old", "--permanent", "--yes")).error).toContain('schemas of "new"');
  expect(await rest("GET /subjects/new/versions")).toEqual([1]);
  await cli(broker, "schema", "config", "old", "--compatibility", "DEFAULT");
  expect(await rest("GET /config/old")).toEqual({ alias: "new", compatibilityLevel: "BACKWARD" });
  expect((await cli(broker, "schema", "show", "old")).error).toContain('version 1 of "new"');
});

test("the subjects of a topic have the versions with which its records are encoded", async () => {
  await using started = await startWithImport();
  const { rest, broker } = started;
  await rest("POST /subjects/key/versions", record([]));
  await rest("PUT /config/t-key", { alias: "key" });
  expect(await (await fetch(`http://127.0.0.1:${broker.adminAddress!.port}/v1/subjects?topic=t`)).json()).toMatchObject({
    subjects: [{ subject: "t-key", latest: { id: 2 } }, { subject: "t-value", latest: { id: 1 } }],
  });
});
