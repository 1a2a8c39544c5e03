/** Tests that the coordinator spreads work on many committed offsets over several event-loop turns. */
import { expect, spyOn, test } from "bun:test";
import type { CoordinatorSettings } from "../../../lib/coordinator/mod.ts";
import { OFFSETS_TOPIC, ZERO_UUID } from "../../../lib/protocol/mod.ts";
import { GroupsMachine } from "../../../lib/state/groups/mod.ts";
import { settle } from "../broker/handlers/broker_setup.ts";
import { topicImage } from "../replication/metadata.ts";
import { TestNode } from "./setup.ts";

const SHARDS = 8;
const OFFSETS_PER_GROUP = 1_000;
const ORDERS = topicImage("orders", 1, 1);
const GROUP_IDS = Array.from({ length: 32 }, (_, index) => `group-${index}`);

function commit(node: TestNode, groupId: string, offset: number, count: number, topicId = ORDERS.topicId) {
  const partitions = Array.from({ length: count }, (_, partition) => ({ partition, offset, leaderEpoch: 0, metadata: "" }));
  const topics = [{ topic: "orders", topicId, partitions }];
  const request = { groupId, memberId: "", instanceId: null, generation: -1, knowsEpochErrors: true, retentionMs: -1, topics };
  return node.groups.commit(request, node.deadline());
}

async function nodeWithOffsets(topicId = ORDERS.topicId, settings: Partial<CoordinatorSettings> = {}): Promise<TestNode> {
  const node = new TestNode([topicImage(OFFSETS_TOPIC, 900, SHARDS), ORDERS], settings);
  for (const groupId of GROUP_IDS) void commit(node, groupId, 1, OFFSETS_PER_GROUP, topicId);
  await node.settle();
  // Each callback of `soon` runs only when the test advances the time.
  node.time.soon = (fire) => void node.time.after(1, fire);
  return node;
}

/** Runs 50 turns. Returns the largest increase of `total()` in one turn. The first turn includes `start`. */
async function mostPerTurn(node: TestNode, total: () => number, start: () => void = () => {}): Promise<number> {
  let before = total();
  let most = 0;
  start();
  for (let turn = 0; turn < 50; turn++) {
    await node.settle();
    most = Math.max(most, total() - before);
    before = total();
    node.time.advance(1);
  }
  return most;
}

/** Returns the committed offsets of each group. */
function offsetsOf(node: TestNode, requireStable = false) {
  return Promise.all(GROUP_IDS.map(async (groupId) => {
    const { error, topics } = await node.groups.fetch(groupId, null, requireStable, node.deadline());
    return error === "NONE" ? topics.flatMap(({ partitions }) => partitions.map(({ committed }) => committed?.offset)) : error;
  }));
}

test("Groups replays few offsets per turn while it loads many partitions", async () => {
  const node = await nodeWithOffsets();
  using replay = spyOn(GroupsMachine.prototype, "replay");
  expect(await mostPerTurn(node, () => replay.mock.calls.length, () => node.restart())).toBeLessThanOrEqual(7_000);
  expect(await offsetsOf(node)).toEqual(GROUP_IDS.map(() => Array(OFFSETS_PER_GROUP).fill(1)));
});

test("Groups stops loading and releases its buffers if it is closed between two turns", async () => {
  const node = await nodeWithOffsets();
  node.restart();
  await settle();
  using replay = spyOn(GroupsMachine.prototype, "replay");
  expect(await mostPerTurn(node, () => replay.mock.calls.length, () => node.groups.close())).toBe(0);
  for (const log of node.storage.byId.values()) expect(log.releasedReads).toBe(log.reads);
});

test("Groups writes few tombstones per turn when a topic with many offsets is deleted", async () => {
  const node = await nodeWithOffsets();
  const written = () => [...node.storage.byId.values()].reduce((sum, log) => sum + log.logEndOffset, 0);
  expect(await mostPerTurn(node, written, () => node.delete(ORDERS))).toBeLessThanOrEqual(10_000);
  expect(await offsetsOf(node)).toEqual(GROUP_IDS.map(() => []));
});

test("Groups keeps commits for a new topic while it deletes the offsets of an earlier topic with the same name", async () => {
  const node = await nodeWithOffsets();
  node.delete(ORDERS);
  const successor = node.create(topicImage("orders", 2, 1));
  for (const groupId of GROUP_IDS) void commit(node, groupId, 9, 1, successor.topicId);
  // The remaining turns of the deletion run before the commits are durable.
  node.time.advance(50);
  await node.settle();
  expect(await offsetsOf(node)).toEqual(GROUP_IDS.map(() => [9]));
});

test("Groups.fetch() with requireStable waits until the offsets of a deleted topic are deleted", async () => {
  const node = await nodeWithOffsets(ZERO_UUID);
  node.delete(ORDERS);
  node.create(topicImage("orders", 2, 1));
  const offsets = offsetsOf(node, true);
  await node.settle();
  expect(await offsets).toEqual(GROUP_IDS.map(() => []));
});

test("Groups writes few tombstones per turn when many offsets expire together", async () => {
  const node = await nodeWithOffsets(ORDERS.topicId, { offsetsRetentionMs: 1_000, offsetsRetentionCheckIntervalMs: 5_000 });
  const written = () => [...node.storage.byId.values()].reduce((sum, log) => sum + log.logEndOffset, 0);
  expect(await mostPerTurn(node, written, () => node.time.advance(4_999))).toBeLessThanOrEqual(10_000);
  expect(await offsetsOf(node)).toEqual(GROUP_IDS.map(() => []));
});
