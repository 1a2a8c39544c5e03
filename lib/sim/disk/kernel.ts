/**
 * Simulates how the operating system executes disk calls. Each call takes some time and takes effect when it completes. If the process is
 * killed or the power fails before then, the call may take effect fully, partly or not at all.
 */
import type { Resolver } from "../../io/mod.ts";
import type { Draws } from "../random.ts";
import type { EndKind, Owner, ScheduledEvent, World } from "../world.ts";

export interface Call<T> {
  /** Name of the call in the trace. */
  readonly kind: string;
  readonly delayMs: number;
  /** True if the call waits for the disk itself, not only for the page cache. Sync stalls delay such calls. */
  readonly waitsForDevice: boolean;
  /** Executes the call and returns its result. @throws {IoFailed} the error that the process gets. */
  readonly effect: () => T;
  /**
   * Runs instead of `effect` if a crash or power loss interrupts the system call. Applies a random part of the change. If absent, an
   * interrupted system call changes nothing.
   */
  readonly onInterrupt?: ((draws: Draws, kind: EndKind) => void) | undefined;
}

class PendingCall<T = unknown> {
  readonly call: Call<T>;
  readonly owner: Owner;
  readonly resolver: Resolver<T>;
  /** Virtual time at which the call ends. A fault that stalls the disk can delay it further. */
  readonly dueAt: number;
  event: ScheduledEvent | null = null;

  constructor(owner: Owner, call: Call<T>, resolver: Resolver<T>, dueAt: number) {
    this.owner = owner;
    this.call = call;
    this.resolver = resolver;
    this.dueAt = dueAt;
  }
}

export class Kernel {
  readonly #world: World;
  /** Calls in progress, in the order of their start. */
  readonly #pending = new Set<PendingCall>();
  readonly #stallsUntil: () => number;
  #deviceCallListener: ((delayMs: number) => void) | null = null;

  constructor(world: World, stallsUntil: () => number) {
    this.#world = world;
    this.#stallsUntil = stallsUntil;
  }

  call<T>(owner: Owner, call: Call<T>, resolver: Resolver<T>): void {
    const { kind, delayMs, waitsForDevice } = call;
    const { now } = this.#world;
    const delay = waitsForDevice ? Math.max(delayMs, this.#stallsUntil() - now) : delayMs;
    const pending = new PendingCall(owner, call, resolver, now + delayMs) as PendingCall;
    pending.event = this.#world.afterWith(delay, kind, null, this.#complete, pending);
    this.#pending.add(pending);
    if (!waitsForDevice || this.#deviceCallListener === null) return;
    const listener = this.#deviceCallListener;
    this.#deviceCallListener = null;
    listener(delay);
  }

  /**
   * Calls `listener` once, when the next call that waits for the disk starts. Pass null to remove the listener.
   * The listener receives the duration of that call, which lets it schedule a crash in the middle of a write.
   */
  onNextDeviceCall(listener: ((delayMs: number) => void) | null): void {
    this.#deviceCallListener = listener;
  }

  /** Updates the end time of all calls that wait for the disk. Called when a fault that stalls the disk has started or ended. */
  applyStall(): void {
    const { now } = this.#world;
    for (const pending of this.#pending) {
      const { call: { kind, waitsForDevice }, dueAt } = pending;
      if (!waitsForDevice) continue;
      const event = pending.event!;
      const at = Math.max(dueAt, this.#stallsUntil(), now);
      if (at === event.at) continue;
      event.cancelled = true;
      pending.event = this.#world.afterWith(at - now, kind, null, this.#complete, pending);
    }
  }

  interruptAll(draws: Draws, kind: EndKind): void {
    for (const { event, call } of this.#pending) {
      event!.cancelled = true;
      call.onInterrupt?.(draws, kind);
    }
    this.#pending.clear();
  }

  readonly #complete = (pending: PendingCall): void => {
    this.#pending.delete(pending);
    const { owner, call, resolver } = pending;
    let value: unknown;
    try {
      value = call.effect();
    } catch (error) {
      return this.#answer(owner, () => resolver.reject(error));
    }
    if (owner.alive && !owner.paused) resolver.resolve(value);
    else this.#answer(owner, () => resolver.resolve(value));
  };

  /** Delivers the result of a call. A paused process gets the result when it continues. A dead process never gets it. */
  #answer(owner: Owner, answer: () => void): void {
    if (!owner.alive) return;
    if (owner.paused) this.#world.deliverOnResume("disk.answer", owner, answer);
    else answer();
  }
}
