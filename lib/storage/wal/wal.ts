/**
 * The write-ahead log. Each group commit writes and syncs all waiting entries together. One commit runs at a time,
 * while the next one collects new entries.
 *
 * Raft entries skip the queue, so that producer traffic cannot delay consensus (principle 8 in docs/internals/architecture.md).
 * After a failed or hung sync, the WAL never syncs again (HAZARDS W1, W2).
 */
import { Closed, type Deadline, DeadlineExceeded, EXIT_SOFTWARE, type Io, IoFailed, Overloaded } from "../../io/mod.ts";
import { Histogram } from "../../telemetry/mod.ts";
import { StorageFailed } from "../errors.ts";
import type { EntryBuffer } from "./entry.ts";
import { alignFrame, type WalPosition } from "./frame.ts";
import type { WalFile, WalFiles } from "./file.ts";
import { GroupCommit, type Participant } from "./group_commit.ts";
import { RecentDurations } from "./recent_durations.ts";
import { StallDetector } from "./stall_detector.ts";

export interface WalSettings {
  readonly nodeId: number;
  readonly walFileBytes: number;
  readonly commitBytesMax: number;
  readonly queueBytesMax: number;
  readonly queueBytesReserved: number;
  readonly durableWriteBytesMax: number;
  readonly syncStalledMs: number;
  readonly syncFatalMs: number;
}

export interface WalHost {
  /**
   * Returns true if a commit may start now. If it returns false, the implementation must call `wal.wake()` once commits may start again.
   */
  mayCommit(): boolean;
  /**
   * Returns the number of bytes by which segment writes and checkpoints lag beyond their limits.
   * These bytes count toward the size limit of the commit queue, which slows down producers.
   */
  excessBytes(): number;
  /** Writes the batches of a large commit directly to their segments, bypassing the WAL. Returns null if the commit is not large. */
  writeBypassingWal(group: GroupCommit): Promise<void> | null;
  /**
   * Returns true if appends are refused because the disk is nearly full.
   * The WAL applies no backpressure in that state, so that producers get the error immediately.
   */
  refusesAppends(): boolean;
  /**
   * Called after each commit, once its callbacks have run. @param bypassedBytes bytes that bypassed the WAL and went directly to segments.
   */
  committed(bytes: number, appends: number, bypassedBytes: number): void;
  /** Starts background segment writes after a commit. The next commit is started first, so that these writes do not delay it. */
  writeBack(): void;
  /** Called if the disk has no space for a commit. The commit is retried after `wal.wake()`. */
  outOfSpace(): void;
  healthChanged(): void;
}

/** Preallocation starts only once the first WAL file reaches this size, so that an idle node never writes 64 MiB of zeros. */
const PREPARE_FROM_BYTES = 1024 * 1024;
/** The next WAL file is made ready once the current file is this full. Doing so earlier would give crash recovery an extra file to read. */
const READY_FROM_FRACTION = 15 / 16;

/**
 * Producers are paused when the commit queue is `PAUSE_FRACTION` full, and resumed when it drains to `RESUME_FRACTION`.
 * The values match the default thresholds of the broker's request memory limit.
 */
const PAUSE_FRACTION = 3 / 4;
const RESUME_FRACTION = 1 / 2;
/** Light producers are paused only when the commit queue is this full. */
const RESERVE_FRACTION = 7 / 8;

const IDLE_ENTRIES_MAX = 4;
const IDLE_ENTRIES_BYTES_MAX = 1024 * 1024;

export class Wal {
  readonly #io: Io;
  readonly #settings: WalSettings;
  readonly #files: WalFiles;
  readonly #host: WalHost;
  #file: WalFile;
  #at: WalPosition;
  /** Sequence number of the last frame whose write has begun. */
  #attempted = -1;
  /** Queued group commits, oldest first. Only the last one accepts entries. */
  readonly #queue: GroupCommit[] = [];
  /** Raft's entries. They overtake the queue and join the next commit. */
  #urgent = new GroupCommit();
  /** Entry buffers of finished commits. They are reused because they can be large: tens of KiB for a thousand partitions. */
  readonly #idleEntries: EntryBuffer[] = [];
  #queuedBytes = 0;
  /** The commit in progress. */
  #running: GroupCommit | null = null;
  #scheduled = false;
  readonly #stalls: StallDetector;
  /** Duration of each commit in seconds: write and sync. */
  readonly commitSeconds = new Histogram();
  readonly recentCommits = new RecentDurations();
  #writtenBytes = 0;
  #failure: StorageFailed | null = null;
  #closing = false;
  #drained: (() => void) | null = null;
  #paused = false;
  readonly #pauseListeners: ((paused: boolean) => void)[] = [];
  readonly #start = () => {
    this.#scheduled = false;
    this.#pump();
  };

  constructor(io: Io, settings: WalSettings, files: WalFiles, file: WalFile, at: WalPosition, host: WalHost) {
    this.#io = io;
    this.#settings = settings;
    this.#files = files;
    this.#file = file;
    this.#at = at;
    this.#host = host;
    this.#stalls = new StallDetector(io, settings.syncStalledMs, { changed: () => host.healthChanged(), probe: () => this.#pump(true) });
  }

  /** Position at which the next frame will be written. */
  get position(): WalPosition {
    return this.#at;
  }
  get queuedBytes(): number {
    return this.#queuedBytes;
  }
  /** Bytes written since the start. */
  get writtenBytes(): number {
    return this.#writtenBytes;
  }
  get paused(): boolean {
    return this.#paused;
  }
  get hasReserve(): boolean {
    return this.#waitingBytes < this.#settings.queueBytesMax * RESERVE_FRACTION;
  }
  get failure(): StorageFailed | null {
    return this.#failure;
  }
  get state(): "ok" | "stalled" | "failed" {
    return this.#failure !== null ? "failed" : this.#stalls.isStalled ? "stalled" : "ok";
  }
  /** Milliseconds since the current commit began, or 0 if there is none. */
  get runningMs(): number {
    return this.#stalls.runningMs;
  }

  onPause(listener: (paused: boolean) => void): void {
    this.#pauseListeners.push(listener);
  }

  /** Checks whether an append can be queued. @throws {Overloaded} @throws {Closed} @throws {StorageFailed} */
  admit(byteLength: number, internal: boolean): void {
    if (this.#failure !== null) throw this.#failure;
    if (this.#closing) throw new Closed("storage");
    const { queueBytesMax, queueBytesReserved } = this.#settings;
    const limit = internal ? queueBytesMax + queueBytesReserved : queueBytesMax;
    // Accept an append larger than the queue if the queue is empty. Otherwise it would always be rejected.
    const waiting = this.#waitingBytes;
    if (waiting > 0 && waiting + byteLength > limit) throw new Overloaded("commit queue bytes", limit);
  }

  /** Queues batches for a commit. Call `admit` first. */
  append(log: Participant, baseOffset: number, end: number, bytes: Uint8Array): void {
    this.#gathering(bytes.length).append(log, baseOffset, end, bytes);
    this.#queuedBytes += bytes.length;
    this.#signal();
    this.#schedule();
  }

  /**
   * Queues a WAL entry other than an append, in order with the appends. Ignores the queue's size limit, because these entries are small and
   * each caller waits for its entry.
   */
  record(write: (group: GroupCommit) => void, done: (error: Error | null) => void): void {
    const refused = this.#refusal();
    if (refused !== null) return done(refused);
    const group = this.#gathering(0);
    write(group);
    group.whenDone(done);
    this.#schedule();
  }

  /** Adds Raft entries to the next commit, skipping the queue. No size limit applies, because Raft has only one write in flight. */
  recordUrgent(write: (group: GroupCommit) => void, done: (error: Error | null) => void): void {
    const refused = this.#refusal();
    if (refused !== null) return done(refused);
    write(this.#urgent);
    this.#urgent.whenDone(done);
    this.#schedule();
  }

  /** Tries to commit again after `mayCommit` returned false or the disk was full. */
  wake(): void {
    this.#signal();
    this.#schedule();
  }

  /** Stops all commits and the node. Waiting entries fail with an unknown outcome, and new ones are refused. */
  fail(why: string): void {
    if (this.#failure !== null) return;
    this.#io.coveragePoint("storage.wal.failed");
    const error = this.#failure = new StorageFailed(`Cannot commit: ${why}; the outcome of pending writes is unknown`);
    this.#host.healthChanged();
    this.#signal();
    const groups = [this.#urgent, ...this.#queue.splice(0)];
    if (this.#running !== null) groups.unshift(this.#running);
    this.#urgent = new GroupCommit();
    for (const group of groups) group.failed(error);
    this.#drained?.();
    this.#io.fatal(EXIT_SOFTWARE, `${error.message}. Restart the node. It then rewrites the last WAL entries, which may not be on disk`);
  }

  /** Refuses new entries, and resolves when all waiting ones are committed or have failed. */
  async close(): Promise<void> {
    this.#closing = true;
    if (this.#failure === null && (this.#running !== null || this.#waiting())) {
      await new Promise<void>((resolve) => this.#drained = resolve);
    }
    this.#stalls.close();
    await this.#files.stop();
    if (this.#failure === null) await this.#files.close(this.#file);
  }

  #refusal(): Error | null {
    return this.#failure ?? (this.#closing ? new Closed("storage") : null);
  }

  #gathering(byteLength: number): GroupCommit {
    const last = this.#queue.at(-1);
    // A large commit that waits for disk space is complete: its batches are already in the segments.
    const isOpen = last !== undefined && last.bypassedBytes === 0;
    if (isOpen && (last.isEmpty || last.batchesBytes + byteLength <= this.#settings.commitBytesMax)) return last;
    const group = this.#newGroup();
    this.#queue.push(group);
    return group;
  }

  /** Bytes that count toward the size limit of the queue: the queued batches, plus the backlog of segment writes and checkpoints. */
  get #waitingBytes(): number {
    return this.#queuedBytes + this.#host.excessBytes();
  }

  #waiting(): boolean {
    return this.#urgent.isAwaited || this.#queue.length > 0;
  }

  /** Starts a commit in a later turn of the event loop, so that it includes all appends of this turn. */
  #schedule(): void {
    if (this.#scheduled || this.#running !== null) return;
    this.#scheduled = true;
    this.#io.timers.soon(this.#start);
  }

  /** Starts the next commit if possible. @param isProbe true to run an empty commit if commits are paused, to detect a hung disk. */
  #pump(isProbe = false): void {
    if (this.#running !== null || this.#failure !== null) return;
    if (!this.#waiting()) return this.#drained?.();
    // Commit Raft's entries even when memory is full. Also commit if a caller waits for a queued entry, because that caller may block the
    // segment writes that would free memory.
    const mayCommit = this.#host.mayCommit() || this.#queue.some(({ isAwaited }) => isAwaited);
    if (!this.#urgent.isAwaited && !mayCommit) {
      if (this.#host.refusesAppends()) return; // A full disk can block commits for days. Probes would use up its last space.
      if (!isProbe) return this.#stalls.commitsBlocked();
      this.#io.coveragePoint("storage.wal.probed");
    }
    const group = mayCommit ? this.#queue.shift() ?? this.#newGroup() : this.#newGroup();
    if (this.#urgent.isAwaited) {
      group.absorb(this.#urgent);
      this.#recycle(this.#urgent);
      this.#urgent = this.#newGroup();
    }
    this.#running = group;
    void this.#commit(group);
  }

  async #commit(group: GroupCommit): Promise<void> {
    const startedAt = this.#io.clock.mono();
    this.#stalls.commitStarted(startedAt);
    let written: { readonly byteLength: number; readonly next: WalPosition };
    try {
      written = await this.#write(group);
    } catch (error) {
      this.#running = null;
      this.#stalls.commitEnded();
      this.#queue.unshift(group);
      if (!(error instanceof IoFailed && error.code === "ENOSPC")) return this.fail(describe(error));
      this.#io.coveragePoint("storage.wal.no_space");
      return this.#host.outOfSpace();
    }
    this.#running = null;
    this.#stalls.commitEnded();
    const now = this.#io.clock.mono();
    this.commitSeconds.observe((now - startedAt) / 1000);
    this.recentCommits.add(startedAt, now);
    const { byteLength, next } = written;
    this.#writtenBytes += byteLength;
    if (this.#failure !== null) return;
    this.#queuedBytes -= group.batchesBytes;
    this.#stalls.diskResponded();
    // Update the position together with the callbacks, without `await` in between. Otherwise a checkpoint could record a position that the
    // logs have not reached.
    this.#at = next;
    try {
      group.committed();
      this.#host.committed(byteLength, group.appends, group.bypassedBytes);
    } catch (error) {
      return this.fail(describe(error));
    }
    this.#recycle(group);
    this.#signal();
    this.#pump();
    this.#host.writeBack();
  }

  #newGroup(): GroupCommit {
    return new GroupCommit(this.#idleEntries.pop());
  }

  /** Keeps the buffer of a finished commit for reuse. */
  #recycle({ entries }: GroupCommit): void {
    if (this.#idleEntries.length >= IDLE_ENTRIES_MAX || entries.capacity > IDLE_ENTRIES_BYTES_MAX) return;
    entries.clear();
    this.#idleEntries.push(entries);
  }

  /** Writes and syncs a frame. @returns the position of the next one. @throws {IoFailed} @throws {DeadlineExceeded} */
  async #write(group: GroupCommit): Promise<{ readonly byteLength: number; readonly next: WalPosition }> {
    const bypass = this.#host.writeBypassingWal(group);
    if (bypass !== null) await this.#io.deadlines.guard(this.#deadline("wal.writeAhead"), "the segments of a large commit", bypass);
    // If another sync has failed meanwhile, the segments may lack records that their states contain.
    if (this.#failure !== null) throw this.#failure;
    const estimate = group.entriesBytes + group.batchesBytes - group.bypassedBytes + 4096;
    const { file: { preallocatedBytes }, position } = { file: this.#file, position: this.#at.position };
    const full = position > 0 && position + estimate > Math.max(preallocatedBytes, this.#settings.walFileBytes);
    if (full || (preallocatedBytes === 0 && position >= PREPARE_FROM_BYTES && this.#files.hasSpare)) await this.#roll();
    this.#prepareFile();
    const at = this.#at;
    const { chunks, byteLength, crc } = group.seal(at, this.#settings.nodeId);
    const { file, durable } = this.#file;
    this.#attempted = at.sequence;
    if (durable !== null && byteLength <= this.#settings.durableWriteBytesMax) {
      await durable.write(chunks, at.position, this.#deadline("wal.write"));
    } else {
      await file.write(chunks, at.position, this.#deadline("wal.write"));
      await this.#sync();
    }
    return { byteLength, next: { ...at, position: alignFrame(at.position + byteLength), sequence: at.sequence + 1, previousCrc: crc } };
  }

  /**
   * Preallocates the next WAL file in the background, keeping pace with the writes to the current file.
   * Runs at full speed if the current file was not preallocated, because commits to a growing file are slow.
   */
  #prepareFile(): void {
    const { preallocatedBytes, generation } = this.#file;
    const { position } = this.#at;
    if (preallocatedBytes > 0 && position > 0) this.#files.prepare(Math.min(1, position / preallocatedBytes));
    if (preallocatedBytes > 0 && position >= READY_FROM_FRACTION * preallocatedBytes) this.#files.makeReady(generation + 1);
    if (preallocatedBytes === 0 && position >= PREPARE_FROM_BYTES) this.#files.prepare(1);
  }

  async #sync(): Promise<void> {
    try {
      await this.#file.file.sync(this.#deadline("wal.sync"));
    } catch (error) {
      // Never retry a sync, not even after ENOSPC: after a failed sync, it is unknown which data is on disk.
      throw error instanceof DeadlineExceeded ? error : new StorageFailed(describe(error));
    }
  }

  async #roll(): Promise<void> {
    this.#io.coveragePoint("storage.wal.rolled");
    // A write that reported a full disk may have left a complete frame. Recovery would follow it and ignore the next file.
    if (this.#attempted === this.#at.sequence) {
      await this.#file.file.truncate(this.#at.position, this.#deadline("wal.truncate"));
      await this.#sync();
    }
    const next = await this.#files.take(this.#at.generation + 1).catch((error: unknown) => {
      // The directory entry of the new file may not be on disk. Never retry the sync: it could report success without writing anything.
      throw error instanceof IoFailed && error.op === "sync directory" ? new StorageFailed(error.message) : error;
    });
    const previous = this.#file;
    this.#file = next;
    this.#at = { ...this.#at, generation: next.generation, position: 0 };
    await this.#files.close(previous);
  }

  /** Pauses or resumes producers, depending on how full the queue is. Never pauses while appends are refused, so that they fail fast. */
  #signal(): void {
    const limit = this.#settings.queueBytesMax * (this.#paused ? RESUME_FRACTION : PAUSE_FRACTION);
    const paused = this.#waitingBytes > limit && this.#failure === null && !this.#host.refusesAppends();
    if (paused === this.#paused) return;
    this.#paused = paused;
    for (const listener of this.#pauseListeners) listener(paused);
  }

  #deadline(op: string): Deadline {
    return this.#io.deadlines.in(op, this.#settings.syncFatalMs);
  }
}

const describe = (error: unknown): string => error instanceof Error ? error.message : String(error);
