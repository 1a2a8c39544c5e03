/**
 * A simulated machine with a disk, a network address and a clock that can drift and jump. It runs at most one process at a time, and gives
 * each process its own `Io`. Once a process has ended, its callbacks never run and its I/O calls have no effect.
 */
import { type Clock, createCpu, createDeadlines, type Io, type Timer, type Timers } from "../io/mod.ts";
import { SimStore } from "./bucket/store.ts";
import type { SimDisk } from "./disk/types.ts";
import type { SimNet } from "./net/types.ts";
import type { Draws } from "./random.ts";
import type { EndKind, Owner, ScheduledEvent, World } from "./world.ts";

/** Timers fire late by up to this time, as on real machines, but never early. */
const TIMER_LATE_MS = 0.5;
/** The memory that a machine reports. */
export const MEMORY_BYTES = 1024 * 1024 * 1024;
export const FIRST_WALL_MS = 1_700_000_000_000;

/** One process of a machine. A restart creates a new object, so that events of the old process can be recognized and dropped. */
export class Incarnation implements Owner {
  readonly id: number;
  readonly machine: string;
  #alive = true;
  #held: ScheduledEvent[] | null = null;

  constructor(id: number, machine: string) {
    this.id = id;
    this.machine = machine;
  }

  get alive(): boolean {
    return this.#alive;
  }
  get paused(): boolean {
    return this.#held !== null;
  }

  defer(event: ScheduledEvent): void {
    this.#held!.push(event);
  }

  pause(): void {
    this.#held ??= [];
  }
  /** Ends the pause. Returns the events that became due during the pause, in order. */
  resume(): readonly ScheduledEvent[] {
    const held = this.#held ?? [];
    this.#held = null;
    return held;
  }

  end(): void {
    this.#alive = false;
    this.#held = null;
  }
}

/** The exit that a process reported with `Io.fatal`. */
export interface Exit {
  readonly code: number;
  readonly reason: string;
}

export class Machine {
  readonly name: string;
  readonly clock: MachineClock;
  readonly disk: SimDisk;
  readonly #world: World;
  readonly #net: SimNet;
  #process: Incarnation | null = null;
  #incarnations = 0;
  /** Called when the process exits by itself (`Io.fatal`). */
  onExit: (exit: Exit) => void = () => {};

  constructor(world: World, name: string, disk: SimDisk, net: SimNet) {
    this.#world = world;
    this.name = name;
    this.disk = disk;
    this.#net = net;
    this.clock = new MachineClock(world);
  }

  /** The running process, or null. */
  get process(): Incarnation | null {
    return this.#process;
  }

  /** Starts a process and returns its `Io`. The previous process must have ended. */
  start(): Io {
    if (this.#process !== null) throw new Error(`Cannot start a process on ${this.name}: another one is running`);
    const world = this.#world;
    const incarnation = this.#process = new Incarnation(++this.#incarnations + 1000 * machineNumber(this.name), this.name);
    const timers = timersOf(world, incarnation, this.clock);
    const deadlines = createDeadlines(this.clock, timers);
    const generation = this.#incarnations;
    return {
      clock: this.clock,
      timers,
      random: (stream) => world.draws(`${this.name}.${generation}/${stream}`),
      disk: this.disk.mount(incarnation, deadlines),
      net: this.#net.attach(incarnation, this.name, deadlines),
      cpu: createCpu(deadlines),
      openObjectStore: ({ url }) => Promise.resolve(SimStore.of(world, url).open(this, incarnation, deadlines)),
      deadlines,
      fatal: (code, reason) => {
        if (this.#process !== incarnation) return;
        world.trace.add("exit", world.now, incarnation.id, code);
        this.end("process");
        this.onExit({ code, reason });
      },
      memoryBytes: MEMORY_BYTES,
      coveragePoint: (name) => world.coveragePoint(name),
    };
  }

  /** Ends the running process, if any. With `power` the disk may also lose writes that were not synced. */
  end(kind: EndKind): void {
    const incarnation = this.#process;
    if (incarnation !== null) {
      incarnation.end();
      this.#process = null;
      this.#net.detach(incarnation, kind);
    }
    this.disk.end(kind);
  }

  /** Pauses the process, like SIGSTOP. Disk and network continue to work. */
  pause(): void {
    this.#process?.pause();
  }

  /**
   * Resumes the process, like SIGCONT, and delivers the events that became due while it was paused.
   * Half of the time, timers are delivered first, as a real event loop may do.
   */
  resume(): void {
    const held = this.#process?.resume() ?? [];
    const timersFirst = this.#world.draws(`${this.name}/resume`).chance(0.5);
    const ordered = timersFirst ? [...held.filter(isTimer), ...held.filter((event) => !isTimer(event))] : held;
    for (const event of ordered) {
      if (!event.cancelled) this.#world.reschedule(event);
    }
  }
}

const isTimer = ({ kind }: ScheduledEvent): boolean => kind === "timer";

function machineNumber(name: string): number {
  const digits = /\d+$/.exec(name);
  return digits === null ? 900 : Number(digits[0]);
}

/** The two clocks of a machine. Faults change the speed of both (drift), or set the wall clock forwards or backwards (jump). */
export class MachineClock implements Clock {
  readonly #world: World;
  #rate = 1;
  #since = 0;
  #base = 0;
  #wallOffset = 0;

  constructor(world: World) {
    this.#world = world;
  }

  mono(): number {
    return this.#base + (this.#world.now - this.#since) * this.#rate;
  }
  wall(): number {
    return Math.floor(FIRST_WALL_MS + this.#wallOffset + this.mono());
  }

  /** Sets the speed of the monotonic clock and the wall clock. With 1.01 they run 1 % fast. */
  drift(rate: number): void {
    this.#base = this.mono();
    this.#since = this.#world.now;
    this.#rate = rate;
  }
  /** Sets the wall clock forwards, or backwards if `deltaMs` is negative. */
  jump(deltaMs: number): void {
    this.#wallOffset += deltaMs;
  }

  /** Converts a duration measured on this clock, which may run fast or slow, to the simulation's virtual time. */
  worldMs(ms: number): number {
    return ms / this.#rate;
  }
}

function timersOf(world: World, owner: Incarnation, clock: MachineClock): Timers {
  const late = world.draws(`${owner.machine}/timers`);
  return {
    after: (delayMs, fire) => new MachineTimer(world, owner, clock, late, Math.max(0, delayMs), fire),
    soon: (fire) => void world.after(late.float() * 0.02, "soon", owner, fire),
  };
}

class MachineTimer implements Timer {
  readonly #world: World;
  readonly #owner: Incarnation;
  readonly #clock: MachineClock;
  readonly #late: Draws;
  readonly #fire: () => void;
  readonly #dueAt: number;
  #event: ScheduledEvent;
  /**
   * True after `cancel()`. This flag is needed because a timer that expires while its process is paused is queued again as a new event,
   * which cancelling `#event` would miss.
   */
  #isCancelled = false;

  constructor(world: World, owner: Incarnation, clock: MachineClock, late: Draws, delayMs: number, fire: () => void) {
    this.#world = world;
    this.#owner = owner;
    this.#clock = clock;
    this.#late = late;
    this.#fire = fire;
    this.#dueAt = clock.mono() + delayMs;
    this.#event = this.#arm(delayMs);
  }

  cancel(): void {
    this.#isCancelled = true;
    this.#event.cancelled = true;
  }

  #arm(ms: number): ScheduledEvent {
    const delayMs = this.#clock.worldMs(ms) + this.#late.float() * TIMER_LATE_MS;
    return this.#world.afterWith(delayMs, "timer", this.#owner, MachineTimer.#expire, this);
  }

  static #expire(this: void, timer: MachineTimer): void {
    if (timer.#isCancelled) return;
    // If the clock was slowed down after the timer was set, the timer is not due yet. Wait for the rest of its time.
    const left = timer.#dueAt - timer.#clock.mono();
    if (left > 0) timer.#event = timer.#arm(left);
    else timer.#fire();
  }
}
