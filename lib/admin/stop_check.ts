/** Decides whether a node may stop now without making the metadata or a partition unavailable, and whether it has caught up. */
import { resolveTopicConfig } from "../config/mod.ts";
import type { Services } from "../broker/mod.ts";
import type { QuorumStatus } from "../controller/types.ts";
import { effectiveMinInSync, type NodeId } from "../protocol/mod.ts";
import { type MetadataImage, worksWithout } from "../state/mod.ts";

export interface StopObstacle {
  readonly message: string;
  /** Whether waiting does not help, because there are too few replicas or voters even while all nodes run. */
  readonly isPermanent: boolean;
}

/** A voter counts as available if it had the whole metadata log this recently. */
const CAUGHT_UP_MS = 5_000;
const NAMES_MAX = 5;

/** @param quorum as its leader knows it. */
export function stopObstacles(
  image: MetadataImage,
  settings: Services["settings"],
  quorum: QuorumStatus,
  id: NodeId,
): readonly StopObstacle[] {
  const waiting: string[] = [];
  const permanent: string[] = [];
  for (const { name, configs, partitions } of image.topics.values()) {
    const { minInsyncReplicas } = resolveTopicConfig(configs, settings);
    for (const partition of partitions) {
      if (!partition.isr.includes(id) || worksWithout(partition, id, minInsyncReplicas)) continue;
      const hasSpare = partition.replicas.length > effectiveMinInSync(minInsyncReplicas, partition);
      (hasSpare ? waiting : permanent).push(`${name}-${partition.partition}`);
    }
  }
  const obstacles = quorumObstacles(image, quorum, id);
  if (waiting.length > 0) obstacles.push({ message: `Other replicas are not in sync: ${listOf(waiting)}`, isPermanent: false });
  if (permanent.length > 0) obstacles.push({ message: `Partitions need each of their replicas: ${listOf(permanent)}`, isPermanent: true });
  return obstacles;
}

function quorumObstacles({ brokers }: MetadataImage, { voters, leader }: QuorumStatus, id: NodeId): StopObstacle[] {
  if (!voters.some((voter) => voter.id === id)) return [];
  // All times come from the leader's clock.
  const nowMs = voters.find((voter) => voter.id === leader)?.lastCaughtUpMs ?? Infinity;
  const missing = voters.filter((voter) => brokers.get(voter.id)?.fenced === true || nowMs - voter.lastCaughtUpMs > CAUGHT_UP_MS);
  if (missing.some((voter) => voter.id === id)) return [];
  const hasMajority = (missingCount: number) => 2 * (voters.length - missingCount - 1) > voters.length;
  if (!hasMajority(0)) return [{ message: "The metadata needs each of its voters, because there are fewer than three", isPermanent: true }];
  if (hasMajority(missing.length)) return [];
  return [{
    message: `The metadata would lose its majority. Voters that are down or behind: ${missing.map(({ id }) => id).join(", ")}`,
    isPermanent: false,
  }];
}

/** Returns how many replicas of a node are not in sync. Ignores those that a move adds: a restart has not made them fall behind. */
export function behindCount({ topics }: MetadataImage, id: NodeId): number {
  let count = 0;
  for (const { partitions } of topics.values()) {
    for (const { replicas, isr, adding } of partitions) if (replicas.includes(id) && !isr.includes(id) && !adding?.includes(id)) count++;
  }
  return count;
}

const listOf = (names: readonly string[]): string =>
  names.slice(0, NAMES_MAX).join(", ") + (names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : "");
