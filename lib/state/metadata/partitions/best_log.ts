/** Chooses the leader of a partition by the logs of its replicas. Sources: KIP-966, Raft thesis 3.6.1, decision 91. */
import type { NodeId } from "../../../protocol/mod.ts";
import type { LogComparison, LogEnd } from "../commands.ts";
import type { MetadataImage, PartitionImage } from "../image.ts";

/** One disk may have lost the end of its log. So the better of two eligible logs has all committed records. */
export const COMPARED_LOGS_MIN = 2;

/** Returns the replicas whose logs an election compares: the active ones, and of these only the eligible ones unless it is unclean. */
export function comparedReplicas(
  { brokers }: MetadataImage,
  { leader, replicas, elr }: PartitionImage,
  isUnclean: boolean,
): readonly NodeId[] {
  if (leader !== -1) return [];
  const candidates = isUnclean ? replicas : elr;
  return candidates.filter((id) => brokers.get(id)?.fenced === false);
}

const byEnd = (a: LogEnd, b: LogEnd): number => b.epoch - a.epoch || b.endOffset - a.endOffset;
const byDamage = (a: LogEnd, b: LogEnd): number => Number(a.isDamaged) - Number(b.isDamaged);

/**
 * Returns the replica that wins an election, or null if too few have answered. An unclean election needs the answers of all active replicas,
 * because a silent one may have the most records.
 */
export function bestLog(image: MetadataImage, partition: PartitionImage, comparison: LogComparison, isUnclean: boolean): NodeId | null {
  if (comparison.partitionEpoch !== partition.partitionEpoch) return null;
  const asked = comparedReplicas(image, partition, isUnclean);
  const logs = asked.flatMap((id) => comparison.logs.filter((log) => log.id === id));
  if (isUnclean) return logs.length < asked.length ? null : longestLog(logs);
  return logs.length < COMPARED_LOGS_MIN ? null : safestLog(logs);
}

function longestLog(logs: LogComparison["logs"]): NodeId | null {
  const [best] = logs.toSorted((a, b) => byEnd(a, b) || byDamage(a, b));
  return best?.id ?? null;
}

/** Prefers an intact log. If an eligible log is damaged, it is on the one bad disk, and any other has all committed records. */
function safestLog(logs: LogComparison["logs"]): NodeId | null {
  const endMin = committedEnd(logs);
  const complete = logs.filter(({ endOffset }) => endOffset >= endMin);
  const [best] = complete.toSorted((a, b) => byDamage(a, b) || byEnd(a, b));
  return best?.id ?? null;
}

/**
 * A follower empties its log if the leader has deleted the next records, or has them only in the bucket. The log then knows no epoch, but
 * all offsets before its end are committed. Returns the highest such end, or 0.
 */
function committedEnd(logs: readonly LogEnd[]): number {
  const emptied = logs.filter(({ epoch, isDamaged }) => epoch < 0 && !isDamaged);
  return Math.max(0, ...emptied.map(({ endOffset }) => endOffset));
}
