/**
 * Decides when retention and compaction are allowed to remove a record, according to the topic's settings. If the storage removes a record
 * earlier, it is a bug.
 */
import type { LogSettings } from "../../storage/mod.ts";

export class RetentionLimits {
  readonly isCompacted: boolean;
  /** True if the topic has a retention limit, so that the storage deletes old records by itself. */
  readonly isRetained: boolean;
  readonly #log: LogSettings;
  readonly #wall: () => number | null;

  /** @param wall returns the machine's wall-clock time, or null if the clock may have jumped. In that case, any record may have expired. */
  constructor(log: LogSettings, wall: () => number | null) {
    this.isCompacted = log.cleanupPolicy.compact;
    this.isRetained = log.cleanupPolicy.delete && (log.retentionBytes >= 0 || log.retentionMs >= 0);
    this.#log = log;
    this.#wall = wall;
  }

  /** Returns whether retention may delete a batch. @param bytesLeft total size of all later batches in the log. */
  mayRetire(timestamp: number, bytesLeft: number): boolean {
    const { retentionBytes, retentionMs } = this.#log;
    return retentionBytes >= 0 && bytesLeft >= retentionBytes || retentionMs >= 0 && this.#isPast(timestamp, retentionMs);
  }

  /** Returns whether compaction may remove a record with this timestamp, if a later record has the same key (KIP-58). */
  mayReplace(timestamp: number): boolean {
    return this.#isPast(timestamp, this.#log.minCompactionLagMs);
  }

  /** Returns whether compaction may remove a tombstone with this timestamp. Consumers must have had time to read it (KIP-534). */
  mayForget(timestamp: number): boolean {
    return this.#isPast(timestamp, this.#log.deleteRetentionMs);
  }

  #isPast(timestamp: number, ms: number): boolean {
    const wall = this.#wall();
    return wall === null || wall >= timestamp + ms;
  }
}
