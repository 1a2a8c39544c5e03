/** A cluster of three nodes in this process with the data and the traffic of a small shop, for screenshots of the console. */
import { createSampleData, SAMPLE_TOPICS, sampleRecord } from "../../console/topics/sample_data.ts";
import { Consumer, Producer } from "../../mod.ts";
import { TestCluster } from "../../tests/support/cluster.ts";

const TICK_MS = 200;

const OTHER_TOPICS = [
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
  const settings = { "admin.listener": "127.0.0.1:0", "offsets.topic.num.partitions": "3", "group.initial.rebalance.delay.ms": "0" };
  const cluster = stack.use(await TestCluster.start({ settings }));
  await cluster.until(({ brokers }) => [...brokers.values()].filter(({ fenced }) => !fenced).length === 3);
  const url = `http://127.0.0.1:${cluster.node(1).adminAddress!.port}/`;
  const send = async (method: string, path: string, body: object): Promise<unknown> => {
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
    await startTraffic(cluster.bootstrapServers.join(), stack);
  };
  return { cluster, url, fill, [Symbol.asyncDispose]: () => stack.disposeAsync() };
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
