/**
 * The controller's interface for other modules: the current metadata, and requests to change it. Each request resolves when its change is
 * committed and applied.
 */
import type { Deadline } from "../io/deadline.ts";
import type { NodeId, ProducerId, Uuid } from "../protocol/ids.ts";
import type {
  BrokerInstance,
  BrokerToRegister as BrokerRegistration,
  BucketCommand,
  ConfigsToChange as ConfigChange,
  Election,
  InSyncChange,
  PartitionKey,
  PartitionsToAdd as NewPartitions,
  PartitionToElect,
  Reassignment,
  Result,
  TopicToCreate,
} from "../state/metadata/mod.ts";
import type { AccessRecord } from "../state/mod.ts";
import type { HistogramCounts } from "../telemetry/mod.ts";
import type { ReadLease } from "./brokers/read_lease.ts";
import type { VersionLevels } from "./version_levels.ts";
import type { MeasuredRoundTrips } from "../peers/mod.ts";
import type { MetadataDelta, MetadataImage, PartitionImage, TopicImage } from "../state/metadata/image.ts";

export type { BrokerInstance, BrokerRegistration, ConfigChange, Election, InSyncChange, NewPartitions, PartitionKey, Reassignment, Result };

/** Only a restore from the bucket chooses the id. */
export interface NewTopic extends Partial<Pick<TopicToCreate, "topicId" | "restore" | "leaderEpoch">> {
  readonly name: string;
  /** Number of partitions, or -1 for the broker's default (`num.partitions`). */
  readonly partitions: number;
  /** Number of replicas, or -1 for the broker's default. */
  readonly replicationFactor: number;
  /** Manual replica assignment. `partitions` and `replicationFactor` must then be -1. */
  readonly assignments: readonly { readonly partition: number; readonly replicas: readonly number[] }[];
  readonly configs: readonly { readonly name: string; readonly value: string | null }[];
}

export interface QuorumStatus {
  readonly leader: NodeId | null;
  readonly term: number;
  readonly highWatermark: number;
  /** Why this node could not store its last snapshot, or null. No data is lost, but the log keeps growing. */
  readonly snapshotFailure: string | null;
  readonly voters: readonly QuorumReplica[];
  /** The nodes that receive the log without voting. A node other than the leader lists at most itself. */
  readonly observers: readonly QuorumReplica[];
}

/** The progress of one node in the metadata log. -1 means unknown. */
export interface QuorumReplica {
  readonly id: NodeId;
  readonly logEndOffset: number;
  readonly lastFetchMs: number;
  readonly lastCaughtUpMs: number;
}

export interface ControllerStats {
  /** Number of checks that the local metadata is up to date (calls of `Controller.current`). */
  readonly reads: number;
  readonly readsUnderLease: number;
  /** Histogram of the time that Raft takes to process one input, in seconds. The event loop is blocked during this time. */
  readonly stepSeconds: HistogramCounts;
}

export interface Controller {
  readonly stats: ControllerStats;
  readonly image: MetadataImage;
  /**
   * Ensures that the metadata in `image` is up to date, by catching up with the Raft leader if necessary. Call this before using `image` to
   * answer a request.
   * @returns true if `image` is up to date, or false if catching up takes too long.
   */
  current(deadline: Deadline): Promise<boolean>;
  /** Waits until this node has applied all changes that the controller has accepted so far. Unlike `current`, it always asks. */
  catchUp(deadline: Deadline): Promise<void>;
  /** Changes `MetadataImage.oldCopyWitnesses`. Needs version level 6. */
  setOldCopyWitnesses(ids: readonly NodeId[], isAdded: boolean, deadline: Deadline): Promise<void>;
  readonly readLease: Pick<ReadLease, "isValid" | "confirmed" | "suspend" | "maxMs" | "expiredMs">;
  readonly versions: Pick<VersionLevels, "levelMax" | "status" | "raise">;
  /** The round trips to the other nodes. Empty on a single node. */
  readonly roundTrips: MeasuredRoundTrips;
  /** Calls `listener` after each applied entry, before the promise of its proposal resolves. */
  onApplied(listener: (delta: MetadataDelta, image: MetadataImage) => void): { cancel(): void };
  /** Time without a known Raft leader, in milliseconds; 0 if this node knows one. */
  readonly leaderlessMs: number;
  /** Returns the state of the Raft group as this node knows it. Only the leader knows the progress of the followers. */
  quorum(): QuorumStatus;
  /** Returns the state of the Raft group as its leader knows it. @throws {NotController} if the leader has changed or cannot be reached. */
  leaderQuorum(deadline: Deadline): Promise<QuorumStatus>;

  /**
   * Creates all topics with one Raft entry. With `validateOnly`, returns the same results without creating them. Results have the order of
   * `topics`.
   */
  createTopics(topics: readonly NewTopic[], validateOnly: boolean, deadline: Deadline): Promise<readonly Result<TopicImage>[]>;
  deleteTopics(
    topics: readonly ({ readonly name: string } | { readonly topicId: Uuid })[],
    deadline: Deadline,
  ): Promise<readonly Result<TopicImage>[]>;
  createPartitions(requests: readonly NewPartitions[], validateOnly: boolean, deadline: Deadline): Promise<readonly Result<TopicImage>[]>;
  changeConfigs(changes: readonly ConfigChange[], validateOnly: boolean, deadline: Deadline): Promise<readonly Result<null>[]>;
  /** Changes users, ACLs and quotas with one Raft entry: all changes or none. The caller validates them. */
  changeAccess(changes: readonly AccessRecord[], deadline: Deadline): Promise<Result<null>>;
  /** Removes a node and its broker. Refuses while the node votes or has replicas. The removed process exits. */
  removeNode(id: NodeId, deadline: Deadline, onlyIfLeaving?: boolean): Promise<Result<null>>;
  /**
   * Registers this node with its endpoints and returns its broker epoch. Called once per start, before clients can connect.
   * @param onCommitted called if another node has committed the registration, even if this node cannot apply it yet.
   */
  registerBroker(broker: BrokerRegistration, deadline: Deadline, onCommitted?: (brokerEpoch: number) => void): Promise<number>;
  /** Fences brokers that cannot serve their partitions. Resolves when other brokers have taken over as leaders. */
  fenceBrokers(brokers: readonly BrokerInstance[], deadline: Deadline, untilVisible?: boolean): Promise<void>;
  /** Unfences a broker. Resolves when the change is committed, even if this node has not applied it yet. */
  unfenceBroker(broker: BrokerInstance, deadline: Deadline): Promise<void>;
  /** Takes a broker out of the partitions that work without it. Resolves when the change is committed, like `unfenceBroker`. */
  handOverPartitions(broker: BrokerInstance, deadline: Deadline): Promise<void>;
  /** Proposes new in-sync replicas for partitions that this node leads. Results have the order of `changes`. */
  changeInSync(changes: readonly InSyncChange[], deadline: Deadline): Promise<readonly Result<PartitionImage>[]>;
  /**
   * Elects the preferred (first) replica of each partition as its leader.
   * @param partitions null means all partitions that need an election.
   * @param isUnclean if true, runs an unclean election instead: a leaderless partition gets the running replica with the best log as
   *   leader. May lose records.
   */
  electLeaders(partitions: readonly PartitionKey[] | null, isUnclean: boolean, deadline: Deadline): Promise<readonly Election[]>;
  /** Returns the logs that an unclean election would compare now. Changes nothing. */
  compareLogs(partitions: readonly PartitionKey[] | null, deadline: Deadline): Promise<readonly PartitionToElect[]>;
  /** Starts, replaces or cancels moves of partitions, with one Raft entry. Does not wait for their end. Results have the same order. */
  reassignPartitions(reassignments: readonly Reassignment[], deadline: Deadline): Promise<readonly Result<PartitionImage>[]>;
  /**
   * Adds or removes a voter by hand, and waits for the commit. Also sets `controller.quorum.size` to `manual`. A node that is leaving the
   * cluster needs no call: the controller takes its vote by itself.
   */
  changeVoter(id: NodeId, isVoter: boolean, deadline: Deadline): Promise<Result<null>>;
  /** Starts or cancels the removal of nodes: of all or of none. Does not wait for its end. */
  setLeaving(ids: readonly NodeId[], isLeaving: boolean, deadline: Deadline): Promise<Result<null>>;
  /** Excludes a topic from automatic balancing, or includes it again. */
  pinTopic(topic: string, isPinned: boolean, deadline: Deadline): Promise<Result<null>>;
  /** A command that no longer applies changes nothing, so read `image` afterward. */
  changeBucket(command: BucketCommand, deadline: Deadline): Promise<void>;
  /** Changes the level of a feature (KIP-584). */
  setFeature(feature: string, level: number, deadline: Deadline): Promise<void>;
  /** Returns a producer id that was never used before. */
  nextProducerId(deadline: Deadline): Promise<ProducerId>;
}
