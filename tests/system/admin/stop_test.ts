/** HTTP requests to a node that is stopping. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { RequestsInProgress } from "../../../lib/http/requests_in_progress.ts";
import { createDeadlines } from "../../../lib/io/mod.ts";
import type { RunningNode } from "../../../lib/node/mod.ts";
import { ManualTime } from "../../support/io/manual_time.ts";
import { TestCluster } from "../../support/cluster.ts";
import { ask } from "../../support/admin/ask_node.ts";

setDefaultTimeout(60_000);

const RECORDS = { records: [{ value: "a" }] };

/** Starts a cluster with the topic "tea". Node 1 leads its only partition, which has one record. */
async function start(nodes: number): Promise<TestCluster> {
  const cluster = await TestCluster.start({ nodes, settings: { "admin.listener": "127.0.0.1:0" } });
  await cluster.until(({ brokers }) => [...brokers.values()].filter(({ fenced }) => !fenced).length === nodes);
  while ((await ask(cluster, 1, "PUT", "/topics/tea", { replicas: [cluster.ids] })).status === 503);
  while ((await produce(cluster.node(1), "first")).status === 503);
  return cluster;
}

const urlOf = (node: RunningNode, path: string): string => `http://127.0.0.1:${node.adminAddress!.port}${path}`;

const produce = (node: RunningNode, key: string): Promise<Response> =>
  fetch(urlOf(node, "/v1/topics/tea/records"), {
    method: "POST",
    headers: { "content-type": "application/json", "idempotency-key": key },
    body: JSON.stringify(RECORDS),
  });

/** Starts a produce request that pauses before its append, until `proceed` is called. */
async function pausedProduce(node: RunningNode): Promise<{ readonly reply: Promise<Response>; proceed(): void }> {
  const { controller } = node;
  const { current } = controller;
  const [arrived, proceeding] = [Promise.withResolvers<void>(), Promise.withResolvers<boolean>()];
  controller.current = () => {
    controller.current = current;
    arrived.resolve();
    return proceeding.promise;
  };
  const reply = produce(node, "paused");
  await arrived.promise;
  return { reply, proceed: () => proceeding.resolve(true) };
}

test.each([1, 3])("a stopping node completes the HTTP requests in progress and refuses later ones (nodes: %d)", async (nodes) => {
  await using cluster = await start(nodes);
  const node = cluster.node(1);
  const { reply, proceed } = await pausedProduce(node);
  const stopped = cluster.stop(1);

  const late = await produce(node, "late");
  expect([late.status, late.headers.get("retry-after"), late.headers.get("connection")]).toEqual([503, "1", "close"]);
  expect(await late.json()).toMatchObject({ title: "Stopping", detail: expect.stringContaining("has not executed this request") });
  const repeated = await produce(node, "first");
  expect([repeated.status, repeated.headers.get("idempotency-replayed")]).toEqual([200, "true"]);
  for (const path of ["/livez", "/metrics"]) expect((await fetch(urlOf(node, path))).status).toBe(200);
  expect(node.services.partitions.byName("tea", 0)).toMatchObject({ isLeader: true, logEndOffset: 1 });

  proceed();
  expect(await (await reply).json()).toMatchObject({ results: [{ offset: 1, problem: null }] });
  await stopped;
});

test("an HTTP request that does not complete cannot prevent the stop", async () => {
  await using cluster = await start(1);
  const node = cluster.node(1);
  const { reply, proceed } = await pausedProduce(node);
  await node.stop(2_000);
  proceed();
  expect((await reply).status).toBe(503);
});

test.each([
  ["does not wait without requests", 0, 0],
  ["waits until clients have stopped sending requests", 3, 250],
  ["ends at the deadline if clients continue", Infinity, 500],
])("whenQuiet() %s", async (_, count, expectedMs) => {
  const time = new ManualTime(1_000);
  const deadlines = createDeadlines(time.clock, time.timers);
  const requests = new RequestsInProgress({ clock: time.clock, deadlines });
  const deadline = deadlines.in("test", 500);
  await requests.drain(deadline);
  const send = () => requests.run(() => Promise.resolve(new Response()));
  if (count > 0) await send();
  let isQuiet = false;
  void requests.whenQuiet(deadline).then(() => isQuiet = true);
  await time.settle();
  let waitedMs = 0;
  for (let sent = 0; !isQuiet && waitedMs < 1_000; waitedMs += 50) {
    time.advance(50);
    if (sent++ < count) await send();
    await time.settle();
  }
  expect(waitedMs).toBe(expectedMs);
});
