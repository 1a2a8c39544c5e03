/** The history, the lag of groups and hanging transactions, on three real nodes in this process. The tests build on each other. */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { History } from "../../../lib/diagnosis/history/history.ts";
import { stepsBetweenSamples } from "../../../lib/diagnosis/history/lag_history.ts";
import { atTimes, type Sample, seriesOf } from "../../../lib/diagnosis/history/samples.ts";
import { RecordTimes } from "../../../lib/diagnosis/lag/record_times.ts";
import { Traffic } from "../../../lib/broker/mod.ts";
import { LATENCY_BOUNDS } from "../../../lib/telemetry/mod.ts";
import { Admin, Consumer, Producer } from "../../../mod.ts";
import { TestCluster } from "../../support/cluster.ts";
import { loseTransactions } from "../../support/lose_transactions.ts";
import { ask } from "../../support/admin/ask_node.ts";

setDefaultTimeout(60_000);

const HOUR_MS = 3_600_000;
let cluster: TestCluster;
let aheadMs = 0;

/** Returns the body of a successful response of node 1. Repeats the request while a leader or coordinator is not ready. */
async function call(method: string, path: string, body?: unknown) {
  for (;;) {
    const answer = await ask(cluster, 1, method, path, body);
    if (answer.status === 503) continue;
    expect(answer.status, JSON.stringify(answer.body)).toBeLessThan(300);
    return answer.body;
  }
}
const get = (path: string) => call("GET", path);
const reset = (group: string, topic: string, to: object) =>
  call("POST", `/groups/${group}/offsets/reset?confirm=true`, { to, topics: [{ topic }] });

async function sample(): Promise<void> {
  for (const id of cluster.ids) await cluster.node(id).history.sample();
  aheadMs += 20_000;
  for (const id of cluster.ids) cluster.setClockAhead(id, aheadMs);
}

beforeAll(async () => {
  const settings = { "admin.listener": "127.0.0.1:0", "offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "1" };
  cluster = await TestCluster.start({ settings });
  await cluster.until(({ brokers }) => [...brokers.values()].filter(({ fenced }) => !fenced).length === 3);
  await call("POST", "/topics", { topics: [{ name: "tea", replicas: [[3]] }, { name: "milk", replicas: [[2]] }] });
  await cluster.until(({ topics }) => topics.has("milk"));
  const records = [3, 2, 1].map((hours) => ({ value: "a", timestamp: Date.now() - hours * HOUR_MS }));
  await call("POST", "/topics/tea/records", { records });
  await reset("a", "tea", { kind: "offset", offset: 1 });
  await reset("b", "tea", { kind: "latest" });
  await reset("c", "milk", { kind: "latest" });
});
afterAll(() => cluster[Symbol.asyncDispose]());

test("seriesOf() adds the rates of nodes, takes percentiles from all their requests, and leaves gaps", () => {
  const requests = (bucket: number, count: number) => [...LATENCY_BOUNDS, Infinity].map((_, at) => at >= bucket ? count : 0);
  const idle = { durationMs: 10_000, bytesIn: 0, bytesOut: 0, recordsIn: 0, recordsOut: 0, fetch: requests(0, 0), freeBytes: 1 };
  const at = (atMs: number, bytesIn: number, produce: number[]): Sample => ({ ...idle, atMs, bytesIn, produce, logBytes: 5 });
  const times = [10_000, 20_000, 30_000];
  const first = atTimes([at(10_004, 100, requests(0, 98)), at(29_999, 50, requests(0, 0))], times);
  const second = atTimes([at(10_020, 300, requests(7, 2))], times);
  expect(seriesOf([first, second])).toMatchObject({
    bytesInPerSecond: [40, null, 5],
    produceP50Ms: [0.26, null, null],
    produceP99Ms: [75, null, null],
    logBytes: [10, null, 5],
  });
});

test("History samples at multiples of the step, keeps one hour, and keeps no process alive", async () => {
  let now = 1_234;
  const timers = new Set<() => unknown>();
  const after = (delayMs: number, run: () => unknown, keepsAlive: boolean) => {
    expect(keepsAlive).toBe(false);
    const fire = () => (now += delayMs + 3, timers.delete(fire), run());
    timers.add(fire);
    return { cancel: () => timers.delete(fire) };
  };
  const history = new History({
    io: { clock: { wall: () => now, mono: () => now }, timers: { after }, deadlines: { in: () => ({}) } },
    storage: { logs: () => [], usage: async () => ({ usableBytes: 1, totalBytes: 2 }) },
    groups: { listLoaded: () => [], onRebalanced: () => ({ cancel() {} }) },
    traffic: new Traffic(),
  } as never);
  history.start({ router: { counts: () => ["Produce", "Fetch"].map((name) => ({ name, seconds: { cumulative: [0] } })) } } as never);
  for (let step = 0; step < 400; step++) await [...timers][0]!();
  const { samples } = await history.report();
  expect([samples.length, samples[0]!.atMs, samples.at(-1)!.atMs]).toEqual([360, 410_003, 4_000_003]);
  history.stop();
  expect(timers.size).toBe(0);
});

test("stepsBetweenSamples() keeps the work per step constant", () => {
  expect([[0, 0], [500, 10_000], [10_000, 10_000], [1, 50_000]].map(([a, b]) => stepsBetweenSamples(a!, b!))).toEqual([1, 1, 20, 5]);
});

test("the lag in time is the age of the oldest unread record, also inside a batch", async () => {
  const { groups, complete } = await get("/group-lags");
  expect(groups).toMatchObject([{ groupId: "a", topics: ["tea"], lag: 2 }, { groupId: "b", lag: 0, lagMs: 0 }, { groupId: "c" }]);
  expect([complete, Math.floor(groups[0].lagMs / HOUR_MS)]).toEqual([true, 2]);
  await call("DELETE", "/topics/tea/partitions/0/records?before=2&confirm=true");
  const [row] = (await get("/groups/a/offsets")).offsets;
  expect([row.startOffset, Math.floor(row.lagMs / HOUR_MS)]).toEqual([2, 1]);
});

test("recordTimes.ages() lets other work run between batches that are in memory", async () => {
  const { services } = cluster.node(3);
  const ranges = [{ topic: "tea", partition: 0, from: 2, end: 3 }];
  let hasTurnEnded = false;
  services.io.timers.soon(() => hasTurnEnded = true);
  const [first] = await new RecordTimes(services).ages(ranges, 1, services.io.deadlines.in("test", 30_000));
  expect([Math.floor(first!.ageMs! / HOUR_MS), hasTurnEnded]).toEqual([1, true]);
});

test("the list of lags has pages and a filter by topic", async () => {
  const first = await get("/group-lags?limit=2");
  expect(first.groups).toMatchObject([{ groupId: "a" }, { groupId: "b" }]);
  expect(await get(`/group-lags?limit=2&cursor=${first.nextCursor}`)).toMatchObject({ groups: [{ groupId: "c" }], nextCursor: null });
  expect((await get("/group-lags?topic=milk&limit=1")).groups).toMatchObject([{ groupId: "c" }]);
});

test("the history has the traffic of clients on its node, and not the reads for the lag", async () => {
  await sample();
  const peaks = async (name: string) => (await get("/history")).nodes.map(({ series }: never) => Math.max(...series[name] as number[]) > 0);
  expect(await peaks("recordsInPerSecond")).toEqual([false, false, true]);
  expect(await peaks("bytesOutPerSecond")).toEqual([false, false, false]);
  await get("/topics/tea/partitions/0/records");
  expect(cluster.node(3).services.traffic).toMatchObject({ recordsIn: 3, recordsOut: 1 });
});

test("the history of a group has its lag and both rates", async () => {
  await call("POST", "/topics/tea/records", { records: [{ value: "b" }] });
  await sample();
  const { points } = await get("/groups/a/history");
  expect([points[0].lag, points[0].producedPerSecond, points.at(-1).lag, points.at(-1).consumedPerSecond]).toEqual([2, null, 3, 0]);
  expect(points.some(({ producedPerSecond }: { producedPerSecond: number }) => producedPerSecond > 0)).toBe(true);
});

test("the throughput of a topic comes from its leader, and covers only the last minute", async () => {
  await call("POST", "/topics/tea/records", { records: [{ value: "c" }] });
  const { bytesInPerSecond, recordsInPerSecond } = await get("/topics/tea/throughput");
  expect(recordsInPerSecond).toBeGreaterThan(0);
  expect(bytesInPerSecond).toBeGreaterThan(recordsInPerSecond);
  const idle = { bytesInPerSecond: 0, recordsInPerSecond: 0, missingNodes: [] };
  expect(await get("/topics/milk/throughput")).toEqual(idle);
  for (let step = 0; step < 6; step++) await cluster.node(3).history.sample();
  expect(await get("/topics/tea/throughput")).toEqual(idle);
});

test.each(["classic", "consumer"] as const)("a group of the protocol %s is listed before its first commit", async (groupProtocol) => {
  const { bootstrapServers } = cluster;
  const options = { groupId: `new-${groupProtocol}`, groupProtocol, autoOffsetReset: "earliest", autoCommitIntervalMs: null } as const;
  await using consumer = await Consumer.connect({ bootstrapServers, ...options });
  consumer.subscribe(["tea"]);
  while ((await consumer.poll(1_000)).length === 0);
  expect((await get("/group-lags?topic=tea")).groups).toContainEqual(
    expect.objectContaining({ type: groupProtocol, memberCount: 1, lag: null, lagMs: null }),
  );
  expect((await get(`/groups/${options.groupId}`)).totalLag).toBeNull();
});

test("only a transaction that no coordinator knows is listed as hanging and aborted", async () => {
  const { bootstrapServers } = cluster;
  await using producer = await Producer.connect({ bootstrapServers, transactionalId: "forgotten" });
  await using admin = await Admin.connect({ bootstrapServers });
  let checked = false;
  const ended = producer.transaction(async (transaction) => {
    await transaction.send({ topic: "milk", value: "a" });
    expect((await get("/groups/c/offsets")).offsets).toMatchObject([{ endOffset: 1, lastStableOffset: 0 }]);
    const { producerId } = await get("/transactions/forgotten");
    const identity = { topic: "milk", partition: 0, producerId, startOffset: 0 };
    const abort = async (body: object) => (await call("POST", "/hanging-transactions/abort?confirm=true", body)).result;
    expect(await abort(identity)).toBe("no hanging transaction");
    await loseTransactions(admin);
    await cluster.until(({ topics }) => !topics.has("__transaction_state"));
    expect((await get(`/hanging-transactions?olderThanMs=${HOUR_MS}`)).transactions).toEqual([]);
    expect((await get("/hanging-transactions?olderThanMs=0")).transactions).toMatchObject([identity]);
    expect((await ask(cluster, 1, "POST", "/hanging-transactions/abort", identity)).body.detail).toContain('"milk-0" from offset 0 on');
    expect([await abort({ ...identity, startOffset: 1 }), await abort(identity)]).toEqual(["no hanging transaction", "aborted"]);
    await reset("c", "milk", { kind: "offset", offset: 1 });
    // The marker is the only unread offset.
    expect((await get("/groups/c/offsets")).offsets).toMatchObject([{ lastStableOffset: 2, lag: 1, lagMs: 0 }]);
    checked = true;
  });
  const error = await ended.catch((error) => error);
  if (!checked) throw error;
});

test("a silent node does not fail the history", async () => {
  const heal = cluster.isolate(3);
  expect((await get("/history?timeoutMs=1000")).missingNodes).toContain(3);
  heal();
});

test("a node that is down is named, keeps its past, and leaves a gap", async () => {
  const before = await get("/history");
  cluster.kill(3);
  aheadMs += 60_000;
  for (const id of [1, 2]) cluster.setClockAhead(id, aheadMs);
  const { missingNodes, nodes } = await get("/history");
  expect([missingNodes, nodes[2].version, nodes[2].series.logBytes.at(-1)]).toEqual([[3], null, null]);
  expect(Math.max(...nodes[2].series.logBytes)).toBeGreaterThanOrEqual(Math.max(1, ...before.nodes[2].series.logBytes));
  let page;
  do page = await get("/group-lags?topic=tea"); while (!page.complete);
  expect(page).toMatchObject({ missingNodes: [3], groups: [{ groupId: "a", lag: null, lagMs: null }, { groupId: "b" }] });
});
