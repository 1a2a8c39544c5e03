/** Runs the steps of a transfer side by side, and counts their progress. */
import type { Outcome } from "../../client/mod.ts";
import { valueOf } from "./types.ts";

/** Number of partitions, files or groups that a task handles at the same time. */
const CONCURRENCY = 8;
/** Maximum number of topics, groups, users or ACLs in one request. */
export const REQUEST_ITEMS_MAX = 200;

export interface TransferProgress {
  readonly phase: "preparing" | "waiting for transactions" | "verifying" | "copying" | "finishing";
  /** The work of this phase, in offsets while a backup copies and otherwise in bytes. `total` is 0 if it is unknown. */
  readonly done: number;
  readonly total: number;
  /** Records and bytes that this phase has read so far. */
  readonly recordCount: number;
  readonly bytes: number;
}

export interface Task {
  /** Stops the task, which then throws the signal's reason. */
  readonly signal: AbortSignal;
  onProgress(progress: TransferProgress): void;
}

export class Work {
  readonly #task: Task;
  #progress: TransferProgress = { phase: "preparing", done: 0, total: 0, recordCount: 0, bytes: 0 };
  /** The first error of a step. It also ends the other steps. */
  #failure: { readonly error: unknown } | null = null;

  constructor(task: Task) {
    this.#task = task;
  }

  begin(phase: TransferProgress["phase"], total = 0): void {
    this.#progress = { phase, done: 0, total, recordCount: 0, bytes: 0 };
    this.advance(0, 0, 0);
  }

  /** Reports progress. Throws if the task must stop. */
  advance(done: number, recordCount: number, bytes: number): void {
    if (this.#failure !== null) throw this.#failure.error;
    this.#task.signal.throwIfAborted();
    const old = this.#progress;
    this.#progress = {
      ...old,
      done: Math.min(old.total, old.done + done),
      recordCount: old.recordCount + recordCount,
      bytes: old.bytes + bytes,
    };
    this.#task.onProgress(this.#progress);
  }

  /** Calls `step` for each item. After an error, waits for the running steps, so that none of them outlives the task. */
  async map<Item, Result>(items: readonly Item[], step: (item: Item) => Promise<Result>): Promise<Result[]> {
    const results: Result[] = [];
    const queue = items.entries();
    const runSteps = async (): Promise<void> => {
      for (const [at, item] of queue) {
        this.advance(0, 0, 0);
        results[at] = await step(item);
      }
    };
    await Promise.all(Array.from({ length: CONCURRENCY }, () => runSteps().catch((error: unknown) => this.#failure ??= { error })));
    this.advance(0, 0, 0);
    return results;
  }

  /** Sends the items in requests of limited size, one after the other. Returns their values, and throws the first error. */
  async inRequests<Item, Value>(items: readonly Item[], send: (part: readonly Item[]) => Promise<Iterable<Outcome<Value>>>) {
    const values: Value[] = [];
    for (const part of slicesOf(items, REQUEST_ITEMS_MAX)) {
      this.advance(0, 0, 0);
      for (const outcome of await send(part)) values.push(valueOf(outcome));
    }
    return values;
  }
}

export const slicesOf = <Item>(items: readonly Item[], size: number): Item[][] =>
  Array.from({ length: Math.ceil(items.length / size) }, (_, at) => items.slice(at * size, (at + 1) * size));
