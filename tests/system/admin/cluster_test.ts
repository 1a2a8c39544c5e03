/** The HTTP API of a cluster with a failed node, on three real nodes in this process. */
import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { InvariantBroken } from "../../../lib/base/mod.ts";
import { Admin, Consumer, Producer } from "../../../mod.ts";
import { TestCluster } from "../../support/cluster.ts";

setDefaultTimeout(60_000);

test("the HTTP API shows partitions with missing replicas, and elects leaders", async () => {
  await using cluster = await TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0" } });
  const base = `http://127.0.0.1:${cluster.node(1).adminAddress!.port}/v1`;
  // deno-lint-ignore no-explicit-any -- each path has another shape
  const get = async (path: string): Promise<any> => await (await fetch(base + path)).json();
  const send = async (method: string, path: string, body: unknown) => {
    const reply = await fetch(base + path, { method, headers: { "content-type": "application/json" }, body: JSON.stringify(body) });
    return { status: reply.status, body: await reply.json() };
  };

  await send("POST", "/topics", { topics: [{ name: "orders", replicas: [[3, 1, 2]] }, { name: "single", replicas: [[3]] }] });
  expect(await get("/under-replicated-partitions")).toEqual({ partitions: [], nextCursor: null });
  expect(await send("POST", "/elections", {})).toEqual({ status: 200, body: { results: [] } });

  cluster.kill(3);
  await cluster.until(({ brokers }) => [...brokers.values()].some(({ id, fenced }) => id === 3 && fenced));
  expect((await get("/under-replicated-partitions")).partitions).toMatchObject([
    { topic: "orders", leader: 1, inSyncReplicas: [1, 2], eligibleReplicas: [], offlineReplicas: [3] },
    { topic: "single", leader: null, inSyncReplicas: [], eligibleReplicas: [3], offlineReplicas: [3] },
  ]);
  expect(await get("/brokers/3")).toMatchObject({ fenced: true, leaderCount: 0, inSyncCount: 0, replicaCount: 2 });
  const impossible = await send("POST", "/elections", { partitions: [{ topic: "single", partition: 0 }], loseRecords: true });
  expect(impossible).toMatchObject({ status: 503, body: { kafkaError: "ELIGIBLE_LEADERS_NOT_AVAILABLE" } });

  await cluster.start(3);
  await cluster.until(({ topics }) => topics.get("orders")!.partitions[0]!.isr.length === 3);
  const both = await send("POST", "/elections", { partitions: [{ topic: "orders", partition: 0 }, { topic: "single", partition: 0 }] });
  expect(both).toMatchObject({
    status: 207,
    body: { results: [{ topic: "orders" }, { topic: "single", leader: null, problem: { status: 409 } }] },
  });
  // The cluster may have held the election by itself.
  await cluster.until(({ topics }) => topics.get("orders")!.partitions[0]!.leader === 3);
});

test("all nodes show the same group", async () => {
  await using cluster = await TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0" } });
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.createTopics([{ name: "orders" }]);
  await using consumer = await Consumer.connect({ bootstrapServers: cluster.bootstrapServers, groupId: "billing" });
  await consumer.commit([{ topic: "orders", partition: 0, offset: 0 }]);
  await cluster.until(({ topics }) => topics.has("__consumer_offsets"));

  const replies = await Promise.all(cluster.ids.map(async (id) => {
    const reply = await fetch(`http://127.0.0.1:${cluster.node(id).adminAddress!.port}/v1/groups/billing`);
    return { id, status: reply.status, body: await reply.json() as object };
  }));
  expect(replies).toMatchObject(cluster.ids.map(() => ({ status: 200, body: replies[0]!.body })));
  expect(replies[0]!.body).toMatchObject({ groupId: "billing", totalLag: 0 });
});

test("the metrics show failed nodes, elections and changes of the in-sync replicas", async () => {
  await using cluster = await TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0" } });
  /** Returns the values of a metric on all running nodes. */
  const valuesOf = async (metric: string, ids = cluster.ids): Promise<readonly (readonly string[])[]> =>
    await Promise.all(ids.map(async (id) => {
      const text = await (await fetch(`http://127.0.0.1:${cluster.node(id).adminAddress!.port}/metrics`)).text();
      return text.split("\n").filter((line) => line.startsWith(`barnabas_${metric}`)).map((line) =>
        line.replace(`barnabas_${metric}`, "").trim()
      );
    }));
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [3, 1, 2]], [1, [1, 2, 3]]]) }]);
  await producer.send({ topic: "orders", partition: 1, value: "a" });

  expect(await valuesOf("partitions_led")).toEqual([["1"], ["0"], ["1"]]);
  expect(await valuesOf("partitions_under_replicated")).toEqual([["0"], ["0"], ["0"]]);
  expect((await valuesOf("replication_lag_records", [1])).flat()).toHaveLength(2);
  const broker = await fetch(`http://127.0.0.1:${cluster.node(1).adminAddress!.port}/v1/brokers/2`);
  expect(await broker.json()).toMatchObject({ fenced: false, lagRecords: expect.any(Number), lagBytes: expect.any(Number) });
  expect((await valuesOf("raft_follower_lag_entries")).map((rows) => rows.length).sort()).toEqual([0, 0, 2]);

  cluster.kill(3);
  await cluster.until(({ topics }) => topics.get("orders")!.partitions.every(({ isr }) => isr.length === 2));
  const running = [1, 2];
  expect(await valuesOf("brokers", running)).toEqual(running.map(() => ['{state="active"} 2', '{state="fenced"} 1']));
  expect(await valuesOf("partitions_under_replicated", running)).toEqual([["2"], ["0"]]);
  expect(await valuesOf("partitions_under_min_isr", running)).toEqual([["0"], ["0"]]);
  expect(await valuesOf("partition_leader_elections_total", running)).toEqual([["2"], ["0"]]);
  expect(await valuesOf("isr_changes_total", running)).toEqual([['{change="expand"} 0', '{change="shrink"} 2'], [
    '{change="expand"} 0',
    '{change="shrink"} 0',
  ]]);
});

test("a broken invariant stops the node, also in a scrape and after the timeout of a request", async () => {
  await using cluster = await TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0" } });
  const { adminAddress, services: { io, storage, groups } } = cluster.node(1);
  const statusOf = async (path: string) => (await fetch(`http://127.0.0.1:${adminAddress!.port}${path}`)).status;
  const fatal = spyOn(io, "fatal").mockImplementation(() => {});

  // A sample would take the result that is meant for the request.
  cluster.node(1).history.stop();
  const usage = Promise.withResolvers<never>();
  spyOn(storage, "usage").mockReturnValueOnce(usage.promise);
  expect(await statusOf("/v1/log-dirs?timeoutMs=1")).toBe(504);
  usage.reject(new InvariantBroken("late"));

  groups.stats = () => {
    throw new InvariantBroken("scrape");
  };
  expect(await statusOf("/metrics")).toBe(500);
  expect(fatal.mock.calls).toEqual([[70, expect.stringContaining("late")], [70, expect.stringContaining("scrape")]]);
});
