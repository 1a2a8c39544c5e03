/**
 * The partitions that this node hosts. Opens, configures, updates and closes them when the metadata changes.
 */
import type { TopicConfig } from "../config/mod.ts";
import { invariant } from "../base/mod.ts";
import type { Io, Timer } from "../io/mod.ts";
import { type NodeId, type TopicIdPartition, type Uuid, ZERO_UUID } from "../protocol/mod.ts";
import { type MetadataDelta, type MetadataImage, type PartitionImage, type TopicImage } from "../state/mod.ts";
import type { PartitionLog, Storage } from "../storage/types.ts";
import { logOf } from "../telemetry/mod.ts";
import { precedesElection } from "./follower/copy_plan.ts";
import { LocalPartition } from "./partition/partition.ts";
import type { Replicator } from "./replicator.ts";
import type { Partition, Partitions, RemoteLogs } from "./types.ts";

/** Returns the current settings of a topic, including the node's defaults. */
export type SettingsOf = (topic: TopicImage) => TopicConfig;

export interface ReplicaSetDependencies {
  readonly io: Io;
  readonly nodeId: NodeId;
  readonly storage: Storage;
  readonly settingsOf: SettingsOf;
  /** Copies records to other nodes. Absent on a single node. */
  readonly replicator?: Replicator;
  /** Logs a warning. Default: writes to the application log. */
  readonly warn?: (line: string, properties: Readonly<Record<string, unknown>>) => void;
}

/** Timeout for deleting a log. The deletion only renames the directory. Its files are removed later. */
const DELETE_MS = 30_000;
/** Number of partitions that a single node opens per turn of the event loop after its start. Whole topics are opened at once. */
const OPENED_PER_TURN = 1_000;
/** Delay before the postponed partitions are opened, so that they do not slow down the rest of the start. */
const OPEN_DELAY_MS = 200;

interface HostedTopic {
  readonly name: string;
  readonly topicId: Uuid;
  /** Indexed by partition number. Partitions on other nodes are undefined. */
  readonly partitions: (LocalPartition | undefined)[];
}

export class ReplicaSet implements Partitions {
  /** Null on a node without a bucket. */
  remoteLogs: RemoteLogs | null = null;
  readonly #dependencies: ReplicaSetDependencies;
  readonly #warn: NonNullable<ReplicaSetDependencies["warn"]>;
  readonly #byName = new Map<string, HostedTopic>();
  readonly #byId = new Map<Uuid, HostedTopic>();
  /** Topics whose partitions `start` has left to be opened later. They are already in `#byName` and `#byId`. */
  readonly #unopened = new Map<HostedTopic, TopicImage>();
  readonly #deletions = new Set<Promise<void>>();
  /** Epoch with which each broker has last registered. */
  readonly #brokerEpochs = new Map<NodeId, number>();
  /** Logs that are being set aside before their deletion. */
  readonly #leaving = new Set<PartitionLog>();
  readonly #remoteLogs = () => this.remoteLogs;
  #openTimer: Timer | null = null;
  #count = 0;
  /** Whether this node has lost its data, and has not registered with its new data directory yet. */
  #hasLostData = false;
  /** Broker epoch of this node's previous process, until this one has registered. Otherwise undefined. */
  #previousEpoch: number | undefined;
  /** Decides whether a topic may begin tiering. Undefined without a bucket. */
  #isBucketReadOnly: boolean | undefined;

  constructor(dependencies: ReplicaSetDependencies) {
    this.#dependencies = dependencies;
    const log = logOf("replication");
    this.#warn = dependencies.warn ?? ((line, properties) => log("warn", line, properties));
  }

  /** Number of open partitions. */
  get size(): number {
    return this.#count;
  }

  get isRegistered(): boolean {
    return this.#previousEpoch === undefined;
  }
  get hasLostData(): boolean {
    return this.#hasLostData;
  }

  byName(topic: string, partition: number): Partition | null {
    return this.#partitionOf(this.#byName.get(topic), partition);
  }

  byId(topicId: Uuid, partition: number): LocalPartition | null {
    return this.#partitionOf(this.#byId.get(topicId), partition);
  }

  *all(): Iterable<LocalPartition> {
    for (const hosted of this.#unopened.keys()) this.#openNow(hosted);
    for (const { partitions } of this.#byId.values()) {
      for (const partition of partitions) if (partition !== undefined) yield partition;
    }
  }

  /** Returns the other nodes with a replica of the partition, those in sync first. Returns null if this node does not host it. */
  otherReplicasOf({ topicId, partition }: TopicIdPartition): readonly NodeId[] | null {
    const image = this.byId(topicId, partition)?.image;
    return image === undefined ? null : [...new Set([...image.isr, ...image.replicas])].filter((id) => id !== this.#dependencies.nodeId);
  }

  /**
   * Opens the partitions that the metadata assigns to this node, and deletes the logs of deleted topics.
   * Call this once at startup, after this node has caught up with the committed metadata log.
   *
   * A single node opens only the first partitions here, so that it can serve clients sooner. The others follow shortly afterward,
   * or when a request needs them.
   */
  start(image: MetadataImage): void {
    const { io, storage, replicator, nodeId } = this.#dependencies;
    this.#previousEpoch = image.brokers.get(nodeId)?.brokerEpoch;
    this.#checkBrokers(image);
    this.#isBucketReadOnly = image.bucket?.isReadOnly;
    for (const topic of image.topics.values()) {
      if (replicator === undefined && this.#count >= OPENED_PER_TURN) this.#postpone(topic);
      else this.#sync(topic, true);
    }
    if (this.#unopened.size > 0) this.#openTimer = io.timers.after(OPEN_DELAY_MS, () => this.#openMore());
    for (const log of [...storage.logs()]) {
      if (image.topicById(log.topicId)?.partitions[log.partition] !== undefined) continue;
      if (image.deletedTopics.has(log.topicId)) {
        this.#warn("Deleting the log of a deleted topic", describe(log));
        this.#delete(log);
      } else {
        // The metadata does not say that this topic was deleted. So the metadata may have been lost or restored from a backup. Keep the
        // data.
        this.#warn("Found a log that is not in the metadata. The log is kept", describe(log));
      }
    }
  }

  /**
   * Applies the changes of one metadata entry. Runs synchronously, so that new partitions exist before the client gets the response to its
   * CreateTopics request.
   */
  apply(delta: MetadataDelta, image: MetadataImage): void {
    const wasRegistered = this.isRegistered;
    if (delta.brokersChanged) this.#checkBrokers(image);
    for (const topic of delta.topicsDeleted) this.#close(topic);
    for (const topic of delta.topicsCreated) this.#sync(topic);
    for (const topic of delta.topicsChanged) this.#sync(topic);
    if (this.isRegistered && !wasRegistered) {
      for (const log of [...this.#dependencies.storage.logs()]) {
        const topic = image.topicById(log.topicId);
        if (topic?.partitions[log.partition] !== undefined) this.#deleteIfMoved(topic, log.partition, false);
        else if (this.#dependencies.replicator !== undefined) this.#setAside(log, topic?.name ?? log.topicId);
      }
    }
    if (delta.brokersChanged) this.#dependencies.replicator?.brokersChanged(this.all());
    const wasReadOnly = this.#isBucketReadOnly;
    this.#isBucketReadOnly = image.bucket?.isReadOnly;
    if (delta.configsChanged.some(({ type }) => type === "broker") || this.#isBucketReadOnly !== wasReadOnly) {
      for (const topic of image.topics.values()) this.#configure(topic);
    }
  }

  /**
   * Rejects all pending requests, because the node is stopping. Their outcome is unknown: the records may still reach the disk. Does not
   * close the logs.
   */
  async close(): Promise<void> {
    this.#openTimer?.cancel();
    this.#unopened.clear();
    for (const partition of this.all()) {
      partition.close("REQUEST_TIMED_OUT");
      this.#dependencies.replicator?.removed(partition);
    }
    await Promise.allSettled(this.#deletions);
  }

  /** Finds out which brokers have registered again, and whether this one has lost its data. */
  #checkBrokers({ brokers }: MetadataImage): void {
    const { nodeId, storage, replicator } = this.#dependencies;
    for (const { id, brokerEpoch } of brokers.values()) {
      if ((this.#brokerEpochs.get(id) ?? brokerEpoch) !== brokerEpoch) replicator?.followerRestarted(id, this.all());
      this.#brokerEpochs.set(id, brokerEpoch);
    }
    if (brokers.get(nodeId)?.brokerEpoch !== this.#previousEpoch) this.#previousEpoch = undefined;
    const registered = brokers.get(nodeId)?.directoryId ?? ZERO_UUID;
    this.#hasLostData = registered !== ZERO_UUID && registered !== storage.identity.directoryId;
  }

  #partitionOf(hosted: HostedTopic | undefined, partition: number): LocalPartition | null {
    return hosted?.partitions[partition] ?? this.#openNow(hosted)?.partitions[partition] ?? null;
  }

  /** Leaves the partitions of a topic to be opened later. Configures their logs now, because retention must not use default settings. */
  #postpone(topic: TopicImage): void {
    const { storage, settingsOf } = this.#dependencies;
    const { log } = settingsOf(topic);
    for (const { partition } of topic.partitions) storage.log(topic.topicId, partition)?.configure(log);
    this.#unopened.set(this.#add(topic), topic);
  }

  /** Opens the partitions of `hosted` if they were postponed. Returns `hosted`. */
  #openNow(hosted: HostedTopic | undefined): HostedTopic | undefined {
    const topic = hosted === undefined ? undefined : this.#unopened.get(hosted);
    if (topic === undefined) return hosted;
    this.#unopened.delete(hosted!);
    this.#sync(topic, true);
    return hosted;
  }

  #openMore(): void {
    const countMax = this.#count + OPENED_PER_TURN;
    for (const hosted of this.#unopened.keys()) {
      if (this.#count >= countMax) return this.#dependencies.io.timers.soon(() => this.#openMore());
      this.#openNow(hosted);
    }
  }

  #add({ name, topicId }: TopicImage): HostedTopic {
    const hosted = { name, topicId, partitions: [] };
    this.#byId.set(topicId, hosted);
    this.#byName.set(name, hosted);
    return hosted;
  }

  /**
   * Opens, updates and removes the local partitions of a topic to match the replica assignment in the metadata.
   * @param isRestart true at startup. The node then does not lead these partitions until they have a new leader epoch.
   */
  #sync(topic: TopicImage, isRestart = false): void {
    const { nodeId, settingsOf } = this.#dependencies;
    let hosted = this.#openNow(this.#byId.get(topic.topicId));
    const settings = settingsOf(topic);
    for (const decided of topic.partitions) {
      // Until this node registers, the controller may elect it because of records that it has lost. If it led, its followers would remove
      // these records, too. The registration elects a leader again.
      const mayLackRecords = this.#hasLostData || !this.isRegistered && decided.replicas.length > 1;
      const state = mayLackRecords && decided.leader === nodeId ? { ...decided, leader: -1 } : decided;
      const present = hosted?.partitions[state.partition];
      if (!state.replicas.includes(nodeId)) {
        if (present !== undefined) this.#remove(present, hosted!, "NOT_LEADER_OR_FOLLOWER");
        this.#deleteIfMoved(topic, state.partition, present !== undefined);
        continue;
      }
      if (present !== undefined) {
        present.update(state);
        present.configure(settings, topic.tiers?.get(state.partition));
        continue;
      }
      hosted ??= this.#add(topic);
      hosted.partitions[state.partition] = this.#open(topic, state, settings, isRestart);
      this.#count++;
    }
  }

  #open(topic: TopicImage, state: PartitionImage, settings: TopicConfig, isRestart: boolean): LocalPartition {
    const { io, nodeId, storage, replicator = null } = this.#dependencies;
    const id = { topicId: topic.topicId, partition: state.partition };
    const found = storage.log(id.topicId, id.partition);
    found?.configure(settings.log);
    const log = found ?? storage.createLog(id, settings.log);
    // After a restart, this node must not lead in the old leader epoch, because it may have lost records. The controller starts a new epoch
    // when the node registers.
    const firstLedEpoch = isRestart && state.replicas.length > 1 ? state.leaderEpoch + 1 : 0;
    const setAside = replicator && storage.setAside;
    const opened = new LocalPartition(io, nodeId, topic.name, log, state, settings, replicator, firstLedEpoch, this.#remoteLogs, setAside);
    const tier = topic.tiers?.get(state.partition);
    if (tier !== undefined) opened.configure(settings, tier);
    return opened;
  }

  #configure(topic: TopicImage): void {
    const hosted = this.#openNow(this.#byId.get(topic.topicId));
    if (hosted === undefined) return;
    const settings = this.#dependencies.settingsOf(topic);
    for (const partition of hosted.partitions) partition?.configure(settings, topic.tiers?.get(partition.partition));
  }

  #close(topic: TopicImage): void {
    const hosted = this.#openNow(this.#byId.get(topic.topicId));
    for (const { partition } of topic.partitions) {
      const present = hosted?.partitions[partition];
      if (present !== undefined) this.#remove(present, hosted!, "UNKNOWN_TOPIC_OR_PARTITION");
      const log = this.#dependencies.storage.log(topic.topicId, partition);
      if (log !== null) this.#delete(log);
    }
    if (hosted === undefined) return;
    this.#byId.delete(topic.topicId);
    // A new topic may already have the same name.
    if (this.#byName.get(topic.name) === hosted) this.#byName.delete(topic.name);
  }

  #remove(partition: LocalPartition, hosted: HostedTopic, reason: "UNKNOWN_TOPIC_OR_PARTITION" | "NOT_LEADER_OR_FOLLOWER"): void {
    hosted.partitions[partition.partition] = undefined;
    this.#count--;
    partition.close(reason);
    this.#dependencies.replicator?.removed(partition);
  }

  /**
   * Deletes the log of a partition that has moved away. Until this process has registered, its metadata may be older than that of the
   * previous process, which may have got the partition back. A partition without in-sync replicas may have no other copy.
   */
  #deleteIfMoved(topic: TopicImage, partition: number, wasOpen: boolean): void {
    const { nodeId, storage } = this.#dependencies;
    const state = topic.partitions[partition]!;
    if (!this.isRegistered || state.replicas.includes(nodeId) || state.isr.length === 0) return;
    const log = storage.log(topic.topicId, partition);
    // The removal of a replica begins a new leader epoch. A log with records of that epoch is newer than the metadata.
    if (log === null || log.latestEpoch >= state.leaderEpoch) return;
    if (precedesElection(log, state.uncleanEpoch) || !wasOpen && storage.setAside.isLossSuspected) return this.#setAside(log, topic.name);
    logOf("replication")("info", "Deleting the log of a partition that has moved to other nodes", { topic: topic.name, ...describe(log) });
    this.#delete(log);
  }

  /** Sets aside a log that may have the only copy of some records. Then deletes it, unless the partition has returned to this node. */
  #setAside(log: PartitionLog, topic: string): void {
    if (this.#leaving.has(log)) return;
    this.#leaving.add(log);
    const { topicId, partition } = log;
    this.#dependencies.storage.setAside.keep({ topic, topicId, partition, offset: 0, isLoss: true }).then(
      () => this.byId(topicId, partition) === null && this.#delete(log),
      (error: unknown) => this.#warn("Cannot set aside a log. The next start tries again", { ...describe(log), cause: String(error) }),
    ).finally(() => this.#leaving.delete(log));
  }

  /** Deletes a log. If this fails, the log is deleted after the next start of the node. */
  #delete(log: PartitionLog): void {
    const { io, storage } = this.#dependencies;
    const id = { topicId: log.topicId, partition: log.partition };
    invariant(this.#byId.get(id.topicId)?.partitions[id.partition] === undefined, "the log of a hosted partition is never deleted");
    const deletion = storage.deleteLog(id, io.deadlines.in("storage.deleteLog", DELETE_MS)).catch((error: unknown) => {
      this.#warn("Cannot delete a log. The next start tries again", { ...id, cause: String(error) });
    }).finally(() => this.#deletions.delete(deletion));
    this.#deletions.add(deletion);
  }
}

function describe(log: PartitionLog): Record<string, unknown> {
  return {
    topicId: log.topicId,
    partition: log.partition,
    logStartOffset: log.logStartOffset,
    logEndOffset: log.logEndOffset,
    sizeBytes: log.sizeBytes,
  };
}
