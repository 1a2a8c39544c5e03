/**
 * Decides how long open batches wait for more records. If `lingerMs` is set, each batch waits that long. Otherwise a batch waits only while
 * it is small and its broker has unanswered requests, as in Nagle's algorithm (RFC 896). Uses one timer for all batches.
 */
import type { Io } from "../../io/mod.ts";
import type { Batch } from "./batch.ts";
import type { PartitionQueue } from "./partition_queue.ts";
import type { Topic } from "./topic.ts";

/** If `lingerMs` is not set, a batch larger than this is sent without waiting for more records. Larger batches barely add throughput. */
const SMALL_BYTES_MAX = 16 * 1024;
/** Maximum time that a small batch waits for more records while its broker is busy. Applies only if `lingerMs` is not set. */
const BUSY_BROKER_MS_MAX = 5;

interface Entry {
  readonly topic: Topic;
  readonly queue: PartitionQueue;
  readonly batch: Batch;
  readonly dueAt: number;
}

export interface LingerCallbacks {
  /** Called for each queue whose open batch has waited long enough. */
  onDue(topic: Topic, queue: PartitionQueue): void;
  /** Returns whether the node has no unanswered requests. */
  isIdle(node: number): boolean;
}

export class LingerQueue {
  readonly #io: Io;
  readonly #lingerMs: number | null;
  readonly #callbacks: LingerCallbacks;
  /** Sorted by `dueAt`. */
  #entries: Entry[] = [];
  #hasTimer = false;
  #isCheckPlanned = false;

  constructor(io: Io, lingerMs: number | null, callbacks: LingerCallbacks) {
    this.#io = io;
    this.#lingerMs = lingerMs;
    this.#callbacks = callbacks;
  }

  /** Starts a batch's linger time. Even with `lingerMs` 0, the batch accepts records until the end of the current event-loop turn. */
  add(topic: Topic, queue: PartitionQueue, batch: Batch): void {
    this.#entries.push({ topic, queue, batch, dueAt: this.#io.clock.mono() + (this.#lingerMs ?? BUSY_BROKER_MS_MAX) });
    if (this.#lingerMs === null) this.check();
    else this.#startTimer();
  }

  /**
   * Marks batches as ready to send if they are large or their broker is idle. The work is deferred to the next event-loop turn, so that
   * more records can be added first. Does nothing if `lingerMs` is set.
   */
  check(): void {
    if (this.#lingerMs !== null || this.#isCheckPlanned || this.#entries.length === 0) return;
    this.#isCheckPlanned = true;
    this.#io.timers.soon(() => {
      this.#isCheckPlanned = false;
      this.#takeDue(({ topic, queue, batch }) =>
        batch.byteLength > SMALL_BYTES_MAX || this.#callbacks.isIdle(topic.leaderOf(queue.partition))
      );
      this.#startTimer();
    });
  }

  #startTimer(): void {
    if (this.#hasTimer || this.#entries.length === 0) return;
    this.#hasTimer = true;
    if (this.#lingerMs === 0) Promise.resolve().then(() => this.#onTimer(Infinity));
    else this.#io.timers.after(Math.max(0, this.#entries[0]!.dueAt - this.#io.clock.mono()), () => this.#onTimer(this.#io.clock.mono()));
  }

  #onTimer(now: number): void {
    this.#hasTimer = false;
    this.#takeDue(({ dueAt }) => dueAt <= now);
    this.#startTimer();
  }

  /** Calls `onDue` for each waiting batch that matches `isDue`, and removes it from the queue. Also removes batches that are closed. */
  #takeDue(isDue: (entry: Entry) => boolean): void {
    const entries = this.#entries;
    this.#entries = [];
    for (const entry of entries) {
      if (entry.queue.open !== entry.batch) continue;
      if (isDue(entry)) this.#callbacks.onDue(entry.topic, entry.queue);
      else this.#entries.push(entry);
    }
  }
}
