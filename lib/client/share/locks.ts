/** The locks that a share session holds in one partition, and the acknowledgements that wait for the session's next request. */
import { ACKNOWLEDGE_TYPES } from "../../protocol/mod.ts";
import { KafkaError } from "../errors.ts";
import type { TopicPartition } from "../types.ts";
import type { OffsetRange } from "./acquired.ts";
import type { Acknowledgement, ShareRecord } from "./types.ts";

export interface SharePartition extends TopicPartition {
  readonly topicId: string;
}

/** One delivery of a record. */
export class Lock {
  readonly record: ShareRecord;
  readonly owner: PartitionLocks;
  /** Monotonic time of the delivery or of the last confirmed renewal. */
  lockedAt: number;
  /** Monotonic time of the delivery or of the last attempt to renew. */
  renewedAt: number;
  /** The final acknowledgement, from the moment that it is queued. */
  outcome: Acknowledgement | null = null;
  lost: KafkaError | null = null;
  onLost: ((error: KafkaError) => void) | null = null;

  constructor(record: ShareRecord, owner: PartitionLocks, nowMs: number) {
    this.record = record;
    this.owner = owner;
    this.lockedAt = this.renewedAt = nowMs;
  }
}

/** Acknowledgements of one partition that are sent together. The broker confirms or refuses them as a whole. */
export class Acknowledgements {
  readonly ranges: OffsetRange[] = [];
  isSettled = false;
  #confirmed: Promise<void> | null = null;
  #onSettled: ((error: KafkaError | null) => void) | null = null;

  /** Waits for the broker's answer. No caller waits for gaps and surplus records: after a failure, the broker delivers them again. */
  confirmed(): Promise<void> {
    return this.#confirmed ??= new Promise((resolve, reject) => {
      this.#onSettled = (error) => error === null ? resolve() : reject(error);
    });
  }

  settle(error: KafkaError | null): void {
    this.isSettled = true;
    this.#onSettled?.(error);
  }

  /** Returns the ranges for a request: sorted, and merged where possible. */
  batches() {
    const batches: { firstOffset: number; lastOffset: number; acknowledgeTypes: [number] }[] = [];
    for (const { first, last, type } of this.ranges.sort((a, b) => a.first - b.first)) {
      const [previous, code] = [batches.at(-1), ACKNOWLEDGE_TYPES.indexOf(type)];
      if (previous?.acknowledgeTypes[0] === code && first <= previous.lastOffset + 1) previous.lastOffset = last;
      else batches.push({ firstOffset: first, lastOffset: last, acknowledgeTypes: [code] });
    }
    return batches;
  }
}

export type Queue = "outcomes" | "renewals";

export class PartitionLocks {
  readonly of: SharePartition;
  /** The locks without a final acknowledgement, by offset. */
  readonly held = new Map<number, Lock>();
  /** Renewals have their own requests. A group can forbid them, and the refusal would fail the other acknowledgements too. */
  readonly queued: Record<Queue, Acknowledgements | null> = { outcomes: null, renewals: null };
  readonly #onQueued: () => void;

  constructor(of: SharePartition, onQueued: () => void) {
    this.of = of;
    this.#onQueued = onQueued;
  }

  add(record: ShareRecord, nowMs: number): Lock {
    const old = this.held.get(record.offset);
    if (old !== undefined) this.lose(old, "the broker has delivered the record again");
    const lock = new Lock(record, this, nowMs);
    this.held.set(record.offset, lock);
    return lock;
  }

  /** Queues an acknowledgement. Resolves when the broker has confirmed it. */
  acknowledge(lock: Lock, type: Acknowledgement): Promise<void> {
    const { offset } = lock.record;
    if (lock.lost !== null) return Promise.reject(lock.lost);
    if (lock.outcome !== null) {
      const why = `Cannot ${type} offset ${offset} of ${this.name}: it is already acknowledged with "${lock.outcome}"`;
      return Promise.reject(new KafkaError("INVALID_REQUEST", why));
    }
    return this.queueLock(lock, type).confirmed();
  }

  /** Queues the acknowledgement of a lock that is still held. */
  queueLock(lock: Lock, type: Acknowledgement): Acknowledgements {
    const { offset } = lock.record;
    if (type !== "renew") {
      lock.outcome = type;
      this.held.delete(offset);
    }
    return this.queue({ first: offset, last: offset, type });
  }

  queue(range: OffsetRange): Acknowledgements {
    const queued = this.queued[range.type === "renew" ? "renewals" : "outcomes"] ??= new Acknowledgements();
    queued.ranges.push(range);
    this.#onQueued();
    return queued;
  }

  lose(lock: Lock, why: string, cause?: KafkaError): void {
    this.held.delete(lock.record.offset);
    lock.lost = this.#lockLost(`the lock of offset ${lock.record.offset}`, why, cause);
    lock.onLost?.(lock.lost);
  }

  /** Ends all locks, and fails the acknowledgements that were not sent. */
  loseAll(cause: KafkaError): void {
    for (const lock of this.held.values()) this.lose(lock, cause.message, cause);
    for (const queue of ["outcomes", "renewals"] as const) {
      this.queued[queue]?.settle(this.#lockLost("the locks", cause.message, cause));
      this.queued[queue] = null;
    }
  }

  get name(): string {
    return `"${this.of.topic}-${this.of.partition}"`;
  }

  #lockLost(what: string, why: string, cause?: KafkaError): KafkaError {
    return new KafkaError("INVALID_RECORD_STATE", `Lost ${what} in ${this.name}, so the group may deliver again: ${why}`, { cause });
  }
}
