/**
 * Writes durable batches from memory to their segments. Large batches are written soon, because they occupy scarce network buffers.
 * Small batches were copied out of those buffers, so they can wait and be written together.
 */
import { Closed, type Io, IoFailed, type Timer } from "../../io/mod.ts";
import { type StoredLog, WRITE_BYTES_MAX } from "../log/partition_log.ts";

export interface WritebackSettings {
  readonly tailBytesMax: number;
  readonly tailHeldBytesMax: number;
  readonly tailBytesLimit: number;
  readonly recoveryMemoryBytes: number;
}

export interface WritebackHost {
  /** Called when memory is available again, so that commits can continue. */
  drained(): void;
  /**
   * Called when a segment could not be written. After ENOSPC, the write is retried. After any other error, nothing more is written. Must
   * not throw.
   */
  failed(error: unknown): void;
}

/** Maximum number of concurrent writes. There are few, because each write occupies a thread of the shared pool. */
const WRITES_MAX = 2;
/** Maximum size of a single write, unless memory is nearly full. Kept small so that a write delays a commit by only about 0.1 ms. */
const SMALL_WRITE_BYTES = 128 * 1024;
const RETRY_MS = 1000;
/**
 * A non-urgent flush alternates between writing for `BUSY_MS` and pausing `PAUSE_FACTOR` times as long, to leave room for group commits.
 * Once the flush has run for `PAUSES_MS`, it continues without pauses to keep up with new records.
 */
const BUSY_MS = 1;
const PAUSE_FACTOR = 3;
const PAUSES_MS = 1_000;
/**
 * Segments are synced in the background, because one large sync at the next checkpoint would stall group commits.
 * A segment is synced once it has `SYNC_BYTES_MIN` unsynced bytes. Syncs are at least `SYNC_MS` apart, except during a non-urgent flush.
 */
const SYNC_MS = 50;
const SYNC_BYTES_MIN = 512 * 1024;

export class Writeback {
  readonly #io: Io;
  readonly #settings: WritebackSettings;
  readonly #host: WritebackHost;
  /** Logs with records that are not in their segments yet. The log that has waited longest comes first. */
  readonly #logs = new Set<StoredLog>();
  /** The subset of `#logs` whose unwritten records still occupy network buffers. */
  readonly #networkBufferUsers = new Set<StoredLog>();
  #bytes = 0;
  #networkBufferBytes = 0;
  /**
   * Extra memory allowed for records replayed from the WAL, on top of `tailBytesLimit`.
   * Without it, replayed records could fill the limit and block appends after a restart until thousands of segments are written.
   */
  #replayedBytes: number;
  #isRecovering = true;
  readonly #writing = new Set<StoredLog>();
  /** Logs that a flush still has to write, with the offset up to which it must write them. */
  readonly #toFlush = new Map<StoredLog, number>();
  /** Whether to flush without pauses. */
  #isUrgent = false;
  /** Milliseconds of writing since the last pause. */
  #busyMs = 0;
  #pause: Timer | null = null;
  /** Monotonic time at which the current flush switches to full speed, without pauses between writes. */
  #hurryAt = 0;
  #syncedAt = 0;
  #retry: Timer | null = null;
  #broken: { readonly error: unknown } | null = null;
  #waiting: { readonly isOver: () => boolean; readonly resolve: () => void; readonly reject: (error: unknown) => void }[] = [];
  #ended: (() => void) | null = null;

  constructor(io: Io, settings: WritebackSettings, host: WritebackHost) {
    this.#io = io;
    this.#settings = settings;
    this.#replayedBytes = settings.recoveryMemoryBytes;
    this.#host = host;
  }

  get bytes(): number {
    return this.#bytes;
  }
  get isFull(): boolean {
    return this.#bytes >= this.#bytesLimit;
  }

  get excessBytes(): number {
    return Math.max(0, this.#bytes - this.#bytesLimit);
  }

  get #bytesLimit(): number {
    return this.#settings.tailBytesLimit + this.#replayedBytes;
  }

  /** Ends recovery. From now on, the extra memory allowed for replayed records shrinks as records are written to their segments. */
  endRecovery(): void {
    this.#isRecovering = false;
    this.#replayedBytes = Math.min(this.#replayedBytes, this.#bytes);
  }

  unwritten(log: StoredLog, byteLength: number, isInNetworkBuffer: boolean): void {
    this.#bytes += byteLength;
    this.#logs.add(log);
    if (!isInNetworkBuffer) return;
    this.#networkBufferBytes += byteLength;
    this.#networkBufferUsers.add(log);
  }

  written(byteLength: number, isInNetworkBuffer: boolean): void {
    const wasFull = this.isFull;
    this.#bytes -= byteLength;
    if (!this.#isRecovering) this.#replayedBytes = Math.max(0, this.#replayedBytes - byteLength);
    if (isInNetworkBuffer) this.#networkBufferBytes -= byteLength;
    if (wasFull && !this.isFull) this.#host.drained();
  }

  /** Stops writing the records of a deleted log. */
  forget(log: StoredLog): void {
    this.#drop(log);
    this.#toFlush.delete(log);
    this.#notifyWaiters();
  }

  /** Starts segment writes if enough data is waiting. Called after every commit, so that the writes are spread evenly between commits. */
  look(): void {
    if (this.#retry !== null || this.#broken !== null) return;
    while (this.#writing.size < this.#writesMax) {
      const log = this.#next();
      if (log === null) break;
      const usesNetworkBuffers = this.#networkBufferUsers.has(log);
      this.#drop(log);
      this.#writing.add(log);
      void this.#write(log, usesNetworkBuffers);
    }
  }

  /**
   * Writes all batches that are durable at the time of the call to their segments. Returns early if the disk is full.
   * @param isUrgent whether to write without pauses.
   * @throws the error of a failed write, except ENOSPC.
   */
  flush(isUrgent: boolean): Promise<void> {
    if (this.#toFlush.size === 0) {
      this.#isUrgent = false;
      this.#hurryAt = this.#io.clock.mono() + PAUSES_MS;
    }
    for (const log of [...this.#writing, ...this.#logs]) this.#toFlush.set(log, log.durableEndOffset);
    if (isUrgent) this.#hurry();
    this.look();
    return this.#until(() => this.#toFlush.size === 0 || (this.#retry !== null && this.#writing.size === 0));
  }

  /**
   * Starts writing if there is enough to write, and waits while memory is full. If the disk is full, returns immediately, because waiting
   * would not help.
   * @throws the error of a failed write, except ENOSPC.
   */
  room(): Promise<void> {
    this.look();
    return this.#until(() => !this.isFull || this.#retry !== null);
  }

  /** @throws the error of an earlier write, if one has failed. Ignores ENOSPC, because such writes are retried. */
  check(): void {
    if (this.#broken !== null) throw this.#broken.error;
  }

  /** Starts no more writes and waits for those in progress. */
  async abandon(): Promise<void> {
    this.stop();
    this.#broken ??= { error: new Closed("storage") };
    // Reject the waiting calls of `flush` and `room` now. They are otherwise rejected after a write, but a pausing flush has no write in
    // progress.
    this.#notifyWaiters();
    if (this.#writing.size > 0) await new Promise<void>((resolve) => this.#ended = resolve);
  }

  stop(): void {
    this.#retry?.cancel();
    this.#retry = null;
    this.#hurry();
  }

  /**
   * Maximum number of concurrent writes: `WRITES_MAX` if memory is nearly full, otherwise 1, which leaves an I/O thread free for commits.
   */
  get #writesMax(): number {
    const { tailBytesMax, tailBytesLimit } = this.#settings;
    return this.#bytes >= (tailBytesMax + tailBytesLimit) / 2 ? WRITES_MAX : 1;
  }

  /** Returns the log to write next, or null if there is not enough to write. */
  #next(): StoredLog | null {
    for (const log of this.#candidates()) {
      if (!this.#writing.has(log)) return log;
    }
    return null;
  }

  #candidates(): Iterable<StoredLog> {
    if (this.#toFlush.size > 0 && this.#isHurried) return this.#toFlush.keys();
    if (this.#bytes >= this.#settings.tailBytesMax) return this.#logs;
    if (this.#networkBufferBytes >= this.#settings.tailHeldBytesMax) return this.#networkBufferUsers;
    return this.#pause === null ? this.#toFlush.keys() : [];
  }

  /**
   * Writes a log's oldest buffered batches to their segment.
   * @param usesNetworkBuffers whether some of the log's batches occupy network buffers.
   */
  async #write(log: StoredLog, usesNetworkBuffers: boolean): Promise<void> {
    const startedAt = this.#io.clock.mono();
    try {
      await log.flushSome(this.#writesMax > 1 ? WRITE_BYTES_MAX : SMALL_WRITE_BYTES);
      await this.#sync(log);
      if (log.hasUnwritten && !log.isClosed) this.#add(log, usesNetworkBuffers);
    } catch (error) {
      this.#io.coveragePoint("storage.writeback.failed");
      if (log.hasUnwritten) this.#add(log, usesNetworkBuffers);
      if (error instanceof IoFailed && error.code === "ENOSPC") this.#retry ??= this.#io.timers.after(RETRY_MS, this.#again, false);
      else this.#broken ??= { error };
      this.#host.failed(error);
    }
    this.#writing.delete(log);
    this.#checkFlushed(log);
    this.#rest(this.#io.clock.mono() - startedAt);
    this.look();
    this.#notifyWaiters();
    if (this.#writing.size === 0) this.#ended?.();
  }

  /** Marks a log as flushed once it has written all batches that were durable when the flush started. */
  #checkFlushed(log: StoredLog): void {
    const end = this.#toFlush.get(log) ?? 0;
    if (!log.hasUnwritten || log.isClosed || log.writtenEnd >= end) this.#toFlush.delete(log);
  }

  /** Syncs a log that was just written, unless the last sync was a short time ago or memory is nearly full. */
  async #sync(log: StoredLog): Promise<void> {
    if (this.#isRecovering || this.#writesMax > 1) return;
    const isPausing = this.#toFlush.size > 0 && !this.#isHurried;
    if (!isPausing && this.#io.clock.mono() - this.#syncedAt < SYNC_MS) return;
    await log.syncs.syncFrom(SYNC_BYTES_MIN);
    this.#syncedAt = this.#io.clock.mono();
  }

  /** True if the current flush is urgent or has taken too long. Such a flush runs without pauses and has priority over other writes. */
  get #isHurried(): boolean {
    return this.#isUrgent || this.#io.clock.mono() >= this.#hurryAt;
  }

  /** Pauses a flush that is not urgent, after `BUSY_MS` of writing. */
  #rest(busyMs: number): void {
    this.#busyMs += busyMs;
    if (this.#toFlush.size === 0 || this.#isHurried) this.#busyMs = 0;
    if (this.#busyMs < BUSY_MS || this.#pause !== null) return;
    // The timer keeps the process alive, because a start may wait for this flush before it has opened a listener.
    this.#pause = this.#io.timers.after(this.#busyMs * PAUSE_FACTOR, () => {
      this.#pause = null;
      this.look();
      this.#notifyWaiters();
    });
    this.#busyMs = 0;
  }

  /** Makes the current flush urgent, so that it writes without pauses. */
  #hurry(): void {
    this.#isUrgent = true;
    this.#pause?.cancel();
    this.#pause = null;
  }

  /** Adds a log to the queue again, because it still has records in memory after a write. */
  #add(log: StoredLog, usesNetworkBuffers: boolean): void {
    this.#logs.add(log);
    if (usesNetworkBuffers) this.#networkBufferUsers.add(log);
  }

  #drop(log: StoredLog): void {
    this.#logs.delete(log);
    this.#networkBufferUsers.delete(log);
  }

  #until(isOver: () => boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ isOver, resolve, reject });
      this.#notifyWaiters();
    });
  }

  #notifyWaiters(): void {
    for (const waiter of this.#waiting.splice(0)) {
      if (this.#broken !== null) waiter.reject(this.#broken.error);
      else if (waiter.isOver()) waiter.resolve();
      else this.#waiting.push(waiter);
    }
  }

  readonly #again = (): void => {
    this.#retry = null;
    this.look();
  };
}
