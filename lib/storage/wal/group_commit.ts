/** Collects the entries, batches and callbacks of one group commit, which are written and synced together. Does no I/O. */
import { EntryBuffer, headersCrcOf, type LogIdBytes } from "./entry.ts";
import { FRAME_HEADER_BYTES, sealFrame, type WalPosition } from "./frame.ts";
import type { NewDirectory } from "../checkpoint/fresh_directories.ts";

/** A log with batches in a group commit. Each log is notified once per commit. */
export interface Participant {
  readonly walId: LogIdBytes;
  /** The group commit with this log's latest append. Set only by `GroupCommit`. */
  groupCommit: GroupCommit | null;
  /** Index of this log in the participant list of `groupCommit`. */
  groupCommitSlot: number;
  /** Called when all records below `end` are durable. */
  committed(end: number): void;
  /** Called when the commit failed. It is unknown whether its batches are durable. */
  failed(error: Error): void;

  // For large commits, see `large_commits.ts`.

  readonly isClosed: boolean;
  /** Returns whether the batches below `end` can be written to the segment now. */
  mayBypassWal(end: number): boolean;
  /** Writes the batches below `end` to the segment, without a sync. Returns false if that is not possible. */
  writeBypassingWal(end: number): Promise<boolean>;
  /**
   * Syncs the log's segment files and their directory, for a commit that bypasses the WAL.
   * Older segments are synced too: after such a commit, recovery skips all of the log's earlier WAL entries.
   */
  syncSegments(): Promise<void>;
  readonly store: NewDirectory;
  /** Returns the state that the log will have after the commit, as a `SerializedLog` in JSON. */
  stateAt(end: number): string;
}

export class GroupCommit {
  #entries: EntryBuffer;
  readonly #participants: Participant[] = [];
  /** For each participant: end offset of its log after this commit. */
  readonly #ends: number[] = [];
  readonly #callbacks: ((error: Error | null) => void)[] = [];
  readonly #chunks: Uint8Array[] = [];
  /** Buffer that holds the current run of adjacent batches, from `#runStart` to `#runEnd`. Each run is written as one chunk. */
  #runBuffer: ArrayBufferLike | null = null;
  #runStart = 0;
  #runEnd = 0;
  #batchesBytes = 0;
  #appends = 0;
  /** Size of the entries that `append` has added. */
  #appendsBytes = 0;
  /** Byte position in `#entries` after the last entry that `append` has added. */
  #appendsEnd = 0;
  /** Byte position in `#entries` of the first entry that `absorb` took over from another commit. Null if there is none. */
  #absorbedFrom: number | null = null;
  /** True if the batches were written directly to their segments and are left out of the WAL. */
  #hasBypassedWal = false;

  /** @param entries an empty buffer, for example that of a finished commit. */
  constructor(entries: EntryBuffer = new EntryBuffer(FRAME_HEADER_BYTES)) {
    this.#entries = entries;
  }

  get isEmpty(): boolean {
    return this.#entries.length === 0;
  }
  /**
   * Whether a caller is waiting for this commit through `whenDone`. Such a commit must run even when memory is full, to avoid a deadlock:
   * the waiting caller may block the segment writes that would free memory.
   */
  get isAwaited(): boolean {
    return this.#callbacks.length > 0;
  }
  get batchesBytes(): number {
    return this.#batchesBytes;
  }
  /** Number of `append` calls. */
  get appends(): number {
    return this.#appends;
  }
  get entriesBytes(): number {
    return this.#entries.length;
  }
  /** Size of the batches that were written directly to their segments, bypassing the WAL. */
  get bypassedBytes(): number {
    return this.#hasBypassedWal ? this.#batchesBytes : 0;
  }

  /** Buffer with this commit's encoded WAL entries. Add record batches with `append`, and write any other entry directly to this buffer. */
  get entries(): EntryBuffer {
    return this.#entries;
  }

  /** Adds batches. `bytes` must stay unchanged until the commit has ended. */
  append(log: Participant, baseOffset: number, end: number, bytes: Uint8Array): void {
    const { length } = this.#entries;
    this.#entries.append(log.walId, baseOffset, bytes.length, headersCrcOf(bytes));
    this.#appendsEnd = this.#entries.length;
    this.#appendsBytes += this.#appendsEnd - length;
    const { buffer, byteOffset } = bytes;
    if (buffer === this.#runBuffer && byteOffset === this.#runEnd) this.#runEnd += bytes.length;
    else {
      this.#endRun();
      this.#runBuffer = buffer;
      this.#runStart = byteOffset;
      this.#runEnd = byteOffset + bytes.length;
    }
    this.#batchesBytes += bytes.length;
    this.#appends++;
    if (log.groupCommit === this) this.#ends[log.groupCommitSlot] = end;
    else {
      log.groupCommit = this;
      log.groupCommitSlot = this.#participants.length;
      this.#participants.push(log);
      this.#ends.push(end);
    }
  }

  whenDone(callback: (error: Error | null) => void): void {
    this.#callbacks.push(callback);
  }

  /** Adds the entries and callbacks of `other`, which must have no batches. */
  absorb(other: GroupCommit): void {
    this.#absorbedFrom ??= this.#entries.length;
    this.#entries.copy(other.#entries.bytes.subarray(FRAME_HEADER_BYTES));
    for (const callback of other.#callbacks) this.#callbacks.push(callback);
  }

  /**
   * Returns the commit's logs with their new end offsets, or an empty list if the commit cannot bypass the WAL (`large_commits.ts`).
   * To bypass it, a commit must average at least `bytesMin` per log and contain no log changes other than appends.
   */
  largeParts(bytesMin: number): readonly { readonly log: Participant; readonly end: number }[] {
    const isLarge = !this.#hasBypassedWal && this.#batchesBytes >= bytesMin * this.#participants.length;
    // A commit that is retried for lack of space can have appends after Raft's entries.
    const areAppendsFirst = this.#appendsEnd === this.#appendsBytes;
    if (!isLarge || !areAppendsFirst || (this.#absorbedFrom ?? this.#entries.length) !== this.#appendsBytes) return [];
    return this.#participants.map((log, at) => ({ log, end: this.#ends[at]! }));
  }

  /**
   * Replaces the commit's appends with one entry per log that holds the log's new state.
   * Call this once the batches have bypassed the WAL and are durable in their segments.
   * @param states the state of each log, in the order of `largeParts`.
   */
  replaceBatches(states: readonly string[]): void {
    const entries = new EntryBuffer(FRAME_HEADER_BYTES);
    for (const [at, state] of states.entries()) entries.logState(this.#participants[at]!.walId, new TextEncoder().encode(state));
    if (this.#absorbedFrom !== null) entries.copy(this.#entries.bytes.subarray(FRAME_HEADER_BYTES + this.#absorbedFrom));
    this.#entries = entries;
    this.#hasBypassedWal = true;
    this.#appends = 0;
  }

  /** Completes the frame. Returns its checksum, and its chunks in the order in which they must be written. */
  seal(at: WalPosition, nodeId: number): { readonly chunks: readonly Uint8Array[]; readonly byteLength: number; readonly crc: number } {
    this.#endRun();
    const head = this.#entries.bytes;
    const batchesBytes = this.#hasBypassedWal ? 0 : this.#batchesBytes;
    const crc = sealFrame(head, at, batchesBytes, nodeId);
    return { chunks: this.#hasBypassedWal ? [head] : [head, ...this.#chunks], byteLength: head.length + batchesBytes, crc };
  }

  committed(): void {
    for (let i = 0; i < this.#participants.length; i++) {
      const log = this.#participants[i]!;
      if (log.groupCommit === this) log.groupCommit = null;
      log.committed(this.#ends[i]!);
    }
    for (const callback of this.#callbacks) callback(null);
  }

  failed(error: Error): void {
    for (const log of this.#participants) log.failed(error);
    for (const callback of this.#callbacks) callback(error);
  }

  #endRun(): void {
    if (this.#runBuffer === null) return;
    this.#chunks.push(new Uint8Array(this.#runBuffer, this.#runStart, this.#runEnd - this.#runStart));
    this.#runBuffer = null;
  }
}
