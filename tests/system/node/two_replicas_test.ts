/** The default of `min.insync.replicas`, which depends on the number of replicas. */
import { expect, test } from "bun:test";
import { Admin, Producer } from "../../../lib/connect.ts";
import { TestCluster } from "../../support/cluster.ts";

const NAME = "min.insync.replicas";

test("a topic with two replicas stays writable and readable with one node down", async () => {
  await using cluster = await TestCluster.start();
  const { bootstrapServers } = cluster;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "pair", assignments: new Map([[0, [3, 1]], [1, [1, 3]]]) }]);
  await using producer = await Producer.connect({ bootstrapServers });

  cluster.kill(3);
  await Promise.all([0, 1].map((partition) => producer.send({ topic: "pair", partition, value: "a" })));
  const ends = await admin.listOffsets([0, 1].map((partition) => ({ topic: "pair", partition, position: "latest" })));
  expect(ends).toMatchObject([{ value: 1 }, { value: 1 }]);
  // The stopped replica lacks committed records now, and must not be elected.
  expect(cluster.node(1).controller.image.topics.get("pair")!.partitions).toMatchObject([{ elr: [] }, { elr: [] }]);
});

test.each([[{}, ["1", "1", "2"]], [{ [NAME]: "2" }, ["2", "2", "2"]]])(
  "with the settings %j, topics with one, two and three replicas report the minimums %j",
  async (settings, expected) => {
    await using cluster = await TestCluster.start({ settings });
    await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
    const topics = [1, 2, 3].map((replicationFactor) => ({ name: `t${replicationFactor}`, partitions: 1, replicationFactor }));
    await admin.createTopics(topics);
    await cluster.until((image) => image.topics.size === topics.length);
    const described = await admin.describeConfigs(topics.map(({ name }) => ({ type: "topic", name })));
    expect(described.map((row) => row.ok && row.value.find(({ name }) => name === NAME)!.value)).toEqual(expected);
  },
);

test("a configured minimum of 2 also applies to two replicas", async () => {
  await using cluster = await TestCluster.start({ settings: { [NAME]: "2" } });
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.createTopics([{ name: "pair", assignments: new Map([[0, [1, 3]]]) }]);
  cluster.kill(3);
  await cluster.until(({ topics }) => topics.get("pair")?.partitions[0]?.isr.length === 1);
  expect(cluster.node(1).controller.image.topics.get("pair")!.partitions).toMatchObject([{ elr: [3] }]);
});
