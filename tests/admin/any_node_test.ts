/** HTTP requests that concern other nodes than the one that receives them, on three real nodes in this process. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { TestCluster } from "../support/cluster.ts";

setDefaultTimeout(60_000);

// deno-lint-ignore no-explicit-any -- each path has another shape
type Answer = { readonly status: number; readonly body: any };

async function ask(cluster: TestCluster, node: number, method: string, path: string, body?: unknown): Promise<Answer> {
  const reply = await fetch(`http://127.0.0.1:${cluster.node(node).adminAddress!.port}/v1${path}`, {
    method,
    ...(body !== undefined && { headers: { "content-type": "application/json" }, body: JSON.stringify(body) }),
  });
  return { status: reply.status, body: await reply.json() };
}

/** Repeats a request while its status is 503, for example because a partition is still being opened. */
async function askWhenReady(...request: Parameters<typeof ask>): Promise<Answer> {
  for (;;) {
    const answer = await ask(...request);
    if (answer.status !== 503) return answer;
  }
}

/** Starts a cluster with the topic "tea". By default, node n has the only replica of partition n - 1. */
async function start(replicas = [[1], [2], [3]]): Promise<TestCluster> {
  const cluster = await TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0", "offsets.topic.num.partitions": "1" } });
  await cluster.until(({ brokers }) => [...brokers.values()].filter(({ fenced }) => !fenced).length === 3);
  await askWhenReady(cluster, 1, "POST", "/topics", { topics: [{ name: "tea", replicas }] });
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
