/**
 * Nodes of a cluster that return with old, damaged or no data, with real processes and a librdkafka producer. All tests share one cluster. The last
 * one reads everything back.
 */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { FRAME_ALIGNMENT, FRAME_HEADER_BYTES, readFrameHeader } from "../../../lib/storage/mod.ts";
import { executable } from "../../support/processes/broker.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { checkTopic } from "../../support/real_cluster/check.ts";
import { type Client, librdkafkaProducer, type Place } from "../../support/real_cluster/clients.ts";
import { eventually } from "../../support/wait.ts";
import { allInSync, allVote, createTopic, partitionsOf } from "../../support/real_cluster/metadata.ts";
import { BarnabasCluster, NODES } from "../../support/real_cluster/nodes.ts";

setDefaultTimeout(120_000);

const INTACT = { lost: 0, duplicates: 0, misplaced: 0 };
const directory = ownFolder("barnabas-lost-data-");
const dataOf = (node: number) => join(directory, String(node), "data");
const timesLogged = (node: number, text: string) =>
  readFileSync(join(directory, String(node), "stderr.log"), "utf8").split(text).length - 1;
let cluster: BarnabasCluster;
let place: Place;
let producer: Client;

beforeAll(async () => {
  cluster = await BarnabasCluster.prepare({ directory });
  place = { cluster, topic: "orders", partitions: 3, directory, requestTimeoutMs: 2_000, librdkafka: ["metadata.recovery.strategy=none"] };
  await start(NODES);
  await createTopic(cluster, place.topic, place.partitions);
  producer = await librdkafkaProducer(place);
  await healthy();
});
afterAll(async () => {
  producer?.kill();
  await cluster?.stop();
  removeFolder(directory);
});

async function start(nodes: readonly number[]): Promise<void> {
  await Promise.all(nodes.map((node) => cluster.start(node)));
}

async function end(nodes: readonly number[], signal: NodeJS.Signals): Promise<void> {
  for (const node of nodes) cluster.signal(node, signal);
  await Promise.all(nodes.map((node) => cluster.ended(node)));
}

async function healthy(): Promise<void> {
  await allInSync(cluster, [place.topic]);
  await producer.progress.continues();
}

/** Copies the data directory of a node. The returned function puts the copy back. */
function copy(node: number): () => void {
  cpSync(dataOf(node), `${dataOf(node)}.copy`, { recursive: true });
  return () => {
    rmSync(dataOf(node), { recursive: true });
    renameSync(`${dataOf(node)}.copy`, dataOf(node));
  };
}

/** Copies the data directory of a running node at one moment, as a snapshot of its disk does. */
function snapshot(node: number): () => void {
  cluster.signal(node, "SIGSTOP");
  const putBack = copy(node);
  cluster.signal(node, "SIGCONT");
  return putBack;
}

test("an old copy that is put back while all nodes are stopped", async () => {
  await end([1], "SIGTERM");
  const putBack = copy(1);
  await start([1]);
  await healthy();
  await end(NODES, "SIGTERM");
  putBack();
  await start(NODES);
  await healthy();
  expect(timesLogged(1, "The data directory is an old copy")).toBe(1);
});

test("a snapshot that is put back while the other nodes run", async () => {
  const putBack = snapshot(2);
  await healthy();
  await end([2], "SIGTERM");
  putBack();
  await start([2]);
  await healthy();
  expect(timesLogged(2, "The data directory is an old copy")).toBe(1);
});

test("a snapshot from just before all nodes are killed", async () => {
  const putBack = snapshot(3);
  await producer.progress.continues();
  await end(NODES, "SIGKILL");
  putBack();
  await start(NODES);
  await healthy();
});

/** Returns a function that changes one bit in the last frame of a node's WAL. */
const lastFrameOf = (node: number) => (): void => {
  const wal = join(dataOf(node), "wal");
  const frames = readdirSync(wal).filter((name) => name.endsWith(".wal")).flatMap((name) => {
    const bytes = readFileSync(join(wal, name));
    const positions = Array.from({ length: Math.ceil(bytes.length / FRAME_ALIGNMENT) }, (_, at) => at * FRAME_ALIGNMENT);
    return positions.flatMap((at) => readFrameHeader(bytes, at) ?? []).map((header) => ({ ...header, name, bytes }));
  });
  const { name, bytes, position } = frames.reduce((last, next) => next.sequence > last.sequence ? next : last);
  bytes[position + FRAME_HEADER_BYTES]! ^= 1;
  writeFileSync(join(wal, name), bytes);
};

test.each([["a damaged last frame", lastFrameOf], ["a snapshot", snapshot]])(
  "%s on node 2, while node 1 is stopped",
  async (_, prepare) => {
    await end([1], "SIGTERM");
    await producer.progress.continues();
    const damage = prepare(2);
    await producer.progress.continues();
    await end([2, 3], "SIGKILL");
    damage();
    await start([1, 2]);
    const hasNoLeaders = async () => (await partitionsOf(cluster, 1, place.topic)).every(({ leaderId }) => leaderId === -1) || null;
    await eventually("the wait for node 3", hasNoLeaders);
    await start([3]);
    await healthy();
  },
);

test("a damaged write-ahead log", async () => {
  await end([1], "SIGTERM");
  await start([1]);
  await healthy();
  await end([1], "SIGKILL");
  const wal = join(dataOf(1), "wal");
  const path = join(wal, readdirSync(wal).filter((name) => name.endsWith(".wal")).sort()[0]!);
  const bytes = readFileSync(path);
  bytes[50]! ^= 1;
  writeFileSync(path, bytes);
  await start([1]);
  await healthy();
  expect(readdirSync(join(dataOf(1), "damaged"))).toEqual([expect.stringMatching(/^wal-/)]);
});

test("the last node is rescued, and has all acknowledged records", async () => {
  await producer.stop();
  const rescue = (...flags: string[]) => Bun.spawnSync([executable, "cluster", "rescue", "--data", dataOf(1), ...flags]);
  await end([1], "SIGKILL");
  expect(rescue("--yes").stderr.toString()).toContain("other nodes of this cluster still run");
  await end([2, 3], "SIGKILL");
  for (const node of [2, 3]) rmSync(dataOf(node), { recursive: true });
  const asked = rescue();
  expect(asked.exitCode).toBe(64);
  expect(asked.stdout.toString()).toMatch(/^orders +2 +\d+ +in sync$/m);
  expect(asked.stderr.toString()).toContain("Give up the data of nodes 2, 3");
  expect(rescue("--yes").exitCode).toBe(0);

  await start([1]);
  expect(await checkTopic(place, producer.progress)).toMatchObject(INTACT);
  await start([2, 3]);
  await allInSync(cluster, [place.topic]);
  // The rescued node is the only voter at first.
  await allVote(cluster);
  await end([1], "SIGTERM");
  expect(await checkTopic(place, producer.progress)).toMatchObject(INTACT);
});
