/**
 * A log in memory whose appends become durable only when the test calls `sync()`. Tests that do not need this use the real storage.
 * `tests/unit/storage/every_log_test.ts` runs the same tests against both.
 */
import type { Int64 } from "../../../lib/protocol/mod.ts";
import { type BufferRef, Closed, unpooled } from "../../../lib/io/mod.ts";
import type { TopicIdPartition, Uuid } from "../../../lib/protocol/mod.ts";
import {
  forEachBatch,
  isControl,
  lastOffsetOf,
  leaderEpochOf,
  patchBaseOffset,
  patchLeaderEpoch,
  readBatchHeader,
  readEndTransactionMarker,
} from "../../../lib/protocol/records/mod.ts";
import { CorruptLog, OffsetOutOfRange } from "../../../lib/storage/errors.ts";
import { abortedBy } from "../../../lib/storage/log/segments/aborted_transactions.ts";
import { EpochHistory } from "../../../lib/storage/log/epochs.ts";
import { ProducerStates } from "../../../lib/storage/log/producers/producers.ts";
import type {
  AbortedRange,
  ActiveProducer,
  EpochEnd,
  LogRead,
  LogSettings,
  MarkerCheck,
  PartitionLog,
  SequenceCheck,
  TimestampOffset,
  TransactionMarker,
} from "../../../lib/storage/types.ts";

interface Stored {
  readonly base: number;
  readonly last: number;
  readonly epoch: number;
  readonly maxTimestamp: Int64;
  readonly bytes: Uint8Array;
}

export class MemoryLog implements PartitionLog {
  replication: PartitionLog["replication"] = null;
  readonly topicId: Uuid;
  readonly partition: number;
  readonly batches: Stored[] = [];
  logStartOffset = 0;
  logEndOffset = 0;
  durableEndOffset = 0;
  purgeOffset = 0;
  cleanedTo = 0;
  compactingTo = 0;
  uncleanEpoch = 0;
  unverified = null;
  #committedEnd = 0;
  closed = false;
  offlineReason: string | null = null;
  /** The last configured settings. */
  settings: LogSettings;
  /** Error for the next append. */
  appendError: Error | null = null;
  /** Number of pending reads. They wait for `resumeReads()`. */
  reads = 0;
  releasedReads = 0;
  readonly #epochs = new EpochHistory();
  #producers = new ProducerStates(1000);
  #waiting: { readonly offset: number; readonly done: (error: Error | null) => void }[] = [];

  constructor({ topicId, partition }: TopicIdPartition, settings: LogSettings) {
    this.topicId = topicId;
    this.partition = partition;
    this.settings = settings;
  }

  get latestEpoch(): number {
    return this.#epochs.latest;
  }
  readonly tier = { startOffset: 0, uploadedEnd: 0 };
  bytesFrom(offset: number): number {
    return this.batches.reduce((sum, { bytes }) => sum + (lastOffsetOf(bytes) >= offset ? bytes.length : 0), 0);
  }
  get sizeBytes(): number {
    return this.batches.reduce((sum, { bytes }) => sum + bytes.byteLength, 0);
  }
  get firstUnstableOffset(): number {
    return Math.min(this.logEndOffset, this.#producers.firstUndecidedOffset);
  }

  /** Makes all appends up to `upTo` durable. */
  sync(upTo = this.logEndOffset): void {
    this.durableEndOffset = Math.max(this.durableEndOffset, upTo);
    const due = this.#waiting.filter(({ offset }) => offset < this.durableEndOffset);
    this.#waiting = this.#waiting.filter(({ offset }) => offset >= this.durableEndOffset);
    for (const { done } of due) done(null);
  }

  /** Lets the pending sync fail. */
  failSync(error: Error): void {
    for (const { done } of this.#waiting.splice(0)) done(error);
  }

  checkSequence(batch: Uint8Array, isNewEpoch?: boolean): SequenceCheck {
    return this.#producers.check(readBatchHeader(batch), isNewEpoch);
  }

  checkMarker(marker: TransactionMarker): MarkerCheck {
    return this.#producers.checkMarker(marker);
  }

  isInTransaction(producerId: number, producerEpoch: number): boolean {
    return this.#producers.isInTransaction(producerId, producerEpoch);
  }

  abortedTransactions(from: number, end: number): Promise<readonly AbortedRange[]> {
    const all = this.batches.flatMap(({ bytes }) => abortedBy(bytes, 0) ?? []);
    const found = all.filter(({ firstOffset, lastOffset }) => lastOffset >= from && firstOffset < end);
    return Promise.resolve(found.sort((a, b) => a.firstOffset - b.firstOffset));
  }

  append(bytes: Uint8Array, _bufferRef: BufferRef, leaderEpoch: number): { readonly baseOffset: number; readonly lastOffset: number } {
    this.#check();
    if (this.appendError !== null) {
      const error = this.appendError;
      this.appendError = null;
      throw error;
    }
    const baseOffset = this.logEndOffset;
    forEachBatch(bytes, (at, size) => {
      const stored = bytes.slice(at, at + size);
      patchBaseOffset(stored, 0, this.logEndOffset);
      patchLeaderEpoch(stored, 0, leaderEpoch);
      this.#add(stored);
    });
    return { baseOffset, lastOffset: this.logEndOffset - 1 };
  }

  appendCopy(bytes: Uint8Array): void {
    this.#check();
    forEachBatch(bytes, (at, size) => this.#add(bytes.slice(at, at + size)));
  }

  readRecent(fromOffset: number, maxBytes: number): LogRead | null {
    if (this.offlineReason !== null) return null;
    const chunks: Uint8Array[] = [];
    let byteLength = 0;
    for (const { last, bytes } of this.batches) {
      if (last < fromOffset) continue;
      if (chunks.length > 0 && byteLength + bytes.byteLength > maxBytes) break;
      chunks.push(bytes);
      byteLength += bytes.byteLength;
    }
    return { chunks, byteLength, bufferRef: unpooled };
  }

  async resetTo(offset: number): Promise<void> {
    await this.truncateTo(this.logStartOffset);
    this.logStartOffset = this.logEndOffset = this.durableEndOffset = offset;
    this.#epochs.truncate(0);
  }

  /** Returns the log as it is after a crash: without the records that are not durable. */
  recovered(): MemoryLog {
    const again = new MemoryLog(this, this.settings);
    again.logStartOffset = again.logEndOffset = this.logStartOffset;
    for (const { last, bytes } of this.batches) if (last < this.durableEndOffset) again.#add(bytes);
    again.durableEndOffset = again.logEndOffset;
    again.#committedEnd = Math.min(this.highWatermark, again.logEndOffset);
    return again;
  }

  whenDurable(offset: number, done: (error: Error | null) => void): void {
    this.#waiting.push({ offset, done });
  }

  async read(fromOffset: number, endOffset: number, maxBytes: number, atLeastOne: boolean): Promise<LogRead> {
    this.#check();
    if (fromOffset < this.logStartOffset || fromOffset > this.logEndOffset) {
      throw new OffsetOutOfRange(fromOffset, this.logStartOffset, this.logEndOffset);
    }
    this.reads++;
    const chunks: Uint8Array[] = [];
    let byteLength = 0;
    for (const { base, last, bytes } of this.batches) {
      if (last < fromOffset) continue;
      if (base >= endOffset || (byteLength + bytes.byteLength > maxBytes && !(atLeastOne && chunks.length === 0))) break;
      chunks.push(bytes);
      byteLength += bytes.byteLength;
    }
    return { chunks, byteLength, bufferRef: byteLength === 0 ? unpooled : { retain() {}, release: () => void this.releasedReads++ } };
  }

  async findTimestamp(target: number, endOffset: number): Promise<TimestampOffset | null> {
    const found = this.batches.find(({ base, maxTimestamp }) => maxTimestamp >= target && base < endOffset && base >= this.logStartOffset);
    return found === undefined ? null : { timestamp: found.maxTimestamp, offset: found.base, leaderEpoch: found.epoch };
  }

  async maxTimestamp(endOffset: number): Promise<TimestampOffset | null> {
    let most: TimestampOffset | null = null;
    for (const { base, last, maxTimestamp, epoch } of this.batches) {
      if (base < endOffset && (most === null || maxTimestamp > most.timestamp)) {
        most = { timestamp: maxTimestamp, offset: last, leaderEpoch: epoch };
      }
    }
    return most;
  }

  epochEnd(leaderEpoch: number): EpochEnd {
    return this.#epochs.end(leaderEpoch, this.logStartOffset, this.logEndOffset);
  }

  epochAt(offset: number): number {
    return this.#epochs.at(offset);
  }

  producers(): readonly ActiveProducer[] {
    return this.#producers.list();
  }

  get highWatermark(): number {
    return Math.max(this.logStartOffset, Math.min(this.#committedEnd, this.durableEndOffset));
  }

  advanceHighWatermark(offset: number): void {
    this.#committedEnd = Math.max(this.#committedEnd, Math.min(offset, this.logEndOffset));
    this.#producers.committed(this.highWatermark, this.logEndOffset);
  }

  async advanceLogStart(offset: number): Promise<void> {
    if (offset > this.highWatermark) throw new OffsetOutOfRange(offset, this.logStartOffset, this.highWatermark);
    this.logStartOffset = Math.max(this.logStartOffset, offset);
    this.#epochs.trim(this.logStartOffset);
  }

  async truncateTo(offset: number): Promise<void> {
    if (offset <= this.logStartOffset) this.purgeOffset = 0;
    while (this.batches.length > 0 && this.batches.at(-1)!.last >= offset) this.logEndOffset = this.batches.pop()!.base;
    if (offset < this.logStartOffset) {
      this.batches.length = 0;
      this.logStartOffset = this.logEndOffset = offset;
    }
    this.durableEndOffset = Math.min(this.durableEndOffset, this.logEndOffset);
    this.#committedEnd = Math.min(this.#committedEnd, this.logEndOffset);
    this.#epochs.truncate(this.logEndOffset);
    this.#producers = new ProducerStates(1000);
    for (const { bytes } of this.batches) this.#apply(bytes);
  }

  readCopy(): never {
    throw new Error("A log in memory is never repaired");
  }

  digest(): never {
    throw new Error("A log in memory is never verified");
  }

  hasUnrepairedFrom(): boolean {
    return false;
  }

  get isCompacted(): boolean {
    return this.settings.cleanupPolicy.compact;
  }

  configure(settings: LogSettings): void {
    this.settings = settings;
  }

  #check(): void {
    if (this.closed) throw new Closed("log");
    if (this.offlineReason !== null) throw new CorruptLog(this.offlineReason);
  }

  #add(bytes: Uint8Array): void {
    const header = readBatchHeader(bytes);
    const { baseOffset: base, maxTimestamp } = header;
    const epoch = leaderEpochOf(bytes, 0);
    const last = lastOffsetOf(bytes);
    this.batches.push({ base, last, epoch, maxTimestamp, bytes });
    this.#epochs.assign(epoch, base);
    this.#apply(bytes);
    this.logEndOffset = last + 1;
  }

  #apply(bytes: Uint8Array): void {
    const header = readBatchHeader(bytes);
    this.#producers.apply(header, isControl(header) ? readEndTransactionMarker(bytes, 0) : null, Infinity);
  }
}

/** Storage with logs in memory. */
export class MemoryStorage {
  readonly identity = { directoryId: "NNNNNNNNNNNNNNNNNNNNNA" as Uuid };
  readonly byId = new Map<string, MemoryLog>();
  /** Deleted logs as `topicId-partition`. */
  readonly deleted: string[] = [];
  deleteError: Error | null = null;
  readonly backpressure = { paused: false, onChange() {} };
  readonly setAside = { isLossSuspected: false, keep: () => Promise.resolve() };

  logs(): Iterable<MemoryLog> {
    return this.byId.values();
  }
  log(topicId: Uuid, partition: number): MemoryLog | null {
    return this.byId.get(`${topicId}-${partition}`) ?? null;
  }
  createLog(id: TopicIdPartition, settings: LogSettings): MemoryLog {
    const log = new MemoryLog(id, settings);
    this.byId.set(`${id.topicId}-${id.partition}`, log);
    return log;
  }
  async deleteLog({ topicId, partition }: TopicIdPartition): Promise<void> {
    if (this.deleteError !== null) throw this.deleteError;
    const key = `${topicId}-${partition}`;
    this.byId.get(key)!.closed = true;
    this.byId.delete(key);
    this.deleted.push(key);
  }
  readonly damage = { current: [], found: 0, repaired: 0, scrubbedBytes: 0 };
  async usage(): Promise<{ readonly path: string; readonly totalBytes: number; readonly usableBytes: number }> {
    return { path: "/data", totalBytes: 1_000, usableBytes: 600 };
  }
  /** Makes all appends to all logs durable. */
  sync(): void {
    for (const log of this.byId.values()) log.sync();
  }
}
