/**
 * An in-memory image of Raft's log and hard state. Does no I/O.
 * `StoredRaft` keeps two images: one with only durable data, and one that also includes writes in progress. They need little memory,
 * because the entry objects are shared with the Raft core.
 */
import type { Entry, HardState, SnapshotMeta } from "../../raft/types.ts";

/** Thrown if an entry does not follow the previous one, because entries between them are missing. */
export class EntryGap extends Error {
  override readonly name = "EntryGap";
  constructor(readonly index: number) {
    super(`Entry ${index} does not follow the previous one`);
  }
}

export class RaftImage {
  hardState: HardState | null = null;
  /** Entries after the snapshot, without gaps. */
  entries: Entry[] = [];
  /** Index of the last entry that the snapshot covers. */
  snapshotIndex = 0;
  snapshotTerm = 0;
  /**
   * Whether the stored log is consistent with the snapshot. A snapshot from the leader can conflict with the local log.
   * While this is false, the entries after the snapshot are stale and `take` ignores them.
   */
  matchesSnapshot = true;

  copy(): RaftImage {
    return Object.assign(new RaftImage(), this, { entries: [...this.entries] });
  }

  /** Applies a write. New entries replace the entry with the same index and all later ones. @throws {EntryGap} */
  take(hardState: HardState | null, entries: readonly Entry[]): void {
    if (hardState !== null) this.hardState = hardState;
    const { snapshotIndex } = this;
    for (const entry of entries) {
      if (entry.index <= snapshotIndex) {
        // The snapshot covers this entry. A write replaces all entries from its first index on, so discard the entries collected so far.
        this.matchesSnapshot = entry.index === snapshotIndex && entry.term === this.snapshotTerm;
        this.entries.length = 0;
        continue;
      }
      if (!this.matchesSnapshot) continue;
      const first = this.entries[0]?.index ?? entry.index;
      const at = entry.index - first;
      if (at < 0 || at > this.entries.length || this.entries.length === 0 && entry.index > snapshotIndex + 1) {
        throw new EntryGap(entry.index);
      }
      this.entries.length = at;
      this.entries.push(entry);
    }
  }

  /**
   * Drops the entries that the snapshot covers. If the log conflicts with the snapshot's last entry, drops all entries and returns false.
   */
  takeSnapshot({ index, term }: SnapshotMeta): boolean {
    const matchesSnapshot = this.termAt(index) === term;
    this.entries = matchesSnapshot ? this.entries.filter((entry) => entry.index > index) : [];
    this.snapshotIndex = index;
    this.snapshotTerm = term;
    return matchesSnapshot;
  }

  get lastIndex(): number {
    return this.entries.at(-1)?.index ?? this.snapshotIndex;
  }

  /** Index of the last committed entry. A new leader may still replace later ones. */
  get committedIndex(): number {
    return Math.max(this.snapshotIndex, Math.min(this.hardState?.commit ?? 0, this.lastIndex));
  }

  termAt(index: number): number | null {
    if (index === this.snapshotIndex) return this.snapshotTerm;
    return this.entries[index - this.snapshotIndex - 1]?.term ?? null;
  }
}
