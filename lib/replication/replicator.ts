/** Copies the records of the partitions that this node leads to their followers, and keeps the in-sync replicas up to date. */
import type { PeerNetwork } from "../peers/mod.ts";
import type { NodeId, TopicIdPartition } from "../protocol/mod.ts";
import { isMoving, type ShorterLog } from "../state/mod.ts";
import { ByteBucket, type CopyRates, UNLIMITED_RATES } from "./leader/copy_throttle.ts";
import { Departure } from "./leader/departure.ts";
import { type FollowerLag, FollowerLags } from "./leader/follower_lags.ts";
import { defaultSenderSettings, FollowerSender, type SenderEvents, type SenderSettings } from "./leader/sender.ts";
import { FollowerProgress } from "./leader/follower_progress.ts";
import { Resignations } from "./leader/resignations.ts";
import { SlowFollowerCheck } from "./leader/slow_follower_check.ts";
import { InSyncChanges, type InSyncController } from "./leader/in_sync_changes.ts";
import { findShorterLogs } from "./comparison/log_comparison.ts";
import { OutdatedMetadata } from "./outdated_metadata.ts";
import type { LocalPartition, ReplicationListener } from "./partition/partition.ts";
import { RemoteReplicas } from "./comparison/remote_replicas.ts";

export class Replicator implements ReplicationListener {
  readonly remote: RemoteReplicas;
  readonly departure: Departure;
  readonly #network: PeerNetwork;
  readonly #senders: ReadonlyMap<NodeId, FollowerSender>;
  /**
   * The partitions that this node leads. One that has resigned for a later leader epoch stays until the metadata names another leader: this
   * node may lead in that epoch too, and its followers may still lack acknowledged records.
   */
  readonly #led = new Set<LocalPartition>();
  /** Treats replicas that are not in the list of nodes as unreachable, so that they leave the in-sync replicas. */
  readonly #unlisted: SlowFollowerCheck;
  readonly #inSync: InSyncChanges;
  readonly #resignations: Resignations;
  readonly #lags = new FollowerLags();
  readonly #outdated: OutdatedMetadata;
  /** Called with true when this node's metadata has fallen behind that of other nodes, and with false when it has caught up. */
  onOutdated: (isOutdated: boolean) => void = () => {};

  /** The replicator must be created before `network.start` is called. */
  constructor(network: PeerNetwork, inSync: InSyncController, settings: Partial<SenderSettings> = {}, rates: CopyRates = UNLIMITED_RATES) {
    this.#network = network;
    const { io, roundTrips } = network.context;
    const fixed = { ...defaultSenderSettings, ...settings };
    const all: SenderSettings = {
      ...fixed,
      get readLeaseMs() {
        return inSync.readLeaseMs;
      },
      // Opening a connection takes two round trips.
      get unreachableMs() {
        return fixed.unreachableMs + 2 * roundTrips.longestMs;
      },
    };
    const needsSmallRequests = () => network.others.some((id) => network.isProbing(id));
    this.#inSync = new InSyncChanges(io, inSync, (partition, follower) => this.#isTooSlow(partition, follower), needsSmallRequests);
    const isCutOff = (id: NodeId) =>
      inSync.acceptsResignations === true && inSync.isActive(id) && this.#senders.get(id)?.isUnreachable === true;
    this.#resignations = new Resignations(io.timers, isCutOff);
    this.departure = new Departure(io.deadlines, this.#led, (follower) => this.#senders.get(follower)?.isUnreachable ?? true);
    const events: SenderEvents = {
      progressed: (partition, follower, { durableEnd, logStart, next }) => {
        partition.followerDurable(follower, durableEnd, logStart);
        this.#lags.reported(partition, follower, durableEnd);
        if (partition.highWatermark < partition.logEndOffset) this.committed();
        if (next >= partition.logEndOffset) this.#inSync.approached(partition, follower);
        const { image } = partition;
        const isIncomplete = image.isr.length < image.replicas.length || image.doubtful !== undefined;
        if (isIncomplete || isMoving(image) || partition.isHandoverPlanned) this.#inSync.check(partition);
        this.departure.check(partition);
      },
      lost: (partition, follower) => {
        partition.followerLost(follower);
        this.#lags.forget(partition, follower);
      },
      tooSlow: (partition) => {
        this.#inSync.check(partition);
        this.#resignations.check(partition);
        this.departure.check(partition);
      },
    };
    this.#outdated = new OutdatedMetadata(io, roundTrips, (isOutdated) => this.onOutdated(isOutdated));
    this.#unlisted = new SlowFollowerCheck(io, all, { isOpen: false }, events);
    const total = new ByteBucket(io.clock, () => rates.total());
    const senderTo = (node: NodeId) =>
      new FollowerSender(network, node, all, events, [total, new ByteBucket(io.clock, () => rates.to(node))]);
    this.#senders = network.perNode(senderTo, {
      added: ({ id }) => {
        for (const partition of this.#ledWith(id)) this.updated(partition);
      },
      removed: (sender) => {
        for (const partition of this.#ledWith(sender.id)) {
          this.#forget(sender, partition);
          this.updated(partition);
        }
      },
    });
    this.remote = new RemoteReplicas(io, this.#senders);
  }

  /** Returns the partitions in which other replicas have more records. Call this once, before the broker registers. */
  shorterLogs(partitions: Iterable<LocalPartition>): Promise<readonly ShorterLog[]> {
    const { context: { io, roundTrips }, nodeId } = this.#network;
    return findShorterLogs(io, nodeId, [...this.#senders.values()], partitions, roundTrips.longestMs);
  }

  /** Starts or stops replicating a partition after its leader or replicas have changed. */
  updated(partition: LocalPartition): void {
    for (const sender of this.#senders.values()) {
      if (partition.isLeader && partition.image.replicas.includes(sender.id)) sender.follow(partition);
      else this.#forget(sender, partition);
    }
    const { leader, replicas } = partition.image;
    if (partition.isLeader) this.#led.add(partition);
    else if (leader !== this.#network.nodeId) this.#led.delete(partition);
    if (partition.isLeader && replicas.some((id) => id !== leader && !this.#senders.has(id))) {
      this.#unlisted.watch(partition, new FollowerProgress(partition.logEndOffset));
    } else this.#unlisted.forget(partition);
    partition.setDeparting(partition.isLeader && this.departure.isActive);
    this.#inSync.check(partition);
    this.#resignations.check(partition);
    this.departure.check(partition);
    this.#outdated.updated(partition);
  }

  /** Hands partitions over to their preferred leaders. Ignores those that this node does not lead. */
  electPreferred(partitions: readonly TopicIdPartition[]): void {
    const byTopic = Map.groupBy(partitions, ({ topicId }) => topicId);
    for (const led of [...this.#led]) {
      if (this.#senders.get(led.image.replicas[0]!)?.cannotLead) continue;
      if (byTopic.get(led.topicId)?.some(({ partition }) => partition === led.partition)) this.#inSync.electPreferred(led);
    }
  }

  /** Call this when brokers were fenced or unfenced. Followers on unfenced brokers can then join the in-sync replicas again. */
  brokersChanged(partitions: Iterable<LocalPartition>): void {
    for (const partition of partitions) {
      this.#inSync.check(partition);
      this.#resignations.check(partition);
    }
  }

  /**
   * Forgets what a follower has reported, because it has registered again. The connection to its previous process may still seem open.
   * With the old reports, the follower would count as in sync with records that it has lost.
   */
  followerRestarted(follower: NodeId, partitions: Iterable<LocalPartition>): void {
    const sender = this.#senders.get(follower);
    if (sender === undefined) return;
    for (const partition of partitions) {
      this.#forget(sender, partition);
      partition.followerLost(follower);
      this.updated(partition);
    }
  }

  /** Stops sending the records of a partition that was deleted or moved away. */
  removed(partition: LocalPartition): void {
    for (const sender of this.#senders.values()) this.#forget(sender, partition);
    this.#led.delete(partition);
    this.#unlisted.forget(partition);
    this.departure.check(partition);
    this.#outdated.removed(partition);
  }

  foundLaterEpoch(partition: LocalPartition, leaderEpoch: number): void {
    this.#outdated.foundLaterEpoch(partition, leaderEpoch);
  }

  appended(partition: LocalPartition): void {
    for (const sender of this.#senders.values()) sender.appended(partition);
    this.committed();
  }

  committed(partition?: LocalPartition): void {
    for (const sender of this.#senders.values()) sender.committed(partition);
  }

  /** Returns how far each connected follower is behind. */
  lags(): readonly FollowerLag[] {
    return this.#lags.all();
  }

  #ledWith(replica: NodeId): readonly LocalPartition[] {
    return [...this.#led].filter(({ image }) => image.replicas.includes(replica));
  }

  #forget(sender: FollowerSender, partition: LocalPartition): void {
    sender.forget(partition);
    this.#lags.forget(partition, sender.id);
  }

  #isTooSlow(partition: LocalPartition, follower: NodeId): boolean {
    return (this.#senders.get(follower) ?? this.#unlisted).isTooSlow(partition);
  }
}
