/** Keeps a limited number of partition files open. Closes the least recently used file first, but never a file in use. */
import { Closed, type Deadline, type DiskFile, type Io, IoFailed, type OpenOptions } from "../../io/mod.ts";
import type { StorageLog } from "../settings.ts";

interface Open {
  readonly opening: Promise<DiskFile>;
  users: number;
  /** Whether to close the file as soon as no operation uses it. */
  doomed: boolean;
  /** True until the file is open, unless `opening` creates it. */
  mayBeMissing: boolean;
}

const FILE_MS = 30_000;
/**
 * Fraction of the available file descriptors that this cache may use (HAZARDS X1).
 * `OTHER_FILES` descriptors are reserved for the runtime and the WAL, and do not count as available.
 */
const FILES_FRACTION = 0.2;
const OTHER_FILES = 40;
const OPEN_FILES_MIN = 4;

export class FileCache {
  readonly #io: Io;
  readonly #openMax: number;
  readonly #log: StorageLog;
  /** Open files by path. The least recently used one comes first. */
  readonly #open = new Map<string, Open>();
  readonly #closings = new Set<Promise<void>>();
  /** Number of running `use` calls. */
  #users = 0;
  #onUnused: (() => void) | null = null;
  #closed = false;

  constructor(io: Io, openMax: number, log: StorageLog) {
    this.#io = io;
    this.#log = log;
    const allowed = Math.floor(((io.net.socketsMax ?? Infinity) - OTHER_FILES) * FILES_FRACTION);
    this.#openMax = Math.min(openMax, Math.max(OPEN_FILES_MIN, allowed));
  }

  get size(): number {
    return this.#open.size;
  }

  /** Calls `work` with the open file. `mode` applies only if the file is not open yet. */
  async use<T>(path: string, mode: OpenOptions["mode"], work: (file: DiskFile) => Promise<T>): Promise<T> {
    if (this.#closed) throw new Closed("storage");
    // Do not share an attempt that does not create the file. A read or a sync may still try to open a removed file with this name.
    if (mode === "create" && this.#open.get(path)?.mayBeMissing === true) this.forget(path);
    let open = this.#open.get(path);
    if (open === undefined) {
      const opening = this.#openFile(path, mode === "read" ? "write" : mode);
      open = { opening, users: 0, doomed: false, mayBeMissing: mode !== "create" };
      this.#shrink();
    } else this.#open.delete(path);
    this.#open.set(path, open);
    open.users++;
    this.#users++;
    try {
      const file = await open.opening;
      open.mayBeMissing = false;
      return await work(file);
    } catch (error) {
      // Remove the file from the cache if it could not be opened, so that the next call tries again.
      open.opening.catch(() => this.forget(path));
      throw error;
    } finally {
      if (--open.users === 0) {
        if (open.doomed) this.#close(open);
        // The cache exceeds its limit if all files were in use when another one was opened.
        else if (this.#open.size > this.#openMax) this.forget(path);
      }
      if (--this.#users === 0) this.#onUnused?.();
    }
  }

  /** Removes a file from the cache, because it was deleted, renamed or replaced. */
  forget(path: string): void {
    const open = this.#open.get(path);
    if (open === undefined) return;
    this.#open.delete(path);
    this.#doom(open);
  }

  /** Refuses further operations, waits for the running ones, and closes all files. */
  async close(): Promise<void> {
    this.#closed = true;
    const files = [...this.#open.values()];
    this.#open.clear();
    for (const open of files) this.#doom(open);
    if (this.#users > 0) await new Promise<void>((resolve) => this.#onUnused = resolve);
    // Wait until all files are closed, because another process may open the data directory next.
    await Promise.all(this.#closings);
  }

  /** Opens a file. If the process has too many open files, closes all unused ones and tries once more (HAZARDS X1). */
  async #openFile(path: string, mode: OpenOptions["mode"]): Promise<DiskFile> {
    try {
      return await this.#io.disk.open(path, { mode }, this.#deadline("segment.open"));
    } catch (error) {
      if (!(error instanceof IoFailed && (error.code === "EMFILE" || error.code === "ENFILE"))) throw error;
      for (const [idle, { users }] of this.#open) if (users === 0) this.forget(idle);
      await Promise.all(this.#closings);
      return await this.#io.disk.open(path, { mode }, this.#deadline("segment.open"));
    }
  }

  #shrink(): void {
    if (this.#open.size < this.#openMax) return;
    for (const [path, open] of this.#open) {
      if (open.users > 0) continue;
      this.#open.delete(path);
      return this.#close(open);
    }
  }

  #doom(open: Open): void {
    open.doomed = true;
    if (open.users === 0) this.#close(open);
  }

  /** Closes a file in the background. Only logs an error, because durability depends on syncs and not on closing. */
  #close(open: Open): void {
    const closing = open.opening.then(
      (file) => file.close(this.#deadline("segment.close")),
      () => undefined,
    ).catch((cause: unknown) => this.#log("warn", "Cannot close a file", { cause }))
      .finally(() => this.#closings.delete(closing));
    this.#closings.add(closing);
  }

  #deadline(op: string): Deadline {
    return this.#io.deadlines.in(op, FILE_MS);
  }
}

/** Reads until `into` is full or the file ends. Returns the number of bytes read. A single read may return fewer. */
export async function readAll(file: DiskFile, into: Uint8Array, position: number, deadline: Deadline): Promise<number> {
  let at = 0;
  while (at < into.length) {
    const count = await file.read(at === 0 ? into : into.subarray(at), position + at, deadline);
    if (count === 0) break;
    at += count;
  }
  return at;
}
