/**
 * The leader's work during one term: appends entries, sends them to the followers, and commits entries that a majority has on disk (thesis
 * 3.5, 3.6.2, 10.2.1). `raft.ts` creates an instance after each won election, and discards the instance when the leader resigns.
 */
import type { NodeId } from "../protocol/ids.ts";
import { invariant } from "../base/mod.ts";
import { Progress } from "./progress.ts";
import { reachedByMajority } from "./quorum.ts";
import { NO_ENTRIES } from "./ready.ts";
import type { RaftState } from "./state.ts";
import type { Entry, Message } from "./types.ts";
import { encodeVoters } from "./voters.ts";

/** A follower that has been silent for this many heartbeat intervals is not chosen as the successor of a resigning leader. */
const SILENT_HEARTBEATS = 3;

type AppendReply = Extract<Message, { readonly kind: "appendReply" }>;

export class Replication {
  readonly #state: RaftState;
  readonly #term: number;
  #heartbeatAt: number;
  /** All voters and observers except this node. */
  #followers: readonly Progress[] = [];
  #followersById = new Map<NodeId, Progress>();
  /** The followers that are voters. Only these are visited for each reply, so that its cost does not depend on the number of observers. */
  #voters: readonly Progress[] = [];
  /** Index of the entry that names the voters who have elected this leader. */
  readonly #electedByIndex: number;
  /** Reused buffer for majority calculations. */
  readonly #values: number[] = [];

  /**
   * @param now monotonic time of the election, in milliseconds. All followers are treated as if they had replied at that time.
   * @param deposed leader of the previous term, if known. It was not a follower in that term, so it holds no follower read lease.
   * @param votes whether each node that has replied in the election has granted its vote.
   */
  constructor(state: RaftState, now: number, deposed: NodeId | null, votes: ReadonlyMap<NodeId, boolean>) {
    this.#state = state;
    this.#term = state.term;
    this.#heartbeatAt = now + state.settings.heartbeatMs;
    this.#electedByIndex = state.voters.changedAt;
    this.updateFollowers(now);
    for (const follower of this.#followers) {
      follower.hasResponded = votes.get(follower.id) === true;
      if (follower.id === deposed) follower.replyReceivedAt = -Infinity;
    }
  }

  get followers(): readonly Progress[] {
    return this.#followers;
  }

  follower(id: NodeId): Progress | undefined {
    return this.#followersById.get(id);
  }

  /** Rebuilds the list of followers after a change of the voters or the nodes. New followers get the log with the next heartbeat. */
  updateFollowers(now: number): void {
    const { log, others, voters } = this.#state;
    this.#followers = others.map((id) => this.follower(id) ?? new Progress(id, log.lastIndex + 1, now));
    this.#followersById = new Map(this.#followers.map((follower) => [follower.id, follower]));
    this.#voters = this.#followers.filter(({ id }) => voters.includes(id));
  }

  /**
   * Returns the send time of the latest heartbeat that a majority has acknowledged, or -Infinity if there is none.
   * Returns Infinity if this node is the only voter.
   */
  get ackedSentAt(): number {
    return this.#reached(Infinity, ackedSentAt);
  }

  /** Chooses the next leader: the responsive voter with the most durable entries. Returns undefined if no voter has replied recently. */
  successor(now: number): NodeId | undefined {
    const respondedAfter = now - SILENT_HEARTBEATS * this.#state.settings.heartbeatMs;
    let best: Progress | undefined;
    for (const follower of this.#voters) {
      const isResponsive = follower.hasResponded && follower.replyReceivedAt > respondedAfter;
      if (follower.learnerId === 0 && isResponsive && (best === undefined || follower.match > best.match)) best = follower;
    }
    return best?.id;
  }

  /** Returns the time for the next call of `tick`, or null if there are no followers. */
  get wakeAt(): number | null {
    if (this.#followers.length === 0) return null;
    const { electionMinMs } = this.#state.settings;
    let late = 0;
    for (const follower of this.#voters) if (follower.answeredSentAt + electionMinMs < this.#heartbeatAt) late++;
    if (late === 0) return this.#heartbeatAt;
    return Math.min(this.#heartbeatAt, this.#reached(Infinity, answeredSentAt) + electionMinMs);
  }

  /** Returns whether a majority has replied recently. A leader without a majority must resign (check-quorum, thesis 6.2). */
  hasQuorumContact(now: number): boolean {
    return now - this.#reached(now, answeredSentAt) < this.#state.settings.electionMinMs;
  }

  tick(now: number): void {
    if (now < this.#heartbeatAt) return;
    this.#heartbeatAt = now + this.#state.settings.heartbeatMs;
    for (const follower of this.#followers) {
      follower.heartbeat();
      this.#sendAppend(follower, now, true);
    }
  }

  /** Appends entries with this leader's term to the log and sends them. */
  append(added: readonly { readonly kind: Entry["kind"]; readonly data: Uint8Array }[], now: number): void {
    const state = this.#state;
    const first = state.log.lastIndex + 1;
    const entries = added.map(({ kind, data }, at): Entry => ({ index: first + at, term: this.#term, kind, data }));
    state.append(entries);
    if (state.voters.changedAt >= first) this.updateFollowers(now);
    for (const follower of this.#followers) this.#sendAppend(follower, now, false);
  }

  received(message: AppendReply, now: number): void {
    const progress = this.follower(message.from);
    if (progress === undefined) return;
    const { log } = this.#state;
    const { learnerId = 0 } = message;
    if (learnerId !== progress.learnerId) progress.setLearnerId(learnerId, message.prevIndex + 1);
    // After a restart, a node protects only the leases of voters that it knows (`leader_contact.ts`).
    progress.contact(message.sentAt, message.success && message.index >= this.#electedByIndex, message.commit ?? 0);
    progress.replyReceivedAt = now;
    progress.repliedAt = message.repliedAt ?? 0;
    if (message.success) {
      const changed = progress.succeeded(message.index);
      if (progress.match >= log.lastIndex) progress.caughtUpAt = now;
      if (changed && !this.advanceCommit(now)) this.#sendAppend(progress, now, this.#hasCommitNews(progress));
    } else {
      const agree = log.findConflictByTerm(message.index, message.hintTerm);
      if (progress.rejected(message.prevIndex, agree.index)) this.#sendAppend(progress, now, true);
    }
    if (learnerId === 0 || progress.votesFrom !== null) return;
    progress.votesFrom = log.lastIndex + 1;
    // The founders are not in the log, so a new observer needs an entry that repeats the current voters.
    const { voters } = this.#state;
    this.append([voters.includes(progress.id) ? NOOP : { kind: "membership", data: encodeVoters(voters.current) }], now);
  }

  /**
   * Commits entries that a majority has on disk, and sends the new commit index at once. Commits entries of earlier terms only together
   * with an entry of this term (thesis 3.6.2).
   * @returns Whether the commit index advanced.
   */
  advanceCommit(now: number): boolean {
    const state = this.#state;
    const reached = this.#reached(state.durable, match);
    if (reached <= state.commit || state.log.termAt(reached) !== this.#term) return false;
    state.commit = reached;
    for (const follower of this.#followers) this.#sendAppend(follower, now, this.#hasCommitNews(follower));
    return true;
  }

  #hasCommitNews(progress: Progress): boolean {
    return progress.mode === "replicate" && Math.min(this.#state.commit, progress.next - 1) > progress.sentCommit;
  }

  /** Sends new entries to a follower. @param force Also sends a message without entries, for heartbeats and new commit indexes. */
  #sendAppend(progress: Progress, now: number, force: boolean): void {
    const state = this.#state;
    const { id: from, log, commit, settings } = state;
    const { appendEntriesMax, appendBytesMax, inflightMax, electionMaxMs, leaseMs } = settings;
    const to = progress.id;
    const term = this.#term;
    do {
      if (progress.mode === "snapshot" ? now - progress.snapshotSentAt >= electionMaxMs : log.termAt(progress.next - 1) === null) {
        return this.#sendSnapshot(progress, now);
      }
      const carries = progress.maySend(inflightMax) && progress.next <= log.lastIndex;
      if (!carries && !force) return;
      const entries = carries ? log.slice(progress.next, appendEntriesMax, appendBytesMax) : NO_ENTRIES;
      const prevIndex = progress.mode === "snapshot" ? log.snapshotIndex : progress.next - 1;
      const prevTerm = log.termAt(prevIndex)!;
      const { learnerId, votesFrom, match } = progress;
      const promotes = votesFrom !== null && votesFrom <= Math.min(match, commit) ? { promotes: learnerId } : {};
      const hasLease = progress.repliedAt > 0 && prevIndex + entries.length === log.lastIndex && this.ackedSentAt + leaseMs > now;
      const lease = hasLease ? { leaseFrom: progress.repliedAt } : {};
      // A single voter leads before its term is on disk. After a crash, it could otherwise send other entries with the same term.
      state.sendOnceTermDurable({
        kind: "append",
        from,
        to,
        term,
        prevIndex,
        prevTerm,
        entries,
        commit,
        sentAt: now,
        ...promotes,
        ...lease,
      });
      progress.sent(prevIndex + entries.length, entries.length);
      progress.sentCommit = Math.max(progress.sentCommit, Math.min(commit, prevIndex + entries.length));
      force = false;
    } while (progress.mode === "replicate" && progress.next <= log.lastIndex);
  }

  #sendSnapshot(progress: Progress, now: number): void {
    const { id: from, log } = this.#state;
    const { snapshot } = log;
    invariant(snapshot !== null, "entries are missing without a snapshot");
    const { meta, data } = snapshot;
    progress.snapshotSent(meta.index, now);
    this.#state.sendOnceTermDurable({ kind: "snapshot", from, to: progress.id, term: this.#term, meta, data, sentAt: now });
  }

  /**
   * Returns the highest value, such as a log index or a time, that a majority of the voters has reached.
   * @param own The leader's own value. Ignored if the leader is not a voter.
   * @param of Returns a follower's value.
   */
  #reached(own: number, of: (follower: Progress) => number): number {
    const { id, voters } = this.#state;
    const values = this.#values;
    let count = 0;
    if (voters.includes(id)) values[count++] = own;
    for (const follower of this.#voters) values[count++] = follower.learnerId === 0 ? of(follower) : -Infinity;
    return reachedByMajority(values, count);
  }
}

export const NOOP = { kind: "noop", data: new Uint8Array(0) } as const;
const match = (follower: Progress): number => follower.match;
const answeredSentAt = (follower: Progress): number => follower.answeredSentAt;
const ackedSentAt = (follower: Progress): number => follower.ackedSentAt;
