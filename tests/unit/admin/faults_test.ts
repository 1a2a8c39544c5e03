/** Faults over HTTP, in a cluster whose nodes share nothing but the network. */
import { expect, test } from "bun:test";
import { openCluster } from "../../../lib/client/mod.ts";
import { createRealIo } from "../../../lib/io/real/mod.ts";
import { errorName, FindCoordinator } from "../../../lib/protocol/mod.ts";
import { Broker, Producer } from "../../../mod.ts";
import { TestCluster } from "../../support/cluster.ts";

// deno-lint-ignore no-explicit-any -- the tests check the bodies
type Body = any;

const ON = { "admin.faults.enable": "true", "admin.listener": "127.0.0.1:0" };

test("the nodes share the count of a fault, and each node answers for it", async () => {
  const topics = [{ name: "orders", partitions: 3, configs: new Map() }];
  await using cluster = await TestCluster.start({ settings: { ...ON, "forwarding.listeners": "PLAINTEXT" }, topics });
  await cluster.until(({ brokers }) => [...brokers.values()].filter(({ fenced }) => !fenced).length === 3);
  const ask = async (node: number, method: string, path: string, body?: object) => {
    const url = `http://127.0.0.1:${cluster.node(node).adminAddress!.port}/v1${path}`;
    const response = await fetch(url, {
      method,
      ...body && { body: JSON.stringify(body), headers: { "content-type": "application/json" } },
    });
    return { status: response.status, ...await response.json() as Body };
  };
  const io = createRealIo({ onFatal() {} });
  const find = async (bootstrapServers: string) => {
    await using client = openCluster(io, { bootstrapServers });
    const deadline = io.deadlines.in("test", 10_000);
    const { coordinators } = await client.call("any", FindCoordinator, { keyType: 0, coordinatorKeys: ["g"] }, { deadline });
    return errorName(coordinators[0]!.errorCode) === "POLICY_VIOLATION";
  };

  const fault = await ask(1, "POST", "/faults", { api: "FindCoordinator", groupId: "g", error: "POLICY_VIOLATION", count: 2 });
  expect(fault).toMatchObject({ status: 201, hitCount: 0, missingNodes: [] });
  expect((await Promise.all(cluster.bootstrapServers.map(find))).sort()).toEqual([false, true, true]);
  expect(await ask(2, "GET", `/faults/${fault.id}/wait`)).toMatchObject({ status: 200, hitCount: 2 });
  expect((await ask(3, "GET", "/faults")).faults).toMatchObject([{ id: fault.id, hitCount: 2 }]);

  // Node 3 forwards two of these records, and all three are replicated. The fault of node 1 sees none of that.
  const unseen = await ask(2, "POST", "/faults", { node: 1, topic: "orders", close: "before", count: "always" });
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers[2]! });
  await producer.sendAll([0, 1, 2].map((partition) => ({ topic: "orders", partition, value: "x" })));
  const late = await ask(1, "GET", `/faults/${unseen.id}/wait?waitMs=0`);
  expect(late).toMatchObject({ status: 504, detail: expect.stringMatching(/affected 0 of 1 .*Produce for orders.* at node 3/) });

  expect(await ask(3, "DELETE", `/faults/${unseen.id}`)).toEqual({ status: 200, missingNodes: [] });
  expect((await ask(1, "GET", `/faults/${unseen.id}/wait`)).status).toBe(404);
  await ask(2, "DELETE", "/faults");
  expect((await ask(1, "GET", "/faults")).faults).toEqual([]);
  expect((await ask(1, "POST", "/faults", { api: "Prodce", delayMs: 1 })).detail).toContain('did you mean "Produce"?');
  expect((await ask(1, "GET", "/openapi.json")).paths["/v1/faults"].post.operationId).toBe("addFault");
}, 30_000);

test("without the setting, the HTTP API has no faults", async () => {
  await using broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0" });
  const response = await fetch(`http://127.0.0.1:${broker.adminAddress!.port}/v1/faults`, { method: "POST" });
  expect([response.status, (await response.json() as Body).detail]).toEqual([404, expect.stringContaining("--faults")]);
});

test("the setting is refused together with security", async () => {
  for (const security of [{ tls: true }, { users: { shop: "secret" } }, { acls: [] }]) {
    await expect(Broker.start({ storage: "memory", settings: ON, ...security })).rejects.toThrow("Cannot use --faults");
  }
});
