/** Consumers whose coordinator refuses the consumer protocol (KIP-848), although the cluster supported it when they connected. */
import { expect, test } from "bun:test";
import { KafkaError, openConsumer } from "../../../../lib/client/mod.ts";
import type { ConsumerOptions } from "../../../../lib/client/types.ts";
import { Admin, Consumer } from "../../../../lib/connect.ts";
import { UpdateFeatures } from "../../../../lib/protocol/mod.ts";
import { Broker } from "../../../../mod.ts";
import { io, soon } from "../../../support/client/setup.ts";
import { FakeCluster } from "./fake_cluster.ts";
import { append, clusterOf, consumer, pollUntil, readTogether, RebalanceLog, valuesOf } from "../../../support/client/consumer_setup.ts";

const T0 = { topic: "t", partition: 0 };
const SAFE_DOWNGRADE = 2;
const ADVICE = `set "groupProtocol" to "classic"`;

const start = (settings: Record<string, string> = {}) =>
  Broker.start({ storage: "memory", topics: [{ name: "t", partitions: 2 }], settings });

const connect = ({ bootstrapServers }: Broker, options: Partial<ConsumerOptions> = {}) =>
  Consumer.connect({ bootstrapServers, groupId: "g", autoOffsetReset: "earliest", fetchMaxWaitMs: 50, ...options });

/** Makes the broker answer heartbeats with UNSUPPORTED_VERSION, like Apache Kafka with `group.coordinator.rebalance.protocols=classic`. */
async function disableConsumerProtocol(broker: Broker): Promise<void> {
  await using cluster = clusterOf(broker);
  const featureUpdates = [{ feature: "group.version", maxVersionLevel: 0, allowDowngrade: true, upgradeType: SAFE_DOWNGRADE }];
  const reply = await cluster.call("any", UpdateFeatures, { timeoutMs: 10_000, featureUpdates, validateOnly: false }, { deadline: soon() });
  expect(reply.errorCode).toBe(0);
}

test.each([["names", ["t"]], ["a pattern", /^t$/]] as const)(
  "a default consumer uses the classic protocol if the consumer protocol is disabled (subscribed by %s)",
  async (_, topics) => {
    await using broker = await start();
    await using cluster = clusterOf(broker);
    await append(cluster, "t", 0, ["a"]);
    const log = new RebalanceLog();
    await using reader = await connect(broker, log.callbacks);
    await disableConsumerProtocol(broker);
    reader.subscribe(topics);
    expect(valuesOf(await pollUntil(reader, (records) => records.length === 1))).toEqual(["a"]);
    await reader.commit();
    expect((await reader.committed([T0]))[0]?.offset).toBe(1);
    expect(log.events).toEqual(["assigned t-0 t-1"]);
    await using admin = await Admin.connect({ bootstrapServers: broker.bootstrapServers });
    expect((await admin.listGroups()).map(({ type }) => type)).toEqual(["classic"]);
  },
);

test("a default consumer joins a classic group that the broker refuses to convert", async () => {
  await using broker = await start({ "group.consumer.migration.policy": "disabled" });
  await using classic = consumer(broker, { groupId: "g", groupProtocol: "classic" });
  classic.subscribe(["t"]);
  await pollUntil(classic, () => classic.assignment.length === 2);
  await using reader = await connect(broker);
  reader.subscribe(["t"]);
  await readTogether([classic, reader], () => classic.assignment.length === 1 && reader.assignment.length === 1);
  expect(reader.assignment).not.toEqual(classic.assignment);
});

test("a member loses its partitions and joins again if the consumer protocol is disabled later", async () => {
  const settings = { "group.consumer.min.heartbeat.interval.ms": "50", "group.consumer.heartbeat.interval.ms": "50" };
  await using broker = await start(settings);
  const log = new RebalanceLog();
  // The static member takes its own place. Any other member must wait until the old session expires.
  await using reader = await connect(broker, { ...log.callbacks, groupInstanceId: "one" });
  reader.subscribe(["t"]);
  await pollUntil(reader, () => reader.assignment.length === 2);
  await disableConsumerProtocol(broker);
  await pollUntil(reader, () => log.events.length === 3);
  expect(log.events).toEqual(["assigned t-0 t-1", "lost t-0 t-1", "assigned t-0 t-1"]);
});

test("a consumer that asks for the consumer protocol fails with advice if the protocol is disabled", async () => {
  await using broker = await start();
  await disableConsumerProtocol(broker);
  await using reader = await connect(broker, { groupProtocol: "consumer" });
  reader.subscribe(["t"]);
  await expect(pollUntil(reader, () => false)).rejects.toThrow(ADVICE);
  await expect(reader.poll(0)).rejects.toThrow("group.coordinator.rebalance.protocols");
});

test("a consumer that asks for the consumer protocol fails with advice if the broker lacks the API", async () => {
  const cluster = new FakeCluster(1);
  cluster.on["ConsumerGroupHeartbeat"] = () => Promise.reject(new KafkaError("UNSUPPORTED_VERSION", "Cannot send the heartbeat"));
  await using reader = openConsumer(io, { bootstrapServers: "fake:1", groupId: "g", groupProtocol: "consumer" }, cluster);
  reader.subscribe(["t"]);
  await expect(pollUntil(reader, () => false)).rejects.toThrow(ADVICE);
});

test("a default consumer reports other errors of the consumer protocol", async () => {
  await using broker = await start({ "group.consumer.max.size": "1" });
  await using first = await connect(broker);
  first.subscribe(["t"]);
  await pollUntil(first, () => first.assignment.length === 2);
  await using second = await connect(broker);
  second.subscribe(["t"]);
  // Only the consumer protocol has the broker's own message.
  await expect(pollUntil(second, () => false)).rejects.toThrow("Group g has 1 members, and the maximum is 1");
});
