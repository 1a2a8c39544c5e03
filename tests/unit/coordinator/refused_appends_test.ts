/** The state machine learns of a refused append only after all earlier appends are durable. Meanwhile it decides further commands. */
import { expect, test } from "bun:test";
import { Overloaded } from "../../../lib/io/mod.ts";
import { OFFSETS_TOPIC } from "../../../lib/protocol/mod.ts";
import { topicImage } from "../replication/metadata.ts";
import { TestNode } from "./setup.ts";

const ORDERS = topicImage("orders", 1, 1);

test("Groups does not store a new owner of a partition if the log has refused the removal of the previous one", async () => {
  const node = new TestNode([topicImage(OFFSETS_TOPIC, 900, 1), ORDERS]);
  const beat = (memberId: string, memberEpoch: number) =>
    node.groups.consumerHeartbeat({
      ...{ groupId: "g", memberId, memberEpoch, instanceId: null, rackId: null, clientId: "c", clientHost: "/127.0.0.1" },
      ...{ rebalanceTimeoutMs: 60_000, topicNames: ["orders"], topicRegex: null, assignor: null, owned: [] },
    }, node.deadline());
  const owners = () =>
    node.groups.describeConsumerGroup("g").group!.members.filter(({ assignment }) => assignment.length > 0).map(({ memberId }) => memberId);
  void beat("a", 0);
  await node.settle();
  node.time.advance(30_000);
  const joined = beat("b", 0);
  await node.settle();
  expect(owners()).toEqual(["a"]);

  // While a commit waits for the disk, the session of "a" expires, and the write queue has no room for its removal.
  const topics = [{ topic: "orders", topicId: ORDERS.topicId, partitions: [{ partition: 0, offset: 1, leaderEpoch: 0, metadata: "" }] }];
  const commit = { groupId: "h", memberId: "", instanceId: null, generation: -1, knowsEpochErrors: true, retentionMs: -1, topics };
  void node.groups.commit(commit, node.deadline());
  node.logOf("g").appendError = new Overloaded("commit queue", 1);
  node.time.advance(15_100);
  void beat("b", (await joined).memberEpoch);
  expect(owners()).toEqual(["b"]);
  await node.settle();

  node.restart();
  await node.settle();
  expect(owners()).toHaveLength(1);
});
