/**
 * The downloads of one node, and the cache of their results. Both share one limit on memory. Readers that wait come before read-ahead, in
 * the order of their arrival. A download continues if its reader gives up, and its result stays until it is read or some seconds have passed.
 */
import { type Io, nextTurn, stopIfBroken, type Timer } from "../../io/mod.ts";
import type { Partition } from "../../replication/types.ts";
import type { SpanContent } from "./chunk_index.ts";

const RUNNING_MAX = 32;
/** Read-ahead leaves this many of them to the readers that wait. */
const RESERVED_COUNT = 8;
const AHEAD_COUNT_MAX = 32;
const QUEUED_MAX = 10_000;
/** How long an unread result keeps its memory against other readers, and how long any result stays. */
const HOLD_MS = 5_000;
const IDLE_MS = 30_000;
/** How long a failure is reported before the next attempt. Also the interval of the cleanup. */
const RETRY_MS = 500;
/** Each result counts as at least this part of the cache, so that the lists stay short. */
const ENTRIES_MAX = 4_096;
/** Results that have been read serve only a reader close behind. More of them would make the garbage collector run all the time. */
const READ_BYTES_MAX = 16 * 1024 * 1024;

export interface Download {
  readonly partition: Partition;
  readonly leaderEpoch: number;
  /** The offsets that it covers. Until the chunk is known, only the one that a reader has asked for. */
  from: number;
  end: number;
  /** Number of blocks to read ahead after this one. It doubles if a reader has to wait for this one, so slow readers take little memory. */
  aheadCount: number;
  content: SpanContent | null;
  error: Error | null;
  /** Each is called once: at the end of the download, or when a failed one is forgotten. */
  readonly waiters: Set<() => void>;
}

interface Entry extends Download {
  /** Sets `from` and `end`. */
  readonly load: (download: Download) => Promise<SpanContent>;
  bytes: number;
  /** Whether no reader has reached its end yet. */
  isUnread: boolean;
  /** Monotonic time of the latest read, or of the latest change. */
  usedAt: number;
}

export type NewDownload = Pick<Entry, "partition" | "from" | "end" | "aheadCount" | "bytes" | "load">;

export class Downloads {
  readonly #io: Io;
  readonly #bytesMax: number;
  readonly #byPartition = new Map<Partition, Set<Entry>>();
  readonly #queued = new Set<Entry>();
  /** The least recently used first. */
  readonly #finished = new Set<Entry>();
  #runningCount = 0;
  /** Of the running and the finished downloads. */
  #bytes = 0;
  #unreadBytes = 0;
  #timer: Timer | null = null;
  #isClosed = false;
  /** Resolves when the latest download has had its turn of the event loop. */
  #turn = Promise.resolve();

  constructor(io: Io, bytesMax: number) {
    this.#io = io;
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  find(partition: Partition, offset: number): Download | null {
    for (const entry of this.#byPartition.get(partition) ?? []) {
      if (entry.from <= offset && offset < entry.end && entry.leaderEpoch === partition.leaderEpoch) return entry;
    }
    return null;
  }

  /** Begins a download for a reader that waits, or queues it. Returns null if the queue is full. */
  request(download: NewDownload): Download | null {
    if (this.#queued.size >= QUEUED_MAX || this.#isClosed) return null;
    const entry = this.#add(download);
    this.#queued.add(entry);
    this.#startQueued();
    return entry;
  }

  /** Unread results may fill half of the cache. */
  mayReadAhead(bytes: number): boolean {
    const isIdle = this.#queued.size === 0 && this.#runningCount < RUNNING_MAX - RESERVED_COUNT && !this.#isClosed;
    return isIdle && this.#unreadBytes + bytes <= this.#bytesMax / 2;
  }

  /** Returns false if the download does not begin. */
  readAhead(download: NewDownload): boolean {
    const hasRoom = this.mayReadAhead(download.bytes) && this.#makeRoom(this.#counted(download.bytes));
    if (hasRoom) void this.#run(this.#add(download));
    return hasRoom;
  }

  /** Call this after each read. A result that has been read to its end can make room at once. */
  used(download: Download, hasReachedEnd: boolean): void {
    const entry = download as Entry;
    if (!this.#finished.delete(entry)) return;
    this.#finished.add(entry);
    entry.usedAt = this.#io.clock.mono();
    if (!hasReachedEnd || !entry.isUnread) return;
    entry.isUnread = false;
    this.#unreadBytes -= entry.bytes;
    this.#startQueued();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    for (const entry of [...this.#queued, ...this.#finished]) this.#remove(entry);
  }

  #counted(bytes: number): number {
    return Math.max(bytes, Math.ceil(this.#bytesMax / ENTRIES_MAX));
  }

  #add(download: NewDownload): Entry {
    const { partition, partition: { leaderEpoch } } = download;
    const state = { content: null, error: null, waiters: new Set<() => void>(), isUnread: true, usedAt: this.#io.clock.mono() };
    const entry = { ...download, ...state, leaderEpoch, bytes: this.#counted(download.bytes) };
    this.#byPartition.set(partition, (this.#byPartition.get(partition) ?? new Set<Entry>()).add(entry));
    this.#timer ??= this.#io.timers.after(RETRY_MS, () => this.#clean(), false);
    return entry;
  }

  #startQueued(): void {
    for (const entry of this.#queued) {
      if (this.#runningCount >= RUNNING_MAX || !this.#makeRoom(entry.bytes)) return;
      this.#queued.delete(entry);
      void this.#run(entry);
    }
  }

  /** A single download may exceed the limit. Otherwise a very large batch could never be read. */
  #makeRoom(bytes: number): boolean {
    const heldSince = this.#io.clock.mono() - HOLD_MS;
    for (const entry of this.#finished) {
      const isFull = this.#bytes + bytes > this.#bytesMax;
      if (!isFull && this.#bytes - this.#unreadBytes <= READ_BYTES_MAX) break;
      if (entry.error === null && (!entry.isUnread || isFull && entry.usedAt <= heldSince)) this.#remove(entry);
    }
    return this.#bytes + bytes <= this.#bytesMax || this.#bytes === 0;
  }

  async #run(entry: Entry): Promise<void> {
    this.#runningCount++;
    this.#count(entry, entry.bytes);
    // One download begins in each turn. Many at once would also end at once, and delay the other clients.
    await (this.#turn = this.#turn.then(() => nextTurn(this.#io)));
    try {
      entry.content = await entry.load(entry);
    } catch (error) {
      stopIfBroken(this.#io, error);
      entry.error = error as Error;
    }
    const bytes = entry.content === null ? 0 : this.#counted(entry.content.batches.length);
    this.#count(entry, bytes - entry.bytes);
    Object.assign(entry, { bytes, usedAt: this.#io.clock.mono() });
    if (entry.waiters.size > 0) entry.aheadCount = Math.min(AHEAD_COUNT_MAX, 2 * entry.aheadCount);
    this.#runningCount--;
    this.#finished.add(entry);
    if (this.#isClosed) return this.#remove(entry);
    wake(entry);
    this.#startQueued();
  }

  #count({ isUnread }: Entry, bytes: number): void {
    this.#bytes += bytes;
    if (isUnread) this.#unreadBytes += bytes;
  }

  #remove(entry: Entry): void {
    if (this.#finished.delete(entry)) this.#count(entry, -entry.bytes);
    this.#queued.delete(entry);
    const others = this.#byPartition.get(entry.partition);
    if (others?.delete(entry) && others.size === 0) this.#byPartition.delete(entry.partition);
    wake(entry);
  }

  #clean(): void {
    const now = this.#io.clock.mono();
    for (const entry of [...this.#finished, ...this.#queued]) {
      if (now - entry.usedAt >= (entry.error === null ? IDLE_MS : RETRY_MS)) this.#remove(entry);
    }
    this.#startQueued();
    this.#timer = this.#byPartition.size === 0 ? null : this.#io.timers.after(RETRY_MS, () => this.#clean(), false);
  }
}

function wake({ waiters }: Download): void {
  const all = [...waiters];
  waiters.clear();
  for (const waiter of all) waiter();
}
