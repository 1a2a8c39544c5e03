/** A node and a cluster as real processes, with somebody else's client. */
import { afterEach, expect, test } from "bun:test";
import { type Consumer, Kafka, logLevel, Partitioners } from "kafkajs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createRealIo } from "../../lib/io/real/mod.ts";
import { start } from "../support/cli/program.ts";
import { chooseFreePorts } from "../support/free_cluster_ports.ts";
import { linesUntil } from "../support/lines.ts";

const cleanUps: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
});

async function folder(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), "barnabas-smoke-"));
  cleanUps.push(() => rm(path, { recursive: true, force: true }));
  return path;
}

/** Starts the program, and returns a client for the addresses in the first group of `address`. */
async function launch(args: readonly string[], address: RegExp) {
  const child = start(args);
  const errors = new Response(child.stderr).text();
  const stop = (signal: "SIGTERM" | "SIGKILL") => (child.kill(signal), child.exited);
  cleanUps.push(() => stop("SIGTERM"));
  const { text, found } = await linesUntil(child.stdout, address);
  if (!found) throw new Error(`The program ended before it served:\n${text}\n${await errors}`);
  const patient = { connectionTimeout: 30_000, retry: { retries: 20, initialRetryTime: 20, maxRetryTime: 1_000 } };
  return { stop, kafka: new Kafka({ brokers: address.exec(text)![1]!.split(","), logLevel: logLevel.NOTHING, ...patient }) };
}

const VALUES = Array.from({ length: 30 }, (_, at) => `order ${String(at).padStart(2, "0")}`);

async function write(kafka: Kafka, replicationFactor: number): Promise<void> {
  const [admin, producer] = [kafka.admin(), kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner })];
  try {
    await admin.createTopics({ topics: [{ topic: "orders", numPartitions: 3, replicationFactor }], waitForLeaders: true });
    await producer.connect();
    await producer.send({ topic: "orders", messages: VALUES.map((value) => ({ key: value, value })) });
  } finally {
    await Promise.all([admin.disconnect(), producer.disconnect()]);
  }
}

/** Reads as a member of a group until it has as many records as were written. */
async function read(kafka: Kafka): Promise<readonly string[]> {
  const consumer: Consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 100 });
  const values: string[] = [];
  const { promise: isComplete, resolve } = Promise.withResolvers<void>();
  cleanUps.push(() => consumer.disconnect());
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run({
    async eachMessage({ message }) {
      if (values.push(String(message.value)) === VALUES.length) resolve();
    },
  });
  await isComplete;
  return values.toSorted();
}

test("a node serves the acknowledged records after kill -9", async () => {
  const serve = ["serve", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--data", await folder()];
  const first = await launch(serve, /PLAINTEXT:\/\/(\S+)/);
  await write(first.kafka, 1);
  await first.stop("SIGKILL");
  expect(await read((await launch(serve, /PLAINTEXT:\/\/(\S+)/)).kafka)).toEqual(VALUES);
});

test("a cluster of three nodes replicates a topic, and a group reads it", async () => {
  const directory = await folder();
  await chooseFreePorts(createRealIo({ onFatal: (_, why) => expect(why).toBe("") }), directory);
  const { kafka } = await launch(["cluster", "start", "--data", directory], /BARNABAS_BOOTSTRAP=(\S+)/);
  await write(kafka, 3);
  expect(await read(kafka)).toEqual(VALUES);
});
