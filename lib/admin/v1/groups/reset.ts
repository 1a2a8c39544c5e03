/**
 * Resets the offsets of a group, like `kafka-consumer-groups --reset-offsets`. First plans and checks all changes, then commits them
 * together. A dry run only plans. The group must have no members, because running consumers would overwrite the offsets.
 */
import { addInt64, type Int64, toNumberOrInfinity } from "../../../protocol/mod.ts";
import { EARLIEST, LATEST, type Services } from "../../../broker/mod.ts";
import type { PartitionLag } from "../../../coordinator/types.ts";
import type { Deadline } from "../../../io/mod.ts";
import { leaderOffsets, type PartitionName } from "../../leaders.ts";
import type { FieldError } from "../../problem.ts";
import { Refused } from "../status.ts";
import { topicNamed } from "../topic_schemas.ts";
import { committedOf } from "./committed.ts";

export type Target =
  | { readonly kind: "earliest" }
  | { readonly kind: "latest" }
  | { readonly kind: "timestamp"; readonly timestamp: Int64 }
  | { readonly kind: "offset"; readonly offset: number }
  | { readonly kind: "shift"; readonly by: number };

export interface ResetRequest {
  readonly to: Target;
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

interface PartitionOffsets extends PartitionName {
  readonly start: number;
  readonly end: number;
  /** Offset of the first record at or after the requested time. -1 if there is no such record, or the request has no time. */
  readonly atTime: number;
  readonly committed: PartitionLag["committed"] | null;
}

/** Calculates each partition's new offset without committing it. The result is sorted by topic and partition. @throws {Refused} */
export async function planReset(
  services: Services,
  groupId: string,
  request: ResetRequest,
  deadline: Deadline,
): Promise<readonly ResetStep[]> {
  const committed = new Map(
    (await committedOf(services, groupId, deadline)).map((row) => [`${row.topic}/${row.partition}`, row.committed]),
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
    (await leaderOffsets(services, names, timestamp, deadline)).map((row, own) => {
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

function step(offsets: PartitionOffsets, to: Target): ResetStep {
  const { topic, partition, start, end, committed } = offsets;
  const wanted = offsetOf(offsets, to);
  const after = Math.min(Math.max(wanted, start), end);
  return { topic, partition, before: committed?.offset ?? null, after, isClamped: after !== wanted };
}

function offsetOf({ topic, partition, start, end, atTime, committed }: PartitionOffsets, to: Target): number {
  switch (to.kind) {
    case "earliest":
      return start;
    case "latest":
      return end;
    case "timestamp":
      return atTime === -1 ? end : atTime;
    case "offset":
      return to.offset;
    case "shift":
      if (committed !== null) return toNumberOrInfinity(addInt64(committed.offset, to.by));
      throw new Refused(
        "INVALID_REQUEST",
        `Cannot shift partition ${partition} of "${topic}": it has no committed offset`,
        [
          { in: "body", path: "/to/kind", accepted: "earliest, latest, timestamp or offset if there is no committed offset", got: "shift" },
        ],
      );
  }
}

/** Commits the planned offsets. @throws {Refused} if the group has members, before anything is changed. */
export async function applyReset(services: Services, groupId: string, steps: readonly ResetStep[], deadline: Deadline): Promise<void> {
  const topics = [...Map.groupBy(steps, ({ topic }) => topic)].map(([topic, own]) => ({
    topic,
    topicId: topicNamed(topic, services).topicId,
    partitions: own.map(({ partition, after }) => ({ partition, offset: after, leaderEpoch: -1, metadata: "" })),
  }));
  const fence = { groupId, memberId: "", instanceId: null, generation: -1 };
  const reply = await services.groups.commit({ ...fence, knowsGroupIdNotFound: true, retentionMs: -1, topics }, deadline);
  const inside = reply.topics.flatMap(({ partitions }) => partitions).find(({ error }) => error !== "NONE");
  const error = reply.error !== "NONE" ? reply.error : inside?.error ?? "NONE";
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
