/** Files that neither the checkpoint nor the metadata knows stay, and `doctor` reports them. */
import { expect, test } from "bun:test";
import type { Disk } from "../../../lib/io/mod.ts";
import { createMemoryDisk } from "../../../lib/io/memory/mod.ts";
import type { NodeStorage } from "../../../lib/storage/mod.ts";
import { read, write } from "../bucket/clusters.ts";
import { cli, output } from "../bucket/tiered_topic.ts";
import { DIRECTORY, TestCluster } from "../../support/cluster.ts";
import { copyFolder, namesIn } from "../../support/files.ts";

const TOPICS = `${DIRECTORY}/topics`;
const NEVER = { op: "test", at: Infinity };

async function copyOfTopics(disk: Disk): Promise<Disk> {
  const copy = createMemoryDisk(1 << 30);
  await copyFolder(disk, copy, TOPICS);
  return copy;
}

test("a start with an old checkpoint, WAL and metadata keeps the files of newer topics, but not those of deleted ones", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, settings: { "admin.listener": "127.0.0.1:0" } });
  await output(cluster, "topic create deleted");
  await write(cluster, "deleted", "a");
  await cluster.stop(1);
  const ofDeleted = await copyOfTopics(cluster.disk(1));
  await cluster.start(1);
  await output(cluster, "topic delete deleted --yes");
  await cluster.stop(1);
  const useOld = await cluster.copyDisk(1);
  await cluster.start(1);
  await output(cluster, "topic create orders");
  await write(cluster, "orders", "b");
  await cluster.stop(1);
  const [ofOrders, useLatest] = [await copyOfTopics(cluster.disk(1)), await cluster.copyDisk(1)];

  useOld();
  for (const copy of [ofDeleted, ofOrders]) await copyFolder(copy, cluster.disk(1), TOPICS);
  await cluster.start(1);
  await (cluster.node(1).services.storage as NodeStorage).inspected;
  expect(await namesIn(cluster.disk(1), TOPICS)).not.toContain((await namesIn(ofDeleted, TOPICS))[0]!);
  expect((await cli(cluster, "doctor")).out).toMatch(/1 partition folder \(topics\/\w+\/0\).*\[unknown-logs\]/s);
  await cluster.stop(1);

  const kept = await copyOfTopics(cluster.disk(1));
  useLatest();
  await cluster.disk(1).removeDirectory(TOPICS, NEVER);
  await copyFolder(kept, cluster.disk(1), TOPICS);
  await cluster.start(1);
  expect(await read(cluster, "orders")).toEqual(["0:b"]);
  expect((await cli(cluster, "doctor")).out).not.toContain("unknown-logs");
});
