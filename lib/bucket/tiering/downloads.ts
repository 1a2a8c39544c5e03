/**
 * The downloads of one node, and the cache of their results. Both share one limit on memory. Readers that wait come before read-ahead, and
 * their topics take turns. A download that has begun continues if its reader gives up.
 */
import { type Io, nextTurn, stopIfBroken, type Timer } from "../../io/mod.ts";
import type { Uuid } from "../../protocol/mod.ts";
import type { Partition } from "../../replication/types.ts";
import type { SpanContent } from "./chunk_index.ts";

const RUNNING_MAX = 32;
/** Read-ahead leaves this many of them to the readers that wait. */
const RESERVED_COUNT = 8;
const AHEAD_COUNT_MAX = 32;
const QUEUED_MAX = 10_000;
/** Each fetch searches the downloads of its partition. With thousands of them, one client could delay all others. */
const PARTITION_QUEUED_MAX = 128;
/** How long a result keeps its memory against other readers: until its first read, and between two reads. Its reader may never return. */
const HOLD_MS = { first: 1_000, next: 200 };
/** How long a result stays after it was read. One that is unread then no longer limits read-ahead. */
const IDLE_MS = 30_000;
/** How long an unread result stays while there is room. A slow consumer whose other partitions have records never waits for a download. */
const UNREAD_MS = 600_000;
/** How long a failure is reported before the next attempt, and how long a download stays in the queue without a reader. */
const RETRY_MS = 500;
const CLEANUP_MS = 250;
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
  /** The memory that it takes. An estimate until the chunk is known. */
  bytes: number;
  content: SpanContent | null;
  error: Error | null;
  /** Each is called once: when the download ends or is forgotten, or after a while in the queue. A reader that still waits asks again. */
  readonly waiters: Set<() => void>;
}

interface Entry extends Download {
  /** Sets `from` and `end`. Returns only the size if that is far above `bytes`. */
  readonly load: (download: Download) => Promise<SpanContent | number>;
  holdMs: number;
  keptMs: number;
  /** Whether no reader has reached its end yet, and one is expected soon. */
  isUnread: boolean;
  /** Monotonic time of the latest read, or of the latest change. */
  usedAt: number;
}

export type NewDownload = Pick<Entry, "partition" | "from" | "end" | "aheadCount" | "bytes" | "load">;

export class Downloads {
  readonly #io: Io;
  readonly #bytesMax: number;
  readonly #byPartition = new Map<Partition, Set<Entry>>();
  /** The topic whose turn is next comes first. */
  readonly #queues = new Map<Uuid, Set<Entry>>();
  #queuedCount = 0;
  readonly #queuedCounts = new WeakMap<Partition, number>();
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
    const { partition } = download;
    const isFull = this.#queuedCount >= QUEUED_MAX && this.#queues.has(partition.topicId) ||
      (this.#queuedCounts.get(partition) ?? 0) >= PARTITION_QUEUED_MAX;
    if (isFull || this.#isClosed) return null;
    const entry = this.#add(download);
    this.#enqueue(entry);
    return entry;
  }

  /** Unread results may fill half of the cache. */
  mayReadAhead(bytes: number): boolean {
    const isIdle = this.#queuedCount === 0 && this.#runningCount < RUNNING_MAX - RESERVED_COUNT && !this.#isClosed;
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
    entry.holdMs = HOLD_MS.next;
    if (!hasReachedEnd) return;
    entry.keptMs = IDLE_MS;
    this.#release(entry);
    this.#startQueued();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    for (const entry of [...this.#queued, ...this.#finished]) this.#remove(entry);
  }

  #release(entry: Entry): void {
    if (entry.isUnread) this.#unreadBytes -= entry.bytes;
    entry.isUnread = false;
  }

  #counted(bytes: number): number {
    return Math.max(bytes, Math.ceil(this.#bytesMax / ENTRIES_MAX));
  }

  #add(download: NewDownload): Entry {
    const { partition, partition: { leaderEpoch } } = download;
    const state = { content: null, error: null, waiters: new Set<() => void>(), isUnread: true, usedAt: this.#io.clock.mono() };
    const entry = { ...download, ...state, leaderEpoch, holdMs: HOLD_MS.first, keptMs: UNREAD_MS, bytes: this.#counted(download.bytes) };
    this.#byPartition.set(partition, (this.#byPartition.get(partition) ?? new Set<Entry>()).add(entry));
    this.#timer ??= this.#io.timers.after(CLEANUP_MS, () => this.#clean(), false);
    return entry;
  }

  get #queued(): readonly Entry[] {
    return [...this.#queues.values()].flatMap((queue) => [...queue]);
  }

  #enqueue(entry: Entry): void {
    const { topicId } = entry.partition;
    this.#queues.set(topicId, (this.#queues.get(topicId) ?? new Set<Entry>()).add(entry));
    this.#countQueued(entry, 1);
    this.#startQueued();
  }

  #dequeue(entry: Entry): void {
    const queue = this.#queues.get(entry.partition.topicId);
    if (queue?.delete(entry)) this.#countQueued(entry, -1);
    if (queue?.size === 0) this.#queues.delete(entry.partition.topicId);
  }

  #countQueued({ partition }: Entry, change: number): void {
    this.#queuedCount += change;
    this.#queuedCounts.set(partition, (this.#queuedCounts.get(partition) ?? 0) + change);
  }

  #startQueued(): void {
    for (const [topicId, queue] of this.#queues) {
      const entry = queue.values().next().value!;
      if (this.#runningCount >= RUNNING_MAX || !this.#makeRoom(entry.bytes)) return;
      this.#dequeue(entry);
      if (this.#queues.delete(topicId)) this.#queues.set(topicId, queue);
      void this.#run(entry);
    }
  }

  /** A single download may exceed the limit. Otherwise a very large batch could never be read. */
  #makeRoom(bytes: number): boolean {
    const now = this.#io.clock.mono();
    for (const entry of this.#finished) {
      const isFull = this.#bytes + bytes > this.#bytesMax;
      if (!isFull && this.#bytes - this.#unreadBytes <= READ_BYTES_MAX) break;
      if (entry.error === null && (!entry.isUnread || isFull && now - entry.usedAt >= entry.holdMs)) this.#remove(entry);
    }
    return this.#bytes + bytes <= this.#bytesMax || this.#bytes === 0;
  }

  async #run(entry: Entry): Promise<void> {
    this.#runningCount++;
    this.#count(entry, entry.bytes);
    // One download begins in each turn. Many at once would also end at once, and delay the other clients.
    await (this.#turn = this.#turn.then(() => nextTurn(this.#io)));
    try {
      const loaded = await entry.load(entry);
      if (typeof loaded === "number") return this.#queueAgain(entry, loaded);
      entry.content = loaded;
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
    wake([entry]);
    this.#startQueued();
  }

  #queueAgain(entry: Entry, bytes: number): void {
    this.#runningCount--;
    this.#count(entry, -entry.bytes);
    entry.bytes = bytes;
    if (this.#isClosed) this.#remove(entry);
    else this.#enqueue(entry);
  }

  #count({ isUnread }: Entry, bytes: number): void {
    this.#bytes += bytes;
    if (isUnread) this.#unreadBytes += bytes;
  }

  #remove(entry: Entry): void {
    if (this.#finished.delete(entry)) this.#count(entry, -entry.bytes);
    this.#dequeue(entry);
    const others = this.#byPartition.get(entry.partition);
    if (others?.delete(entry) && others.size === 0) this.#byPartition.delete(entry.partition);
    wake([entry]);
  }

  #clean(): void {
    const now = this.#io.clock.mono();
    const queued = this.#queued;
    for (const entry of queued) if (entry.waiters.size > 0) entry.usedAt = now;
    for (const entry of [...queued, ...this.#finished]) {
      if (now - entry.usedAt >= (entry.content === null ? RETRY_MS : entry.keptMs)) this.#remove(entry);
      else if (now - entry.usedAt >= IDLE_MS) this.#release(entry);
    }
    wake(queued);
    this.#startQueued();
    this.#timer = this.#byPartition.size === 0 ? null : this.#io.timers.after(CLEANUP_MS, () => this.#clean(), false);
  }
}

function wake(downloads: readonly Download[]): void {
  const all = new Set(downloads.flatMap(({ waiters }) => [...waiters]));
  for (const { waiters } of downloads) waiters.clear();
  for (const waiter of all) waiter();
}
