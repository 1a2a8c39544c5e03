/**
 * Writes records to an embedded broker without a client. Builds the same batches as a producer, and resolves when they are durable.
 * Sources: KIP-98 (batches), KIP-480 (partitions for records without a key).
 */
import { writeBatch, type Written } from "../broker/mod.ts";
import { type KafkaError, murmur2, type OutgoingRecord, partitionOfHash, partsOf } from "../client/mod.ts";
import { resolveTopicConfig } from "../config/mod.ts";
import { BATCH_HEADER_BYTES, encodeBatch, type Int64, type NewRecord } from "../protocol/mod.ts";
import { RequestRefused } from "./errors.ts";
import { Missing, type Nodes, type TimedCall } from "./nodes.ts";
import { topicOf } from "./topics.ts";

export type Payload = string | Uint8Array | null;

export interface FixtureRecord {
  readonly key?: Payload;
  readonly value: Payload;
  readonly headers?: NonNullable<OutgoingRecord["headers"]>;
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
/** Errors that end when a cluster has recovered. The batch was not appended, so a retry cannot write it twice. */
const RETRIED_ERRORS: ReadonlySet<string> = new Set(["LEADER_NOT_AVAILABLE", "NOT_ENOUGH_REPLICAS"]);

/** @internal Writes records to a topic and resolves when they are durable. @throws {RequestRefused} for example if a record is too large. */
export async function produce(
  nodes: Nodes,
  topic: string,
  records: readonly (FixtureRecord | string)[],
  call: TimedCall,
): Promise<readonly ProducedRecord[]> {
  const wanted = records.map((record) => checked(topic, record));
  const image = await topicOf(nodes, topic, call);
  const { settings } = (await nodes.retry(call, () => nodes.latest())).services;
  const { partitions, configs } = image;
  const batchBytesMax = Math.min(BATCH_BYTES_TARGET, resolveTopicConfig(configs, settings).batch.maxMessageBytes);
  const nowMs = nodes.io.clock.wall();
  const keyless = Math.floor(nodes.io.random("produce").float() * partitions.length);
  const placed = wanted.map((record, index) => {
    const partition = record.partition ?? (record.key === null ? keyless : partitionOfHash(murmur2(record.key), partitions.length));
    return { ...record, index, partition, timestamp: record.timestamp ?? nowMs };
  });
  const missing = placed.find(({ partition }) => partitions[partition] === undefined);
  if (missing !== undefined) {
    throw new RequestRefused(
      "UNKNOWN_TOPIC_OR_PARTITION",
      `Cannot produce to "${topic}-${missing.partition}": the last partition of the topic is ${partitions.length - 1}`,
    );
  }
  const results: ProducedRecord[] = [];
  await Promise.all(Array.from(Map.groupBy(placed, ({ partition }) => partition), async ([partition, own]) => {
    // One batch at a time, so that no record is written after a refused one.
    for (const batch of batchesOf(own, batchBytesMax)) {
      const encoded = { topic: image, partition, bytes: encodeBatch({ records: batch }), acks: -1 } as const;
      const written = await nodes.retry<Written>(call, async () => {
        const result = await nodes.write({ topic, partition }, call, ({ services }) => writeBatch(services, encoded, call));
        if (result.ok || nodes.kind === "broker" || !RETRIED_ERRORS.has(result.error)) return result;
        return new Missing(result.message ?? result.error);
      });
      if (!written.ok) throw refusal(`${topic}-${partition}`, written);
      for (const [at, { index }] of batch.entries()) results[index] = { topic, partition, offset: written.baseOffset + at };
    }
  }));
  return results;
}

/** Checks a record as the client does, and encodes its strings. @throws {RequestRefused} */
function checked(topic: string, given: FixtureRecord | string) {
  const record = typeof given === "string" ? { value: given } : given;
  try {
    const { key, value, headers } = partsOf(record, topic);
    return { key: bytesOf(key), value: bytesOf(value), headers, partition: record.partition, timestamp: record.timestamp };
  } catch (error) {
    throw new RequestRefused((error as KafkaError).error, (error as KafkaError).message);
  }
}

function refusal(where: string, { error, message, recordErrors }: Written & { readonly ok: false }): RequestRefused {
  if (error === "REQUEST_TIMED_OUT" || error === "NOT_ENOUGH_REPLICAS_AFTER_APPEND") {
    return new RequestRefused(error, `The records may or may not be in "${where}": ${message ?? error}`);
  }
  return new RequestRefused(error, recordErrors?.[0]?.message ?? message ?? `Cannot append to "${where}": ${error}`);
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
