/**
 * Records that cannot be added to a batch yet, because the buffer is full or the topic's metadata is missing. Keeps the order of the
 * records, and fails each one at its deadline.
 */
import type { Deadlines, TimerHandle } from "../../io/mod.ts";
import type { Int64 } from "../../protocol/mod.ts";
import { KafkaError } from "../errors.ts";
import type { OutgoingRecord } from "../types.ts";
import type { RecordParts } from "../input/records.ts";
import type { Delivery } from "./batch.ts";

/** Maximum number of records per queue. More are rejected. */
export const PENDING_RECORDS_MAX = 1_000_000;

export interface PendingRecord {
  readonly record: OutgoingRecord;
  readonly timestamp: Int64;
  readonly parts: RecordParts;
  readonly delivery: Delivery;
  readonly appendId: number;
  /** Monotonic time at which the record fails. */
  readonly deadlineAt: number;
}

export class PendingRecords {
  readonly #deadlines: Deadlines;
  readonly #why: string;
  readonly #onFailed: (record: PendingRecord) => void;
  #list: PendingRecord[] = [];
  #head = 0;
  #timer: TimerHandle | null = null;
  /** Pending `whenDrained()` calls, oldest first. Each resolves when the total number of removed records exceeds its `position`. */
  #drainCallers: { readonly position: number; readonly resolve: () => void }[] = [];
  #removedCount = 0;

  /**
   * @param why reason in the timeout error "Cannot send a record in time: <why>".
   * @param onFailed called for each record that failed or timed out.
   */
  constructor(deadlines: Deadlines, why: string, onFailed: (record: PendingRecord) => void = () => {}) {
    this.#deadlines = deadlines;
    this.#why = why;
    this.#onFailed = onFailed;
  }

  get length(): number {
    return this.#list.length - this.#head;
  }

  push(record: PendingRecord): void {
    if (this.length >= PENDING_RECORDS_MAX) {
      const why = `Cannot accept a record: ${PENDING_RECORDS_MAX} are already waiting, await the results of earlier ones`;
      record.delivery.onFailed(record.appendId, new KafkaError("THROTTLING_QUOTA_EXCEEDED", why, { retriable: false }));
      return this.#onFailed(record);
    }
    this.#list.push(record);
    if (this.#timer === null) this.#startTimer();
  }

  shift(): PendingRecord | null {
    if (this.length === 0) return null;
    const record = this.#list[this.#head]!;
    this.#head++;
    this.#removedCount++;
    if (this.#head === this.#list.length) {
      this.#list = [];
      this.#head = 0;
    }
    while (this.#drainCallers.length > 0 && this.#drainCallers[0]!.position < this.#removedCount) this.#drainCallers.shift()!.resolve();
    return record;
  }

  failAll(error: KafkaError): void {
    for (let record = this.shift(); record !== null; record = this.shift()) {
      record.delivery.onFailed(record.appendId, error);
      this.#onFailed(record);
    }
  }

  /** Resolves when all records that are queued now have been removed. */
  whenDrained(): Promise<void> {
    if (this.length === 0) return Promise.resolve();
    return new Promise((resolve) => this.#drainCallers.push({ position: this.#removedCount + this.length - 1, resolve }));
  }

  /** Starts the timer for the first record, which has the earliest deadline. */
  #startTimer(): void {
    const first = this.#list[this.#head];
    if (first === undefined) return;
    this.#timer = this.#deadlines.wake({ op: "send", at: first.deadlineAt }, () => {
      this.#timer = null;
      while (this.length > 0 && this.#list[this.#head]!.deadlineAt <= first.deadlineAt) {
        const timedOut = this.shift()!;
        timedOut.delivery.onFailed(timedOut.appendId, new KafkaError("REQUEST_TIMED_OUT", `Cannot send a record in time: ${this.#why}`));
        this.#onFailed(timedOut);
      }
      this.#startTimer();
    });
  }
}
