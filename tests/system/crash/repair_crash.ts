/** Damaged segments in a cluster of three real nodes, with librdkafka. All tests share one cluster, and each leaves it intact. */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { readFileSync, rmSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { executable } from "../../support/processes/broker.ts";
import { python } from "../../support/processes/install.ts";
import { freePorts } from "../../support/free_ports.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { eventually } from "../../support/wait.ts";
import { allInSync, createTopic, partitionsOf, preferredLeaders } from "../../support/real_cluster/metadata.ts";
import { BarnabasCluster, NODES } from "../../support/real_cluster/nodes.ts";
import { changeByte, largestSegment } from "../../support/real_cluster/segments.ts";

const MINUTE = 60_000;
const RECORDS = 40_000;
const directory = ownFolder("barnabas-repair-");
const adminPorts = freePorts(3);
let cluster: BarnabasCluster;
let interpreter: string;
let original: Buffer;

setDefaultTimeout(2 * MINUTE);

async function output(...command: string[]): Promise<string> {
  const child = Bun.spawn(command, { stdout: "pipe", stderr: "pipe" });
  const [out, error, code] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
  expect(code, `${out}${error}`).toBe(0);
  return out;
}

const client = (mode: "produce" | "consume") =>
  output(interpreter, join(import.meta.dir, "../../support/real_cluster", "values.py"), mode, cluster.bootstrap, "orders", String(RECORDS));
const segmentOf = (node: number): string => largestSegment(directory, node)!;
const isIntact = (node: number): boolean => readFileSync(segmentOf(node)).equals(original);
const leader = async (): Promise<number> => (await partitionsOf(cluster, 1, "orders"))[0]!.leaderId;
const changeValue = (node: number, number: number) => changeByte(segmentOf(node), original.indexOf(`value ${number}`) + 6);

async function stop(nodes: readonly number[]): Promise<void> {
  for (const node of nodes) cluster.signal(node, "SIGTERM");
  await Promise.all(nodes.map((node) => cluster.ended(node)));
}

async function start(nodes: readonly number[]): Promise<void> {
  await Promise.all(nodes.map((node) => cluster.start(node, ["--admin", `127.0.0.1:${adminPorts[node - 1]}`])));
  await allInSync(cluster, ["orders"]);
}

beforeAll(async () => {
  interpreter = await python("librdkafka");
  cluster = await BarnabasCluster.prepare({ directory });
  await Promise.all(NODES.map((node) => cluster.start(node)));
  await createTopic(cluster, "orders", 1);
  await client("produce");
  // A stop moves all records from memory to the segments.
  await stop(NODES);
  await start(NODES);
  // The leader must not change between the damage and the read.
  await preferredLeaders(cluster, "orders");
  original = readFileSync(segmentOf(1));
}, 5 * MINUTE);
afterAll(async () => {
  await cluster?.stop();
  removeFolder(directory);
}, MINUTE);

test("a value that changes on the leader's disk after its first read reaches no consumer, and is repaired", async () => {
  await client("consume");
  const node = await leader();
  changeValue(node, 20_000);
  await client("consume");
  expect(isIntact(node)).toBe(true);
  expect(await output(executable, "cluster", "info", "-b", cluster.bootstrap)).toMatch(/^Damage +1 found, 1 repaired$/m);
});

test("an empty node copies a partition from a leader with damage", async () => {
  const node = await leader();
  const empty = node % 3 + 1;
  await stop([empty]);
  rmSync(join(directory, String(empty), "data"), { recursive: true });
  changeValue(node, 30_000);
  await start([empty]);
  await stop([empty]);
  expect([isIntact(node), isIntact(empty)]).toEqual([true, true]);
  expect(readFileSync(join(directory, String(empty), "stderr.log"), "utf8")).not.toContain("Received damaged records");
  await start([empty]);
});

test("cluster verify restores all three replicas, although each is damaged", async () => {
  changeValue(1, 5_000);
  changeValue(2, 10_000);
  truncateSync(segmentOf(3), statSync(segmentOf(3)).size >> 1);
  const report = await output(executable, "cluster", "verify", "orders", "--url", `127.0.0.1:${adminPorts[0]}`);
  expect(report).toContain("Checked 40,000 offsets in 1 partition: all replicas are intact");
  expect(NODES.map(isIntact)).toEqual([true, true, true]);
});

test("a node restores a segment that is missing at its start, without a read", async () => {
  await stop([2]);
  rmSync(segmentOf(2));
  await start([2]);
  await eventually("the repair", () => Promise.resolve(largestSegment(directory, 2) !== null && isIntact(2) ? true : null));
});
