/**
 * Chooses the brokers for the replicas of new partitions. Uses round robin over brokers in alternating racks, so that leaders and followers
 * are evenly distributed.
 */
import type { ConfiguredMinInSync, NodeId } from "../../protocol/mod.ts";
import { type BrokerImage, LOST_BROKER_EPOCH, type PartitionImage } from "./image.ts";
import { eligibleReplicas } from "./leadership.ts";

/**
 * Chooses the replicas of each new partition. Uses fenced brokers only if there are too few active ones.
 * @param brokers all registered brokers. At least one must be active.
 * @param existingCount number of partitions that the topic already has. Round-robin placement continues after them.
 */
export function place(brokers: readonly BrokerImage[], count: number, replicationFactor: number, existingCount: number): NodeId[][] {
  const active = brokers.filter(({ fenced }) => !fenced);
  const fenced = brokers.filter(({ fenced }) => fenced).map(({ id }) => id);
  const onFenced = Math.max(0, replicationFactor - active.length);
  return placeOnRing(interleaveRacks(active), count, replicationFactor - onFenced, existingCount).map((replicas, at) => [
    ...replicas,
    ...Array.from({ length: onFenced }, (_, next) => fenced[(existingCount + at + next) % fenced.length]!),
  ]);
}

function placeOnRing(ring: readonly NodeId[], count: number, replicationFactor: number, existingCount: number): NodeId[][] {
  return Array.from({ length: count }, (_, at) => {
    const leader = (existingCount + at) % ring.length;
    // Vary the distance between leader and follower. Otherwise one broker would have the followers of all partitions that another broker
    // leads.
    const shift = ring.length > 1 ? Math.floor((existingCount + at) / ring.length) % (ring.length - 1) : 0;
    return Array.from({ length: replicationFactor }, (_, replica) => {
      if (replica === 0) return ring[leader]!;
      return ring[(leader + 1 + (shift + replica - 1) % (ring.length - 1)) % ring.length]!;
    });
  });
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
function interleaveRacks(brokers: readonly BrokerImage[]): NodeId[] {
  const racks = new Map<string, NodeId[]>();
  for (const broker of [...brokers].sort((a, b) => a.id - b.id)) {
    const rack = broker.rack ?? "";
    racks.set(rack, [...racks.get(rack) ?? [], broker.id]);
  }
  const rows = [...racks].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, ids]) => ids);
  const ring: NodeId[] = [];
  for (let at = 0; ring.length < brokers.length; at++) for (const row of rows) if (at < row.length) ring.push(row[at]!);
  return ring;
}
