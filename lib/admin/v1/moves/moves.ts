/** Operations that move partitions to other nodes: list, start and cancel moves, and change the replication factor of a topic. */
import { z } from "@hono/zod-openapi";
import type { Services } from "../../../broker/mod.ts";
import type { Deadline } from "../../../io/mod.ts";
import { isMoving, movesForReplicationFactor, type Reassignment, targetReplicas } from "../../../state/mod.ts";
import {
  type Api,
  count,
  field,
  kafkaProblem,
  nextCursor,
  onCluster,
  orNull,
  pageByText,
  pageQuery,
  partitionIndex,
  partitionParam,
  partitionSortKey,
  ProblemBody,
  Refused,
  topicName,
  topicNamed,
  validateOnly,
} from "../../../http/api/mod.ts";
import { lossOfMoves } from "./losses.ts";
import { Move, moveProgress } from "./move_progress.ts";

const tag = "topics";
const MOVES_AT_ONCE_MAX = 10_000;
const ofTopic = topicName.optional().openapi({ description: "Only partitions of this topic" });
const replicas = field(z.array(z.int().min(0).max(2 ** 31 - 1)).min(1).max(1_000), "The target replicas, preferred leader first", [1]);

export const MovePage = z.object({
  moveCount: count("Number of moves on all pages", 0),
  totalBytes: count("Bytes that the moves on all pages copy", 0),
  copiedBytes: count("The part of `totalBytes` that is copied", 0),
  moves: field(z.array(Move), "A page of moves, ordered by topic and partition", []),
  nextCursor,
}).openapi("MovePage");

const NewMoves = z.strictObject({
  moves: field(
    z.array(z.strictObject({ topic: topicName, partition: partitionIndex, replicas })).min(1).max(MOVES_AT_ONCE_MAX),
    "The partitions and their target replicas",
    [{ topic: "orders", partition: 0, replicas: [1] }],
  ),
}).openapi("NewMoves");

export const ChangedMoves = z.object({
  results: field(
    z.array(z.object({
      topic: topicName,
      partition: partitionIndex,
      replicas: field(replicas.nullable(), "The target replicas; null if the change was rejected", [1]),
      problem: orNull(ProblemBody, "Reason for the rejection; null if the change was accepted"),
    })),
    "One row for each partition",
    [],
  ),
}).openapi("ChangedMoves");

const PARTLY = { 207: "Some partitions were rejected; see their rows" };

export function moveRoutes(api: Api, services: Services): void {
  listMovesRoute(api, services);
  changeMovesRoutes(api, services);
  replicationFactorRoute(api, services);
}

const topicsNamed = (name: string | undefined, services: Services) =>
  name === undefined ? [...services.controller.image.topics.values()] : [topicNamed(name, services)];

function listMovesRoute(api: Api, services: Services): void {
  api.add({
    method: "get",
    path: "/v1/moves",
    id: "listMoves",
    tag,
    summary: "List moving partitions",
    description: "Partitions that move to other nodes, with their progress. A move leaves the list when it is complete.",
    query: { topic: ofTopic, ...pageQuery },
    access: [onCluster("describe")],
    answer: MovePage,
    answers: { 200: "A page of moves" },
    problems: [404],
  }, async ({ query: { topic, ...page }, deadline }) => {
    const all = await moveProgress(services, topicsNamed(topic, services), deadline);
    const { rows, nextCursor } = pageByText(all, (move) => partitionSortKey(move.topic, move.partition), page);
    const sum = (name: "totalBytes" | "copiedBytes") => all.reduce((total, move) => total + move[name], 0);
    return {
      status: 200,
      body: { moveCount: all.length, totalBytes: sum("totalBytes"), copiedBytes: sum("copiedBytes"), moves: rows, nextCursor },
    };
  });
}

function changeMovesRoutes(api: Api, services: Services): void {
  api.add({
    method: "post",
    path: "/v1/moves",
    id: "startMoves",
    tag,
    summary: "Move partitions",
    description: "Starts to copy partitions to their target replicas, and replaces their running moves. The other replicas are deleted " +
      "when the new ones are in sync. Clients continue meanwhile.",
    body: NewMoves,
    access: [onCluster("alter")],
    audited: ({ body }) => ({ topics: [...new Set(body.moves.map(({ topic }) => topic))], partitionCount: body.moves.length }),
    loses: ({ body }) => lossOfMoves(services.controller.image, body.moves),
    answer: ChangedMoves,
    answers: { 200: "All moves have started", ...PARTLY },
    problems: [404, 507],
  }, ({ body, deadline }) => reassign(services, body.moves, deadline));

  api.add({
    method: "delete",
    path: "/v1/moves",
    id: "cancelMoves",
    tag,
    summary: "Cancel moves",
    description: "Returns moving partitions to their former replicas. Without parameters, cancels all moves.",
    query: { topic: ofTopic, partition: partitionParam.optional() },
    access: [onCluster("alter")],
    answer: ChangedMoves,
    answers: { 200: "The cancelled moves", ...PARTLY },
    problems: [404, 507],
  }, ({ query, deadline }) => {
    if (query.topic === undefined && query.partition !== undefined) throw new Refused("INVALID_REQUEST", '"partition" needs a "topic"');
    const cancelled = topicsNamed(query.topic, services).flatMap(({ name, partitions }) =>
      partitions.filter((image) => isMoving(image) && image.partition === (query.partition ?? image.partition))
        .map(({ partition }) => ({ topic: name, partition, replicas: null }))
    );
    return reassign(services, cancelled, deadline);
  });
}

function replicationFactorRoute(api: Api, services: Services): void {
  const movesFor = (topic: string, replicationFactor: number) => {
    const moves = movesForReplicationFactor(services.controller.image, topicNamed(topic, services), replicationFactor);
    if (!moves.ok) throw new Refused(moves.error, moves.message);
    return moves.value;
  };
  api.add({
    method: "put",
    path: "/v1/topics/{topic}/replication-factor",
    id: "setReplicationFactor",
    tag,
    summary: "Change the replication factor",
    description:
      "Starts moves that add or remove replicas, so that each partition has `replicationFactor`. `/v1/moves` shows the progress.",
    params: { topic: topicName },
    body: z.strictObject({ replicationFactor: field(z.int().min(1).max(1_000), "New number of replicas", 1), validateOnly })
      .openapi("ReplicationFactor"),
    access: [onCluster("alter")],
    audited: ({ body }) => body.validateOnly ? null : { replicationFactor: body.replicationFactor },
    loses: ({ params, body }) => lossOfMoves(services.controller.image, movesFor(params.topic, body.replicationFactor)),
    answer: ChangedMoves,
    answers: { 200: "The partitions that change. With `validateOnly`, no move has started", ...PARTLY },
    problems: [404, 507],
  }, async ({ params, body, deadline }) => {
    const moves = movesFor(params.topic, body.replicationFactor);
    if (!body.validateOnly) return await reassign(services, moves, deadline);
    return { status: 200, body: { results: moves.map((move) => ({ ...move, problem: null })) } };
  });
}

/** @throws {Refused} if all changes are rejected. */
async function reassign({ controller }: Services, changes: readonly Reassignment[], deadline: Deadline) {
  const outcomes = changes.length === 0 ? [] : await controller.reassignPartitions(changes, deadline);
  // A move can end before its cancellation reaches the controller. The answer then omits it, like a move that has ended earlier.
  const rows = outcomes.map((outcome, at) => ({ ...outcome, change: changes[at]! }))
    .filter((row) => row.ok || row.error !== "NO_REASSIGNMENT_IN_PROGRESS");
  if (rows[0]?.ok === false && rows.every(({ ok }) => !ok)) throw new Refused(rows[0].error, rows[0].message);
  const results = rows.map((row) => ({
    topic: row.change.topic,
    partition: row.change.partition,
    replicas: row.ok ? targetReplicas(row.value) : null,
    problem: row.ok ? null : kafkaProblem(row.error, row.message),
  }));
  return { status: rows.every(({ ok }) => ok) ? 200 : 207, body: { results } };
}
