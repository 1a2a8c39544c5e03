/**
 * The Raft log since the last snapshot, in memory. The core never reads older entries from disk: a follower that needs them receives the
 * snapshot instead. `state.ts` tracks which entries are durable and committed.
 */
import { broken, invariant } from "../base/mod.ts";
import { isBehind } from "./longest_log.ts";
import type { Entry, SnapshotMeta } from "./types.ts";

export class RaftLog {
  /** Entries from `snapshotIndex + 1` on, without gaps. */
  #entries: Entry[] = [];
  #snapshotIndex: number;
  #snapshot: { readonly meta: SnapshotMeta; readonly data: Uint8Array } | null;

  constructor(snapshot: { readonly meta: SnapshotMeta; readonly data: Uint8Array } | null, entries: readonly Entry[]) {
    this.#snapshot = snapshot;
    this.#snapshotIndex = snapshot?.meta.index ?? 0;
    this.append(entries.filter((entry) => entry.index > this.snapshotIndex));
  }

  get snapshot(): { readonly meta: SnapshotMeta; readonly data: Uint8Array } | null {
    return this.#snapshot;
  }
  get snapshotIndex(): number {
    return this.#snapshotIndex;
  }
  get lastIndex(): number {
    return this.#snapshotIndex + this.#entries.length;
  }
  get lastTerm(): number {
    const entries = this.#entries;
    return entries.length > 0 ? entries[entries.length - 1]!.term : this.#snapshotTerm;
  }
  get #snapshotTerm(): number {
    return this.#snapshot === null ? 0 : this.#snapshot.meta.term;
  }

  /** Returns the term of the entry at `index`, or null if the entry was compacted or does not exist yet. */
  termAt(index: number): number | null {
    const at = index - this.#snapshotIndex - 1;
    if (at === -1) return this.#snapshotTerm;
    return at >= 0 && at < this.#entries.length ? this.#entries[at]!.term : null;
  }

  /** Returns entries from index `from` on, within both limits. The first entry is returned even if it exceeds `bytesMax`. */
  slice(from: number, countMax: number, bytesMax: number): Entry[] {
    if (from <= this.#snapshotIndex) broken(`entry ${from} was compacted away`);
    const entries = this.#entries;
    const first = from - this.#snapshotIndex - 1;
    const end = Math.min(entries.length, first + countMax);
    let at = first;
    for (let bytes = 0; at < end; at++) {
      bytes += entries[at]!.data.length;
      if (at > first && bytes > bytesMax) break;
    }
    return entries.slice(first, at);
  }

  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      if (entry.index !== this.lastIndex + 1) broken(`entry ${entry.index} does not follow ${this.lastIndex}`);
      if (entry.term < this.lastTerm) broken(`entry ${entry.index} has an older term than the one before`);
      this.#entries.push(entry);
    }
  }

  /** Removes the entry at `index` and all later ones. */
  truncateFrom(index: number): void {
    invariant(index > this.snapshotIndex, `entry ${index} is part of the snapshot`);
    this.#entries.length = Math.min(this.#entries.length, index - this.snapshotIndex - 1);
  }

  /** Replaces the entries up to `meta.index` by a snapshot. Later entries remain. */
  compact(meta: SnapshotMeta, data: Uint8Array): void {
    if (meta.index <= this.snapshotIndex) return;
    invariant(this.termAt(meta.index) === meta.term, "a snapshot must agree with the log");
    this.#entries = this.#entries.slice(meta.index - this.#snapshotIndex);
    this.#setSnapshot(meta, data);
  }

  /** Replaces the whole log by another node's snapshot. */
  reset(meta: SnapshotMeta, data: Uint8Array): void {
    this.#entries = [];
    this.#setSnapshot(meta, data);
  }

  #setSnapshot(meta: SnapshotMeta, data: Uint8Array): void {
    this.#snapshot = { meta, data };
    this.#snapshotIndex = meta.index;
  }

  /**
   * Returns whether a candidate's log is at least as up to date as this log (thesis 5.4.1).
   * @param lastIndex Index of the last entry in the candidate's log.
   */
  isUpToDate(lastIndex: number, lastTerm: number): boolean {
    return !isBehind({ lastIndex, lastTerm }, this);
  }

  /**
   * Searches backward from `index` for the first entry with a term of at most `term`. When two logs conflict, this lets the leader go back
   * a whole term at a time instead of one entry at a time (thesis 5.3).
   */
  findConflictByTerm(index: number, term: number): { readonly index: number; readonly term: number } {
    let at = Math.min(index, this.lastIndex);
    while (at > this.snapshotIndex && this.termAt(at)! > term) at--;
    return { index: at, term: this.termAt(at) ?? 0 };
  }
}
