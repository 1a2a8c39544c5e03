/**
 * Reads and writes the three index files of each segment of one log. The files are loaded when needed. They are never synced, because a
 * missing or wrong index is rebuilt from the log.
 */
import { type Deadline, type Io, IoFailed } from "../../../io/mod.ts";
import type { Int64 } from "../../../protocol/mod.ts";
import { hasValidCrc, readBatchHeader } from "../../../protocol/records/mod.ts";
import { CorruptLog, isFileDamage } from "../../errors.ts";
import { type FileCache, readAll } from "../../directory/file_cache.ts";
import type { IndexCache } from "./index_cache.ts";
import { ABORTED_ENTRY_BYTES, abortedBy, type AbortedEntry } from "./aborted_transactions.ts";
import { hasMatchingChecksums, isPlausibleIndex, OFFSET_ENTRY_BYTES, TIME_ENTRY_BYTES } from "./index_entries.ts";
import type { Segment } from "./segment.ts";

export interface IndexDependencies {
  readonly io: Io;
  readonly files: FileCache;
  readonly indexes: IndexCache;
}

/** The segment files from which an index is rebuilt. See `SegmentStore`. */
interface IndexedFiles {
  path(segment: Segment, suffix: string): string;
  scan(
    segment: Segment,
    from: number,
    to: number,
    visit: (bytes: Uint8Array, at: number, size: number, position: number) => boolean | void,
    pause?: () => Promise<void> | null,
  ): Promise<number>;
}

const FILE_MS = 30_000;
/**
 * Minimum number of new index entries before the active segment's index files are written.
 * A restart may lose the unwritten entries. This only makes reads scan up to 512 KiB more of the segment (4 KiB per entry).
 */
const INDEX_ENTRIES_MIN = 128;

export class IndexFiles {
  readonly #dependencies: IndexDependencies;
  readonly #store: IndexedFiles;

  constructor(dependencies: IndexDependencies, store: IndexedFiles) {
    this.#dependencies = dependencies;
    this.#store = store;
  }

  /** Writes new index entries to the index files. For the active segment, does nothing until there are `INDEX_ENTRIES_MIN` new entries. */
  async write(segment: Segment, isActive: boolean): Promise<void> {
    const { index } = segment;
    if (!index.isDirty || !segment.made || isActive && index.newCount < INDEX_ENTRIES_MIN) return;
    const { offsetCount, timeCount, abortedCount } = index;
    const taken = index.take(segment.written, segment.size);
    if (taken.offsets.length === 0 && taken.times.length === 0 && taken.aborted.length === 0) return;
    try {
      await this.#writeFile(segment, ".index", taken.offsets, offsetCount * OFFSET_ENTRY_BYTES);
      await this.#writeFile(segment, ".timeindex", taken.times, timeCount * TIME_ENTRY_BYTES);
      if (taken.aborted.length > 0) await this.#writeFile(segment, ".txnindex", taken.aborted, abortedCount * ABORTED_ENTRY_BYTES);
    } catch (error) {
      if (!(error instanceof IoFailed)) throw error;
      // The write failed. The entries stay in memory for the next attempt, and the checkpoint continues, because a restart can rebuild the
      // index.
      return this.#dependencies.io.coveragePoint("storage.index.unwritten");
    }
    index.written(taken);
    if (index.loaded !== null) this.#dependencies.indexes.touch(index);
  }

  /**
   * Loads the index files. If they are missing or wrong, rebuilds the index from the log. @param isDense whether the segment has no gaps
   * between its offsets.
   * @throws {CorruptLog} if the log is damaged, too, and the rebuilt index would lack aborted transactions.
   */
  async load(segment: Segment, isDense: boolean): Promise<void> {
    const { index } = segment;
    if (index.isComplete) return this.#dependencies.indexes.touch(index);
    if (segment.isIndexLost) throw this.#lost(segment);
    await this.#readFiles(segment);
    if (!index.isComplete) await this.rebuild(segment, isDense);
  }

  /** Like `load`, for callers that can do without the index: they begin at the start of the segment then. */
  async loadIfPossible(segment: Segment, isDense: boolean): Promise<void> {
    try {
      await this.load(segment, isDense);
    } catch (error) {
      if (!isFileDamage(error)) throw error;
    }
  }

  /** Reads the index files again, even if they are in memory. Returns false if they are damaged. The next `load` then rebuilds the index. */
  async verify(segment: Segment): Promise<boolean> {
    const { index } = segment;
    const { version, offsetCount, timeCount, abortedCount } = index;
    if (offsetCount + abortedCount === 0 || await this.#readFiles(segment)) return true;
    // The result means nothing if the files were written meanwhile.
    if (index.version !== version || index.offsetCount + index.timeCount + index.abortedCount !== offsetCount + timeCount + abortedCount) {
      return true;
    }
    index.loaded = null;
    this.#dependencies.indexes.forget(index);
    return false;
  }

  /** Reads the index files into memory. Returns false if they are missing or wrong. */
  async #readFiles(segment: Segment): Promise<boolean> {
    const { index } = segment;
    try {
      const { version } = index;
      const { offsetsCrc, timesCrc, abortedCrc } = index;
      const offsets = new Uint8Array(index.offsetCount * OFFSET_ENTRY_BYTES);
      const times = new Uint8Array(index.timeCount * TIME_ENTRY_BYTES);
      const aborted = new Uint8Array(index.abortedCount * ABORTED_ENTRY_BYTES);
      const deadline = this.#deadline("index.read");
      const isWhole = await this.#readFile(segment, ".index", offsets, deadline) &&
        await this.#readFile(segment, ".timeindex", times, deadline) &&
        await this.#readFile(segment, ".txnindex", aborted, deadline);
      const read = { offsets, times, aborted };
      if (isWhole && isPlausibleIndex(read, segment.written) && hasMatchingChecksums(read, { offsetsCrc, timesCrc, abortedCrc })) {
        // If new entries were written to the files after the read began, its result is incomplete. `load` then rebuilds the index.
        const isCurrent = version === index.version && offsets.length === index.offsetCount * OFFSET_ENTRY_BYTES &&
          times.length === index.timeCount * TIME_ENTRY_BYTES &&
          aborted.length === index.abortedCount * ABORTED_ENTRY_BYTES;
        if (isCurrent) index.loaded = read;
        this.#dependencies.indexes.touch(index);
        return true;
      }
    } catch (error) {
      if (!(error instanceof IoFailed)) throw error;
    }
    return false;
  }

  /**
   * Rebuilds the in-memory index by scanning the segment file. The next checkpoint writes the index files.
   * Keeps the existing entries for abort markers that are still only in memory, because the scan cannot see those markers.
   */
  async rebuild(segment: Segment, isDense: boolean, intervalBytes = 4096): Promise<void> {
    this.#dependencies.io.coveragePoint("storage.index.rebuild");
    const { index } = segment;
    const { abortedCount, version } = index;
    const aborted: AbortedEntry[] = [];
    const entries: number[] = [];
    const times: { readonly timestamp: Int64; readonly relativeOffset: number }[] = [];
    let maxTimestamp: Int64 = -1;
    let bytesSinceEntry = 0, maxTimestampOffset = 0, expected = segment.base;
    let isDamaged = false;
    const { written } = segment;
    const stop = await this.#store.scan(segment, 0, written, (bytes, at, size, position) => {
      const header = readBatchHeader(bytes, at);
      const relative = header.baseOffset + header.lastOffsetDelta - segment.base;
      if (header.maxTimestamp > maxTimestamp) [maxTimestamp, maxTimestampOffset] = [header.maxTimestamp, relative];
      const follows = isDense ? header.baseOffset === expected : header.baseOffset >= expected;
      expected = header.baseOffset + header.lastOffsetDelta + 1;
      // Index only intact batches, because readers trust the index.
      const isIntact = follows && hasValidCrc(bytes, at);
      isDamaged ||= !isIntact;
      if (bytesSinceEntry > intervalBytes && isIntact) {
        entries.push(relative, position);
        // The timestamps of a damaged batch are unknown. A later time entry could hide them from a search after the repair.
        if (!isDamaged) times.push({ timestamp: maxTimestamp, relativeOffset: maxTimestampOffset });
        bytesSinceEntry = 0;
      }
      bytesSinceEntry += size;
      const transaction = isIntact ? abortedBy(bytes, at) : null;
      if (transaction !== null) aborted.push(transaction);
    });
    // A truncation or another rebuild has replaced the entries during this scan, which may have seen batches that are gone now.
    if (index.version !== version) return;
    // A checkpoint has written aborted transactions to the index file during this scan. They may come from batches that the scan did not
    // see, so scan again.
    if (index.abortedCount > abortedCount) return await this.rebuild(segment, isDense, intervalBytes);
    const unwritten = index.newAbortedFrom(expected);
    const isScanIncomplete = isDamaged || stop < written;
    const missesAborted = index.hasAborted && aborted.length + unwritten.length !== index.abortedTotal;
    segment.isIndexLost ||= isScanIncomplete && missesAborted;
    if (segment.isIndexLost) throw this.#lost(segment);
    index.clear();
    for (const transaction of [...aborted, ...unwritten]) index.addAborted(transaction);
    for (let i = 0; i < entries.length; i += 2) index.add(entries[i]!, entries[i + 1]!);
    for (const { timestamp, relativeOffset } of times) index.addTime(timestamp, relativeOffset);
  }

  #lost(segment: Segment): CorruptLog {
    return new CorruptLog(`Cannot rebuild the index of "${this.#store.path(segment, ".log")}": the segment is damaged`);
  }

  async #writeFile(segment: Segment, suffix: string, bytes: Uint8Array, at: number): Promise<void> {
    if (bytes.length === 0 && at > 0) return;
    await this.#dependencies.files.use(this.#store.path(segment, suffix), "create", async (file) => {
      await file.write([bytes], at, this.#deadline("index.write"));
      if (at === 0) await file.truncate(bytes.length, this.#deadline("index.write"));
    });
  }

  async #readFile(segment: Segment, suffix: string, into: Uint8Array, deadline: Deadline): Promise<boolean> {
    if (into.length === 0) return true;
    return await this.#dependencies.files.use(this.#store.path(segment, suffix), "read", (file) => readAll(file, into, 0, deadline)) ===
      into.length;
  }

  #deadline(op: string): Deadline {
    return this.#dependencies.io.deadlines.in(op, FILE_MS);
  }
}
