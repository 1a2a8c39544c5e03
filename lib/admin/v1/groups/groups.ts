/** Operations on consumer groups: list, show, delete, and reset offsets. */
import { errorName, int64ToJson, ListGroups, totalLag } from "../../../protocol/mod.ts";
import { z } from "@hono/zod-openapi";
import { type Call, LATEST, leaderOffsets, type PartitionName, type Services, withLag } from "../../../broker/mod.ts";
import { checkPermission } from "../../../http/callers/mod.ts";
import { type History, positionsOf, TROUBLES } from "../../../diagnosis/mod.ts";
import { type QueueServices, unfinishedIn } from "../../../queues/mod.ts";
import {
  type Api,
  checkHasOffsets,
  committedOf,
  count,
  field,
  flag,
  groupId,
  groupNamed,
  groupOf,
  idPrefix,
  int64,
  isQueue,
  nextCursor,
  offset,
  OFFSET_MAX,
  onGroup,
  pageByText,
  pageQuery,
  partitionIndex,
  partitionParam,
  partitionSortKey,
  Refused,
  shortWait,
  text,
  topicName,
  topicNamed,
  unsignedInt64,
  visibleTopic,
} from "../../../http/api/mod.ts";
import { applyReset, hasMembers, planReset } from "./reset.ts";
import { lossOfOffsets, lossOfQueue, lossOfReset } from "./losses.ts";
import { queueNamed } from "../../../queues/http/mod.ts";

const tag = "groups";
const LIST_GROUPS_VERSION = 5;
const STATES = ["Empty", "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling", "Stable", "Dead"] as const;

const state = field(z.enum(STATES), "State of the group. Its members consume records only in `Stable`", "Stable");
const partitions = field(z.array(partitionIndex), "Indexes of partitions", [0, 1]);

export const lagMs = field(
  z.int().min(0).nullable(),
  "Age of the oldest unread record by its timestamp. 0 if all records are read, however old they are; null if unknown",
  1500,
);

export const TROUBLE_TEXT =
  "`stuck`: members have hung or restarted at one offset for `lag.stuck.ms`. `far-behind`: a record is unread for `lag.behind.ms`";

export const Group = z.object({
  groupId,
  state,
  protocolType: text("`consumer` for consumers, `share` for a queue; empty for a group that only keeps offsets", "consumer"),
}).openapi("Group");

export const GroupPage = z.object({ groups: field(z.array(Group), "Ordered by id", []), nextCursor }).openapi("GroupPage");

export const GroupDetail = Group.extend({
  coordinator: field(z.int().min(0), "Node that coordinates the group", 1),
  protocol: text("Assignment strategy; empty unless the group is stable", "range"),
  totalLag: field(
    z.int().min(0).nullable(),
    "Number of unread records in all partitions with a committed offset, or of unfinished records of a queue; null without commits, or if the leader of one of them is not available",
    42,
  ),
  members: field(
    z.array(z.object({
      memberId: text("Member id, assigned by the coordinator", "billing-1-5f0c"),
      instanceId: field(z.string().nullable(), "`group.instance.id` of a static member; null for others", null),
      clientId: text("Client id", "billing-1"),
      clientHost: text("Address of the client", "/127.0.0.1"),
      assignment: field(
        z.array(z.object({ topic: topicName, partitions })).nullable(),
        "Assigned partitions; null if the group uses a format of its own",
        [{ topic: "orders", partitions: [0, 1] }],
      ),
    })),
    "Members of the group",
    [],
  ),
}).openapi("GroupDetail");

export const GroupOffsets = z.object({
  offsets: field(
    z.array(z.object({
      topic: topicName,
      partition: partitionIndex,
      committedOffset: int64("Next offset to read", 1042),
      leaderEpoch: field(z.int(), "Leader epoch of the last record read; -1 if unknown", 0),
      metadata: text("Text that the client stored with the offset", ""),
      committedAtMs: count("Time of the commit, in milliseconds since 1970", 1760000000000),
      endOffset: field(z.int().min(0).nullable(), "High watermark of the partition; null if its leader is not available", 1084),
      lag: field(z.int().min(0).nullable(), "Number of unread records; null if the end is unknown", 42),
      lagMs,
      unreadOffset: field(
        z.int().min(0).nullable(),
        "Offset of the oldest unread record; null if there is none, or if it is unknown",
        1042,
      ),
      trouble: field(z.enum(TROUBLES).nullable(), `${TROUBLE_TEXT}. Otherwise null`, null),
      startOffset: field(z.int().min(0).nullable(), "First offset of the partition; null if its leader is not available", 0),
      lastStableOffset: field(z.int().min(0).nullable(), "End for `read_committed`; null if the leader is not available", 1084),
    })),
    "Ordered by topic and partition",
    [],
  ),
  nextCursor,
}).openapi("GroupOffsets");

const kind = <K extends string>(value: K, description: string) => z.literal(value).openapi({ description, examples: [value] });
const Target = z.discriminatedUnion("kind", [
  z.strictObject({ kind: kind("earliest", "The first record of the partition") }),
  z.strictObject({ kind: kind("latest", "The end of the partition, so that only new records are read") }),
  z.strictObject({
    kind: kind("timestamp", "The first record at or after `timestamp`; the end if there is none"),
    timestamp: unsignedInt64("Milliseconds since 1970", 1760000000000),
  }),
  z.strictObject({ kind: kind("offset", "The same offset for all partitions"), offset: offset("Next offset to read") }),
  z.strictObject({
    kind: kind("shift", "The committed offset plus `by`"),
    by: field(z.int().min(-OFFSET_MAX).max(OFFSET_MAX), "Number of records to skip; negative: to read again", -100),
  }),
]);

const Reset = z.strictObject({
  to: Target.openapi({
    description: "New position. Offsets outside a partition are changed to the nearest valid one",
    examples: [{ kind: "earliest" }],
  }),
  topics: z.array(
    z.strictObject({
      topic: topicName,
      partitions: field(z.array(partitionIndex).min(1).max(10_000).optional(), "Default: all partitions", [0, 1]),
    }),
  ).min(1).max(1_000).superRefine((topics, context) => {
    for (const [at, { topic, partitions = [] }] of topics.entries()) {
      const message = "a value that occurs only once";
      if (topics.findIndex((other) => other.topic === topic) < at) {
        context.addIssue({ code: "custom", path: [at, "topic"], message, input: topic });
      }
      const seen = new Set<number>();
      const own = partitions.findIndex((index) => seen.size === seen.add(index).size);
      if (own >= 0) context.addIssue({ code: "custom", path: [at, "partitions", own], message, input: partitions[own] });
    }
  }).optional().openapi({ description: "Default: all partitions with a committed offset", examples: [[{ topic: "orders" }]] }),
  dryRun: field(z.boolean().default(false), "Returns the planned changes without applying them", true),
}).openapi("ResetOffsets");

export const ResetResult = z.object({
  groupId,
  dryRun: flag("Whether this was a dry run", false),
  offsets: field(
    z.array(z.object({
      topic: topicName,
      partition: partitionIndex,
      before: int64("Previous offset; null if there was none", 1042).nullable(),
      after: offset("New offset", 0),
      clamped: flag("Whether the requested offset was outside the partition and was changed to the nearest valid one", false),
    })),
    "Ordered by topic and partition",
    [],
  ),
}).openapi("ResetResult");

export const DeletedOffsets = z.object({ groupId, topic: topicName, partitions }).openapi("DeletedOffsets");
const DeletedGroup = z.object({ groupId }).openapi("DeletedGroup");

export function groupRoutes(api: Api, sources: History<QueueServices>): void {
  const { services } = sources;
  listGroupsRoute(api, services);
  getGroupRoute(api, services);
  deleteGroupRoute(api, services);
  listGroupOffsetsRoute(api, sources);
  deleteGroupOffsetsRoute(api, services);
  resetGroupOffsetsRoute(api, services);
}

function listGroupsRoute(api: Api, services: QueueServices): void {
  api.add({
    method: "get",
    path: "/v1/groups",
    id: "listGroups",
    tag,
    summary: "List groups",
    description: "Groups of all nodes.",
    query: {
      state: z.enum(STATES).optional().openapi({ description: "Only groups in this state", example: "Stable" }),
      prefix: idPrefix,
      ...pageQuery,
    },
    access: "filtered",
    answer: GroupPage,
    answers: { 200: "A page of groups" },
  }, async ({ query: { state, prefix = "", ...page }, ...call }) => {
    const request = { statesFilter: state === undefined ? [] : [state], typesFilter: [] };
    const { errorCode, groups } = await services.execute(ListGroups, LIST_GROUPS_VERSION, request, call, (response) => response);
    if (errorCode !== 0) {
      throw new Refused(errorName(errorCode), "Cannot list the groups of all nodes: retry in a moment, or see /v1/diagnosis");
    }
    // Two nodes may list a group while its coordinator changes.
    const wanted = new Map(groups.filter(({ groupId }) => groupId.startsWith(prefix)).map((group) => [group.groupId, group]));
    const { rows, nextCursor } = pageByText(wanted.values(), ({ groupId }) => groupId, page);
    const listed = rows.map(({ groupId, groupState, protocolType }) => ({
      groupId,
      state: groupState as typeof STATES[number],
      protocolType,
    }));
    return { status: 200, body: { groups: listed, nextCursor } };
  });
}

function getGroupRoute(api: Api, services: QueueServices): void {
  api.add({
    method: "get",
    path: "/v1/groups/{group}",
    id: "getGroup",
    tag,
    summary: "Show a group",
    description: "State, members, assigned partitions and total lag of a group.",
    params: { group: groupId },
    access: [onGroup("describe")],
    answer: GroupDetail,
    answers: { 200: "The group" },
    problems: [404],
  }, async ({ params, caller, deadline }) => {
    const { groupId, state, protocolType, protocol, members } = await groupNamed(services, params.group, deadline);
    const committed = await committedOf(services, groupId, { caller, deadline });
    const lags = await withLag(services, committed, { caller, deadline: shortWait(services.io, deadline) });
    const { nodeId } = await services.groups.locate(groupId, deadline);
    const queue = isQueue(services, groupId) ? await queueNamed(services, groupId, { caller, deadline }) : null;
    return {
      status: 200,
      body: {
        groupId,
        state,
        protocolType,
        coordinator: nodeId ?? services.nodeId,
        protocol,
        totalLag: queue ? unfinishedIn(queue.partitions.filter(visibleTopic(services.authorizer, caller))) : totalLag(lags),
        members: members.map(({ memberId, instanceId, clientId, clientHost, assignment }) => ({
          memberId,
          instanceId,
          clientId,
          clientHost,
          assignment: assignment?.filter(visibleTopic(services.authorizer, caller)) ?? null,
        })),
      },
    };
  });
}

function deleteGroupRoute(api: Api, services: QueueServices): void {
  api.add({
    method: "delete",
    path: "/v1/groups/{group}",
    id: "deleteGroup",
    tag,
    summary: "Delete a group",
    description: "Deletes a group and its offsets. The group must have no members.",
    params: { group: groupId },
    access: [onGroup("delete")],
    loses: async ({ params, ...call }) => {
      const { groupId, members } = await groupNamed(services, params.group, call.deadline);
      if (members.length > 0) throw new Refused("NON_EMPTY_GROUP", hasMembers(groupId));
      if (isQueue(services, groupId)) return lossOfQueue(services, await queueNamed(services, groupId, call), call);
      return await lossOfOffsets(services, groupId, () => true, call);
    },
    answer: DeletedGroup,
    answers: { 200: "The deleted group" },
    problems: [404, 409, 507],
  }, async ({ params, deadline }) => {
    const { groupId } = await groupNamed(services, params.group, deadline);
    const [row] = await services.groups.deleteGroups([groupId], deadline);
    if (row!.error === "NON_EMPTY_GROUP") throw new Refused(row!.error, hasMembers(groupId));
    if (row!.error !== "NONE") throw new Refused(row!.error);
    return { status: 200, body: { groupId } };
  });
}

function listGroupOffsetsRoute(api: Api, sources: History<QueueServices>): void {
  const { services } = sources;
  api.add({
    method: "get",
    path: "/v1/groups/{group}/offsets",
    id: "listGroupOffsets",
    tag,
    summary: "List offsets of a group",
    description: "Committed offsets, ends of the partitions, and lag. A negative offset means that there is none, and is not listed.",
    params: { group: groupId },
    query: {
      topic: topicName.optional().openapi({ description: "Only offsets of this topic", example: "orders" }),
      ...pageQuery,
    },
    access: [onGroup("describe")],
    answer: GroupOffsets,
    answers: { 200: "A page of offsets" },
    problems: [404],
  }, async ({ params, query: { topic, ...page }, caller, deadline }) => {
    const { groupId } = await groupNamed(services, params.group, deadline);
    checkHasOffsets(services, groupId);
    const all = (await committedOf(services, groupId, { caller, deadline })).filter((row) => topic === undefined || row.topic === topic);
    const { rows, nextCursor } = pageByText(all, (row) => partitionSortKey(row.topic, row.partition), page);
    const lookup = { caller, deadline: shortWait(services.io, deadline) };
    const [[positions], stable] = await Promise.all([
      positionsOf(sources, [rows], rows.length, lookup),
      leaderOffsets(services, rows, LATEST, lookup, true),
    ]);
    const troubles = sources.lags.troublesOf(groupId, positions!);
    const offsets = positions!.map(({ topic, partition, committed, startOffset, endOffset, lag, lagMs, unreadOffset }, at) => ({
      topic,
      partition,
      committedOffset: int64ToJson(committed.offset),
      leaderEpoch: committed.leaderEpoch,
      metadata: committed.metadata,
      committedAtMs: committed.commitTimestampMs,
      endOffset,
      lag,
      lagMs,
      unreadOffset,
      trouble: troubles[at]!,
      startOffset,
      lastStableOffset: stable[at]!.ok ? stable[at]!.value : null,
    }));
    return { status: 200, body: { offsets, nextCursor } };
  });
}

function deleteGroupOffsetsRoute(api: Api, services: QueueServices): void {
  api.add({
    method: "delete",
    path: "/v1/groups/{group}/offsets",
    id: "deleteGroupOffsets",
    tag,
    summary: "Delete offsets of a group",
    description: "Deletes the committed offsets of a topic. The group must not be subscribed to it.",
    params: { group: groupId },
    query: { topic: topicName, partition: partitionParam.optional() },
    access: [onGroup("delete"), { operation: "read", type: "topic", namesIn: ({ query }) => [query.topic] }],
    loses: async ({ params, query, ...call }) => {
      const { groupId } = await groupNamed(services, params.group, call.deadline);
      const isDeleted = ({ topic, partition }: PartitionName) => topic === query.topic && partition === (query.partition ?? partition);
      return await lossOfOffsets(services, groupId, isDeleted, call);
    },
    answer: DeletedOffsets,
    answers: { 200: "The deleted offsets. Missing ones are ignored" },
    problems: [404, 409, 507],
  }, async ({ params, query, deadline }) => {
    const { groupId } = await groupNamed(services, params.group, deadline);
    checkHasOffsets(services, groupId);
    const topic = topicNamed(query.topic, services);
    const all = topic.partitions.map(({ partition }) => partition);
    if (query.partition !== undefined && !all.includes(query.partition)) {
      throw new Refused(
        "UNKNOWN_TOPIC_OR_PARTITION",
        `There is no partition ${query.partition} of "${topic.name}": the topic has ${all.length} partitions, starting at 0`,
      );
    }
    const partitions = query.partition === undefined ? all : [query.partition];
    const reply = await services.groups.deleteOffsets({ groupId, topics: [{ topic: topic.name, partitions }] }, deadline);
    const inside = reply.topics.flatMap(({ partitions }) => partitions).find(({ error }) => error !== "NONE");
    const error = reply.error !== "NONE" ? reply.error : inside?.error ?? "NONE";
    if (error !== "NONE") throw new Refused(error, error === "NON_EMPTY_GROUP" ? hasMembers(groupId) : null);
    return { status: 200, body: { groupId, topic: topic.name, partitions } };
  });
}

function resetGroupOffsetsRoute(api: Api, services: QueueServices): void {
  api.add({
    method: "post",
    path: "/v1/groups/{group}/offsets/reset",
    id: "resetGroupOffsets",
    tag,
    summary: "Reset offsets of a group",
    description:
      "Changes the committed offsets of a group. The group must have no members: stop its consumers first. Either all partitions are " +
      "changed or none. If the group does not exist, it is created for the given topics.",
    params: { group: groupId },
    body: Reset,
    access: [onGroup("read"), {
      operation: "read",
      type: "topic",
      namesIn: ({ body }) => body.topics?.map(({ topic }) => topic) ?? [],
      isInBody: true,
    }],
    audited: ({ body: { to, topics, dryRun } }) => dryRun ? null : { to: to.kind, topics: topics?.map(({ topic }) => topic) ?? "all" },
    loses: async ({ params: { group }, body, ...call }) =>
      lossOfReset(services, group, await checkedReset(services, group, body, call), call),
    answer: ResetResult,
    answers: { 200: "The changes, or the planned ones" },
    problems: [404, 409, 507],
  }, async ({ params, body, caller, deadline }) => {
    const id = params.group;
    const steps = await checkedReset(services, id, body, { caller, deadline });
    if (!body.dryRun) {
      const { error } = await services.groups.locate(id, deadline);
      if (error !== "NONE") throw new Refused(error, "There is no coordinator yet: retry in a moment");
      // The first group has no coordinator until `locate` creates the offsets topic. Forwards the request if the coordinator is another node.
      await groupOf(services, id, deadline);
      await applyReset(services, id, steps, { caller, deadline });
    }
    const offsets = steps.map(({ topic, partition, before, after, isClamped }) => ({
      topic,
      partition,
      before: before === null ? null : int64ToJson(before),
      after,
      clamped: isClamped,
    }));
    return { status: 200, body: { groupId: id, dryRun: body.dryRun, offsets } };
  });
}

/** Returns the steps of a reset that the caller may make now. @throws {Refused} */
async function checkedReset(services: Services, id: string, body: z.output<typeof Reset>, { caller, deadline }: Call) {
  const group = await groupOf(services, id, deadline);
  checkHasOffsets(services, id);
  if (group !== null && group.members.length > 0) throw new Refused("NON_EMPTY_GROUP", hasMembers(id));
  if (group === null && body.topics === undefined) {
    throw new Refused("GROUP_ID_NOT_FOUND", `There is no group "${id}": set "topics" to create offsets for it`);
  }
  const steps = await planReset(services, id, { to: body.to, topics: body.topics ?? null }, { caller, deadline });
  // The access rule has checked only the topics that the request names.
  const others = new Set(body.topics === undefined ? steps.map(({ topic }) => topic) : []);
  for (const topic of others) checkPermission(services.authorizer, caller, "read", "topic", topic);
  return steps;
}
