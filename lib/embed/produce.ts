/**
 * Writes records to an embedded broker without a client. Builds the same batches as a producer, and resolves when they are durable.
 * Sources: KIP-98 (batches), KIP-480 (partitions for records without a key).
 */
import { murmur2, partitionOfHash } from "../client/mod.ts";
import { resolveTopicConfig } from "../config/mod.ts";
import { type Deadline, unpooled } from "../io/mod.ts";
import type { RunningNode } from "../node/mod.ts";
import { BATCH_HEADER_BYTES, encodeBatch, type Int64, type KafkaErrorName, type NewRecord } from "../protocol/mod.ts";
import type { Partition } from "../replication/types.ts";
import { RequestRefused } from "./errors.ts";
import { topicOf } from "./topics.ts";

export type Payload = string | Uint8Array | null;

export interface FixtureRecord {
  readonly key?: Payload;
  readonly value: Payload;
  readonly headers?: Readonly<Record<string, Payload>>;
  /** Partition to write to. Default: by key hash, as in Kafka's clients. All keyless records of one call go to the same partition. */
  readonly partition?: number;
  /** Milliseconds since 1970. Default: now. */
  readonly timestamp?: Int64;
}

export interface ProducedRecord {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

/** Target size of a batch, unless the topic's `max.message.bytes` is lower. */
const BATCH_BYTES_TARGET = 512 * 1024;
/** Upper bound on the bytes that encode the lengths, attributes, timestamp and offset of a record. */
const RECORD_OVERHEAD_BYTES_MAX = 36;
/** Upper bound on the bytes that encode the two lengths of a header. */
const HEADER_OVERHEAD_BYTES_MAX = 10;

/** Writes records to a topic and resolves when they are durable. @throws {RequestRefused} for example if a record is too large. */
export async function produce(
  node: RunningNode,
  topic: string,
  records: readonly (FixtureRecord | string)[],
  deadline: Deadline,
): Promise<readonly ProducedRecord[]> {
  const { services } = node;
  const { partitions, configs } = await topicOf(node, topic, deadline);
  const batchBytesMax = Math.min(BATCH_BYTES_TARGET, resolveTopicConfig(configs, services.settings).batch.maxMessageBytes);
  const nowMs = services.io.clock.wall();
  const keyless = Math.floor(services.io.random("produce").float() * partitions.length);
  const wanted = records.map((record) => typeof record === "string" ? { value: record } : record);
  const placed = wanted.map((record: FixtureRecord, index) => {
    const key = bytesOf(record.key ?? null);
    const partition = record.partition ?? (key === null ? keyless : partitionOfHash(murmur2(key), partitions.length));
    const headers = Object.entries(record.headers ?? {}).map(([key, value]) => ({ key, value: bytesOf(value) }));
    return { index, partition, key, value: bytesOf(record.value), headers, timestamp: record.timestamp ?? nowMs };
  });
  const results: ProducedRecord[] = [];
  const unknown: Promise<void>[] = [];
  for (const [index, own] of Map.groupBy(placed, ({ partition }) => partition)) {
    const partition = services.partitions.byName(topic, index);
    if (partition === null) {
      throw new RequestRefused(
        "UNKNOWN_TOPIC_OR_PARTITION",
        `Cannot produce to "${topic}-${index}": the last partition of the topic is ${partitions.length - 1}`,
      );
    }
    for (const batch of batchesOf(own, batchBytesMax)) {
      const { baseOffset, lastOffset } = append(partition, batch);
      for (const [at, { index: place }] of batch.entries()) results[place] = { topic, partition: index, offset: baseOffset + at };
      unknown.push(acknowledged(partition, lastOffset, deadline));
    }
  }
  await Promise.all(unknown);
  return results;
}

function append(partition: Partition, records: readonly NewRecord[]): { readonly baseOffset: number; readonly lastOffset: number } {
  const result = partition.append(encodeBatch({ records }), unpooled, { internal: false, acks: -1 });
  if (result.ok) return result;
  const { error, message, recordErrors: [first] } = result;
  const where = `${partition.topic}-${partition.partition}`;
  throw new RequestRefused(error, first?.message ?? message ?? `Cannot append to "${where}": ${error}`);
}

async function acknowledged(partition: Partition, lastOffset: number, deadline: Deadline): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<KafkaErrorName | null>();
  partition.whenAcknowledged(lastOffset, -1, deadline, { acknowledged: (_, error) => resolve(error) }, 0);
  const error = await promise;
  if (error !== null) {
    throw new RequestRefused(error, `The records may or may not be in "${partition.topic}-${partition.partition}": ${error}`);
  }
}

function* batchesOf<R extends NewRecord>(records: readonly R[], batchBytesMax: number): Iterable<readonly R[]> {
  let open: R[] = [];
  let bytes = 0;
  for (const record of records) {
    const size = recordBytesMax(record);
    if (open.length > 0 && BATCH_HEADER_BYTES + bytes + size > batchBytesMax) {
      yield open;
      open = [];
      bytes = 0;
    }
    open.push(record);
    bytes += size;
  }
  if (open.length > 0) yield open;
}

/** Returns an upper bound on the encoded size of a record. */
function recordBytesMax({ key, value, headers = [] }: NewRecord): number {
  let bytes = RECORD_OVERHEAD_BYTES_MAX + (key?.length ?? 0) + (value?.length ?? 0);
  for (const header of headers) bytes += HEADER_OVERHEAD_BYTES_MAX + bytesOf(header.key)!.length + (header.value?.length ?? 0);
  return bytes;
}

function bytesOf(payload: Payload): Uint8Array | null {
  return typeof payload === "string" ? new TextEncoder().encode(payload) : payload;
}
