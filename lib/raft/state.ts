/**
 * The persistent state of a node in any role: term, vote and log (thesis figure 3.1). Tracks which entries are written, durable, committed
 * and applied. `raft.ts`, `follower.ts` and `replication.ts` decide about terms, votes and leaders.
 */
import type { NodeId } from "../protocol/ids.ts";
import { FollowerLease } from "./follower_lease.ts";
import { invariant } from "../base/mod.ts";
import { RaftLog } from "./log.ts";
import { NO_ENTRIES, NOTHING_TO_PERSIST, ReadyBuilder } from "./ready.ts";
import type { RaftSettings } from "./settings.ts";
import type { Entry, HardState, Message, Ready, SnapshotMeta } from "./types.ts";
import { Voters } from "./voters.ts";

export interface RaftOptions {
  readonly id: NodeId;
  /**
   * The founders of the cluster. They are the voters until the log or a snapshot names others, and the list of nodes until the input
   * `setNodes`. Empty on a node that joins a running cluster: it learns the voters from the log.
   */
  readonly voters: readonly NodeId[];
  /** Returns false if the cluster is known to exist. The founders may all be empty although later voters have the log. Default: true. */
  readonly mayFound?: () => boolean;
  /**
   * State that the node read from disk at startup. The caller must restore its state machine from the snapshot, because `Ready.apply`
   * returns only the entries after the snapshot.
   */
  readonly recovered: {
    readonly hardState: HardState | null;
    readonly entries: readonly Entry[];
    readonly snapshot: { readonly meta: SnapshotMeta; readonly data: Uint8Array } | null;
  };
  readonly settings: RaftSettings;
  /**
   * A positive random integer, new for each process. A node that starts with an empty disk uses it as its id while it is a non-voting
   * learner (see `founding.ts`). If omitted, the node may vote at once, even with an empty disk.
   */
  readonly learnerId?: number;
  /** Returns a number in [0, 1) to randomize election timeouts. */
  readonly random: () => number;
  /** Returns the command with which a new leader begins its term, or null for an empty entry. */
  readonly firstCommand?: (index: number, term: number) => Uint8Array | null;
}

/** The leader lacks an entry that this node has committed. A majority must have forgotten it, for example because of old disks. */
export class CommittedEntryLost extends Error {
  override readonly name = "CommittedEntryLost";
  constructor(readonly index: number, leader: NodeId) {
    super(`the log of leader ${leader} conflicts with committed entry ${index}`);
  }
}

export class RaftState {
  readonly id: NodeId;
  readonly settings: RaftSettings;
  readonly log: RaftLog;
  readonly voters: Voters;
  /** All nodes of the cluster, including those that are not voters. */
  nodes: readonly NodeId[];
  readonly mayFound: () => boolean;
  readonly ready = new ReadyBuilder();
  readonly lease: FollowerLease;

  term: number;
  votedFor: NodeId | null;
  /** Random id that this node uses while it is a non-voting learner (`founding.ts`), or 0 if it may vote. */
  learnerId: number;
  /** Index of the last committed entry. Always between `applied` and `lastIndex`. */
  commit: number;
  #applied: number;
  /** Index of the last entry that is synced to this node's disk. */
  #durable: number;
  /** Index of the last entry that was passed to the caller in `Ready.persist`. The entry may not be on disk yet. */
  #submittedIndex: number;
  /** Term in which the log was last truncated. A disk write that began in an earlier term may contain entries that are now removed. */
  #truncatedInTerm = 0;
  /** Latest term that is on disk. Messages with a newer term wait until that term is on disk. */
  #durableTerm: number;
  /** Last term that was passed to the caller in `Ready.persist`. Used to avoid writing an unchanged hard state again. */
  #submittedTerm: number;
  #submittedVote: NodeId | null;
  #submittedCommit: number;
  #submittedLearnerId: number;

  constructor({ id, voters, recovered, settings, learnerId = 0, mayFound = () => true }: RaftOptions) {
    const { hardState, entries, snapshot } = recovered;
    this.id = id;
    this.mayFound = mayFound;
    this.settings = settings;
    this.lease = new FollowerLease(learnerId);
    this.log = new RaftLog(snapshot, entries);
    this.voters = new Voters(voters, snapshot?.meta ?? null, entries);
    this.nodes = voters;
    this.term = Math.max(hardState?.term ?? 0, this.log.lastTerm);
    this.votedFor = this.term === hardState?.term ? hardState.votedFor : null;
    // Do not test whether the log is empty: it may contain a snapshot from the leader, which is stored before the first hard state.
    const isNew = hardState === null && !(this.isOnlyVoter && mayFound());
    const storedLearnerId = hardState?.learnerId ?? 0;
    const isLearner = isNew || storedLearnerId !== 0;
    // A learner gets a new id at each start, so that the leader does not rely on entries that an old copy of its disk may lack.
    this.learnerId = this.#submittedLearnerId = isLearner ? learnerId || storedLearnerId : 0;
    this.commit = Math.max(this.log.snapshotIndex, Math.min(hardState?.commit ?? 0, this.log.lastIndex));
    this.#applied = this.log.snapshotIndex;
    this.#durable = this.#submittedIndex = this.log.lastIndex;
    this.#submittedTerm = this.#durableTerm = this.term;
    this.#submittedVote = this.votedFor;
    this.#submittedCommit = this.commit;
  }

  get applied(): number {
    return this.#applied;
  }
  /** Index of the last entry that reads certainly see. It is 0 until the driver has stored and installed a snapshot from the leader. */
  get visible(): number {
    return this.#durable < this.#applied ? 0 : this.#applied;
  }
  get durable(): number {
    return this.#durable;
  }
  get isOnlyVoter(): boolean {
    return this.voters.current.length === 1 && this.voters.current[0] === this.id;
  }
  /**
   * Whether this node may start elections. A removed voter may do so until it knows that its removal is committed, because it may have the
   * only log that can win (thesis 4.2.2).
   */
  get mayCampaign(): boolean {
    return this.voters.includes(this.id) || this.voters.at(this.commit).includes(this.id);
  }
  /** The nodes to which this node sends its log if it leads: all other voters and observers. */
  get others(): readonly NodeId[] {
    return [...new Set([...this.voters.current, ...this.nodes])].filter((id) => id !== this.id);
  }

  // ── changes of the log ──────────────────────────────────────────────────────────────────────────────────────────────

  append(entries: readonly Entry[]): void {
    this.log.append(entries);
    this.voters.append(entries);
  }

  /** Removes the entry at `index` and all later ones. @param leader Leader whose log conflicts with this log, for the error message. */
  truncateFrom(index: number, leader: NodeId): void {
    if (index <= this.commit) throw new CommittedEntryLost(index, leader);
    this.log.truncateFrom(index);
    this.voters.truncateFrom(index);
    this.#durable = Math.min(this.#durable, index - 1);
    this.#submittedIndex = Math.min(this.#submittedIndex, index - 1);
    this.#truncatedInTerm = this.term;
  }

  /** Replaces the whole state by the leader's snapshot. */
  install(meta: SnapshotMeta, data: Uint8Array): void {
    invariant(meta.index > this.commit, "only a snapshot with all committed entries replaces the log");
    this.log.reset(meta, data);
    this.voters.reset(meta);
    this.commit = this.#applied = this.#submittedIndex = meta.index;
    this.#durable = 0; // Nothing is durable until the driver has stored the snapshot.
    this.#truncatedInTerm = this.term;
    this.ready.install(meta, data);
  }

  /** Replaces the entries up to `meta.index` by a snapshot that the driver has stored. */
  compact(meta: SnapshotMeta, data: Uint8Array): void {
    invariant(meta.index <= this.#applied, "only applied entries may be compacted");
    this.voters.compact(meta.index);
    this.log.compact(meta, data);
  }

  // ── writes to disk ──────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Marks the entries up to `index` as durable after a disk write has completed. Returns false and marks nothing if the log was truncated
   * during the write, because the written entries may no longer be in the log.
   */
  persisted(term: number, index: number): boolean {
    this.#durableTerm = Math.max(this.#durableTerm, term);
    if (term < this.#truncatedInTerm) return false;
    this.#durable = Math.max(this.#durable, Math.min(index, this.log.lastIndex));
    return true;
  }

  /**
   * Sends a message as soon as the current term is on disk.
   * If the message also depends on a vote or on new entries being on disk, use `ready.sendOncePersisted` instead.
   */
  sendOnceTermDurable(message: Message): void {
    if (this.term === this.#durableTerm) this.ready.send(message);
    else this.ready.sendOncePersisted(message);
  }

  takePersist(): Ready["persist"] {
    const { log, term, votedFor, learnerId } = this;
    const entries = this.#submittedIndex < log.lastIndex ? log.slice(this.#submittedIndex + 1, Infinity, Infinity) : NO_ENTRIES;
    const changed = term !== this.#submittedTerm || votedFor !== this.#submittedVote || learnerId !== this.#submittedLearnerId;
    // Do not store a commit index above the durable entries. After a power loss during this write, an outdated entry at that index could
    // look committed.
    const commit = Math.min(this.commit, this.#durable);
    const news = changed || (entries.length > 0 && commit > this.#submittedCommit);
    const writes = entries.length > 0 || this.ready.installs;
    if (!news && !writes) return NOTHING_TO_PERSIST;
    this.#submittedIndex = log.lastIndex;
    if (news) {
      this.#submittedTerm = term;
      this.#submittedVote = votedFor;
      this.#submittedCommit = commit;
      this.#submittedLearnerId = learnerId;
    }
    const learns = learnerId === 0 ? {} : { learnerId };
    return { hardState: news ? { term, votedFor, commit, ...learns } : null, entries, mark: { term, index: writes ? log.lastIndex : 0 } };
  }

  /**
   * Returns the next entries to apply: those that are both committed and durable on this node. Waiting for durability ensures that an
   * applied entry is never missing after a restart.
   */
  takeApply(): readonly Entry[] {
    const upTo = Math.min(this.commit, this.#durable);
    if (upTo <= this.#applied) return NO_ENTRIES;
    const apply = this.log.slice(this.#applied + 1, upTo - this.#applied, Infinity);
    this.#applied = upTo;
    return apply;
  }
}
