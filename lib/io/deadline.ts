/**
 * Deadlines for all I/O calls. A nested operation inherits its caller's deadline or uses an earlier one. When a deadline passes, the
 * operation keeps running, so its outcome is unknown.
 *
 * All deadlines of a node share one low-resolution timer.
 */
import { DeadlineExceeded, type Target } from "./errors.ts";
import type { Clock, Timers } from "./time.ts";
import { type Waiter, Wheel } from "./wheel.ts";

/** Time limit of an operation. `at` is a monotonic time, as returned by `clock.mono()`. */
export interface Deadline {
  /** Name of the operation for errors, logs and metrics, for example `"produce"` or `"wal.sync"`. */
  readonly op: string;
  readonly at: number;
  /** Called when an operation reaches the deadline. Returns a later time at which it is called again, or null to end the operation. */
  readonly renew?: () => number | null;
}

/** Returns a deadline for an inner operation: the earlier of `parent` and `now + budgetMs`. */
export function narrow(parent: Deadline, op: string, now: number, budgetMs: number): Deadline {
  return { op, at: Math.min(parent.at, now + budgetMs) };
}

export interface TimerHandle {
  /** Cancels the timer. Has no effect if it has fired. */
  cancel(): void;
}

export interface Deadlines {
  /** Returns a deadline `budgetMs` from now. */
  in(op: string, budgetMs: number): Deadline;
  /**
   * Returns the result of `work`, or rejects with `DeadlineExceeded` if the deadline passes first. `work` keeps running in that case.
   * @param onLate receives the result if it arrives after the deadline. Must do nothing but release resources and update counters.
   */
  guard<T>(deadline: Deadline, target: Target, work: Promise<T>, onLate?: (late: Late<T>) => void): Promise<T>;
  /**
   * Like `guard`, but for a callback-based operation.
   * @param begin starts the operation and is called at once. It must not throw, and must call `resolve` or `reject` exactly once.
   */
  call<T>(deadline: Deadline, target: Target, begin: (resolver: Resolver<T>) => void, onLate?: (late: Late<T>) => void): Promise<T>;
  /** Calls `fire` once after the deadline has passed: never early, and usually at most one tick (10 ms) late. */
  wake(deadline: Deadline, fire: () => void): TimerHandle;
  /** Returns metrics for each operation name: how many operations exceeded their deadline, and how much of their time limit they used. */
  stats(): readonly DeadlineStats[];
  /**
   * Allows a closed broker to be garbage collected. All deadlines share one timer, which keeps the broker in memory. After this call, that
   * timer is cancelled whenever no deadline is pending. Deadlines continue to work.
   */
  releaseTimerWhenIdle(): void;
}

/** Receives the outcome of a callback-based operation. */
export interface Resolver<T> {
  resolve(value: T): void;
  reject(error: unknown): void;
}

export type Late<T> = { readonly ok: T } | { readonly failed: unknown };

export interface DeadlineStats {
  readonly op: string;
  readonly exceeded: number;
  /** Cumulative histogram of each operation's duration as a share of its time limit. Buckets: ≤ 1 %, ≤ 10 %, ≤ 50 %, ≤ 100 % and all. */
  readonly usedShare: readonly [number, number, number, number, number];
  /** Sum of the values in the `usedShare` histogram. Each value is an operation's duration divided by its time limit, capped at 1. */
  readonly shareSum: number;
}

/** Upper bounds of the buckets of the `usedShare` histogram, as fractions of an operation's time limit. A final bucket is unbounded. */
export const FRACTION_BOUNDS: readonly number[] = [0.01, 0.1, 0.5, 1];

/** Maximum number of distinct operation names in the metrics. Any further names are counted under `OTHER_OPS`. */
const OPS_MAX = 256;
export const OTHER_OPS = "other";

export function createDeadlines(clock: Clock, timers: Timers): Deadlines {
  return new WheelDeadlines(clock, timers);
}

class WheelDeadlines implements Deadlines {
  readonly #clock: Clock;
  readonly #timers: Timers;
  /** Timer wheel that holds the pending deadlines. Null until first use. */
  #made: Wheel | null = null;
  readonly #usage = new Map<string, Usage>();

  constructor(clock: Clock, timers: Timers) {
    this.#clock = clock;
    this.#timers = timers;
  }

  get #wheel(): Wheel {
    return this.#made ??= new Wheel(this.#clock, this.#timers);
  }

  in(op: string, budgetMs: number): Deadline {
    return { op, at: this.#clock.mono() + budgetMs };
  }

  guard<T>(deadline: Deadline, target: Target, work: Promise<T>, onLate?: (late: Late<T>) => void): Promise<T> {
    return this.call(deadline, target, (resolver) => {
      work.then((value) => resolver.resolve(value), (error: unknown) => resolver.reject(error));
    }, onLate);
  }

  call<T>(deadline: Deadline, target: Target, begin: (resolver: Resolver<T>) => void, onLate?: (late: Late<T>) => void): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      begin(new Guarded(this.#clock, this.#wheel, this.#usageOf(deadline.op), deadline, target, resolve, reject, onLate));
    });
  }

  wake(deadline: Deadline, fire: () => void): TimerHandle {
    const waiter = this.#wheel.add(deadline.at, fire);
    return { cancel: () => this.#wheel.cancel(waiter) };
  }

  stats(): readonly DeadlineStats[] {
    return Array.from(this.#usage, ([op, usage]) => ({ op, exceeded: usage.exceeded, usedShare: usage.cumulative(), shareSum: usage.sum }));
  }

  releaseTimerWhenIdle(): void {
    this.#wheel.releaseTimerWhenIdle();
  }

  #usageOf(op: string): Usage {
    const known = this.#usage.get(op);
    if (known !== undefined) return known;
    if (this.#usage.size >= OPS_MAX && op !== OTHER_OPS) return this.#usageOf(OTHER_OPS);
    const usage = new Usage();
    this.#usage.set(op, usage);
    return usage;
  }
}

/** An operation with a deadline. The promise settles when the operation ends or the deadline passes, whichever is first. */
class Guarded<T> implements Resolver<T> {
  readonly #clock: Clock;
  readonly #wheel: Wheel;
  readonly #usage: Usage;
  readonly #startedAt: number;
  readonly #budgetMs: number;
  #waiter: Waiter;
  readonly #resolve: (value: T) => void;
  readonly #reject: (error: unknown) => void;
  readonly #onLate: ((late: Late<T>) => void) | undefined;
  #isLate = false;

  constructor(
    clock: Clock,
    wheel: Wheel,
    usage: Usage,
    { op, at, renew }: Deadline,
    target: Target,
    resolve: (value: T) => void,
    reject: (error: unknown) => void,
    onLate: ((late: Late<T>) => void) | undefined,
  ) {
    this.#clock = clock;
    this.#wheel = wheel;
    this.#usage = usage;
    this.#startedAt = clock.mono();
    this.#budgetMs = at - this.#startedAt;
    this.#resolve = resolve;
    this.#reject = reject;
    this.#onLate = onLate;
    const expire = (): void => {
      const later = renew?.() ?? null;
      if (later !== null) return void (this.#waiter = wheel.add(later, expire));
      this.#isLate = true;
      usage.exceeded++;
      usage.count(Infinity);
      reject(new DeadlineExceeded(op, target, Math.max(0, this.#budgetMs)));
    };
    this.#waiter = wheel.add(at, expire);
  }

  resolve(value: T): void {
    if (this.#isLate) return this.#onLate?.({ ok: value });
    this.#finish();
    this.#resolve(value);
  }

  reject(error: unknown): void {
    if (this.#isLate) return this.#onLate?.({ failed: error });
    this.#finish();
    this.#reject(error);
  }

  #finish(): void {
    this.#wheel.cancel(this.#waiter);
    this.#usage.count((this.#clock.mono() - this.#startedAt) / this.#budgetMs);
  }
}

/** Metrics of all operations with the same name. */
class Usage {
  exceeded = 0;
  sum = 0;
  #upTo1 = 0;
  #upTo10 = 0;
  #upTo50 = 0;
  #upTo100 = 0;
  #more = 0;

  count(share: number): void {
    this.sum += share <= 1 ? share : 1;
    if (share <= 0.01) this.#upTo1++;
    else if (share <= 0.1) this.#upTo10++;
    else if (share <= 0.5) this.#upTo50++;
    else if (share <= 1) this.#upTo100++;
    else this.#more++;
  }

  cumulative(): DeadlineStats["usedShare"] {
    const to10 = this.#upTo1 + this.#upTo10;
    const to50 = to10 + this.#upTo50;
    const to100 = to50 + this.#upTo100;
    return [this.#upTo1, to10, to50, to100, to100 + this.#more];
  }
}
