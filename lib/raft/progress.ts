/**
 * The leader's knowledge of one follower's log. Determines which entries to send next (thesis 10.2.1). Ignores duplicate and late replies.
 */
import type { NodeId } from "./types.ts";

export class Progress {
  readonly id: NodeId;
  /**
   * `probe`: the leader does not know where the logs match, and sends one message at a time. `replicate`: the leader sends messages without
   * waiting for replies. `snapshot`: the leader waits until the follower has stored a snapshot.
   */
  mode: "probe" | "replicate" | "snapshot" = "probe";
  /** Index of the last entry that is certainly durable on the follower. Always less than `next`. */
  match = 0;
  next: number;
  /** Send time of the latest message that the follower has accepted, or -Infinity. The leader's lease is calculated from these times. */
  ackedSentAt = -Infinity;
  /**
   * Send time of the latest message that the follower has accepted or rejected. Initialized to the time of the election, so that a new
   * leader does not resign before its followers can reply.
   */
  answeredSentAt: number;
  /**
   * Arrival time of the follower's latest reply. The leader assumes that the follower's read lease started at this time.
   * Initialized to the time of the election, because the follower may still hold a lease from the previous leader.
   */
  replyReceivedAt: number;
  /** Whether the follower has voted for this leader or replied to it. The initial times above do not prove that it is running. */
  hasResponded = false;
  /** Timestamp in the follower's latest reply, or 0 if there is none. The leader sends it back to renew the follower's read lease. */
  repliedAt = 0;
  /** Time at which the follower last had all of the leader's entries, for DescribeQuorum. */
  caughtUpAt = -Infinity;
  snapshotSentAt = -Infinity;
  /** Random id that the follower uses while it is a learner, or 0 if it is a voter. Learners do not count toward a majority. */
  learnerId = 0;
  /**
   * Index of the no-op entry that the leader has appended for this learner, or null if there is none. The learner becomes a voter once it
   * has stored that entry and the entry is committed.
   */
  votesFrom: number | null = null;
  /** Highest commit index that was sent to the follower. Heartbeats send the commit index again, in case the message was lost. */
  sentCommit = 0;
  /** Highest commit index that the follower has confirmed. */
  #commit = 0;
  /** Index of the last entry of each append message without a reply, ascending. At most `inflightMax` items. */
  #inflight: number[] = [];
  #probing = false;

  constructor(id: NodeId, next: number, now: number) {
    this.id = id;
    this.next = next;
    this.answeredSentAt = this.replyReceivedAt = now;
  }

  maySend(inflightMax: number): boolean {
    if (this.mode === "probe") return !this.#probing;
    return this.mode === "replicate" && this.#inflight.length < inflightMax;
  }

  sent(lastIndex: number, count: number): void {
    if (this.mode === "probe") this.#probing = true;
    else if (this.mode === "replicate" && count > 0) {
      this.next = lastIndex + 1;
      this.#inflight.push(lastIndex);
    }
  }

  snapshotSent(index: number, now: number): void {
    this.mode = "snapshot";
    this.next = index + 1;
    this.snapshotSentAt = now;
  }

  /** Called at every heartbeat. Lets the leader send a new probe, in case the previous probe was lost. */
  heartbeat(): void {
    this.#probing = false;
  }

  contact(sentAt: number, success: boolean, commit: number): void {
    this.hasResponded = true;
    if (commit > this.#commit) this.#commit = commit;
    if (success) this.ackedSentAt = Math.max(this.ackedSentAt, sentAt);
    this.answeredSentAt = Math.max(this.answeredSentAt, sentAt);
  }

  /**
   * Records that the follower has become a learner or a voter. A new learner has an empty disk, so its progress is reset.
   * @param learnerId the learner's random id, or 0 for a voter.
   * @param next index of the first entry to send to a new learner.
   */
  setLearnerId(learnerId: number, next: number): void {
    this.learnerId = learnerId;
    this.votesFrom = null;
    if (learnerId === 0) return;
    this.mode = "probe";
    this.match = this.sentCommit = this.#commit = 0;
    this.next = next;
    this.ackedSentAt = -Infinity;
    this.#inflight = [];
    this.#probing = false;
  }

  /** Index of the last entry that the follower has certainly applied. */
  get applied(): number {
    return Math.min(this.match, this.#commit);
  }

  /** Handles a successful reply. Returns false if the leader learns nothing new from it, for example because it is a duplicate. */
  succeeded(index: number): boolean {
    const changed = index > this.match || this.mode !== "replicate";
    this.match = Math.max(this.match, index);
    if (this.mode === "snapshot" && index < this.next - 1) return false;
    if (this.mode !== "replicate") {
      this.mode = "replicate";
      this.#inflight = [];
      this.next = this.match + 1;
    }
    this.next = Math.max(this.next, this.match + 1);
    while (this.#inflight.length > 0 && this.#inflight[0]! <= this.match) this.#inflight.shift();
    return changed;
  }

  /** Handles a rejected append by moving `next` back. Returns false if the rejection is stale and was ignored. */
  rejected(prevIndex: number, agreeIndex: number): boolean {
    if (this.mode === "snapshot" || prevIndex <= this.match) return false;
    if (this.mode === "replicate") {
      this.mode = "probe";
      this.#inflight = [];
      this.next = this.match + 1;
    } else {
      if (prevIndex !== this.next - 1) return false;
      this.next = Math.max(this.match + 1, Math.min(prevIndex, agreeIndex + 1));
    }
    this.#probing = false;
    return true;
  }
}
