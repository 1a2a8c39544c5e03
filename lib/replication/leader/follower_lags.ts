/** Calculates how far the followers are behind in the partitions that this node leads, for metrics. */
import type { NodeId } from "../../protocol/ids.ts";
import type { LocalPartition } from "../partition/partition.ts";

export interface FollowerLag {
  readonly node: NodeId;
  /** Records that the follower does not have on its disk yet. */
  readonly records: number;
  /** Approximate size of the records that the follower is missing. */
  readonly bytes: number;
}

export class FollowerLags {
  /** Durable log end offset that each follower has reported for each partition. */
  readonly #ends = new Map<NodeId, Map<LocalPartition, number>>();

  reported(partition: LocalPartition, follower: NodeId, end: number): void {
    let ends = this.#ends.get(follower);
    if (ends === undefined) this.#ends.set(follower, ends = new Map());
    ends.set(partition, end);
  }

  /** Discards the log end offset that a follower has reported for a partition. */
  forget(partition: LocalPartition, follower: NodeId): void {
    this.#ends.get(follower)?.delete(partition);
  }

  /** Returns the lag of each connected follower. */
  all(): readonly FollowerLag[] {
    return [...this.#ends].filter(([, ends]) => ends.size > 0).map(([node, ends]) => {
      let records = 0;
      let bytes = 0;
      for (const [{ localStartOffset, logEndOffset, sizeBytes }, end] of ends) {
        const missing = logEndOffset - Math.max(end, localStartOffset);
        if (missing <= 0) continue;
        records += missing;
        bytes += Math.round(sizeBytes * missing / (logEndOffset - localStartOffset));
      }
      return { node, records, bytes };
    });
  }
}
