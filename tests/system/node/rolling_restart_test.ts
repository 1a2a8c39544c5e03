/** Restarts all nodes of a cluster, one after the other, while kafkajs uses it with its default settings. */
import { expect, test } from "bun:test";
import { Kafka, logLevel } from "kafkajs";
import { TestCluster } from "../../support/cluster.ts";

const PARTITIONS = [0, 1, 2, 3, 4, 5];

test("a producer and a consumer group survive the restart of all nodes", async () => {
  await using cluster = await TestCluster.start();
  const problems: string[] = [];
  const kafka = new Kafka({ brokers: cluster.bootstrapServers, logLevel: logLevel.NOTHING });
  const admin = kafka.admin();
  await admin.connect();
  await admin.createTopics({ topics: [{ topic: "orders", numPartitions: PARTITIONS.length, replicationFactor: 3 }] });
  const received = new Set<string>();
  let wake = (): void => {};
  const consumers = [1, 2].map(() => kafka.consumer({ groupId: "readers", maxWaitTimeInMs: 100, heartbeatInterval: 500 }));
  await Promise.all(consumers.map(async (consumer) => {
    consumer.on(consumer.events.CRASH, ({ payload }) => void problems.push(String(payload.error)));
    await consumer.connect();
    await consumer.subscribe({ topic: "orders", fromBeginning: true });
    await consumer.run({
      eachMessage: ({ message }) => {
        received.add(String(message.value));
        wake();
        return Promise.resolve();
      },
    });
  }));
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  let sent = 0;
  const send = async (): Promise<void> => {
    // One request per partition: if a request concerns several leaders and one of them changes, kafkajs loses records.
    await Promise.all(PARTITIONS.map((partition) => producer.send({ topic: "orders", messages: [{ partition, value: String(sent++) }] })));
  };
  const sendDuring = async (work: Promise<unknown>): Promise<void> => {
    let isDone = false;
    void work.finally(() => isDone = true);
    while (!isDone) await send();
    await work;
  };
  const inSync = () =>
    cluster.until(({ topics }) => [...topics.values()].every(({ partitions }) => partitions.every(({ isr }) => isr.length === 3)));
  for (const node of cluster.ids) {
    await sendDuring(inSync());
    await sendDuring(cluster.stop(node));
    await send();
    await sendDuring(cluster.start(node));
  }
  await send();
  while (received.size < sent && problems.length === 0) await new Promise<void>((resolve) => wake = resolve);
  expect([problems, received.size]).toEqual([[], sent]);
  await Promise.all([...consumers, producer, admin].map((client) => client.disconnect()));
});
