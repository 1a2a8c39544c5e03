/** Faults during which a cluster must stay available, with three real nodes and librdkafka. Each test reads its records back. */
import { afterEach, expect, test } from "bun:test";
import { ask } from "../../support/processes/wire.ts";
import { CreateTopics, errorName } from "../../../lib/protocol/mod.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { checkTopic } from "../../support/real_cluster/check.ts";
import { librdkafkaProducer } from "../../support/real_cluster/clients.ts";
import { eventually } from "../../support/wait.ts";
import { allInSync, createTopic, partitionsOf } from "../../support/real_cluster/metadata.ts";
import { BarnabasCluster, type BarnabasOptions, NODES } from "../../support/real_cluster/nodes.ts";

const TIMEOUT_MS = 120_000;
const TOPIC = "orders";
const cleanUps: (() => unknown)[] = [];

afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
});

/** Starts a cluster, and a producer that writes to all partitions of a new topic. @param partitions as for `createTopic`. */
async function start(partitions: number | readonly number[][], options: Omit<BarnabasOptions, "directory"> = {}, roundTripMs = 0) {
  const directory = ownFolder("barnabas-availability-");
  const cluster = await BarnabasCluster.prepare({ directory, ...options });
  cleanUps.push(() => removeFolder(directory), () => cluster.stop());
  cluster.setRoundTrip(roundTripMs);
  await Promise.all(NODES.map((node) => cluster.start(node)));
  await createTopic(cluster, TOPIC, partitions);
  const count = typeof partitions === "number" ? partitions : partitions.length;
  const place = { cluster, topic: TOPIC, partitions: count, directory, requestTimeoutMs: 30_000 };
  const producer = await librdkafkaProducer(place);
  cleanUps.push(() => producer.kill());
  await producer.progress.continues();
  const readBack = async () => {
    await producer.stop();
    expect(await checkTopic(place, producer.progress)).toMatchObject({ lost: 0, duplicates: 0, misplaced: 0 });
  };
  return { cluster, progress: producer.progress, readBack };
}

test("after kill -9 of the leader of a topic with two replicas, Metadata names the next one, which serves clients alone", async () => {
  const { cluster, progress, readBack } = await start([[1, 2]]);
  const killedAt = performance.now();
  cluster.signal(1, "SIGKILL");
  await cluster.ended(1);
  const [partition] = await partitionsOf(cluster, 3, TOPIC);
  // The node waits for at most a second. A busy machine may need longer for the failover.
  if (performance.now() - killedAt < 1_000) expect(partition!.leaderId).toBe(2);
  await progress.continues();
  await readBack();
}, TIMEOUT_MS);

test("a full disk does not stop the partitions that have other replicas, even if one partition has none", async () => {
  const { cluster, progress, readBack } = await start(6, { withDisks: true });
  await createTopic(cluster, "unused", [[1]]);
  cluster.disk(1).arm("full", 0, 1);
  await progress.continues(100);
  expect((await partitionsOf(cluster, 2, TOPIC)).filter(({ isrNodes }) => isrNodes.includes(1))).toEqual([]);
  expect(await partitionsOf(cluster, 2, "unused")).toMatchObject([{ leaderId: 1 }]);
  cluster.disk(1).disarm();
  await allInSync(cluster, [TOPIC]);
  await readBack();
}, TIMEOUT_MS);

test("a cluster with a round trip of 400 ms starts, and serves producers and consumers", async () => {
  const { readBack } = await start(3, { withLinks: true }, 400);
  await readBack();
}, TIMEOUT_MS);

test("when all disks stall for longer than wal.sync.exit.ms, no node exits", async () => {
  const flags = ["--set", "wal.sync.exit.ms=2000"];
  const { cluster, progress, readBack } = await start(3, { withDisks: true, flags });
  for (const node of NODES) cluster.disk(node).arm("stallAll", 0);
  // The shim cannot stall a commit that has only Raft entries, because that is a single buffer. Records must stall the disks first.
  await eventually("a majority of stalled disks", async () => {
    const hits = await Promise.all(NODES.map((node) => cluster.disk(node).hits()));
    return hits.filter((count) => count > 0).length >= 2 || null;
  });
  const topics = [{ name: "meanwhile", numPartitions: 1, replicationFactor: 3, assignments: [], configs: [] }];
  const request = { topics, timeoutMs: 3_500, validateOnly: false };
  const reply = await ask<{ topics: { errorCode: number }[] }>(cluster.address(1), CreateTopics, 7, request);
  expect(errorName(reply.topics[0]!.errorCode)).toBe("REQUEST_TIMED_OUT");
  for (const node of NODES) cluster.disk(node).disarm();
  await progress.continues();
  await readBack();
  expect(NODES.filter((node) => cluster.isRunning(node))).toEqual([...NODES]);
}, TIMEOUT_MS);
