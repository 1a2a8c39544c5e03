/**
 * Manages the files of the WAL. Each file has a generation number as its name. Files are filled with zeros in advance and reused after a
 * checkpoint, because overwriting a file is several times faster than growing it.
 */
import { type Deadline, DeadlineExceeded, type DiskFile, type Io, IoFailed } from "../../io/mod.ts";

export interface WalFile {
  readonly generation: number;
  readonly path: string;
  /** Number of bytes that were allocated in advance. 0 for a file that grows with each write. */
  readonly preallocatedBytes: number;
  readonly file: DiskFile;
  /** The same file, opened so that each write is durable when it returns. Null if not used. */
  readonly durable: DiskFile | null;
}

export interface WalFilesOptions {
  readonly fileBytes: number;
  readonly preallocate: boolean;
  readonly sparesMax: number;
  readonly durableWrites: boolean;
}

const FILE_MS = 30_000;
/** Size of one write of zeros, which is synced before the next one. Larger writes would delay group commits: a sync of 4 MiB took 7 ms. */
const ZEROS_BYTES = 256 * 1024;
/** The next WAL file is preallocated gradually: this many bytes for each byte written to the current file, so that it is ready in time. */
const FILL_AHEAD = 2;
/** A WAL file is preallocated only if the disk has space for this many of them. On a small disk, the records need the space more. */
const FREE_FILES_MIN = 3;
/** Time until the next attempt if a WAL file could not be preallocated. */
const FILL_RETRY_MS = 10_000;

export class WalFiles {
  readonly #io: Io;
  readonly #directory: string;
  readonly #options: WalFilesOptions;
  /** Files ready for reuse, under names that recovery ignores. */
  readonly #spares: string[] = [];
  #spareCount = 0;
  #preparing: Promise<void> | null = null;
  /**
   * True once preallocating a file has timed out. Preallocation then stops for good, because the timed-out write may still reach the disk.
   */
  #gaveUp = false;
  /** Monotonic time before which no preallocation starts. */
  #retryAt = -Infinity;
  #closed = false;
  #usedShare = 0;
  /** The next WAL file, which `makeReady` renames into place. `failure` resolves to the error of that rename, or to null on success. */
  #next: { readonly path: string; readonly failure: Promise<unknown> } | null = null;
  /** Resumes the paused preallocation of the next WAL file. Null if preallocation is not paused. */
  #continueFilling: (() => void) | null = null;

  constructor(io: Io, directory: string, options: WalFilesOptions) {
    this.#io = io;
    this.#directory = directory;
    this.#options = options;
  }

  get hasSpare(): boolean {
    return this.#spares.length > 0 || this.#next !== null;
  }

  /**
   * Returns the numbers of the WAL files on disk, in order. Also finds the spare files (preallocated files for later use), and deletes
   * those that are incomplete or not needed.
   */
  async list(): Promise<number[]> {
    const generations: number[] = [];
    const entries = await this.#io.disk.list(this.#directory, this.#deadline("wal.list"));
    for (const { name, kind } of entries) {
      const generation = /^(\d{20})\.wal$/.exec(name)?.[1];
      // Give new spare files names that do not exist yet.
      if (name.endsWith(".spare")) this.#spareCount = Math.max(this.#spareCount, (parseInt(name) || 0) + 1);
      if (generation !== undefined) generations.push(Number(generation));
      else if (kind === "directory") continue;
      else if (/^\d+\.spare$/.test(name) && this.#spares.length < this.#options.sparesMax) {
        this.#spares.push(`${this.#directory}/${name}`);
      } else if (/\.(tmp|spare)$/.test(name)) await this.#io.disk.removeFile(`${this.#directory}/${name}`, this.#deadline("wal.remove"));
    }
    return generations;
  }

  path(generation: number): string {
    return `${this.#directory}/${String(generation).padStart(20, "0")}.wal`;
  }

  /**
   * Renames a preallocated file to become the next WAL file.
   * Call this in advance: the rename needs a directory sync, which could delay a group commit by 60 ms.
   */
  makeReady(generation: number): void {
    if (this.#next !== null || this.#spares.length === 0 || this.#closed) return;
    const path = this.path(generation);
    const named = this.#io.disk.rename(this.#spares.shift()!, path, this.#deadline("wal.rename")).then(() => this.#syncNames());
    this.#next = { path, failure: named.then(() => null, (error: unknown) => error) };
  }

  /** Opens the new WAL file with number `generation` and makes its name durable. Uses a spare file if possible, or creates an empty one. */
  async take(generation: number): Promise<WalFile> {
    const ready = this.#next;
    this.#next = null;
    if (ready === null) return await this.#create(generation);
    const failure = await ready.failure;
    // A sync that could not even start, for example for lack of file descriptors, may be repeated. A failed sync must not.
    if (failure instanceof IoFailed && failure.op === "open") await this.#syncNames();
    else if (failure !== null) throw failure;
    return await this.#open(generation, "write");
  }

  #syncNames(): Promise<void> {
    return this.#io.disk.syncDirectory(this.#directory, this.#deadline("wal.syncDirectory"));
  }

  async #create(generation: number): Promise<WalFile> {
    const path = this.path(generation);
    const spare = this.#spares.shift();
    if (spare !== undefined) await this.#io.disk.rename(spare, path, this.#deadline("wal.rename"));
    const file = await this.#open(generation, spare === undefined ? "exclusive" : "write");
    await this.#syncNames();
    return file;
  }

  /** Opens the existing WAL file with number `generation` for writing. */
  reopen(generation: number): Promise<WalFile> {
    return this.#open(generation, "write");
  }

  async #open(generation: number, mode: "exclusive" | "write"): Promise<WalFile> {
    const path = this.path(generation);
    const file = await this.#io.disk.open(path, { mode }, this.#deadline("wal.open"));
    const durable = this.#options.durableWrites
      ? await this.#io.disk.open(path, { mode: "write", durableWrites: true }, this.#deadline("wal.open"))
      : null;
    const size = mode === "exclusive" ? 0 : await file.size(this.#deadline("wal.size"));
    // A preallocated file has at least `fileBytes`.
    const preallocatedBytes = size < this.#options.fileBytes ? 0 : size;
    return { generation, path, preallocatedBytes, file, durable };
  }

  async close({ file, durable }: WalFile): Promise<void> {
    await file.close(this.#deadline("wal.close"));
    await durable?.close(this.#deadline("wal.close"));
  }

  /** Keeps an obsolete WAL file as a spare for reuse. Deletes it instead if it has the wrong size, or if there are enough spares. */
  async free(generation: number): Promise<void> {
    const path = this.path(generation);
    try {
      if (this.#closed || !this.#options.preallocate || this.#spares.length >= this.#options.sparesMax) {
        return await this.#io.disk.removeFile(path, this.#deadline("wal.remove"));
      }
      const file = await this.#io.disk.open(path, { mode: "read" }, this.#deadline("wal.open"));
      const size = await file.size(this.#deadline("wal.size"));
      await file.close(this.#deadline("wal.close"));
      if (size !== this.#options.fileBytes) return await this.#io.disk.removeFile(path, this.#deadline("wal.remove"));
      await this.#adopt(path);
    } catch (error) {
      // A previous start that failed has already removed the file.
      if (!(error instanceof IoFailed && error.code === "ENOENT")) throw error;
    }
  }

  /**
   * Preallocates a spare file for use as the next WAL file, unless one exists. Writes the zeros gradually in the background, so that
   * commits are not delayed. If disk space is short, the WAL continues without a spare file.
   * @param usedShare how full the current WAL file is, from 0 to 1. Sets the pace of preallocation: 1 means full speed.
   */
  prepare(usedShare: number): void {
    this.#usedShare = usedShare;
    this.#continueFilling?.();
    if (!this.#options.preallocate || this.hasSpare || this.#preparing !== null || this.#closed || this.#gaveUp) return;
    if (this.#io.clock.mono() < this.#retryAt) return;
    this.#preparing = this.#addSpare().catch((error: unknown) => {
      if (error instanceof DeadlineExceeded) this.#gaveUp = true;
      else if (!(error instanceof IoFailed)) throw error;
    }).finally(() => {
      if (!this.hasSpare) this.#retryAt = this.#io.clock.mono() + FILL_RETRY_MS;
      this.#preparing = null;
    });
  }

  /** Stops the background work and waits for its end. */
  async stop(): Promise<void> {
    this.#closed = true;
    this.#continueFilling?.();
    await this.#preparing;
    // After a clean stop, there must be no newer file than the checkpoint names. If this fails, the next start reads the WAL as after a
    // crash.
    await this.#returnNext().catch((error: unknown) => {
      if (!(error instanceof IoFailed || error instanceof DeadlineExceeded)) throw error;
    });
  }

  /** Undoes `makeReady`: returns the unused next WAL file to the pool of preallocated files. */
  async #returnNext(): Promise<void> {
    const next = this.#next;
    this.#next = null;
    if (next === null || await next.failure !== null) return;
    await this.#adopt(next.path);
    await this.#syncNames();
  }

  async #addSpare(): Promise<void> {
    const { freeBytes } = await this.#io.disk.space(this.#directory, this.#deadline("wal.space"));
    if (freeBytes < FREE_FILES_MIN * this.#options.fileBytes) return;
    const path = `${this.#directory}/filling.tmp`;
    const remove = () => this.#io.disk.removeFile(path, this.#deadline("wal.remove"));
    try {
      await this.#fill(path);
    } catch (error) {
      // The incomplete file may hold the last free space of the disk.
      if (error instanceof IoFailed) await remove();
      throw error;
    }
    await (this.#closed ? remove() : this.#adopt(path));
  }

  async #fill(path: string): Promise<void> {
    const zeros = new Uint8Array(Math.min(ZEROS_BYTES, this.#options.fileBytes));
    const file = await this.#io.disk.open(path, { mode: "create" }, this.#deadline("wal.open"));
    try {
      for (let at = 0; at < this.#options.fileBytes && !this.#closed; at += zeros.length) {
        const length = Math.min(zeros.length, this.#options.fileBytes - at);
        await this.#pauseFilling(at / this.#options.fileBytes);
        await file.write([zeros.subarray(0, length)], at, this.#deadline("wal.fill"));
        await file.sync(this.#deadline("wal.fill"));
      }
    } finally {
      await file.close(this.#deadline("wal.close"));
    }
  }

  /**
   * Pauses preallocation while it is too far ahead of the writes to the current WAL file (see `FILL_AHEAD`).
   * @param filledShare how much of the new file is preallocated, from 0 to 1.
   */
  async #pauseFilling(filledShare: number): Promise<void> {
    while (!this.#closed && filledShare > FILL_AHEAD * this.#usedShare) {
      await new Promise<void>((resolve) => this.#continueFilling = resolve);
      this.#continueFilling = null;
    }
  }

  async #adopt(path: string): Promise<void> {
    const spare = `${this.#directory}/${this.#spareCount++}.spare`;
    await this.#io.disk.rename(path, spare, this.#deadline("wal.rename"));
    this.#spares.push(spare);
  }

  #deadline(op: string): Deadline {
    return this.#io.deadlines.in(op, FILE_MS);
  }
}
