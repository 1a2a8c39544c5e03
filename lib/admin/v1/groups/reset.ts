/**
 * Resets the offsets of a group, like `kafka-consumer-groups --reset-offsets`. First plans and checks all changes, then commits them
 * together. A dry run only plans. The group must have no members, because running consumers would overwrite the offsets.
 */
import { type Call, EARLIEST, LATEST, leaderOffsets, type PartitionName, type Services } from "../../../broker/mod.ts";
import { errorName, type Int64, OffsetCommit, resetOffset, type ResetPosition, type ResetTarget } from "../../../protocol/mod.ts";
import type { FieldError } from "../../../http/mod.ts";
import { committedOf, Refused, topicNamed } from "../../../http/api/mod.ts";

const OFFSET_COMMIT_VERSION = 10;

export interface ResetRequest {
  readonly to: ResetTarget;
  /** Topics to reset. Null means all partitions with a committed offset. */
  readonly topics: readonly { readonly topic: string; readonly partitions?: readonly number[] | undefined }[] | null;
}

export interface ResetStep {
  readonly topic: string;
  readonly partition: number;
  /** Committed offset before the reset. Null if there is none. */
  readonly before: Int64 | null;
  readonly after: number;
  /** Whether the requested offset was outside the log and was changed to the nearest valid one. */
  readonly isClamped: boolean;
}

/** Calculates each partition's new offset without committing it. The result is sorted by topic and partition. @throws {Refused} */
export async function planReset(
  services: Services,
  groupId: string,
  request: ResetRequest,
  call: Call,
): Promise<readonly ResetStep[]> {
  const committed = new Map(
    (await committedOf(services, groupId, call)).map((row) => [`${row.topic}/${row.partition}`, row.committed.offset]),
  );
  const asked = request.topics === null ? namesOf(committed) : request.topics.flatMap((row, at) => expanded(services, row, at));
  if (asked.length === 0) {
    throw new Refused("GROUP_ID_NOT_FOUND", `Group "${groupId}" has no committed offsets: set "topics" to create them`, [
      { in: "body", path: "/topics", accepted: "at least one topic" },
    ]);
  }
  const { to } = request;
  const names = asked.map(({ topic, index }) => ({ topic, partition: index }));
  const offsetsAt = async (timestamp: Int64) =>
    (await leaderOffsets(services, names, timestamp, call)).map((row, own) => {
      if (row.ok) return row.value;
      const { at } = asked[own]!;
      throw new Refused(row.error, row.message, at !== null && row.error === "UNKNOWN_TOPIC_OR_PARTITION" ? [at] : undefined);
    });
  const [starts, ends, atTimes] = await Promise.all([
    offsetsAt(EARLIEST),
    offsetsAt(LATEST),
    to.kind === "timestamp" ? offsetsAt(to.timestamp) : null,
  ]);
  const steps = names.map((name, own) =>
    step({
      ...name,
      start: starts[own]!,
      end: ends[own]!,
      atTime: atTimes?.[own] ?? -1,
      committed: committed.get(`${name.topic}/${name.partition}`) ?? null,
    }, to)
  );
  return steps.sort((a, b) => a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1);
}

function step(position: PartitionName & ResetPosition, to: ResetTarget): ResetStep {
  const { topic, partition, committed } = position;
  const reset = resetOffset(position, to);
  if (reset !== null) return { topic, partition, before: committed, after: reset.offset, isClamped: reset.isClamped };
  throw new Refused("INVALID_REQUEST", `Cannot shift partition ${partition} of "${topic}": it has no committed offset`, [
    { in: "body", path: "/to/kind", accepted: "earliest, latest, timestamp or offset if there is no committed offset", got: "shift" },
  ]);
}

/** Commits the planned offsets. @throws {Refused} if the group has members, before anything is changed. */
export async function applyReset(services: Services, groupId: string, steps: readonly ResetStep[], call: Call): Promise<void> {
  const topics = [...Map.groupBy(steps, ({ topic }) => topic)].map(([topic, own]) => ({
    name: topic,
    topicId: topicNamed(topic, services).topicId,
    partitions: own.map(({ partition, after }) => ({
      partitionIndex: partition,
      committedOffset: after,
      committedLeaderEpoch: -1,
      committedMetadata: "",
    })),
  }));
  // Only a commit on this node can tell an unknown outcome from a rejection.
  const coordinatorError = services.groups.describe(groupId).error;
  if (coordinatorError !== "NONE") throw new Refused(coordinatorError);
  const request = { groupId, memberId: "", groupInstanceId: null, generationIdOrMemberEpoch: -1, retentionTimeMs: -1, topics };
  const rows = await services.execute(
    OffsetCommit,
    OFFSET_COMMIT_VERSION,
    request,
    call,
    ({ topics }) => topics.flatMap((row) => row.partitions),
  );
  const error = errorName(rows.find(({ errorCode }) => errorCode !== 0)?.errorCode ?? 0);
  if (error === "UNKNOWN_MEMBER_ID") throw new Refused("NON_EMPTY_GROUP", hasMembers(groupId));
  if (error !== "NONE") throw new Refused(error);
}

export const hasMembers = (groupId: string): string => `Group "${groupId}" has members: stop its consumers first`;

interface RequestedPartition {
  readonly topic: string;
  readonly index: number;
  /** Location of this partition in the request body, for error messages. Null if the request does not list the partition. */
  readonly at: FieldError | null;
}

const namesOf = (committed: ReadonlyMap<string, unknown>): RequestedPartition[] =>
  [...committed.keys()].map((key) => ({
    topic: key.slice(0, key.lastIndexOf("/")),
    index: Number(key.slice(key.lastIndexOf("/") + 1)),
    at: null,
  }));

function expanded(
  services: Services,
  { topic, partitions }: NonNullable<ResetRequest["topics"]>[number],
  at: number,
): RequestedPartition[] {
  const count = services.controller.image.topics.get(topic)?.partitions.length;
  if (count === undefined) {
    throw new Refused("UNKNOWN_TOPIC_OR_PARTITION", `There is no topic "${topic}": list them at /v1/topics`, [
      { in: "body", path: `/topics/${at}/topic`, accepted: "a topic that exists", got: JSON.stringify(topic) },
    ]);
  }
  const fieldError = (index: number, own: number): FieldError => ({
    in: "body",
    path: `/topics/${at}/partitions/${own}`,
    accepted: `a partition from 0 to ${count - 1}`,
    got: String(index),
  });
  return partitions?.map((index, own) => ({ topic, index, at: fieldError(index, own) })) ??
    Array.from({ length: count }, (_, index) => ({ topic, index, at: null }));
}
