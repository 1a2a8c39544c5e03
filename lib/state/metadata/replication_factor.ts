/** Chooses the replicas that the partitions of a topic gain or lose when its replication factor changes. */
import type { NodeId } from "../../protocol/mod.ts";
import { done, type Reassignment, refused, type Row } from "./commands.ts";
import type { BrokerImage, MetadataImage, TopicImage } from "./image.ts";
import { targetReplicas } from "./moves.ts";
import { bestBroker, compareBrokers, least, spreadOf } from "./spread.ts";

/** Returns the moves that give each partition `factor` replicas. They spread the replicas over the racks, and evenly over the brokers. */
export function movesForReplicationFactor(image: MetadataImage, topic: TopicImage, factor: number): Row<readonly Reassignment[]> {
  const usable = [...image.brokers.values()].filter(({ id, fenced }) => !fenced && !image.leaving.has(id)).sort((a, b) => a.id - b.id);
  const spreads = {
    topic: spreadOf(topic.partitions),
    cluster: spreadOf([...image.topics.values()].flatMap(({ partitions }) => partitions)),
  };
  const count = (id: NodeId, change: number) => [spreads.topic, spreads.cluster].forEach(({ replicas }) => replicas.add(id, change));
  const moves: Reassignment[] = [];
  for (const partition of topic.partitions) {
    const brokers = targetReplicas(partition).map((id) => image.brokers.get(id)!);
    if (brokers.length === factor) continue;
    while (brokers.length < factor) {
      // A replica that a running move would remove still has the records.
      const inSync = usable.filter(({ id }) => partition.isr.includes(id));
      const best = bestBroker(inSync, brokers, spreads) ?? bestBroker(usable, brokers, spreads);
      if (best === undefined) {
        const why = `only ${usable.length} broker(s) are running and not leaving. Add nodes with "barnabas serve --join"`;
        return refused("INVALID_REPLICATION_FACTOR", `Cannot give "${topic.name}" ${factor} replicas: ${why}`);
      }
      brokers.push(best);
      count(best.id, 1);
    }
    const worth = (broker: BrokerImage) =>
      4 * Number(usable.includes(broker)) + 2 * Number(partition.isr.includes(broker.id)) + Number(broker === brokers[0]);
    while (brokers.length > factor) {
      const worst = least(brokers, (a, b) => worth(a) - worth(b) || compareBrokers(b, a, brokers, spreads) || b.id - a.id)!;
      brokers.splice(brokers.indexOf(worst), 1);
      count(worst.id, -1);
    }
    moves.push({ topic: topic.name, partition: partition.partition, replicas: brokers.map(({ id }) => id) });
  }
  return done(moves);
}
