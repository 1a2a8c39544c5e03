/** Reads a topic with an ordinary consumer, and compares a copy with its source. Shares no code with `lib/transfer`. */
import { type ClientOptions, KafkaError, openAdmin, openConsumer, type Outcome } from "../../client/mod.ts";
import type { Client } from "../workloads/client.ts";
import { partitionsOf } from "../workloads/set_up.ts";

export const TOPIC = "copied";
export const GROUP = "readers";
export const PARTITIONS = partitionsOf(TOPIC, 2);
/** Time after which a read gives up. An open transaction keeps it from reaching the end. */
const READ_MS_MAX = 10_000;

interface StoredRecord {
  readonly offset: number;
  readonly key: string;
  readonly value: string | null;
}

interface PartitionContent {
  readonly start: number;
  readonly end: number;
  /** The group's offset, or -1. */
  readonly committed: number;
  readonly records: StoredRecord[];
}

export interface Content {
  readonly topicId: string;
  readonly partitions: readonly PartitionContent[];
}

export function valueOf<T>(outcome: Outcome<T> | undefined): T {
  if (!outcome!.ok) throw outcome!.error;
  return outcome!.value;
}

/** Returns the committed records of `TOPIC`. @throws {KafkaError} */
export async function readContent({ io, world }: Client, options: ClientOptions): Promise<Content> {
  await using admin = openAdmin(io, options);
  const { topicId } = valueOf((await admin.describeTopics([TOPIC])).get(TOPIC));
  const offsets = async (position: "earliest" | "latest") =>
    (await admin.listOffsets(PARTITIONS.map((partition) => ({ ...partition, position })))).map((row) => valueOf<number | null>(row)!);
  const [starts, ends, commits] = [await offsets("earliest"), await offsets("latest"), await admin.listGroupOffsets(GROUP)];
  const partitions = PARTITIONS.map(({ partition }): PartitionContent => {
    const committed = commits.find((row) => row.topic === TOPIC && row.partition === partition)?.offset ?? -1;
    return { start: starts[partition]!, end: ends[partition]!, committed, records: [] };
  });
  await using consumer = openConsumer(io, { ...options, autoOffsetReset: "earliest", isolation: "read_committed", fetchMaxWaitMs: 50 });
  consumer.assign(PARTITIONS);
  const text = (bytes: Uint8Array | null) => bytes && new TextDecoder().decode(bytes);
  for (const until = world.now + READ_MS_MAX; PARTITIONS.some((one) => (consumer.position(one) ?? -1) < ends[one.partition]!);) {
    if (world.now > until) throw new KafkaError("REQUEST_TIMED_OUT", "Cannot read the topic to its end");
    for (const { partition, offset, key, value } of await consumer.poll(50)) {
      partitions[partition]!.records.push({ offset, key: text(key)!, value: text(value) });
    }
  }
  return { topicId, partitions };
}

/** Returns a text that changes with each change of a topic, except for compaction. */
export const versionOf = ({ topicId, partitions }: Content): string =>
  `${topicId} ${partitions.map(({ start, end, committed }) => `${start}-${end} ${committed}`)}`;

/** Returns how a complete copy differs from its source, or null. Each value begins with the id of the topic that it was written to. */
export function differenceOf(source: Content, copy: Content, isCompacted: boolean): string | null {
  for (const [partition, original] of source.partitions.entries()) {
    const { end, committed, records } = copy.partitions[partition]!;
    const problem = (text: string) => `copy: partition ${partition} ${text}`;
    if (end !== original.end) return problem(`ends at ${end}, and the source at ${original.end}`);
    if (committed < Math.min(original.committed, end)) return problem(`has the group at ${committed}, not ${original.committed}`);
    // A copy may keep records that the source has deleted.
    const [kept, shared] = [
      records.filter(({ offset }) => offset < original.start),
      records.filter(({ offset }) => offset >= original.start),
    ];
    const foreign = kept.find(({ value }) => value !== null && !value.startsWith(source.topicId));
    if (foreign !== undefined) return problem(`has "${foreign.value}" from another topic at offset ${foreign.offset}`);
    const [found, wanted] = [visible(shared, isCompacted), visible(original.records, isCompacted)];
    const [extra, missing] = [found.find((one) => !wanted.includes(one)), wanted.find((one) => !found.includes(one))];
    if (extra !== undefined) return problem(`has ${extra}, which the source lacks`);
    if (missing !== undefined) return problem(`lacks ${missing}`);
  }
  return null;
}

/** Describes the records. Of a compacted topic, only those that compaction never removes. */
function visible(records: readonly StoredRecord[], isCompacted: boolean): readonly string[] {
  const latest = [...new Map(records.map((record) => [record.key, record])).values()].filter(({ value }) => value !== null);
  return (isCompacted ? latest : records).map(({ offset, key, value }) => `"${key}=${value}" at offset ${offset}`);
}
