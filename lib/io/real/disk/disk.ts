/**
 * Reads and writes files on the runtime's thread pool.
 *
 * When a call exceeds its deadline, the caller gets an error, but the system call keeps running and keeps using the caller's buffer.
 *
 * A slow sync blocks a pool thread, which can delay unrelated reads by seconds. `SyncGate` therefore limits the number of concurrent syncs.
 */
import fs from "node:fs";
import type { Deadline, Deadlines } from "../../deadline.ts";
import type { MemoryRelief } from "../garbage.ts";
import { IoFailed } from "../../errors.ts";
import type { Disk, DiskFile, OpenOptions, WriteOptions } from "../../io.ts";
import { SyncGate } from "../../sync_gate.ts";
import { BLOCK_BYTES, DirectBuffers } from "./direct_buffers.ts";
import { lockFile } from "./lock.ts";
import { isBun, isWindows } from "../runtime.ts";

/** Maximum number of chunks per system call (IOV_MAX on Linux). */
const CHUNKS_PER_CALL = 1024;
/** Minimum size of a write that uses direct I/O. Direct I/O costs four extra system calls, which is too much for smaller writes. */
const DIRECT_BYTES_MIN = 128 * 1024;
/** Windows has no O_DSYNC, and on macOS it leaves the data in the cache of the drive. There, a sync follows each durable write. */
const HAS_DURABLE_WRITES = process.platform === "linux";
const NEEDS_FULL_SYNC = isBun && process.platform === "darwin";
/** Waits before the retries of a rename on Windows. */
const RENAME_BACKOFF_MS = [10, 20, 50, 100, 200, 500, 1000, 2000];

const { O_RDONLY, O_RDWR, O_CREAT, O_EXCL, O_DSYNC, O_DIRECT } = fs.constants;
const FLAGS = { read: O_RDONLY, write: O_RDWR, create: O_RDWR | O_CREAT, exclusive: O_RDWR | O_CREAT | O_EXCL } as const;

/**
 * Creates the `Disk` for the real file system.
 * @param relief triggers garbage collection after large reads if memory use is high. Null if the process has no soft memory limit.
 */
export function createRealDisk(deadlines: Deadlines, relief: MemoryRelief | null = null, direct = new DirectBuffers()): Disk {
  const syncs = new SyncGate(deadlines);
  const shared = { deadlines, syncs, relief, direct };
  const call = <T>(op: string, path: string, deadline: Deadline, start: (done: Done<T>) => void): Promise<T> =>
    deadlines.guard(deadline, { path }, promised(op, path, start));

  return {
    async open(path, options, deadline) {
      const opening = promised<number>("open", path, (done) => fs.open(path, flagsOf(options), 0o600, done));
      // Closes a file that opens after the deadline, because the caller has already received an error.
      const fd = await deadlines.guard(deadline, { path }, opening, (late) => "ok" in late && fs.close(late.ok, () => {}));
      return new RealFile(path, fd, options.durableWrites === true, shared);
    },
    async list(path, deadline) {
      const entries = await call<fs.Dirent[]>("list", path, deadline, (done) => fs.readdir(path, { withFileTypes: true }, done));
      return entries
        .filter((entry) => entry.isFile() || entry.isDirectory())
        .map((entry) => ({ name: entry.name, kind: entry.isDirectory() ? "directory" as const : "file" as const }))
        .sort((a, b) => a.name < b.name ? -1 : 1);
    },
    makeDirectory: (path, deadline) =>
      call("make directory", path, deadline, (done) => fs.mkdir(path, { recursive: true, mode: 0o700 }, (error) => done(error, undefined))),
    rename: (from, to, deadline) => call("rename", from, deadline, (done) => rename(from, to, deadlines, done)),
    removeFile: (path, deadline) => call("remove", path, deadline, (done) => fs.unlink(path, (error) => done(error, undefined))),
    removeDirectory: (path, deadline) =>
      call("remove directory", path, deadline, (done) => fs.rm(path, { recursive: true, force: true }, (error) => done(error, undefined))),
    async syncDirectory(path, deadline) {
      // Windows syncs only handles with write access.
      const fd = await call<number>("open", path, deadline, (done) => fs.open(path, isWindows ? O_RDWR : O_RDONLY, done));
      const syncing = syncs.run(deadline, () => sync("sync directory", path, fd));
      try {
        await deadlines.guard(deadline, { path }, syncing);
      } finally {
        // Closes the directory only after the sync has really ended, which can be after the deadline.
        const close = () => fs.close(fd, () => {});
        syncing.then(close, close);
      }
    },
    async space(path, deadline) {
      const { blocks, bavail, bsize } = await call<fs.StatsFs>("statfs", path, deadline, (done) => fs.statfs(path, done));
      // Network file systems without a limit report 8 EiB, which a number cannot hold exactly.
      const bytesOf = (count: number) => Math.min(count * bsize, Number.MAX_SAFE_INTEGER);
      return { totalBytes: bytesOf(blocks), freeBytes: bytesOf(bavail) };
    },
    lock: async (path, _deadline) => lockFile(path),
  };
}

/** Objects that all open files of a disk share. */
interface FileDependencies {
  readonly deadlines: Deadlines;
  readonly syncs: SyncGate;
  readonly relief: MemoryRelief | null;
  readonly direct: DirectBuffers;
}

class RealFile implements DiskFile {
  readonly path: string;
  readonly #fd: number;
  readonly #durableWrites: boolean;
  readonly #deadlines: Deadlines;
  readonly #syncs: SyncGate;
  readonly #relief: MemoryRelief | null;
  readonly #direct: DirectBuffers;
  #isClosed = false;

  constructor(path: string, fd: number, durableWrites: boolean, { deadlines, syncs, relief, direct }: FileDependencies) {
    this.path = path;
    this.#fd = fd;
    this.#durableWrites = durableWrites;
    this.#deadlines = deadlines;
    this.#syncs = syncs;
    this.#relief = relief;
    this.#direct = direct;
  }

  write(chunks: readonly Uint8Array[], offset: number, deadline: Deadline, options?: WriteOptions): Promise<void> {
    const work = this.#durableWrites
      ? this.#syncs.run(deadline, () => this.#writeDurably(chunks, offset))
      : options?.bypassCache === true
      ? this.#writeUncached(chunks, offset)
      : this.#writeAll(chunks, offset);
    return this.#deadlines.guard(deadline, this, work);
  }

  sync(deadline: Deadline): Promise<void> {
    const work = this.#syncs.run(deadline, () => sync("sync", this.path, this.#fd));
    return this.#deadlines.guard(deadline, this, work);
  }

  read(into: Uint8Array, offset: number, deadline: Deadline): Promise<number> {
    this.#relief?.received(into.length);
    return this.#deadlines.guard(
      deadline,
      this,
      promised<number>("read", this.path, (done) => fs.read(this.#fd, into, 0, into.length, offset, done)),
    );
  }

  async size(deadline: Deadline): Promise<number> {
    const stat = promised<fs.Stats>("stat", this.path, (done) => fs.fstat(this.#fd, done));
    return (await this.#deadlines.guard(deadline, this, stat)).size;
  }

  truncate(size: number, deadline: Deadline): Promise<void> {
    const work = promised<void>("truncate", this.path, (done) => fs.ftruncate(this.#fd, size, (error) => done(error, undefined)));
    return this.#deadlines.guard(deadline, this, work);
  }

  close(deadline: Deadline): Promise<void> {
    this.#isClosed = true;
    const work = promised<void>("close", this.path, (done) => fs.close(this.#fd, (error) => done(error ?? null, undefined)));
    return this.#deadlines.guard(deadline, this, work);
  }

  #writeDurably(chunks: readonly Uint8Array[], offset: number): Promise<void> {
    const written = this.#writeAll(chunks, offset);
    return HAS_DURABLE_WRITES ? written : written.then(() => sync("sync", this.path, this.#fd));
  }

  /** Writes the block-aligned middle of the data with direct I/O. The unaligned start and end go through the page cache. */
  async #writeUncached(chunks: readonly Uint8Array[], offset: number): Promise<void> {
    const start = Math.ceil(offset / BLOCK_BYTES) * BLOCK_BYTES;
    const end = Math.floor(chunks.reduce((sum, { length }) => sum + length, offset) / BLOCK_BYTES) * BLOCK_BYTES;
    const blocks = end - start < DIRECT_BYTES_MIN ? null : this.#direct.take(end - start);
    if (blocks === null) return await this.#writeAll(chunks, offset);
    let position = start;
    try {
      if (start > offset) await this.#writeAll([fill(new Uint8Array(start - offset), chunks)], offset);
      position += await this.#writeDirect(fill(blocks, dropBytes(chunks, start - offset)), start);
    } finally {
      this.#direct.release();
    }
    await this.#writeAll(dropBytes(chunks, position - offset), position);
  }

  /** Writes `blocks` with direct I/O. Returns the number of bytes written, or 0 if direct I/O is not possible. */
  async #writeDirect(blocks: Uint8Array, offset: number): Promise<number> {
    if (this.#isClosed) return 0;
    let fd: number | null = null;
    try {
      // Opens this file again. This path works even if the file was renamed or deleted.
      fd = await promised<number>("open", this.path, (done) => fs.open(`/proc/self/fd/${this.#fd}`, O_RDWR | O_DIRECT, done));
      return this.#isClosed ? 0 : await promised<number>("write", this.path, (done) => fs.writev(fd!, [blocks], offset, done));
    } catch (error) {
      if (error instanceof IoFailed && error.code === "EINVAL") this.#direct.disable();
      else if (fd !== null) throw error;
      return 0;
    } finally {
      if (fd !== null) fs.close(fd, () => {});
    }
  }

  /**
   * Writes all chunks, usually with one system call. If the kernel writes only a part (nearly full disk, signals), another call writes the
   * rest.
   */
  #writeAll(chunks: readonly Uint8Array[], offset: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const step = (rest: readonly Uint8Array[], at: number) => {
        // The caller may close the file after the deadline. Its descriptor can then belong to another file.
        if (this.#isClosed) return reject(new IoFailed("write", this.path, "EBADF"));
        const wrote = (error: NodeJS.ErrnoException | null, count: number) => {
          if (error !== null) return reject(failed("write", this.path, error));
          const after = dropBytes(rest, count);
          if (after.length === 0) return resolve();
          if (count === 0) return reject(new IoFailed("write", this.path, "EIO"));
          step(after, at + count);
        };
        if (rest.length === 1) fs.write(this.#fd, rest[0]!, 0, rest[0]!.length, at, wrote);
        else fs.writev(this.#fd, rest.length > CHUNKS_PER_CALL ? rest.slice(0, CHUNKS_PER_CALL) : rest, at, wrote);
      };
      if (chunks.length === 0) resolve();
      else step(chunks, offset);
    });
  }
}

type Done<T> = (error: NodeJS.ErrnoException | null, value: T) => void;

function promised<T>(op: string, path: string, start: (done: Done<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    start((error, value) => error === null || error === undefined ? resolve(value) : reject(failed(op, path, error)));
  });
}

function sync(op: "sync" | "sync directory", path: string, fd: number): Promise<void> {
  const synced = promised<void>(op, path, (done) => (op === "sync" ? fs.fdatasync : fs.fsync)(fd, done));
  if (!NEEDS_FULL_SYNC) return synced;
  return synced.then(() => import("./full_sync.ts")).then(({ fullSync }) => promised<void>(op, path, (done) => fullSync(fd, done)));
}

/**
 * Renames a file or directory. Windows cannot replace an open file, or rename a directory with open files. The retries give readers and
 * virus scanners time to close them.
 */
function rename(from: string, to: string, deadlines: Deadlines, done: Done<void>, attempt = 0): void {
  fs.rename(from, to, (error) => {
    const backoffMs = RENAME_BACKOFF_MS[attempt];
    if (!isWindows || (error?.code !== "EPERM" && error?.code !== "EBUSY") || backoffMs === undefined) return done(error);
    fs.stat(to, (missing, target) => {
      // Windows reports an existing directory with the same code.
      if (!missing && target.isDirectory()) return done(Object.assign(error, { code: "EEXIST" }));
      deadlines.wake(deadlines.in("rename again", backoffMs), () => rename(from, to, deadlines, done, attempt + 1));
    });
  });
}

function failed(op: string, path: string, error: NodeJS.ErrnoException): IoFailed {
  return new IoFailed(op, path, error.code ?? error.name, { cause: error });
}

function flagsOf({ mode, durableWrites }: OpenOptions): number {
  return FLAGS[mode] | (durableWrites === true && HAS_DURABLE_WRITES ? O_DSYNC : 0);
}

/** Fills `target` with the first bytes of `chunks`, and returns it. */
function fill(target: Uint8Array, chunks: readonly Uint8Array[]): Uint8Array {
  for (let index = 0, at = 0; at < target.length; at += chunks[index++]!.length) {
    target.set(chunks[index]!.subarray(0, target.length - at), at);
  }
  return target;
}

/** Returns `chunks` without their first `count` bytes and without empty chunks. */
function dropBytes(chunks: readonly Uint8Array[], count: number): readonly Uint8Array[] {
  let index = 0;
  while (index < chunks.length && chunks[index]!.length <= count) count -= chunks[index++]!.length;
  if (index === chunks.length) return [];
  return count === 0 ? chunks.slice(index) : [chunks[index]!.subarray(count), ...chunks.slice(index + 1)];
}
