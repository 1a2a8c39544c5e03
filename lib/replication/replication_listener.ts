/** The callbacks through which partitions report changes, so that their records are copied to other nodes. */
import type { LocalPartition } from "./partition.ts";

export interface ReplicationListener {
  /** Called after each append to a partition that this node leads, and after records were deleted from the beginning of its log. */
  appended(partition: LocalPartition): void;
  /** Called when the high watermark of a partition that this node leads has changed. */
  committed(partition: LocalPartition): void;
  /** Called after each change of the partition's metadata, and when a request finds that its log is damaged. */
  updated(partition: LocalPartition): void;
  /** Called when another node reports a leader epoch that is newer than the one in this node's metadata. */
  foundLaterEpoch(partition: LocalPartition, leaderEpoch: number): void;
}
