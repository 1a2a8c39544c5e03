/**
 * The core of the simulation: virtual time, the event queue, random numbers and the result of the run. To keep runs deterministic, events
 * run one at a time, and the microtask queue is drained after each event.
 */
import { drainMicrotasks } from "../io/real/microtasks.ts";
import type { RunResult } from "./plan.ts";
import { Draws } from "./random.ts";
import { Trace } from "./trace.ts";

/**
 * How a process ends:
 * - `process`: it exits or is killed. The disk keeps all writes, and the operating system resets the connections.
 * - `power`: the machine loses power. Writes that were not synced are lost or only partly on disk, and the peers of its connections are not
 * notified.
 */
export type EndKind = "process" | "power";

/**
 * The process that an event belongs to. Events of a dead process are dropped. Events of a paused process (SIGSTOP) wait until the process
 * continues.
 */
export interface Owner {
  readonly id: number;
  readonly alive: boolean;
  readonly paused: boolean;
  /** Holds back an event that became due while the process is paused. The event runs after the process resumes. */
  defer(event: ScheduledEvent): void;
}

export class ScheduledEvent {
  /** Due time in virtual milliseconds. */
  readonly at: number;
  /** Sequence number. Events with the same due time run in this order. */
  readonly sequence: number;
  /** Name of the event in the trace. */
  readonly kind: string;
  readonly owner: Owner | null;
  readonly fire: (argument: unknown) => void;
  /** Passed to `fire`. */
  readonly argument: unknown;
  cancelled = false;

  constructor(at: number, sequence: number, kind: string, owner: Owner | null, fire: (argument: unknown) => void, argument: unknown) {
    this.at = at;
    this.sequence = sequence;
    this.kind = kind;
    this.owner = owner;
    this.fire = fire;
    this.argument = argument;
  }
}

/** A broken invariant. Ends the run. */
export class Violation extends Error {
  override readonly name = "Violation";
}

/** Maximum number of events in a run. A run with more is reported as an endless loop. */
const EVENTS_MAX = 20_000_000;
/** Minimum delay of an event. It ensures that virtual time advances even if events keep scheduling each other with zero delay. */
export const INSTANT_MS = 0.001;

export class World {
  readonly seed: number;
  readonly trace = new Trace();
  /**
   * Number of times that the run has reached each coverage point. A coverage point is a call to `io.coveragePoint(name)` in the code under
   * test.
   */
  readonly coverage = new Map<string, number>();
  readonly #heap: Heap = new Heap();
  readonly #draws = new Map<string, Draws>();
  #now = 0;
  #events = 0;
  #scheduled = 0;
  #violation: Violation | null = null;

  constructor(seed: number) {
    this.seed = seed;
  }

  /** Virtual milliseconds since the start of the run. */
  get now(): number {
    return this.#now;
  }
  /** Number of events that have run so far. */
  get events(): number {
    return this.#events;
  }
  get violation(): Violation | null {
    return this.#violation;
  }

  /** Returns the source of random numbers with this name. Calls with the same name return the same object. */
  draws(stream: string): Draws {
    let draws = this.#draws.get(stream);
    if (draws === undefined) this.#draws.set(stream, draws = new Draws(this.seed, stream));
    return draws;
  }

  /** Calls `fire` after `delayMs` of virtual time, unless the process `owner` has ended by then. */
  after(delayMs: number, kind: string, owner: Owner | null, fire: () => void): ScheduledEvent {
    return this.#schedule(delayMs, kind, owner, fire, null);
  }

  /** Like `after`, but passes an argument to `fire`. For frequent events, this saves creating a closure for each of them. */
  afterWith<T>(delayMs: number, kind: string, owner: Owner | null, fire: (argument: T) => void, argument: T): ScheduledEvent {
    return this.#schedule(delayMs, kind, owner, fire as (argument: unknown) => void, argument);
  }

  /** Reschedules an event that was held back while its process was paused. */
  reschedule({ kind, owner, fire, argument }: ScheduledEvent): void {
    this.#schedule(INSTANT_MS, kind, owner, fire, argument);
  }

  /** Calls `fire` when the paused process `owner` continues. */
  deliverOnResume(kind: string, owner: Owner, fire: () => void): void {
    owner.defer(new ScheduledEvent(this.#now, this.#scheduled++, kind, owner, fire, null));
  }

  #schedule(delayMs: number, kind: string, owner: Owner | null, fire: (argument: unknown) => void, argument: unknown): ScheduledEvent {
    const at = this.#now + (delayMs > INSTANT_MS ? delayMs : INSTANT_MS);
    const event = new ScheduledEvent(at, this.#scheduled++, kind, owner, fire, argument);
    this.#heap.push(event);
    return event;
  }

  /** Returns the result of the run. @param counts number of completed operations by kind. */
  result(counts: RunResult["counts"]): RunResult {
    return {
      violation: this.#violation?.message ?? null,
      hash: this.trace.hash,
      events: this.#events,
      virtualMs: this.#now,
      coverage: this.coverage,
      counts,
      lines: this.trace.lines,
    };
  }

  /** Returns the kinds of all scheduled events of a process. After a clean shutdown there must be none. */
  pendingEventsOf(owner: Owner): readonly string[] {
    return this.#heap.all.filter((event) => event.owner === owner && !event.cancelled).map(({ kind }) => kind);
  }

  coveragePoint(name: string): void {
    this.coverage.set(name, (this.coverage.get(name) ?? 0) + 1);
  }

  /** Reports a violation and ends the run after the current event. Only the first violation counts. */
  fail(why: string | Violation): void {
    this.#violation ??= typeof why === "string" ? new Violation(why) : why;
  }

  /** Runs events until virtual time `until`, until `done` returns true, or until a violation. Later events stay scheduled. */
  run(until: number, done: () => boolean = never): void {
    drainMicrotasks();
    while (this.#violation === null && !done()) {
      const event = this.#heap.peek();
      if (event === undefined || event.at > until) {
        this.#now = Math.max(this.#now, until);
        return;
      }
      this.#heap.pop();
      if (!event.cancelled) this.#runEvent(event);
    }
  }

  #runEvent(event: ScheduledEvent): void {
    const { owner } = event;
    if (owner !== null && !owner.alive) return;
    this.#now = Math.max(this.#now, event.at);
    if (owner !== null && owner.paused) return owner.defer(event);
    this.trace.add(event.kind, this.#now, owner?.id ?? 0);
    if (++this.#events > EVENTS_MAX) return this.fail(`More than ${EVENTS_MAX} events: the run does not end`);
    try {
      event.fire(event.argument);
      drainMicrotasks();
    } catch (error) {
      this.fail(error instanceof Violation ? error : new Violation(`Uncaught error: ${stackOf(error)}`, { cause: error }));
    }
  }
}

const never = () => false;
export const stackOf = (error: unknown): string => error instanceof Error ? error.stack ?? error.message : String(error);

/**
 * A binary heap, ordered by due time and sequence number. A separate array holds the due times, because reading them from the events is
 * slower.
 */
class Heap {
  readonly #events: ScheduledEvent[] = [];
  #times = new Float64Array(HEAP_FIRST);

  get all(): readonly ScheduledEvent[] {
    return this.#events;
  }

  peek(): ScheduledEvent | undefined {
    return this.#events[0];
  }

  push(event: ScheduledEvent): void {
    const events = this.#events;
    let at = events.length;
    events.push(event);
    if (at === this.#times.length) this.#grow();
    const times = this.#times;
    const time = event.at;
    while (at > 0) {
      const above = (at - 1) >> 1;
      if (times[above]! < time || times[above] === time && events[above]!.sequence < event.sequence) break;
      events[at] = events[above]!;
      times[at] = times[above]!;
      at = above;
    }
    events[at] = event;
    times[at] = time;
  }

  /** Removes the event that is due first. */
  pop(): void {
    const events = this.#events;
    const last = events.pop()!;
    const { length } = events;
    if (length === 0) return;
    const times = this.#times;
    const time = last.at;
    let at = 0;
    for (let child = 1; child < length; child = 2 * at + 1) {
      if (child + 1 < length && this.#isBefore(child + 1, child)) child++;
      if (times[child]! > time || times[child] === time && events[child]!.sequence > last.sequence) break;
      events[at] = events[child]!;
      times[at] = times[child]!;
      at = child;
    }
    events[at] = last;
    times[at] = time;
  }

  #isBefore(one: number, other: number): boolean {
    const times = this.#times;
    return times[one]! < times[other]! || times[one] === times[other] && this.#events[one]!.sequence < this.#events[other]!.sequence;
  }

  #grow(): void {
    const times = new Float64Array(2 * this.#times.length);
    times.set(this.#times);
    this.#times = times;
  }
}

/** Initial capacity of the heap. */
const HEAP_FIRST = 256;
