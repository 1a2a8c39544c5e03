/** Clusters in this process that share a directory as their bucket. Rounds run only when a test asks for one. */
import { afterEach, expect } from "bun:test";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { type BucketStatus, readCatalog, type TopicToRestore } from "../../../lib/bucket/mod.ts";
import { Admin, Consumer, Producer } from "../../../lib/connect.ts";
import { createRealIo } from "../../../lib/io/real/mod.ts";
import type { Result } from "../../../lib/state/mod.ts";
import { type ClusterOptions, TestCluster } from "../../support/cluster.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";

const ROUNDS_MAX = 50;
const io = createRealIo({ onFatal: (error) => expect.unreachable(String(error)) });

export class TestBucket {
  readonly folder = ownFolder("barnabas-bucket-");
  readonly url = pathToFileURL(this.folder).href;

  start(settings: Readonly<Record<string, string>> = {}, options: ClusterOptions = {}): Promise<TestCluster> {
    const own = { "bucket.url": this.url, "bucket.lag.ms": "3600000", "offsets.topic.num.partitions": "2", ...settings };
    return TestCluster.start({ nodes: 1, ...options, settings: { "transaction.state.log.num.partitions": "1", ...own } });
  }

  restore(options: ClusterOptions = {}): Promise<TestCluster> {
    return this.start({ "bucket.restore": "true" }, options);
  }

  copy(settings: Readonly<Record<string, string>> = {}): Promise<TestCluster> {
    return this.start({ "bucket.restore.copy": "true", ...settings });
  }

  async catalog(): ReturnType<typeof readCatalog> {
    return await readCatalog(io, await io.openObjectStore({ url: this.url }));
  }

  /** Returns the paths in ascending order. */
  files(kind: "packs" | "manifests"): readonly string[] {
    return readdirSync(join(this.folder, kind)).filter((name) => /^\d/.test(name)).sort().map((name) => join(this.folder, kind, name));
  }

  has(text: string): boolean {
    return this.files("packs").some((path) => readFileSync(path).includes(text));
  }
}

/** Call this at the top of a test file. */
export function useBuckets(): () => TestBucket {
  const buckets: TestBucket[] = [];
  afterEach(() => buckets.splice(0).forEach(({ folder }) => removeFolder(folder)));
  return () => buckets[buckets.push(new TestBucket()) - 1]!;
}

const controllerOf = (cluster: TestCluster) => cluster.node(cluster.controllerId);
export const bucketOf = (cluster: TestCluster) => controllerOf(cluster).bucket!;
export const deadlineOf = (cluster: TestCluster) => controllerOf(cluster).services.io.deadlines.in("test", 20_000);

export function valueOf<T>(row: Result<T>): T {
  if (!row.ok) throw new Error(row.message);
  return row.value;
}

export const round = (cluster: TestCluster): Promise<boolean> => bucketOf(cluster).copyNow(deadlineOf(cluster));
export const statusOf = async (cluster: TestCluster): Promise<BucketStatus> => valueOf(await bucketOf(cluster).status(deadlineOf(cluster)));

/** Runs rounds until the bucket has everything, and `isDone` is true. */
export async function copyAll(cluster: TestCluster, isDone: () => boolean | Promise<boolean> = () => true): Promise<void> {
  for (let count = 0; !(await round(cluster) && await isDone()); count++) expect(count).toBeLessThan(ROUNDS_MAX);
}

/** Lets time pass for a single node, with a round after each hour. */
export async function passHours(cluster: TestCluster, hours: number): Promise<void> {
  for (let count = 0; count < hours; count++) {
    await cluster.passTime(3_600_000);
    await copyAll(cluster);
  }
}

/** Lets a fenced cluster write to the bucket again. */
export async function takeOver(cluster: TestCluster): Promise<void> {
  valueOf(await bucketOf(cluster).takeOver(deadlineOf(cluster)));
}

/** Returns a function that puts the files back. */
export function remove(paths: readonly string[]): () => void {
  const contents = paths.map((path) => readFileSync(path));
  for (const path of paths) rmSync(path);
  return () => paths.forEach((path, at) => writeFileSync(path, contents[at]!));
}

export function destroy(cluster: TestCluster): void {
  for (const id of cluster.ids) cluster.kill(id);
}

export async function restoreTopic(cluster: TestCluster, topic: Pick<TopicToRestore, "topic" | "as"> & Partial<TopicToRestore>) {
  valueOf(await bucketOf(cluster).restoreTopic({ topicId: null, withDeletedRecords: false, ...topic }, deadlineOf(cluster)));
  await cluster.until(({ topics }) => topics.get(topic.as)?.restore?.source === null);
}

export async function verify(cluster: TestCluster) {
  valueOf(await bucketOf(cluster).verify(deadlineOf(cluster)));
  while ((await statusOf(cluster)).verification!.state === "running") await round(cluster);
  return (await statusOf(cluster)).verification!;
}

export const adminOf = ({ bootstrapServers }: TestCluster) => Admin.connect({ bootstrapServers });

/** Writes each value to partition 0, in a batch of its own. */
export async function write({ bootstrapServers }: TestCluster, topic: string, ...values: readonly string[]): Promise<void> {
  await using producer = await Producer.connect({ bootstrapServers });
  for (const value of values) await producer.send({ topic, partition: 0, value });
}

/** Writes each value, and copies it with a manifest of its own. */
export async function writeRounds(cluster: TestCluster, topic: string, values: Iterable<string>): Promise<void> {
  for (const value of values) {
    await write(cluster, topic, value);
    await copyAll(cluster);
  }
}

/** Writes a last record to partition 0, and returns all before it as "OFFSET:VALUE". Also shows records of aborted transactions. */
export async function read(cluster: TestCluster, topic: string): Promise<readonly string[]> {
  const end = `end ${crypto.randomUUID()}`;
  const { bootstrapServers } = cluster;
  await using producer = await Producer.connect({ bootstrapServers });
  await producer.send({ topic, partition: 0, key: "end", value: end });
  await using consumer = await Consumer.connect({ bootstrapServers, autoOffsetReset: "earliest", isolation: "read_uncommitted" });
  consumer.assign([{ topic, partition: 0 }]);
  const found: string[] = [];
  for await (const { offset, value } of consumer) {
    const text = value === null ? "null" : new TextDecoder().decode(value);
    if (text === end) break;
    if (!text.startsWith("end ")) found.push(`${offset}:${text}`);
  }
  return found;
}
