/**
 * The Raft core. `step(input)` changes the state and returns work for the driver. The core does no I/O, and receives the time and random
 * numbers as inputs. Source: Ongaro's thesis, chapters 3, 4.1, 6, 9.6 and 10.2.
 *
 * Rules that this file enforces:
 * - Votes and terms are durable before a message depends on them.
 * - A node counts its own entries only once they are durable.
 * - The leader commits entries of earlier terms only together with an entry of its own term.
 * - A node that has recently received a message from a leader does not vote for another leader.
 * - A leader without replies from a majority resigns.
 */
import type { NodeId } from "../protocol/ids.ts";
import { acceptAppend, acceptSnapshot, rejectStale } from "./follower.ts";
import { ElectionTimer } from "./election_timer.ts";
import { Founding } from "./founding.ts";
import { broken } from "../base/mod.ts";
import { LeaderContact } from "./leader_contact.ts";
import type { RaftLog } from "./log.ts";
import { type LogEnd, LongestLog } from "./longest_log.ts";
import { majority } from "./quorum.ts";
import { NOOP, Replication } from "./replication.ts";
import { checkRaftSettings, type RaftSettings } from "./settings.ts";
import { type RaftOptions, RaftState } from "./state.ts";
import type { Entry, FollowerStatus, Input, Message, RaftStatus, Ready, Role, SnapshotMeta } from "./types.ts";
import { differsByOne, encodeVoters, type Voters } from "./voters.ts";

type VoteRequest = Extract<Message, { readonly lastIndex: number }>;

export class Raft {
  readonly #id: NodeId;
  readonly #settings: RaftSettings;
  readonly #state: RaftState;
  readonly #log: RaftLog;
  readonly #voters: Voters;
  readonly #leaderContact: LeaderContact;
  readonly #election: ElectionTimer;
  readonly #founding = new Founding();
  readonly #firstCommand: RaftOptions["firstCommand"];

  #role: Role = "follower";
  #leader: NodeId | null = null;
  #leaderCommit: number | null = null;
  /** Set only while this node is the leader. */
  #replication: Replication | null = null;
  #reported: { role: Role; term: number; leader: NodeId | null } | null = null;

  readonly #longestLog = new LongestLog();
  #started = false;
  readonly #votes = new Map<NodeId, boolean>();

  constructor(options: RaftOptions) {
    checkRaftSettings(options.settings);
    this.#id = options.id;
    this.#firstCommand = options.firstCommand;
    this.#settings = options.settings;
    this.#state = new RaftState(options);
    this.#log = this.#state.log;
    this.#voters = this.#state.voters;
    this.#leaderContact = new LeaderContact(options.settings, this.#voters.recent.filter((id) => id !== this.#id));
    this.#election = new ElectionTimer(options.settings, options.random);
  }

  get id(): NodeId {
    return this.#id;
  }
  get role(): Role {
    return this.#role;
  }
  get term(): number {
    return this.#state.term;
  }
  get leader(): NodeId | null {
    return this.#leader;
  }
  get commit(): number {
    return this.#state.commit;
  }
  /**
   * The commit index in the first message from the current leader. Null if the local node is the leader or no leader is known. After a
   * restart, a follower has caught up once it has applied this index.
   */
  get leaderCommit(): number | null {
    return this.#leaderCommit;
  }
  get voters(): readonly NodeId[] {
    return this.#voters.current;
  }
  /** Whether this node leads, has committed an entry of its term, and has no other change of the voters in progress. */
  get mayChangeVoters(): boolean {
    const { commit, term } = this.#state;
    return this.#replication !== null && this.#log.termAt(commit) === term && this.#voters.changedAt <= commit;
  }
  get isLearner(): boolean {
    return this.#state.learnerId !== 0;
  }
  get lastIndex(): number {
    return this.#log.lastIndex;
  }
  /** Returns the leader's knowledge of another voter or observer. Undefined if this node is not the leader. */
  follower(id: NodeId): FollowerStatus | undefined {
    return this.#replication?.follower(id);
  }
  get status(): RaftStatus {
    return {
      id: this.#id,
      role: this.#role,
      term: this.#state.term,
      leader: this.#leader,
      commit: this.#state.commit,
      applied: this.#state.applied,
      lastIndex: this.#log.lastIndex,
      durableIndex: this.#state.durable,
      voters: this.#voters.current,
      isLearner: this.isLearner,
      followers: this.#replication?.followers ?? [],
    };
  }

  /**
   * Monotonic time in ms at which the leader's lease expires: -Infinity without a lease, Infinity in a cluster with one voter.
   * Until then, the leader may answer reads from its applied state. Check the lease right before sending each reply.
   */
  get leaseUntil(): number {
    // No lease before an entry of this term is applied: until then, committed entries of earlier leaders may be missing in the applied
    // state.
    if (this.#replication === null || this.#log.termAt(this.#state.applied) !== this.#state.term) return -Infinity;
    return this.#replication.ackedSentAt + this.#settings.leaseMs;
  }

  /**
   * Time until which this node may answer reads from its applied state. On a follower, such reads may be slightly stale: they can miss
   * entries committed since its lease started.
   */
  get readableUntil(): number {
    const { applied, visible, commit, lease } = this.#state;
    if (this.#role === "leader") return applied < commit ? -Infinity : this.leaseUntil;
    return lease.startsAt(visible) + this.#settings.leaseMs;
  }

  /** Returns the metadata for a snapshot of the state at `index`, or null if `index` is compacted or not applied yet. */
  snapshotMeta(index: number): SnapshotMeta | null {
    const term = index > this.#state.applied ? null : this.#log.termAt(index);
    return term === null ? null : { index, term, voters: this.#voters.at(index) };
  }

  /** Returns the entries that are not applied yet. They may still take effect, so a new leader must validate proposals against them. */
  unapplied(): readonly Entry[] {
    return this.#log.slice(this.#state.applied + 1, Infinity, Infinity);
  }

  step(input: Input): Ready {
    if (!this.#started) this.#start(input.now);
    this.#handle(input);
    return this.#flush();
  }

  #handle(input: Input): void {
    switch (input.kind) {
      case "tick":
        return this.#tick(input.now);
      case "message":
        return input.message.to === this.#id ? this.#receive(input.message, input.now) : undefined;
      case "propose":
        return this.#propose(input.data, input.now);
      case "changeVoters":
        return this.#changeVoters(input.voters, input.now);
      case "setNodes":
        this.#state.nodes = input.nodes;
        return this.#replication?.updateFollowers(input.now);
      case "resign":
        return this.#resign(input.now);
      case "peerDown":
        if (input.hasEnded) this.#doesNotLead(input.node, input.now);
        else if (this.#role === "follower" && this.#leader === input.node) this.#electSoon(input.now);
        return;
      case "persisted":
        return this.#persisted(input.term, input.index, input.now);
      case "compacted":
        return this.#state.compact(input.meta, input.data);
    }
  }

  // ── start and timers ────────────────────────────────────────────────────────────────────────────────────────────────

  #start(now: number): void {
    this.#started = true;
    this.#leaderContact.started(now);
    this.#longestLog.trustOthersUntil(now + this.#settings.electionMaxMs);
    this.#election.reset(now);
    this.#election.startBy(now + (this.#state.isOnlyVoter ? 0 : this.#settings.firstElectionMs));
  }

  #tick(now: number): void {
    const replication = this.#replication;
    if (replication !== null) {
      if (!replication.hasQuorumContact(now)) return this.#becomeFollower(this.#state.term, null, now); // No majority has replied recently.
      return replication.tick(now);
    }
    if (now < this.#election.at) return;
    if (!this.#state.mayCampaign) this.#askForLeader(now);
    // The only voter needs no other vote, but a leader that is removing itself may still hold a lease.
    else if (this.#state.isOnlyVoter && this.#state.learnerId === 0 && !this.#hasLeaderContact(now)) this.#campaign(now);
    else this.#preCampaign(now);
  }

  /** Schedules an election for shortly after the previous leader's lease expires, which is the earliest time that this node may vote. */
  #electSoon(now: number): void {
    if (this.#replication === null && this.#role !== "candidate") this.#election.soonAfter(Math.max(now, this.#leaderContact.endsAt));
  }

  /** Records that `node` is no longer a leader, and schedules an election if no other node can hold a leader lease. */
  #doesNotLead(node: NodeId, now: number): void {
    if (!this.#leaderContact.doesNotLead(node)) return;
    if (this.#leader === node) this.#become("follower", null);
    this.#electSoon(now);
  }

  #wakeAt(): number | null {
    return this.#replication === null ? this.#election.at : this.#replication.wakeAt;
  }

  // ── elections ───────────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Forgets the silent leader on an observer, and asks the voters whether they have one. The question is a pre-vote for term 0, which has no
   * effect on its receiver. The replies show whether this node is cut off from the leader.
   */
  #askForLeader(now: number): void {
    this.#become("follower", null);
    this.#election.reset(now);
    for (const to of this.#voters.current) {
      this.#state.ready.send({ kind: "preVote", from: this.#id, to, term: 0, lastIndex: 0, lastTerm: 0 });
    }
  }

  /** Asks the other voters whether an election could succeed, without raising the term (thesis 9.6). */
  #preCampaign(now: number): void {
    this.#become("precandidate", null);
    this.#election.reset(now);
    if (this.#hasLeaderContact(now)) this.#electSoon(now); // The other nodes will not vote yet.
    this.#voteForSelf();
    const base = { kind: "preVote" as const, lastIndex: this.#log.lastIndex, lastTerm: this.#log.lastTerm };
    for (const to of this.#voters.except(this.#id)) {
      this.#state.sendOnceTermDurable({ ...base, from: this.#id, to, term: this.#state.term + 1 });
    }
  }

  /** @param isTransfer whether the previous leader has asked this node to replace it. */
  #campaign(now: number, isTransfer = false): void {
    if (this.#state.learnerId !== 0) return;
    this.#state.term += 1;
    this.#state.votedFor = this.#id;
    this.#become("candidate", null);
    this.#election.campaigned(now);
    this.#voteForSelf();
    // A single voter becomes leader at once. Its vote and its first entry are written to disk together.
    if (this.#state.isOnlyVoter) return this.#lead(now);
    const transfer = isTransfer ? { isTransfer } : {};
    const base = { kind: "vote" as const, lastIndex: this.#log.lastIndex, lastTerm: this.#log.lastTerm, ...transfer };
    for (const to of this.#voters.except(this.#id)) {
      this.#state.ready.sendOncePersisted({ ...base, from: this.#id, to, term: this.#state.term });
    }
  }

  #voteForSelf(): void {
    if (this.#voters.includes(this.#id)) this.#votes.set(this.#id, true);
  }

  #lead(now: number): void {
    const votes = new Map(this.#votes);
    this.#become("leader", this.#id);
    this.#state.lease.end();
    this.#replication = new Replication(this.#state, now, this.#leaderContact.leaderOf(this.#state.term - 1), votes);
    // Committing this entry also commits the entries of earlier terms (thesis 3.6.2).
    const data = this.#firstCommand?.(this.#log.lastIndex + 1, this.#state.term) ?? null;
    this.#replication.append([data === null ? NOOP : { kind: "command", data }], now);
  }

  #becomeFollower(term: number, leader: NodeId | null, now: number): void {
    const restart = this.#role === "leader" || term > this.#state.term;
    if (term > this.#state.term) {
      this.#state.term = term;
      this.#state.votedFor = null;
    }
    this.#become("follower", leader);
    if (restart) this.#election.reset(now);
  }

  #become(role: Role, leader: NodeId | null): void {
    this.#role = role;
    this.#leader = leader;
    this.#leaderCommit = null;
    this.#votes.clear();
    this.#replication = null;
  }

  /** Returns whether a leader's lease may still be valid, in which case the local node must refuse to vote. */
  #hasLeaderContact(now: number): boolean {
    return this.#role === "leader" || now < this.#leaderContact.endsAt;
  }

  /** Returns whether a node with this log has all entries that the local node may have confirmed. */
  #mayLead({ lastIndex, lastTerm }: LogEnd, now: number): boolean {
    return this.#log.isUpToDate(lastIndex, lastTerm) && this.#longestLog.allows({ lastIndex, lastTerm }, now);
  }

  #onPreVote(message: VoteRequest, now: number): void {
    this.#longestLog.seen(message);
    const isPossible = !this.#hasLeaderContact(now) && this.#state.learnerId === 0;
    const granted = isPossible && message.term > this.#state.term && this.#mayLead(message, now);
    if (isPossible && !granted && message.term > 0) this.#electSoon(now); // The other node cannot win, but this one may.
    // Forget the sender's lease only after deciding. Otherwise nodes that start together would all win a pre-vote and split the votes.
    if (message.term > this.#state.term) this.#doesNotLead(message.from, now);
    // A granted vote contains the candidate's term. A rejection contains this node's term, so that a candidate with an older term can
    // update its own.
    const term = granted ? message.term : this.#state.term;
    const isEmpty = this.#log.lastIndex === 0 && this.#state.mayFound();
    const log = isEmpty ? { isEmpty } : this.#state.learnerId === 0 ? {} : { isCopying: true };
    const flags = this.#leader !== null && this.#hasLeaderContact(now) ? { ...log, hasLeader: true } : log;
    this.#state.sendOnceTermDurable({ kind: "preVoteReply", from: this.#id, to: message.from, term, granted, ...flags });
  }

  #onVote(message: VoteRequest, now: number): void {
    // Do not vote while the previous leader may have a lease. The new term alone does not prove that this leader has resigned.
    if (this.#state.votedFor === null && !message.isTransfer && this.#hasLeaderContact(now)) return;
    const free = this.#state.votedFor === null ? this.#role === "follower" && this.#leader === null : this.#state.votedFor === message.from;
    const granted = free && this.#state.learnerId === 0 && this.#mayLead(message, now);
    if (granted) {
      this.#state.votedFor = message.from;
      this.#election.reset(now);
    }
    this.#state.ready.sendOncePersisted({ kind: "voteReply", from: this.#id, to: message.from, term: this.#state.term, granted });
  }

  #onVoteReply(from: NodeId, granted: boolean, now: number): void {
    if (!this.#voters.includes(from)) return;
    const isCandidate = this.#role === "candidate";
    this.#votes.set(from, granted);
    const needed = majority(this.#voters.current.length);
    const yes = [...this.#votes.values()].filter((vote) => vote).length;
    if (yes >= needed) {
      if (isCandidate) this.#lead(now);
      // This node votes for itself only if it would vote for another node with the same log.
      else if (!this.#hasLeaderContact(now) && this.#mayLead(this.#log, now)) this.#campaign(now);
    } else if (this.#votes.size - yes >= needed) {
      this.#becomeFollower(this.#state.term, null, now);
    }
    if (!granted && isCandidate) this.#election.votesSplit(now);
  }

  // ── received messages ───────────────────────────────────────────────────────────────────────────────────────────────

  #receive(message: Message, now: number): void {
    if (message.kind === "preVote") return this.#onPreVote(message, now);
    if (message.term > this.#state.term && !(message.kind === "preVoteReply" && message.granted)) {
      if (message.kind === "vote") this.#doesNotLead(message.from, now);
      if (message.kind === "vote" && !message.isTransfer && this.#hasLeaderContact(now)) return;
      const fromLeader = message.kind === "append" || message.kind === "snapshot";
      this.#becomeFollower(message.term, fromLeader ? message.from : null, now);
    }
    if (message.kind === "preVoteReply" && this.#founding.answered(message, this.#state)) this.#electSoon(now);
    if (message.term < this.#state.term) return this.#rejectStale(message, now);
    switch (message.kind) {
      case "vote":
        return this.#onVote(message, now);
      case "preVoteReply":
        // Ignore late replies to an earlier pre-vote.
        if (this.#role === "precandidate" && (!message.granted || message.term === this.#state.term + 1)) {
          this.#onVoteReply(message.from, message.granted, now);
        }
        return;
      case "voteReply":
        if (this.#role === "candidate") this.#onVoteReply(message.from, message.granted, now);
        return;
      case "append":
      case "snapshot":
        if (this.#role === "leader") broken(`two leaders in term ${this.#state.term}: ${this.#id} and ${message.from}`);
        if (this.#role !== "follower" || this.#leader !== message.from) this.#becomeFollower(this.#state.term, message.from, now);
        this.#leaderCommit ??= message.kind === "append" ? message.commit : message.meta.index;
        this.#leaderContact.heard(message.from, message.term, now);
        this.#longestLog.trustOthersUntil(-Infinity);
        this.#election.reset(now);
        if (message.kind === "append" && message.promotes === this.#state.learnerId) this.#state.learnerId = 0;
        return message.kind === "append" ? acceptAppend(this.#state, message, now) : acceptSnapshot(this.#state, message, now);
      case "timeoutNow":
        if (this.#role === "follower" && this.#leader === message.from && this.#voters.includes(this.#id)) this.#campaign(now, true);
        return;
      case "appendReply":
        this.#replication?.received(message, now);
        return this.#resignIfRemoved(now);
    }
  }

  /** Replies with the current term, so that an outdated leader resigns and an outdated candidate updates its term. */
  #rejectStale(message: Message, now: number): void {
    if (message.kind === "append" || message.kind === "snapshot") rejectStale(this.#state, message, now);
    else if (message.kind === "vote") {
      this.#state.sendOnceTermDurable({ kind: "voteReply", from: this.#id, to: message.from, term: this.#state.term, granted: false });
    }
  }

  // ── work of a leader ────────────────────────────────────────────────────────────────────────────────────────────────

  #propose(data: readonly Uint8Array[], now: number): void {
    if (data.length === 0) return;
    this.#replication?.append(data.map((bytes) => ({ kind: "command" as const, data: bytes })), now);
  }

  /** Steps down and asks the most up-to-date follower to start an election. Stepping down ends the lease, so the follower need not wait. */
  #resign(now: number): void {
    const successor = this.#replication?.successor(now);
    if (this.#replication === null) return;
    this.#becomeFollower(this.#state.term, null, now);
    if (successor !== undefined) this.#state.ready.send({ kind: "timeoutNow", from: this.#id, to: successor, term: this.#state.term });
  }

  #changeVoters(voters: readonly NodeId[], now: number): void {
    if (!this.mayChangeVoters || voters.length === 0 || !differsByOne(this.#voters.current, voters)) return;
    this.#replication?.append([{ kind: "membership", data: encodeVoters(voters) }], now);
  }

  #persisted(term: number, index: number, now: number): void {
    if (!this.#state.persisted(term, index) || this.#replication === null) return;
    this.#replication.advanceCommit(now);
    this.#resignIfRemoved(now);
  }

  /** Resigns if this node was removed from the voters and that change is committed (thesis 4.2.2). */
  #resignIfRemoved(now: number): void {
    const isRemoved = this.#replication !== null && !this.#voters.includes(this.#id) && this.#voters.changedAt <= this.#state.commit;
    if (isRemoved) this.#resign(now);
  }

  // ── output of a step ────────────────────────────────────────────────────────────────────────────────────────────────

  #flush(): Ready {
    return this.#state.ready.take(this.#state.takePersist(), this.#state.takeApply(), this.#takeRole(), this.#wakeAt());
  }

  #takeRole(): Ready["role"] {
    const reported = this.#reported;
    if (reported !== null && reported.role === this.#role && reported.term === this.#state.term && reported.leader === this.#leader) {
      return null;
    }
    return this.#reported = { role: this.#role, term: this.#state.term, leader: this.#leader };
  }
}
