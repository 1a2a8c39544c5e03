/** A node of a cluster whose disk does not respond. */
import { expect, test } from "bun:test";
import { Admin, Producer } from "../../lib/connect.ts";
import type { Controller } from "../../lib/controller/mod.ts";
import { TestCluster } from "../support/cluster.ts";

/**
 * An earlier system stopped completely for hours in this situation: the consensus group waited for the disk of its leader, and all other nodes waited for
 * the consensus group.
 */
test("one stalled disk does not stop the cluster", async () => {
  await using cluster = await TestCluster.start();
  const { controllerId } = cluster;
  const bootstrapServers = cluster.bootstrapServers;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", partitions: 3, replicationFactor: 3 }]);
  await using producer = await Producer.connect({ bootstrapServers });
  const send = (value: string) => Promise.all([0, 1, 2].map((partition) => producer.send({ topic: "orders", partition, value })));
  await send("before");

  const resume = cluster.stallDisk(controllerId);
  await send("without the disk of the controller");
  await admin.createTopics([{ name: "created-meanwhile", partitions: 3, replicationFactor: 3 }]);
  expect(cluster.controllerId).not.toBe(controllerId);

  resume();
  await cluster.until(({ topics }) => topics.get("orders")!.partitions.every(({ isr }) => isr.length === 3));
  await send("after");
});

test("a node whose disk stalls while it is being unfenced is fenced again", async () => {
  await using cluster = await TestCluster.start({ settings: { "wal.sync.exit.ms": "600000" } });
  const { controller, services: { io } } = cluster.node(cluster.controllerId);
  const { id, brokerEpoch } = [...controller.image.brokers.values()].find((broker) => broker.id !== cluster.controllerId)!;
  const untilFenced = ({ controller }: { controller: Controller }, fenced: boolean) =>
    new Promise<void>((resolve) => controller.onApplied((_, { brokers }) => brokers.get(id)!.fenced === fenced && resolve()));
  const unfenced = untilFenced({ controller }, true).then(() => untilFenced({ controller }, false));
  // The node learns that it is fenced and asks to return. It cannot store the controller's answer, but still replies to heartbeats.
  const stalled = untilFenced(cluster.node(id), true).then(() => cluster.stallDisk(id));
  await controller.fenceBrokers([{ id, brokerEpoch }], io.deadlines.in("test", 10_000));
  await Promise.all([stalled, unfenced]);
  await untilFenced({ controller }, true);
});
