/** HTTP requests that concern other nodes than the one that receives them, on three real nodes in this process. */
import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import type { RequestContext } from "../../../lib/broker/handler.ts";
import { HANDLERS, LATEST, leaderOffsets } from "../../../lib/broker/mod.ts";
import { Admin } from "../../../mod.ts";
import { TestCluster } from "../../support/cluster.ts";
import { type Answer, ask } from "../../support/admin/ask_node.ts";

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

test("a node shows and changes the settings of another broker", async () => {
  await using cluster = await start();
  const changed = { status: 200, body: { configs: [{ name: "metrics.topics.max", value: "7" }] } };
  expect(await askWhenReady(cluster, 1, "PATCH", "/brokers/3/configs", { set: { "metrics.topics.max": "7" } })).toMatchObject(changed);
  expect(await askWhenReady(cluster, 2, "GET", "/brokers/3/configs?changed=true&prefix=metrics")).toMatchObject(changed);
  expect((await ask(cluster, 1, "GET", "/brokers/1/configs?changed=true&prefix=metrics")).body.configs).toEqual([]);
  expect((await ask(cluster, 1, "GET", "/brokers/3/configs?prefix=node.id")).body.configs).toMatchObject([{ value: "3" }]);
  await kill(cluster, 3);
  expect(await ask(cluster, 1, "GET", "/brokers/3/configs")).toMatchObject({
    status: 503,
    body: { detail: expect.stringContaining("node 3") },
  });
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
  askWhenReady(cluster, node, "POST", "/groups/new/offsets/reset?confirm=true", { to, topics: [{ topic: "tea" }] });

/** Writes n records to the partition of node n, and creates the group "new" at offset 0. Returns the coordinator. */
async function createGroup(cluster: TestCluster): Promise<number> {
  for (const id of cluster.ids) {
    await produce(cluster, id, Array.from({ length: id }, (_, at) => ({ partition: id - 1, value: "a", timestamp: 1_000 + at })));
  }
  expect((await resetTo(cluster, 1, { kind: "earliest" })).status).toBe(200);
  return (await askWhenReady(cluster, 1, "GET", "/groups/new")).body.coordinator;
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
  for (const id of cluster.ids) await askWhenReady(cluster, id, "DELETE", `/topics/tea/partitions/${id - 1}/records?before=1&confirm=true`);
  expect(await after({ kind: "offset", offset: 0 })).toEqual([1, 1, 1]);

  await kill(cluster, coordinator % 3 + 1);
  expect((await ask(cluster, coordinator, "POST", "/groups/new/offsets/reset?confirm=true", { to: { kind: "latest" } })).status).toBe(503);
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
  expect((await askWhenReady(cluster, 2, "DELETE", "/topics/tea?confirm=true")).status).toBe(200);
  expect(await answer).toMatchObject({
    status: 404,
    body: { detail: 'Cannot produce to "tea": the topic was deleted during the request' },
  });
});

test("a node returns 404 if the topic is deleted before the leader receives the records", async () => {
  await using cluster = await start();
  const records = [{ partition: 2, value: "a" }];
  expect((await produce(cluster, 1, records)).status).toBe(200);
  const { services } = cluster.node(1);
  const { execute } = services;
  const executeLate: typeof execute = async (...request) => {
    await askWhenReady(cluster, 3, "DELETE", "/topics/tea?confirm=true");
    return await execute(...request);
  };
  Object.assign(services, { execute: executeLate });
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
  await askWhenReady(cluster, coordinator, "POST", "/groups/other/offsets/reset?confirm=true", {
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
  expect(await askWhenReady(cluster, 1, "DELETE", "/topics/tea/partitions/0/records?before=5&confirm=true")).toMatchObject({
    status: 400,
    body: { detail: 'Cannot delete the records of "tea-0" before offset 5: the partition has offsets from 0 to 0' },
  });
  await kill(cluster, 3);
  for (const [method, path] of [["GET", "records"], ["GET", "producers"], ["DELETE", "records?before=0"]] as const) {
    expect((await askWhenReady(cluster, 1, method, `/topics/tea/partitions/1/${path}`)).status).toBe(200);
    expect((await ask(cluster, 1, method, `/topics/tea/partitions/2/${path}`)).body).toMatchObject({
      status: 503,
      kafkaError: "LEADER_NOT_AVAILABLE",
    });
  }
});

test("every node reads and deletes the records of another leader", async () => {
  await using cluster = await start();
  await produce(cluster, 1, ["a", "b"].map((value) => ({ partition: 2, value })));
  const path = "/topics/tea/partitions/2/records";
  expect((await askWhenReady(cluster, 2, "DELETE", `${path}?before=1&confirm=true`)).body.startOffset).toBe(1);
  for (const id of cluster.ids) {
    expect((await askWhenReady(cluster, id, "GET", path)).body.records).toMatchObject([{ offset: 1, value: { data: "b" } }]);
    expect((await ask(cluster, id, "GET", `${path}?offset=0`)).body).toMatchObject({ status: 400, errors: [{ accepted: "1 to 2" }] });
  }
});

test("every node lists, shows and changes the groups and transactions of all coordinators", async () => {
  await using cluster = await start();
  const other = await createGroup(cluster) % 3 + 1;
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  const transactions = ["a", "b", "c", "d"].map((transactionalId) => ({ transactionalId, state: "Empty" }));
  await admin.fenceProducers(transactions.map(({ transactionalId }) => transactionalId));
  for (const id of cluster.ids) {
    const get = async (path: string) => (await askWhenReady(cluster, id, "GET", path)).body;
    expect((await get("/groups")).groups).toEqual([{ groupId: "new", state: "Empty", protocolType: "" }]);
    expect((await get("/groups?state=Stable")).groups).toEqual([]);
    expect((await get("/groups/new/offsets")).offsets).toMatchObject([1, 2, 3].map((lag) => ({ lag })));
    const first = await get("/transactions?limit=3");
    expect([...first.transactions, ...(await get(`/transactions?cursor=${first.nextCursor}`)).transactions]).toMatchObject(transactions);
    expect(await get("/transactions/a")).toEqual({ ...first.transactions[0], partitions: [] });
    expect((await askWhenReady(cluster, id, "POST", "/transactions/a/abort?confirm=true")).body.result).toBe("no open transaction");
  }
  expect((await ask(cluster, other, "DELETE", "/groups/new/offsets?topic=tea&partition=0&confirm=true")).body.partitions).toEqual([0]);
  expect((await ask(cluster, other, "DELETE", "/groups/new?confirm=true")).status).toBe(200);
  expect((await ask(cluster, other, "GET", "/groups/new")).status).toBe(404);
});

test("the outcome of a forwarded change is unknown if the other node fails meanwhile", async () => {
  await using cluster = await start();
  await produce(cluster, 1, [{ partition: 2, value: "a" }]);
  cluster.node(3).services.partitions.byName("tea", 2)!.advanceLogStart = () => new Promise(() => queueMicrotask(() => cluster.kill(3)));
  expect((await ask(cluster, 1, "DELETE", "/topics/tea/partitions/2/records?before=1&confirm=true")).status).toBe(504);
});

test.each(
  [
    ["Produce", "POST", "/topics/tea/records", { records: [{ partition: 2, value: "b" }] }],
    ["Fetch", "GET", "/topics/tea/partitions/2/records", undefined],
    ["ListOffsets", "POST", "/groups/new/offsets/reset", { to: { kind: "latest" }, dryRun: true }],
    ["OffsetCommit", "POST", "/groups/new/offsets/reset?confirm=true", { to: { kind: "latest" } }],
  ] as const,
)("the %s handler gets the caller and the deadline of an HTTP request to any node", async (api, method, path, body) => {
  await using cluster = await start();
  await createGroup(cluster);
  // The samples of the lag use the same handlers.
  for (const id of cluster.ids) cluster.node(id).history.stop();
  using handle = spyOn(HANDLERS.find((handler) => handler.api.name === api)!, "handle");
  for (const id of cluster.ids) {
    handle.mockClear();
    expect((await askWhenReady(cluster, id, method, `${path}${path.includes("?") ? "&" : "?"}timeoutMs=20000`, body)).status).toBe(200);
    expect(handle).toHaveBeenCalled();
    for (const [, { connection, deadline, services }] of handle.mock.calls as [unknown, RequestContext][]) {
      expect(connection).toMatchObject({ principal: "User:ANONYMOUS", groups: "", remote: { host: "127.0.0.1" } });
      expect(deadline.at - services.io.clock.mono()).toBeLessThanOrEqual(20_000);
    }
  }
});

test("concurrent requests keep their principals when they are forwarded", async () => {
  await using cluster = await start();
  await produce(cluster, 1, [{ partition: 2, value: "a" }]);
  using handle = spyOn(HANDLERS.find((handler) => handler.api.name === "ListOffsets")!, "handle");
  const { services } = cluster.node(1);
  const callers = ["User:a", "User:b"].map((principal, port) => ({ principal, groups: "", remote: { host: "10.0.0.7", port } }));
  const deadline = services.io.deadlines.in("test", 30_000);
  await Promise.all(callers.map((caller) => leaderOffsets(services, [{ topic: "tea", partition: 2 }], LATEST, { caller, deadline })));
  expect(handle.mock.calls.map(([, { connection }]) => connection)).toMatchObject(
    callers.map((caller) => ({ ...caller, isForwarded: true })),
  );
});

test("each node reports the sizes and offsets of all partitions, and null for those of a silent node", async () => {
  await using cluster = await start();
  await createGroup(cluster);
  await askWhenReady(cluster, 1, "DELETE", "/topics/tea/partitions/2/records?before=1&confirm=true");
  const { body: topic } = await ask(cluster, 1, "GET", "/topics/tea");
  const sizes: number[] = topic.partitions.map(({ sizeBytes }: { sizeBytes: number }) => sizeBytes);
  expect(Math.min(...sizes)).toBeGreaterThan(0);
  expect(topic.partitions).toMatchObject([0, 0, 1].map((startOffset, at) => ({
    startOffset,
    highWatermark: at + 1,
    logs: [{ node: at + 1, sizeBytes: sizes[at], endOffset: at + 1 }],
  })));
  const summary = { sizeBytes: sizes[0]! + sizes[1]! + sizes[2]!, recordCount: 5, underReplicatedCount: 0, leaderlessCount: 0 };
  for (const id of cluster.ids) expect((await ask(cluster, id, "GET", "/topics")).body.topics).toMatchObject([summary]);
  expect((await ask(cluster, 1, "POST", "/../log-states", [topic.topicId])).status).toBe(404);

  const silent = cluster.controllerId === 3 ? 2 : 3;
  cluster.isolate(silent);
  const { status, body } = await ask(cluster, cluster.controllerId, "GET", "/topics/tea?timeoutMs=1000");
  expect({ status, body }).toMatchObject({ status: 200, body: { sizeBytes: null, recordCount: null } });
  expect(body.partitions).toMatchObject(cluster.ids.map((id) => ({ highWatermark: id === silent ? null : id })));
  await kill(cluster, silent);
  expect((await ask(cluster, 1, "GET", "/topics")).body.topics).toMatchObject([{ recordCount: null, leaderlessCount: 1 }]);
});
