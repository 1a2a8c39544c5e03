/** Checks and registrations through the HTTP admin API. */
import { expect, test } from "bun:test";
import { ask } from "../../support/admin/ask_node.ts";
import { basic, send } from "../../support/security/http_client.ts";
import { TestCluster } from "../../support/cluster.ts";
import { ID, NOTE, record, REGISTRY_ON, startRegistry } from "../../support/registry/support.ts";

const avro = (...fields: object[]) => ({ schemaType: "AVRO", ...record(fields) });

test("every node registers schemas, and refuses invalid and incompatible ones", async () => {
  await using cluster = await TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0", ...REGISTRY_ON } });
  for (const node of cluster.ids) {
    const register = async (body: object) => (await ask(cluster, node, "POST", `/subjects/a%2F${node}/versions`, body)).body;
    for (const _ of [1, 2]) expect(await register(avro(ID))).toEqual({ subject: `a/${node}`, version: 1, id: 1 });
    expect(await register(avro(ID, NOTE))).toMatchObject({ status: 409, detail: expect.stringContaining("note") });
    expect(await register({ schemaType: "JSON", schema: "{" })).toMatchObject({ status: 400 });
  }
}, 60_000);

test("a read-only node checks schemas but registers none, and a reference needs a permission", async () => {
  await using started = await startRegistry({
    admin: "127.0.0.1:0",
    users: { alice: "alice-secret" },
    acls: [{ principal: "User:alice", operation: "write", resourceType: "topic", resourceName: "tea" }],
    settings: { "admin.read.only": "true" },
  });
  const post = async (path: string, body: object) =>
    (await send(started.broker.adminAddress!.port, basic("alice"), `POST /v1/subjects/tea-value/${path}`, body)).body;
  const json = { schemaType: "JSON", schema: '{"type":"object"}' };
  expect(await post("compatibility", json)).toMatchObject({ isCompatible: true, isNewSubject: true });
  expect(await post("versions", json)).toMatchObject({ title: "Read-only" });
  expect(await post("compatibility", { ...json, references: [{ name: "a", subject: "secret", version: 1 }] })).toMatchObject({
    title: "Not authorized",
  });
});
