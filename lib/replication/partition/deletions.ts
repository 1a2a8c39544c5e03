/**
 * Tracks which records the followers of a partition have deleted after DeleteRecords requests. A request succeeds only when all replicas
 * that may become leader have deleted the records. Otherwise the records would be visible again after a change of the leader. Source:
 * Kafka's `DelayedDeleteRecords`.
 */
import { type Deadline, DeadlineExceeded, type Deadlines } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/ids.ts";
import { OffsetOutOfRange } from "../../storage/mod.ts";
import type { LogSettings } from "../../storage/types.ts";
import { RecordsNotDeletable } from "../errors.ts";
import type { Partition } from "../types.ts";

/**
 * Validates the offset of a DeleteRecords request and returns the new log start offset. An `offset` of -1 means the high watermark.
 * @throws {RecordsNotDeletable} @throws {OffsetOutOfRange}
 */
export function deletionTarget(
  { topic, partition, highWatermark, logStartOffset }: Partition,
  settings: LogSettings,
  offset: number,
): number {
  if (!settings.cleanupPolicy.delete) throw new RecordsNotDeletable(topic, partition);
  const target = offset === -1 ? highWatermark : offset;
  if (target < 0 || target > highWatermark) throw new OffsetOutOfRange(target, logStartOffset, highWatermark);
  return target;
}

export class Deletions {
  readonly #deadlines: Deadlines;
  readonly #followers: () => readonly NodeId[] | null;
  /** Log start of each follower that has reported one in this leader epoch. */
  readonly #logStarts = new Map<NodeId, number>();
  readonly #waiting = new Set<() => void>();
  /** All replicas that may become leader have deleted their records below this offset. */
  #completeTo = 0;

  /** @param followers returns the followers that must confirm a deletion, or null if this node does not lead. */
  constructor(deadlines: Deadlines, followers: () => readonly NodeId[] | null) {
    this.#deadlines = deadlines;
    this.#followers = followers;
  }

  /**
   * Discards the log start offsets that followers have reported. Call this at the start of a leader epoch.
   * @param logStart the local log start offset. A follower must delete its records below this offset before it can join the ISR.
   */
  restart(logStart: number): void {
    this.#logStarts.clear();
    this.#completeTo = logStart;
    this.check();
  }

  followerDeleted(follower: NodeId, logStart: number): void {
    if (this.#logStarts.get(follower) === logStart) return;
    this.#logStarts.set(follower, logStart);
    this.check();
  }

  /** Returns whether a follower has applied all completed DeleteRecords requests, which is required for joining the ISR. */
  hasAll(follower: NodeId): boolean {
    return this.#hasDeleted(follower, this.#completeTo);
  }

  /**
   * Waits until all followers that may become leader have deleted their records below `offset`.
   * @throws {DeadlineExceeded} if the deadline passes or the local node loses leadership. The deletion may still take effect.
   */
  complete(offset: number, deadline: Deadline): Promise<void> {
    let check = (): void => {};
    const waiting = this.#deadlines.call<void>(deadline, "followers", (resolver) => {
      check = () => {
        const wanted = this.#followers();
        if (wanted?.every((id) => this.#hasDeleted(id, offset)) === false) return;
        this.#waiting.delete(check);
        if (wanted === null) return resolver.reject(new DeadlineExceeded(deadline.op, "followers", 0));
        this.#completeTo = Math.max(this.#completeTo, offset);
        resolver.resolve();
      };
      this.#waiting.add(check);
      check();
    });
    return waiting.finally(() => this.#waiting.delete(check));
  }

  /**
   * Resolves the pending `complete` calls whose records are deleted everywhere by now. Call this after each change of the leader or the
   * in-sync replicas.
   */
  check(): void {
    for (const check of [...this.#waiting]) check();
  }

  #hasDeleted(follower: NodeId, offset: number): boolean {
    return offset === 0 || (this.#logStarts.get(follower) ?? 0) >= offset;
  }
}
