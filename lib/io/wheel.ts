/**
 * A hierarchical timing wheel: runs many timers on a single system timer. Adding or cancelling a timer takes constant time. Timers never
 * fire early. Source: Varghese and Lauck, "Hashed and Hierarchical Timing Wheels".
 */
import type { Clock, Timer, Timers } from "./time.ts";

/** Timer resolution. A deadline may fire up to this much later than requested. */
export const TICK_MS = 10;
/**
 * Number of slots in each level of the timing wheel. The three levels hold timers that are due within 2.56 seconds, 11 minutes and 46
 * hours. Timers with longer delays are rescheduled until they are due.
 */
const SLOTS = 256;
const SPANS = [1, SLOTS, SLOTS * SLOTS] as const;
const HORIZON = SLOTS * SLOTS * SLOTS;
/** If the system timer fires at least this late, the process is assumed to have been suspended. */
const PAUSE_MS = 1_000;
/**
 * Extra delay for all timers after the process was suspended. It gives interrupted disk writes and requests time to complete before their
 * timeouts fire.
 */
const AFTER_PAUSE_MS = 250;

/** A pending timer. The timers in one slot of the wheel form a circular linked list. */
export class Waiter {
  prev: Waiter | null = null;
  /** Next timer in the linked list. Null after this timer has fired or was cancelled. */
  next: Waiter | null = null;
  level = 0;

  /** @param dueTick time at which the timer fires, rounded up to whole ticks of `TICK_MS`. */
  constructor(readonly dueTick: number, readonly fire: () => void) {}
}

export class Wheel {
  /** One circular list of timers for each slot of each level. A list is created when its first timer is added. */
  readonly #slots = new Array<Waiter | undefined>(SLOTS * SPANS.length).fill(undefined);
  /** Number of timers in each level. Their sum is `#size`. */
  readonly #inLevel: [number, number, number] = [0, 0, 0];
  readonly #clock: Clock;
  readonly #timers: Timers;
  /** Latest processed tick. */
  #tick: number;
  #size = 0;
  #armed: Timer | null = null;
  /** Tick at which the system timer fires. Infinity if no system timer is set. */
  #armedTick = Infinity;
  /** Monotonic time at which the system timer is expected to fire. Used to detect that it fired late. */
  #armedUntil = 0;
  #releasesTimerWhenIdle = false;
  readonly #onTimer = (): void => {
    if (this.#clock.mono() - this.#armedUntil < PAUSE_MS) this.#advance();
    else this.#armed = this.#timers.after(AFTER_PAUSE_MS, () => this.#advance(), false);
  };

  constructor(clock: Clock, timers: Timers) {
    this.#clock = clock;
    this.#timers = timers;
    this.#tick = this.#now();
  }

  get size(): number {
    return this.#size;
  }

  /** Calls `fire` once at the monotonic time `at`, or up to `TICK_MS` later. Never calls it synchronously, even if that time has passed. */
  add(at: number, fire: () => void): Waiter {
    // An empty wheel does not advance. Skips to the current tick instead of processing all ticks since then.
    if (this.#size === 0) this.#tick = Math.max(this.#tick, this.#now());
    const waiter = new Waiter(Math.max(Math.ceil(at / TICK_MS), this.#tick + 1), fire);
    this.#size++;
    this.#arm(this.#place(waiter));
    return waiter;
  }

  /**
   * Cancels a timer, unless it has already fired. The underlying system timer normally keeps running, because an occasional needless
   * wake-up is cheaper than resetting it on every call.
   */
  cancel(waiter: Waiter): void {
    if (waiter.next !== null) this.#unlink(waiter);
    if (this.#releasesTimerWhenIdle) this.#disarm();
  }

  /**
   * Lets this object be garbage collected when it is idle. After this call, the system timer is cancelled whenever no timers are pending.
   */
  releaseTimerWhenIdle(): void {
    this.#releasesTimerWhenIdle = true;
    this.#disarm();
  }

  #disarm(): void {
    if (this.#size > 0) return;
    this.#armed?.cancel();
    this.#armed = null;
    this.#armedTick = Infinity;
  }

  #now(): number {
    return Math.floor(this.#clock.mono() / TICK_MS);
  }

  /** Inserts the timer into the wheel slot for its due time. Returns the tick at which the wheel must process that slot. */
  #place(waiter: Waiter): number {
    const away = waiter.dueTick - this.#tick;
    const level = away <= SPANS[1] ? 0 : away <= SPANS[2] ? 1 : 2;
    const span = SPANS[level];
    const slotTick = Math.floor(Math.min(waiter.dueTick, this.#tick + HORIZON - SPANS[2]) / span);
    const sentinel = this.#slots[level * SLOTS + slotTick % SLOTS] ??= ringOfNobody();
    const last = sentinel.prev!;
    waiter.level = level;
    waiter.prev = last;
    waiter.next = sentinel;
    last.next = waiter;
    sentinel.prev = waiter;
    this.#inLevel[level]++;
    return slotTick * span;
  }

  #unlink(waiter: Waiter): void {
    waiter.prev!.next = waiter.next;
    waiter.next!.prev = waiter.prev;
    waiter.prev = waiter.next = null;
    this.#inLevel[waiter.level as 0 | 1 | 2]--;
    this.#size--;
  }

  #arm(tick: number): void {
    if (tick >= this.#armedTick) return;
    this.#armed?.cancel();
    this.#armedTick = tick;
    const now = this.#clock.mono();
    this.#armedUntil = Math.max(now, tick * TICK_MS);
    this.#armed = this.#timers.after(this.#armedUntil - now, this.#onTimer, false);
  }

  #advance(): void {
    this.#armed = null;
    this.#armedTick = Infinity;
    const now = this.#now();
    try {
      while (this.#size > 0 && this.#tick < now) this.#serve(Math.min(now, this.#nextTick()));
    } finally {
      // Sets the next system timer even after an error, because other timers are still pending.
      if (this.#size > 0) this.#arm(this.#nextTick());
    }
  }

  /** Processes a tick: moves timers that are nearly due from the coarser levels of the wheel to finer ones, and fires the due timers. */
  #serve(tick: number): void {
    // Set the previous tick first, because `#cascade` places timers relative to `#tick`. Timers that are due at `tick` are then in the slot
    // that fires below.
    this.#tick = tick - 1;
    if (tick % SPANS[2] === 0) this.#cascade(2, tick);
    if (tick % SPANS[1] === 0) this.#cascade(1, tick);
    this.#tick = tick;
    const sentinel = this.#slots[tick % SLOTS];
    if (sentinel === undefined) return;
    try {
      // Always take the first timer, because a callback can cancel others. Callbacks can also add timers to this slot that are due one
      // round later. `isDue` returns false for these timers, which ends the loop.
      for (let waiter = sentinel.next!; isDue(waiter, sentinel, tick); waiter = sentinel.next!) {
        this.#unlink(waiter);
        waiter.fire();
      }
    } finally {
      if (isDue(sentinel.next!, sentinel, tick)) this.#tick = tick - 1; // A callback threw: process this tick again.
    }
  }

  #cascade(level: 1 | 2, tick: number): void {
    const sentinel = this.#slots[level * SLOTS + Math.floor(tick / SPANS[level]) % SLOTS];
    if (sentinel === undefined) return;
    let count = 0;
    for (let waiter = sentinel.next!; waiter !== sentinel; waiter = waiter.next!) count++;
    // Count the timers first. Timers that are still too far away return to the same slot, so the loop would otherwise never end.
    while (count-- > 0) {
      const waiter = sentinel.next!;
      this.#unlink(waiter);
      this.#size++;
      this.#place(waiter);
    }
  }

  /** Returns the next tick at which timers must fire or move to a finer level of the wheel. The wheel must not be empty. */
  #nextTick(): number {
    let next = Infinity;
    for (let level = 0; level < SPANS.length; level++) {
      if (this.#inLevel[level] === 0) continue;
      const span = SPANS[level]!;
      const from = Math.floor(this.#tick / span);
      for (let slot = from + 1; slot <= from + SLOTS && slot * span < next; slot++) {
        const sentinel = this.#slots[level * SLOTS + slot % SLOTS];
        if (sentinel !== undefined && sentinel.next !== sentinel) next = slot * span;
      }
    }
    return next;
  }
}

const isDue = (waiter: Waiter, sentinel: Waiter, tick: number): boolean => waiter !== sentinel && waiter.dueTick <= tick;

function ringOfNobody(): Waiter {
  const sentinel = new Waiter(0, nothing);
  sentinel.prev = sentinel.next = sentinel;
  return sentinel;
}

/** Placeholder callback for the sentinel node of a slot's linked list. Never called. */
function nothing(): void {}
