/**
 * Collects the sizes and offsets of logs from all nodes, with one request to each node. Kafka's APIs would need three requests, and do not
 * report the offsets of followers.
 */
import type { OpenAPIHono } from "@hono/zod-openapi";
import { NODE_CALLER, type Services } from "../../../broker/mod.ts";
import { InvariantBroken } from "../../../base/mod.ts";
import type { Deadline } from "../../../io/mod.ts";
import type { NodeId, Uuid } from "../../../protocol/mod.ts";
import type { TopicImage } from "../../../state/mod.ts";
import { logOf } from "../../../telemetry/mod.ts";
import { forwardHttp } from "../../forwarding.ts";
import { shortWait } from "../short_wait.ts";

/** Only other nodes can reach this path. */
const PATH = "/log-states";

export interface LogState {
  readonly sizeBytes: number;
  readonly startOffset: number;
  /** Present if the oldest records are only in the bucket. */
  readonly tiered?: { readonly localStartOffset: number; readonly totalBytes: number | null };
  /** Null on a follower, and on a new leader that does not know it yet (KIP-207). */
  readonly highWatermark: number | null;
  readonly endOffset: number;
}

/** Returns the state of a replica, or null if its node has not reported it. */
export type LogStates = (topicId: Uuid, partition: number, node: number) => LogState | null;

/** States by topic id and partition index. Null where the node has no replica. */
type OfNode = Readonly<Record<string, readonly (LogState | null)[]>>;

/** Asks all nodes that are not fenced for their replicas of `topics`. Waits only briefly, so that a dead node delays no response for long. */
export async function logStates(services: Services, topics: readonly TopicImage[], deadline: Deadline): Promise<LogStates> {
  const { controller, nodeId, io } = services;
  const ids = topics.map(({ topicId }) => topicId);
  const hosts = new Set(topics.flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas)));
  const others = [...hosts].filter((node) => node !== nodeId && controller.image.brokers.get(node)?.fenced === false);
  const until = shortWait(io, deadline);
  const byNode = new Map<number, OfNode>(
    await Promise.all(others.map(async (node) => [node, await ask(services, node, ids, until)] as const)),
  );
  byNode.set(nodeId, local(services, ids));
  return (topicId, partition, node) => byNode.get(node)?.[topicId]?.[partition] ?? null;
}

/** Adds the route that answers `logStates` of other nodes. These nodes have already checked the permissions of their caller. */
export function logStatesRoute(app: OpenAPIHono, services: Services): void {
  app.post(PATH, async ({ req }) => Response.json(local(services, await req.json<Uuid[]>())));
}

function local({ controller, partitions }: Services, ids: readonly Uuid[]): OfNode {
  return Object.fromEntries(ids.map((id) => [
    id,
    (controller.image.topicById(id)?.partitions ?? []).map(({ partition }) => {
      const log = partitions.byId(id, partition);
      return log && {
        sizeBytes: log.sizeBytes,
        startOffset: log.logStartOffset,
        ...log.localStartOffset > log.logStartOffset && { tiered: { localStartOffset: log.localStartOffset, totalBytes: log.totalBytes } },
        highWatermark: log.isLeader && log.isHighWatermarkCurrent ? log.highWatermark : null,
        endOffset: log.logEndOffset,
      };
    }),
  ]));
}

async function ask({ nodeRequests }: Services, node: NodeId, ids: readonly Uuid[], deadline: Deadline): Promise<OfNode> {
  if (nodeRequests === null) return {};
  try {
    const request = { method: "POST", url: `http://localhost${PATH}`, body: JSON.stringify(ids) };
    const response = await forwardHttp(nodeRequests, node, request, { caller: NODE_CALLER, deadline });
    if (!response.ok) throw new Error(`The status is ${response.status}`);
    return await response.json() as OfNode;
  } catch (error) {
    if (!(error instanceof Error) || error instanceof InvariantBroken) throw error;
    logOf("admin")("debug", "Cannot get the sizes and offsets of another node", { node, error: error.message });
    return {};
  }
}
