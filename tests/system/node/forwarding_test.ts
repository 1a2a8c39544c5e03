/** Tests clients that use a cluster of three nodes through one address, on listeners that forward requests. */
import { expect, test } from "bun:test";
import { Kafka, logLevel } from "kafkajs";
import { Admin, Consumer, Producer } from "../../../lib/connect.ts";
import { CreateTopics, errorCode, Fetch, ListOffsets, Produce } from "../../../lib/protocol/mod.ts";
import { batch } from "../../support/replication/partition_setup.ts";
import { TestCluster } from "../../support/cluster.ts";
import { LoadBalancer } from "../../support/load_balancer.ts";
import { TestClient } from "../../support/node/client.ts";

const FORWARDING = { "forwarding.listeners": "PLAINTEXT" };
const PARTITIONS = [0, 1, 2, 3, 4, 5];
const text = (value: Uint8Array | null): string => new TextDecoder().decode(value ?? new Uint8Array());

test("a client that reaches only one node can use all partitions and groups", async () => {
  await using cluster = await TestCluster.start({ settings: FORWARDING });
  for (const node of cluster.ids) {
    const bootstrapServers = [cluster.bootstrapServers[node - 1]!];
    const topic = `from-${node}`;
    await using admin = await Admin.connect({ bootstrapServers });
    await admin.createTopics([{ name: topic, partitions: PARTITIONS.length, replicationFactor: 2 }]);
    await using producer = await Producer.connect({ bootstrapServers });
    await Promise.all(PARTITIONS.map((partition) => producer.send({ topic, partition, value: `value ${partition}` })));

    for (const groupId of ["a", "b", "c"]) {
      await using consumer = await Consumer.connect({ bootstrapServers, groupId, autoOffsetReset: "earliest" });
      consumer.subscribe([topic]);
      const values: string[] = [];
      for await (const { value } of consumer) if (values.push(text(value)) === PARTITIONS.length) break;
      expect(values.sort()).toEqual(PARTITIONS.map((partition) => `value ${partition}`));
    }
  }
});

test("kafkajs uses the cluster through a load balancer that distributes connections to all nodes", async () => {
  using balancer = await LoadBalancer.listen();
  const settings = { ...FORWARDING, "advertised.listeners": `PLAINTEXT://127.0.0.1:${balancer.port}` };
  await using cluster = await TestCluster.start({ settings });
  balancer.targets = cluster.ids.map((id) => cluster.address(id).port);

  const kafka = new Kafka({ brokers: [`127.0.0.1:${balancer.port}`], logLevel: logLevel.NOTHING });
  const admin = kafka.admin();
  await admin.connect();
  await admin.createTopics({ topics: [{ topic: "orders", numPartitions: PARTITIONS.length, replicationFactor: 3 }] });
  const values: string[] = [];
  const received = Promise.withResolvers<void>();
  const consumers = ["g", "g", "h"].map((groupId) => kafka.consumer({ groupId, maxWaitTimeInMs: 100 }));
  for (const consumer of consumers) {
    await consumer.connect();
    await consumer.subscribe({ topic: "orders", fromBeginning: true });
    await consumer.run({
      eachMessage: ({ message }) => {
        if (values.push(String(message.value)) === 2 * PARTITIONS.length) received.resolve();
        return Promise.resolve();
      },
    });
  }
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  await producer.send({ topic: "orders", messages: PARTITIONS.map((partition) => ({ partition, value: `value ${partition}` })) });
  await received.promise;
  expect(values.sort()).toEqual(PARTITIONS.flatMap((partition) => Array<string>(2).fill(`value ${partition}`)));
  const { groups } = await admin.listGroups();
  expect(groups.map(({ groupId }) => groupId).sort()).toEqual(["g", "h"]);
  await Promise.all([...consumers, producer, admin].map((client) => client.disconnect()));
  expect([...balancer.accepted.keys()].sort()).toEqual(balancer.targets.toSorted());
});

test("an idempotent producer behind one node continues without gaps, duplicates or disorder when leaders change", async () => {
  await using cluster = await TestCluster.start({ settings: FORWARDING });
  const bootstrapServers = [cluster.bootstrapServers[0]!];
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", partitions: 3, replicationFactor: 3, configs: { "min.insync.replicas": "2" } }]);
  await using producer = await Producer.connect({ bootstrapServers, lingerMs: 0 });
  let sent = 0;
  const sends: Promise<unknown>[] = [];
  const sendFor = async (work: Promise<unknown>): Promise<void> => {
    let isDone = false;
    void work.finally(() => isDone = true);
    while (!isDone || sent % 50 !== 0) {
      const value = String(sent++);
      const sending = [0, 1, 2].map((partition) => producer.send({ topic: "orders", partition, value }));
      sends.push(...sending);
      if (sent % 10 === 0) await sending[0];
    }
    await work;
  };
  const inSync = () => cluster.until(({ topics }) => topics.get("orders")!.partitions.every(({ isr }) => isr.length === 3));
  await sendFor(inSync());
  await sendFor(cluster.stop(2));
  await sendFor(cluster.start(2).then(inSync));
  cluster.kill(3);
  await sendFor(cluster.until(({ topics }) => topics.get("orders")!.partitions.every(({ leader }) => leader === 1 || leader === 2)));
  await Promise.all(sends);

  await using consumer = await Consumer.connect({ bootstrapServers, autoOffsetReset: "earliest" });
  consumer.assign([0, 1, 2].map((partition) => ({ topic: "orders", partition })));
  const values: number[][] = [[], [], []];
  let read = 0;
  for await (const { partition, value } of consumer) {
    values[partition]!.push(Number(text(value)));
    if (++read === 3 * sent) break;
  }
  const expected = Array.from({ length: sent }, (_, at) => at);
  expect(values).toEqual([expected, expected, expected]);
});

test("a client receives fetched records although their leader has died since it sent them", async () => {
  await using cluster = await TestCluster.start({ settings: FORWARDING });
  using producer = await TestClient.connect({ address: cluster.address(1) });
  using consumer = await TestClient.connect({ address: cluster.address(1) });
  const assignments = [[1], [2]].map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }));
  const topics = [{ name: "orders", numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
  const { topicId } = (await producer.call(CreateTopics, { topics, timeoutMs: 10_000 })).topics[0]!;
  const produce = (index: number) => {
    const topicData = [{ name: "", topicId, partitionData: [{ index, records: batch(1) }] }];
    return producer.call(Produce, { acks: -1, timeoutMs: 10_000, topicData });
  };
  const fetch = (partition: number) => {
    const partitions = [{ partition, fetchOffset: 0, partitionMaxBytes: 1 << 20 }];
    return consumer.call(Fetch, { maxWaitMs: 600_000, minBytes: 1, topics: [{ topic: "", topicId, partitions }] });
  };
  const askNode2 = () =>
    producer.call(ListOffsets, {
      ...{ replicaId: -1, isolationLevel: 0 },
      topics: [{ name: "orders", partitions: [{ partitionIndex: 1, timestamp: -1 }] }],
    });
  await produce(1);

  // The records of node 2 wait on node 1 behind the first fetch.
  const fetches = [fetch(0), fetch(1)];
  while (cluster.node(2).services.fetchBudget.usedBytes === 0) await askNode2();
  await askNode2();
  cluster.kill(2);
  await askNode2();
  await produce(0);
  const sizes = (await Promise.all(fetches)).map(({ responses }) => responses[0]!.partitions[0]!.records!.length);
  expect(sizes).toEqual([batch(1).length, batch(1).length]);
});

test("a producer's second batch does not overtake a first batch that has not reached the leader", async () => {
  await using cluster = await TestCluster.start({ settings: FORWARDING });
  using client = await TestClient.connect({ address: cluster.address(1) });
  const assignments = [{ partitionIndex: 0, brokerIds: [2] }];
  const topics = [{ name: "orders", numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
  const { topicId } = (await client.call(CreateTopics, { topics, timeoutMs: 10_000 })).topics[0]!;
  const send = async (records: Uint8Array) => {
    const topicData = [{ name: "", topicId, partitionData: [{ index: 0, records }] }];
    return (await client.call(Produce, { acks: -1, timeoutMs: 10_000, topicData })).responses[0]!.partitionResponses[0]!;
  };
  const produce = async (baseSequence: number) => (await send(batch(1, { producerId: 7, producerEpoch: 0, baseSequence }))).errorCode;

  await cluster.stop(2);
  expect(await produce(0)).not.toBe(0);
  await cluster.start(2);
  while ((await send(batch(1))).errorCode !== 0);
  // The client has sent the second batch before it received the error.
  expect([await produce(1), await produce(0), await produce(1)]).toEqual([errorCode("NOT_LEADER_OR_FOLLOWER"), 0, 0]);
});
