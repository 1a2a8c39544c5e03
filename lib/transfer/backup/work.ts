/** Runs the steps of a backup task side by side, and counts their progress. */
import type { Outcome } from "../../client/mod.ts";
import type { BackupProgress, BackupTask } from "./types.ts";

/** Number of partitions, files or groups that a task handles at the same time. */
const CONCURRENCY = 8;
/** Maximum number of topics, groups, users or ACLs in one request. */
export const REQUEST_ITEMS_MAX = 200;
const NAMES_LISTED_MAX = 10;

export class Work {
  readonly #task: Pick<BackupTask, "signal" | "onProgress">;
  #progress: BackupProgress = { phase: "preparing", done: 0, total: 0, recordCount: 0, bytes: 0 };
  /** The first error of a step. It also ends the other steps. */
  #failure: { readonly error: unknown } | null = null;

  constructor(task: Pick<BackupTask, "signal" | "onProgress">) {
    this.#task = task;
  }

  begin(phase: BackupProgress["phase"], total = 0): void {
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
    for (let at = 0; at < items.length; at += REQUEST_ITEMS_MAX) {
      this.advance(0, 0, 0);
      for (const outcome of await send(items.slice(at, at + REQUEST_ITEMS_MAX))) values.push(valueOf(outcome));
    }
    return values;
  }
}

/** @throws {KafkaError} */
export function valueOf<T>(outcome: Outcome<T>): T {
  if (!outcome.ok) throw outcome.error;
  return outcome.value;
}

/** Returns a note that ends with the names, or no note if there are none. */
export function noteAbout(text: string, names: readonly string[]): readonly string[] {
  const more = names.length > NAMES_LISTED_MAX ? ` and ${names.length - NAMES_LISTED_MAX} more` : "";
  return names.length === 0 ? [] : [`${text}: ${names.slice(0, NAMES_LISTED_MAX).join(", ")}${more}`];
}
