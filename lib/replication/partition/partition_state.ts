/**
 * The replication state machine of one partition. Decides whether the local node is the leader, which records are committed, and which
 * requests to reject.
 *
 * It does no I/O: `LocalPartition` feeds it events and acts on the results.
 * See KIP-320 (leader epochs) and KIP-966 (`min.insync.replicas`).
 */
import type { KafkaErrorName } from "../../protocol/errors.ts";
import type { NodeId } from "../../protocol/ids.ts";
import { type ConfiguredMinInSync, effectiveMinInSync } from "../../protocol/mod.ts";
import type { PartitionImage } from "../../state/metadata/image.ts";

export type PartitionInput =
  /** The metadata of the partition changed. States with an older leader epoch are ignored. */
  | { readonly kind: "metadata"; readonly state: PartitionImage }
  | { readonly kind: "minInsyncReplicas"; readonly count: ConfiguredMinInSync }
  /** All records of this node's log below `end` are durable. */
  | { readonly kind: "durable"; readonly end: number }
  /** A follower reports that its records below `end` are durable. */
  | { readonly kind: "followerDurable"; readonly follower: NodeId; readonly end: number }
  /**
   * The connection to a follower was lost. The leader discards the follower's progress, because the follower may come back without data.
   */
  | { readonly kind: "followerLost"; readonly follower: NodeId }
  /**
   * The leader has proposed a new ISR to the controller (KIP-497).
   * Until the partition's metadata changes, the high watermark waits for the replicas of both the old and the new ISR. This holds even if
   * no response arrives, because the controller may have accepted the proposal.
   */
  | { readonly kind: "inSyncRequested"; readonly isr: readonly NodeId[] }
  /** Starts or stops waiting for a follower outside the ISR, so that it can reach the high watermark. */
  | { readonly kind: "followerJoining"; readonly follower: NodeId; readonly isJoining: boolean }
  /** The controller has refused all ISR changes that this leader has proposed since the last metadata update. */
  | { readonly kind: "inSyncRefused" }
  /**
   * The leader is about to ask for another leader. The handover lasts until the partition's metadata changes, because the controller may
   * accept the request until then.
   */
  | { readonly kind: "handoverPlanned" }
  /** This node starts or stops handing over all its partitions. */
  | { readonly kind: "departing"; readonly isDeparting: boolean }
  /** This follower has received the leader's high watermark. Its log matches the leader's log up to offset `end`. */
  | { readonly kind: "leaderCommitted"; readonly highWatermark: number; readonly end: number }
  /**
   * Another node has reported a newer leader epoch. This node must not lead until its own metadata has that epoch.
   * The metadata can lag for a long time, for example if this node's disk hangs or the controller is unreachable.
   */
  | { readonly kind: "laterEpoch"; readonly leaderEpoch: number }
  /** This follower's log was truncated, or emptied to continue at the leader's log start. It now has the offsets from `start` to `end`. */
  | { readonly kind: "truncated"; readonly start: number; readonly end: number }
  /** The partition was deleted or moved to another node, or this node is stopping. */
  | { readonly kind: "closed" };

/** The changes that an input caused. `LocalPartition` must handle them in the order listed here. */
export interface PartitionChange {
  /** True if this node was the leader until this step. Pending requests must fail. */
  readonly hasLostLeadership: boolean;
  /** True if the high watermark advanced. */
  readonly hasNewHighWatermark: boolean;
}

const NOTHING: PartitionChange = { hasLostLeadership: false, hasNewHighWatermark: false };
const ADVANCED: PartitionChange = { hasLostLeadership: false, hasNewHighWatermark: true };
const DEPOSED: PartitionChange = { hasLostLeadership: true, hasNewHighWatermark: false };

export class PartitionState {
  readonly #nodeId: NodeId;
  #firstLedEpoch: number;
  #leaderEpoch = -1;
  #partitionEpoch = -1;
  #isLeader = false;
  #isClosed = false;
  #inSyncCount = 0;
  /** The in-sync replicas without this node. */
  #inSyncFollowers: readonly NodeId[] = [];
  /**
   * True if the partition has eligible leader replicas (KIP-966), which are outside the ISR but may still become leader.
   * These replicas may lack new records, so the high watermark must not advance while any exist.
   *
   * Comparing the ISR size with `min.insync.replicas` cannot replace this flag: the controller may use another value for that setting.
   */
  #hasEligibleReplicas = false;
  /** The latest metadata. Null until the first `metadata` input. */
  #image: PartitionImage | null = null;
  /** Whether this node has reported records to the leader in this leader epoch. */
  #hasCopied = false;
  #hasLeadersRecords = false;
  #minInsyncReplicas: ConfiguredMinInSync;
  #durableEnd = 0;
  /**
   * Durable end of each follower that has reported it in this leader epoch. Cleared when the epoch changes, because followers may then
   * truncate their logs.
   */
  readonly #followerEnds = new Map<NodeId, number>();
  /** Followers that the high watermark waits for: the in-sync ones, and those that this leader has asked the controller to add. */
  #awaited: readonly NodeId[] = [];
  /** Durable end offset of each follower in `#awaited`, in the same order. 0 for a follower that has not reported yet. */
  readonly #awaitedEnds: number[] = [];
  /** Further followers that the high watermark waits for, if they have reported. Safety does not depend on them. */
  #joining: readonly NodeId[] = [];
  #highWatermark: number;
  #isHandoverPlanned = false;
  #isDeparting = false;

  /**
   * @param committedEnd initial high watermark.
   * @param firstLedEpoch lowest leader epoch in which the local node may lead. A leader may lose records in a restart. If it continued in
   * the same epoch, it could write different records at the same offsets without its followers noticing.
   */
  constructor(nodeId: NodeId, committedEnd: number, minInsyncReplicas: ConfiguredMinInSync, firstLedEpoch = 0) {
    this.#nodeId = nodeId;
    this.#firstLedEpoch = firstLedEpoch;
    this.#highWatermark = committedEnd;
    this.#minInsyncReplicas = minInsyncReplicas;
  }

  get leaderEpoch(): number {
    return this.#leaderEpoch;
  }
  get isLeader(): boolean {
    return this.#isLeader;
  }
  get isInSync(): boolean {
    return this.#image?.isr.includes(this.#nodeId) ?? false;
  }
  /** End of the committed records. Decreases only if this follower's log is truncated after an unclean election. */
  get highWatermark(): number {
    return this.#highWatermark;
  }
  /**
   * Whether this follower's records below its high watermark are committed records of the current leader. False until that leader has
   * confirmed it: an unclean election may have replaced them.
   */
  get hasLeadersRecords(): boolean {
    return this.#hasLeadersRecords;
  }

  get isDeparting(): boolean {
    return this.#isDeparting;
  }
  get isHandoverPlanned(): boolean {
    return this.#isHandoverPlanned;
  }
  /** Whether the controller may elect another leader although this one has not failed. `acks=1` then waits for `copiedEnd` (decision 69). */
  get isHandingOver(): boolean {
    return this.#isHandoverPlanned || this.#isDeparting;
  }
  /** End of the records that all awaited followers have. Unlike the high watermark, it also advances with too few in-sync replicas. */
  get copiedEnd(): number {
    return Math.max(this.#highWatermark, Math.min(...this.#awaitedEnds));
  }

  step(input: PartitionInput): PartitionChange {
    if (this.#isClosed) return NOTHING;
    switch (input.kind) {
      case "durable":
        this.#durableEnd = input.end;
        return this.#commit();
      case "followerDurable":
        this.#setFollowerEnd(input.follower, input.end);
        return this.#commit();
      case "followerLost":
        this.#setFollowerEnd(input.follower, 0);
        this.#followerEnds.delete(input.follower);
        return NOTHING;
      case "inSyncRequested":
        this.#setAwaited([...new Set([...this.#awaited, ...input.isr.filter((id) => id !== this.#nodeId)])]);
        return NOTHING;
      case "followerJoining":
        this.#joining = [...this.#joining.filter((id) => id !== input.follower), ...input.isJoining ? [input.follower] : []];
        return this.#commit();
      case "inSyncRefused":
        this.#setAwaited(this.#inSyncFollowers);
        return this.#commit();
      case "handoverPlanned":
        this.#isHandoverPlanned = true;
        return NOTHING;
      case "departing":
        this.#isDeparting = input.isDeparting;
        return NOTHING;
      case "leaderCommitted":
        this.#hasCopied = true;
        return this.#followLeader(Math.min(input.highWatermark, input.end));
      case "laterEpoch":
        if (input.leaderEpoch <= this.#leaderEpoch) return NOTHING;
        this.#firstLedEpoch = Math.max(this.#firstLedEpoch, input.leaderEpoch);
        return this.#resign();
      case "truncated":
        // Committed records are only truncated after an unclean election, which an administrator has requested.
        this.#durableEnd = input.end;
        this.#hasLeadersRecords = false;
        this.#highWatermark = Math.max(input.start, Math.min(this.#highWatermark, input.end));
        return NOTHING;
      case "minInsyncReplicas":
        this.#minInsyncReplicas = input.count;
        return this.#commit();
      case "metadata":
        return this.#changeMetadata(input.state);
      case "closed":
        this.#isClosed = true;
        return this.#resign();
    }
  }

  /** Followers that the high watermark waits for: those in the ISR, and those that the leader has proposed to add to it. */
  get awaitedFollowers(): readonly NodeId[] {
    return this.#awaited;
  }

  /** Returns the end of the records that a follower has on its disk, or null if it has not reported in this leader epoch. */
  followerEnd(follower: NodeId): number | null {
    return this.#followerEnds.get(follower) ?? null;
  }

  /**
   * Returns whether this follower may empty its log, because it cannot become leader with its current records. The metadata alone does not
   * tell: as soon as the follower has reported records, the leader may add it to the ISR.
   */
  mayEmptyLog(logEndOffset: number, leaderHighWatermark: number): boolean {
    const isEligible = this.#image !== null && (this.#image.isr.includes(this.#nodeId) || this.#image.elr.includes(this.#nodeId));
    return logEndOffset < leaderHighWatermark || !isEligible && !this.#hasCopied;
  }

  /** Returns why this node refuses an append, or null if it accepts it. */
  refusalOf(acks: -1 | 0 | 1): { readonly error: KafkaErrorName; readonly why: string } | null {
    if (!this.#isLeader) return { error: "NOT_LEADER_OR_FOLLOWER", why: "this node is not its leader" };
    if (acks !== -1 || this.#mayCommit) return null;
    return { error: "NOT_ENOUGH_REPLICAS", why: `${this.#inSyncCount} replicas are in sync, fewer than "min.insync.replicas"` };
  }

  /** Returns null if the local node is the leader in `currentLeaderEpoch`, and otherwise an error. Pass -1 to accept any epoch. */
  checkEpoch(currentLeaderEpoch: number): KafkaErrorName | null {
    if (currentLeaderEpoch >= 0) {
      if (currentLeaderEpoch < this.#leaderEpoch) return "FENCED_LEADER_EPOCH";
      if (currentLeaderEpoch > this.#leaderEpoch) return "UNKNOWN_LEADER_EPOCH";
    }
    return this.#isLeader ? null : "NOT_LEADER_OR_FOLLOWER";
  }

  get #mayCommit(): boolean {
    if (this.#image === null || this.#hasEligibleReplicas) return false;
    return this.#inSyncCount >= effectiveMinInSync(this.#minInsyncReplicas, this.#image);
  }

  #changeMetadata(image: PartitionImage): PartitionChange {
    const { leader, leaderEpoch, partitionEpoch, isr, elr } = image;
    if (leaderEpoch < this.#leaderEpoch) return NOTHING;
    if (leaderEpoch > this.#leaderEpoch) {
      this.#followerEnds.clear();
      this.#hasCopied = false;
      this.#hasLeadersRecords = false;
    }
    this.#inSyncCount = isr.length;
    this.#hasEligibleReplicas = elr.length > 0;
    this.#inSyncFollowers = isr.filter((id) => id !== this.#nodeId);
    // Forget the replicas of earlier `inSyncRequested` inputs only if the leader epoch or the partition epoch has changed. Until then, the
    // controller can still accept those requests.
    if (leaderEpoch > this.#leaderEpoch || partitionEpoch > this.#partitionEpoch) {
      this.#setAwaited(this.#inSyncFollowers);
      this.#isHandoverPlanned = false;
    }
    this.#leaderEpoch = leaderEpoch;
    this.#partitionEpoch = partitionEpoch;
    this.#image = image;
    if (leader !== this.#nodeId || leaderEpoch < this.#firstLedEpoch) return this.#resign();
    this.#isLeader = true;
    return this.#commit();
  }

  #setAwaited(followers: readonly NodeId[]): void {
    this.#awaited = followers;
    this.#awaitedEnds.length = 0;
    for (const id of followers) this.#awaitedEnds.push(this.#followerEnds.get(id) ?? 0);
  }

  #setFollowerEnd(follower: NodeId, end: number): void {
    this.#followerEnds.set(follower, end);
    const at = this.#awaited.indexOf(follower);
    if (at >= 0) this.#awaitedEnds[at] = end;
  }

  #followLeader(highWatermark: number): PartitionChange {
    if (this.#isLeader || highWatermark < this.#highWatermark) return NOTHING;
    this.#hasLeadersRecords = true;
    if (highWatermark === this.#highWatermark) return NOTHING;
    this.#highWatermark = highWatermark;
    return ADVANCED;
  }

  #resign(): PartitionChange {
    const wasLeader = this.#isLeader;
    this.#isLeader = false;
    return wasLeader ? DEPOSED : NOTHING;
  }

  /** Advances the high watermark to the smallest durable end offset of the in-sync replicas. Does nothing on a follower. */
  #commit(): PartitionChange {
    // For `min.insync.replicas`, count only replicas in the ISR, not those that the leader has asked to add. Otherwise the controller
    // could elect a leader without the committed records.
    if (!this.#isLeader || !this.#mayCommit) return NOTHING;
    let leaderEnd = this.#durableEnd;
    for (const id of this.#joining) leaderEnd = Math.min(leaderEnd, this.#followerEnds.get(id) ?? Infinity);
    const next = nextHighWatermark({ highWatermark: this.#highWatermark, leaderEnd, followerEnds: this.#awaitedEnds });
    if (next === this.#highWatermark) return NOTHING;
    this.#highWatermark = next;
    return ADVANCED;
  }
}

interface InSyncState {
  readonly highWatermark: number;
  /** End offset of the leader's records that are synced to disk. */
  readonly leaderEnd: number;
  /** For every other in-sync replica: end offset of its records that are synced to disk, as the replica has reported it. */
  readonly followerEnds: readonly number[];
}

/** Returns the new high watermark: the offset up to which all in-sync replicas have synced their logs. It never decreases. */
export function nextHighWatermark(state: InSyncState): number {
  let end = state.leaderEnd;
  for (const followerEnd of state.followerEnds) if (followerEnd < end) end = followerEnd;
  return Math.max(state.highWatermark, end);
}
