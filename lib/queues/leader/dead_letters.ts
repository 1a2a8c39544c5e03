/**
 * Writes rejected records, and those that were delivered too often, to the dead-letter topic of their group. A dead letter has the headers
 * of its record, and Kafka's headers that say where it comes from. Source: KIP-1191.
 */
import { resolveTopicConfig, type ShareGroupConfig } from "../../config/mod.ts";
import { InvariantBroken } from "../../base/mod.ts";
import { type Deadline, timestampSearchBytes } from "../../io/mod.ts";
import {
  baseOffsetOf,
  CorruptRecords,
  DEAD_LETTER_HEADERS,
  type DecodedRecord,
  DecompressionLimitExceeded,
  encodeBatch,
  forEachBatch,
  forEachRecord,
  lastOffsetOf,
  type NewRecord,
  readBatchHeader,
  readHeaders,
  recordsPayload,
} from "../../protocol/mod.ts";
import type { Partition } from "../../replication/types.ts";
import { featureLevel, refused, type Result, type TopicImage } from "../../state/mod.ts";
import type { RecordRange } from "../../state/share/mod.ts";
import { NODE_CALLER, type Services, writeBatch } from "../../broker/mod.ts";

const TOPIC_FLAG = "errors.deadletterqueue.group.enable";
const READ_BYTES = 256 * 1024;
const BATCH_BYTES = 256 * 1024;
/** Upper limit for the lengths and numbers in front of a record or a header. */
const FRAMING_BYTES = 32;
const REASONS = { rejected: "Offset rejected by client.", exhausted: "Offset delivery count exceeded the threshold." };

export interface DeadRecords {
  readonly groupId: string;
  readonly config: ShareGroupConfig;
  readonly partition: Partition;
  /** Ascending. At least one. */
  readonly ranges: readonly RecordRange[];
}

/** Returns the dead-letter topic of a group. The node writes there with its own rights, so the topic must be marked for this. */
export function deadLetterTopic({ controller: { image }, settings }: Services, name: string): Result<TopicImage> {
  const cannot = `Cannot write dead letters to "${name}"`;
  const prefix = settings.errorsDeadletterqueueTopicNamePrefix;
  if (featureLevel(image, "share.version") < 2) return refused("UNSUPPORTED_VERSION", `${cannot}: raise the feature share.version to 2`);
  if (!name.startsWith(prefix)) {
    return refused(
      "INVALID_CONFIG",
      `${cannot}: set "errors.deadletterqueue.topic.name" of the group to a name that starts with "${prefix}"`,
    );
  }
  const topic = image.topics.get(name);
  if (topic === undefined) return refused("UNKNOWN_TOPIC_OR_PARTITION", `${cannot}: create this topic with "${TOPIC_FLAG}=true"`);
  const isMarked = topic.configs.get(TOPIC_FLAG)?.trim().toLowerCase() === "true";
  return isMarked ? { ok: true, value: topic } : refused("INVALID_CONFIG", `${cannot}: set "${TOPIC_FLAG}=true" on this topic`);
}

/** Writes one batch of dead letters. Returns the offset up to which all of `ranges` are written, or no longer in the log. */
export async function writeDeadLetters(services: Services, dead: DeadRecords, deadline: Deadline): Promise<Result<number>> {
  const name = dead.config.deadLetterTopic;
  // An administrator has removed the setting.
  if (name === null) return { ok: true, value: Infinity };
  try {
    const found = await existingTopic(services, name, deadline);
    if (!found.ok) return found;
    const topic = found.value;
    const { maxMessageBytes } = resolveTopicConfig(topic.configs, services.settings).batch;
    const { letters, endOffset } = await readLetters(services, dead, Math.min(BATCH_BYTES, maxMessageBytes / 2), deadline);
    // The caller would otherwise repeat this read without a pause, and the node could never learn the high watermark.
    if (endOffset <= dead.ranges[0]!.first) {
      return refused("OFFSET_NOT_AVAILABLE", `Cannot write dead letters to "${name}": the new leader waits for its replicas`);
    }
    if (letters.length === 0) return { ok: true, value: endOffset };
    const plain = encodeBatch({ records: letters });
    // The producer may have compressed a record that is too large otherwise.
    const bytes = plain.length > maxMessageBytes ? encodeBatch({ records: letters, compression: "gzip" }) : plain;
    const batch = { topic, partition: dead.partition.partition % topic.partitions.length, bytes, acks: -1 } as const;
    const written = await writeBatch(services, batch, { caller: NODE_CALLER, deadline });
    if (written.ok) return { ok: true, value: endOffset };
    const advice = written.error === "MESSAGE_TOO_LARGE"
      ? `raise "max.message.bytes" of this topic to ${batch.bytes.length}`
      : written.message;
    return refused(written.error, `Cannot write dead letters to "${name}": ${advice ?? written.error}`);
  } catch (error) {
    if (!(error instanceof Error) || error instanceof InvariantBroken) throw error;
    return refused("UNKNOWN_SERVER_ERROR", `Cannot write dead letters to "${name}": ${error.message}`);
  }
}

async function existingTopic(services: Services, name: string, deadline: Deadline): Promise<Result<TopicImage>> {
  const found = deadLetterTopic(services, name);
  if (found.ok || found.error !== "UNKNOWN_TOPIC_OR_PARTITION" || !services.settings.errorsDeadletterqueueAutoCreateTopicsEnable) {
    return found;
  }
  const topic = { name, partitions: -1, replicationFactor: -1, assignments: [], configs: [{ name: TOPIC_FLAG, value: "true" }] };
  const [created] = await services.controller.createTopics([topic], false, deadline);
  return created!.ok || created!.error === "TOPIC_ALREADY_EXISTS" ? deadLetterTopic(services, name) : created!;
}

async function readLetters({ io, memory }: Services, dead: DeadRecords, bytesMax: number, deadline: Deadline) {
  const { partition, ranges } = dead;
  const read = await partition.read(
    { fetchOffset: ranges[0]!.first, maxBytes: READ_BYTES, atLeastOne: true, reader: "consumer" },
    deadline,
  );
  const bytes = Buffer.concat(read.records.chunks);
  read.records.bufferRef.release();
  const batches: number[] = [];
  forEachBatch(bytes, (at) => void batches.push(at));
  const letters: NewRecord[] = [];
  let [next, size, decodedBytes] = [0, 0, 0];
  const rangeFrom = (offset: number): RecordRange | undefined => {
    while (next < ranges.length && ranges[next]!.last < offset) next++;
    return ranges[next];
  };
  for (const at of batches) {
    if ((rangeFrom(baseOffsetOf(bytes, at))?.first ?? Infinity) > lastOffsetOf(bytes, at)) continue;
    // A letter keeps its whole decompressed batch in memory.
    if (decodedBytes > READ_BYTES) return { letters, endOffset: baseOffsetOf(bytes, at) };
    let endOffset: number | null = null;
    decodedBytes += visitRecords(bytes, at, timestampSearchBytes(memory.limitBytes), (offset, content) => {
      const range = rangeFrom(offset);
      if (range === undefined || range.first > offset) return range !== undefined;
      const letter = letterOf({ ...content(), offset }, range, dead, Math.floor(io.clock.wall()));
      size += sizeOf(letter);
      if (size > bytesMax && letters.length > 0) endOffset = offset;
      else letters.push(letter);
      return endOffset === null;
    });
    if (endOffset !== null) return { letters, endOffset };
  }
  // Without a batch, compaction has removed all records up to the high watermark.
  return { letters, endOffset: batches.length === 0 ? read.highWatermark : lastOffsetOf(bytes, batches.at(-1)) + 1 };
}

type Content = Pick<DecodedRecord, "key" | "value" | "headers">;

/**
 * Visits the records of a batch until `visit` returns false, and returns the decoded bytes. A compressed batch was not checked when it was
 * produced. Records that cannot be decoded have no content: otherwise they would hold up all later dead letters for ever.
 */
function visitRecords(bytes: Uint8Array, at: number, bytesMax: number, visit: (offset: number, content: () => Content) => boolean): number {
  const header = readBatchHeader(bytes, at);
  const last = lastOffsetOf(bytes, at);
  let next = header.baseOffset;
  try {
    const payload = recordsPayload(bytes, at, header, bytesMax);
    forEachRecord(payload, 0, payload.length, header.recordCount, (view) => {
      const offset = header.baseOffset + view.offsetDelta;
      if (offset < next || offset > last) throw new CorruptRecords(`Cannot read a record: its batch has no place for offset ${offset}`);
      const continues = visit(offset, () => ({ key: view.key, value: view.value, headers: readHeaders(payload, view) }));
      next = offset + 1;
      return continues;
    });
    return payload.length;
  } catch (error) {
    if (!(error instanceof CorruptRecords || error instanceof DecompressionLimitExceeded)) throw error;
    while (next <= last && visit(next, () => ({ key: null, value: null, headers: [] }))) next++;
    return bytesMax;
  }
}

function letterOf(
  record: Omit<DecodedRecord, "timestamp">,
  range: RecordRange,
  { groupId, config, partition }: DeadRecords,
  timestamp: number,
): NewRecord {
  const names = DEAD_LETTER_HEADERS;
  const origin = {
    [names.topic]: partition.topic,
    [names.partition]: partition.partition,
    [names.offset]: record.offset,
    [names.group]: groupId,
    [names.deliveryCount]: range.deliveries,
    [names.message]: REASONS[range.state as keyof typeof REASONS],
  };
  const headers = [
    ...record.headers.filter(({ key }) => !Object.hasOwn(origin, key)),
    ...Object.entries(origin).map(([key, value]) => ({ key, value: Buffer.from(String(value)) })),
  ];
  return config.copiesDeadLetters
    ? { key: record.key, value: record.value, headers, timestamp }
    : { key: null, value: null, headers, timestamp };
}

const sizeOf = ({ key, value, headers = [] }: NewRecord): number =>
  headers.reduce(
    (sum, one) => sum + FRAMING_BYTES + one.key.length + (one.value?.length ?? 0),
    FRAMING_BYTES + (key?.length ?? 0) + (value?.length ?? 0),
  );
