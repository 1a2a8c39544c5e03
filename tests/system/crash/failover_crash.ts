/**
 * Failures of single nodes of a cluster, with real processes and real clients: a librdkafka and a Java producer, and a consumer group. All tests share
 * one cluster. The last one reads everything back. `bench/failover.ts` measures the times.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { createTopic } from "../../support/real_cluster/metadata.ts";
import { BarnabasCluster, NODES } from "../../support/real_cluster/nodes.ts";
import { cut, type Fault, freeze, kill, killAll, Scene, stallDisk, terminate } from "../../support/real_cluster/scene.ts";

const MINUTE = 60_000;
const directory = ownFolder("barnabas-failover-");
let cluster: BarnabasCluster;
let scene: Scene;

beforeAll(async () => {
  cluster = await BarnabasCluster.prepare({ directory, withLinks: true, withDisks: true });
  scene = await Scene.start(cluster, { directory, requestTimeoutMs: 2_000 });
}, 5 * MINUTE);
afterAll(async () => {
  scene?.kill();
  await cluster?.stop();
  removeFolder(directory);
}, MINUTE);

/** Injects the fault into the leader of a partition. Producers must continue both during the fault and after it. */
async function survive(
  fault: Fault<BarnabasCluster>,
  partition: number,
  during: (node: number) => Promise<void> = async () => {},
): Promise<void> {
  await scene.healthy();
  const { node } = await scene.leader(partition);
  await fault(cluster, node, async () => {
    await scene.continues();
    await during(node);
  });
  await scene.continues();
}

test("kill -9 of each node in turn", async () => {
  for (const partition of [0, 1, 2]) await survive(kill, partition);
}, 3 * MINUTE);

test("a rolling restart", async () => {
  for (const partition of [0, 1, 2]) await survive(terminate, partition);
}, 3 * MINUTE);

test("a frozen leader answers no stale read when it continues", async () => {
  let staleReads: () => Promise<readonly string[]>;
  await survive(freeze, 0, async (node) => void (staleReads = await scene.askFrozen(node)));
  expect(await staleReads!()).toEqual([]);
}, 2 * MINUTE);

test("a leader whose data no longer reaches one of the others", async () => {
  await survive(cut, 0);
}, 2 * MINUTE);

test("one stalled disk does not stop the cluster", async () => {
  await survive(stallDisk, 0, async (node) => {
    // A new topic needs the consensus of the other two.
    await createTopic(cluster, "created-meanwhile", 1, NODES.find((other) => other !== node)!);
  });
}, 2 * MINUTE);

test("kill -9 of all nodes at once", async () => {
  await survive(killAll, 0);
}, 2 * MINUTE);

test("no acknowledged record is lost, repeated or misplaced, and the group has read all", async () => {
  for (const { acknowledged, ...problems } of await scene.finish()) {
    expect(acknowledged).toBeGreaterThan(0);
    expect(problems).toEqual({ lost: 0, duplicates: 0, misplaced: 0, unread: 0 });
  }
}, 3 * MINUTE);
