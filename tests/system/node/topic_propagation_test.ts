import { expect, test } from "bun:test";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { TestCluster } from "../../support/cluster.ts";

test("every running broker knows a new topic when its creation is answered, also while a broker is down", async () => {
  await using cluster = await TestCluster.start();
  const { io } = cluster.node(1).services;
  const create = async (name: string, at: number): Promise<void> => {
    const topic = { name, partitions: 1, replicationFactor: 3, assignments: [], configs: [] };
    const [row] = await cluster.node(at).controller.createTopics([topic], false, io.deadlines.in("test", 10_000));
    expect(row).toMatchObject({ ok: true });
  };
  const unaware = (name: string, ids: readonly number[]) => ids.filter((id) => !cluster.node(id).controller.image.topics.has(name));
  for (const id of cluster.ids) {
    for (let round = 0; round < 5; round++) {
      const name = `from-${id}-${round}`;
      await create(name, id);
      expect(unaware(name, cluster.ids)).toEqual([]);
    }
  }
  const stopped = cluster.ids.find((id) => id !== cluster.controllerId)!;
  const others = cluster.ids.filter((id) => id !== stopped);
  cluster.kill(stopped);
  await create("without-one", others[0]!);
  expect(unaware("without-one", others)).toEqual([]);
});

test("every running broker knows the new leaders when a broker has left the cluster", async () => {
  await using cluster = await TestCluster.start();
  const { io } = cluster.node(1).services;
  for (const [id, other] of [[1, 2], [2, 3], [3, 1]] as const) {
    const broker = { id: nodeId(other), brokerEpoch: cluster.node(id).controller.image.brokers.get(nodeId(other))!.brokerEpoch };
    await cluster.node(id).controller.fenceBrokers([broker], io.deadlines.in("test", 10_000));
    const unaware = cluster.ids.filter((at) => at !== other && !cluster.node(at).controller.image.brokers.get(nodeId(other))!.fenced);
    expect(unaware).toEqual([]);
    await cluster.until(({ brokers }) => [...brokers.values()].every(({ fenced }) => !fenced));
  }
});
