/** Returns buffered records in order: one batch at a time, alternating between the partitions. Updates the read positions. */
import type { Io } from "../../io/mod.ts";
import { KafkaError } from "../errors.ts";
import type { IncomingRecord } from "../types.ts";
import type { AssignedPartition } from "./assigned_partition.ts";
import type { OpenedBatch } from "./fetched_batches.ts";
import type { ConsumerSettings } from "./settings.ts";

export interface RecordQueueContext {
  readonly io: Io;
  readonly settings: ConsumerSettings;
  assigned(): ReadonlyMap<string, AssignedPartition>;
  /** Called when a batch was removed from a partition's buffer. */
  batchTaken(partition: AssignedPartition, bytes: number): void;
}

export class RecordQueue {
  readonly #context: RecordQueueContext;
  #current: AssignedPartition | null = null;
  /** Partition of the last record that `pop` returned. Null once that record is marked as processed. */
  #lastPartition: AssignedPartition | null = null;
  readonly #unprocessed = new Set<AssignedPartition>();
  /** Whether `takeAll` is running. It has then moved positions past records that the application has not received yet. */
  #isTaking = false;

  constructor(context: RecordQueueContext) {
    this.#context = context;
  }

  get hasRecords(): boolean {
    for (const partition of this.#context.assigned().values()) if (partition.isReady) return true;
    return false;
  }

  /** Marks all records returned so far as processed, so that their offsets can be committed. */
  markProcessed(): void {
    this.#lastPartition?.markProcessed();
    this.#lastPartition = null;
    if (this.#unprocessed.size === 0 || this.#isTaking) return;
    for (const partition of this.#unprocessed) partition.markProcessed();
    this.#unprocessed.clear();
  }

  /** Returns the next record of the current batch. Returns null if `fill` must first open another batch. */
  pop(): IncomingRecord | null {
    const partition = this.#current;
    const opened = partition?.opened;
    if (!partition || !opened || partition.isPaused) return null;
    const record = opened.records[partition.openedIndex++]!;
    if (partition.openedIndex < opened.records.length) partition.advance(record.offset + 1, record.leaderEpoch);
    else {
      partition.opened = null;
      partition.advance(opened.nextOffset, opened.leaderEpoch);
    }
    this.#lastPartition = partition;
    return record;
  }

  /** Removes and returns the buffered records, up to about `bufferBytes` in total. Skips paused partitions. @throws {KafkaError} */
  async takeAll(): Promise<readonly IncomingRecord[]> {
    const records: IncomingRecord[] = [];
    let bytes = 0;
    this.#isTaking = true;
    try {
      while (bytes < this.#context.settings.bufferBytes && (this.#current?.opened || await this.fill())) {
        const partition = this.#current!;
        if (partition.isPaused || partition.opened === null) {
          this.#current = null;
          continue;
        }
        const opened = partition.opened;
        bytes += opened.bytes;
        for (let i = partition.openedIndex; i < opened.records.length; i++) records.push(opened.records[i]!);
        partition.opened = null;
        partition.advance(opened.nextOffset, opened.leaderEpoch);
        this.#unprocessed.add(partition);
      }
    } catch (error) {
      // Return the records before the corrupt batch. The next read throws the error.
      if (records.length === 0) throw error;
    } finally {
      this.#isTaking = false;
    }
    return records;
  }

  /**
   * Prepares the next batch for `pop`, choosing partitions round-robin. Returns false if no records are available.
   * @throws {KafkaError} `CORRUPT_MESSAGE` if a batch is corrupt. The partition's buffered records are then discarded and fetched again.
   */
  async fill(): Promise<boolean> {
    for (const partition of this.#partitionsRoundRobin()) {
      while (partition.isReady) {
        if (partition.opened === null) {
          const step = this.#openNext(partition);
          const opened = step instanceof Promise ? await step : step;
          if (opened === null) break;
        }
        if (partition.opened === null) continue;
        this.#current = partition;
        return true;
      }
    }
    this.#current = null;
    return false;
  }

  /**
   * Decodes the next buffered batch of a partition. Returns null if there is none, or if the application called `seek` in the meantime.
   * The read position skips over a batch that has no records for the application, such as a control batch.
   */
  #openNext(partition: AssignedPartition): OpenedBatch | null | Promise<OpenedBatch | null> {
    const { io, settings } = this.#context;
    const { seekCount, first } = partition;
    if (first === undefined) return null;
    try {
      const opened = first.open(io, io.deadlines.in("decompress records", settings.client.requestTimeoutMs));
      if (!(opened instanceof Promise)) return this.#onOpened(partition, opened);
      return opened.then(
        (batch) => partition.seekCount === seekCount && partition.first === first ? this.#onOpened(partition, batch) : null,
        (error) => {
          if (partition.seekCount !== seekCount || partition.first !== first) return null;
          return this.#onError(partition, error);
        },
      );
    } catch (error) {
      return this.#onError(partition, error);
    }
  }

  #onOpened(partition: AssignedPartition, opened: OpenedBatch | null): OpenedBatch | null {
    if (opened === null) {
      partition.batchTaken(0);
      return null;
    }
    if (opened.records.length > 0) {
      partition.opened = opened;
      partition.openedIndex = 0;
    } else {
      partition.advance(opened.nextOffset, opened.leaderEpoch);
      // The batch has no records. The offset after it can be committed at once if all earlier records are processed.
      if (partition !== this.#lastPartition && !this.#unprocessed.has(partition)) partition.markProcessed();
    }
    partition.batchTaken(opened.bytes);
    this.#context.batchTaken(partition, opened.bytes);
    return opened;
  }

  #onError(partition: AssignedPartition, error: unknown): never {
    const { io, settings } = this.#context;
    partition.discard();
    if (error instanceof KafkaError) partition.pausedUntil = io.clock.mono() + settings.client.retryBackoffMs;
    this.#context.batchTaken(partition, 0);
    throw error;
  }

  /** Returns all assigned partitions in round-robin order, starting after the most recently read one. */
  #partitionsRoundRobin(): readonly AssignedPartition[] {
    const all = [...this.#context.assigned().values()];
    const at = this.#current === null ? -1 : all.indexOf(this.#current);
    return [...all.slice(at + 1), ...all.slice(0, at + 1)];
  }
}
