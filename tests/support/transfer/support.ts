/** Brokers, commands and records for the tests of backups, restores and mirrors. */
import { afterAll } from "bun:test";
import type { TransferProgress } from "../../../lib/transfer/mod.ts";
import { Admin, Broker, type ClientOptions, Consumer, Producer } from "../../../mod.ts";
import { runWith } from "../cli/fake.ts";
import { io } from "../client/setup.ts";
import { ownFolder, removeFolder } from "../own_folder.ts";

/** Returns a folder that is removed after the tests of the file, and a function that names new directories in it. */
export function directories(name: string) {
  const root = ownFolder(name);
  afterAll(() => removeFolder(root));
  let count = 0;
  return { root, newDirectory: () => `${root}/${++count}` };
}

export const SMALL = { "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1" };
const onExpired = (loss: string) => Promise.reject(new Error(loss));
export const ALL = { topics: [], number: null, replicationFactor: null, isFull: false, keep: 2, onExpired };
export const startBroker = (more: Omit<Parameters<typeof Broker.start>[0], "storage"> = {}) =>
  Broker.start({ storage: "memory", ...more, settings: { ...SMALL, ...more.settings } });
export const at = ({ bootstrapServers }: ClientOptions): ClientOptions => ({ bootstrapServers, retryBackoffMs: 5 });
export const cli = ({ bootstrapServers }: ClientOptions, ...args: string[]) =>
  runWith({ isReal: true, env: { BARNABAS_BOOTSTRAP: String(bootstrapServers) } }, ...args);
export const task = (directory: string, onProgress = (_: TransferProgress) => {}) => ({
  io,
  directory,
  signal: new AbortController().signal,
  onProgress,
});

/** Produces one batch for each value, with the value's first character as its key. */
export async function produce(options: ClientOptions, topic: string, values: readonly string[]): Promise<void> {
  await using producer = await Producer.connect({ ...at(options), lingerMs: 0 });
  for (const value of values) await producer.send({ topic, partition: 0, key: value[0]!, value });
}
export const large = (count: number, fill = "x") => Array.from({ length: count }, (_, at) => `${at}`.padEnd(900_000, fill));

/** Returns the offsets of partition 0, and its records from the log start up to `lastOffset`. */
export async function contentOf(options: ClientOptions, topic: string, lastOffset: number, isolation = "read_committed" as const) {
  await using admin = await Admin.connect(options);
  const ends = await admin.listOffsets((["earliest", "latest"] as const).map((position) => ({ topic, partition: 0, position })));
  await using consumer = await Consumer.connect({ ...options, isolation, autoOffsetReset: "earliest" });
  await consumer.assign([{ topic, partition: 0 }]);
  const records = [];
  for await (const { offset, timestamp, key, value, headers } of consumer) {
    records.push({ offset, timestamp, key, value: Bun.hash(value ?? ""), headers });
    if (offset >= lastOffset) break;
  }
  const [start, end] = ends.map((row) => row.ok ? row.value : row.error);
  return { start, end, records };
}
