/** The connection pool against an embedded broker: metadata, coordinators and connections. */
import { expect, test } from "bun:test";
import { createServer } from "node:net";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { KafkaError, openCluster } from "../../../lib/client/mod.ts";
import { ApiVersions, CreateTopics, DescribeCluster, Fetch, Metadata } from "../../../lib/protocol/mod.ts";
import { Broker } from "../../../mod.ts";
import { io, soon } from "../../support/client/setup.ts";

test("cluster.call() sends to any node, to a node id and to the controller", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["orders"] });
  await using cluster = openCluster(io, { bootstrapServers: broker.bootstrapServers });
  const nodes = await cluster.nodes(soon());
  expect(nodes).toMatchObject([{ host: "127.0.0.1", port: broker.address.port }]);
  for (const target of ["any", "controller", nodes[0]!.id] as const) {
    const { brokers } = await cluster.call(target, DescribeCluster, { includeClusterAuthorizedOperations: false }, { deadline: soon() });
    expect(brokers).toMatchObject([{ port: broker.address.port }]);
  }
  expect(await cluster.clusterId(soon())).toHaveLength(22);
});

test("cluster.call() pipelines 300 concurrent requests and matches the responses", async () => {
  await using broker = await Broker.start({ storage: "memory" });
  await using cluster = openCluster(io, { bootstrapServers: broker.bootstrapServers });
  const names = Array.from({ length: 300 }, (_, i) => `topic-${i}`);
  const replies = await Promise.all(
    names.map((name) =>
      cluster.call("any", Metadata, { topics: [{ name, topicId: "AAAAAAAAAAAAAAAAAAAAAA" as never }], allowAutoTopicCreation: false }, {
        deadline: soon(),
      })
    ),
  );
  expect(replies.map(({ topics }) => topics[0]!.name)).toEqual(names);
});

test("cluster.topics() returns existing topics and errors for missing ones, and caches the existing ones", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["orders", { name: "clicks", partitions: 3 }] });
  await using cluster = openCluster(io, { bootstrapServers: broker.bootstrapServers });
  const found = await cluster.topics(["orders", "clicks", "nowhere"], soon());
  expect([...found.keys()].toSorted()).toEqual(["clicks", "nowhere", "orders"]);
  expect(found.get("clicks")).toMatchObject({ name: "clicks", partitions: [{ partition: 0 }, { partition: 1 }, { partition: 2 }] });
  const missing = found.get("nowhere");
  expect(missing).toBeInstanceOf(KafkaError);
  expect(missing).toMatchObject({ error: "UNKNOWN_TOPIC_OR_PARTITION", retriable: true });
  expect((await cluster.topics(["orders"], soon())).get("orders")).toBe(found.get("orders")!);
  cluster.forgetTopic("orders");
  expect((await cluster.topics(["orders"], soon())).get("orders")).not.toBe(found.get("orders")!);
});

test("cluster.topics() creates a missing topic if allowed", async () => {
  await using broker = await Broker.start({ storage: "memory" });
  await using cluster = openCluster(io, { bootstrapServers: broker.bootstrapServers });
  const topic = await cluster.retry(soon(), async () => {
    const found = (await cluster.topics(["fresh"], soon(), true)).get("fresh")!;
    if (found instanceof KafkaError) throw found;
    return found;
  });
  expect(topic.partitions.length).toBeGreaterThan(0);
});

test("cluster.hintLeader() applies only a newer leader epoch, and older metadata does not revert it", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["orders"] });
  await using cluster = openCluster(io, { bootstrapServers: broker.bootstrapServers });
  const leaderOf = async () => {
    const topic = (await cluster.topics(["orders"], soon())).get("orders")!;
    if (topic instanceof KafkaError) throw topic;
    return topic.partitions[0]!;
  };
  const { leader, leaderEpoch } = await leaderOf();
  const orders = (await cluster.allTopics(soon())).find(({ name }) => name === "orders")!;
  cluster.hintLeader(orders, 0, 77, leaderEpoch, null);
  expect(await leaderOf()).toMatchObject({ leader, leaderEpoch });
  cluster.hintLeader(orders, 0, 77, leaderEpoch + 1, { id: 77, host: "localhost", port: 1, rack: null });
  expect(await leaderOf()).toMatchObject({ leader: 77, leaderEpoch: leaderEpoch + 1 });
  cluster.forgetTopic("orders");
  expect(await leaderOf()).toMatchObject({ leader: 77, leaderEpoch: leaderEpoch + 1 });
});

test("cluster.coordinator() finds 200 groups concurrently", async () => {
  await using broker = await Broker.start({ storage: "memory" });
  await using cluster = openCluster(io, { bootstrapServers: broker.bootstrapServers });
  const [node] = await cluster.nodes(soon());
  const found = await Promise.all(Array.from({ length: 200 }, (_, i) => cluster.coordinator("group", `g${i}`, soon())));
  expect(new Set(found)).toEqual(new Set([node!.id]));
});

test("cluster.call() skips bootstrap servers that are unreachable or do not respond", async () => {
  await using broker = await Broker.start({ storage: "memory" });
  // Accepts connections but never responds.
  const silent = createServer(() => {}).listen(0, "127.0.0.1");
  await once(silent, "listening");
  const { port } = silent.address() as AddressInfo;
  await using cluster = openCluster(io, { bootstrapServers: ["127.0.0.1:1", `127.0.0.1:${port}`, broker.bootstrapServers] });
  expect(await cluster.nodes(soon(5_000))).toMatchObject([{ port: broker.address.port }]);
  silent.close();
});

test("cluster.call() connects to an IPv6 listener", async () => {
  await using broker = await Broker.start({ storage: "memory", listen: "[::1]:0" });
  await using cluster = openCluster(io, { bootstrapServers: broker.bootstrapServers });
  expect(broker.bootstrapServers).toStartWith("[::1]:");
  expect(await cluster.nodes(soon())).toMatchObject([{ host: "::1", port: broker.address.port }]);
});

test("cluster.versionOf() returns the newest common version, and call() fails if there is none", async () => {
  await using broker = await Broker.start({ storage: "memory" });
  await using cluster = openCluster(io, { bootstrapServers: broker.bootstrapServers });
  expect(await cluster.versionOf("any", Fetch, soon())).toBe(Fetch.maxVersion);
  expect(await cluster.versionOf("any", ApiVersions, soon())).toBe(5);
  const call = cluster.call("any", CreateTopics, { topics: [], timeoutMs: 1 }, { deadline: soon(), minVersion: 99 });
  await expect(call).rejects.toMatchObject({ error: "UNSUPPORTED_VERSION", retriable: false });
});

test("cluster.close() fails all current and later calls with a non-retriable error", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["orders"] });
  const cluster = openCluster(io, { bootstrapServers: broker.bootstrapServers });
  const topic = (await cluster.topics(["orders"], soon())).get("orders")!;
  if (topic instanceof KafkaError) throw topic;
  const pendingFetch = cluster.call(topic.partitions[0]!.leader, Fetch, {
    maxWaitMs: 60_000,
    minBytes: 1,
    maxBytes: 1000,
    topics: [{ topic: "orders", topicId: topic.topicId as never, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }] }],
  }, { deadline: soon(60_000), channel: "fetch" });
  const failed = pendingFetch.catch((error: unknown) => error);
  await cluster.nodes(soon());
  await cluster.close();
  expect(await failed).toMatchObject({ error: "NETWORK_EXCEPTION", retriable: false });
  const describeCluster = () => cluster.call("any", DescribeCluster, { includeClusterAuthorizedOperations: false }, { deadline: soon() });
  await expect(cluster.retry(soon(), describeCluster)).rejects.toThrow("closed");
});

test("openCluster() rejects invalid options and names them", () => {
  const openWith = (options: Record<string, unknown>) => () => openCluster(io, { bootstrapServers: "localhost:1", ...options });
  for (const bootstrapServers of ["", "localhost", "localhost:", "localhost:99999", "::1:9092", "http://localhost:1"]) {
    expect(openWith({ bootstrapServers })).toThrow("Cannot use the options");
  }
  expect(openWith({ requestTimeoutMs: 0 })).toThrow('"requestTimeoutMs" is 0, expected an integer of at least 1');
  expect(openWith({ retryBackoffMs: NaN })).toThrow('"retryBackoffMs"');
});
