/** HTTP requests that concern other nodes than the one that receives them, on three real nodes in this process. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { TestCluster } from "../support/cluster.ts";
import { type Answer, ask } from "./ask_node.ts";

setDefaultTimeout(60_000);

/** Repeats a request while its status is 503, for example because a partition is still being opened. */
async function askWhenReady(...request: Parameters<typeof ask>): Promise<Answer> {
  for (;;) {
    const answer = await ask(...request);
    if (answer.status !== 503) return answer;
  }
}

/** Starts a cluster with the topic "tea". Node n has the only replica of partition n - 1. */
async function start(): Promise<TestCluster> {
  const cluster = await TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0", "offsets.topic.num.partitions": "1" } });
  await cluster.until(({ brokers }) => [...brokers.values()].filter(({ fenced }) => !fenced).length === 3);
  await askWhenReady(cluster, 1, "POST", "/topics", { topics: [{ name: "tea", replicas: [[1], [2], [3]] }] });
  await cluster.until(({ topics }) => topics.has("tea"));
  return cluster;
}

test("a node neither shows nor changes the settings of another broker", async () => {
  await using cluster = await start();
  const refusal = { status: 421, body: { detail: expect.stringContaining("node 3") } };
  expect(await ask(cluster, 1, "PATCH", "/brokers/3/configs", { set: { "metrics.topics.max": "7" } })).toMatchObject(refusal);
  expect(await ask(cluster, 1, "GET", "/brokers/3/configs")).toMatchObject(refusal);
  // After a change of its own, node 3 has applied all earlier changes.
  await askWhenReady(cluster, 3, "PATCH", "/brokers/3/configs", { set: { "metrics.group.lag.max": "8" } });
  const { body } = await ask(cluster, 3, "GET", "/brokers/3/configs?changed=true&prefix=metrics");
  expect(body.configs).toMatchObject([{ name: "metrics.group.lag.max" }]);
});

test("PUT of an existing topic compares the requested replicas", async () => {
  await using cluster = await start();
  expect((await ask(cluster, 1, "PUT", "/topics/tea", { replicas: [[1], [2], [3]] })).status).toBe(200);
  expect(await ask(cluster, 1, "PUT", "/topics/tea", { replicas: [[1], [2, 3, 1], [3, 1, 2]] })).toMatchObject({
    status: 409,
    body: { detail: 'Topic "tea" exists with replicas [2] of partition 1, not [2, 3, 1]' },
  });
});

const produce = (cluster: TestCluster, node: number, records: readonly object[]) =>
  askWhenReady(cluster, node, "POST", "/topics/tea/records", { records });
const resetTo = (cluster: TestCluster, node: number, to: object) =>
  askWhenReady(cluster, node, "POST", "/groups/new/offsets/reset", { to, topics: [{ topic: "tea" }] });

/** Writes n records to the partition of node n, and creates the group "new" at offset 0. Returns the coordinator. */
async function createGroup(cluster: TestCluster): Promise<number> {
  for (const id of cluster.ids) {
    await produce(cluster, id, Array.from({ length: id }, (_, at) => ({ partition: id - 1, value: "a", timestamp: 1_000 + at })));
  }
  const { status, body } = await resetTo(cluster, 1, { kind: "earliest" });
  const coordinator = status === 200 ? 1 : Number(/node (\d) does/.exec(body.detail)![1]);
  expect((await resetTo(cluster, coordinator, { kind: "earliest" })).status).toBe(200);
  return coordinator;
}

/** Kills a node, and waits until its partition of "tea" has no leader. */
async function kill(cluster: TestCluster, node: number): Promise<void> {
  cluster.kill(node);
  await cluster.until(({ topics }) => topics.get("tea")!.partitions[node - 1]!.leader === -1);
}

test("a reset of offsets asks the leaders of the partitions", async () => {
  await using cluster = await start();
  const coordinator = await createGroup(cluster);
  const after = async (to: object) => (await resetTo(cluster, coordinator, to)).body.offsets.map((row: { after: number }) => row.after);
  expect(await after({ kind: "latest" })).toEqual([1, 2, 3]);
  expect(await after({ kind: "shift", by: -2 })).toEqual([0, 0, 1]);
  expect(await after({ kind: "timestamp", timestamp: 1_002 })).toEqual([1, 2, 2]);
  for (const id of cluster.ids) await askWhenReady(cluster, id, "DELETE", `/topics/tea/partitions/${id - 1}/records?before=1`);
  expect(await after({ kind: "offset", offset: 0 })).toEqual([1, 1, 1]);

  await kill(cluster, coordinator % 3 + 1);
  expect((await ask(cluster, coordinator, "POST", "/groups/new/offsets/reset", { to: { kind: "latest" } })).status).toBe(503);
});

test("every node produces to the partitions of all leaders", async () => {
  await using cluster = await start();
  const records = [2, 0, 1, 2].map((partition) => ({ partition, value: "a" }));
  // Waits until all partitions and connections are open. A request for several partitions would return 207 instead of 503.
  for (const id of cluster.ids) for (const record of records.slice(1)) expect((await produce(cluster, id, [record])).status).toBe(200);
  const results = [[2, 3], [0, 3], [1, 3], [2, 4]].map(([partition, offset]) => ({ partition, offset, problem: null }));
  expect((await produce(cluster, 1, [...records, { partition: 3 }])).status).toBe(404);
  expect(await produce(cluster, 1, records)).toMatchObject({ status: 200, body: { results } });
  await askWhenReady(cluster, 1, "PATCH", "/topics/tea/configs", { set: { "max.message.bytes": "200" } });
  expect((await produce(cluster, 1, [{ partition: 1, value: "a".repeat(300) }])).status).toBe(413);

  await kill(cluster, 3);
  expect(await produce(cluster, 1, records.slice(0, 2))).toMatchObject({
    status: 207,
    body: { results: [{ offset: null, problem: { status: 503 } }, { offset: 4 }] },
  });
  for (let round = 0; round < 10; round++) {
    expect((await ask(cluster, 1, "POST", "/topics/tea/records", { records: [{ value: "no key" }] })).status).toBe(200);
  }
});

test.each(["fails", "loses the leadership"])(
  "the outcome of a forwarded record is unknown if the leader %s after the append",
  async (event) => {
    await using cluster = await start();
    await askWhenReady(cluster, 1, "PATCH", "/topics/tea/configs", { set: { "max.message.bytes": "200" } });
    expect((await produce(cluster, 1, [{ partition: 2, value: "a" }])).status).toBe(200);
    cluster.node(3).services.partitions.byName("tea", 2)!.whenAcknowledged = (_offset, _acks, _deadline, waiter, tag) =>
      queueMicrotask(() => event === "fails" ? cluster.kill(3) : waiter.acknowledged(tag, "NOT_LEADER_OR_FOLLOWER"));
    // The first record is rejected. Its status must not become the status of the whole request.
    const records = [{ partition: 0, value: "a".repeat(300) }, { partition: 2, value: "b" }];
    expect((await ask(cluster, 1, "POST", "/topics/tea/records", { records })).status).toBe(504);
  },
);

test.each([["the leader", 3], ["another node", 1]])("%s returns 404 if the topic is deleted during a produce request", async (_, node) => {
  await using cluster = await start();
  const records = [{ partition: 2, value: "a" }];
  expect((await produce(cluster, node, records)).status).toBe(200);
  const partition = cluster.node(3).services.partitions.byName("tea", 2)!;
  const whenAcknowledged = partition.whenAcknowledged.bind(partition);
  const appended = Promise.withResolvers<void>();
  partition.whenAcknowledged = (offset, ...rest) => {
    whenAcknowledged(offset + 1, ...rest); // Waits for a record that never arrives.
    appended.resolve();
  };
  const answer = ask(cluster, node, "POST", "/topics/tea/records", { records });
  await appended.promise;
  expect((await askWhenReady(cluster, 2, "DELETE", "/topics/tea")).status).toBe(200);
  expect(await answer).toMatchObject({
    status: 404,
    body: { detail: 'Cannot produce to "tea": the topic was deleted during the request' },
  });
});

test("a node returns 404 if the topic is deleted before the leader receives the records", async () => {
  await using cluster = await start();
  const records = [{ partition: 2, value: "a" }];
  expect((await produce(cluster, 1, records)).status).toBe(200);
  const requests = cluster.node(1).services.nodeRequests!;
  const send = requests.send.bind(requests);
  requests.send = async (...request) => {
    await askWhenReady(cluster, 3, "DELETE", "/topics/tea");
    return await send(...request);
  };
  expect(await ask(cluster, 1, "POST", "/topics/tea/records", { records })).toMatchObject({
    status: 404,
    body: { detail: expect.stringContaining("the topic was deleted") },
  });
});

test("the lag of a group includes the partitions of other nodes, and is unknown while a leader is silent", async () => {
  await using cluster = await start();
  const coordinator = await createGroup(cluster);
  const get = async (path: string) => (await ask(cluster, coordinator, "GET", path)).body;
  const scrape = async () => await (await fetch(`http://127.0.0.1:${cluster.node(coordinator).adminAddress!.port}/metrics`)).text();
  await askWhenReady(cluster, coordinator, "POST", "/groups/other/offsets/reset", {
    to: { kind: "offset", offset: 1 },
    topics: [{ topic: "tea" }],
  });
  expect((await get("/groups/new")).totalLag).toBe(6);
  expect((await get("/groups/new/offsets")).offsets).toMatchObject([1, 2, 3].map((lag) => ({ endOffset: lag, lag })));
  const complete = await scrape();
  expect(complete).toContain('barnabas_group_lag_records{group="new",topic="tea"} 6');
  expect(complete).toContain('barnabas_group_lag_records{group="other",topic="tea"} 3');

  cluster.isolate(cluster.ids.find((id) => id !== coordinator && id !== cluster.controllerId)!);
  const [incomplete, { totalLag }] = await Promise.all([scrape(), get("/groups/new")]);
  expect(totalLag).toBeNull();
  expect(incomplete).not.toContain("barnabas_group_lag_records{");
  expect(incomplete).toContain('barnabas_metrics_rows_omitted{family="group_lag"} 2');
});

test("every node shows the progress of all voters, and responds without the controller", async () => {
  await using cluster = await start();
  const { controllerId } = cluster;
  const follower = controllerId % 3 + 1;
  const { body } = await ask(cluster, follower, "GET", "/quorum");
  expect(body.voters.map(({ logEndOffset }: { logEndOffset: number }) => logEndOffset >= 0)).toEqual([true, true, true]);
  cluster.kill(controllerId);
  expect((await ask(cluster, follower, "GET", "/quorum")).status).toBe(200);
});

test("operations on a partition explain why they fail", async () => {
  await using cluster = await start();
  expect(await askWhenReady(cluster, 1, "DELETE", "/topics/tea/partitions/0/records?before=5")).toMatchObject({
    status: 400,
    body: { detail: 'Cannot delete the records of "tea-0" before offset 5: the partition has offsets from 0 to 0' },
  });
  await kill(cluster, 3);
  for (const [method, path] of [["GET", "records"], ["GET", "producers"], ["DELETE", "records?before=0"]] as const) {
    expect((await askWhenReady(cluster, 1, method, `/topics/tea/partitions/1/${path}`)).status).toBe(421);
    expect((await ask(cluster, 1, method, `/topics/tea/partitions/2/${path}`)).body).toMatchObject({
      status: 503,
      kafkaError: "LEADER_NOT_AVAILABLE",
    });
  }
});
