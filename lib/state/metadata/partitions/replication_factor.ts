/** Chooses the replicas that the partitions of a topic gain or lose when its replication factor changes. */
import { done, type Reassignment, refused, type Result } from "../commands.ts";
import type { BrokerImage, MetadataImage, TopicImage } from "../image.ts";
import { targetReplicas } from "./moves.ts";
import { bestBroker, compareBrokers, least, spreadOf } from "./spread.ts";

/** Returns the moves that give each partition `factor` replicas. They spread the replicas over the racks, and evenly over the brokers. */
export function movesForReplicationFactor(image: MetadataImage, topic: TopicImage, factor: number): Result<readonly Reassignment[]> {
  const usable = [...image.brokers.values()].filter(({ id, fenced }) => !fenced && !image.leaving.has(id)).sort((a, b) => a.id - b.id);
  const all = [...image.topics.values()].flatMap(({ partitions }) => partitions);
  const spreads = { topic: spreadOf(topic.partitions), cluster: spreadOf(all) };
  const moves: Reassignment[] = [];
  for (const partition of topic.partitions) {
    const before = targetReplicas(partition);
    if (before.length === factor) continue;
    const chosen = before.map((id) => image.brokers.get(id)!);
    while (chosen.length < factor) {
      const best = bestBroker(usable, chosen, spreads);
      if (best === undefined) {
        const why = `only ${usable.length} broker(s) are running and not leaving. Add nodes with "barnabas serve --join"`;
        return refused("INVALID_REPLICATION_FACTOR", `Cannot give "${topic.name}" ${factor} replicas: ${why}`);
      }
      chosen.push(best);
    }
    // Replicas that are down, leaving or out of sync go first, and the preferred leader goes last.
    const worth = (broker: BrokerImage) =>
      !usable.includes(broker) ? 0 : !partition.isr.includes(broker.id) ? 1 : broker.id !== before[0] ? 2 : 3;
    while (chosen.length > factor) {
      chosen.splice(chosen.indexOf(least(chosen, (a, b) => worth(a) - worth(b) || compareBrokers(b, a, chosen, spreads))!), 1);
    }
    const replicas = chosen.map(({ id }) => id);
    for (const spread of Object.values(spreads)) {
      spread.add(before, -1);
      spread.add(replicas);
    }
    moves.push({ topic: topic.name, partition: partition.partition, replicas });
  }
  return done(moves);
}
