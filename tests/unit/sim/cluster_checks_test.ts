import { expect, test } from "bun:test";
import type { RunningNode } from "../../../lib/node/mod.ts";
import { type NodeId, nodeId } from "../../../lib/protocol/mod.ts";
import { ClusterChecks } from "../../../lib/sim/cluster/checks.ts";
import type { PartitionImage } from "../../../lib/state/mod.ts";
import type { World } from "../../../lib/sim/world.ts";
import { partitionState, TOPIC_ID } from "../../support/replication/partition_setup.ts";

const [ONE, TWO, THREE] = [nodeId(1), nodeId(2), nodeId(3)];

/** A node with one partition that node 2 leads. @param epoch index of the last metadata entry that the node has applied. */
function nodeWith(id: NodeId, epoch: number, isr: readonly NodeId[], end: number): RunningNode {
  const state = partitionState({ leader: TWO, replicas: [ONE, TWO, THREE], isr, partitionEpoch: epoch });
  const topics = new Map([["log", { name: "log", topicId: TOPIC_ID, partitions: [state] }]]);
  const brokers = new Map([ONE, TWO, THREE].map((broker) => [broker, { id: broker, fenced: false }]));
  const place = { topicId: TOPIC_ID, topic: "log", partition: 0, leaderEpoch: 4, isLeader: id === TWO };
  const partition = { ...place, highWatermark: end, logEndOffset: end, isHighWatermarkCurrent: true };
  const controller = { image: { index: epoch, topics, brokers }, stateHash: `${epoch}`, onApplied() {}, changeInSync() {} };
  return { controller, services: { nodeId: id, partitions: { all: () => [partition] } } } as unknown as RunningNode;
}

test("a node that learns late of an older state does not change which replicas must have all records", () => {
  const failures: string[] = [];
  const checks = new ClusterChecks({ fail: (why: string) => void failures.push(why) } as unknown as World);
  const nodes = [nodeWith(TWO, 2, [TWO, THREE], 5), nodeWith(ONE, 1, [ONE, TWO, THREE], 0)];
  for (const node of nodes) checks.watch(node);
  checks.checkCommitted(nodes);
  expect(failures).toEqual([]);
});

test.each([
  ["accepts", [TWO], []],
  ["refuses", [TWO, THREE], [expect.stringContaining("is in sync only on the nodes 2 after a move")]],
])("the check %s the end of a move with one in-sync replica if the leader has asked for %j", (_, isr, expected) => {
  const failures: string[] = [];
  const checks = new ClusterChecks({ fail: (why: string) => void failures.push(why) } as unknown as World);
  const [before, after] = [nodeWith(TWO, 1, [ONE, TWO, THREE], 0), nodeWith(TWO, 3, [TWO], 0)];
  const stateOf = ({ controller }: RunningNode): PartitionImage => controller.image.topics.get("log")!.partitions[0]!;
  const { leaderEpoch } = Object.assign(stateOf(before), { removing: [THREE] });
  Object.assign(stateOf(after), { replicas: [ONE, TWO], leaderEpoch: leaderEpoch + 1 });
  checks.watch(before);
  const change = { topicId: TOPIC_ID, partition: 0, leaderEpoch, partitionEpoch: 1, isr, endsMove: true } as const;
  void before.controller.changeInSync([change], { op: "test", at: Infinity });
  checks.watch(after);
  expect(failures).toEqual(expected);
});
