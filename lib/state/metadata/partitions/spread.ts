/** Counts how replicas are spread over brokers and racks, and chooses the best broker for one more replica. */
import type { NodeId } from "../../../protocol/mod.ts";
import type { BrokerImage, PartitionImage } from "../image.ts";
import { targetReplicas } from "./moves.ts";

/** A number for each broker. It starts at 0. */
export class Tally {
  readonly #byId = new Map<NodeId, number>();

  of(id: NodeId): number {
    return this.#byId.get(id) ?? 0;
  }
  meanOf(brokers: readonly BrokerImage[]): number {
    return brokers.reduce((sum, { id }) => sum + this.of(id), 0) / brokers.length;
  }
  add(id: NodeId, amount: number): void {
    this.#byId.set(id, this.of(id) + amount);
  }
}

/** The numbers of replicas and of preferred leaders on each broker, for one topic or for all. */
export class Spread {
  readonly replicas = new Tally();
  readonly leaders = new Tally();

  /** Counts the replicas of a partition. @param sign -1 takes them away again. */
  add(replicas: readonly NodeId[], sign: 1 | -1 = 1): void {
    for (const id of replicas) this.replicas.add(id, sign);
    this.leaders.add(replicas[0]!, sign);
  }
}

export function spreadOf(partitions: readonly PartitionImage[]): Spread {
  const spread = new Spread();
  for (const partition of partitions) spread.add(targetReplicas(partition));
  return spread;
}

export interface Spreads {
  readonly topic: Spread;
  readonly cluster: Spread;
}

/** Returns how many of `others` are in the rack of `broker`. A broker without a rack shares it with no other. */
export function rackMates({ id, rack }: BrokerImage, others: readonly BrokerImage[]): number {
  let count = 0;
  if (rack !== null) { for (const other of others) if (other.rack === rack && other.id !== id) count++; }
  return count;
}

/**
 * Orders two brokers for a replica of a partition, with the better one first: in the rack with the fewest of its replicas, then with the
 * fewest replicas of the topic, then of all topics.
 */
export function compareBrokers(a: BrokerImage, b: BrokerImage, others: readonly BrokerImage[], { topic, cluster }: Spreads): number {
  return rackMates(a, others) - rackMates(b, others) || topic.replicas.of(a.id) - topic.replicas.of(b.id) ||
    cluster.replicas.of(a.id) - cluster.replicas.of(b.id);
}

/** Returns the first of the best candidates for one more replica. @param others the brokers of the other replicas. They are never returned. */
export function bestBroker(candidates: readonly BrokerImage[], others: readonly BrokerImage[], spreads: Spreads): BrokerImage | undefined {
  return least(candidates.filter((broker) => !others.includes(broker)), (a, b) => compareBrokers(a, b, others, spreads));
}

/** Returns the first item of the order that `compare` defines, without sorting. */
export function least<T>(items: Iterable<T>, compare: (a: T, b: T) => number): T | undefined {
  let best: T | undefined;
  for (const item of items) if (best === undefined || compare(item, best) < 0) best = item;
  return best;
}
