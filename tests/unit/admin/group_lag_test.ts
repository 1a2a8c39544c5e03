import { expect, test } from "bun:test";
import { groupLag } from "../../../lib/admin/metrics/group_lag.ts";
import { committedOffsets, HANDLERS, inProcess, NODE_CALLER, type Services, withLag } from "../../../lib/broker/mod.ts";
import { OFFSETS_TOPIC, ZERO_UUID } from "../../../lib/protocol/mod.ts";
import { PARTITIONS, TestNode } from "../coordinator/setup.ts";
import { ManualTime } from "../../support/replication/manual_time.ts";
import { topicImage } from "../replication/metadata.ts";
import { NO_ACLS } from "../../support/no_acls.ts";
import { NO_QUOTAS } from "../../support/no_quotas.ts";

function servicesOf(parts: object): Services {
  const services = { nodeId: 1, authorizer: NO_ACLS, quotas: NO_QUOTAS, settings: { metricsGroupLagMax: 1_000 }, ...parts } as Services;
  return { ...services, execute: inProcess(services, HANDLERS) };
}

test("groupLag() reads few committed offsets per turn, and omits a group that moves to another node meanwhile", async () => {
  const groupIds = Array.from({ length: 100 }, (_, index) => `group-${index}`);
  const partitions = Array.from({ length: 1_000 }, (_, partition) => partition);
  const time = new ManualTime();
  const readsByTurn = [0];
  const committed = {
    get offset() {
      readsByTurn[readsByTurn.length - 1]!++;
      return 3;
    },
  };
  const fetch = async (groupId: string) => {
    if (groupId === "group-99") return { error: "NOT_COORDINATOR", topics: [] };
    readsByTurn[readsByTurn.length - 1]! += partitions.length;
    return { error: "NONE", topics: [{ topic: "orders", partitions: partitions.map((partition) => ({ partition, committed })) }] };
  };
  const soon = (fire: () => void) => {
    readsByTurn.push(0);
    setImmediate(fire);
  };
  const byName = (topic: string, partition: number) => ({
    topic,
    partition,
    isLeader: true,
    isHighWatermarkCurrent: true,
    highWatermark: 5,
    settings: {},
    checkEpoch: () => null,
  });
  const services = servicesOf({
    io: { clock: time, deadlines: time.deadlines, timers: { soon } },
    controller: { image: { topics: new Map([["orders", { partitions }]]) } },
    groups: { listLoaded: () => groupIds.map((groupId) => ({ groupId })), fetch },
    partitions: { byName },
  });

  const rows = groupIds.slice(0, -1).map((group) => ({ group, topic: "orders", lag: 2_000 }));
  const result = await groupLag(services);
  expect(Math.max(...readsByTurn)).toBeLessThanOrEqual(21_000);
  expect(result).toEqual({ rows, omitted: 1 });
});

test("groupLag() reports the other groups if a partition of the offsets topic cannot be loaded", async () => {
  const orders = topicImage("orders", 1, 1);
  const node = new TestNode([topicImage(OFFSETS_TOPIC, 900, PARTITIONS), orders]);
  const topics = [{ topic: "orders", topicId: orders.topicId, partitions: [{ partition: 0, offset: 0, leaderEpoch: 0, metadata: "" }] }];
  const commit = { memberId: "", instanceId: null, generation: -1, knowsEpochErrors: true, retentionMs: -1, topics };
  for (const groupId of ["a", "b"]) void node.groups.commit({ ...commit, groupId }, node.deadline());
  await node.settle();
  node.logOf("a").batches[0]!.bytes.fill(0xff, 61);
  node.restart();
  await node.settle();

  const { io, controller, groups, replicaSet } = node;
  const services = servicesOf({ io, controller, groups, partitions: replicaSet });
  expect((await groupLag(services)).rows).toEqual([{ group: "b", topic: "orders", lag: 0 }]);
});

test("withLag() adds the ends of the partitions to committed offsets", async () => {
  const node = new TestNode([topicImage(OFFSETS_TOPIC, 900, PARTITIONS), topicImage("orders", 1, 1)]);
  const topics = ["orders", "gone"].map((topic, offset) => ({
    topic,
    topicId: ZERO_UUID,
    partitions: [{ partition: 0, offset, leaderEpoch: 0, metadata: "" }],
  }));
  const commit = { groupId: "g", memberId: "", instanceId: null, generation: -1, knowsEpochErrors: true, retentionMs: -1, topics };
  await Promise.all([node.groups.commit(commit, node.deadline()), node.settle()]);
  const services = servicesOf({ io: node.io, controller: node.controller, groups: node.groups, partitions: node.replicaSet });
  const call = { caller: NODE_CALLER, deadline: node.deadline() };
  expect(await withLag(services, (await committedOffsets(services, "g", call)).offsets, call)).toMatchObject([
    { topic: "orders", partition: 0, committed: { offset: 0 }, endOffset: 0, lag: 0 },
    { topic: "gone", partition: 0, committed: { offset: 1 }, endOffset: null, lag: null },
  ]);
});
