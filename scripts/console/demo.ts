/** A cluster of three nodes in this process with the data and the traffic of a small shop, for screenshots of the console. */
import { ownFolder, removeFolder } from "../../tests/support/own_folder.ts";
import { createSampleData, SAMPLE_TOPICS, sampleRecord } from "../../console/topics/sample_data.ts";
import { configureLog, LogRing } from "../../lib/telemetry/mod.ts";
import { Consumer, Producer } from "../../mod.ts";
import { ID, OPTIONAL_NOTE, record, REGISTRY_ON } from "../../tests/support/registry/support.ts";
import { TestCluster } from "../../tests/support/cluster.ts";

const TICK_MS = 200;

export const CHANGELOG = "fraud-detection-KSTREAM-AGGREGATE-STATE-STORE-0000000003-changelog";
const REPARTITION = "fraud-detection-KSTREAM-AGGREGATE-STATE-STORE-0000000007-repartition";

const SETTINGS = {
  "admin.listener": "127.0.0.1:0",
  "offsets.topic.num.partitions": "3",
  "group.initial.rebalance.delay.ms": "0",
  "cluster.name": "production",
  "cluster.color": "purple",
  "lag.stuck.ms": "15000",
  ...REGISTRY_ON,
};

type Send = (method: string, path: string, body: object) => Promise<unknown>;

const OTHER_TOPICS = [
  { name: CHANGELOG, partitions: 3, configs: { "cleanup.policy": "compact" } },
  { name: CHANGELOG.replace("3", "7"), partitions: 3, configs: { "cleanup.policy": "compact" } },
  { name: REPARTITION, partitions: 3 },
  { name: "customers", partitions: 3, configs: { "cleanup.policy": "compact" } },
  { name: "inventory.changes", partitions: 6, configs: { "retention.ms": 2_592_000_000 } },
  { name: "invoices", partitions: 3, configs: { "retention.ms": -1 } },
  { name: "orders.dead-letters", partitions: 1 },
  { name: "shipments", partitions: 3, configs: { "compression.type": "zstd" } },
];

export interface Demo extends AsyncDisposable {
  readonly cluster: TestCluster;
  /** Address of the console on node 1, with a final slash. */
  readonly url: string;
  /** Creates the data, and starts producers, the consumers of two groups, and a transaction that stays open. */
  fill(): Promise<void>;
}

export async function startDemo(): Promise<Demo> {
  const stack = new AsyncDisposableStack();
  const bucket = stack.adopt(ownFolder("barnabas-demo-"), removeFolder);
  const settings = { ...SETTINGS, "bucket.url": `file://${bucket}` };
  const ring = new LogRing();
  configureLog({ level: "info", format: "json", write() {}, ring });
  const cluster = stack.use(await TestCluster.start({ settings, logsOf: () => ring }));
  await cluster.until(({ brokers }) => [...brokers.values()].filter(({ fenced }) => !fenced).length === 3);
  const url = `http://127.0.0.1:${cluster.node(1).adminAddress!.port}/`;
  const send: Send = async (method, path, body) => {
    const response = await fetch(`${url}v1${path}`, {
      method,
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    });
    if (!response.ok) throw Object.assign(new Error(`Cannot ${method} ${path}: ${await response.text()}`), { status: response.status });
    return await response.json();
  };
  const fill = async (): Promise<void> => {
    await send("POST", "/topics", { topics: OTHER_TOPICS });
    await createSampleData(send, Date.now());
    await send("PATCH", "/topics/orders/configs", { set: { "retention.ms": 1_209_600_000, "max.message.bytes": 2_097_152 } });
    await addTrouble(send, cluster.bootstrapServers.join(), stack);
    await addOtherAreas(send);
    await startTraffic(cluster.bootstrapServers.join(), stack);
  };
  return { cluster, url, fill, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

/** Adds a group that is stuck, one that is 36 hours behind, and one without commits. */
async function addTrouble(send: Send, bootstrapServers: string, stack: AsyncDisposableStack): Promise<void> {
  const timestamp = Date.now() - 36 * 3_600_000;
  const records = Array.from({ length: 500 }, (_, n) => ({ partition: 0, key: `card-${n % 17}`, value: `{"amount":${n}}`, timestamp }));
  await send("POST", `/topics/${REPARTITION}/records`, { records });
  const reset = (group: string, topics: readonly string[]) =>
    send("POST", `/groups/${group}/offsets/reset`, { to: { kind: "offset", offset: 42 }, topics: topics.map((topic) => ({ topic })) });
  await reset("fraud-detection", [REPARTITION]);
  await reset("connect-warehouse-export", [REPARTITION, "payments"]);
  for (const groupId of ["fraud-detection", "search-indexer"]) {
    const options = { bootstrapServers, groupId, clientId: `${groupId}-5f0c1d2e-StreamThread-1-consumer`, maxPollIntervalMs: 3_600_000 };
    const consumer = stack.use(await Consumer.connect({ ...options, autoOffsetReset: "earliest", autoCommitIntervalMs: null }));
    consumer.subscribe([REPARTITION]);
    while ((await consumer.poll(TICK_MS)).length === 0);
  }
}

/** Adds schemas, a queue with dead letters, a user with an ACL and a quota. */
async function addOtherAreas(send: Send): Promise<void> {
  for (const topic of ["invoices", CHANGELOG, REPARTITION]) {
    for (const fields of [[ID], [ID, OPTIONAL_NOTE]]) {
      await send("POST", `/subjects/${topic}-value/versions`, { schemaType: "AVRO", ...record(fields) });
    }
  }
  await send("PUT", "/queues/mailer", { topics: ["emails"], partitions: 1 });
  const emails = ["ada", "grace", "linus"].map((name) => ({
    value: JSON.stringify({ to: `${name}@example.com`, template: "order-shipped" }),
  }));
  await send("POST", "/topics/emails/records", { records: emails });
  const { records } = await send("POST", "/queues/mailer/receive", { topics: ["emails"], maxRecords: 2 }) as {
    records: { receipt: string }[];
  };
  await send("POST", "/queues/mailer/acknowledge", { action: "reject", receipts: records.map(({ receipt }) => receipt) });
  await send("PUT", "/users/fraud-detection", { password: "only-for-pictures" });
  await send("POST", "/acls", {
    acls: [{ principal: "User:fraud-detection", operation: "read", resourceType: "topic", resourceName: CHANGELOG }],
  });
  await send("PATCH", "/quotas", { user: "fraud-detection", producer_byte_rate: 1_048_576 });
}

async function startTraffic(bootstrapServers: string, stack: AsyncDisposableStack): Promise<void> {
  const producer = stack.use(await Producer.connect({ bootstrapServers, clientId: "shop" }));
  const invoicing = stack.use(await Producer.connect({ bootstrapServers, transactionalId: "invoicing-1", transactionTimeoutMs: 900_000 }));
  const members = await Promise.all(
    ([["shipping", "orders", 1], ["shipping", "orders", 2], ["analytics", "page-views", 1]] as const).map(async ([groupId, topic, n]) => {
      const options = { bootstrapServers, groupId, clientId: `${groupId}-${n}`, autoCommitIntervalMs: 500 };
      const consumer = stack.use(await Consumer.connect({ ...options, autoOffsetReset: "earliest" }));
      consumer.subscribe([topic]);
      return consumer;
    }),
  );
  for (const topic of ["customers", "inventory.changes", "shipments"]) {
    await producer.sendAll(Array.from({ length: 40 * topic.length }, (_, n) => ({ topic, key: `${n}`, value: `{"id":${n},"version":1}` })));
  }

  let isStopping = false;
  const stopped = Promise.withResolvers<void>();
  const produce = async (topic: typeof SAMPLE_TOPICS[number]): Promise<void> => {
    for (let tick = 0, n = topic.count; !isStopping; tick++) {
      const length = Math.round(topic.count / 250 * (1.5 + Math.sin(tick / 15)));
      const records = Array.from({ length }, () => sampleRecord(topic, n++, Date.now()));
      await producer.sendAll(records.map(({ key, value, headers }) => ({
        topic: topic.name,
        key,
        value,
        headers: Object.fromEntries(headers.map(({ key, value }) => [key, value])),
      })));
      await Bun.sleep(TICK_MS);
    }
  };
  const running = Promise.all([
    ...SAMPLE_TOPICS.map(produce),
    ...members.map(async (consumer) => {
      while (!isStopping) await consumer.poll(TICK_MS);
    }),
    invoicing.transaction(async (transaction) => {
      await transaction.send({ topic: "invoices", key: "ord-100000", value: '{"order":"ord-100000"}' });
      await stopped.promise;
    }),
  ]);
  stack.defer(async () => {
    isStopping = true;
    stopped.resolve();
    await running;
  });
}
