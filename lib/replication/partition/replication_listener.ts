/** The callbacks through which partitions report changes, so that their records are copied to other nodes. */
import type { LocalPartition } from "./partition.ts";

export interface ReplicationListener {
  /** Called on the partition's leader when records were appended or the log start offset has advanced. */
  appended(partition: LocalPartition): void;
  /** Called when the high watermark of a partition that this node leads has changed. */
  committed(partition: LocalPartition): void;
  /** Called when the partition's metadata has changed, or when a request finds that the partition's log is damaged. */
  updated(partition: LocalPartition): void;
  /** Called when another node reports a leader epoch that is newer than the one in this node's metadata. */
  foundLaterEpoch(partition: LocalPartition, leaderEpoch: number): void;
}
