/** Changes of settings that delete records or restorable deletions: all entry points ask first, and a start deletes nothing at once. */
import { expect, test } from "bun:test";
import type { TestCluster } from "../../support/cluster.ts";
import { copyAll, passHours, restoreTopic, statusOf, useBuckets, write } from "./clusters.ts";
import { cli, output } from "./tiered_topic.ts";

const newBucket = useBuckets();
const HOUR_MS = 3_600_000;
const HTTP = { "admin.listener": "127.0.0.1:0" };
const ordersWith = (configs: Record<string, string> = {}) => [{ name: "orders", partitions: 1, configs: new Map(Object.entries(configs)) }];

/** Returns the question of node 1, or the status if it has none. */
async function questionOf(cluster: TestCluster, method: string, path: string, body: object): Promise<string | number> {
  const request = { method, headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  const response = await fetch(`http://127.0.0.1:${cluster.node(1).adminAddress!.port}/v1${path}`, request);
  const { detail } = await response.json() as { detail: string };
  return response.status === 409 ? detail : response.status;
}

test("removing a topic's retention asks if another node has a shorter default, or cannot be asked", async () => {
  const settingsOf = (id: number) => id === 3 ? { "log.retention.hours": "1" } : { "log.retention.ms": "-1" };
  await using cluster = await newBucket().start(HTTP, { nodes: 3, topics: ordersWith({ "retention.ms": "-1" }), settingsOf });
  await write(cluster, "orders", "a");
  const expectQuestion = async (loss: string) => {
    expect(await questionOf(cluster, "PATCH", "/topics/orders/configs", { remove: ["retention.ms"] })).toContain(loss);
    expect(await cli(cluster, "config unset topic/orders retention.ms")).toMatchObject({ code: 64, error: expect.stringContaining(loss) });
  };
  await expectQuestion("records older than 1 hour.");
  await cluster.stop(3);
  await cluster.until(({ brokers }) => brokers.values().some(({ fenced }) => fenced));
  await expectQuestion("records by the defaults of node 3, which cannot be read now.");
  expect(await questionOf(cluster, "PATCH", "/topics/orders/configs", { set: { "retention.bytes": -1 } })).toBe(200);
});

test("a change of the defaults, and the confirmation of a restore, ask by the defaults of all nodes", async () => {
  const settingsOf = (id: number) => id === 3 ? { "log.retention.hours": "1" } : { "log.retention.ms": "-1" };
  await using cluster = await newBucket().start(HTTP, { nodes: 3, topics: ordersWith(), settingsOf });
  await write(cluster, "orders", "a");
  await copyAll(cluster);
  await restoreTopic(cluster, { topic: "orders", as: "copy" });
  expect(await questionOf(cluster, "POST", "/bucket/confirm", {})).toContain('"copy", this deletes from now on: records older than 1 hour');
  await output(cluster, "config set broker log.retention.ms=-1");
  expect(await questionOf(cluster, "PATCH", "/cluster/configs", { remove: ["log.retention.ms"] })).toContain("older than 1 hour");
});

test("lowering bucket.undo.ms asks, and names the deletions that vanish", async () => {
  await using cluster = await newBucket().start(HTTP, { topics: ordersWith() });
  await write(cluster, "orders", "a");
  await copyAll(cluster);
  // The deletion is two hours old for the command line too.
  cluster.setClockAhead(1, -2 * HOUR_MS);
  await output(cluster, "topic delete orders --yes");
  await copyAll(cluster);
  cluster.setClockAhead(1, 0);
  const change = (body: object, path = "/cluster/configs") => questionOf(cluster, "PATCH", path, body);
  const question = 'Deletions can then be undone for only 1 hour. The bucket gives up the copy of topic "orders".';
  expect(await change({ set: { "bucket.undo.ms": HOUR_MS } })).toBe(question);
  expect(await change({ set: { "bucket.undo.ms": HOUR_MS } }, "/brokers/1/configs")).toBe(question);
  expect(await change({ set: { "bucket.undo.ms": 3 * HOUR_MS } })).toBe("Deletions can then be undone for only 3 hours.");
  const asked = await cli(cluster, "config set broker bucket.undo.ms=1h");
  expect(asked).toMatchObject({ code: 64, error: expect.stringContaining("only 1 hour. The bucket gives up the copy of 1 topic: orders") });
  await output(cluster, "config set broker bucket.undo.ms=7d");
  expect(await change({ remove: ["bucket.undo.ms"] })).toContain("only 1 day");
  expect(await cli(cluster, "config unset broker bucket.undo.ms")).toMatchObject({
    code: 64,
    error: expect.stringContaining("only 1 day"),
  });
});

test("starts with a lower bucket.undo.ms keep the earlier time, until an operator confirms the lower one", async () => {
  await using cluster = await newBucket().start(HTTP, { topics: ordersWith() });
  await copyAll(cluster);
  for (const _ of [1, 2]) {
    await cluster.stop(1);
    await cluster.start(1, { "bucket.undo.ms": "1000" });
    await copyAll(cluster);
    expect((await statusOf(cluster)).undoMs).toBe(24 * HOUR_MS);
  }
  expect(await cli(cluster, "config set broker bucket.undo.ms=1s")).toMatchObject({ code: 64 });
  await output(cluster, "config set broker bucket.undo.ms=1s --yes");
  expect((await statusOf(cluster)).undoMs).toBe(1_000);
});

test("after a start with a lower bucket.undo.ms, deletions stay for the earlier time, and then the lower one applies", async () => {
  await using cluster = await newBucket().start({ ...HTTP, "bucket.undo.ms": `${6 * HOUR_MS}` }, { topics: ordersWith() });
  await write(cluster, "orders", "a");
  await copyAll(cluster);
  await output(cluster, "topic delete orders --yes");
  await passHours(cluster, 1);
  await cluster.stop(1);
  await cluster.start(1, { "bucket.undo.ms": "1000" });
  await copyAll(cluster);
  await passHours(cluster, 4);
  expect(await statusOf(cluster)).toMatchObject({ undoMs: 6 * HOUR_MS, contents: { deletions: [{ topic: "orders" }] } });
  await passHours(cluster, 3);
  expect(await statusOf(cluster)).toMatchObject({ undoMs: 1_000, contents: { deletions: [] } });
});
