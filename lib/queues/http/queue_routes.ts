/** Operations that list, show and create queues. A queue is a share group. */
import { z } from "@hono/zod-openapi";
import type { Call } from "../../broker/mod.ts";
import { addAges, figuresOf, localQueueIds, queueStates } from "../lag.ts";
import {
  type Api,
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
  onGroup,
  pageByText,
  pageQuery,
  shortWait,
  visibleTopic,
} from "../../http/api/mod.ts";
import type { QueueSources } from "../services.ts";
import { ensureQueue, NewQueue } from "./create.ts";
import { Queue, QueueDetail, queueNamed, queueView } from "./queue.ts";

const tag = "queues";
const DEFAULT_LIMIT = 100;
/** Number of records that a node reads for one request, to find their age. */
const READS_MAX = 200;

export const QueuePage = z.object({
  queues: field(z.array(Queue), "Ordered by id", []),
  complete: flag("False if queues may be missing, because a node is not available or is still loading"),
  missingNodes,
  nextCursor,
}).openapi("QueuePage");

const localQueues = new NodeQuery("queues", async (node: QueueSources, { after, limit }: { after: string; limit: number }, call) => {
  const { services } = node;
  const covered = coveredShards(services);
  const ids = localQueueIds(services).filter((id) => id > after && services.authorizer.allowsQuietly(call.caller, "describe", "group", id))
    .sort().slice(0, limit);
  const states = await queueStates(node, ids, READS_MAX, shortWait(services.io, call.deadline));
  const queues = Array.from(states.values(), (state) => queueView(services, state, call.caller));
  return { queues, covered: queues.length === ids.length ? covered : [] };
});

/** Only the leader of a partition knows why a write has failed. */
const deadLetterProblems = new NodeQuery(
  "dead-letter-problems",
  ({ services }: QueueSources, id: string) => services.shares.stats().blocked.find(({ groupId }) => groupId === id)?.problem ?? null,
);

export function queueRoutes(api: Api, node: QueueSources): void {
  localQueues.serve(api, node);
  deadLetterProblems.serve(api, node);
  listQueues(api, node);
  getQueue(api, node);
  putQueue(api, node);
}

function listQueues(api: Api, node: QueueSources): void {
  api.add({
    method: "get",
    path: "/v1/queues",
    id: "listQueues",
    tag,
    summary: "List queues",
    description: "The share groups of all nodes that respond, with the records that are waiting, in progress, delayed and dead.",
    query: {
      ...pageQuery,
      limit: integerParam({ min: 1, max: 1_000, default: DEFAULT_LIMIT, example: 50 }, "Maximum number of rows in a page").optional(),
    },
    access: "filtered",
    answer: QueuePage,
    answers: { 200: "A page of queues, also if nodes are missing" },
  }, async ({ query: { cursor, limit = DEFAULT_LIMIT }, ...call }) => {
    const wanted = { after: cursor === undefined ? "" : decodeCursor(cursor), limit: limit + 1 };
    const { answers, missingNodes } = await localQueues.ask(node, wanted, call);
    const all = new Map([...answers.values()].flatMap(({ queues }) => queues).map((queue) => [queue.groupId, queue]));
    const { rows, nextCursor } = pageByText(all.values(), ({ groupId }) => groupId, { limit });
    return { status: 200, body: { queues: rows, complete: coversAllShards(node.services, answers.values()), missingNodes, nextCursor } };
  });
}

function getQueue(api: Api, node: QueueSources): void {
  api.add({
    method: "get",
    path: "/v1/queues/{group}",
    id: "getQueue",
    tag,
    summary: "Show a queue",
    description: "Figures, partitions, members and settings of a share group. To delete a queue, delete its group.",
    params: { group: groupId },
    access: [onGroup("describe")],
    answer: QueueDetail,
    answers: { 200: "The queue" },
    problems: [404],
  }, async ({ params, ...call }) => ({ status: 200, body: await detailOf(node, params.group, call) }));
}

function putQueue(api: Api, node: QueueSources): void {
  api.add({
    method: "put",
    path: "/v1/queues/{group}",
    id: "ensureQueue",
    tag,
    summary: "Create or change a queue",
    description: "Creates the missing topics, the dead-letter topic and the share group, which starts at the first record. Settings that " +
      "the body omits keep their values. Also needs `create` on the topics that it creates, and `alter-configs` on those that it changes.",
    params: { group: groupId },
    body: NewQueue,
    access: [onGroup("alter-configs"), onGroup("read"), {
      operation: "read",
      type: "topic",
      namesIn: ({ body }) => body.topics,
      isInBody: true,
    }],
    audited: ({ body }) => ({ topics: body.topics }),
    answer: QueueDetail,
    answers: { 200: "The queue existed", 201: "The new queue" },
    problems: [429, 507],
  }, async ({ params, body, ...call }) => {
    const isNew = await ensureQueue(node.services, params.group, body, call);
    return { status: isNew ? 201 : 200, body: await detailOf(node, params.group, call) };
  });
}

async function detailOf(node: QueueSources, id: string, call: Call): Promise<z.input<typeof QueueDetail>> {
  const { services } = node;
  const state = await queueNamed(services, id, call);
  const visible = state.partitions.filter(visibleTopic(services.authorizer, call.caller));
  await addAges(node, visible, READS_MAX, shortWait(services.io, call.deadline));
  const { lockMs, deliveriesMax, backoffMs, backoffMaxMs, isDelayed } = services.shares.configOf(id);
  const members = services.groups.describeShareGroup(id).group?.members ?? [];
  const queue = queueView(services, state, call.caller);
  const problems = queue.pendingDeadLetters ? (await deadLetterProblems.ask(node, id, call)).answers.values() : [];
  return {
    ...queue,
    deadLetterProblem: queue.deadLetterProblem ?? [...problems].find((problem) => problem !== null) ?? null,
    settings: { lockMs, deliveriesMax, backoffMs, backoffMaxMs, isDelayed },
    partitions: visible.map((row) => ({
      topic: row.topic,
      partition: row.partition,
      ...figuresOf([row]),
      oldestOffset: row.backlog?.oldestOffset ?? null,
    })),
    members: members.map(({ memberId, clientId, clientHost }) => ({ memberId, clientId, clientHost })),
  };
}
