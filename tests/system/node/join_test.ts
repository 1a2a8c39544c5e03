/** Nodes that join a running cluster. */
import { expect, test } from "bun:test";
import { Admin } from "../../../lib/connect.ts";
import { rescue } from "../../../lib/node/mod.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { TestAuthority } from "../../support/security/certificates.ts";
import { DIRECTORY, joining, peerAddressOf, TestCluster } from "../../support/cluster.ts";
import { changeByte } from "../../support/files.ts";
import { allInSync, createTopic, inEachPartition, readAll, startWithOrders, useLog, write } from "../../support/node/orders.ts";

const collectLog = useLog();
const FEW_PARTITIONS = { "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1" };
const FIRST = { "peer.listener": peerAddressOf(1) };
const NO_ID = { "node.id": "" };
const JOIN = "controller.quorum.bootstrap.servers";

const startFirst = (settings: Readonly<Record<string, string>> = {}) =>
  TestCluster.start({ nodes: 1, settings, settingsOf: (id) => id === 1 ? FIRST : {} });
const soon = (cluster: TestCluster, id: number) => cluster.node(id).services.io.deadlines.in("test", 30_000);

test("one node with data grows into three, and its internal topics and defaults follow", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, settings: { ...FEW_PARTITIONS, "group.initial.rebalance.delay.ms": "0" } });
  await createTopic(cluster, "orders", [[1], [1], [1]]);
  await write(cluster, "alone");
  await readAll(cluster, "readers");
  const transactions = { name: "__transaction_state", partitions: 1, replicationFactor: 1, assignments: [] };
  const configs = [{ name: "min.insync.replicas", value: "1" }];
  await cluster.node(1).controller.createTopics([{ ...transactions, configs }], false, soon(cluster, 1));
  await cluster.stop(1);
  await cluster.start(1, FIRST);

  const [second, third] = await Promise.all([cluster.join(NO_ID), cluster.join(NO_ID), write(cluster, "growing")]);
  expect([second, third].map(({ services }) => services.nodeId).sort()).toEqual([nodeId(2), nodeId(3)]);
  await cluster.until(({ topics }) =>
    [...topics.values()].every(({ internal, partitions }) => !internal || partitions[0]!.isr.length === 3)
  );
  expect(second.controller.image.topics.get("__transaction_state")!.configs.get("min.insync.replicas")).toBe("2");
  expect(cluster.ids.map((id) => cluster.node(id).services.settings.defaultReplicationFactor)).toEqual([3, 3, 3]);
  expect(await readAll(cluster)).toEqual(inEachPartition("alone", "growing"));

  await cluster.stop(1);
  await expect(cluster.start(1)).rejects.toThrow('it belongs to a cluster of 3 nodes. Start with "--peer-listen" as before');
});

test("a node keeps its id and finds its cluster at a new address, without the addresses in its settings", async () => {
  await using cluster = await startFirst();
  await cluster.join(NO_ID);
  await cluster.stop(2);
  const { services, controller } = await cluster.start(2, { ...NO_ID, [JOIN]: "gone:9093", "peer.listener": "moved:9093" });
  expect([services.nodeId, controller.image.nodes.get(nodeId(2))!.address.host]).toEqual([nodeId(2), "moved"]);
});

test("nodes find each other through their settings after all have moved", async () => {
  await using cluster = await startFirst();
  await cluster.join();
  for (const id of [2, 1]) await cluster.stop(id);
  await Promise.all([
    cluster.start(1, { "controller.quorum.voters": "", "peer.listener": "first:9093" }),
    cluster.start(2, { [JOIN]: "first:9093", "peer.listener": "second:9093" }),
  ]);
  await cluster.until(({ nodes }) => [...nodes.values()].map(({ address }) => address.host).sort().join() === "first,second");
});

test("a founder without data returns with --join at another address, which the others prefer to their settings", async () => {
  await using cluster = await startWithOrders();
  await write(cluster, "before");
  await cluster.stop(3);
  cluster.replaceDisk(3);
  await cluster.start(3, { ...joining(3, [1]), "peer.listener": "replacement:9093" });
  await allInSync(cluster);
  expect(await readAll(cluster)).toEqual(inEachPartition("before"));
});

test("a first node that has lost its data and starts a cluster with the same id stays apart from the old one", async () => {
  const log = collectLog();
  await using cluster = await startFirst({ "cluster.id": "4L6g3nShT-eMCtK--X86sw" });
  await cluster.join();
  await createTopic(cluster, "orders", [[2]]);
  cluster.kill(1);
  cluster.replaceDisk(1);
  // If node 2 connects during the start, the start is refused instead. The next test covers that.
  const reconnect = cluster.isolate(2);
  const { controller } = await cluster.start(1);
  reconnect();
  await log.until("belong to two clusters that were started separately");
  expect([controller.image.nodes.size, cluster.node(2).controller.image.topics.has("orders")]).toEqual([1, true]);
});

test("a first node that has lost its data does not serve a second cluster while the first one runs", async () => {
  await using cluster = await startFirst(FEW_PARTITIONS);
  await Promise.all([cluster.join(), cluster.join()]);
  await createTopic(cluster, "orders", [[1, 2, 3], [2, 3, 1], [3, 1, 2]]);
  await cluster.until(() => cluster.ids.every((id) => cluster.node(id).controller.quorum().voters.length === 3));
  await write(cluster, "before");
  await cluster.stop(1);
  cluster.replaceDisk(1);
  const exit = cluster.nextFailure();
  const why = await cluster.start(1).then(() => exit, String);
  expect(why).toMatch(/a running cluster has node 1 at this address.*"--node-id 1 --join node-[23]:/);
  cluster.kill(1);
  cluster.failures.length = 0;

  cluster.replaceDisk(1);
  await cluster.start(1, joining(1, [2]));
  await allInSync(cluster);
  expect(await readAll(cluster)).toEqual(inEachPartition("before"));
});

test("a removed node exits, and cannot start again with its directory, also if that is damaged", async () => {
  await using cluster = await startFirst();
  await cluster.join();
  const exit = cluster.nextFailure();
  expect(await cluster.node(1).controller.removeNode(nodeId(1), soon(cluster, 1))).toMatchObject({ ok: false });
  expect(await cluster.node(1).controller.removeNode(nodeId(2), soon(cluster, 1))).toMatchObject({ ok: true });
  expect(await exit).toStartWith("Node 2: node 2 was removed from the cluster");
  cluster.kill(2);
  cluster.failures.length = 0;
  await expect(cluster.start(2)).rejects.toThrow("Cannot start: node 2 was removed from the cluster");
  await changeByte(cluster.disk(2), `${DIRECTORY}/raft/state`, () => 20);
  await expect(cluster.start(2)).rejects.toThrow("Cannot start: node 2 was removed from the cluster");
  expect((await cluster.join(NO_ID)).services.nodeId).toBe(nodeId(3));
});

test("a join is refused with advice, and adds no node", async () => {
  await using cluster = await startFirst({ "cluster.secret": "the secret of the cluster", "admin.listener": "127.0.0.1:0" });
  const { adminAddress, controller } = cluster.node(1);
  const refusals = [
    [{ "cluster.secret": "the secret of another cluster" }, "no secret in common"],
    [{ "cluster.secret": "" }, "the new node has not proved that it knows the cluster's secret"],
    [{ "cluster.id": "4L6g3nShT-eMCtK--X86sw" }, 'and this node belongs to "4L6g3nShT-eMCtK--X86sw"'],
    [{ "node.id": "1" }, "it is node 1 itself"],
    [{ "peer.advertised.listener": peerAddressOf(1) }, 'To replace that node, start with "--node-id 1"'],
    [{ [JOIN]: cluster.bootstrapServers[0]! }, "it is for Kafka clients"],
    [{ [JOIN]: `127.0.0.1:${adminAddress!.port}` }, "it uses another protocol, such as HTTP"],
  ] as const;
  for (const [settings, message] of refusals) {
    await expect(cluster.join({ ...NO_ID, [JOIN]: peerAddressOf(1), ...settings })).rejects.toThrow(message);
  }
  expect(controller.image.nodes.size).toBe(1);
  await cluster.stop(1);
  await expect(cluster.start(1, joining(1, [2]))).rejects.toThrow("it has the data of a single node");
});

test("a new node cannot take the id of a running node", async () => {
  await using cluster = await startFirst();
  await cluster.join();
  await expect(cluster.join({ "node.id": "2", [JOIN]: peerAddressOf(1) })).rejects.toThrow("node 2 is running");
});

test("with mutual TLS, only a super user may join from a new host", async () => {
  const ca = new TestAuthority();
  const tlsOf = (name: string, id: number) => {
    const { key, certificate } = ca.issue(name, { altNames: [`node-${id}`] });
    return { "ssl.keystore.key": key, "ssl.keystore.certificate.chain": certificate };
  };
  const settings = {
    "listener.security.protocol.map": "CONTROLLER:SSL",
    "ssl.truststore.certificates": ca.certificate,
    "ssl.client.auth": "required",
    "super.users": "User:CN=node",
  };
  await using cluster = await TestCluster.start({
    nodes: 1,
    settings,
    settingsOf: (id) => id === 1 ? { ...FIRST, ...tlsOf("node", 1) } : {},
  });
  await cluster.join(tlsOf("node", 2));
  await expect(cluster.join(tlsOf("client", 3))).rejects.toThrow('its subject is not in "super.users"');
  expect(cluster.node(1).controller.image.nodes.size).toBe(2);
});

test("a controller serves HTTP but no Kafka clients, and a broker that does not vote can be rescued", async () => {
  const roles = (id: number) => id === 1 ? { ...FIRST, "process.roles": "controller" } : { "process.roles": "broker" };
  await using cluster = await TestCluster.start({ nodes: 1, settings: { "admin.listener": "127.0.0.1:0" }, settingsOf: roles });
  await cluster.join();
  const get = (path: string) => fetch(`http://127.0.0.1:${cluster.node(1).adminAddress!.port}${path}`);
  expect([cluster.node(1).listeners, (await get("/readyz")).status, (await get("/metrics")).status]).toEqual([[], 200, 200]);
  expect(await (await get("/v1/cluster")).json()).toMatchObject({
    brokers: [{ id: 2 }],
    nodes: [{ id: 1, roles: ["controller"], isVoter: true }, { id: 2, roles: ["broker"], isVoter: false, address: peerAddressOf(2) }],
  });
  expect(await (await get("/v1/diagnosis")).json()).toMatchObject({ nodes: [1, 2], findings: [] });
  {
    await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers.slice(1) });
    expect(await admin.describeCluster()).toMatchObject({ controller: 2, nodes: [{ id: 2 }] });
    await admin.createTopics([{ name: "orders", partitions: 3 }]);
  }
  await write(cluster, "before");

  for (const id of [2, 1]) await cluster.stop(id);
  await rescue({ ...createMemoryIo({ onFatal() {} }), disk: cluster.disk(2) }, DIRECTORY);
  await expect(cluster.start(2)).rejects.toThrow('it is a voter, so "process.roles" must contain "controller"');
  await cluster.start(2, { "process.roles": "broker,controller" });
  expect(await readAll(cluster)).toEqual(inEachPartition("before"));
});
