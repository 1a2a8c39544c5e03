/** The part of `live_settings_test.ts` that needs a cluster. Each test starts with a value that prevents what it then waits for. */
import { expect } from "bun:test";
import { Admin, Producer } from "../../../lib/connect.ts";
import { isMoving, type MetadataImage } from "../../../lib/state/mod.ts";
import { TestCluster } from "../../support/cluster.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { createTopic } from "../../support/node/orders.ts";

const FAST = "1000000000";

const partitionsOf = ({ topics }: MetadataImage) => topics.get("orders")!.partitions;
const countOn = (image: MetadataImage, id: number) =>
  partitionsOf(image).filter(({ replicas }) => replicas.some((one) => one === id)).length;

export async function set({ bootstrapServers }: TestCluster, name: string, value: string): Promise<void> {
  await using admin = await Admin.connect({ bootstrapServers });
  const changes = [{ name, operation: "set", value } as const];
  expect(await admin.alterConfigs([{ resource: { type: "broker", name: "" }, changes }])).toMatchObject([{ ok: true }]);
}

const inCluster = (nodes: number, settings: Record<string, string>, body: (cluster: TestCluster) => Promise<void>) => async () => {
  using _clock = useSteadyClock();
  await using cluster = await TestCluster.start({ nodes, settings });
  await body(cluster);
};

async function createOrders({ bootstrapServers }: TestCluster, partitions: number, replicationFactor: number): Promise<void> {
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", partitions, replicationFactor }]);
}

/** Writes several batches to each partition, so that a throttled copy cannot end with its first read. */
async function fill({ bootstrapServers }: TestCluster, partitions: number): Promise<void> {
  await using producer = await Producer.connect({ bootstrapServers, lingerMs: 0 });
  for (let batch = 0; batch < 5; batch++) {
    await Promise.all(Array.from({ length: partitions }, (_, partition) => producer.send({ topic: "orders", partition, value: "record" })));
  }
}

const startsBalancing = (name: string, before: string, after: string) =>
  inCluster(2, { "balance.delay.ms": "0", [name]: before }, async (cluster) => {
    await createOrders(cluster, 3, 1);
    await cluster.join();
    await set(cluster, name, after);
    await cluster.until((image) => countOn(image, 3) === 1);
  });

const speedsUpMove = (name: string, others: Record<string, string>) =>
  inCluster(2, { ...others, [name]: "1" }, async (cluster) => {
    await createTopic(cluster, "orders", [[1]]);
    await fill(cluster, 1);
    const { controller, services: { io } } = cluster.node(1);
    await controller.reassignPartitions([{ topic: "orders", partition: 0, replicas: [2] }], io.deadlines.in("test", 30_000));
    await set(cluster, name, FAST);
    await cluster.until((image) => countOn(image, 1) === 0);
  });

function untilVoters(cluster: TestCluster, holds: (voters: readonly number[]) => boolean): Promise<void> {
  const { controller } = cluster.node(cluster.controllerId);
  const check = (resolve: () => void) => holds(controller.quorum().voters.map(({ id }) => id)) && resolve();
  return new Promise((resolve) => {
    controller.onApplied(() => check(resolve));
    check(resolve);
  });
}

function killFollower(cluster: TestCluster): number {
  const dead = cluster.ids.find((id) => id !== cluster.controllerId)!;
  cluster.kill(dead);
  return dead;
}

export const CLUSTER_BEHAVIOURS: Readonly<Record<string, () => Promise<void>>> = {
  "balance.enable": startsBalancing("balance.enable", "false", "true"),
  "balance.delay.ms": startsBalancing("balance.delay.ms", "3600000", "0"),
  "balance.rebuild.after.ms": inCluster(3, {}, async (cluster) => {
    await createOrders(cluster, 3, 2);
    const dead = killFollower(cluster);
    await set(cluster, "balance.rebuild.after.ms", "0");
    await cluster.until((image) => countOn(image, dead) === 0);
  }),
  "balance.copies.per.broker": inCluster(
    2,
    { "balance.delay.ms": "0", "balance.copies.per.broker": "1", "move.bytes.per.second": "1" },
    async (cluster) => {
      await createOrders(cluster, 48, 1);
      await fill(cluster, 48);
      await cluster.join();
      const moving = (image: MetadataImage) => partitionsOf(image).filter(isMoving).length;
      await cluster.until((image) => moving(image) > 0);
      expect(moving(cluster.node(1).controller.image)).toBe(8); // Eight small replicas count as one.
      await set(cluster, "balance.copies.per.broker", "2");
      await cluster.until((image) => moving(image) > 8);
    },
  ),
  "controller.quorum.size": inCluster(3, {}, async (cluster) => {
    await set(cluster, "controller.quorum.size", "1");
    await untilVoters(cluster, (voters) => voters.length === 1);
  }),
  "controller.quorum.replace.after.ms": inCluster(3, {}, async (cluster) => {
    await cluster.join();
    const dead = killFollower(cluster);
    await set(cluster, "controller.quorum.replace.after.ms", "1000");
    await untilVoters(cluster, (voters) => !voters.includes(dead));
  }),
  "move.bytes.per.second": speedsUpMove("move.bytes.per.second", {}),
  "leader.replication.throttled.rate": speedsUpMove("leader.replication.throttled.rate", { "follower.replication.throttled.rate": FAST }),
  "follower.replication.throttled.rate": speedsUpMove("follower.replication.throttled.rate", { "leader.replication.throttled.rate": FAST }),
};
