/** Automatic balancing, `barnabas cluster balance`, `barnabas cluster remove` and UnregisterBroker in a running cluster. */
import { expect, test } from "bun:test";
import { Admin } from "../../../lib/connect.ts";
import { errorName, nodeId, UnregisterBroker } from "../../../lib/protocol/mod.ts";
import type { MetadataImage } from "../../../lib/state/mod.ts";
import { runWith } from "../../support/cli/fake.ts";
import { TestCluster } from "../../support/cluster.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { TestClient } from "../../support/node/client.ts";
import { createTopic, inEachPartition, readAll, write } from "../../support/node/orders.ts";

const settings = { "admin.listener": "127.0.0.1:0" };

const run = (cluster: TestCluster, node: number, ...args: string[]) =>
  runWith({ isReal: true }, "cluster", ...args, "--url", `127.0.0.1:${cluster.node(node).adminAddress!.port}`);
const replicasOf = ({ topics }: MetadataImage, topic = "orders") => topics.get(topic)!.partitions.map(({ replicas }) => replicas);

test("cluster balance shows and runs the plan while automatic balancing is off, but leaves a pinned topic alone", async () => {
  using _clock = useSteadyClock();
  await using cluster = await TestCluster.start({ settings: { ...settings, "balance.enable": "false", "balance.delay.ms": "0" } });
  await createTopic(cluster, "orders", [[1], [1], [1]]);
  await write(cluster, "before");
  expect((await run(cluster, 2, "balance", "--dry-run")).out).toContain("balanced\nBalancing leaves out 1 pinned topic: orders");
  expect((await run(cluster, 2, "balance", "--unpin", "orders")).out).toMatch(/^orders-\d +1 +2 .* replicas$[^]*balancing is off/m);
  expect(await run(cluster, 3, "balance")).toMatchObject({ code: 0, out: expect.stringContaining("The cluster is balanced") });
  expect(replicasOf(cluster.node(3).controller.image).flat().sort() as number[]).toEqual([1, 2, 3]);
  expect(await readAll(cluster)).toEqual(inEachPartition("before"));
});

test("cluster balance waits for a broker that is starting", async () => {
  using _clock = useSteadyClock();
  await using cluster = await TestCluster.start({ settings });
  const controller = cluster.controllerId;
  const late = cluster.ids.find((id) => id !== controller)!;
  cluster.kill(late);
  await cluster.until(({ brokers }) => brokers.get(nodeId(late))!.fenced);
  const { promise: waits, resolve } = Promise.withResolvers<void>();
  const onError = (text: string) => void (text.includes("Waiting for a broker") && resolve());
  const url = `127.0.0.1:${cluster.node(controller).adminAddress!.port}`;
  const ended = runWith({ isReal: true, onError }, "cluster", "balance", "--url", url);
  await Promise.race([waits, ended]);
  await cluster.start(late);
  expect(await ended).toMatchObject({ code: 0, out: expect.stringContaining("The cluster is balanced") });
});

test("the cluster rebuilds the replicas of a dead node, and gives it new ones when it returns", async () => {
  using _clock = useSteadyClock();
  await using cluster = await TestCluster.start({ settings: { "balance.delay.ms": "0", "balance.rebuild.after.ms": "0" } });
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.createTopics([{ name: "orders", partitions: 3, replicationFactor: 2 }]);
  await write(cluster, "before");
  const dead = cluster.controllerId;
  const countOn = (image: MetadataImage) => replicasOf(image).flat().filter((id) => id === dead).length;
  cluster.kill(dead);
  await cluster.until((image) => countOn(image) === 0 && replicasOf(image).flat().length === 6);
  await cluster.start(dead);
  await cluster.until((image) => countOn(image) === 2 && replicasOf(image).flat().length === 6);
  expect(await readAll(cluster)).toEqual(inEachPartition("before"));
});

test("cluster remove waits for the only copy on a dead node, can be cancelled, and removes the node it talks to", async () => {
  using _clock = useSteadyClock();
  await using cluster = await TestCluster.start({ nodes: 5, settings });
  const controller = cluster.controllerId;
  const [dead, other, third] = cluster.ids.filter((id) => id !== controller) as [number, number, number];
  await createTopic(cluster, "orders", [[controller, dead, other], [dead, other, third], [other, controller, third]]);
  await createTopic(cluster, "single", [[dead]]);
  await write(cluster, "before");
  cluster.kill(dead);
  await cluster.until(({ brokers }) => brokers.get(nodeId(dead))!.fenced);
  const remove = (...args: (string | number)[]) => run(cluster, controller, "remove", "--yes", ...args.map(String));
  expect(await remove(controller, dead, other)).toMatchObject({ code: 1, error: expect.stringContaining('of "orders" is above 2') });

  expect(await remove(dead, "--no-wait")).toMatchObject({ code: 0 });
  expect((await run(cluster, other, "balance", "--dry-run")).out).toContain(`single-0 from node ${dead}: no running node has`);
  expect(await remove(dead, "--cancel")).toMatchObject({ code: 0 });
  expect(cluster.node(controller).controller.image.leaving.size).toBe(0);

  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.deleteTopics(["single"]);
  using client = await TestClient.connect({ address: cluster.address(other) });
  expect(errorName((await client.call(UnregisterBroker, { brokerId: dead })).errorCode)).toBe("NONE");
  const exit = cluster.nextFailure();
  expect(await remove(controller)).toMatchObject({ code: 0, out: `Removed node ${controller}\n` });
  expect(await exit).toContain(`node ${controller} was removed from the cluster`);
  cluster.failures.length = 0;
  cluster.kill(controller);
  expect(cluster.node(other).controller.image.nodes.size).toBe(3);
  expect(await readAll(cluster)).toEqual(inEachPartition("before"));
});
