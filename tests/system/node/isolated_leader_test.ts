/** A leader that is cut off from the other nodes, but not from its clients. */
import { expect, test } from "bun:test";
import { Admin, Producer } from "../../../lib/connect.ts";
import { Fetch, ZERO_UUID } from "../../../lib/protocol/mod.ts";
import { TestCluster } from "../../support/cluster.ts";
import { KafkaClient } from "../../support/node/kafka_client.ts";

const TOPIC = "orders";
const NO_ERROR = 0;

test("clients of a partition leader that is cut off from the other nodes continue with the new leader", async () => {
  await using cluster = await TestCluster.start();
  const { bootstrapServers, controllerId } = cluster;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: TOPIC, partitions: 3, replicationFactor: 3 }]);
  const { partitions } = cluster.node(1).controller.image.topics.get(TOPIC)!;
  const { partition, leader } = partitions.find((one) => one.leader !== controllerId)!;
  await using producer = await Producer.connect({ bootstrapServers });
  await producer.send({ topic: TOPIC, partition, value: "old" });
  using consumer = await KafkaClient.connect(cluster.address(leader));
  /** Asks the earlier leader for the next record. Returns null if it closes the connection. */
  const fetch = async () => {
    const next = { partition, fetchOffset: 1, partitionMaxBytes: 1_000 };
    const limits = { maxWaitMs: 0, minBytes: 0, maxBytes: 1_000, sessionEpoch: -1 };
    consumer.send(Fetch, 12, { ...limits, topics: [{ topic: TOPIC, topicId: ZERO_UUID, partitions: [next] }] });
    const answer = await consumer.answer(Fetch, 12);
    return answer === null ? null : answer.responses[0]!.partitions[0]!.errorCode;
  };
  expect(await fetch()).toBe(NO_ERROR);

  cluster.isolate(leader);
  await producer.send({ topic: TOPIC, partition, value: "new" });
  expect(await fetch()).not.toBe(NO_ERROR);
});
