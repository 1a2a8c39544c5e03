/** Returns the current leader of a partition and its endpoint, for responses that redirect a client (KIP-951). */
import type { Uuid } from "../../protocol/ids.ts";
import { type NodeEndpoint, reachableBrokers, type Viewpoint, visibleLeader } from "./endpoints.ts";
import type { Services } from "../services.ts";

export interface LeaderHint {
  readonly leaderId: number;
  readonly leaderEpoch: number;
}

export const NO_LEADER: LeaderHint = { leaderId: -1, leaderEpoch: -1 };

export function currentLeader(
  { controller, nodeId, partitions }: Services,
  topic: { readonly name: string } | { readonly topicId: Uuid },
  partition: number,
  client: Viewpoint,
): LeaderHint {
  const image = "name" in topic ? controller.image.topics.get(topic.name) : controller.image.topicById(topic.topicId);
  const at = image?.partitions[partition];
  if (!image || at === undefined) return NO_LEADER;
  // The metadata can name this node as the leader although it does not lead the partition, for example shortly after a restart.
  if (at.leader === nodeId && partitions.byId(image.topicId, partition)?.isLeader === false) return NO_LEADER;
  return { leaderId: visibleLeader(controller.image, at.leader, client), leaderEpoch: at.leaderEpoch };
}

/** Returns the endpoints of the given leaders, without those that the client cannot reach. */
export function leaderEndpoints({ controller }: Services, leaders: ReadonlySet<number>, client: Viewpoint): NodeEndpoint[] {
  return reachableBrokers(controller.image, client)
    .filter(({ nodeId }) => leaders.has(nodeId))
    .map(({ nodeId, host, port, rack }) => ({ nodeId, host, port, rack }));
}
