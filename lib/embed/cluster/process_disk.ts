/** The disk of a `Process`. It can be slow or full, and knows the files and locks that the system would release when a process ends. */
import type { Deadline, Deadlines, Disk, DiskFile, Timers } from "../../io/mod.ts";
import type { Gate } from "./gate.ts";

export class ProcessDisk {
  readonly wrapped: Disk;
  /** Whether the disk reports no free space. A node then refuses records, and keeps writing metadata to its reserve. */
  isFull = false;
  readonly #gate: Gate;
  readonly #timers: Timers;
  readonly #deadlines: Deadlines;
  readonly #files = new Set<DiskFile>();
  readonly #locks = new Set<{ release(): void }>();
  readonly #running = new Set<Promise<unknown>>();
  /** Functions that let a delayed change begin. */
  readonly #delayed = new Set<() => void>();
  #delayMs = 0;

  constructor(disk: Disk, gate: Gate, timers: Timers, deadlines: Deadlines) {
    this.#gate = gate;
    this.#timers = timers;
    this.#deadlines = deadlines;
    this.wrapped = {
      open: (path, options, deadline) => {
        const open = async () => this.#track(await disk.open(path, options, deadline));
        return options.mode === "read" || options.mode === "write" ? this.#run(open) : this.#change(path, deadline, open);
      },
      list: (path, deadline) => this.#run(() => disk.list(path, deadline)),
      makeDirectory: (path, deadline) => this.#change(path, deadline, () => disk.makeDirectory(path, deadline)),
      rename: (from, to, deadline) => this.#change(from, deadline, () => disk.rename(from, to, deadline)),
      removeFile: (path, deadline) => this.#change(path, deadline, () => disk.removeFile(path, deadline)),
      removeDirectory: (path, deadline) => this.#change(path, deadline, () => disk.removeDirectory(path, deadline)),
      syncDirectory: (path, deadline) => this.#change(path, deadline, () => disk.syncDirectory(path, deadline)),
      space: (path, deadline) => this.#run(async () => ({ ...await disk.space(path, deadline), ...this.isFull && { freeBytes: 0 } })),
      lock: (path, deadline) =>
        this.#run(async () => {
          const lock = await disk.lock(path, deadline);
          this.#locks.add(lock);
          return lock;
        }),
    };
  }

  /** Delays each later change, or blocks it with `Infinity`. Changes that are already waiting begin at once. */
  setDelay(delayMs: number): void {
    if (delayMs === this.#delayMs) return;
    this.#delayMs = delayMs;
    for (const begin of this.#delayed) begin();
  }

  /** Waits for the system calls that a killed node has begun. Then closes its files and releases its locks. */
  async closeFiles(deadline: Deadline): Promise<void> {
    await Promise.allSettled(this.#running);
    try {
      await Promise.all(Array.from(this.#files, (file) => file.close(deadline)));
    } finally {
      for (const lock of this.#locks) lock.release();
    }
  }

  #track(file: DiskFile): DiskFile {
    const { path } = file;
    this.#files.add(file);
    return {
      path,
      write: (chunks, offset, deadline, options) => this.#change(path, deadline, () => file.write(chunks, offset, deadline, options)),
      sync: (deadline) => this.#change(path, deadline, () => file.sync(deadline)),
      truncate: (size, deadline) => this.#change(path, deadline, () => file.truncate(size, deadline)),
      read: (into, offset, deadline) => this.#run(() => file.read(into, offset, deadline)),
      size: (deadline) => this.#run(() => file.size(deadline)),
      close: (deadline) =>
        this.#run(() => {
          this.#files.delete(file);
          return file.close(deadline);
        }),
    };
  }

  #run<T>(start: () => Promise<T>): Promise<T> {
    return this.#gate.call(() => {
      const work = start();
      this.#running.add(work);
      return work.finally(() => this.#running.delete(work));
    });
  }

  #change<T>(path: string, deadline: Deadline, start: () => Promise<T>): Promise<T> {
    if (this.#delayMs === 0) return this.#run(start);
    const { promise, resolve } = Promise.withResolvers<void>();
    const begin = () => this.#gate.deliver(resolve);
    const timer = this.#delayMs === Infinity ? null : this.#timers.after(this.#delayMs, begin);
    this.#delayed.add(begin);
    return this.#deadlines.guard(deadline, { path }, promise).finally(() => {
      timer?.cancel();
      this.#delayed.delete(begin);
    }).then(() => this.#run(start));
  }
}
