/** Tests the embedded cluster through the public API. */
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { mkdtemp, rm } from "node:fs/promises";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Cluster, type ClusterNode, Consumer, Producer, useCluster } from "../../../mod.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";

setDefaultTimeout(60_000);

let clock: Disposable;
beforeAll(() => void (clock = useSteadyClock()));
afterAll(() => clock[Symbol.dispose]());

const valuesOf = async (cluster: Cluster, topic = "orders") => (await cluster.records(topic)).map(({ value }) => value);
const failureOf = (call: Promise<unknown>): Promise<string> => call.then(() => "no error", (error) => `${error.name}: ${error.message}`);
const othersThan = (cluster: Cluster, node: ClusterNode) => cluster.nodes.filter((other) => other !== node);

/** Returns "connected" or the code of the error. */
function dial({ address }: ClusterNode): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(address, () => (socket.destroy(), resolve("connected")));
    socket.on("error", (error: NodeJS.ErrnoException) => resolve(error.code!));
  });
}

describe("Cluster", () => {
  test("keeps records, offsets and events when leaders are killed, and a node returns to its address", async () => {
    await using cluster = await Cluster.start({ topics: ["orders", "deleted"], settings: { "offsets.topic.num.partitions": "2" } });
    const events: string[] = [];
    cluster.on("topicDeleted", ({ topic }) => void events.push(topic));
    cluster.on("recordsAppended", ({ baseOffset, count }) => void events.push(`${baseOffset}+${count}`));
    await cluster.deleteTopic("deleted");
    const { bootstrapServers } = cluster;
    await using producer = await Producer.connect({ bootstrapServers });
    await producer.send({ topic: "orders", value: "a" });
    {
      await using consumer = await Consumer.connect({ bootstrapServers, groupId: "billing", autoOffsetReset: "earliest" });
      consumer.subscribe(["orders"]);
      for await (const _ of consumer) break;
      await consumer.commit();
    }
    const leader = await cluster.leader("orders");
    await cluster.moveCoordinator("billing", { to: leader });
    const both = cluster.records("orders", { count: 2 });

    await leader.kill();
    expect([leader.state, await dial(leader)]).toEqual(["stopped", "ECONNREFUSED"]);
    expect(await valuesOf(cluster)).toEqual(["a"]);
    expect((await cluster.leader("orders")).id).not.toBe(leader.id);
    expect((await cluster.coordinator("billing")).id).not.toBe(leader.id);
    await producer.send({ topic: "orders", value: "b" });
    expect((await both).length).toBe(2);
    expect(await cluster.lag("billing")).toEqual([{ topic: "orders", partition: 0, committedOffset: 1, lag: 1 }]);

    await leader.restart();
    await cluster.waitUntilHealthy();
    expect([await dial(leader), cluster.bootstrapServers, cluster.topics]).toEqual(["connected", bootstrapServers, ["orders"]]);
    await cluster.moveLeader("orders", 0, { to: leader.id });
    expect(await valuesOf(cluster)).toEqual(["a", "b"]);
    expect(events).toEqual(["deleted", "0+1", "1+1"]);
  });

  test("moves leaders, also to a node without a replica, and the controller", async () => {
    await using cluster = await Cluster.start({ topics: [{ name: "orders", replicationFactor: 1 }] });
    await cluster.produce("orders", ["a"]);
    const [leader, controller] = [await cluster.leader("orders"), await cluster.controller()];
    const next = await cluster.moveLeader("orders");
    expect([next.id === leader.id, (await cluster.leader("orders")).id]).toEqual([false, next.id]);
    const elected = await cluster.moveController();
    expect([elected.id === controller.id, (await cluster.controller()).id]).toEqual([false, elected.id]);
    await leader.stop();
    expect(await valuesOf(cluster)).toEqual(["a"]);
    expect(await failureOf(cluster.moveLeader("orders", 0, { to: leader, timeoutMs: 0 }))).toContain(`node ${leader.id} is stopped`);
  });

  test("replaces a leader that is paused, isolated, or has a bad disk, and heals it", async () => {
    const faults: Record<string, (node: ClusterNode) => unknown> = {
      "is paused": (node) => node.pause(),
      "is isolated": (node) => node.isolate(),
      "has a slow disk": (node) => node.slowDisk(Infinity),
      "has a full disk": (node) => node.fillDisk(),
    };
    await Promise.all(
      Object.entries(faults).map(async ([problem, inject]) => {
        // The clusters share one event loop. With a much shorter limit, their work could make a healthy disk look slow.
        await using cluster = await Cluster.start({ topics: ["orders"], settings: { "wal.sync.stall.ms": "1500" } });
        const [node] = othersThan(cluster, await cluster.controller()) as [ClusterNode];
        await cluster.moveLeader("orders", 0, { to: node });
        await cluster.produce("orders", ["a"]);
        await inject(node);
        // A node notices a slow disk only when it writes.
        await cluster.createTopic("other");
        await cluster.waitFor(async () => await cluster.leader("orders") !== node);
        await cluster.produce("orders", ["b"]);
        expect(await failureOf(cluster.waitUntilHealthy({ timeoutMs: 0 }))).toBe(
          `WaitTimeoutError: cluster.waitUntilHealthy() timed out after 0 ms: node ${node.id} ${problem}`,
        );
        await cluster.heal();
        await cluster.moveLeader("orders", 0, { to: node });
        expect([await valuesOf(cluster), node.failure]).toEqual([["a", "b"], null]);
      }),
    );
  });

  test("a paused node answers only after it is resumed, and a killed node ends the calls in progress", async () => {
    await using cluster = await Cluster.start({ topics: ["orders"], admin: true });
    const node = await cluster.leader("orders");
    const ask = ({ adminAddress }: ClusterNode) => fetch(`http://127.0.0.1:${adminAddress!.port}/readyz`).then(({ status }) => status);
    node.pause();
    let status = 0;
    const asked = ask(node).then((result) => status = result);
    for (const other of othersThan(cluster, node)) await ask(other);
    expect([status, node.state, await dial(node)]).toEqual([0, "paused", "connected"]);
    node.resume();
    // After a long pause, the node is not ready until it has reached the controller again.
    expect([200, 503]).toContain(await asked);
    await cluster.waitUntilHealthy();

    const leader = await cluster.leader("orders");
    for (const other of othersThan(cluster, leader)) other.pause();
    const produced = failureOf(cluster.produce("orders", ["a"]));
    await ask(leader);
    await leader.kill();
    expect(await produced).toContain(`may or may not have taken effect: node ${leader.id} stopped responding`);
    expect(await failureOf(leader.start({ timeoutMs: 0 }))).toMatch(/needs a majority of the nodes; .*node \d is paused/);
    const waiting = failureOf(cluster.leader("orders"));
    await cluster.close();
    expect(await waiting).toContain("Closed");
    expect(await Promise.all(cluster.nodes.map(dial))).toEqual(Array(3).fill("ECONNREFUSED"));
  });

  test("node.fillDisk() resolves if the disk is healed before the node notices", async () => {
    await using cluster = await Cluster.start({ nodes: 1 });
    const filled = failureOf(cluster.node(1).fillDisk());
    await cluster.heal();
    expect(await filled).toBe("no error");
  });

  test("cluster.produce() waits until enough replicas are in sync", async () => {
    await using cluster = await Cluster.start({ topics: [{ name: "orders", configs: { "min.insync.replicas": "3" } }] });
    const former = await cluster.leader("orders");
    await former.kill();
    await cluster.leader("orders");
    const produced = failureOf(cluster.produce("orders", ["a"]));
    await former.start();
    expect([await produced, await valuesOf(cluster)]).toEqual(["no error", ["a"]]);
  });

  test("keeps its data in a directory, which only one cluster can use", async () => {
    const storage = await mkdtemp(join(tmpdir(), "cluster-"));
    try {
      {
        await using cluster = await Cluster.start({ storage });
        await cluster.produce("orders", ["a"]);
        expect(await failureOf(Cluster.start({ storage }))).toContain("DataDirectoryRefused");
        for (const node of cluster.nodes) void node.kill();
        await cluster.heal();
        await cluster.produce("orders", ["b"]);
      }
      await using cluster = await Cluster.start({ storage });
      expect(await valuesOf(cluster)).toEqual(["a", "b"]);
    } finally {
      await rm(storage, { recursive: true });
    }
  });

  test("protects all nodes with TLS, logins and ACLs", async () => {
    await using cluster = await Cluster.start({
      topics: [{ name: "orders", partitions: 3 }, "salaries"],
      tls: { clientAuth: "required" },
      users: { shop: "secret" },
      acls: [{ principal: "User:shop", operation: "write", resourceType: "topic", resourceName: "orders" }],
    });
    await cluster.node(2).restart();
    await using producer = await Producer.connect({
      bootstrapServers: cluster.bootstrapServers,
      ssl: await cluster.clientCertificate("shop"),
      sasl: { mechanism: "PLAIN", username: "shop", password: "secret" },
    });
    for (const partition of [0, 1, 2]) await producer.send({ topic: "orders", partition, value: "a" });
    expect(await valuesOf(cluster)).toEqual(["a", "a", "a"]);
    await expect(producer.send({ topic: "salaries", value: "a" })).rejects.toMatchObject({ error: "TOPIC_AUTHORIZATION_FAILED" });
  });
});

describe("useCluster()", () => {
  const cluster = useCluster(beforeAll, afterAll, { nodes: 1, topics: ["orders"] });

  test("gives a cluster that explains invalid options and arguments", async () => {
    const start = (options: unknown) => failureOf(Cluster.start(options as never));
    expect(await start({ node: 3 })).toContain('did you mean "nodes"?');
    expect(await start({ nodes: 0 })).toContain('"nodes" is 0');
    expect(await start({ settings: { "node.id": "7" } })).toContain('chooses "node.id" for each node itself');
    expect(await start({ nodes: 2, topics: [{ name: "a", replicationFactor: 3 }] })).toContain("SettingsRefused");
    expect(() => cluster.node(2)).toThrow("at most 1");
    expect(() => cluster.node(1).slowDisk("1s" as never)).toThrow("a number of milliseconds");
    const node = cluster.node(1);
    for (const [method, given] of [["pause", 500], ["isolate", node], ["kill", "SIGTERM"]] as const) {
      expect(() => Reflect.apply(node[method], node, [given])).toThrow(`node.${method}(): it takes no arguments`);
    }
    expect(await failureOf(cluster.leader("order"))).toContain('there are "orders"');
    expect(await failureOf(cluster.leader("orders", 1))).toContain("the last partition of the topic is 0");
    expect(await failureOf(cluster.moveLeader("orders", 0, { to: cluster.leader("orders") as never }))).toContain('"await" missing');
    expect(await failureOf(cluster.moveLeader("orders", 0, { timeoutMs: 0 }))).toContain('no other node can lead "orders-0"');
  });
});
