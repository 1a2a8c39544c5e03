/** Consumers without a group. Some read a topic while the producers write, and some read all data at the end of a run. */
import {
  type ConsumerApi,
  type ConsumerOptions,
  type IncomingRecord,
  openAdmin,
  openConsumer,
  type TopicPartition,
} from "../../client/mod.ts";
import type { Draws } from "../random.ts";
import { type Client, runClient } from "./client.ts";
import { atLeastOne, clientOptions, knob, type Knobs, patientOptions } from "./knobs.ts";
import type { WorkloadContext } from "./types.ts";
import { isCompressed } from "./producing.ts";
import { partitionsOf } from "./set_up.ts";
import { recordIdIn } from "./values.ts";

export const readerKnobs = (draws: Draws): Knobs => ({
  fetchMinBytes: draws.chance(0.7) ? 1 : atLeastOne(draws.skewed(1, 5_000)),
  fetchMaxWaitMs: atLeastOne(draws.skewed(1, 2_000)),
  partitionBytes: atLeastOne(draws.skewed(1, 100_000)),
  readerBufferBytes: atLeastOne(draws.skewed(100, 1_000_000)),
});

export const readerOptions = (context: WorkloadContext): ConsumerOptions => ({
  ...clientOptions(context),
  ..."rack" in context.plan.knobs && { rackId: `rack${knob(context, "rack")}` },
  autoOffsetReset: "earliest",
  fetchMinBytes: knob(context, "fetchMinBytes"),
  fetchMaxWaitMs: knob(context, "fetchMaxWaitMs"),
  partitionBytes: knob(context, "partitionBytes"),
  bufferBytes: knob(context, "readerBufferBytes"),
});

/** Returns the earliest or latest offset of each partition, as reported by its leader. */
export async function offsetsAt(
  client: Client,
  partitions: readonly TopicPartition[],
  position: "earliest" | "latest",
): Promise<readonly number[]> {
  const admin = openAdmin(client.io, patientOptions(client.context));
  const offsets = await client.retryUntilOk(async () => {
    const rows = await admin.listOffsets(partitions.map((partition) => ({ ...partition, position })));
    return rows.map((row) => {
      if (!row.ok) throw row.error;
      return row.value ?? 0;
    });
  });
  await admin.close();
  return offsets;
}

/** Reads the partitions until `isOver` returns true. Then looks up their end offsets, and reads up to those offsets. */
export async function readUntilOver(
  client: Client,
  partitions: readonly TopicPartition[],
  isOver: () => boolean,
  isolation: ConsumerOptions["isolation"] = "read_uncommitted",
): Promise<void> {
  const { context, draws } = client;
  const consumer = openConsumer(client.io, { ...readerOptions(context), isolation });
  const invokedAt = client.world.now;
  consumer.assign(partitions);
  let ends: readonly number[] | null = null;
  for (;;) {
    for (const record of await consumer.poll(draws.between(1, 1_000))) recordRead(client, record, "", invokedAt);
    if (client.hasEnded || (ends !== null && hasReached(consumer, partitions, ends))) break;
    if (ends === null && isOver()) ends = await offsetsAt(client, partitions, "latest");
    if (draws.chance(0.1)) await client.sleep(draws.skewed(1, 2_000));
  }
  await consumer.close();
}

/**
 * Adds a consumed record to the history. Reports a violation if the record is not on disk. Do not call this for topics from which records
 * are deleted.
 */
export function recordRead(client: Client, record: IncomingRecord, group: string, invokedAt: number): void {
  const { topic, partition, offset } = record;
  const recordId = recordIdIn(record);
  if (!isCompressed(client.context)) client.expectDurable(recordId, `was given at ${topic}-${partition}, offset ${offset},`);
  client.observe((invocation) => ({ ...invocation, kind: "read", topic, partition, offset, recordId, group }), invokedAt);
  client.context.count("read");
}

const hasReached = (consumer: ConsumerApi, partitions: readonly TopicPartition[], ends: readonly number[]): boolean =>
  partitions.every((partition, at) => (consumer.position(partition) ?? -1) >= ends[at]!);

/** Reads all records of the topic that is named after the workload. Called at the end of a run. */
export const readOwnTopic = (context: WorkloadContext, reader: string): Promise<void> =>
  runClient(
    context,
    `${context.plan.kind}-${reader}`,
    (client) => readAllRecords(client, partitionsOf(context.plan.kind, knob(context, "partitions")), reader),
  );

/**
 * Reads all records of the partitions and adds them to the history. Omits records that retention deletes during the read.
 * @param reader name for this read in the history. A run reads all data several times, each time under a different name.
 */
export async function readAllRecords(
  client: Client,
  partitions: readonly TopicPartition[],
  reader: string,
  isolation: ConsumerOptions["isolation"] = "read_uncommitted",
): Promise<void> {
  const ends = await offsetsAt(client, partitions, "latest");
  const before = await offsetsAt(client, partitions, "earliest");
  const consumer = openConsumer(client.io, { ...patientOptions(client.context), autoOffsetReset: "earliest", isolation });
  const found = partitions.map((): [number, string][] => []);
  consumer.assign(partitions);
  for (const [at, partition] of partitions.entries()) await consumer.seek(partition, before[at]!);
  while (!hasReached(consumer, partitions, ends)) {
    for (const record of await consumer.poll(1_000)) {
      const at = partitions.findIndex(({ topic, partition }) => topic === record.topic && partition === record.partition);
      if (record.offset < ends[at]!) found[at]!.push([record.offset, recordIdIn(record)]);
    }
  }
  await consumer.close();
  const starts = await offsetsAt(client, partitions, "earliest");
  for (const [at, partition] of partitions.entries()) {
    const logStart = Math.min(starts[at]!, ends[at]!);
    const records = found[at]!.filter(([offset]) => offset >= logStart);
    client.context.record({ kind: "finalRead", ...partition, reader, logStart, end: ends[at]!, records });
  }
}
