/** Commands that show and repair a cluster, against three real nodes in this process. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { ExitCode } from "../../../lib/cli/framework/exit.ts";
import { Admin, Consumer, Producer } from "../../../lib/connect.ts";
import { TestCluster } from "../../support/cluster.ts";
import { runWith } from "../../support/cli/fake.ts";

setDefaultTimeout(60_000);

test("the cluster commands show a failed node, and elect-leaders repairs what it can", async () => {
  await using cluster = await TestCluster.start();
  const bootstrap = cluster.bootstrapServers.join(",");
  const run = (...args: readonly string[]) => runWith({ isReal: true, env: { BARNABAS_BOOTSTRAP: bootstrap } }, ...args);
  const json = async (...args: readonly string[]) => JSON.parse((await run(...args, "--json")).out);

  expect((await run("topic", "create", "orders", "--partitions", "3")).code).toBe(0);
  expect((await run("topic", "create", "single", "--replication-factor", "1", "--partitions", "3")).code).toBe(0);
  expect(await json("cluster", "info")).toMatchObject({ brokers: 3, fenced: [], offline: 0, underReplicated: 0, impaired: [] });
  expect(await run("cluster", "elect-leaders")).toMatchObject({ error: "No partition needs an election\n", code: 0 });

  cluster.kill(3);
  await cluster.until(({ brokers }) => [...brokers.values()].some(({ id, fenced }) => id === 3 && fenced));
  const { fenced, offline, underReplicated, impaired } = await json("cluster", "info");
  expect({ fenced, offline, underReplicated }).toEqual({ fenced: [3], offline: 1, underReplicated: 4 });
  const lost = impaired.find(({ leader }: { leader: number }) => leader === -1);
  expect(lost).toMatchObject({ topic: "single", inSync: [], outOfSync: [3], eligible: [3] });
  expect((await run("cluster", "info")).out).toMatch(/^PARTITION .*\nsingle-\d +none /m);
  const brokers = await run("cluster", "brokers");
  expect(brokers.out).toMatch(/^ 3 .* fenced .* 0 +0 +4$/m);
  expect((await run("topic", "describe", "orders")).out).toMatch(/Not fully replicated:\nPARTITION .*\norders-0 +1 +1,2 +3 /);

  const impossible = await run("cluster", "elect-leaders", `single:${lost.partition}`, "--lose-records", "--yes");
  expect(impossible).toMatchObject({ code: 1, error: expect.stringContaining("ELIGIBLE_LEADERS_NOT_AVAILABLE") });
  const unconfirmed = await run("cluster", "elect-leaders", "--lose-records");
  expect(unconfirmed.error).toContain(`Lose acknowledged records of 1 partition: single-${lost.partition}, as far as`);

  await cluster.start(3);
  await cluster.until(({ topics }) => topics.get("orders")!.partitions.every(({ isr }) => isr.length === 3));
  // The cluster may have held this election by itself.
  expect(await run("cluster", "elect-leaders")).toMatchObject({ code: 0 });
  await cluster.until(({ topics }) => topics.get("orders")!.partitions.every(({ leader, replicas }) => leader === replicas[0]));

  cluster.kill(3);
  cluster.kill(2);
  // The remaining node first has to notice that it is alone. It refuses clients until it knows that the others are down, not just cut off.
  for (;;) {
    const { code, out } = await run("cluster", "quorum", "--json");
    if (code !== ExitCode.unreachable && JSON.parse(out).leaderId === -1) break;
  }
  expect((await run("cluster", "info")).out).toContain("none: a majority of the nodes must run");
  expect(await run("health", "-b", bootstrap, "--timeout", "30s")).toMatchObject({
    code: 1,
    error: expect.stringContaining("a majority of the nodes must run"),
  });
  expect((await run("cluster", "quorum")).out).toMatch(/^ +2 +voter +- +- +- +-$/m);
});

test("elect-leaders --lose-records makes a replica without the last records the leader, if the others are destroyed", async () => {
  await using cluster = await TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0" } });
  const { bootstrapServers } = cluster;
  await using admin = await Admin.connect({ bootstrapServers });
  const configs = { "min.insync.replicas": "1" };
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [3, 2]]]), configs }]);
  await using producer = await Producer.connect({ bootstrapServers });
  await producer.send({ topic: "orders", value: "on both" });
  cluster.kill(2);
  await producer.send({ topic: "orders", value: "only on node 3" });
  cluster.kill(3);
  await cluster.start(2);
  await cluster.until(({ topics }) => topics.get("orders")!.partitions[0]!.leader === -1);

  const elected = await runWith(
    { isReal: true, env: { BARNABAS_BOOTSTRAP: bootstrapServers.join(",") } },
    ...["cluster", "elect-leaders", "orders", "--lose-records", "--yes"],
  );
  const logs = "orders-0: node 2 ends at offset 1 in epoch 0, node 3 does not answer. Node 2 would lead";
  expect(elected).toMatchObject({ code: 0, error: `${logs}\nElected a leader of orders-0\n` });
  await using consumer = await Consumer.connect({ bootstrapServers, autoOffsetReset: "earliest" });
  consumer.assign([{ topic: "orders", partition: 0 }]);
  for await (const { value } of consumer) {
    expect(new TextDecoder().decode(value!)).toBe("on both");
    break;
  }
  expect(await admin.listOffsets([{ topic: "orders", partition: 0, position: "latest" }])).toMatchObject([{ ok: true, value: 1 }]);
});
