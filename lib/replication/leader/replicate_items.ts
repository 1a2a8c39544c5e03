/** Builds the part of a `Replicate` request that belongs to one partition. Changes neither the partition nor the follower's progress. */
import { type Draft, lastOffsetOf, type NodeId, wholeBatchAt } from "../../protocol/mod.ts";
import type { LogRead } from "../../storage/types.ts";
import type { FollowerProgress } from "./follower_progress.ts";
import type { Replicate } from "../messages.ts";
import type { LocalPartition } from "../partition/partition.ts";
import { outOfSyncEpochOf } from "../partition/tombstone_retention.ts";

export type ReplicateItem = Draft<typeof Replicate.request>["partitions"][number];

const NO_RECORDS: readonly Uint8Array[] = [];

/** Returns the item that carries `read`, the records from `progress.next` on. */
export function itemOf(partition: LocalPartition, progress: FollowerProgress, read: LogRead): ReplicateItem {
  const { leaderEpoch, highWatermark, logStartOffset } = partition;
  const { next } = progress;
  return {
    topicId: partition.topicId,
    partition: partition.partition,
    leaderEpoch,
    startOffset: next,
    previousEpoch: partition.epochAt(next - 1),
    startEpoch: progress.isMatched ? -1 : partition.epochAt(next),
    logStartOffset,
    highWatermark,
    records: read.byteLength === 0 ? NO_RECORDS : read.chunks,
    outOfSyncEpoch: outOfSyncEpochOf(partition.image),
    purgeOffset: partition.purgeOffset,
  };
}

/** Returns whether to send a request for this partition although there are no new records. */
export function hasNews(partition: LocalPartition, progress: FollowerProgress, follower: NodeId): boolean {
  const { highWatermark, logStartOffset, logEndOffset, image } = partition;
  if (progress.isMatched) return progress.sentHighWatermark < highWatermark || progress.sentLogStart < logStartOffset;
  // The logs of a new topic are all empty. Thousands of topics may be created at once, so compare them only after the first append.
  return logEndOffset > 0 || !image.isr.includes(follower);
}

/** Returns the offset after the last record in `chunks`, or `next` if `chunks` has no records. */
export function endOf({ chunks }: LogRead, next: number): number {
  const last = chunks.at(-1);
  let end = next;
  if (last !== undefined) { for (let at = 0, size; (size = wholeBatchAt(last, at)) > 0; at += size) end = lastOffsetOf(last, at) + 1; }
  return end;
}
