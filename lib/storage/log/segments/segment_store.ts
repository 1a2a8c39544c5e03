/**
 * Performs the file operations on one log's segments: write, sync, scan, replace, truncate and remove.
 * Reads for consumers are in `segment_reader.ts`, and index files in `index_files.ts`. Callers decide when to create or delete a segment.
 */
import { type BufferPool, type Deadline, IoFailed, type WriteOptions } from "../../../io/mod.ts";
import {
  baseOffsetOf,
  BATCH_HEADER_BYTES,
  type BatchHeader,
  batchSize,
  hasValidCrc,
  lastOffsetOf,
  readBatchHeader,
  wholeBatchAt,
} from "../../../protocol/records/mod.ts";
import { type IndexDependencies, IndexFiles } from "./index_files.ts";
import { readAll } from "../../directory/file_cache.ts";
import { SegmentReader } from "./segment_reader.ts";
import { type Segment, segmentName } from "./segment.ts";

export interface StoreDependencies extends IndexDependencies {
  readonly pool: BufferPool;
  /** Waits until deleted logs no longer use this directory. */
  whenFree(directory: string): Promise<void>;
}

const FILE_MS = 30_000;
const SCAN_BYTES = 1024 * 1024;
/** Maximum number of bytes after a damaged batch that are searched for valid batches. */
const TORN_BYTES_MAX = 16 * 1024 * 1024;
const SWAP_SUFFIX = ".swap";
const SUFFIXES = [".log", ".index", ".timeindex", ".txnindex"] as const;
/** Suffix of an empty file whose name has the offset at which the log started when it last had no segment file. */
const START_SUFFIX = ".start";

/** The offsets in the names of a log's segment files and `.start` files, in ascending order. */
export interface LogFiles {
  readonly bases: readonly number[];
  readonly starts: readonly number[];
}

export function logFilesIn(entries: readonly { readonly name: string }[]): LogFiles {
  const offsetsOf = (suffix: string) =>
    entries.flatMap(({ name }) => /^\d{20}\./.test(name) && name.slice(20) === suffix ? [parseInt(name)] : []);
  return { bases: offsetsOf(".log"), starts: offsetsOf(START_SUFFIX) };
}

export class SegmentStore {
  readonly directory: string;
  readonly index: IndexFiles;
  readonly reader: SegmentReader;
  /** Called when the file of a segment is missing and has been created again. If null, the write fails instead. */
  onRecreated: ((segment: Segment) => void) | null = null;
  readonly #dependencies: StoreDependencies;
  #directoryMade: boolean;
  #mayExist = false;
  /** Whether files were created, renamed or removed since the last `syncNames`. */
  #namesDirty = false;
  /** True if the directory is newly created and `takeFresh` has not reported this yet. */
  #fresh = false;
  /** Offsets of the known `.start` files. `removeOthers` finds those from before the start. */
  #starts: readonly number[] = [];

  constructor(dependencies: StoreDependencies, directory: string, exists: boolean) {
    this.#dependencies = dependencies;
    this.directory = directory;
    this.index = new IndexFiles(dependencies, this);
    this.reader = new SegmentReader(dependencies.pool, this);
    this.#directoryMade = exists;
  }

  /** Whether the log may have a directory on the disk. False only if it certainly has none. */
  get mayExist(): boolean {
    return this.#directoryMade || this.#mayExist;
  }

  path(segment: { readonly base: number }, suffix: string): string {
    return `${this.directory}/${segmentName(segment.base)}${suffix}`;
  }

  /** Appends to the segment's file. The data is durable after `sync`. */
  async write(segment: Segment, chunks: readonly Uint8Array[], byteLength: number): Promise<void> {
    const { written } = segment;
    await this.#writeAt(segment, chunks, written);
    segment.written = written + byteLength;
  }

  /** Writes the batches of a large commit directly to the segment's file, bypassing the WAL. Does not sync. */
  async writeBypassingWal(
    segment: Segment,
    chunks: readonly Uint8Array[],
    position: number,
    byteLength: number,
    options: WriteOptions,
  ): Promise<void> {
    await this.#writeAt(segment, chunks, position, options);
    segment.bypassEnd = position + byteLength;
  }

  /** Replaces damaged bytes of the segment's file. The data is durable after `sync`. */
  async overwrite(segment: Segment, chunks: readonly Uint8Array[], position: number): Promise<void> {
    await this.#writeAt(segment, chunks, position);
    segment.truncations++;
    segment.synced = Math.min(segment.synced, position);
  }

  /** Writes to the segment's file. If the file has disappeared, creates it again: the missing bytes are a hole that can be repaired. */
  async #writeAt(segment: Segment, chunks: readonly Uint8Array[], position: number, options?: WriteOptions): Promise<void> {
    try {
      await this.#writeFile(segment, chunks, position, segment.made ? "write" : "create", options);
    } catch (error) {
      if (this.onRecreated === null || !(error instanceof IoFailed && error.code === "ENOENT")) throw error;
      this.expectNoDirectory();
      await this.#writeFile(segment, chunks, position, "create", options);
      this.onRecreated(segment);
    }
  }

  /** Creates the log's directory if necessary. */
  async #writeFile(
    segment: Segment,
    chunks: readonly Uint8Array[],
    position: number,
    mode: "write" | "create",
    options?: WriteOptions,
  ): Promise<void> {
    if (!this.#directoryMade) await this.makeDirectory();
    // The cache may still have a file with this name that a deleted log has created, but could not write.
    if (!segment.made) this.#dependencies.files.forget(this.path(segment, ".log"));
    await this.#dependencies.files.use(this.path(segment, ".log"), mode, async (file) => {
      // Remove old content: a deleted log or an interrupted large commit may have left a file with this name.
      if (!segment.made) await file.truncate(0, this.#deadline("segment.truncate"));
      await file.write(chunks, position, this.#deadline("segment.write"), options);
    });
    if (mode === "create") this.#namesDirty = true;
    segment.made = true;
  }

  async makeDirectory(): Promise<void> {
    await this.#dependencies.whenFree(this.directory);
    await this.#dependencies.io.disk.makeDirectory(this.directory, this.#deadline("segment.makeDirectory"));
    this.#directoryMade = this.#fresh = true;
  }

  /**
   * Syncs everything written so far to disk (fdatasync). After any error the caller must stop all writes of the node, because data may be
   * lost.
   */
  async sync(segment: Segment): Promise<void> {
    const { truncations } = segment;
    const end = Math.max(segment.written, segment.bypassEnd);
    if (segment.synced >= end) return;
    await this.#dependencies.files.use(this.path(segment, ".log"), "write", (file) => file.sync(this.#deadline("segment.sync")));
    // If the file was truncated meanwhile, the sync may not cover the bytes written since.
    if (segment.truncations === truncations) segment.synced = Math.max(segment.synced, end);
  }

  /** Returns whether the directory was created since the last call. The caller must then sync the parent directory. */
  takeFresh(): boolean {
    const fresh = this.#fresh;
    this.#fresh = false;
    return fresh;
  }

  /**
   * Marks the log's directory as needing a sync. Call this for a log that recovery found without a checkpoint: the previous process may
   * have crashed before it synced the directory.
   */
  foundWithoutCheckpoint(): void {
    this.#namesDirty = true;
    this.#fresh = true;
  }

  /** Syncs the directory, so that created, renamed and removed files survive a power loss. */
  async syncNames(): Promise<void> {
    if (!this.#namesDirty) return;
    this.#namesDirty = false;
    await this.#dependencies.io.disk.syncDirectory(this.directory, this.#deadline("segment.syncDirectory"));
  }

  /**
   * Visits the batches between the file positions `from` and `to` without verifying checksums. `visit` returns false to stop. Returns the
   * position where the scan stopped: `to`, an incomplete batch, or the batch for which `visit` returned false.
   * @param pause called before each batch. If it returns a promise, the scan waits. The log can change meanwhile, as during a read.
   */
  async scan(
    segment: { readonly base: number },
    from: number,
    to: number,
    visit: (bytes: Uint8Array, at: number, size: number, position: number) => boolean | void,
    pause?: () => Promise<void> | null,
  ): Promise<number> {
    let position = from;
    let want = SCAN_BYTES;
    while (position < to) {
      const piece = this.#dependencies.pool.take(Math.min(want, to - position));
      try {
        const { bytes } = piece;
        const count = await this.readSome(segment, bytes, position, this.#deadline("segment.scan"));
        let at = 0;
        for (let size; (size = wholeBatchAt(bytes, at, count)) > 0; at += size) {
          const paused = pause?.();
          if (paused) await paused;
          if (visit(bytes, at, size, position + at) === false) return position + at;
        }
        if (at === 0) {
          const size = count >= BATCH_HEADER_BYTES ? batchSize(bytes, 0) : 0;
          if (size <= want || size > to - position) return position;
          want = size;
        } else {
          want = SCAN_BYTES;
          position += at;
        }
      } finally {
        piece.release();
      }
    }
    return position;
  }

  /**
   * Removes all files that do not belong to `segments`: deleted segments, temporary files, and segments newer than the checkpoint.
   * Returns the base offsets of the segments whose log file exists.
   * @param keepSwaps true to keep the output files of compaction, which the WAL may still refer to.
   */
  async removeOthers(segments: readonly Segment[], keepSwaps: boolean): Promise<Set<number>> {
    const bases = new Set<number>();
    const known = new Set(segments.map(({ base }) => base));
    // The directory may still have the files of a deleted log, which are needed until that deletion is durable.
    await this.#dependencies.whenFree(this.directory);
    let entries;
    try {
      entries = await this.#dependencies.io.disk.list(this.directory, this.#deadline("log.list"));
    } catch (error) {
      if (!(error instanceof IoFailed && error.code === "ENOENT")) throw error;
      // The log was deleted before the restart. Let the next write create the directory again, because recovery may have to write to the
      // log until it reaches the WAL entry of the deletion.
      this.#directoryMade = false;
      return bases;
    }
    this.#mayExist = true; // An interrupted large commit can leave a directory for a log without records.
    this.#starts = logFilesIn(entries).starts;
    for (const { name, kind } of entries) {
      // Files with other names may be copies that an operator has made.
      if (kind !== "file" || !/^\d{20}\.(log|index|timeindex|txnindex|log\.swap)$/.test(name)) continue;
      const base = /^(\d{20})\.(log|index|timeindex|txnindex)$/.exec(name)?.[1];
      if (base !== undefined && known.has(Number(base))) {
        if (name.endsWith(".log")) bases.add(Number(base));
        continue;
      }
      if (keepSwaps && name.endsWith(SWAP_SUFFIX)) continue;
      await this.#removeFile(`${this.directory}/${name}`);
    }
    return bases;
  }

  /**
   * Creates the `.start` file for `start` if it is needed, and removes those that it replaces or that lie after `start`.
   * @returns whether a name has changed. It is durable after `syncNames`.
   */
  async markStart(start: number, isNeeded: boolean): Promise<boolean> {
    const outdated = this.#starts.filter((base) => isNeeded ? base !== start : base > start);
    const isMissing = isNeeded && !this.#starts.includes(start);
    if (!isMissing && outdated.length === 0) return false;
    if (isMissing) {
      try {
        if (!this.#directoryMade) await this.makeDirectory();
        const path = this.path({ base: start }, START_SUFFIX);
        const file = await this.#dependencies.io.disk.open(path, { mode: "create" }, this.#deadline("segment.create"));
        await file.close(this.#deadline("segment.close"));
      } catch (error) {
        // Deletions must work on a full disk, and without the directory. The next start of the node creates the file.
        if (error instanceof IoFailed && (error.code === "ENOSPC" || error.code === "ENOENT")) return false;
        throw error;
      }
    }
    for (const base of outdated) await this.#removeFile(this.path({ base }, START_SUFFIX));
    this.#starts = [...this.#starts.filter((base) => !outdated.includes(base)), ...isMissing ? [start] : []];
    return this.#namesDirty = true;
  }

  async sizeOf(segment: { readonly base: number }): Promise<number> {
    return await this.#dependencies.files.use(this.path(segment, ".log"), "read", (file) => file.size(this.#deadline("segment.size")));
  }

  /** Visits batches until one has a wrong checksum or `visit` returns false. Returns the position of that batch, or of the end. */
  scanValid(
    segment: Segment,
    to: number,
    visit: (header: BatchHeader, size: number, bytes: Uint8Array, at: number) => boolean,
  ): Promise<number> {
    return this.scan(segment, 0, to, (bytes, at, size) => hasValidCrc(bytes, at) && visit(readBatchHeader(bytes, at), size, bytes, at));
  }

  /**
   * Distinguishes corruption from a torn final write by searching for valid batches after the invalid batch at `from`.
   * @returns the end offset of the last valid batch found, which indicates corruption. -1 if there is none, which indicates a torn write.
   */
  async endAfterDamage(segment: Segment, from: number, to: number): Promise<number> {
    let end = -1;
    const bytes = new Uint8Array(Math.min(to - from, TORN_BYTES_MAX));
    const count = await this.readSome(segment, bytes, from, this.#deadline("segment.scan"));
    for (let at = 1; at + BATCH_HEADER_BYTES <= count; at++) {
      if (bytes[at + 16] !== 2 || wholeBatchAt(bytes, at, count) === 0) continue;
      if (baseOffsetOf(bytes, at) > segment.base && hasValidCrc(bytes, at)) end = Math.max(end, lastOffsetOf(bytes, at) + 1);
    }
    return end;
  }

  /** Closes the cached files and drops the loaded indexes of these segments. Call it before their files are moved or replaced. */
  forgetFiles(segments: readonly Segment[]): void {
    for (const segment of segments) {
      this.closeFiles(segment);
      this.#dependencies.indexes.forget(segment.index);
    }
  }

  closeFiles(segment: Segment): void {
    for (const suffix of SUFFIXES) this.#dependencies.files.forget(this.path(segment, suffix));
  }

  /** Replaces the old segments with the compacted one, whose swap file must be complete and synced. Can be repeated after a crash. */
  async finishSwap(old: readonly Segment[], segment: Segment): Promise<void> {
    this.forgetFiles(old);
    this.#dependencies.files.forget(this.swapPath(segment));
    await this.#ifExists(
      this.#dependencies.io.disk.rename(this.swapPath(segment), this.path(segment, ".log"), this.#deadline("compaction.rename")),
    );
    for (const replaced of old) {
      for (const suffix of replaced.base === segment.base ? SUFFIXES.slice(1) : SUFFIXES) {
        await this.#ifExists(this.#dependencies.io.disk.removeFile(this.path(replaced, suffix), this.#deadline("segment.remove")));
      }
    }
    // A concurrent reader may have opened an old file again. Close it, because its name now belongs to the compacted segment.
    this.forgetFiles(old);
    this.#namesDirty = true;
  }

  swapPath(segment: { readonly base: number }): string {
    return this.path(segment, ".log") + SWAP_SUFFIX;
  }

  /** Writes batches at `position` in the swap file, the temporary output file of a compaction. */
  async writeSwap(segment: { readonly base: number }, chunks: readonly Uint8Array[], position: number): Promise<void> {
    await this.#dependencies.files.use(this.swapPath(segment), "create", async (file) => {
      if (position === 0) await file.truncate(0, this.#deadline("compaction.write"));
      await file.write(chunks, position, this.#deadline("compaction.write"));
    });
  }

  async syncSwap(segment: { readonly base: number }): Promise<void> {
    await this.#dependencies.files.use(this.swapPath(segment), "write", (file) => file.sync(this.#deadline("compaction.sync")));
    await this.#dependencies.io.disk.syncDirectory(this.directory, this.#deadline("compaction.sync"));
  }

  async dropSwap(segment: { readonly base: number }): Promise<void> {
    await this.#removeFile(this.swapPath(segment));
  }

  /** Truncates the file to `segment.written` bytes. Returns its previous size. Leaves a shorter file unchanged. */
  async restoreSize(segment: Segment): Promise<number> {
    return await this.#dependencies.files.use(this.path(segment, ".log"), "write", async (file) => {
      const size = await file.size(this.#deadline("segment.size"));
      if (size > segment.written) await file.truncate(segment.written, this.#deadline("segment.truncate"));
      return size;
    });
  }

  /** Call this if the directory may be missing. The next write then creates it if necessary. */
  expectNoDirectory(): void {
    this.#directoryMade = false;
    this.#mayExist = true;
  }

  /** Adds `.deleted` to the file names of a segment. `remove` deletes the files later. */
  async retire(segment: Segment): Promise<void> {
    for (const suffix of SUFFIXES) {
      const path = this.path(segment, suffix);
      await this.#vacate(path, () => this.#dependencies.io.disk.rename(path, `${path}.deleted`, this.#deadline("segment.rename")));
    }
    this.#dependencies.indexes.forget(segment.index);
    this.#namesDirty = true;
  }

  removeIndexes(segment: Segment): Promise<void> {
    return this.remove(segment, false, SUFFIXES.slice(1));
  }

  /** Deletes the files of a segment. @param retired whether `retire` has renamed them. */
  async remove(segment: Segment, retired: boolean, suffixes: readonly string[] = SUFFIXES): Promise<void> {
    for (const suffix of suffixes) await this.#removeFile(this.path(segment, retired ? `${suffix}.deleted` : suffix));
    this.#dependencies.indexes.forget(segment.index);
  }

  /** Truncates the segment's file to `size` bytes. */
  async truncate(segment: Segment, size: number): Promise<void> {
    if (segment.made) {
      await this.#dependencies.files.use(
        this.path(segment, ".log"),
        "write",
        (file) => file.truncate(size, this.#deadline("segment.truncate")),
      );
    }
    segment.truncated(size);
  }

  /** Reads from the segment's file until `into` is full or the file ends. Returns the number of bytes read. */
  readSome(segment: { readonly base: number }, into: Uint8Array, position: number, deadline: Deadline): Promise<number> {
    return this.#dependencies.files.use(this.path(segment, ".log"), "read", (file) => readAll(file, into, position, deadline));
  }

  #removeFile(path: string): Promise<void> {
    return this.#vacate(path, () => this.#dependencies.io.disk.removeFile(path, this.#deadline("segment.remove")));
  }

  /** Runs `work`, which removes or renames the file at `path`, and closes the file. */
  async #vacate(path: string, work: () => Promise<void>): Promise<void> {
    this.#dependencies.files.forget(path);
    await this.#ifExists(work());
    // A read or a sync may have opened the file again. A new segment with the same name would write to the removed file.
    this.#dependencies.files.forget(path);
  }

  /** Waits for a file operation. Ignores its error if the file does not exist. */
  async #ifExists(work: Promise<void>): Promise<void> {
    try {
      await work;
    } catch (error) {
      if (!(error instanceof IoFailed && error.code === "ENOENT")) throw error;
    }
  }

  #deadline(op: string): Deadline {
    return this.#dependencies.io.deadlines.in(op, FILE_MS);
  }
}
