/** Partitions move between the nodes of a cluster, on request of the command line and of Kafka's API. */
import { expect, spyOn, test } from "bun:test";
import { openCluster } from "../../../lib/client/mod.ts";
import { Admin, Producer } from "../../../lib/connect.ts";
import { AlterPartitionReassignments, errorName, ListPartitionReassignments } from "../../../lib/protocol/mod.ts";
import { isMoving } from "../../../lib/state/mod.ts";
import { ask } from "../../support/admin/ask_node.ts";
import { runWith } from "../../support/cli/fake.ts";
import { TestCluster } from "../../support/cluster.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { createTopic, inEachPartition, readAll, write } from "../../support/node/orders.ts";

const settings = { "admin.listener": "127.0.0.1:0", "min.insync.replicas": "2" };
const LATER = { op: "test", at: Infinity };

function run(cluster: TestCluster, ...args: string[]) {
  return runWith({ isReal: true, env: { BARNABAS_BOOTSTRAP: String(cluster.bootstrapServers) } }, ...args);
}
const settled = (cluster: TestCluster) => cluster.until(({ topics }) => !topics.get("orders")!.partitions.some(isMoving));

/** Returns the partitions of `orders` of which a node has a log. */
function logsOn(cluster: TestCluster, id: number): number[] {
  const { storage, controller } = cluster.node(id).services;
  const { topicId } = controller.image.topics.get("orders")!;
  return [0, 1, 2].filter((partition) => storage.log(topicId, partition) !== null);
}

async function setRate({ bootstrapServers }: TestCluster, bytesPerSecond: number): Promise<void> {
  await using admin = await Admin.connect({ bootstrapServers });
  const changes = [{ name: "move.bytes.per.second", operation: "set", value: String(bytesPerSecond) } as const];
  expect(await admin.alterConfigs([{ resource: { type: "broker", name: "" }, changes }])).toMatchObject([{ ok: true }]);
}

test("a topic gains replicas, moves and loses replicas, and a node that was down deletes its logs", async () => {
  using _clock = useSteadyClock();
  await using cluster = await TestCluster.start({ settings });
  await createTopic(cluster, "orders", [[1], [1], [1]]);
  await write(cluster, "one");
  const grown = await run(cluster, "topic", "set-replicas", "orders", "--to", "3", "--wait");
  expect(grown).toMatchObject({ code: 0, out: expect.stringContaining("orders-0 moves to 1,2,3\n") });
  await write(cluster, "two");
  expect(logsOn(cluster, 3)).toEqual([0, 1, 2]);

  await cluster.stop(3);
  expect((await run(cluster, "topic", "move", "orders:0-1", "--to", "2", "--yes")).code).toBe(0);
  await settled(cluster);
  await cluster.start(3);
  expect(cluster.ids.map((id) => logsOn(cluster, id))).toEqual([[2], [0, 1, 2], [2]]);

  expect((await run(cluster, "topic", "move", "orders:0-2", "--to", "3", "--wait", "--yes")).code).toBe(0);
  expect(await readAll(cluster)).toEqual(inEachPartition("one", "two"));
  const tooMany = await run(cluster, "topic", "set-replicas", "orders", "--to", "4");
  expect(tooMany).toMatchObject({ code: 1, error: expect.stringContaining("only 3 broker(s) are running") });
});

test("a throttled move shows its progress, lets writes continue, and can be cancelled or sped up", async () => {
  using _clock = useSteadyClock();
  await using cluster = await TestCluster.start({ settings });
  await createTopic(cluster, "orders", [[1], [1], [1]]);
  await setRate(cluster, 1);
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers, lingerMs: 0 });
  for (let at = 0; at < 20; at++) await producer.send({ topic: "orders", partition: 0, value: "x".repeat(10_000) });

  await using kafka = openCluster(cluster.node(1).services.io, { bootstrapServers: cluster.bootstrapServers });
  const alter = async (replicas: number[] | null, allowReplicationFactorChange = true) => {
    const topics = [{ name: "orders", partitions: [{ partitionIndex: 0, replicas }] }];
    const reply = await kafka.call("any", AlterPartitionReassignments, { topics, allowReplicationFactorChange }, { deadline: LATER });
    return errorName(reply.responses[0]!.partitions[0]!.errorCode);
  };
  const list = async (topics: { name: string; partitionIndexes: number[] }[] | null) =>
    (await kafka.call("any", ListPartitionReassignments, { topics }, { deadline: LATER })).topics.flatMap(({ partitions }) => partitions);
  expect([await alter(null), await alter([2, 3], false), await alter([2, 3])])
    .toEqual(["NO_REASSIGNMENT_IN_PROGRESS", "INVALID_REPLICATION_FACTOR", "NONE"]);
  await write(cluster, "meanwhile");
  expect(await list(null)).toEqual([{ partitionIndex: 0, replicas: [2, 3, 1], addingReplicas: [2, 3], removingReplicas: [1] }]);
  expect(await list([{ name: "orders", partitionIndexes: [1] }])).toEqual([]);

  const [progress] = JSON.parse((await run(cluster, "topic", "moves", "--json")).out);
  expect(progress).toMatchObject({ topic: "orders", partition: 0, from: [1], to: [2, 3], obstacle: null });
  expect([progress.totalBytes > 400_000, progress.copiedBytes < 100_000]).toEqual([true, true]);
  expect((await ask(cluster, 2, "GET", "/topics/orders")).body).toMatchObject({ movingCount: 1, underReplicatedCount: 0 });
  expect(await run(cluster, "topic", "cancel-move", "orders:0")).toMatchObject({ code: 0, out: "orders-0 returns to 1\n" });
  expect([await list(null), logsOn(cluster, 2)]).toEqual([[], []]);

  expect(await alter([2, 3])).toBe("NONE");
  await setRate(cluster, 1 << 30);
  await settled(cluster);
  expect(cluster.ids.map((id) => logsOn(cluster, id))).toEqual([[1, 2], [0], [0]]);
  expect((await readAll(cluster))[0]).toHaveLength(21);
});

test("a cancellation over HTTP leaves out a move that ends meanwhile", async () => {
  using _clock = useSteadyClock();
  await using cluster = await TestCluster.start({ settings });
  await createTopic(cluster, "orders", [[1]]);
  await cluster.stop(3);
  expect((await run(cluster, "topic", "move", "orders:0", "--to", "3")).code).toBe(0);

  const { controller } = cluster.node(1).services;
  const reassign = controller.reassignPartitions.bind(controller);
  const delayed = spyOn(controller, "reassignPartitions").mockImplementationOnce(async (...args) => {
    await cluster.start(3);
    await settled(cluster);
    return await reassign(...args);
  });
  expect(await ask(cluster, 1, "DELETE", "/moves")).toMatchObject({ status: 200, body: { results: [] } });
  expect(delayed).toHaveBeenCalled();
});
