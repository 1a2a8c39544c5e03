/** A start with other defaults for retention or compaction does not delete records by surprise. */
import { expect, test } from "bun:test";
import type { NodeStorage } from "../../../lib/storage/mod.ts";
import { runWith } from "../../support/cli/fake.ts";
import { peerAddressOf, TestCluster } from "../../support/cluster.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { createTopic, useLog, write } from "../../support/node/orders.ts";

const collectLog = useLog();
const FOR_EVER = { "log.retention.ms": "-1" };

async function startWithRecords(): Promise<TestCluster> {
  const cluster = await TestCluster.start({
    nodes: 1,
    settingsOf: (id) => id === 1 ? { "peer.listener": peerAddressOf(1), ...FOR_EVER } : {},
  });
  await createTopic(cluster, "orders", [[1], [1], [1]]);
  await write(cluster, "a");
  cluster.checksCleanup = true;
  return cluster;
}

test("a node that would keep fewer records than the others cannot join, and doctor finds one that restarts so", async () => {
  using _clock = useSteadyClock();
  await using cluster = await startWithRecords();
  await expect(cluster.join()).rejects.toThrow(/in 1 topic: orders, this node would delete .*: records older than 7 days/);
  expect(cluster.node(1).controller.image.brokers.size).toBe(1);
  cluster.kill(2);
  await cluster.start(2, FOR_EVER);

  await cluster.stop(2);
  cluster.replaceDisk(2);
  await expect(cluster.start(2)).rejects.toThrow("records older than 7 days");
  cluster.kill(2);
  await cluster.start(2, FOR_EVER);

  await cluster.stop(2);
  const { adminAddress } = await cluster.start(2, { "admin.listener": "127.0.0.1:0" });
  const { out } = await runWith({ isReal: true }, "doctor", "--url", `127.0.0.1:${adminAddress!.port}`);
  expect(out).toContain("Fewer records are kept on node 2 than node 1: by default, records older than 7 days are deleted");
});

test("a start that turns on compaction for existing records warns, and postpones the compaction", async () => {
  using _clock = useSteadyClock();
  await using cluster = await startWithRecords();
  const { lines } = collectLog();
  const restart = async () => {
    await cluster.stop(1);
    lines.length = 0;
    return await cluster.start(1, { "log.cleanup.policy": "compact", "log.roll.ms": "1" });
  };
  const storage = (await restart()).services.storage as NodeStorage;
  expect(lines.join()).toMatch(/compaction will delete records.*up to 3 records of 1 topic: orders/);
  await storage.maintain();
  expect([...storage.uncompactedOffsets().values()]).toEqual([3]);

  storage.postponeCompaction(0);
  await storage.maintain();
  expect(storage.uncompactedOffsets().size).toBe(0);
  await restart();
  expect(lines.join()).not.toContain("will delete records");
});

test("a start warns if a topic keeps fewer records than --topic asks for", async () => {
  using _clock = useSteadyClock();
  const configs = new Map<string, string>();
  await using cluster = await TestCluster.start({ nodes: 1, topics: [{ name: "orders", partitions: 1, configs }] });
  const { lines } = collectLog();
  cluster.checksCleanup = true;
  configs.set("retention.ms", "-1");
  await cluster.stop(1);
  await cluster.start(1);
  expect(lines.join()).toMatch(/--topic does not change an existing topic.*records older than 7 days/);
});
