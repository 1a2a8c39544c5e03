/**
 * Delays the response to fetches that found fewer than `min_bytes`. The delay ends when enough records have arrived, when a partition can
 * no longer be fetched, or after `max_wait_ms`. Subscribes to the partitions instead of polling.
 */
import type { Deadline, Deadlines, TimerHandle } from "../../io/deadline.ts";
import type { Partition, Reader } from "../../replication/types.ts";
import type { FetchTarget } from "./fetch_session.ts";

export interface WatchedPartition {
  readonly partition: Partition;
  readonly target: Pick<FetchTarget, "fetchOffset" | "maxBytes" | "currentLeaderEpoch">;
  readonly allowsFollower?: boolean;
  /** Value of `partition.readableBytes()` before the fetch's first read. Any growth since then counts towards `min_bytes`. */
  readonly readableBytesBefore: number;
  /** Whether the first read has left out the records, because they are only in the bucket. The end of their download ends the delay. */
  readonly isDownloading?: boolean;
}

interface FetchClient {
  whenInterrupted(fire: () => void): { cancel(): void };
}

/** Tracks the fetches that are waiting for records. Their number is bounded by the per-connection limit on requests in progress. */
export class DelayedFetches {
  readonly #deadlines: Deadlines;
  readonly #waiting = new Set<DelayedFetch>();
  #isReleased = false;

  constructor(deadlines: Deadlines) {
    this.#deadlines = deadlines;
  }

  get size(): number {
    return this.#waiting.size;
  }

  /**
   * Waits until `missingBytes` new bytes have arrived across all `partitions`. Returns earlier if the deadline passes, the client
   * disconnects, or a partition can no longer be fetched.
   */
  wait(
    partitions: readonly WatchedPartition[],
    reader: Reader,
    missingBytes: number,
    deadline: Deadline,
    client: FetchClient,
  ): Promise<void> {
    if (this.#isReleased) return Promise.resolve();
    return new Promise((resolve) => {
      let disconnect: { cancel(): void } | null = null;
      const fetch = new DelayedFetch(missingBytes, () => {
        this.#waiting.delete(fetch);
        disconnect?.cancel();
        resolve();
      });
      this.#waiting.add(fetch);
      // Ends the delay when the client disconnects. Calls back at once if it has already done so.
      disconnect = client.whenInterrupted(() => fetch.finish());
      fetch.begin(this.#deadlines, partitions, reader, deadline);
    });
  }

  /** Ends the delay of all fetches. Later fetches are not delayed. Called when the node stops. */
  release(): void {
    this.#isReleased = true;
    for (const fetch of [...this.#waiting]) fetch.finish();
  }
}

class DelayedFetch {
  readonly #subscriptions: { cancel(): void }[] = [];
  readonly #resolve: () => void;
  #timer: TimerHandle | null = null;
  #missingBytes: number;
  #done = false;

  constructor(missingBytes: number, resolve: () => void) {
    this.#missingBytes = missingBytes;
    this.#resolve = resolve;
  }

  begin(deadlines: Deadlines, partitions: readonly WatchedPartition[], reader: Reader, deadline: Deadline): void {
    if (this.#done) return;
    for (const watched of partitions) {
      const { partition, target, readableBytesBefore } = watched;
      let counted = readableBytesBefore;
      const check = () => {
        const readable = partition.readableBytes(reader);
        if (watched.isDownloading !== true) this.#missingBytes -= Math.min(readable - counted, target.maxBytes);
        counted = readable;
        const isDownloaded = watched.isDownloading === true && partition.prepareRead(target.fetchOffset);
        if (this.#missingBytes <= 0 || isDownloaded || mustRespond(watched)) this.finish();
      };
      // Check once now, because records may have arrived since the partition was read.
      check();
      if (this.#done) return;
      this.#subscriptions.push(partition.subscribe(check));
    }
    this.#timer = deadlines.wake(deadline, () => this.finish());
  }

  finish(): void {
    if (this.#done) return;
    this.#done = true;
    this.#timer?.cancel();
    for (const subscription of this.#subscriptions) subscription.cancel();
    this.#resolve();
  }
}

/**
 * Returns true if the delayed fetch must respond at once: the partition has a new leader or epoch, was closed, or no longer contains the
 * fetch offset.
 */
function mustRespond({ partition, target, allowsFollower }: WatchedPartition): boolean {
  return partition.checkEpoch(target.currentLeaderEpoch, allowsFollower) !== null ||
    target.fetchOffset < partition.logStartOffset || target.fetchOffset > partition.logEndOffset;
}
