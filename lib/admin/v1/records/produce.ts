/**
 * Writes the records of an HTTP request to a topic. Chooses partitions like a Kafka producer, writes one batch per partition and waits for
 * the acknowledgement. Not meant for bulk loads.
 */
import { type Call, leaderOf, type Services, writeBatch } from "../../../broker/mod.ts";
import { murmur2, partitionOfHash } from "../../../client/mod.ts";
import { type CompressionType, encodeBatch, type Int64, type KafkaErrorName, type RecordHeader } from "../../../protocol/mod.ts";
import type { TopicImage } from "../../../state/mod.ts";
import type { FieldError } from "../../../http/mod.ts";
import { Refused } from "../../../http/api/mod.ts";

export interface RecordToProduce {
  readonly partition: number | null;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly RecordHeader[];
  /** Milliseconds since 1970. Null means the current time. */
  readonly timestamp: Int64 | null;
}

export interface Produced {
  readonly partition: number;
  /** Offset of the record. Null if the record was rejected or the outcome is unknown. */
  readonly offset: number | null;
  readonly timestamp: Int64;
  readonly error: KafkaErrorName | null;
  readonly message: string | null;
}

export interface ProduceOptions {
  readonly acks: -1 | 1;
  readonly compression: CompressionType;
}

/**
 * Writes the records and returns one result per record, in the same order.
 * @throws {Refused} if a record names a partition that does not exist. Nothing is written in that case.
 */
export async function produceRecords(
  services: Services,
  topic: TopicImage,
  records: readonly RecordToProduce[],
  { acks, compression }: ProduceOptions,
  call: Call,
): Promise<readonly Produced[]> {
  if (topic.internal) throw new Refused("INVALID_TOPIC_EXCEPTION", `Cannot produce to "${topic.name}": it is an internal topic`);
  const nowMs = services.io.clock.wall();
  const count = topic.partitions.length;
  // All records without a key go to the same random partition with an available leader, as with a Kafka producer (KIP-480).
  const available = topic.partitions.filter(({ partition }) => leaderOf(services, { topic: topic.name, partition }).ok);
  const keyless = available[Math.floor(services.io.random("admin-produce").float() * available.length)]?.partition ?? 0;
  const placed = records.map((record, index) => ({
    ...record,
    index,
    timestamp: record.timestamp ?? nowMs,
    partition: record.partition ?? (record.key === null ? keyless : partitionOfHash(murmur2(record.key), count)),
  }));
  const groups = [...Map.groupBy(placed, ({ partition }) => partition)];
  for (const [partition, own] of groups) checkExists(services, topic, partition, own[0]!.index);
  const rows = new Array<Produced>(records.length);
  await Promise.all(groups.map(async ([partition, own]) => {
    const result = await writeBatch(services, { topic, partition, bytes: encodeBatch({ records: own, compression }), acks }, call);
    for (const [at, { index, timestamp }] of own.entries()) {
      rows[index] = {
        partition,
        offset: result.ok ? result.baseOffset + at : null,
        timestamp: result.ok && result.logAppendTimeMs >= 0 ? result.logAppendTimeMs : timestamp,
        error: result.ok ? null : result.error,
        message: result.ok ? null : result.recordErrors?.find(({ batchIndex }) => batchIndex === at)?.message ?? result.message,
      };
    }
  }));
  return rows;
}

function checkExists(services: Services, topic: TopicImage, partition: number, index: number): void {
  const leader = leaderOf(services, { topic: topic.name, partition });
  if (leader.ok || leader.error !== "UNKNOWN_TOPIC_OR_PARTITION") return;
  const fieldError: FieldError = {
    in: "body",
    path: `/records/${index}/partition`,
    accepted: `a partition from 0 to ${topic.partitions.length - 1}`,
    got: String(partition),
  };
  throw new Refused(leader.error, leader.message, [fieldError]);
}
