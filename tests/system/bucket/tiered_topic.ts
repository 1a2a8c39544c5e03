/** A tiered topic "orders", and the command line of its cluster. */
import { expect } from "bun:test";
import { runWith } from "../../support/cli/fake.ts";
import type { TestCluster } from "../../support/cluster.ts";
import { copyAll, type TestBucket, write } from "./clusters.ts";

export const cli = (cluster: TestCluster, command: string) =>
  runWith({ isReal: true, env: { BARNABAS_BOOTSTRAP: cluster.bootstrapServers.join(",") } }, ...command.split(" "));

/** Returns the output of a command that must succeed. */
export async function output(cluster: TestCluster, command: string): Promise<string> {
  const result = await cli(cluster, command);
  expect(result).toMatchObject({ code: 0 });
  return result.out;
}

export const replicaOn = (cluster: TestCluster, node: number) => cluster.node(node).services.partitions.byName("orders", 0)!;

/** Writes the values, and runs rounds until no disk has a record. */
export async function writeToBucket(cluster: TestCluster, ...values: readonly string[]): Promise<void> {
  await write(cluster, "orders", ...values);
  await copyAll(cluster, () => cluster.ids.every((node) => replicaOn(cluster, node).sizeBytes === 0));
}

/** Starts a cluster in which only the bucket has these values. The topic is created at the first start, before any round. */
export async function startTiered(bucket: TestBucket, values: readonly string[], nodes = 1, admin = "127.0.0.1:0"): Promise<TestCluster> {
  const configs = new Map([["remote.storage.enable", "true"], ["local.retention.bytes", "0"]]);
  const cluster = await bucket.start({ "admin.listener": admin }, { nodes, topics: [{ name: "orders", partitions: 1, configs }] });
  await writeToBucket(cluster, ...values);
  return cluster;
}
