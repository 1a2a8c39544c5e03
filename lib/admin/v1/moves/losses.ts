/** Describes the replicas that moves and removals of nodes delete. */
import type { NodeId } from "../../../protocol/mod.ts";
import { type MetadataImage, refusalOfRemoval, targetReplicas } from "../../../state/mod.ts";
import { counted } from "../../../base/mod.ts";
import { someOf } from "../../../http/api/mod.ts";

interface WantedMove {
  readonly topic: string;
  readonly partition: number;
  readonly replicas: readonly number[] | null;
}

/** Returns null unless a move leaves its partition with fewer replicas. Even an empty partition loses the protection of later records. */
export function lossOfMoves({ topics }: MetadataImage, moves: readonly WantedMove[]): string | null {
  const shrinking = moves.flatMap(({ topic, partition, replicas }) => {
    const current = topics.get(topic)?.partitions[partition];
    if (current === undefined || replicas === null) return [];
    const countBefore = targetReplicas(current).length;
    if (replicas.length >= countBefore) return [];
    const dropped = current.replicas.filter((node) => !replicas.includes(node));
    const nodes = `${dropped.length === 1 ? "node" : "nodes"} ${dropped.join(", ")}`;
    const text = `"${topic}-${partition}" keeps ${replicas.length} of ${countBefore} replicas and is deleted on ${nodes}`;
    return [{ text, keepsOne: replicas.length === 1 }];
  });
  if (shrinking.length === 0) return null;
  const risk = shrinking.some(({ keepsOne }) => keepsOne) ? " With one replica, the loss of one disk loses all records." : "";
  return `Deletes replicas of ${counted(shrinking.length, "partition")}: ${someOf(shrinking.map(({ text }) => text), "; ")}.${risk}`;
}

/** Returns null if the nodes are leaving already, or if their removal will be refused. */
export function lossOfRemoval(image: MetadataImage, ids: readonly NodeId[]): string | null {
  const removed = [...new Set(ids)].filter((id) => !image.leaving.has(id));
  if (removed.length === 0 || refusalOfRemoval(image, ids) !== null) return null;
  const partitions = [...image.topics.values()].flatMap((topic) => topic.partitions);
  const replicaCount = partitions.reduce((sum, { replicas }) => sum + replicas.filter((id) => removed.includes(id)).length, 0);
  const brokerCount = [...image.brokers.keys()].filter((id) => !removed.includes(id) && !image.leaving.has(id)).length;
  const shrinks = partitions.some((partition) => targetReplicas(partition).length > brokerCount);
  return `Removes node ${removed.join(" and node ")} for good, and deletes ${counted(replicaCount, "replica")} there when other nodes ` +
    `have taken over.${shrinks ? ` The offsets of groups and other internal data keep only ${counted(brokerCount, "replica")}.` : ""}`;
}
