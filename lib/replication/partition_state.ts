/**
 * The replication rules of one partition, as a step function: takes one input and returns what has changed. Decides whether this node
 * leads, which records are committed, and which requests are refused. Has no side effects: `LocalPartition` runs the log, the timers and
 * the requests. Sources: KIP-320 (leader epochs), KIP-966 (`min.insync.replicas`).
 */
import type { KafkaErrorName } from "../protocol/errors.ts";
import type { NodeId } from "../protocol/ids.ts";
import type { PartitionImage } from "../state/metadata/image.ts";
import { hasEnoughReplicas, nextHighWatermark } from "./in_sync.ts";

export type PartitionInput =
  /** The metadata of the partition changed. States with an older leader epoch are ignored. */
  | { readonly kind: "metadata"; readonly state: PartitionImage }
  | { readonly kind: "minInsyncReplicas"; readonly count: number }
  /** All records of this node's log below `end` are durable. */
  | { readonly kind: "durable"; readonly end: number }
  /** A follower reports that its records below `end` are durable. */
  | { readonly kind: "followerDurable"; readonly follower: NodeId; readonly end: number }
  /**
   * The connection to a follower was lost. The leader discards the follower's progress, because the follower may come back without data.
   */
  | { readonly kind: "followerLost"; readonly follower: NodeId }
  /**
   * This leader has proposed `isr` to the controller (KIP-497). The controller may accept the proposal even if no response arrives.
   * The high watermark therefore waits for both the old and the proposed ISR until the partition's metadata changes.
   */
  | { readonly kind: "inSyncRequested"; readonly isr: readonly NodeId[] }
  /** The controller has refused all ISR changes that this leader has proposed since the last metadata update. */
  | { readonly kind: "inSyncRefused" }
  /** The leader has sent its high watermark to this follower. Both logs are equal up to `end`. */
  | { readonly kind: "leaderCommitted"; readonly highWatermark: number; readonly end: number }
  /**
   * Another node has reported a newer leader epoch. This node must not lead until its own metadata has that epoch.
   * The metadata can lag for a long time, for example if this node's disk hangs or the controller is unreachable.
   */
  | { readonly kind: "laterEpoch"; readonly leaderEpoch: number }
  /** This follower's log was truncated to `end`. */
  | { readonly kind: "truncated"; readonly end: number }
  /** The partition was deleted or moved to another node, or this node is stopping. */
  | { readonly kind: "closed" };

/** Result of a step: the changes that `LocalPartition` must react to, in the order of the fields. */
export interface PartitionChange {
  /** True if this node was the leader until this step. Pending requests must fail. */
  readonly hasLostLeadership: boolean;
  /** True if the high watermark advanced. */
  readonly hasCommitted: boolean;
}

const NOTHING: PartitionChange = { hasLostLeadership: false, hasCommitted: false };
const COMMITTED: PartitionChange = { hasLostLeadership: false, hasCommitted: true };
const DEPOSED: PartitionChange = { hasLostLeadership: true, hasCommitted: false };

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
   * True if the partition has eligible leader replicas (KIP-966): replicas outside the ISR that may still become leader.
   * While true, the high watermark must not advance, because those replicas would lack the newly committed records.
   * Comparing the ISR size with `min.insync.replicas` is not enough: the controller may use a different value for that setting.
   */
  #hasEligibleReplicas = false;
  #replicaCount = 0;
  #minInsyncReplicas: number;
  #durableEnd = 0;
  /**
   * Durable end of each follower that has reported it in this leader epoch. Cleared when the epoch changes, because followers may then
   * truncate their logs.
   */
  readonly #followerEnds = new Map<NodeId, number>();
  /** Followers that the high watermark waits for: the in-sync ones, and those that this leader has asked the controller to add. */
  #counted: readonly NodeId[] = [];
  /** Durable end offset of each follower in `#counted`, in the same order. 0 for a follower that has not reported yet. */
  readonly #countedEnds: number[] = [];
  #highWatermark: number;

  /**
   * @param committedEnd initial high watermark.
   * @param firstLedEpoch first leader epoch in which this node may lead. A restarted leader must wait for a new epoch, because it may have
   * lost records. In the old epoch, it could reuse their offsets for different records, and the followers would not notice.
   */
  constructor(nodeId: NodeId, committedEnd: number, minInsyncReplicas: number, firstLedEpoch = 0) {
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
  /** End of the committed records. Decreases only if this follower's log is truncated after an unclean election. */
  get highWatermark(): number {
    return this.#highWatermark;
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
        this.#count([...new Set([...this.#counted, ...input.isr.filter((id) => id !== this.#nodeId)])]);
        return NOTHING;
      case "inSyncRefused":
        this.#count(this.#inSyncFollowers);
        return this.#commit();
      case "leaderCommitted":
        return this.#followLeader(Math.min(input.highWatermark, input.end));
      case "laterEpoch":
        if (input.leaderEpoch <= this.#leaderEpoch) return NOTHING;
        this.#firstLedEpoch = Math.max(this.#firstLedEpoch, input.leaderEpoch);
        return this.#resign();
      case "truncated":
        // Committed records are only truncated after an unclean election, which an administrator has requested.
        this.#durableEnd = input.end;
        this.#highWatermark = Math.min(this.#highWatermark, input.end);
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

  /** Followers that are in sync, or that this leader has asked the controller to add. Each of them may become leader. */
  get countedFollowers(): readonly NodeId[] {
    return this.#counted;
  }

  /** Returns the end of the records that a follower has on its disk, or null if it has not reported in this leader epoch. */
  followerEnd(follower: NodeId): number | null {
    return this.#followerEnds.get(follower) ?? null;
  }

  /** Returns why this node refuses an append, or null if it accepts it. */
  refusalOf(acks: -1 | 0 | 1): { readonly error: KafkaErrorName; readonly why: string } | null {
    if (!this.#isLeader) return { error: "NOT_LEADER_OR_FOLLOWER", why: "this node is not its leader" };
    if (acks !== -1 || this.#mayCommit) return null;
    return { error: "NOT_ENOUGH_REPLICAS", why: `${this.#inSyncCount} replicas are in sync, fewer than "min.insync.replicas"` };
  }

  /**
   * Returns an error if the client's leader epoch differs from this node's, or if this node is not the leader. Otherwise returns null.
   * Pass -1 to skip the epoch check.
   */
  checkEpoch(currentLeaderEpoch: number): KafkaErrorName | null {
    if (currentLeaderEpoch >= 0) {
      if (currentLeaderEpoch < this.#leaderEpoch) return "FENCED_LEADER_EPOCH";
      if (currentLeaderEpoch > this.#leaderEpoch) return "UNKNOWN_LEADER_EPOCH";
    }
    return this.#isLeader ? null : "NOT_LEADER_OR_FOLLOWER";
  }

  get #mayCommit(): boolean {
    return !this.#hasEligibleReplicas && hasEnoughReplicas(this.#inSyncCount, this.#minInsyncReplicas, this.#replicaCount);
  }

  #changeMetadata({ leader, leaderEpoch, partitionEpoch, isr, elr, replicas }: PartitionImage): PartitionChange {
    if (leaderEpoch < this.#leaderEpoch) return NOTHING;
    if (leaderEpoch > this.#leaderEpoch) this.#followerEnds.clear();
    this.#inSyncCount = isr.length;
    this.#hasEligibleReplicas = elr.length > 0;
    this.#inSyncFollowers = isr.filter((id) => id !== this.#nodeId);
    // Forget the replicas of earlier `inSyncRequested` inputs only if the leader epoch or the partition epoch has changed. Until then, the
    // controller can still accept those requests.
    if (leaderEpoch > this.#leaderEpoch || partitionEpoch > this.#partitionEpoch) this.#count(this.#inSyncFollowers);
    this.#leaderEpoch = leaderEpoch;
    this.#partitionEpoch = partitionEpoch;
    this.#replicaCount = replicas.length;
    if (leader !== this.#nodeId || leaderEpoch < this.#firstLedEpoch) return this.#resign();
    this.#isLeader = true;
    return this.#commit();
  }

  #count(followers: readonly NodeId[]): void {
    this.#counted = followers;
    this.#countedEnds.length = 0;
    for (const id of followers) this.#countedEnds.push(this.#followerEnds.get(id) ?? 0);
  }

  #setFollowerEnd(follower: NodeId, end: number): void {
    this.#followerEnds.set(follower, end);
    const at = this.#counted.indexOf(follower);
    if (at >= 0) this.#countedEnds[at] = end;
  }

  #followLeader(highWatermark: number): PartitionChange {
    if (this.#isLeader || highWatermark <= this.#highWatermark) return NOTHING;
    this.#highWatermark = highWatermark;
    return COMMITTED;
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
    const next = nextHighWatermark({
      highWatermark: this.#highWatermark,
      leaderEnd: this.#durableEnd,
      followerEnds: this.#countedEnds,
      minInsyncReplicas: this.#minInsyncReplicas,
      replicaCount: this.#replicaCount,
    });
    if (next === this.#highWatermark) return NOTHING;
    this.#highWatermark = next;
    return COMMITTED;
  }
}
