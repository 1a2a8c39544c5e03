/** Tests what the commands and the log say about a damaged partition. */
import { expect, test } from "bun:test";
import { Admin, Producer } from "../../lib/connect.ts";
import type { StoredLog } from "../../lib/storage/log/partition_log.ts";
import { TestCluster } from "../support/cluster.ts";
import { runWith } from "./fake.ts";

/** Creates the topic "orders" on node 1. Partition 0 has five batches of one record each, which are in the segment file. */
async function createOrders(cluster: TestCluster) {
  const { bootstrapServers } = cluster;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [1]], [1, [1]]]) }]);
  await using producer = await Producer.connect({ bootstrapServers });
  for (const value of "abcde") await producer.send({ topic: "orders", partition: 0, value });
  const { services: { storage }, controller } = cluster.node(1);
  const log = storage.log(controller.image.topics.get("orders")!.topicId, 0) as StoredLog;
  await log.flush();
  const cli = (...args: string[]) => runWith({ env: { BARNABAS_BOOTSTRAP: String(bootstrapServers) }, isReal: true }, ...args);
  return { log, cli };
}

test("topic list, topic describe and cluster info show a partition whose only log is offline", async () => {
  await using cluster = await TestCluster.start({ nodes: 1 });
  const { log, cli } = await createOrders(cluster);
  expect((await cli("topic", "list")).out).not.toContain("offline");
  log.takeOffline("the test has damaged it");
  expect((await cli("topic", "list")).out).toContain("1 offline");
  expect((await cli("cluster", "info")).out).toMatch(/Offline +1\n/);
  expect((await cli("topic", "describe", "orders", "--timeout", "1s")).out).toMatch(/ 0 +1 \(offline\) .*\n +1 +1 +\d/);
});
