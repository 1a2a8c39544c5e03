/** Chooses the replicas that the partitions of a topic gain or lose when its replication factor changes. */
import type { NodeId } from "../../protocol/mod.ts";
import { done, type Reassignment, refused, type Row } from "./commands.ts";
import type { MetadataImage, TopicImage } from "./image.ts";
import { targetReplicas } from "./moves.ts";

/** Returns the moves that give each partition `factor` replicas. They spread the replicas over the racks, and evenly over the brokers. */
export function movesForReplicationFactor(image: MetadataImage, topic: TopicImage, factor: number): Row<readonly Reassignment[]> {
  const usable = [...image.brokers.values()].filter(({ id, fenced }) => !fenced && !image.leaving.has(id)).map(({ id }) => id);
  const [inTopic, inCluster] = [replicaCounts([topic]), replicaCounts(image.topics.values())];
  const count = (id: NodeId, change: number) => [inTopic, inCluster].forEach((counts) => counts.set(id, (counts.get(id) ?? 0) + change));
  const rackOf = (id: NodeId) => image.brokers.get(id)?.rack ?? null;
  const moves: Reassignment[] = [];
  for (const partition of topic.partitions) {
    const replicas = [...targetReplicas(partition)];
    if (replicas.length === factor) continue;
    /** Returns the reasons against a replica on a broker, the most important one first. */
    const costs = (id: NodeId): readonly number[] => [
      Number(!usable.includes(id)),
      Number(!partition.isr.includes(id)),
      Number(id !== replicas[0]),
      replicas.filter((other) => other !== id && rackOf(other) === rackOf(id)).length,
      inTopic.get(id) ?? 0,
      inCluster.get(id) ?? 0,
      id,
    ];
    while (replicas.length < factor) {
      const [best] = byCosts(usable.filter((id) => !replicas.includes(id)), costs);
      if (best === undefined) {
        const why = `only ${usable.length} broker(s) are running and not leaving. Add nodes with "barnabas serve --join"`;
        return refused("INVALID_REPLICATION_FACTOR", `Cannot give "${topic.name}" ${factor} replicas: ${why}`);
      }
      replicas.push(best);
      count(best, 1);
    }
    while (replicas.length > factor) {
      const worst = byCosts(replicas, costs).at(-1)!;
      replicas.splice(replicas.indexOf(worst), 1);
      count(worst, -1);
    }
    moves.push({ topic: topic.name, partition: partition.partition, replicas });
  }
  return done(moves);
}

function byCosts(ids: readonly NodeId[], costs: (id: NodeId) => readonly number[]): readonly NodeId[] {
  const compare = (one: readonly number[], other: readonly number[]) => one.reduce((found, cost, at) => found || cost - other[at]!, 0);
  return ids.map((id) => ({ id, costs: costs(id) })).sort((a, b) => compare(a.costs, b.costs)).map(({ id }) => id);
}

function replicaCounts(topics: Iterable<TopicImage>): Map<NodeId, number> {
  const counts = new Map<NodeId, number>();
  for (const { partitions } of topics) for (const id of partitions.flatMap(targetReplicas)) counts.set(id, (counts.get(id) ?? 0) + 1);
  return counts;
}
