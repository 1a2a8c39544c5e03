/**
 * Decides when retention and compaction are allowed to remove a record, according to the topic's settings. If the storage removes a record
 * earlier, it is a bug.
 */
import type { LogSettings } from "../../storage/mod.ts";
import { bytesOf, type StoredBatch } from "./stored_batch.ts";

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

  /**
   * Returns a message if retention was not allowed to move the log start to `start`, or else null.
   * @param batches the log from its previous start on.
   * @param truncatedBytes size of recently truncated batches. Retention may have counted them before it waited for the truncation.
   */
  retiredTooEarly(batches: readonly StoredBatch[], start: number, truncatedBytes: number): string | null {
    const { retentionBytes, retentionMs } = this.#log;
    let bytesLeft = bytesOf(batches);
    for (const [at, { base, last, bytes, agesFromMs }] of batches.entries()) {
      if (base >= start) break;
      if (last < start) bytesLeft -= bytes.length;
      // Decide for each batch, because retention may delete one segment for its size and the next one for its age.
      if (retentionBytes >= 0 && bytesLeft + truncatedBytes >= retentionBytes) continue;
      if (retentionMs >= 0 && this.#isPast(agesFromMs, retentionMs) || this.#mayBeCompacted(batches, at)) continue;
      return `retention deleted offset ${base} with timestamp ${agesFromMs} too early, ${bytesLeft} bytes follow it`;
    }
    return null;
  }

  /** Returns whether compaction may have removed the batch at index `at`, so that it no longer protects its segment from retention. */
  #mayBeCompacted(batches: readonly StoredBatch[], at: number): boolean {
    if (!this.isCompacted) return false;
    const { keys, isTombstone, transaction } = batches[at]!;
    const laterKeys = new Set(batches.slice(at + 1).flatMap(({ keys }) => keys));
    return isTombstone || transaction !== undefined || keys.every((key) => laterKeys.has(key));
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
