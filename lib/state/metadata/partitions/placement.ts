/** Chooses the brokers for the replicas of new partitions: in different racks, and so that topics and leaders are spread evenly. */
import type { ConfiguredMinInSync, NodeId } from "../../../protocol/mod.ts";
import { type BrokerImage, LOST_BROKER_EPOCH, type MetadataImage, type PartitionImage } from "../image.ts";
import { eligibleReplicas } from "./leadership.ts";
import { bestBroker, least, type Spread, spreadOf, type Spreads } from "./spread.ts";

/** Places the partitions of one request. Each partition counts as load for the next ones. */
export class Placement {
  /** The brokers that are not leaving, including fenced ones. */
  readonly brokers: readonly BrokerImage[];
  readonly #image: MetadataImage;
  #cluster: Spread | null = null;
  #partitionCount: number;

  constructor(image: MetadataImage) {
    this.brokers = [...image.brokers.values()].filter(({ id }) => !image.leaving.has(id));
    this.#image = image;
    this.#partitionCount = image.partitionCount;
  }

  /**
   * Returns the replicas of each new partition of a topic. Uses fenced brokers only if there are too few active ones. At least one of
   * `brokers` must be active.
   */
  place(existing: readonly PartitionImage[], count: number, replicationFactor: number): NodeId[][] {
    const ring = interleaveRacks(this.brokers.filter(({ fenced }) => !fenced));
    const fenced = this.brokers.filter(({ fenced }) => fenced);
    const topics = this.brokers.length === 1 ? [] : this.#image.topics.values();
    const cluster = this.#cluster ??= spreadOf([...topics].flatMap(({ partitions }) => partitions));
    const topic = spreadOf(existing);
    const placed = Array.from({ length: count }, () => {
      const order = turned(ring, this.#partitionCount++);
      const candidates = emptiestRacksFirst(order, { topic, cluster });
      const chosen: BrokerImage[] = [];
      while (chosen.length < replicationFactor) {
        chosen.push(bestBroker(chosen.length < ring.length ? candidates : fenced, chosen, { topic, cluster })!);
      }
      const active = order.filter((broker) => chosen.includes(broker)).map(({ id }) => id);
      const leader = least(active, (a, b) => topic.leaders.of(a) - topic.leaders.of(b) || cluster.leaders.of(a) - cluster.leaders.of(b))!;
      const replicas = [...new Set([leader, ...active, ...chosen.map(({ id }) => id)])];
      topic.add(replicas);
      cluster.add(replicas);
      return replicas;
    });
    evenOutLeaders(placed, ring.map(({ id }) => id), { topic, cluster });
    return placed;
  }
}

/** Reorders the replicas of new partitions, in place, until no broker leads two partitions of the topic more than another one could. */
function evenOutLeaders(placed: readonly NodeId[][], active: readonly NodeId[], { topic, cluster }: Spreads): void {
  const { leaders } = topic;
  // Passes a leadership on, if necessary along a chain of partitions, to a broker with at most `countMax`.
  const passOn = (from: NodeId, countMax: number, unseen: Set<NodeId>): boolean =>
    unseen.delete(from) && placed.some((replicas) => {
      if (replicas[0] !== from) return false;
      const to = replicas.find((id) => unseen.has(id) && leaders.of(id) <= countMax) ?? replicas.find((id) => passOn(id, countMax, unseen));
      if (to === undefined) return false;
      for (const spread of [topic, cluster]) spread.add(replicas, -1);
      replicas.unshift(...replicas.splice(replicas.indexOf(to), 1));
      for (const spread of [topic, cluster]) spread.add(replicas);
      return true;
    });
  const hasTooMany = (id: NodeId) => active.some((other) => leaders.of(other) <= leaders.of(id) - 2);
  for (const id of active) while (hasTooMany(id) && passOn(id, leaders.of(id) - 2, new Set(active)));
}

/**
 * Orders brokers by the mean number of replicas in their rack, first of the topic and then of all topics. A partition has only one replica
 * in each rack, so the last partition of a topic could otherwise find all the emptiest brokers in one rack.
 */
function emptiestRacksFirst(brokers: readonly BrokerImage[], { topic, cluster }: Spreads): readonly BrokerImage[] {
  if (brokers.every(({ rack }) => rack === null)) return brokers;
  const racks = Map.groupBy(brokers, ({ id, rack }) => rack ?? id).values();
  const loads = new Map([...racks].flatMap((mates) => {
    const load = { ofTopic: topic.replicas.meanOf(mates), ofAll: cluster.replicas.meanOf(mates) };
    return mates.map((broker) => [broker, load] as const);
  }));
  return brokers.toSorted((a, b) => loads.get(a)!.ofTopic - loads.get(b)!.ofTopic || loads.get(a)!.ofAll - loads.get(b)!.ofAll);
}

/** Returns the order in which equally loaded brokers get the replicas of the cluster's partition number `turn`: round robin. */
function turned(ring: readonly BrokerImage[], turn: number): BrokerImage[] {
  // Vary the distance between leader and follower. Otherwise one broker would have the followers of all partitions that another broker leads.
  const shift = Math.floor(turn / ring.length);
  return ring.map((_, at) => ring[(at === 0 ? turn : turn + 1 + (shift + at - 1) % (ring.length - 1)) % ring.length]!);
}

/**
 * Returns a new partition. Its active replicas are in sync, and the first of them is the leader.
 * @param replicas at least one of them must be active.
 */
export function newPartition(partition: number, replicas: readonly NodeId[], brokers: ReadonlyMap<NodeId, BrokerImage>): PartitionImage {
  const isr = replicas.filter((id) => brokers.get(id)?.fenced === false);
  const neverInSync = replicas.filter((id) => brokers.get(id)?.brokerEpoch === LOST_BROKER_EPOCH);
  const created = { partition, leader: isr[0]!, leaderEpoch: 0, partitionEpoch: 0, replicas, isr, elr: [], uncleanEpoch: 0 };
  return neverInSync.length === 0 ? created : { ...created, neverInSync };
}

/**
 * Makes the other replicas of new partitions eligible leader replicas, where the ISR is too small to commit records. They have all
 * committed records, because there are none. Otherwise a partition could never get a leader again if its first one lost its disk.
 */
export function withEligibleReplicas(partitions: readonly PartitionImage[], minInSync: ConfiguredMinInSync): readonly PartitionImage[] {
  return partitions.map((partition) => {
    const elr = eligibleReplicas({ ...partition, elr: partition.replicas }, partition.isr, minInSync);
    return { ...partition, elr };
  });
}

/** Orders brokers as a1 b1 c1 a2 b2 …, so that neighbours are in different racks if possible. */
function interleaveRacks(brokers: readonly BrokerImage[]): BrokerImage[] {
  const racks = new Map<string, BrokerImage[]>();
  for (const broker of [...brokers].sort((a, b) => a.id - b.id)) {
    const rack = broker.rack ?? "";
    racks.set(rack, [...racks.get(rack) ?? [], broker]);
  }
  const rows = [...racks].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, row]) => row);
  const ring: BrokerImage[] = [];
  for (let at = 0; ring.length < brokers.length; at++) for (const row of rows) if (at < row.length) ring.push(row[at]!);
  return ring;
}
