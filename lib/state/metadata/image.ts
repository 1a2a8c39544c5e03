/** Read-only types of the cluster metadata. The objects are views of the live state, so callers must not keep them across an `await`. */
import type { NodeId, Uuid } from "../../protocol/ids.ts";
import type { AccessImage } from "../access/types.ts";

export interface EndpointImage {
  /** Name of the listener, for example `PLAINTEXT`. */
  readonly listener: string;
  readonly host: string;
  readonly port: number;
  readonly securityProtocol: "PLAINTEXT" | "SSL" | "SASL_PLAINTEXT" | "SASL_SSL";
}

/** Epoch of a broker that a rescue has given up, until it registers again. Real epochs start at 1. */
export const LOST_BROKER_EPOCH = 0;

export interface BrokerImage {
  readonly id: NodeId;
  readonly rack: string | null;
  readonly endpoints: readonly EndpointImage[];
  /** Increases each time the broker starts. Requests with an older epoch are rejected. */
  readonly brokerEpoch: number;
  /** Id of the broker's data directory. If a broker registers again with a different id, it has lost its data. */
  readonly directoryId: Uuid;
  /** True if the broker is unreachable, has a stalled disk, or is stopping. A fenced broker leads no partition and is in no ISR. */
  readonly fenced: boolean;
}

/** A process that belongs to the cluster. The Raft log says whether it votes, and `brokers` whether it has served clients. */
export interface NodeImage {
  readonly id: NodeId;
  /** Address at which the other nodes reach this one. */
  readonly address: { readonly host: string; readonly port: number };
  /** False for a founder that still has its first address. Other nodes then prefer the address in their `controller.quorum.voters`. */
  readonly hasMoved: boolean;
  /** Whether `process.roles` contains `broker`. */
  readonly isBroker: boolean;
  /** Whether `process.roles` contains `controller`. */
  readonly mayVote: boolean;
  /** `ZERO_UUID` for a founder that has not reported it yet. */
  readonly directoryId: Uuid;
}

export interface PartitionImage {
  readonly partition: number;
  /** Node id of the leader, or -1 if there is none. */
  readonly leader: number;
  readonly leaderEpoch: number;
  readonly partitionEpoch: number;
  readonly replicas: readonly NodeId[];
  /** In-sync replicas: a record is committed when all of them have it on disk. Contains no fenced broker. */
  readonly isr: readonly NodeId[];
  /**
   * Eligible leader replicas (KIP-966): replicas that have left the ISR but are still safe to elect, because no record has been committed
   * since they left.
   */
  readonly elr: readonly NodeId[];
  /**
   * Replicas whose node has started without a clean stop, and whose log no leader has matched since. The end of such a log may be missing,
   * so it leads only after a comparison (decision 91). Absent if there are none.
   */
  readonly doubtful?: readonly NodeId[];
  /** Leader epoch that began with the latest unclean election. 0 if there was none. */
  readonly uncleanEpoch: number;
  /** Replicas that have never been in sync. They do not count for `min.insync.replicas` yet. */
  readonly neverInSync?: readonly NodeId[];
  /** Replicas that the partition did not have before its move (KIP-455). Absent if there are none. See `moves.ts`. */
  readonly adding?: readonly NodeId[];
  /** Replicas that are removed at the end of the move. After a cancellation, they may also be in `adding`. Absent if there are none. */
  readonly removing?: readonly NodeId[];
}

export interface TopicImage {
  readonly name: string;
  readonly topicId: Uuid;
  /** True for Kafka's own topics, such as `__consumer_offsets`. */
  readonly internal: boolean;
  readonly partitions: readonly PartitionImage[];
  /** Values that were configured for this topic. All other settings have their defaults. */
  readonly configs: ReadonlyMap<string, string>;
  /** Present until all steps of a restore from the bucket are finished. */
  readonly restore?: TopicRestore;
  /** The partitions that use tiered storage, by their number. Absent if there are none. */
  readonly tiers?: ReadonlyMap<number, PartitionTier>;
}

/** The state of a partition whose oldest records may be only in the bucket (decision 87). */
export interface PartitionTier {
  /** The log start that clients see. The logs of the replicas may begin later. */
  readonly startOffset: number;
  /**
   * A leader epoch in which the log continued the copy in the bucket. After a later unclean election, clients wait until it does so again.
   * -1 until the bucket has caught up with the log for the first time. Until then, the replicas have all records.
   */
  readonly checkedEpoch: number;
}

/** The unfinished steps of the restore of a topic (decision 85). */
export interface TopicRestore {
  /** Where the records come from. Null once the logs are filled. Until then, clients cannot use the topic. */
  readonly source: { readonly topicId: Uuid; readonly manifestNumber: number; readonly withDeletedRecords: boolean } | null;
  /** Whether retention and compaction wait for an operator. */
  readonly isUnconfirmed: boolean;
  /** The number of replicas that the topic gets when the cluster has enough brokers. 0 if it has them. */
  readonly replicationFactor: number;
}

/** The bucket that the cluster writes to, or that it is a copy of. */
export interface BucketImage {
  readonly url: string;
  /** Random id in the manifests of this cluster. Unlike the cluster id, no other cluster can have it. */
  readonly ownerId: Uuid;
  readonly isReadOnly: boolean;
  /** Whether the restore of the whole cluster is unfinished. */
  readonly isRestoring: boolean;
  /** Number of the manifest from which the cluster is restored. 0 if none is chosen. */
  readonly restoredManifest: number;
  /** The latest manifest that the cluster is known to have written, or 0. The bucket cannot show that its latest ones are missing. */
  readonly neededManifest: number;
  /** The checksum of its header, or 0 if that is unknown. */
  readonly neededChecksum: number;
  /** The number and the random id of the manifest that the cluster has last begun to write. 0 before the first one (decision 96). */
  readonly announcedManifest: number;
  readonly announcedId: number;
  /** Set by a rescue, whose survivor may have missed announcements. The next announcement clears it. */
  readonly isRescued: boolean;
  /** Set when the bucket was found to be newer than the disks. The logs may then have other records. The next announcement clears it. */
  readonly isAhead: boolean;
  /** The latest time that retention has used while the bucket failed, at most an hour too early. 0 if there is none. */
  readonly offlineExpiryMs: number;
}

/** Returns the fields that need version level 7, or nothing if none is set. */
export function lineageParts({ neededChecksum, announcedManifest, announcedId, isRescued, isAhead, offlineExpiryMs }: BucketImage) {
  const parts = [neededChecksum, announcedManifest, announcedId, isRescued, isAhead, offlineExpiryMs];
  return parts.some(Boolean) ? parts : [];
}

/** Maximum length of `MetadataImage.terms`. The list must fit into the handshake between nodes. */
export const TERMS_MAX = 64;

/** The first entry of a Raft term. The random `id` tells two leaders apart that have used the same term (decision 95). */
export type TermStart = Readonly<Record<"index" | "term" | "id" | "wallMs", number>>;

/** The time of the term that a rescue begins. As the latest possible one, it lets this branch win against any that the lost nodes have. */
export const RESCUE_WALL_MS = Number.MAX_SAFE_INTEGER;

/** Types of resources with settings. A broker resource with an empty name holds the defaults for all brokers. */
export type ConfigResourceType = "topic" | "broker" | "group" | "client-metrics";

export interface MetadataImage {
  /** Raft index of the last applied entry. */
  readonly index: number;
  readonly clusterId: Uuid;
  /** Random id of the list of nodes, or `ZERO_UUID` without a list. It tells two clusters apart that were given the same cluster id. */
  readonly originId: Uuid;
  /** Empty on a single node that has never listened for other nodes. */
  readonly nodes: ReadonlyMap<NodeId, NodeImage>;
  readonly brokers: ReadonlyMap<NodeId, BrokerImage>;
  /** Nodes that are being removed. They get no new replicas and no vote, and give up those that they have. */
  readonly leaving: ReadonlySet<NodeId>;
  readonly topics: ReadonlyMap<string, TopicImage>;
  /** Ids of the topics that automatic balancing does not move. */
  readonly pinned: ReadonlySet<Uuid>;
  topicById(topicId: Uuid): TopicImage | null;
  /** Ids of deleted topics. A broker deletes a local log only if its topic is listed here, not merely because the topic is unknown. */
  readonly deletedTopics: ReadonlySet<Uuid>;
  /** Returns the config overrides of a broker, group or client metrics resource. For topics, use `TopicImage.configs`. */
  configs(type: ConfigResourceType, name: string): ReadonlyMap<string, string>;
  /** Returns the names of the resources of this type that have at least one config override. */
  configured(type: ConfigResourceType): readonly string[];
  readonly features: ReadonlyMap<string, number>;
  readonly access: AccessImage;
  /** Null if the cluster has never used one. */
  readonly bucket: BucketImage | null;
  readonly partitionCount: number;
  /** The latest Raft terms, oldest first. Empty below version level 6. */
  readonly terms: readonly TermStart[];
  /** Nodes that have noticed too late that the cluster has continued with an old copy of a disk, until an operator confirms the loss. */
  readonly oldCopyWitnesses: ReadonlySet<NodeId>;
}

/** The changes made by one Raft entry. */
export interface MetadataDelta {
  readonly topicsCreated: readonly TopicImage[];
  readonly topicsDeleted: readonly TopicImage[];
  /** Topics with changed partitions, leaders, replicas or settings. */
  readonly topicsChanged: readonly TopicImage[];
  /** Whether `brokers` or `nodes` has changed. */
  readonly brokersChanged: boolean;
  readonly configsChanged: readonly { readonly type: ConfigResourceType; readonly name: string }[];
}
