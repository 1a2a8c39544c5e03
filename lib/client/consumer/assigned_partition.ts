/**
 * State of one assigned partition: read position, buffered records and the offset to commit.
 *
 * Tracks three offsets, in ascending order:
 * - `committable`: the offset to commit. The application has finished processing all earlier records.
 * - `position`: the next record to return.
 * - `fetchOffset`: the next record to fetch, after all buffered ones.
 */
import type { Position, TopicPartition } from "../types.ts";
import type { FetchedBatches, OpenedBatch } from "./fetched_batches.ts";
import { partitionKey, type Uuid } from "../../protocol/mod.ts";

/** Leader of a partition according to the latest metadata. */
export interface Route {
  /** Node id, or -1 if the partition has no leader. */
  readonly leader: number;
  readonly leaderEpoch: number;
  readonly topicId: Uuid;
}

export class AssignedPartition implements TopicPartition {
  readonly topic: string;
  readonly partition: number;
  readonly key: string;
  /** Target of a pending seek, such as `"earliest"`. Null once its offset has been looked up. */
  seekTarget: "committed" | Position | null = "committed";
  /** Number of seeks so far. Used to detect and ignore responses to requests that were sent before the latest seek. */
  seekCount = 0;
  isPaused = false;
  route: Route | null = null;
  /** Topic id at the last successful fetch, used to detect a recreated topic. Null if unknown; a seek resets it to null. */
  topicId: Uuid | null = null;
  /** The preferred read replica (KIP-392), or null to fetch from the leader. `until` is the monotonic time at which this choice expires. */
  replica: { readonly node: number; readonly until: number } | null = null;
  /** Leader epoch for which the position was last validated (KIP-320). */
  checkedEpoch = -1;
  /** Monotonic time at which fetching resumes after a failed request. */
  pausedUntil = 0;
  highWatermark: number | null = null;
  lastStableOffset: number | null = null;
  /**
   * Whether the next fetch must start a new fetch session. Set by a seek: incremental responses leave out an idle partition, so its topic
   * id and high watermark would stay unknown or old.
   */
  needsFullFetch = true;
  /** Number of the latest fetch response that had records of this partition, or 0 if none had. */
  lastResponseNumber = 0;
  #position: number | null = null;
  /** Leader epoch of the record before the position, or -1 if unknown. */
  #epoch = -1;
  /** Offset to commit: all records before it are processed. Null if the position is not known yet. */
  committable: number | null = null;
  committableEpoch = -1;
  /** The group's committed offset for this partition, as last written or read by this consumer. Null after a seek. */
  committedOffset: number | null = null;
  /** The batch whose records are currently being returned. */
  opened: OpenedBatch | null = null;
  /** Index of the next record in `opened`. */
  openedIndex = 0;
  readonly #chunks: FetchedBatches[] = [];
  #bufferedBytes = 0;

  constructor({ topic, partition }: TopicPartition) {
    this.topic = topic;
    this.partition = partition;
    this.key = partitionKey(this);
  }

  get position(): number | null {
    return this.seekTarget === null ? this.#position : null;
  }
  get epoch(): number {
    return this.#epoch;
  }
  get fetchOffset(): number | null {
    return this.#chunks.at(-1)?.nextOffset ?? this.opened?.nextOffset ?? this.position;
  }
  get bufferedBytes(): number {
    return this.#bufferedBytes;
  }
  get hasBuffered(): boolean {
    return this.#chunks.length > 0;
  }
  get needsCheck(): boolean {
    return this.seekTarget === null && this.#epoch >= 0 && this.route !== null && this.route.leaderEpoch > this.checkedEpoch;
  }

  /** Moves the position to a known offset. */
  moveTo(offset: number, leaderEpoch: number): void {
    this.seekCount++;
    this.seekTarget = null;
    this.#position = offset;
    this.topicId = null;
    this.needsFullFetch = true;
    this.#epoch = leaderEpoch;
    this.committable = offset;
    this.committableEpoch = leaderEpoch;
    this.committedOffset = null;
    // A newer leader may have a different log: validate the position again.
    this.checkedEpoch = -1;
    this.discard();
  }

  /** Moves the position back to the end of a truncated log. Earlier records that are not processed yet stay uncommitted. */
  truncateTo(offset: number, leaderEpoch: number): void {
    const { committable, committableEpoch } = this;
    this.moveTo(offset, leaderEpoch);
    if (committable === null || committable >= offset) return;
    this.committable = committable;
    this.committableEpoch = committableEpoch;
  }

  /** Starts a seek to a target such as the end of the log. The target's offset is looked up before the next fetch. */
  seek(sought: "committed" | Position): void {
    this.seekCount++;
    this.seekTarget = sought;
    this.#position = null;
    this.topicId = null;
    this.needsFullFetch = true;
    this.#epoch = -1;
    this.committable = null;
    this.committedOffset = null;
    this.discard();
  }

  /** Moves the position past records that were returned to the application. */
  advance(position: number, leaderEpoch: number): void {
    this.#position = position;
    this.#epoch = leaderEpoch;
  }

  /** Marks the records that were returned to the application as processed, so that their offsets can be committed. */
  markProcessed(): void {
    this.committable = this.#position;
    this.committableEpoch = this.#epoch;
  }

  push(batches: FetchedBatches): void {
    this.#chunks.push(batches);
    this.#bufferedBytes += batches.bytesLeft;
  }

  /** Returns whether records can be returned now. */
  get isReady(): boolean {
    return !this.isPaused && (this.opened !== null || this.#chunks.length > 0);
  }

  get first(): FetchedBatches | undefined {
    return this.#chunks[0];
  }

  /** Updates the buffer after a batch of size `bytes` was consumed. Releases the fetch response if that was its last batch. */
  batchTaken(bytes: number): void {
    this.#bufferedBytes -= bytes;
    if (this.#chunks[0]?.isEmpty) this.#chunks.shift();
  }

  /** Discards all buffered records. They are fetched again. */
  discard(): void {
    this.#bufferedBytes = 0;
    this.#chunks.length = 0;
    this.opened = null;
  }
}
