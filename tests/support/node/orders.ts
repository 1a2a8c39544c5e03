/** A topic with one partition per node, for tests in which nodes lose data. */
import { afterEach } from "bun:test";
import { Admin, Consumer, Producer } from "../../../lib/connect.ts";
import { configureLog } from "../../../lib/telemetry/mod.ts";
import { type ClusterOptions, TestCluster } from "../cluster.ts";

const PARTITIONS = [0, 1, 2];

/** Starts a cluster with the topic `orders`. Node 1 leads partition 0, and so on. */
export async function startWithOrders(options: ClusterOptions = {}): Promise<TestCluster> {
  const cluster = await TestCluster.start(options);
  await createTopic(cluster, "orders", [[1, 2, 3], [2, 3, 1], [3, 1, 2]]);
  return cluster;
}

export async function createTopic({ bootstrapServers }: TestCluster, name: string, replicas: readonly number[][]): Promise<void> {
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name, assignments: new Map(replicas.entries()) }]);
}

/** Writes the value to each partition of `orders`, and waits for the acknowledgements. */
export async function write({ bootstrapServers }: TestCluster, value: string): Promise<void> {
  await using producer = await Producer.connect({ bootstrapServers });
  await Promise.all(PARTITIONS.map((partition) => producer.send({ topic: "orders", partition, value })));
}

/** Writes a last record to each partition of `orders`, and returns the values before it, by partition. */
export async function readAll(cluster: TestCluster, groupId?: string): Promise<string[][]> {
  const end = `end ${crypto.randomUUID()}`;
  await write(cluster, end);
  const { bootstrapServers } = cluster;
  await using consumer = await Consumer.connect({ bootstrapServers, autoOffsetReset: "earliest", ...groupId && { groupId } });
  if (groupId === undefined) consumer.assign(PARTITIONS.map((partition) => ({ topic: "orders", partition })));
  else consumer.subscribe(["orders"]);
  const values = PARTITIONS.map((): string[] => []);
  let ends = 0;
  for await (const { partition, value } of consumer) {
    const text = new TextDecoder().decode(value!);
    if (!text.startsWith("end ")) values[partition]!.push(text);
    else if (text === end && ++ends === PARTITIONS.length) break;
  }
  return values;
}

export const inEachPartition = (...values: string[]): string[][] => PARTITIONS.map(() => values);

export function allInSync(cluster: TestCluster): Promise<void> {
  return cluster.until(({ topics }) => topics.get("orders")!.partitions.every(({ isr }) => isr.length === 3));
}

export async function startAll(cluster: TestCluster): Promise<void> {
  await Promise.all(cluster.ids.map((id) => cluster.start(id)));
}

/** Call this at the top of a test file. Returns a function that collects the log from then on, until the test ends. */
export function useLog(): () => { readonly lines: string[]; until(text: string): Promise<void> } {
  afterEach(() => void configureLog({ level: "error", format: "text", write: () => {} }));
  return () => {
    const lines: string[] = [];
    let wake = () => {};
    configureLog({ level: "info", format: "text", write: (line) => void (lines.push(line), wake()) });
    const until = async (text: string) => {
      while (!lines.some((line) => line.includes(text))) await new Promise<void>((resolve) => wake = resolve);
    };
    return { lines, until };
  };
}
