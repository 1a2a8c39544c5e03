/** One simulated disk for a test, used by one process at a time. */
import { type Clock, createDeadlines, type Deadline, type Deadlines, type Disk, type DiskFile } from "../../../lib/io/mod.ts";
import { type DiskFault, PageCacheDisk, type PageCacheDiskOptions, World } from "../../../lib/sim/mod.ts";
import type { EndKind } from "../../../lib/sim/world.ts";

class Process {
  alive = true;
  readonly paused = false;
  constructor(readonly id: number) {}
  defer(): void {
    throw new Error("This process is never paused");
  }
}

export class OneDisk {
  readonly world: World;
  readonly sim: PageCacheDisk;
  #process = new Process(1);
  #deadlines: Deadlines;
  disk: Disk;

  constructor(seed: number, options?: PageCacheDiskOptions) {
    this.world = new World(seed);
    this.sim = new PageCacheDisk(this.world, "test", options);
    [this.#deadlines, this.disk] = this.#mount();
  }

  /** Runs the simulation until `work` ends, and returns its result. `work` must wait for this disk only. @throws errors of `work`, and after a timeout. */
  run<T>(work: (disk: Disk) => Promise<T>, withinMs = 60_000): T {
    let outcome: { readonly value: T } | { readonly error: unknown } | null = null;
    work(this.disk).then((value) => outcome = { value }, (error: unknown) => outcome = { error });
    this.world.run(this.world.now + withinMs, () => outcome !== null);
    if (this.world.violation !== null) throw this.world.violation;
    const ended = outcome as { readonly value: T } | { readonly error: unknown } | null;
    if (ended === null) throw new Error(`Not done after ${withinMs} ms`);
    if ("error" in ended) throw ended.error;
    return ended.value;
  }

  /** Watches a call without waiting for it. The returned object shows its outcome, as time passes. */
  watch<T>(work: Promise<T>): { outcome: "pending" | "ok" | "failed"; error: unknown } {
    const call: { outcome: "pending" | "ok" | "failed"; error: unknown } = { outcome: "pending", error: null };
    work.then(() => call.outcome = "ok", (error: unknown) => {
      call.outcome = "failed";
      call.error = error;
    });
    return call;
  }

  /** Lets virtual time pass. */
  pass(ms: number): void {
    this.world.run(this.world.now + ms);
  }

  /** Kills the process or cuts the power, and starts a new process. */
  crash(kind: EndKind): void {
    this.#process.alive = false;
    this.sim.end(kind);
    this.#process = new Process(this.#process.id + 1);
    [this.#deadlines, this.disk] = this.#mount();
  }

  apply(fault: Omit<DiskFault, "at" | "node"> & Record<string, unknown>): void {
    this.sim.apply({ at: this.world.now, node: 1, ...fault } as DiskFault);
  }

  deadline(ms = 30_000): Deadline {
    return this.#deadlines.in("test", ms);
  }

  open(path: string, mode: "read" | "write" | "create" | "exclusive" = "create", durableWrites = false): DiskFile {
    return this.run((disk) => disk.open(path, { mode, durableWrites }, this.deadline()));
  }

  write(file: DiskFile, bytes: Uint8Array | string, offset = 0): void {
    this.run(() => file.write([typeof bytes === "string" ? new TextEncoder().encode(bytes) : bytes], offset, this.deadline()));
  }

  sync(file: DiskFile): void {
    this.run(() => file.sync(this.deadline()));
  }

  syncDirectory(path = "/"): void {
    this.run((disk) => disk.syncDirectory(path, this.deadline()));
  }

  /** Returns the content of a file, or null if the file does not exist. */
  content(path: string): Uint8Array | null {
    const there = this.run((disk) => disk.list(path.slice(0, path.lastIndexOf("/")) || "/", this.deadline()));
    if (!there.some(({ name }) => name === path.slice(path.lastIndexOf("/") + 1))) return null;
    const file = this.open(path, "read");
    const size = this.run(() => file.size(this.deadline()));
    const into = new Uint8Array(size);
    this.run(() => file.read(into, 0, this.deadline()));
    this.run(() => file.close(this.deadline()));
    return into;
  }

  text(path: string): string | null {
    const content = this.content(path);
    return content === null ? null : new TextDecoder().decode(content);
  }

  #mount(): [Deadlines, Disk] {
    const clock: Clock = { mono: () => this.world.now, wall: () => Math.floor(this.world.now) };
    const owner = this.#process;
    const deadlines = createDeadlines(clock, {
      after: (delayMs, fire) => {
        const event = this.world.after(delayMs, "timer", owner, fire);
        return { cancel: () => void (event.cancelled = true) };
      },
      soon: (fire) => void this.world.after(0, "soon", owner, fire),
    });
    return [deadlines, this.sim.mount(owner, deadlines)];
  }
}
