/** One simulated machine without a network, for tests of code that needs a disk and a clock. */
import type { Disk, Io } from "../../../lib/io/mod.ts";
import { type Exit, Machine, PageCacheDisk, World } from "../../../lib/sim/mod.ts";
import { NO_NET } from "../../../lib/sim/null_io.ts";
import type { EndKind } from "../../../lib/sim/world.ts";

export class OneMachine {
  readonly world: World;
  readonly disk: PageCacheDisk;
  readonly machine: Machine;
  /** Set when the process exits by itself (`Io.fatal`). */
  exit: Exit | null = null;

  constructor(seed: number) {
    this.world = new World(seed);
    this.disk = new PageCacheDisk(this.world, "1");
    this.machine = new Machine(this.world, "node1", this.disk, NO_NET);
    this.machine.onExit = (exit) => this.exit = exit;
  }

  /** Starts a process. @param wrap replaces the disk that the process sees. */
  start(wrap: (disk: Disk) => Disk = (disk) => disk): Io {
    this.exit = null;
    const io = this.machine.start();
    return { ...io, disk: wrap(io.disk) };
  }

  end(kind: EndKind): void {
    this.machine.end(kind);
  }

  /** Runs the simulation until `work` or the process ends. @returns null if the process ended first. @throws errors of `work`. */
  run<T>(work: Promise<T>, withinMs = 600_000): { readonly value: T } | null {
    let value: { readonly value: T } | null = null;
    let failed: { readonly error: unknown } | null = null;
    work.then((result) => value = { value: result }, (error: unknown) => failed = { error });
    this.world.run(this.world.now + withinMs, () => value !== null || failed !== null || this.machine.process === null);
    if (this.world.violation !== null) throw this.world.violation;
    const { error } = (failed ?? {}) as { readonly error?: unknown };
    if (failed !== null) throw error;
    if (value === null && this.machine.process !== null) throw new Error(`Not done after ${withinMs} ms`);
    return value;
  }
}
