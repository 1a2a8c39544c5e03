/** Shards must load without a request of a client: their timers end transactions and sessions whose clients are gone. */
import { expect, test } from "bun:test";
import { InvariantBroken } from "../../../lib/base/mod.ts";
import { unpooled } from "../../../lib/io/mod.ts";
import { nodeId, OFFSETS_TOPIC } from "../../../lib/protocol/mod.ts";
import type { LocalPartition } from "../../../lib/replication/mod.ts";
import { settle } from "../broker/handlers/broker_setup.ts";
import { topicImage } from "../replication/metadata.ts";
import { batch } from "../../support/replication/partition_setup.ts";
import { TestNode } from "./setup.ts";

const PARTITIONS = 6;
const OFFSETS = topicImage(OFFSETS_TOPIC, 900, PARTITIONS);
const ORDERS = topicImage("orders", 1, 1);
const BOTH = [1, 2].map(nodeId);
const topics = [{ topic: "orders", topicId: ORDERS.topicId, partitions: [{ partition: 0, offset: 1, leaderEpoch: 0, metadata: "" }] }];
const COMMIT = { memberId: "", instanceId: null, generation: -1, knowsEpochErrors: true, retentionMs: -1, topics };

/** Returns a node with one group in each partition of `__consumer_offsets`. */
async function nodeWithGroups(): Promise<TestNode> {
  const node = new TestNode([OFFSETS, ORDERS], { offsetsTopicPartitions: PARTITIONS });
  for (const groupId of "abcdef") void node.groups.commit({ ...COMMIT, groupId }, node.deadline());
  await node.settle();
  return node;
}

/** Changes the leader of a partition without notifying the coordinator. */
function elect(node: TestNode, index: number, leader: number, isr = [nodeId(leader)]): void {
  const partition = node.replicaSet.byName(OFFSETS_TOPIC, index) as LocalPartition;
  const { image } = partition;
  partition.update({ ...image, leader, replicas: BOTH, isr, leaderEpoch: image.leaderEpoch + 1, partitionEpoch: image.partitionEpoch + 1 });
}

const loaded = ({ log }: TestNode) =>
  log.filter(({ event }) => event.startsWith("Loaded")).map(({ properties }) => properties["partition"]);

test("Shards loads a partition again after a failed load", async () => {
  const node = await nodeWithGroups();
  const { bytes } = node.logOf("a").batches[0]!;
  const kept = bytes.slice();
  bytes.fill(0xff, 61);
  node.restart();
  await node.settle();
  expect(loaded(node)).toHaveLength(PARTITIONS - 1);
  bytes.set(kept);
  node.time.advance(5_010);
  await node.settle();
  expect(loaded(node)).toHaveLength(PARTITIONS);
});

test("Shards loads a partition that applies its election later than the metadata, as after a truncation", async () => {
  const node = await nodeWithGroups();
  for (const leader of [2, 1]) {
    elect(node, 0, leader);
    node.time.advance(leader === 2 ? 60_000 : 20);
    await node.settle();
  }
  expect(loaded(node)).toEqual([0]);
});

test("list() fails while a partition that the metadata assigns to this node is not loaded", async () => {
  const node = await nodeWithGroups();
  elect(node, 0, 2);
  expect(node.groups.list().error).toBe("COORDINATOR_LOAD_IN_PROGRESS");
  elect(node, 0, 1);
  node.logOf("a").batches[0]!.bytes.fill(0xff, 61);
  node.restart();
  await node.settle();
  expect(node.groups.list().error).toBe("COORDINATOR_NOT_AVAILABLE");
});

test("Shards loads a partition while many others wait for their followers", async () => {
  const node = await nodeWithGroups();
  for (let index = 0; index < PARTITIONS; index++) {
    elect(node, index, 1, BOTH);
    if (index < 5) node.replicaSet.byName(OFFSETS_TOPIC, index)!.append(batch(), unpooled, { internal: true });
    elect(node, index, 2);
    elect(node, index, 1, BOTH);
  }
  node.groups.list();
  await node.settle();
  expect(loaded(node)).toEqual([5]);
});

test("a second deletion of a group waits for the first one", async () => {
  const node = await nodeWithGroups();
  const deletions = [1, 2].map(() => node.groups.deleteGroups(["a"], node.deadline()));
  await node.settle();
  expect((await Promise.all(deletions)).flat().map(({ error }) => error)).toEqual(["NONE", "GROUP_ID_NOT_FOUND"]);
});

test("Shards stops the node if a load breaks an invariant", async () => {
  const node = await nodeWithGroups();
  node.logOf("a").read = () => Promise.reject(new InvariantBroken("in a load"));
  for (const leader of [2, 1]) elect(node, node.groups.partitionFor("a"), leader);
  node.time.advance(60_000);
  await node.settle();
  expect(node.fatal).toEqual([expect.stringContaining("in a load")]);
});

test("a shard stops the node if an append is acknowledged before it is committed", async () => {
  const node = await nodeWithGroups();
  const partition = node.replicaSet.byName(OFFSETS_TOPIC, node.groups.partitionFor("a"))!;
  partition.whenAcknowledged = (_offset, _acks, _deadline, waiter, tag) => waiter.acknowledged(tag, null);
  void node.groups.commit({ ...COMMIT, groupId: "a" }, node.deadline());
  await settle();
  expect(node.fatal).toEqual([expect.stringContaining("only when its records are committed")]);
});
