/** Decides the changes that tie a cluster to its bucket, and that track the restore of topics (decision 85). */
import type { Decision } from "../../machine.ts";
import type { BucketCommand } from "../commands.ts";
import { type BucketImage, lineageParts, type TopicRestore } from "../image.ts";
import type { MetadataRecord } from "../encoding/records.ts";
import type { MetadataState } from "../state.ts";

type CommandOf<Kind> = Extract<BucketCommand, { readonly kind: Kind }>;

const FINISHED = { filled: { source: null }, confirmed: { isUnconfirmed: false }, replicated: { replicationFactor: 0 } } as const;

export function bucketParts(bucket: BucketImage | null) {
  if (bucket === null) return [];
  const { url, ownerId, isReadOnly, isRestoring, restoredManifest, neededManifest } = bucket;
  return [url, ownerId, isReadOnly, isRestoring, restoredManifest, ...neededManifest > 0 ? [neededManifest] : [], ...lineageParts(bucket)];
}

export const restoreParts = ({ source, isUnconfirmed, replicationFactor }: TopicRestore) => [
  source?.topicId,
  source?.manifestNumber,
  source?.withDeletedRecords,
  isUnconfirmed,
  replicationFactor,
];

/** Changes nothing if the bucket is not the expected one, or if a restore would begin in a cluster that has topics. */
export function changeBucket(state: MetadataState, { expected, next }: CommandOf<"changeBucket">): Decision<MetadataRecord, null> {
  const isExpected = JSON.stringify(bucketParts(state.bucket)) === JSON.stringify(bucketParts(expected));
  const beginsRestore = next.isRestoring && expected?.isRestoring !== true;
  const isAllowed = isExpected && !(beginsRestore && state.topics.size > 0);
  return { records: isAllowed ? [{ type: "bucketChanged", bucket: next }] : [], reply: null };
}

export function finishRestoreStep(
  state: MetadataState,
  { step, topicIds }: CommandOf<"finishRestoreStep">,
): Decision<MetadataRecord, null> {
  const records = topicIds.flatMap((topicId): MetadataRecord[] => {
    const restore = state.topicById(topicId)?.restore;
    return restore === undefined ? [] : [{ type: "topicRestoreChanged", topicId, restore: { ...restore, ...FINISHED[step] } }];
  });
  return { records, reply: null };
}
