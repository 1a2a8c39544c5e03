/**
 * OffsetFetch, versions 1-10: returns the committed offsets of groups.
 * - A request can name several groups since v8, and use topic ids since v10 (KIP-848). A null topic list (since v2) means all topics.
 * - If there is no committed offset or the group is unknown, the response has offset -1 and no error.
 * - With `requireStable` (since v7), the response waits for pending commits, and offsets of open transactions get UNSTABLE_OFFSET_COMMIT
 *   (KIP-447).
 * - A group-level error is reported for every partition in v1, in the top-level error code in v2-7, and per group since v8.
 */
import type { FetchedOffset, FetchedOffsets } from "../../coordinator/mod.ts";
import type { CommittedOffset } from "../../state/groups/mod.ts";
import {
  errorCode,
  type KafkaErrorName,
  OffsetFetch,
  type OffsetFetchRequest,
  type OffsetFetchResponse,
  OFFSETS_TOPIC,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import { fewRepeats } from "../duplicates.ts";
import { denial, maySee, perItem, topicDenial } from "../security/access/rules.ts";
import { type Access, handler, type RequestContext } from "../handler.ts";
import { confirmLeadership, leadershipOf } from "../operations/leadership.ts";

const GROUP_ERROR_SINCE = 2;
const MANY_GROUPS_SINCE = 8;
const TOPIC_IDS_SINCE = 10;

type GroupRequest = OffsetFetchRequest["groups"][number];
type GroupResponse = NonNullable<OffsetFetchResponse["groups"]>[number];
type PartitionResponse = GroupResponse["topics"][number]["partitions"][number];

const manyGroups: Access<OffsetFetchRequest, OffsetFetchResponse> = perItem(
  "groups",
  "groups",
  ({ groupId }, context) => denial(context, "describe", "group", groupId),
);

export const offsetFetch = handler<OffsetFetchRequest, OffsetFetchResponse>({
  api: OffsetFetch,

  // The handler checks the topics, because a request need not name them.
  access(request, context, next) {
    if (context.apiVersion >= MANY_GROUPS_SINCE) return manyGroups(request, context, next);
    const error = denial(context, "describe", "group", request.groupId);
    return error === null ? next.handle(request, context) : refuseOne(request, error, context.apiVersion);
  },

  async handle(request, context) {
    const { partitions, groups } = context.services;
    const groupIds = context.apiVersion >= MANY_GROUPS_SINCE ? request.groups.map(({ groupId }) => groupId) : [request.groupId];
    const led = groupIds.flatMap((groupId) => {
      const partition = partitions.byName(OFFSETS_TOPIC, groups.partitionFor(groupId));
      return partition?.isLeader ? [leadershipOf(partition)] : [];
    });
    const response = await fetchOffsets(request, context);
    const isStillLed = await confirmLeadership(led, context);
    return led.every(isStillLed) ? response : this.refuse(request, "NOT_COORDINATOR", "this broker may have been replaced");
  },

  refuse: (request, error) => ({
    ...refuseOne(request, error, 1),
    groups: request.groups.map(({ groupId }) => ({ groupId, topics: [], errorCode: errorCode(error) })),
  }),
});

async function fetchOffsets(request: OffsetFetchRequest, context: RequestContext): Promise<OffsetFetchResponse> {
  if (context.apiVersion >= MANY_GROUPS_SINCE) {
    const isAllowed = fewRepeats();
    const groups = request.groups.filter(({ groupId, topics }) => topics !== null || isAllowed(groupId));
    return { groups: await Promise.all(groups.map((group) => fetchGroup(group, request.requireStable, context))) };
  }
  const { groupId, topics, requireStable } = request;
  const rows = await fetchTopics(groupId, topics?.map((topic) => ({ ...topic, topicId: ZERO_UUID })) ?? null, requireStable, context);
  return typeof rows === "string" ? refuseOne(request, rows, context.apiVersion) : { topics: rows };
}

async function fetchGroup(group: GroupRequest, requireStable: boolean, context: RequestContext): Promise<GroupResponse> {
  const { groupId } = group;
  const refusal = context.services.groups.refuseFetch(groupId, group.memberId, group.memberEpoch);
  const rows = refusal !== "NONE" ? refusal : await fetchTopics(groupId, group.topics, requireStable, context);
  return typeof rows === "string" ? { groupId, topics: [], errorCode: errorCode(rows) } : { groupId, topics: rows };
}

/** Returns the offsets of a group, or an error for the whole group. */
async function fetchTopics(
  groupId: string,
  topics: GroupRequest["topics"],
  requireStable: boolean,
  context: RequestContext,
): Promise<readonly ReturnType<typeof topicRow>[] | KafkaErrorName> {
  const byId = context.apiVersion >= TOPIC_IDS_SINCE;
  const { services: { groups, controller }, deadline } = context;
  if (topics === null) {
    const fetched = await groups.fetch(groupId, null, requireStable, deadline);
    if (fetched.error !== "NONE") return fetched.error;
    const visible = fetched.topics.filter(({ topic }) => maySee(context, "topic", topic));
    const rows = visible.map((topic) => topicRow(topic, controller.image.topics.get(topic.topic)?.topicId ?? ZERO_UUID));
    // Offsets of deleted topics have no topic id and are left out.
    return byId ? rows.filter(({ topicId }) => topicId !== ZERO_UUID) : rows;
  }

  const resolved = topics.map(({ name, topicId, partitionIndexes: partitions }) => {
    const topic = byId ? controller.image.topicById(topicId)?.name : name;
    const error = topic === undefined ? "UNKNOWN_TOPIC_ID" : topicDenial(context, "describe", topic);
    return { topic: topic ?? "", topicId, partitions, error };
  });
  const known = resolved.flatMap(({ topic, partitions, error }) => error === null ? [{ topic, partitions }] : []);
  const fetched = await groups.fetch(groupId, known, requireStable, deadline);
  if (fetched.error !== "NONE") return fetched.error;
  const rows = fetched.topics[Symbol.iterator]();
  return resolved.map(({ topic, topicId, partitions, error }) => {
    if (error === null) return topicRow(rows.next().value!, topicId);
    return { name: topic, topicId, partitions: partitions.map((partition) => partitionRow(partition, null, error)) };
  });
}

function topicRow({ topic, partitions }: FetchedOffsets["topics"][number], topicId: GroupResponse["topics"][number]["topicId"]) {
  return { name: topic, topicId, partitions: partitions.map(fetchedRow) };
}

function fetchedRow({ partition, committed, isUndecided }: FetchedOffset): PartitionResponse {
  return isUndecided ? partitionRow(partition, null, "UNSTABLE_OFFSET_COMMIT") : partitionRow(partition, committed, "NONE");
}

function partitionRow(partitionIndex: number, committed: CommittedOffset | null, error: KafkaErrorName): PartitionResponse {
  return {
    partitionIndex,
    committedOffset: committed?.offset ?? -1,
    committedLeaderEpoch: committed?.leaderEpoch ?? -1,
    metadata: committed?.metadata ?? "",
    errorCode: errorCode(error),
  };
}

function refuseOne(request: OffsetFetchRequest, error: KafkaErrorName, apiVersion: number): OffsetFetchResponse {
  if (apiVersion >= GROUP_ERROR_SINCE) return { errorCode: errorCode(error) };
  return {
    errorCode: errorCode(error),
    topics: (request.topics ?? []).map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partition) => partitionRow(partition, null, error)),
    })),
  };
}
