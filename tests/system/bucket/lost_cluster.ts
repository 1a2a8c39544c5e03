/** Three secured nodes of the executable lose their disks under load from KafkaJS. One node restores the bucket, and two more join it. */
import { expect } from "bun:test";
import { closeSync, openSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { readContents } from "../../../lib/bucket/mod.ts";
import type { ObjectStore } from "../../../lib/io/mod.ts";
import { executable } from "../../support/processes/broker.ts";
import { mustRun } from "../../support/processes/process.ts";
import { eventually } from "../../support/wait.ts";
import { io } from "../../support/io/store_contract.ts";
import { freePort } from "../../support/free_ports.ts";
import { linesUntil } from "../../support/lines.ts";

const NODES = [1, 2, 3];
const PARTITIONS = [0, 1, 2];
const SETTINGS = ["bucket.lag.ms=1000", "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3"]
  .concat("group.initial.rebalance.delay.ms=0", "log.retention.check.interval.ms=200");
const PASSWORD = "password-of-the-shop";
const SCHEMA = { type: "record", name: "Order", fields: [{ name: "id", type: "long" }] };

const address = () => `127.0.0.1:${freePort()}`;

class Nodes {
  readonly kafka = NODES.map(address);
  readonly peers = NODES.map(address);
  readonly #running: Bun.Subprocess[] = [];
  /** The output of all nodes and commands, apart from the log. */
  said = "";

  constructor(readonly folder: string, readonly url: string, readonly env: Readonly<Record<string, string>>) {}

  serveWords(id: number): readonly string[] {
    return [
      ...["serve", "--node-id", `${id}`, "--data", `data/${id}`, "--listen", this.kafka[id - 1]!, "--peer-listen", this.peers[id - 1]!],
      ...["--admin", "127.0.0.1:0", "--schema-registry-listen", "127.0.0.1:0", "--secrets", "secrets", "--log-level", "debug"],
      ...["--bucket", this.url, ...SETTINGS.flatMap((setting) => ["--set", setting])],
    ];
  }

  async start(id: number, ...flags: readonly string[]): Promise<void> {
    const stderr = openSync(join(this.folder, "log"), "a");
    const options = { cwd: this.folder, env: this.env, stdin: "ignore", stdout: "pipe", stderr } as const;
    const child = Bun.spawn([executable, ...this.serveWords(id), ...flags], options);
    closeSync(stderr);
    this.#running.push(child);
    const { text, found } = await linesUntil(child.stdout, /Barnabas is ready/);
    this.said += text;
    if (!found) throw new Error(`Node ${id} has not started:\n${this.read("log").slice(-3_000)}`);
  }

  async kill(): Promise<void> {
    for (const child of this.#running) child.kill("SIGKILL");
    await Promise.all(this.#running.splice(0).map(({ exited }) => exited));
  }

  /** Runs a command as the super user, and returns its output. */
  async cli(...words: readonly string[]): Promise<string> {
    const env = { ...this.env, BARNABAS_COMMAND_CONFIG: "secrets/client.properties" };
    const { stdout, stderr } = await mustRun([executable, ...words], { cwd: this.folder, env });
    this.said += stdout + stderr;
    return stdout;
  }

  read(name: string): string {
    return readFileSync(join(this.folder, name), "utf8");
  }
}

/** An application with a user of its own. Order N goes to partition N % 3 of "orders", and becomes the value of that key in "latest". */
class Shop {
  readonly #kafka: Kafka;
  #next = 0;
  /** Orders whose commit was requested. */
  readonly committing: number[] = [];
  /** Orders whose commit was acknowledged. */
  readonly committed: number[] = [];
  /** The end of the committed orders in each partition of "orders" and "latest". */
  readonly ends = new Map<string, number>();

  constructor(nodes: Nodes) {
    const sasl = { mechanism: "scram-sha-512", username: "shop", password: PASSWORD } as const;
    const retry = { initialRetryTime: 50, maxRetryTime: 500, retries: 2 };
    this.#kafka = new Kafka({ brokers: nodes.kafka, ssl: { ca: nodes.read("secrets/ca.pem") }, sasl, retry, logLevel: logLevel.NOTHING });
  }

  /** Runs transactions, and aborts every fourth. Starts a new producer after an error. */
  async sell(isDone: () => boolean): Promise<void> {
    await eventually("the transactions", async () => {
      if (isDone()) return true;
      const producer = this.#kafka.producer({
        transactionalId: "shop",
        createPartitioner: Partitioners.DefaultPartitioner,
        retry: { retries: 2 },
      });
      try {
        await producer.connect();
        while (!isDone()) {
          const [order, transaction] = [this.#next++, await producer.transaction()];
          const messages = [{ partition: order % 3, key: `${order % 3}`, value: `${order}` }];
          const written = await transaction.sendBatch({ topicMessages: ["orders", "latest"].map((topic) => ({ topic, messages })) });
          if (order % 4 === 3) await transaction.abort();
          else {
            this.committing.push(order);
            await transaction.commit();
            this.committed.push(order);
            for (const { topicName, partition, baseOffset } of written) this.ends.set(`${topicName}-${partition}`, Number(baseOffset) + 1);
          }
        }
        return true;
      } finally {
        await producer.disconnect();
      }
    });
  }

  /** Commits another order in each partition, and then reads a topic up to them. Returns the records in the order of their offsets. */
  async read(groupId: string, topic: string) {
    const count = this.committed.length;
    await this.sell(() => new Set(this.committed.slice(count).map((order) => order % 3)).size === 3);
    return await this.readCommitted(groupId, topic);
  }

  /** Reads a topic up to the orders that are committed now, and commits these offsets. */
  async readCommitted(groupId: string, topic: string) {
    const ends = PARTITIONS.map((partition) => this.ends.get(`${topic}-${partition}`)!);
    const records = PARTITIONS.map(() => new Map<number, number>());
    const consumer = this.#kafka.consumer({ groupId, maxWaitTimeInMs: 100, retry: { initialRetryTime: 50, retries: 10 } });
    try {
      await consumer.connect();
      await consumer.subscribe({ topic, fromBeginning: true });
      await consumer.run({
        autoCommit: false,
        async eachMessage({ partition, message: { offset, value } }) {
          if (Number(offset) < ends[partition]!) records[partition]!.set(Number(offset), Number(`${value}`));
        },
      });
      await eventually(`the records of ${topic}`, async () => records.every((some, at) => some.has(ends[at]! - 1)) || null);
      await consumer.commitOffsets(ends.map((end, partition) => ({ topic, partition, offset: `${end}` })));
      return records.map((some) => [...some].map(([offset, order]) => ({ offset, order })));
    } finally {
      await consumer.disconnect();
    }
  }
}

/** Waits until the bucket has the orders that are committed now. */
async function untilCopied(store: ObjectStore, shop: Shop): Promise<void> {
  const ends = [...shop.ends];
  await eventually("the copy in the bucket", async () => {
    const { topics } = (await readContents(io, store))!;
    const copied = new Map(topics.flatMap(({ name, partitions }) => partitions.map(({ endOffset }, at) => [`${name}-${at}`, endOffset])));
    return ends.every(([name, end]) => copied.get(name)! >= end) || null;
  });
}

export async function loseAndRestoreCluster(folder: string, store: ObjectStore, env: Readonly<Record<string, string>>): Promise<void> {
  const nodes = new Nodes(folder, store.url, env);
  await using _stop = { [Symbol.asyncDispose]: () => nodes.kill() };
  await nodes.cli("secrets", "init", "secrets", "--bootstrap", nodes.kafka.join());
  await Promise.all(NODES.map((id) => nodes.start(id, "--voters", nodes.peers.map((peer, at) => `${at + 1}@${peer}`).join())));
  await Promise.all([Bun.write(join(folder, "password"), PASSWORD), Bun.write(join(folder, "order.avsc"), JSON.stringify(SCHEMA))]);
  await nodes.cli("user", "create", "shop", "--password-file", "password");
  await nodes.cli("acl", "add", "shop", "topic/orders", "topic/latest", "group/*", "transactional-id/shop", "--producer", "--consumer");
  await nodes.cli("topic", "create", "orders", "--partitions", "3", "--replication-factor", "3");
  const compacted = ["cleanup.policy=compact", "segment.ms=200", "min.cleanable.dirty.ratio=0.01"].flatMap((one) => ["--config", one]);
  await nodes.cli("topic", "create", "latest", "--partitions", "3", "--replication-factor", "3", ...compacted);
  await nodes.cli("schema", "register", "orders-value", "order.avsc");
  const schema = await nodes.cli("schema", "show", "orders-value", "--json");

  const shop = new Shop(nodes);
  const billed = await shop.read("billing", "orders");
  let isLost = false;
  const load = shop.sell(() => isLost);
  // The round that has copied these orders may have begun before the group's commit, but the next one has not.
  for (const _ of [1, 2]) {
    const count = shop.committed.length;
    await eventually("more orders", async () => shop.committed.length > count + 20 || null);
    await untilCopied(store, shop);
  }
  const safe = [...shop.committed];
  await untilCopied(store, shop);
  await nodes.kill();
  isLost = true;
  await load;
  rmSync(join(folder, "data"), { recursive: true });
  const lostAt = shop.committing.at(-1)!;

  await nodes.start(1, "--restore");
  expect(await nodes.cli("schema", "show", "orders-value", "--json")).toBe(schema);
  const continued = await shop.read("billing", "orders");
  await Promise.all([2, 3].map((id) => nodes.start(id, "--join", nodes.peers[0]!)));
  await eventually("three replicas in sync", async () => {
    const topics: { partitions: { isr: number[] }[] }[] = JSON.parse(await nodes.cli("topic", "describe", "orders", "latest", "--json"));
    return topics.every(({ partitions }) => partitions.every(({ isr }) => isr.length === 3)) || null;
  });
  const last = await shop.read("billing", "orders");

  const all = await shop.readCommitted("audit", "orders");
  expect(all).toEqual(PARTITIONS.map((at) => [...billed[at]!, ...continued[at]!, ...last[at]!]));
  const orders = all.flat().map(({ order }) => order);
  expect(orders).toEqual([...new Set(orders)].filter((order) => shop.committing.includes(order)));
  expect(safe.filter((order) => !orders.includes(order))).toEqual([]);
  // Compaction waits for a confirmation, so the last value of each key before the loss is still there.
  for (const [key, values] of (await shop.readCommitted("cache", "latest")).entries()) {
    expect(values.filter(({ order }) => !shop.committing.includes(order))).toEqual([]);
    expect(values.findLast(({ order }) => order <= lostAt)?.order).toBeGreaterThanOrEqual(safe.findLast((order) => order % 3 === key)!);
  }
  expect(await nodes.cli("config", "get", "topic/latest")).toContain("compact");
  await untilCopied(store, shop);

  await nodes.cli(...nodes.serveWords(1), "--check");
  await nodes.cli("config", "get", "broker/1", "--all");
  await nodes.cli("debug", "bundle", "--data", "data/1", "--out", "bundle.tar.gz");
  const bundle = new TextDecoder().decode(Bun.gunzipSync(readFileSync(join(folder, "bundle.tar.gz"))));
  for (const text of [nodes.read("log"), nodes.said, bundle]) {
    const found = [store.url, env["AWS_ACCESS_KEY_ID"]!, env["AWS_SECRET_ACCESS_KEY"]!].filter((word) => text.includes(word));
    expect(found).toEqual([store.url]);
  }
}
