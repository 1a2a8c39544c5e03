import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { STANDARD_AUTHORIZER } from "../../../lib/config/mod.ts";
import { nextTurn } from "../../../lib/io/mod.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { RegistryError } from "../../../lib/registry/state/mod.ts";
import { Admin } from "../../../mod.ts";
import { TestClient } from "../../support/node/client.ts";
import { peerAddressOf } from "../../support/cluster.ts";
import { batchOf, CHECKS_VALUES, createOn, numbered, restOf, send, startNodes, withId } from "../../support/registry/nodes.ts";

setDefaultTimeout(60_000);

test("simultaneous registrations through all nodes get different ids, which every node knows at once", async () => {
  await using cluster = await startNodes();
  const ids = await Promise.all([1, 2, 3, 4, 5, 6].map(async (number) => {
    const { id } = await restOf(cluster, 1 + number % 3)("POST /subjects/a/versions", numbered(number));
    for (const node of cluster.ids) expect(await restOf(cluster, node)(`GET /schemas/ids/${id}`)).toMatchObject(numbered(number));
    return id;
  }));
  expect(ids.sort()).toEqual([1, 2, 3, 4, 5, 6]);
});

test("a forwarded change has the permissions of its caller, who needs none for _schemas", async () => {
  await using cluster = await startNodes({
    settings: { "authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:ANONYMOUS", "cluster.secret": "x".repeat(32) },
    // The leader has no listener for the registry.
    settingsOf: (id) => ({ "schema.registry.enable": String(id !== 1) }),
  });
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.setPassword("shop", "secret");
  await admin.createAcls([{ principal: "User:shop", operation: "write", resourceType: "topic", resourceName: "orders" }]);
  await createOn(cluster, "_schemas", [1, 2]);
  const shop = restOf(cluster, 3, { authorization: `Basic ${btoa("shop:secret")}` });
  expect(await shop("POST /subjects/orders-value/versions", numbered(1))).toMatchObject({ id: 1 });
  expect(await shop("GET /schemas/ids/1")).toMatchObject(numbered(1));
  expect(await shop("POST /subjects/other/versions", numbered(1))).toMatchObject({ error_code: 40301 });
  expect(await shop("DELETE /subjects/orders-value")).toMatchObject({ error_code: 40301 });
});

test("changes wait for the next leader of _schemas", async () => {
  await using cluster = await startNodes();
  await createOn(cluster, "_schemas", [1, 2, 3]);
  const rest = restOf(cluster, 3);
  await rest("POST /subjects/a/versions", numbered(1));
  cluster.kill(1);
  // A deletion is not repeated if it may have reached the old leader.
  const { nodeRequests, io } = cluster.node(3).services;
  while (nodeRequests!.canReach(nodeId(1))) await nextTurn(io);
  expect(await Promise.all([rest("DELETE /subjects/a"), rest("POST /subjects/b/versions", numbered(2))])).toMatchObject([[1], { id: 2 }]);
  await cluster.start(1);
  expect(await restOf(cluster, 1)("GET /subjects")).toEqual(["b"]);
});

test("without a leader of _schemas, known ids can be read and produced, and producers retry unknown ones", async () => {
  await using cluster = await startNodes();
  await createOn(cluster, "_schemas", [1]);
  await createOn(cluster, "orders", [2], CHECKS_VALUES);
  await restOf(cluster, 1)("POST /subjects/orders-value/versions", numbered(1));
  await restOf(cluster, 2)("GET /schemas/ids/1");
  await restOf(cluster, 1)("POST /subjects/orders-value/versions", numbered(2));
  cluster.kill(1);
  await cluster.until(({ brokers }) => brokers.get(nodeId(1))!.fenced);
  const { schemas } = cluster.node(2).services;
  schemas.expire();
  expect(await restOf(cluster, 2)("GET /schemas/ids/1")).toMatchObject(numbered(1));
  schemas.expire();
  using client = await TestClient.connect({ address: cluster.address(2) });
  expect((await send(client, batchOf([{ value: withId(1) }]))).error).toBe("NONE");
  const sendNth = async (baseSequence: number, id: number) =>
    (await send(client, batchOf([{ value: withId(id) }], { producerId: 7, producerEpoch: 0, baseSequence }))).error;
  expect(await sendNth(0, 2)).toBe("NOT_ENOUGH_REPLICAS");
  expect(await sendNth(1, 1)).not.toBe("NONE");
  await cluster.start(1);
  await restOf(cluster, 2)("GET /subjects");
  expect([await sendNth(0, 2), await sendNth(1, 1)]).toEqual(["NONE", "NONE"]);
});

test("_schemas gains replicas as nodes join", async () => {
  await using cluster = await startNodes({ nodes: 1, settingsOf: (id) => ({ "peer.listener": peerAddressOf(id) }) });
  await restOf(cluster, 1)("POST /subjects/a/versions", numbered(1));
  await Promise.all([cluster.join(), cluster.join()]);
  await cluster.until(({ topics }) => topics.get("_schemas")?.partitions[0]?.isr.length === 3);
  expect(await restOf(cluster, 3)("POST /subjects/a/versions", numbered(2))).toMatchObject({ id: 2, version: 2 });
});

test("an outdated node does not return the default context's schema for a subject that it knows in another context", async () => {
  await using cluster = await startNodes({ nodes: 1 });
  const rest = restOf(cluster, 1);
  for (const [at, subject] of ["other", "other", ":.x:t", ":.x:t"].entries()) {
    await rest(`POST /subjects/${subject}/versions`, numbered(at));
  }
  // The node has not read the last registration yet.
  spyOn(cluster.node(1).services.schemas, "current").mockRejectedValueOnce(new RegistryError("unavailable", "No leader"));
  expect(await rest("GET /schemas/ids/2?subject=t")).toMatchObject(numbered(3));
});

test("a node asks the controller before it answers that the registry is empty", async () => {
  await using cluster = await startNodes({ nodes: 1 });
  const { controller, schemas, io } = cluster.node(1).services;
  spyOn(controller, "current").mockResolvedValueOnce(true);
  spyOn(controller, "catchUp").mockRejectedValueOnce(new Error("No controller"));
  await expect(schemas.current(io.deadlines.in("test", 30_000))).rejects.toThrow("no contact with a controller");
});
