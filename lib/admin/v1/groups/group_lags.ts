/** Shows the lag of many groups at once, and the last hour of a group's lag. */
import { z } from "@hono/zod-openapi";
import { type Call, localGroup } from "../../../broker/mod.ts";
import { totalLag } from "../../../protocol/mod.ts";
import { type History, isIgnored, offsetsOfGroups, oldestMs, pacer, positionsOf, type TimedLag, TROUBLES } from "../../../diagnosis/mod.ts";
import { figuresOf, type QueueServices, queueStates, queueTopics, unfinishedIn } from "../../../queues/mod.ts";
import {
  type Api,
  booleanParam,
  count,
  coveredShards,
  coversAllShards,
  decodeCursor,
  field,
  flag,
  groupId,
  integerParam,
  missingNodes,
  nextCursor,
  NodeQuery,
  offset,
  onGroup,
  pageByText,
  pageQuery,
  partitionIndex,
  shortWait,
  topicName,
  visibleTopic,
} from "../../../http/api/mod.ts";
import { Group, lagMs, TROUBLE_TEXT } from "./groups.ts";

const tag = "groups";
const DEFAULT_LIMIT = 100;
const LIMIT_MAX = 5_000;
/** Number of records that a node reads for one list, to find their age. */
const READS_MAX = 200;

const lag = field(
  z.int().min(0).nullable(),
  "Number of unread records; null without commits, or if the leader of a partition is not available",
  42,
);

const GroupLag = Group.extend({
  type: field(z.enum(["classic", "consumer", "share"]), "Group protocol: `consumer` is that of KIP-848, and `share` is a queue", "classic"),
  memberCount: count("Number of members"),
  topics: field(z.array(topicName), "Topics with committed offsets or assigned partitions, ordered by name", ["orders"]),
  lag,
  lagMs,
  trouble: field(
    z.object({
      kind: field(z.enum(TROUBLES), TROUBLE_TEXT, "stuck"),
      topic: topicName,
      partition: partitionIndex,
      offset: offset("The oldest unread record of the partition"),
    }).nullable(),
    "The partition with the most urgent trouble. Null if there is none, and for a queue",
    null,
  ),
}).openapi("GroupLag");

export const GroupLagPage = z.object({
  groups: field(z.array(GroupLag), "Ordered by id", []),
  complete: flag("False if groups may be missing, because a coordinator is not available or is still loading"),
  missingNodes,
  nextCursor,
}).openapi("GroupLagPage");

const rate = (description: string) =>
  field(z.number().nullable(), `${description} per second since the previous point; null if unknown`, 5);

export const GroupHistory = z.object({
  points: field(
    z.array(z.object({
      atMs: count("Time of the sample, in milliseconds since 1970", 1760000000000),
      stepMs: count("Time until the next sample. A larger distance between two points is a gap", 10000),
      lag,
      lagMs,
      producedPerSecond: rate("Records appended to the group's partitions"),
      consumedPerSecond: rate("Advance of the committed offsets"),
    })),
    "Oldest first. Empty if the caller may not describe all topics of the group",
    [],
  ),
  missingNodes,
}).openapi("GroupHistory");

interface Wanted {
  readonly topic: string | null;
  /** Whether to list only groups that are stuck or far behind. */
  readonly troubled: boolean;
  /** Last id of the previous page. */
  readonly after: string;
  readonly limit: number;
}

const groupLags = new NodeQuery("group-lags", localLags);

const groupHistories = new NodeQuery("group-history", ({ lags, services }: History, groupId: string, { caller }) => {
  const { topics, points } = lags.of(groupId);
  return topics.every((topic) => visibleTopic(services.authorizer, caller)({ topic })) ? points : [];
});

export function groupLagRoutes(api: Api, history: History<QueueServices>): void {
  groupLags.serve(api, history);
  groupHistories.serve(api, history);
  api.add({
    method: "get",
    path: "/v1/group-lags",
    id: "listGroupLags",
    tag,
    summary: "List groups with their lag",
    description: "State, number of members, topics and lag of the groups of all nodes that respond.",
    query: {
      topic: topicName.optional().openapi({ description: "Only groups that read this topic, with their lag in it", example: "orders" }),
      troubled: booleanParam(false, "Only groups that are stuck or far behind"),
      ...pageQuery,
      limit: integerParam({ min: 1, max: LIMIT_MAX, default: DEFAULT_LIMIT, example: 50 }, "Maximum number of rows in a page").optional(),
    },
    access: "filtered",
    answer: GroupLagPage,
    answers: { 200: "A page of groups, also if nodes are missing" },
  }, async ({ query: { topic = null, troubled = false, cursor, limit = DEFAULT_LIMIT }, ...call }) => {
    const wanted = { topic, troubled, after: cursor === undefined ? "" : decodeCursor(cursor), limit: limit + 1 };
    const { answers, missingNodes } = await groupLags.ask(history, wanted, call);
    // Two nodes may list a group while its coordinator changes.
    const all = new Map([...answers.values()].flatMap(({ groups }) => groups).map((group) => [group.groupId, group]));
    const { rows, nextCursor } = pageByText(all.values(), ({ groupId }) => groupId, { limit });
    const complete = coversAllShards(history.services, answers.values());
    return { status: 200, body: { groups: rows, complete, missingNodes, nextCursor } };
  });

  api.add({
    method: "get",
    path: "/v1/groups/{group}/history",
    id: "getGroupHistory",
    tag,
    summary: "Show the last hour of a group",
    description: "Lag and rates of a group, as its current and earlier coordinators have sampled them: every 10 seconds, and less often " +
      "on a node with more than 500 groups. A node loses its samples when it restarts.",
    params: { group: groupId },
    access: [onGroup("describe")],
    answer: GroupHistory,
    answers: { 200: "The history, also if nodes are missing" },
  }, async ({ params, ...call }) => {
    const { answers, missingNodes } = await groupHistories.ask(history, params.group, call);
    return { status: 200, body: { points: [...answers.values()].flat().sort((a, b) => a.atMs - b.atMs), missingNodes } };
  });
}

/** Returns the groups of all nodes that are stuck or far behind, and that the caller may describe. */
export async function troubledGroups(history: History<QueueServices>, call: Call) {
  const { answers } = await groupLags.ask(history, { topic: null, troubled: true, after: "", limit: LIMIT_MAX }, call);
  const groups = [...answers.values()].flatMap(({ groups }) => groups).sort((a, b) => a.groupId < b.groupId ? -1 : 1);
  return new Map(groups.flatMap(({ groupId, trouble }) => trouble ? [[groupId, trouble]] : []));
}

function worstTrouble({ lags }: History, groupId: string, rows: readonly TimedLag[]) {
  const troubles = lags.troublesOf(groupId, rows);
  const kind = TROUBLES.find((kind) => troubles.includes(kind));
  if (kind === undefined) return null;
  const oldest = rows.filter((_, at) => troubles[at] === kind).reduce((a, b) => b.lagMs! > a.lagMs! ? b : a);
  return { kind, topic: oldest.topic, partition: oldest.partition, offset: oldest.unreadOffset! };
}

/** `covered` has the partitions of the offsets topic of which no group is missing. */
async function localLags(node: History<QueueServices>, wanted: Wanted, call: Call) {
  const { services } = node;
  const covered = coveredShards(services);
  const { found, hasAll } = await localGroups(services, wanted.troubled ? { ...wanted, limit: Infinity } : wanted, call);
  const lookup = { caller: call.caller, deadline: shortWait(services.io, call.deadline) };
  const positions = await positionsOf(node, found.map(({ offsets }) => offsets), READS_MAX, lookup);
  const queueIds = found.filter(({ group }) => group.type === "share" && !wanted.troubled).map(({ group }) => group.groupId);
  const queues = await queueStates(node, queueIds, READS_MAX, shortWait(services.io, call.deadline));
  const groups = found.map(({ group }, at) => {
    if (group.type !== "share") return { ...group, lag: totalLag(positions[at]!), lagMs: oldestMs(positions[at]!) };
    const rows = queues.get(group.groupId)?.partitions.filter(({ topic }) =>
      group.topics.includes(topic) && topic === (wanted.topic ?? topic)
    );
    return { ...group, lag: rows ? unfinishedIn(rows) : null, lagMs: rows ? figuresOf(rows).oldestMs : null };
  });
  const pace = pacer(services);
  const judged = [];
  for (const [at, group] of groups.entries()) {
    const trouble = worstTrouble(node, group.groupId, positions[at]!);
    if (trouble !== null || !wanted.troubled) judged.push({ ...group, trouble });
    await pace(positions[at]!.length);
  }
  return { groups: judged.slice(0, wanted.limit), covered: hasAll ? covered : [] };
}

/** Returns the first wanted groups that this node coordinates, with their committed offsets. */
async function localGroups(services: QueueServices, { topic, troubled, after, limit }: Wanted, call: Call) {
  const { authorizer, groups } = services;
  const isVisible = visibleTopic(authorizer, call.caller);
  const listed = groups.listLoaded()
    .filter(({ groupId }) => groupId > after && authorizer.allowsQuietly(call.caller, "describe", "group", groupId))
    .filter(({ groupId }) => !troubled || !isIgnored(groupId, services.settings.lagIgnoredGroups))
    .sort((a, b) => a.groupId < b.groupId ? -1 : 1).slice(0, topic === null ? limit : undefined);
  const committed = await offsetsOfGroups(services, listed.map(({ groupId }) => groupId), call);
  const pace = pacer(services);
  const found = [];
  for (const { groupId, state, protocolType, type } of listed) {
    if (found.length === limit) break;
    const members = localGroup(services, groupId)?.members ?? [];
    const offsets = committed.get(groupId)?.filter(isVisible) ?? [];
    const assigned = members.flatMap(({ assignment }) => assignment ?? []).filter(isVisible);
    const queued = type === "share" ? queueTopics(services, groupId).map((topic) => ({ topic })).filter(isVisible) : [];
    const topics = [...new Set([...offsets, ...assigned, ...queued].map(({ topic }) => topic))].sort();
    await pace(offsets.length + assigned.length);
    if (!committed.has(groupId) || topic !== null && !topics.includes(topic)) continue;
    const group = { groupId, state, protocolType, type, memberCount: members.length, topics };
    found.push({ group, offsets: offsets.filter((row) => topic === null || row.topic === topic) });
  }
  return { found, hasAll: committed.size === listed.length };
}
