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
  return leader === -1 ? (isUnclean ? replicas : elr).filter((id) => brokers.get(id)?.fenced === false) : [];
}

const byEnd = (a: LogEnd, b: LogEnd): number => b.epoch - a.epoch || b.endOffset - a.endOffset;
const byDamage = (a: LogEnd, b: LogEnd): number => Number(a.isDamaged) - Number(b.isDamaged);

/**
 * Returns the replica that wins an election, or null if too few have answered. An unclean election needs the answers of all active replicas,
 * because a silent one may have the most records.
 */
export function bestLog(image: MetadataImage, partition: PartitionImage, comparison: LogComparison, isUnclean: boolean): NodeId | null {
  const asked = comparedReplicas(image, partition, isUnclean);
  const logs = asked.flatMap((id) => comparison.logs.filter((log) => log.id === id));
  if (comparison.partitionEpoch !== partition.partitionEpoch || logs.length < (isUnclean ? asked.length : COMPARED_LOGS_MIN)) return null;
  // If an eligible log is damaged, it is on the one bad disk, and any other has all committed records.
  const [first, second] = isUnclean ? [byEnd, byDamage] : [byDamage, byEnd];
  const endMin = isUnclean ? 0 : committedEnd(logs);
  return logs.filter(({ endOffset }) => endOffset >= endMin).sort((a, b) => first(a, b) || second(a, b))[0]?.id ?? null;
}

/**
 * A follower empties its log if the leader has deleted the next records, or has them only in the bucket. The log then knows no epoch, but
 * all offsets before its end are committed. Returns the highest such end, or 0.
 */
function committedEnd(logs: readonly LogEnd[]): number {
  return Math.max(0, ...logs.filter(({ epoch, isDamaged }) => epoch < 0 && !isDamaged).map(({ endOffset }) => endOffset));
}
