/**
 * Makes a log keep all tombstones and transaction markers while a replica of its partition is out of sync. If that replica missed them, it
 * would keep deleted keys and open transactions forever (decision 32).
 */
import type { PartitionImage } from "../../state/metadata/image.ts";
import type { LogSettings, PartitionLog } from "../../storage/types.ts";

/** Returns the partition epoch if a replica is out of sync, otherwise -1. */
export const outOfSyncEpochOf = ({ isr, replicas, partitionEpoch }: PartitionImage): number =>
  isr.length < replicas.length ? partitionEpoch : -1;

export class TombstoneRetention {
  readonly #log: PartitionLog;
  #settings: LogSettings;
  /** Partition epoch in this node's metadata. */
  #partitionEpoch = 0;
  /** Latest partition epoch in which a replica was out of sync, according to this node's metadata or to a leader. */
  #outOfSyncEpoch = -1;

  constructor(log: PartitionLog, settings: LogSettings) {
    this.#log = log;
    this.#settings = settings;
  }

  /** Passes the topic's settings on to the log. */
  configure(settings: LogSettings): void {
    this.#settings = settings;
    this.#log.configure(this.#outOfSyncEpoch >= this.#partitionEpoch ? { ...settings, keepsTombstones: true } : settings);
  }

  /** Applies a change of this node's metadata. */
  update(state: PartitionImage): void {
    this.#partitionEpoch = state.partitionEpoch;
    this.#outOfSyncEpoch = Math.max(this.#outOfSyncEpoch, outOfSyncEpochOf(state));
    this.configure(this.#settings);
  }

  /** Call this before the follower accepts a high watermark. The leader's metadata may be newer than that of this node. */
  leaderReported(outOfSyncEpoch = -1): void {
    if (outOfSyncEpoch <= this.#outOfSyncEpoch) return;
    this.#outOfSyncEpoch = outOfSyncEpoch;
    this.configure(this.#settings);
  }
}
