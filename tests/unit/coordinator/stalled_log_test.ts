/** With too few in-sync replicas, an append waits until a node returns. Clients repeat their requests meanwhile. */
import { expect, test } from "bun:test";
import { nodeId, OFFSETS_TOPIC } from "../../../lib/protocol/mod.ts";
import { topicImage } from "../replication/metadata.ts";
import { TestNode } from "./setup.ts";

const ORDERS = topicImage("orders", 1, 1);

function commit(node: TestNode, offset: number) {
  const topics = [{ topic: "orders", topicId: ORDERS.topicId, partitions: [{ partition: 0, offset, leaderEpoch: 0, metadata: "" }] }];
  const request = { groupId: "g", memberId: "", instanceId: null, generation: -1, knowsEpochErrors: true, retentionMs: -1, topics };
  return node.groups.commit(request, node.deadline(10_000));
}

function join(node: TestNode) {
  return node.groups.consumerHeartbeat({
    ...{ groupId: "h", memberId: "a", memberEpoch: 0, instanceId: null, rackId: null, clientId: "c", clientHost: "/127.0.0.1" },
    ...{ rebalanceTimeoutMs: 60_000, topicNames: ["orders"], topicRegex: null, assignor: null, owned: [] },
  }, node.deadline(10_000));
}

test.each([
  ["commits", (node: TestNode) => commit(node, 7)],
  ["heartbeats", join],
  ["fetches", (node: TestNode) => node.groups.fetch("g", null, true, node.deadline(10_000))],
])("Groups does not keep more and more %s that have timed out behind an append", async (_name, request) => {
  const node = new TestNode([topicImage(OFFSETS_TOPIC, 900, 1), ORDERS]);
  const repeatAndWait = async (count: number) => {
    for (let i = 0; i < count; i++) void request(node);
    await node.settle();
    node.time.advance(31_000);
    await node.settle();
  };
  node.change(OFFSETS_TOPIC, { replicas: [1, 2].map(nodeId), isr: [1, 2].map(nodeId), partitionEpoch: 1 });
  void commit(node, 7);
  await repeatAndWait(10);
  expect(node.groups.stats().active).toBe(1);
  await repeatAndWait(1_000);
  expect(node.groups.stats().active).toBe(0);
  expect(await commit(node, 8)).toMatchObject({ error: "COORDINATOR_LOAD_IN_PROGRESS" });

  node.change(OFFSETS_TOPIC, { isr: [nodeId(1)], partitionEpoch: 2 });
  await node.settle();
  expect((await node.groups.fetch("g", null, true, node.deadline())).topics).toMatchObject([{
    partitions: [{ committed: { offset: 7 } }],
  }]);
});
