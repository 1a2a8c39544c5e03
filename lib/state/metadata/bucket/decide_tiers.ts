/** Decides the changes of the log starts of tiered partitions (decision 87). */
import type { Decision } from "../../machine.ts";
import type { TierChange } from "../commands.ts";
import type { MetadataImage, PartitionTier, TopicImage } from "../image.ts";
import type { MetadataRecord } from "../encoding/records.ts";

const UNCHECKED: PartitionTier = { startOffset: 0, checkedEpoch: -1 };

/** Returns whether some records of the partition may be only in the bucket. */
export const isTiered = (tier: PartitionTier | undefined): boolean => tier !== undefined && tier.checkedEpoch >= 0;

export const hasTieredPartitions = ({ tiers }: TopicImage): boolean => tiers?.values().some(isTiered) ?? false;

/** Returns the entries in the order of their partitions. */
export const sortedTiers = ({ tiers }: { readonly tiers?: TopicImage["tiers"] | undefined }) => [...tiers ?? []].sort(([a], [b]) => a - b);

export function changeTiers(state: MetadataImage, changes: readonly TierChange[]): Decision<MetadataRecord, null> {
  const records = Array.from(Map.groupBy(changes, ({ topicId }) => topicId), ([topicId, ofTopic]) => {
    const topic = state.topicById(topicId);
    const current = ofTopic.filter(({ partition, leaderEpoch }) => topic?.partitions[partition]?.leaderEpoch === leaderEpoch);
    const tiers = current.map((change) => [change.partition, changed(topic!.tiers?.get(change.partition), change)] as const);
    return { type: "tiersChanged", topicId, tiers } as const;
  });
  return { records: records.filter(({ tiers }) => tiers.length > 0), reply: null };
}

/** Returns null if the tiering of the partition ends. */
function changed(tier: PartitionTier | undefined, { action, startOffset, leaderEpoch }: TierChange): PartitionTier | null {
  if (action === "end") {
    const wouldUndelete = tier !== undefined && tier.startOffset > startOffset;
    return wouldUndelete ? tier : null;
  }
  const before = tier ?? UNCHECKED;
  const checkedEpoch = action === "check" ? leaderEpoch : before.checkedEpoch;
  return { startOffset: Math.max(startOffset, before.startOffset), checkedEpoch };
}
