/**
 * Stores Raft's entries, hard state and snapshots. Entries and hard state first go to the WAL. Each checkpoint copies them to the file
 * `state`, so that old WAL files can be removed. The latest snapshot has a file of its own.
 */
import { invariant } from "../../base/mod.ts";
import { type Deadline, DeadlineExceeded, type Io } from "../../io/mod.ts";
import { readInt32, writeInt32 } from "../../protocol/records/mod.ts";
import type { StorageSettings } from "../settings.ts";
import type { Entry, HardState, SnapshotMeta } from "../../raft/types.ts";
import { jsonOf, readWholeFile, replaceFile } from "../directory/durable_file.ts";
import { CorruptRaft, RESTORE_ADVICE } from "../errors.ts";
import { EntryGap, RaftImage } from "./raft_image.ts";
import type { RaftStore } from "../types.ts";
import { areValidEntries, EntryBuffer, forEachEntry, type RaftWalEntry } from "../wal/entry.ts";
import type { GroupCommit } from "../wal/group_commit.ts";
import type { Wal } from "../wal/wal.ts";

const STATE_FILE = "state";
const SNAPSHOT_FILE = "snapshot";
/** Marks a learner. The value does not matter, because a learner chooses a new id at each start. */
const ANY_LEARNER_ID = 1;
const NO_BATCHES = new Uint8Array(0);

export interface Snapshot {
  readonly meta: SnapshotMeta;
  readonly data: Uint8Array;
}

type WalRecorder = (write: (group: GroupCommit) => void, becameDurable: () => void) => Promise<void>;

/**
 * Raft's storage. Also keeps the durable entries in memory for checkpoints. The entry objects are shared with the Raft core, not copied.
 */
export class StoredRaft implements RaftStore {
  /** Index of the last entry that the node has applied. Stays 0 on a single node. See `storeApplied`. */
  #appliedIndex = 0;
  readonly #io: Io;
  readonly #directory: string;
  readonly #check: StorageSettings["checkRaft"];
  #record: WalRecorder | null = null;
  #isDiskFull = (): boolean => false;
  /** The durable state, which the next checkpoint saves. */
  readonly #durable = new RaftImage();
  /** State after all writes that Raft has requested. Some of them may not be durable yet. */
  #given = this.#durable;
  #snapshot: Snapshot | null = null;
  /**
   * True if the WAL still has stale Raft entries that conflict with the snapshot. The next write then starts with a no-op entry at the
   * snapshot's index. When recovery replays that no-op, it discards the stale entries.
   */
  #mustDiscardStaleEntries = false;
  /** The first replayed entry that does not follow the log, unless a later one has replaced it. */
  #gap: EntryGap | null = null;
  #recovered: RaftStore["recovered"] | null = null;
  /** Whether anything has changed since the last `save`. */
  #dirty = false;
  /** Index of the last committed entry that is saved outside the WAL, in the snapshot file or the state file. */
  #savedIndex = 0;
  /** Whether Raft's directory exists and its name is durable. */
  #isMade = false;

  constructor(io: Io, directory: string, check: StorageSettings["checkRaft"]) {
    this.#check = check;
    this.#io = io;
    this.#directory = directory;
  }

  get recovered(): RaftStore["recovered"] {
    invariant(this.#recovered !== null, "Raft is started after recovery");
    return this.#recovered;
  }

  async persist(given: HardState | null, entries: readonly Entry[], deadline: Deadline): Promise<void> {
    if (given === null && entries.length === 0) return;
    const hardState = given !== null && given.commit < this.#appliedIndex ? { ...given, commit: this.#appliedIndex } : given;
    const { snapshotIndex: index, snapshotTerm: term } = this.#given;
    // After a snapshot that conflicts with the log, first write a placeholder for the snapshot's last entry. During WAL replay, the
    // placeholder deletes all earlier written entries from its index on.
    const list = this.#mustDiscardStaleEntries ? [{ index, term, kind: "noop", data: NO_BATCHES } as const, ...entries] : entries;
    this.#take(this.#given, hardState, list);
    this.#mustDiscardStaleEntries = false;
    const written = this.#record!(
      ({ entries: buffer }) => {
        if (hardState !== null) buffer.hardState(hardState);
        for (const entry of list) buffer.raftEntry(entry);
      },
      () => this.#take(this.#durable, hardState, list),
    );
    const wasDiskFull = this.#isDiskFull(); // Space may become free just before the deadline, too late for this write.
    try {
      await this.#io.deadlines.guard(this.#own(deadline), { path: "wal" }, written);
    } catch (error) {
      // The WAL retries its commits until there is space, so a full disk shows up here as a timeout.
      if (!(error instanceof DeadlineExceeded && (wasDiskFull || this.#isDiskFull()))) throw error;
      throw new Error("Cannot write the WAL: ENOSPC. The disk is completely full: free some space, then start the node again", {
        cause: error,
      });
    }
  }

  /**
   * Adds the commit index to the next group commit, unless it is stored. After a crash, the node then knows that the metadata under which
   * it has written or acknowledged records was committed (decision 95). Raft itself stores the index only with later entries.
   */
  storeApplied(index: number, wal: Pick<Wal, "recordUrgent">): void {
    this.#appliedIndex = index;
    const before = this.#given.hardState;
    if (before === null || before.commit >= index) return;
    const hardState = { ...before, commit: index };
    this.#take(this.#given, hardState, []);
    // A failure of the WAL stops the node.
    wal.recordUrgent(({ entries }) => entries.hardState(hardState), (error) => error === null && this.#take(this.#durable, hardState, []));
  }

  async saveSnapshot(meta: SnapshotMeta, data: Uint8Array, deadline: Deadline): Promise<void> {
    await this.#writeSnapshot({ meta, data }, this.#own(deadline));
    const { snapshotIndex } = this.#given;
    if (meta.index < snapshotIndex) throw new Error(`Snapshot ${meta.index} comes after snapshot ${snapshotIndex}`);
    if (!this.#given.takeSnapshot(meta)) this.#mustDiscardStaleEntries = true;
    if (!this.#durable.takeSnapshot(meta)) this.#durable.matchesSnapshot = false;
    this.#dirty = true;
  }

  /** Returns the same deadline as one of storage, which is extended while all disks of the cluster are stalled. */
  #own({ op, at }: Deadline): Deadline {
    return this.#io.deadlines.in(op, Math.round(at - this.#io.clock.mono()));
  }

  async saveReport(name: string, text: string, deadline: Deadline): Promise<string> {
    await this.#makeDirectory(deadline);
    const path = `${this.#directory}/${name}`;
    const file = await this.#io.disk.open(path, { mode: "create" }, deadline);
    try {
      await file.truncate(0, deadline);
      await file.write([new TextEncoder().encode(text)], 0, deadline);
      await file.sync(deadline);
    } finally {
      await file.close(deadline);
    }
    await this.#io.disk.syncDirectory(this.#directory, deadline);
    return path;
  }

  /** Index of the last committed entry that can be read without the WAL. Recorded in each checkpoint. */
  get savedIndex(): number {
    return this.#savedIndex;
  }

  /**
   * Loads the snapshot and the state file. Call `replay` afterwards to add the newer entries from the WAL.
   * @param atLeast the Raft index recorded in the checkpoint. The files must cover all entries up to this index.
   * @param isClean whether the node stopped cleanly.
   * @throws {CorruptRaft} if the files are damaged or end before `atLeast`. Starting with such files would lose the metadata of topics.
   */
  async load(deadline: Deadline, atLeast: number, isClean: boolean): Promise<void> {
    const snapshot = await readWholeFile(this.#io, `${this.#directory}/${SNAPSHOT_FILE}`, deadline);
    if (snapshot === "damaged" || snapshot?.length === 0) throw this.#damaged(SNAPSHOT_FILE);
    if (snapshot !== null) {
      const metaBytes = snapshot.length < 4 ? -1 : readInt32(snapshot, 0);
      const meta = metaBytes < 0 ? null : jsonOf(snapshot.subarray(4, 4 + metaBytes)) as SnapshotMeta | null;
      // A file with a valid checksum can still have other content, for example if it was replaced by mistake.
      if (typeof meta?.index !== "number" || typeof meta.term !== "number") throw this.#damaged(SNAPSHOT_FILE);
      this.#snapshot = { meta, data: snapshot.slice(4 + metaBytes) };
      this.#durable.takeSnapshot(meta);
    }
    const state = await readWholeFile(this.#io, `${this.#directory}/${STATE_FILE}`, deadline);
    if (state === "damaged") throw this.#damaged(STATE_FILE);
    if (state !== null && !areValidEntries(state, NO_BATCHES)) throw this.#damaged(STATE_FILE);
    if (state !== null) forEachEntry(state, NO_BATCHES, { raft: (entry) => this.replay(entry) });
    this.#checkNoGap();
    if (this.#durable.lastIndex < atLeast) throw this.#tooOld(state === null && snapshot === null, atLeast);
    // After a crash, the files may exist only in the page cache. Write the snapshot again, and do not rely on the state file before the
    // next `save`.
    if (!isClean && this.#snapshot !== null) await this.#writeSnapshot(this.#snapshot, deadline);
    this.#dirty = !isClean;
    this.#savedIndex = isClean ? this.#durable.committedIndex : atLeast;
  }

  /**
   * A crash during a checkpoint can leave a state file that is newer than the first entries of the WAL. These may then lie behind the end
   * of the log, until the entry follows that has replaced them.
   */
  replay(entry: RaftWalEntry): void {
    if (entry.kind === "hardState") return this.#take(this.#durable, entry.hardState, []);
    try {
      this.#take(this.#durable, null, [entry.entry]);
      this.#gap = null;
    } catch (error) {
      if (!(error instanceof EntryGap)) throw error;
      this.#gap ??= error;
    }
  }

  /**
   * Checks after the WAL replay that the Raft log has no gap, and reaches the stored commit index. Then calls `checkRaft`.
   * @throws {CorruptRaft} otherwise, which means that files were lost.
   */
  checkCommitted(): void {
    this.#checkNoGap();
    const { hardState, entries, lastIndex } = this.#durable;
    const commit = hardState?.commit ?? 0;
    if (lastIndex >= commit) return this.#check({ hardState, entries, snapshot: this.#snapshot });
    throw new CorruptRaft(
      `Cannot recover Raft: "${this.#directory}" is too old: entries up to ${commit} were committed, but the last one found is ${lastIndex}. ` +
        `Nothing was changed. Put that folder back if it was moved. ${RESTORE_ADVICE}`,
    );
  }

  /**
   * Ends recovery and enables writes.
   * @param record function that writes entries to the WAL. It must report completion synchronously, as soon as the entries are durable.
   */
  start(record: WalRecorder, isDiskFull: () => boolean): void {
    this.#isDiskFull = isDiskFull;
    this.#record = record;
    const { hardState, entries, matchesSnapshot } = this.#durable;
    this.#mustDiscardStaleEntries = !matchesSnapshot;
    this.#given = this.#durable.copy();
    this.#recovered = { hardState, entries: [...entries], snapshot: this.#snapshot };
    // Release the snapshot's memory. Raft has already received the snapshot through `recovered`.
    this.#snapshot = null;
  }

  /** Makes this node a learner, which may not vote until it has caught up (`raft/founding.ts`). Call this before Raft starts. */
  async demote(deadline: Deadline): Promise<void> {
    const hardState = { term: 0, votedFor: null, commit: 0, ...this.recovered.hardState, learnerId: ANY_LEARNER_ID };
    await this.persist(hardState, [], deadline);
    this.#recovered = { ...this.recovered, hardState };
  }

  /** Removes the entries after `last`, even committed ones. Keeps the term and the vote. Call this before Raft starts. */
  async truncateAfter(last: Entry, deadline: Deadline): Promise<void> {
    const before = this.recovered.hardState;
    const hardState = before && { ...before, commit: Math.min(before.commit, last.index) };
    await this.persist(hardState, [last], deadline);
    this.#recovered = { ...this.recovered, hardState, entries: [...this.#durable.entries] };
  }

  /**
   * Writes Raft's durable entries and hard state to the state file, so that old WAL files can be removed.
   * Leaves out writes that are not durable yet. Otherwise, the saved hard state could refer to entries that a crash then loses.
   */
  async save(deadline: Deadline): Promise<void> {
    if (!this.#dirty) return;
    this.#dirty = false;
    const buffer = new EntryBuffer(0);
    const { hardState, entries, committedIndex, matchesSnapshot, snapshotIndex } = this.#durable;
    if (hardState !== null) buffer.hardState(hardState);
    // No snapshot has term 0, so recovery sees the conflict, and ignores the stale entries that the WAL may still have.
    if (!matchesSnapshot) buffer.raftEntry({ index: snapshotIndex, term: 0, kind: "noop", data: NO_BATCHES });
    for (const entry of entries) buffer.raftEntry(entry);
    try {
      await this.#makeDirectory(deadline);
      await replaceFile(this.#io, this.#directory, STATE_FILE, [buffer.bytes], deadline);
      this.#savedIndex = committedIndex;
    } catch (error) {
      this.#dirty = true;
      throw error;
    }
  }

  #take(image: RaftImage, hardState: HardState | null, entries: readonly Entry[]): void {
    this.#dirty = true;
    image.take(hardState, entries);
  }

  #checkNoGap(): void {
    if (this.#gap === null) return;
    const { lastIndex } = this.#durable;
    throw new CorruptRaft(
      `Cannot recover Raft: entry ${this.#gap.index} does not follow entry ${lastIndex}: "${this.#directory}" lacks the entries between them. ` +
        `Nothing was changed. Put that folder back if it was moved. ${RESTORE_ADVICE}`,
    );
  }

  async #writeSnapshot({ meta, data }: Snapshot, deadline: Deadline): Promise<void> {
    const text = new TextEncoder().encode(JSON.stringify(meta));
    const length = new Uint8Array(4);
    writeInt32(length, 0, text.length);
    await this.#makeDirectory(deadline);
    await replaceFile(this.#io, this.#directory, SNAPSHOT_FILE, [length, text, data], deadline);
  }

  /** Creates Raft's directory and makes its name durable. Called before each write of the snapshot or the state file. */
  async #makeDirectory(deadline: Deadline): Promise<void> {
    if (this.#isMade) return;
    await this.#io.disk.makeDirectory(this.#directory, deadline);
    await this.#io.disk.syncDirectory(this.#directory.slice(0, this.#directory.lastIndexOf("/")), deadline);
    this.#isMade = true;
  }

  #tooOld(isMissing: boolean, atLeast: number): CorruptRaft {
    const what = isMissing ? `"${this.#directory}/${STATE_FILE}" is missing` : `"${this.#directory}" is too old`;
    return new CorruptRaft(
      `Cannot recover Raft: ${what}: the checkpoint expects entry ${atLeast}, but the last one found is ${this.#durable.lastIndex}. ` +
        `Nothing was changed. Put that folder back if it was moved. ${RESTORE_ADVICE}`,
    );
  }

  #damaged(name: string): CorruptRaft {
    return new CorruptRaft(
      `Cannot recover Raft: "${this.#directory}/${name}" is damaged. Nothing was changed. ${RESTORE_ADVICE}`,
    );
  }
}
