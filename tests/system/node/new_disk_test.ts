/** A node of a cluster that has lost its data, or was replaced by another machine under its id. */
import { afterEach, expect, test } from "bun:test";
import { Admin, Consumer, Producer } from "../../../lib/connect.ts";
import { configureLog } from "../../../lib/telemetry/mod.ts";
import { TestCluster } from "../../support/cluster.ts";

afterEach(() => void configureLog({ level: "error", format: "text", write: () => {} }));

test("a node that has lost its data copies everything, and leads its partitions again", async () => {
  await using cluster = await TestCluster.start();
  const { bootstrapServers } = cluster;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [3, 1, 2]]]) }]);
  await using producer = await Producer.connect({ bootstrapServers });
  const values = ["a", "b", "c"];
  for (const value of values) await producer.send({ topic: "orders", value });

  cluster.kill(3);
  cluster.replaceDisk(3);
  await cluster.start(3);
  await cluster.until(({ topics }) => topics.get("orders")!.partitions[0]!.isr.length === 3);
  await admin.electLeaders([{ topic: "orders", partition: 0 }]);
  await cluster.until(({ topics }) => topics.get("orders")!.partitions[0]!.leader === 3);

  await using consumer = await Consumer.connect({ bootstrapServers, autoOffsetReset: "earliest" });
  consumer.assign([{ topic: "orders", partition: 0 }]);
  const read: string[] = [];
  for await (const { value } of consumer) if (read.push(new TextDecoder().decode(value!)) === values.length) break;
  expect(read).toEqual(values);
});

test("a node that has lost its data logs when it begins to copy and when it is in sync", async () => {
  const logged: string[] = [];
  const inSync = Promise.withResolvers<void>();
  const write = (line: string) => {
    if (line.includes("its partitions from") || line.includes("is in sync")) logged.push(line);
    if (line.includes("is in sync")) inSync.resolve();
  };
  configureLog({ level: "info", format: "text", write });
  await using cluster = await TestCluster.start();
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [3, 1, 2]], [1, [1, 2, 3]]]) }]);
  cluster.kill(3);
  await cluster.start(3);
  expect(logged).toEqual([]);

  cluster.kill(3);
  cluster.replaceDisk(3);
  const { controller } = await cluster.start(3);
  await inSync.promise;
  expect(controller.image.topics.get("orders")!.partitions.map(({ isr }) => isr.some((id) => id === 3))).toEqual([true, true]);
  expect(logged).toEqual([expect.stringContaining("from the other nodes partitions=2"), expect.stringContaining("is in sync")]);
});
