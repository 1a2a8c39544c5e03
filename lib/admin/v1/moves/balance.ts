/** Operations that show and change how replicas are spread over the nodes, and that remove nodes. */
import { z } from "@hono/zod-openapi";
import type { Services } from "../../../broker/mod.ts";
import { formatAddress } from "../../../config/mod.ts";
import type { Planned } from "../../../controller/mod.ts";
import { type NodeId, nodeId } from "../../../protocol/mod.ts";
import { MOVE_REASONS, type Result, Spread } from "../../../state/mod.ts";
import type { AdminContext } from "../../context.ts";
import { type Api, count, field, flag, onCluster, partitionIndex, Refused, text, topicName } from "../../../http/api/mod.ts";
import { lossOfRemoval } from "./losses.ts";

const tag = "cluster";
const id = field(z.int().min(0).max(2 ** 31 - 1), "Id of the node", 4);
const ids = (description: string, example: readonly number[]) => field(z.array(z.int().min(0)), description, example);
const bytesOrNull = (description: string) => field(z.int().min(0).nullable(), `${description}; null if the node does not answer`, 1048576);

const NodeLoad = z.object({
  id,
  address: field(z.string().nullable(), "Address for other nodes, as --join needs it; null on a single node", "kafka-4.example:9093"),
  rack: field(z.string().nullable(), "Rack of the node; null if not set", null),
  isBroker: flag("Whether the node stores partitions", true),
  mayVote: flag("Whether the node can become a voter", true),
  isVoter: flag("Whether the node is a voter", false),
  isFenced: flag("Whether the node is a broker that is down or has not started yet", false),
  isLeaving: flag("Whether the node is being removed", false),
  replicaCount: count("Number of partitions of which it has a replica"),
  leaderCount: count("Number of partitions that it leads"),
  logBytes: bytesOrNull("Size of its replicas"),
  freeBytes: bytesOrNull("Free space on its disk"),
}).openapi("NodeLoad");

const PlannedMove = z.object({
  topic: topicName,
  partition: partitionIndex,
  from: ids("Current replicas", [1, 2, 3]),
  to: ids("New replicas, with the preferred leader first", [4, 2, 3]),
  bytes: count("Bytes to copy", 1048576),
  reason: field(z.enum(MOVE_REASONS), "A node is leaving or gone, or the racks, replicas, bytes or leaders are uneven", "replicas"),
}).openapi("PlannedMove");

export const Balance = z.object({
  nodeId: field(z.int().min(0), "Node that received the request", 1),
  controllerId: field(z.int().nullable(), "Id of the controller; null if there is none", 1),
  nodes: field(z.array(NodeLoad), "All nodes, ordered by id", []),
  runningCount: count("Number of partitions that are moving"),
  planned: field(z.array(PlannedMove), "Moves that have not started yet, with the most urgent one first. At most 1,000", []),
  isComplete: flag("Whether `planned` has all moves that can be planned now", true),
  isOutage: flag("Whether nothing is evened out because a broker is down or does not answer", false),
  waitsFor: field(z.string().nullable(), "Why automatic balancing does not run now; null if it does", null),
  obstacles: field(
    z.array(z.object({ node: id, message: text("The reason, and what to do", "Cannot take orders-0 from node 4: …") })),
    "Why replicas cannot be taken from leaving or gone nodes",
    [],
  ),
  pinned: field(z.array(topicName), "Topics that balancing does not move", []),
}).openapi("Balance");

const Removal = z.strictObject({ nodes: field(z.array(id).min(1).max(1_000), "Ids of the nodes", [4]) }).openapi("Removal");
export const Leaving = z.object({ leaving: ids("All nodes that are being removed", [4]) }).openapi("Leaving");
export const Pin = z.object({ isPinned: flag("Whether the topic is pinned", true) }).openapi("Pin");

export function balanceRoutes(api: Api, { services, balancer, isRemoved }: AdminContext): void {
  const { controller } = services;
  const view = async () => {
    const body = balanceView(services, await balancer.preview());
    // Leaving nodes are removed together, except for those with an obstacle.
    const isGone = (id: number) =>
      isRemoved() && controller.image.leaving.has(nodeId(id)) && body.obstacles.every(({ node }) => node !== id);
    return { status: 200, body: { ...body, nodes: body.nodes.filter(({ id }) => !isGone(id)), waitsFor: balancer.waitsFor } };
  };

  api.add({
    method: "get",
    path: "/v1/balance",
    id: "getBalance",
    tag,
    summary: "Show the load of the nodes and the planned moves",
    description: "Changes nothing. Also shows the progress of removals: a node is removed when it is no longer in `nodes`.",
    access: [onCluster("describe")],
    answer: Balance,
    answers: { 200: "The nodes and the plan" },
  }, view);

  api.add({
    method: "post",
    path: "/v1/balance",
    id: "balance",
    tag,
    summary: "Start the next planned moves",
    description: "Works even if automatic balancing is off or still waits. Starts only as many moves as `balance.copies.per.broker` " +
      "allows: repeat the request until no move is planned or running.",
    access: [onCluster("alter")],
    answer: Balance,
    answers: { 200: "The nodes and the rest of the plan" },
  }, async ({ deadline }) => {
    await balancer.balanceNow(deadline);
    return await view();
  });

  for (const isPinned of [true, false]) {
    api.add({
      method: isPinned ? "put" : "delete",
      path: "/v1/balance/pinned/{topic}",
      id: isPinned ? "pinTopic" : "unpinTopic",
      tag,
      summary: isPinned ? "Exclude a topic from balancing" : "Include a topic in balancing",
      description: "A pinned topic moves only if a node leaves or is gone. Topics whose replicas are placed by hand get pinned.",
      params: { topic: topicName },
      access: [onCluster("alter")],
      answer: Pin,
      answers: { 200: "The new state" },
      problems: [404],
    }, async ({ params, deadline }) => {
      requireOk(await controller.pinTopic(params.topic, isPinned, deadline));
      return { status: 200, body: { isPinned } };
    });
  }
}

export function removalRoutes(api: Api, { controller }: Services): void {
  for (const isLeaving of [true, false]) {
    api.add({
      method: "post",
      path: isLeaving ? "/v1/removals" : "/v1/removals/cancel",
      id: isLeaving ? "removeNodes" : "cancelRemoval",
      tag,
      summary: isLeaving ? "Remove nodes" : "Cancel the removal of nodes",
      description: isLeaving
        ? "Starts to move the replicas and votes of the nodes away. Then the nodes are removed for good, and their processes end. " +
          "Refused if a topic would have more replicas than there are brokers. `GET /v1/balance` shows the progress."
        : "Keeps the nodes, and cancels the running moves that take replicas from them.",
      body: Removal,
      access: [onCluster("alter")],
      audited: ({ body }) => ({ nodes: body.nodes }),
      ...isLeaving &&
        { loses: ({ body }: { readonly body: z.output<typeof Removal> }) => lossOfRemoval(controller.image, body.nodes.map(nodeId)) },
      answer: Leaving,
      answers: { 200: isLeaving ? "The removal has started" : "The nodes stay" },
      problems: [404],
    }, async ({ body, deadline }) => {
      requireOk(await controller.setLeaving(body.nodes.map(nodeId), isLeaving, deadline));
      return { status: 200, body: { leaving: [...controller.image.leaving].sort((a, b) => a - b) } };
    });
  }
}

/** @throws {Refused} */
function requireOk(row: Result<null> | null): void {
  if (row?.ok === false) throw new Refused(row.error, row.message);
}

function balanceView({ controller, nodeId: self }: Services, { plan, disks }: Planned) {
  const { nodes, brokers, topics, leaving, pinned } = controller.image;
  const { leader, voters } = controller.quorum();
  const { replicas, leaders } = new Spread();
  for (const { partitions } of topics.values()) {
    for (const partition of partitions) {
      for (const replica of partition.replicas) replicas.add(replica, 1);
      leaders.add(partition.leader as NodeId, 1);
    }
  }
  const rows = [...new Set([...nodes.keys(), ...brokers.keys()])].sort((a, b) => a - b).map((id) => {
    const { address, isBroker = true, mayVote = true } = nodes.get(id) ?? {};
    return {
      id,
      address: address === undefined ? null : formatAddress(address.host, address.port),
      rack: brokers.get(id)?.rack ?? null,
      isBroker,
      mayVote,
      isVoter: voters.some((voter) => voter.id === id),
      isFenced: brokers.get(id)?.fenced ?? isBroker,
      isLeaving: leaving.has(id),
      replicaCount: replicas.of(id),
      leaderCount: leaders.of(id),
      logBytes: disks.get(id)?.logBytes ?? null,
      freeBytes: disks.get(id)?.freeBytes ?? null,
    };
  });
  const { moves, runningCount, isComplete, isOutage, obstacles } = plan;
  return {
    nodeId: self,
    controllerId: leader,
    nodes: rows,
    runningCount,
    planned: moves.map(({ topic, partition, from, to, bytes, reason }) => ({ topic, partition, from, to, bytes, reason })),
    isComplete,
    isOutage,
    obstacles,
    pinned: [...topics.values()].filter(({ topicId }) => pinned.has(topicId)).map(({ name }) => name).sort(),
  };
}
