/**
 * Asks the controller to change the in-sync replicas (ISR). A follower is added once it has all committed records, and removed if it is too
 * slow. Also asks to end a move, and to elect the preferred leader. Changes to several partitions are batched into one request.
 * Sources: KIP-497, KIP-455, decision 69.
 */
import { type Io, stopIfBroken } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/ids.ts";
import {
  type InSyncChange,
  isDoubtful,
  isMoving,
  mayElectPreferred,
  mayEndMove,
  type PartitionImage,
  type Result,
} from "../../state/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import type { LocalPartition } from "../partition/partition.ts";

export interface InSyncController {
  change(changes: readonly InSyncChange[]): Promise<readonly Result<PartitionImage>[]>;
  /** Returns whether a broker is registered and not fenced. Other brokers cannot be in sync. */
  isActive(broker: NodeId): boolean;
  /** Duration of a read lease: how long the previous leader may still serve consumers after a leader change. */
  readonly readLeaseMs: number;
  /** Whether the version level allows `InSyncChange.resigns`. */
  readonly acceptsResignations?: boolean;
}

/** Returns whether a follower has been behind the leader for too long. */
export type IsTooSlow = (partition: LocalPartition, follower: NodeId) => boolean;

type Change = Pick<InSyncChange, "isr" | "matched" | "endsMove" | "electsPreferred" | "resigns">;

const RETRY_MS = 200;
/** Maximum number of partitions in one ISR change request to the controller. */
const CHANGES_MAX = 1_000;
/** The limit while this node loses large packets. The request, its Raft entry and its reply then fit into small ones. */
const FEW_CHANGES_MAX = 4;
const log = logOf("replication");

export class InSyncChanges {
  readonly #io: Io;
  readonly #controller: InSyncController;
  readonly #isTooSlow: IsTooSlow;
  readonly #needsSmallRequests: () => boolean;
  /**
   * Partitions whose ISR may have to change. The new ISR is calculated only when the request to the controller is sent, so that it reflects
   * the latest progress of the followers.
   */
  readonly #due = new Set<LocalPartition>();
  /** Partitions whose last ISR change has an unknown outcome. They are submitted again until the outcome is known. */
  readonly #uncertain = new WeakSet<LocalPartition>();
  /** Partitions that wait for a new replica, or have just done so. */
  readonly #waited = new WeakSet<LocalPartition>();
  /** Partitions whose preferred leader should take over, with the leader epoch in which that was requested. */
  readonly #elections = new WeakMap<LocalPartition, number>();
  #isRequesting = false;
  #isScheduled = false;

  constructor(io: Io, controller: InSyncController, isTooSlow: IsTooSlow, needsSmallRequests = () => false) {
    this.#needsSmallRequests = needsSmallRequests;
    this.#io = io;
    this.#controller = controller;
    this.#isTooSlow = isTooSlow;
  }

  /** Call this when a follower may have caught up, or may have been behind for too long. Changes the in-sync replicas if necessary. */
  check(partition: LocalPartition): void {
    if (this.#due.has(partition) || this.#changeOf(partition) === null) return;
    this.#due.add(partition);
    this.#schedule(0);
  }

  /** Hands a partition over to its preferred leader. Does nothing unless this node leads, and the preferred leader is in sync. */
  electPreferred(partition: LocalPartition): void {
    this.#elections.set(partition, partition.leaderEpoch);
    this.check(partition);
  }

  /**
   * Call this when all records are on their way to a follower. If it is a new replica, the high watermark waits for it briefly. While
   * producers write without a pause, a follower that is slower than the in-sync replicas would otherwise never have all committed records.
   */
  approached(partition: LocalPartition, follower: NodeId): void {
    const { isr, adding, neverInSync } = partition.image;
    const isNew = adding?.includes(follower) || neverInSync?.includes(follower);
    if (!isNew || isr.includes(follower) || this.#waited.has(partition) || !this.#controller.isActive(follower)) return;
    // The lease is longer in a slow network. By default, producers wait less than 0.3 seconds, and at most a quarter of the time.
    const waitMs = this.#controller.readLeaseMs / 3;
    this.#waited.add(partition);
    partition.followerJoining(follower, true);
    this.#io.timers.after(waitMs, () => partition.followerJoining(follower, false));
    this.#io.timers.after(4 * waitMs, () => this.#waited.delete(partition));
  }

  /** Returns the change to request now, or null. Begins the handover if the partition should get another leader. */
  #changeOf(partition: LocalPartition): Change | null {
    const { image } = partition;
    if (partition.hasResigned) return { isr: image.isr, resigns: true };
    if (!partition.isLeader) return null;
    if (!mayElectPreferred(image)) this.#elections.delete(partition);
    // The controller elects no leader in a request that changes the in-sync replicas.
    const isr = this.#next(partition);
    const matched = matchedOf(partition, isr ?? image.isr);
    if (matched.length > 0) return { isr: isr ?? image.isr, matched };
    if (isr !== null) return { isr, ...endsMove(partition, isr) && { endsMove: true } };
    const unchanged = { isr: image.isr };
    const isMoveDone = endsMove(partition, image.isr);
    if (isMoveDone && !image.removing?.includes(image.leader as NodeId)) return { ...unchanged, endsMove: true };
    const isElectionDue = this.#elections.get(partition) === partition.leaderEpoch;
    // A request without a change raises the partition epoch. That ends a handover which is no longer wanted.
    if (!isMoveDone && !isElectionDue) return partition.isHandoverPlanned ? unchanged : null;
    if (!partition.isHandoverPlanned) partition.planHandover();
    if (partition.followersWithoutAcknowledged.length > 0) return null;
    return isMoveDone ? { ...unchanged, endsMove: true } : { ...unchanged, electsPreferred: true };
  }

  /** Returns the in-sync replicas that the partition should have, or null if nothing must change. */
  #next(partition: LocalPartition): readonly NodeId[] | null {
    const { image, mustResign } = partition;
    const { leader, isr, elr, replicas } = image;
    const next = replicas.filter((id) => this.#belongsInSync(partition, id));
    if (mustResign) {
      // A leader with a damaged log removes itself from the in-sync replicas, so that another replica becomes leader. It adds no followers,
      // because it may not know which records are committed.
      const successors = next.filter((id) => id !== leader && isr.includes(id) && !isDoubtful(image, id));
      if (successors.length > 0) return successors;
      // Without such followers, an empty list asks the controller to choose among the other eligible replicas.
      if ([...isr, ...elr].some((id) => id !== leader && this.#controller.isActive(id))) return [];
    }
    const isChanged = replicas.some((id) => next.includes(id) !== isr.includes(id));
    return isChanged ? next : null;
  }

  #belongsInSync(partition: LocalPartition, id: NodeId): boolean {
    const { image, highWatermark } = partition;
    if (id === image.leader) return true;
    if (this.#isTooSlow(partition, id)) return false;
    const hasLostRecords = isDoubtful(image, id) && (partition.followerEnd(id) ?? Infinity) < highWatermark;
    if (hasLostRecords) return false;
    if (image.isr.includes(id)) return true;
    return partition.mayJoinIsr(id) && this.#controller.isActive(id);
  }

  #schedule(afterMs: number): void {
    if (this.#isScheduled || this.#isRequesting || this.#due.size === 0) return;
    this.#isScheduled = true;
    this.#io.timers.after(afterMs, () => {
      this.#isScheduled = false;
      void this.#request();
    });
  }

  async #request(): Promise<void> {
    const partitions: LocalPartition[] = [];
    const changes: InSyncChange[] = [];
    const countMax = this.#needsSmallRequests() ? FEW_CHANGES_MAX : CHANGES_MAX;
    for (const partition of this.#due) {
      if (changes.length === countMax) break;
      this.#due.delete(partition);
      if (!partition.isLeader) this.#uncertain.delete(partition);
      const change = this.#changeOf(partition) ?? (this.#uncertain.has(partition) ? { isr: partition.image.isr } : null);
      if (change === null) continue;
      const { topicId, partition: index, image: { leaderEpoch, partitionEpoch } } = partition;
      partition.inSyncRequested(change.isr);
      partitions.push(partition);
      changes.push({ topicId, partition: index, leaderEpoch, partitionEpoch, ...change });
    }
    if (changes.length === 0) return;
    this.#isRequesting = true;
    let retryMs = 0;
    try {
      const rows = await this.#controller.change(changes);
      for (const [at, partition] of partitions.entries()) {
        // The new in-sync replicas are already active here: the command returns after this node has applied the change.
        const row = rows[at]!;
        if (row.ok) this.#uncertain.delete(partition);
        else {
          // Only a retry was refused. The controller may still receive and accept the first attempt.
          if (row.error === "REQUEST_TIMED_OUT") this.#uncertain.add(partition);
          // The controller has refused the change. Either the metadata of this partition has changed, or the controller knows more about
          // the brokers than this node.
          if (!this.#uncertain.has(partition)) partition.inSyncRefused();
          this.#due.add(partition);
          retryMs = RETRY_MS;
        }
      }
    } catch (error) {
      stopIfBroken(this.#io, error);
      log("warn", "Cannot change the in-sync replicas. The leader tries again", { partitions: changes.length, cause: String(error) });
      for (const partition of partitions) {
        this.#uncertain.add(partition);
        this.#due.add(partition);
      }
      retryMs = RETRY_MS;
    }
    this.#isRequesting = false;
    this.#schedule(retryMs);
  }
}

/** Returns the doubtful followers in `isr` that have shown that they have all committed records. */
function matchedOf(partition: LocalPartition, isr: readonly NodeId[]): readonly NodeId[] {
  if (partition.mustResign) return [];
  const { doubtful = [] } = partition.image;
  return doubtful.filter((id) => isr.includes(id) && partition.mayJoinIsr(id));
}

/**
 * Returns whether the leader asks to end the move of a partition with these in-sync replicas. Each in-sync follower that the move removes
 * must have answered in this leader epoch. It may otherwise be a former leader that still serves consumers, who would miss new records.
 */
function endsMove(partition: LocalPartition, isr: readonly NodeId[]): boolean {
  const { image, settings } = partition;
  if (!isMoving(image) || !partition.isLeader || !isr.includes(image.leader as NodeId)) return false;
  const mayStillLead = (id: NodeId) => id !== image.leader && isr.includes(id) && partition.followerEnd(id) === null;
  return !image.removing?.some(mayStillLead) && mayEndMove({ ...image, isr }, settings.minInsyncReplicas);
}
