/** The faults that a test has added, with their counts. The nodes of a cluster in one process share one set. */
import type { Deadlines } from "../../io/mod.ts";
import type { FaultHit, FaultOptions } from "./types.ts";

const FAULTS_MAX = 1_000;
/** Number of affected requests that a fault remembers. Later ones are only counted. */
const HITS_MAX = 100;
/** Number of kinds of other requests that a fault remembers. Further kinds are left out. */
const OTHERS_MAX = 20;

/** The node in another process that counts the requests of a fault. */
export interface FaultOwner {
  readonly node: number;
  /** Takes one of the fault's `count`. Resolves to false if none is left, or if the node does not respond. */
  claim(): Promise<boolean>;
  report(hit: FaultHit): void;
}

export class RequestFault {
  readonly hits: FaultHit[] = [];
  /** Number of requests that the fault has not affected, by description. */
  readonly others = new Map<string, number>();
  hitCount = 0;
  isRemoved = false;
  /** Number of further requests that the fault may affect. */
  remaining: number;
  readonly #listeners = new Set<() => void>();

  /** @param owner null if this process counts the requests. */
  constructor(readonly id: string, readonly options: FaultOptions, readonly owner: FaultOwner | null = null) {
    this.remaining = options.count === "always" ? Infinity : options.count ?? 1;
  }

  /** Returns whether the fault may affect one more request, and counts that request. */
  claim(): boolean | Promise<boolean> {
    if (this.remaining === 0) return false;
    if (this.owner !== null) return this.owner.claim();
    this.remaining--;
    return true;
  }

  report(hit: FaultHit): void {
    if (this.owner !== null) return this.owner.report(hit);
    if (this.hitCount++ < HITS_MAX) this.hits.push(hit);
    this.#notify();
  }

  countOther(description: string): void {
    const count = this.others.get(description);
    if (count !== undefined || this.others.size < OTHERS_MAX) this.others.set(description, (count ?? 0) + 1);
  }

  /** Calls `listener` after each hit, and when the fault is removed. */
  onChange(listener: () => void): { cancel(): void } {
    this.#listeners.add(listener);
    return { cancel: () => void this.#listeners.delete(listener) };
  }

  /** Waits until the fault has affected `count` requests, the fault is removed, or the time is over. */
  async whenHit(count: number, deadlines: Deadlines, timeoutMs: number): Promise<void> {
    const isOver = () => this.hitCount >= count || this.isRemoved;
    if (isOver()) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = deadlines.wake(deadlines.in("fault.wait", timeoutMs), () => resolve());
    const changes = this.onChange(() => isOver() && resolve());
    await promise;
    timer.cancel();
    changes.cancel();
  }

  end(): void {
    this.isRemoved = true;
    this.remaining = 0;
    this.#notify();
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) listener();
  }
}

export class FaultSet {
  /** Faults by id, oldest first. */
  readonly all = new Map<string, RequestFault>();

  /** Adds a fault. At the limit, removes the oldest one that is used up, and returns false if there is none. */
  add(fault: RequestFault): boolean {
    if (this.all.size >= FAULTS_MAX) {
      const spent = [...this.all.values()].find(({ remaining }) => remaining === 0);
      if (spent === undefined) return false;
      this.remove(spent.id);
    }
    this.all.set(fault.id, fault);
    return true;
  }

  remove(id: string): void {
    const fault = this.all.get(id);
    this.all.delete(id);
    fault?.end();
  }

  clear(): void {
    for (const id of [...this.all.keys()]) this.remove(id);
  }
}

export const TOO_MANY_FAULTS = `Cannot add the fault: there are already ${FAULTS_MAX} faults. Remove those of earlier tests`;

/** Returns the number of requests that a wait expects by default. */
export const expectedHits = ({ count = 1 }: FaultOptions): number => count === "always" ? 1 : count;

/** Returns the message for a wait that has timed out. @param others the entries of `RequestFault.others`. */
export function missedText(fault: RequestFault, count: number, waitedMs: number, others: readonly (readonly [string, number])[]): string {
  const instead = others.length === 0
    ? "No other request has arrived"
    : `Other requests: ${others.map(([description, times]) => `${times} × ${description}`).join("; ")}`;
  return `The fault ${JSON.stringify(fault.options)} has affected ${fault.hitCount} of ${count} requests within ${waitedMs} ms. ${instead}`;
}
