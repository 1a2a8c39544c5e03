/**
 * The expected content of one partition: its batches, the log start, and the end of the acknowledged records. Everything that the storage
 * returns is compared with this model.
 */
import { batchSize, decodeBatch, readInt32, readOffset } from "../../protocol/records/mod.ts";
import { formatRecordId } from "../disk/types.ts";
import { Violation } from "../world.ts";
import type { RetentionLimits } from "./limits.ts";
import { areEqual, bytesOf, type NewBatch, type StoredBatch } from "./stored_batch.ts";
import { type ModelTransaction, TransactionList } from "./transaction_list.ts";

const DECODED_MAX = 1 << 20;

export class PartitionModel {
  readonly name: string;
  readonly limits: RetentionLimits;
  /** All batches of the log in offset order. Only the log of a follower can have gaps between them. */
  #batches: StoredBatch[] = [];
  /** Cached list of the transactions in the log. Reset to null when batches are removed, and rebuilt on the next use. */
  #transactions: TransactionList | null = null;
  /** The batches in the log, keyed by the id of their first record. */
  readonly #byRecordId = new Map<number, StoredBatch>();
  /** Log end offset while the log is empty. */
  #emptyEnd = 0;
  /**
   * All batches that were ever in the log, including deleted ones. A deleted batch can reappear after a power loss if the disk only
   * pretended to sync the deletion.
   */
  readonly #everStored: StoredBatch[] = [];
  /** Records below this offset were acknowledged, or returned to a reader. They must survive every restart. */
  acknowledgedEnd = 0;
  /** The most recent log start offset that the storage has reported. It must never decrease. */
  start = 0;
  /** The highest offset that a client has passed to a request to delete records. */
  requestedStart = 0;
  /** Target offset of the truncation in progress, or null. */
  #truncatingTo: number | null = null;
  /** Size of the batches that the latest truncation has removed. */
  #truncatedBytes = 0;
  /** Start offset of the empty log that is about to replace the current one (`resetTo`). Null if no replacement is in progress. */
  #restartingAt: number | null = null;
  /** The largest high watermark that the simulated leader has sent. Used only for a follower's log. */
  committedEnd = 0;
  /** True if the log is no longer checked, because its content is unknown: the disk only pretended to sync and then lost power. */
  isUnknown = false;
  /** Number of truncations so far. If it changes during a read, the result of that read is not checked. */
  truncations = 0;
  /** True if the storage has taken the log offline because of an injected disk fault. The next start tries to open it again. */
  isOffline = false;

  /** True for the log of a follower, which may have gaps between its batches. */
  readonly hasGaps: boolean;

  constructor(name: string, limits: RetentionLimits, hasGaps: boolean) {
    this.name = name;
    this.limits = limits;
    this.hasGaps = hasGaps;
  }

  get isCompacted(): boolean {
    return this.limits.isCompacted;
  }
  get isRetained(): boolean {
    return this.limits.isRetained;
  }

  get end(): number {
    const last = this.#batches.at(-1);
    return last === undefined ? this.#emptyEnd : last.last + 1;
  }

  get batches(): readonly StoredBatch[] {
    return this.#batches;
  }
  get transactions(): TransactionList {
    return this.#transactions ??= new TransactionList(this.#batches);
  }

  /** Returns the outcome of the transaction to which the record at `offset` belongs, or "none" if it belongs to none. */
  outcomeAt(offset: number): ModelTransaction["outcome"] | "none" {
    const batch = this.#batches[this.#indexOf(offset)];
    return batch === undefined ? "none" : this.transactions.of(batch)?.outcome ?? "none";
  }

  /** Adds a batch that was appended at offset `base`. @param bytes the batch as readers must get it, with offset and leader epoch. */
  appended(batch: NewBatch, base: number, epoch: number, bytes: Uint8Array): StoredBatch {
    if (base !== this.end) this.#violated(`an append got offset ${base}, but the log ended at ${this.end}`);
    const stored = { ...batch, bytes, base, last: base + batch.recordIds.length - 1, epoch, earlier: this.placeOf(batch) };
    this.copied(stored);
    return stored;
  }

  /** Adds a batch that a follower has copied. The leader has chosen its offset. */
  copied(batch: StoredBatch): void {
    this.#batches.push(batch);
    this.#transactions?.add(batch);
    this.#byRecordId.set(batch.recordIds[0]!, batch);
    this.#everStored.push(batch);
  }

  *newestFirst(): Iterable<StoredBatch> {
    for (let at = this.#batches.length; at-- > 0;) yield this.#batches[at]!;
  }

  /**
   * True if the simulated leader should send a batch that begins before the log start offset and ends after it.
   * This needs an empty log that may have gaps. The parity of the start offset serves as a coin flip, so that only some runs do it.
   */
  get isSplitAtStart(): boolean {
    return this.hasGaps && this.#batches.length === 0 && this.start === this.#emptyEnd && this.start % 2 === 1;
  }

  /** Looks up a batch in the log. Returns the stored batch, which includes its offset, or null if it is not there. */
  placeOf({ recordIds }: NewBatch): StoredBatch | null {
    return this.#byRecordId.get(recordIds[0]!) ?? null;
  }

  /** Marks all records below `end` as acknowledged. They must survive every restart. */
  acknowledge(end: number): void {
    const stored = this.#truncatingTo === null ? end : Math.min(end, this.batchBoundary(this.#truncatingTo));
    this.acknowledgedEnd = Math.max(this.acknowledgedEnd, stored);
  }

  get isCutting(): boolean {
    return this.#truncatingTo !== null || this.#restartingAt !== null;
  }

  /** Checks a log start offset that the storage has reported. */
  sawStart(start: number): void {
    if (start < this.start) this.#violated(`the log start went back from ${this.start} to ${start}`);
    if (!this.isRetained && start > this.requestedStart) {
      this.#violated(`the log starts at ${start}, but clients requested at most ${this.requestedStart}`);
    }
    if (start > this.requestedStart) {
      const batches = this.#batches.slice(this.#indexOf(Math.max(this.start, this.requestedStart)));
      const problem = this.limits.retiredTooEarly(batches, start, this.#truncatedBytes);
      if (problem !== null) this.#violated(problem);
    }
    this.start = start;
  }

  /** Call this after a clean stop, which makes all records durable: from now on they must survive every restart. */
  closedCleanly(): void {
    if (!this.isUnknown && !this.isOffline && !this.isCutting) this.acknowledge(this.end);
  }

  /** Call this before truncating the log to `offset`. From then on, records at or above `offset` need not survive a restart. */
  truncationStarted(offset: number): void {
    this.#truncatingTo = offset;
    this.truncations++;
    this.acknowledgedEnd = Math.min(this.acknowledgedEnd, this.batchBoundary(offset));
  }

  truncationDone(start: number, logEnd: number): void {
    // Check the log start before removing the truncated batches: retention may have deleted records when the log was still longer.
    this.sawStart(start);
    const end = this.batchBoundary(this.#truncatingTo!);
    this.#truncatingTo = null;
    this.#truncatedBytes = bytesOf(this.#batches.slice(this.#indexOf(end)));
    this.#dropFrom(end);
    if (logEnd !== end) this.#violated(`the log ends at ${logEnd} after a truncation to ${end}`);
  }

  /** Call this before replacing the log with an empty one that starts at `offset`. If a crash interrupts this, either log may survive. */
  restartStarted(offset: number): void {
    this.#restartingAt = offset;
    this.truncations++;
  }

  restartDone(start: number, end: number): void {
    const offset = this.#restartingAt!;
    if (start !== offset || end !== offset) this.#violated(`the log has offsets ${start} to ${end} after it restarted at ${offset}`);
    this.#restartingAt = null;
    this.#batches = [];
    this.#transactions = null;
    this.#byRecordId.clear();
    this.#emptyEnd =
      this.start =
      this.requestedStart =
      this.acknowledgedEnd =
        offset;
  }

  /** Call this if a truncation or `resetTo` was refused. The log is then unchanged. */
  changeRefused(): void {
    this.#truncatingTo = this.#restartingAt = null;
  }

  /**
   * Checks a log's start and end offsets after a restart: only unacknowledged batches may be missing. Then marks all recovered batches as
   * acknowledged, so that they must survive later restarts.
   * @param epochAt returns the leader epoch of a record in the log.
   */
  recovered(start: number, end: number, epochAt: (offset: number) => number = (offset) => this.epochAt(offset)): void {
    this.#truncatingTo = null;
    if (this.#restartingAt !== null && start === this.#restartingAt) return this.restartDone(start, end);
    this.#restartingAt = null;
    if (end < this.acknowledgedEnd) {
      this.#violated(`the log ends at ${end} after a restart, but everything below ${this.acknowledgedEnd} was acknowledged`);
    }
    if (end > this.end) this.#violated(`the log ends at ${end} after a restart, but only offsets below ${this.end} were appended`);
    if (end !== this.batchBoundary(end)) this.#violated(`the log ends at ${end} after a restart, in the middle of a batch`);
    this.sawStart(start);
    this.#dropFrom(end);
    this.#restoreCopies(epochAt);
    this.acknowledgedEnd = end;
  }

  /**
   * Updates the model if crash recovery restored an earlier write of an unacknowledged batch. This happens as follows:
   * 1. A power loss interrupts the write of the batch to the WAL, so its end is missing.
   * 2. The batch is written again with a newer leader epoch, but this time only its end reaches the disk.
   * 3. Both writes end with the same bytes, so the first write is now complete and valid.
   */
  #restoreCopies(epochAt: (offset: number) => number): void {
    for (let at = this.#batches.length - 1; at >= 0; at--) {
      const { base, epoch, recordIds } = this.#batches[at]!;
      const found = epochAt(base);
      if (base < this.acknowledgedEnd || found === epoch) return;
      const copy = this.#everStored.find((one) => one.base === base && one.epoch === found && one.recordIds[0] === recordIds[0]);
      if (copy === undefined) return;
      this.#batches[at] = copy;
      this.#byRecordId.set(recordIds[0]!, copy);
      this.#transactions = null;
    }
  }

  /**
   * Resets the model to match the recovered log. Call this after a faulty disk has lost synced data.
   * Tolerates the loss of acknowledged batches, but still checks the remaining ones for gaps and wrong content.
   */
  recoveredFromLies(start: number, end: number, chunks: readonly Uint8Array[]): void {
    this.#truncatingTo = this.#restartingAt = null;
    this.committedEnd = Math.min(this.committedEnd, end);
    const found: StoredBatch[] = [];
    for (const chunk of chunks) {
      for (let at = 0, size; at < chunk.length; at += size) {
        size = batchSize(chunk, at);
        const base = readOffset(chunk, at);
        const next = found.at(-1) === undefined ? base : found.at(-1)!.last + 1;
        if (base !== next && !this.hasGaps) this.#violated(`offsets ${next} to ${base - 1} are missing`);
        const stored = this.#everStored.find((one) => one.base === base && areEqual(one.bytes, chunk, at, size));
        if (stored === undefined) this.#violated(`the batch at offset ${base} was never written there`);
        found.push(stored);
      }
    }
    this.#batches = found;
    this.#transactions = null;
    this.#byRecordId.clear();
    for (const stored of found) this.#byRecordId.set(stored.recordIds[0]!, stored);
    this.#emptyEnd = Math.min(start, found[0]?.base ?? end);
    this.start = start;
    this.requestedStart = Math.max(start, this.requestedStart);
    this.acknowledgedEnd = end;
    this.isUnknown = false;
  }

  /** Returns the leader epoch of the record at `offset`, or -1 if there is none. */
  epochAt(offset: number): number {
    const stored = this.#batches[this.#indexOf(offset)];
    return stored === undefined || stored.base > offset ? -1 : stored.epoch;
  }

  /** Returns the timestamp of the batch at `offset`, or of the next batch. Returns 0 if there is none. */
  timestampNear(offset: number): number {
    return this.#batches[this.#indexOf(offset)]?.timestamp ?? 0;
  }

  /** Returns the first offset between `from` and `end` with a timestamp of at least `target`, or -1. */
  firstAt(target: number, from: number, end: number): number {
    for (let at = this.#indexOf(from); at < this.#batches.length; at++) {
      const { base, last, timestamp } = this.#batches[at]!;
      if (Math.max(base, from) >= end) break;
      if (timestamp >= target && last >= from) return Math.max(base, from);
    }
    return -1;
  }

  /** Returns the offset of the record with the largest timestamp between `from` and `end`, or -1. On a tie, returns the first. */
  largestIn(from: number, end: number): number {
    if (from >= end) return -1;
    let largest = -1, largestMs = -1;
    for (let at = this.#indexOf(from); at < this.#batches.length && this.#batches[at]!.base < end; at++) {
      const { base, timestamp } = this.#batches[at]!;
      if (timestamp > largestMs) [largest, largestMs] = [Math.max(base, from), timestamp];
    }
    return largest;
  }

  /**
   * Checks that a read from offset `from` returned complete batches, in order, without gaps and with the content that was written.
   * @param limit offset below which records are readable.
   * @param seen if given, collects the offsets of all returned records. Used for compacted topics.
   * @returns the next offset to read.
   */
  checkRead(chunks: readonly Uint8Array[], from: number, limit: number, seen: Set<number> | null = null): number {
    const next = this.checkContent(chunks, from, seen);
    if (next > Math.max(from, limit)) {
      this.#violated(`a read from ${from} returned offset ${next - 1}, but only offsets below ${limit} are readable`);
    }
    this.acknowledge(Math.min(next, this.end));
    return next;
  }

  /** Checks the batches returned by a read, like `checkRead`, but also accepts records that are not durable yet. */
  checkContent(chunks: readonly Uint8Array[], from: number, seen: Set<number> | null = null): number {
    let next = from;
    for (const chunk of chunks) {
      for (let at = 0; at < chunk.length;) {
        const size = batchSize(chunk, at);
        if (size > chunk.length - at) this.#violated(`a read from ${from} ends in the middle of a batch`);
        next = this.isCompacted ? this.#checkRecords(chunk, at, next, seen) : this.#checkBytes(chunk, at, size, next, from);
        at += size;
      }
    }
    return next;
  }

  /** Returns the largest timestamp of the batches that start between `from` and `end`, or null if there are none. */
  newestIn(from: number, end: number): number | null {
    let newest: number | null = null;
    for (let at = this.#indexOf(from); at < this.#batches.length && this.#batches[at]!.base < end; at++) {
      newest = Math.max(newest ?? -1, this.#batches[at]!.timestamp);
    }
    return newest;
  }

  #checkBytes(chunk: Uint8Array, at: number, size: number, next: number, from: number): number {
    const base = readOffset(chunk, at);
    const stored = this.#batches[this.#indexOf(next)];
    if (stored === undefined || stored.base !== base) {
      this.#violated(`a read from ${from} returned the batch at offset ${base}, but ${stored?.base ?? "no batch"} comes next`);
    }
    if (!areEqual(stored.bytes, chunk, at, size)) this.#violated(`the batch at offset ${base} differs from the written one`);
    return stored.last + 1;
  }

  #checkRecords(chunk: Uint8Array, at: number, next: number, seen: Set<number> | null): number {
    const base = readOffset(chunk, at);
    const last = base + readInt32(chunk, at + 23);
    if (last < next) this.#violated(`a read returned offsets ${base} to ${last}, but ${next} comes next`);
    for (const { offset, key, value, timestamp } of decodeBatch(chunk, at, DECODED_MAX)) {
      const stored = this.#batches[this.#indexOf(offset)];
      const index = stored === undefined ? -1 : offset - stored.base;
      const isMarker = stored?.transaction != null && stored.transaction.end !== null;
      const isSame = isMarker && index === 0 ||
        stored !== undefined && index >= 0 && stored.timestamp === timestamp && text(key) === stored.keys[index] &&
          (stored.isTombstone ? value === null : text(value).startsWith(formatRecordId(stored.recordIds[index]!)));
      if (!isSame) this.#violated(`the record at offset ${offset} differs from the written one`);
      seen?.add(offset);
    }
    return last + 1;
  }

  /** Returns the log end offset after a truncation to `offset`. A batch that contains `offset` is removed whole. */
  batchBoundary(offset: number): number {
    const at = this.#indexOf(offset);
    return Math.max(at === 0 ? this.#emptyEnd : this.#batches[at - 1]!.last + 1, Math.min(offset, this.start));
  }

  #dropFrom(end: number): void {
    if (end < this.end) this.#transactions = null;
    while (this.#batches.length > 0 && this.#batches.at(-1)!.last >= end) {
      const { recordIds, earlier } = this.#batches.pop()!;
      if (earlier === null) this.#byRecordId.delete(recordIds[0]!);
      else this.#byRecordId.set(recordIds[0]!, earlier);
    }
    if (this.#batches.length === 0) this.#emptyEnd = end;
  }

  /** Returns the index in `#batches` of the batch that contains `offset`, or of the next one. */
  #indexOf(offset: number): number {
    let low = 0, high = this.#batches.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#batches[middle]!.last < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #violated(what: string): never {
    throw new Violation(`${this.name}: ${what}`);
  }
}

const text = (bytes: Uint8Array | null): string => new TextDecoder().decode(bytes ?? NOTHING);
const NOTHING = new Uint8Array(0);
