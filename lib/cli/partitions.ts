/** Finds the partitions and offsets that the user selected on the command line. Queries the cluster. */
import type { AdminApi, Outcome, PartitionOutcome, Position, TopicPartition, TopicView } from "../client/mod.ts";
import { resetOffset, type ResetTarget } from "../protocol/mod.ts";
import type { Context } from "./framework/context.ts";
import { isKafkaError } from "./framework/errors.ts";
import { CommandFailed } from "./framework/exit.ts";
import { partitionErrors, valueOf } from "./framework/outcomes.ts";
import { type Output, visible } from "./framework/output.ts";
import { type Isolation, startsOfLast } from "./records/last.ts";
import { counted, sumOf } from "../base/mod.ts";
import { type OffsetSpec, parseTopicPartitions } from "./framework/values.ts";

/** Longest wait for the counts in a question. An offline partition never answers, and its owner may want to delete it. */
const COUNT_TIMEOUT_MS = 2_000;

/**
 * Expands flag values such as `orders` or `orders:0,3-5` into a list of partitions.
 * @throws {KafkaError} for an unknown topic.
 * @throws {CommandFailed} for a partition that does not exist.
 */
export async function chosenPartitions(admin: AdminApi, flag: string, texts: readonly string[]): Promise<readonly TopicPartition[]> {
  const asked = texts.map((text) => parseTopicPartitions(flag, text));
  const views = await admin.describeTopics([...new Set(asked.map(({ topic }) => topic))]);
  return asked.flatMap(({ topic, partitions }) => {
    const has = viewOf(views, topic).partitions.map(({ partition }) => partition);
    const missing = partitions?.find((partition) => !has.includes(partition));
    if (missing !== undefined) {
      throw new CommandFailed(`Topic "${topic}" has no partition ${missing}: it has 0 to ${has.length - 1}`);
    }
    return (partitions ?? has).map((partition) => ({ topic, partition }));
  });
}

export function viewOf(views: ReadonlyMap<string, Outcome<TopicView>>, topic: string): TopicView {
  const view = views.get(topic);
  if (view === undefined) throw new CommandFailed(`The response of the cluster does not contain topic "${topic}": try again`);
  return valueOf(view);
}

export interface Ends {
  readonly start: number | null;
  readonly end: number | null;
}

/** Returns the start and end offset of each partition. If an offset is not available, returns null for it and prints the reason. */
export async function endsOf(out: Output, admin: AdminApi, partitions: readonly TopicPartition[]): Promise<readonly Ends[]> {
  const at = (position: Position) => admin.listOffsets(partitions.map((partition) => ({ ...partition, position })));
  const [starts, ends] = await Promise.all([at("earliest"), at("latest")]);
  const failures = ends.map((end, row) => end.ok ? starts[row] ?? end : end);
  for (const line of partitionErrors(failures)) out.note(visible(`Some offsets are missing. ${line}`));
  return partitions.map((_, row) => ({ start: offsetOf(starts[row]), end: offsetOf(ends[row]) }));
}

/**
 * Returns the number of offsets of each topic, which is the upper limit of its records. It is null if a partition does not answer. Topics
 * that do not exist have none.
 */
export async function recordCounts(
  { clients, clientsOf }: Context,
  topics: readonly string[],
): Promise<ReadonlyMap<string, number | null>> {
  const own = clientsOf(clients.bootstrap, Math.min(clients.timeoutMs, COUNT_TIMEOUT_MS));
  try {
    return await countsOf(await own.admin(), topics);
  } catch (error) {
    if (isKafkaError(error) || error instanceof CommandFailed) return new Map(topics.map((topic) => [topic, null]));
    throw error;
  } finally {
    await own.close();
  }
}

async function countsOf(admin: AdminApi, topics: readonly string[]): Promise<ReadonlyMap<string, number | null>> {
  const counts = new Map<string, number | null>();
  const partitions: TopicPartition[] = [];
  for (const [topic, view] of await admin.describeTopics([...new Set(topics)])) {
    // A request for a partition without a leader would wait until its timeout.
    const hasLeaders = view.ok && view.value.partitions.every(({ leader }) => leader >= 0);
    const isMissing = !view.ok && view.error.error === "UNKNOWN_TOPIC_OR_PARTITION";
    counts.set(topic, hasLeaders || isMissing ? 0 : null);
    if (hasLeaders) { for (const { partition } of view.value.partitions) partitions.push({ topic, partition }); }
  }
  const at = (position: Position) => admin.listOffsets(partitions.map((partition) => ({ ...partition, position })));
  const [starts, ends] = await Promise.all([at("earliest"), at("latest")]);
  for (const [row, { topic }] of partitions.entries()) {
    const [sum, start, end] = [counts.get(topic) ?? null, offsetOf(starts[row]), offsetOf(ends[row])];
    counts.set(topic, sum === null || start === null || end === null ? null : sum + end - start);
  }
  return counts;
}

/** Formats the sum of values of `recordCounts`. */
export function recordsText(counts: readonly (number | null | undefined)[]): string {
  const known = counts.filter((count) => typeof count === "number");
  if (known.length < counts.length) return "an unknown number of records";
  const sum = sumOf(known, (count) => count);
  return sum === 0 ? "no records" : `up to ${counted(sum, "record")}`;
}

const offsetOf = (row: PartitionOutcome<number | null> | undefined): number | null => row?.ok ? row.value : null;

/**
 * Resolves `spec`, such as "earliest" or a timestamp, to an offset in each partition. Offsets are clamped to the log's range, and a
 * timestamp after the last record resolves to the end offset.
 * @param isolation isolation level for counting records if `spec` means "the last N records".
 * @throws {KafkaError} if a partition has no leader.
 */
export async function offsetsAt(
  context: Context,
  admin: AdminApi,
  partitions: readonly TopicPartition[],
  spec: OffsetSpec,
  isolation: Isolation = "read_uncommitted",
): Promise<readonly number[]> {
  const at = async (position: Position) =>
    (await admin.listOffsets(partitions.map((partition) => ({ ...partition, position })))).map((row) => valueOf(row));
  const position = typeof spec === "object" && "last" in spec ? "latest" : spec;
  const [starts, ends, found] = await Promise.all([at("earliest"), at("latest"), typeof position === "object" ? at(position) : []]);
  const ranges = partitions.map((partition, row) => ({ ...partition, start: starts[row] ?? 0, end: ends[row] ?? 0 }));
  if (typeof spec === "object" && "last" in spec) return await startsOfLast(context, ranges, spec.last, isolation);
  const to: ResetTarget = typeof spec === "string"
    ? { kind: spec }
    : typeof spec === "number"
    ? { kind: "offset", offset: spec }
    : { kind: "timestamp", timestamp: spec.timestamp };
  return ranges.map((range, row) => resetOffset({ ...range, atTime: found[row] ?? -1, committed: null }, to)!.offset);
}

export const partitionText = ({ topic, partition }: TopicPartition): string => `${topic}-${partition}`;

/** Returns the names of all partitions that have no leader. */
export async function withoutLeader(admin: AdminApi): Promise<readonly string[]> {
  return (await admin.listTopics({ internal: true })).flatMap(({ name, partitions }) =>
    partitions.filter(({ leader }) => leader < 0).map(({ partition }) => partitionText({ topic: name, partition }))
  );
}
