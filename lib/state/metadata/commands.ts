/** Commands that change the metadata, and their replies. Commands carry the random ids of new topics, because `decide` must be pure. */
import type { KafkaErrorName } from "../../protocol/errors.ts";
import type { NodeId, ProducerId, Uuid } from "../../protocol/ids.ts";
import type { AccessRecord } from "../access/types.ts";
import type { BucketImage, ConfigResourceType, EndpointImage, NodeImage, PartitionImage, TopicImage, TopicRestore } from "./image.ts";

/** Result for one item of a request: a value or an error. */
export type Result<T> = { readonly ok: true; readonly value: T } | Refusal;

export interface Refusal {
  readonly ok: false;
  readonly error: KafkaErrorName;
  readonly message: string;
}

export interface TopicToCreate {
  readonly name: string;
  /** Unique id for the new topic. */
  readonly topicId: Uuid;
  /** Number of partitions, or -1 for the broker's default. */
  readonly partitions: number;
  /** Number of replicas of each partition, or -1 for the broker's default. */
  readonly replicationFactor: number;
  /** Manual replica assignment, or empty. If set, `partitions` and `replicationFactor` are -1. */
  readonly assignments: readonly { readonly partition: number; readonly replicas: readonly number[] }[];
  readonly configs: readonly { readonly name: string; readonly value: string | null }[];
  /** Set for a topic that is restored from the bucket. Its partitions begin with `leaderEpoch`. */
  readonly restore?: TopicRestore;
  readonly leaderEpoch?: number;
}

export type BucketCommand =
  | { readonly kind: "changeBucket"; readonly expected: BucketImage | null; readonly next: BucketImage }
  | { readonly kind: "finishRestoreStep"; readonly step: "filled" | "confirmed" | "replicated"; readonly topicIds: readonly Uuid[] }
  | { readonly kind: "changeTiers"; readonly changes: readonly TierChange[] };

export interface TierChange {
  readonly topicId: Uuid;
  readonly partition: number;
  /** The change is ignored if the partition has another leader epoch. */
  readonly leaderEpoch: number;
  /** `delete` raises the log start. `check` also sets `PartitionTier.checkedEpoch`. After `end`, the log start is that of the replicas. */
  readonly action: "delete" | "check" | "end";
  /** `end` changes nothing if records from this offset on are deleted. They would become visible again. */
  readonly startOffset: number;
}

export type TopicKey =
  /**
   * A topic by name. If `knownId` is set, the topic is deleted only if it still has that id. A retry thus cannot delete a newer topic of
   * the same name.
   */
  | { readonly name: string; readonly knownId?: Uuid }
  | { readonly topicId: Uuid };

export interface PartitionsToAdd {
  readonly topic: string;
  readonly totalCount: number;
  /** Replicas of each new partition. Null lets the controller place them. */
  readonly assignments: readonly (readonly number[])[] | null;
}

export interface ConfigOperation {
  readonly name: string;
  readonly operation: "set" | "delete" | "append" | "subtract";
  readonly value: string | null;
}

export interface ConfigsToChange {
  readonly type: ConfigResourceType;
  readonly name: string;
  readonly operations: readonly ConfigOperation[];
  /** Whether to remove all overrides that `operations` does not contain. */
  readonly replaceAll: boolean;
}

export interface NodeListToCreate {
  readonly originId: Uuid;
  /** The nodes that have started the cluster. */
  readonly founders: readonly NodeImage[];
}

/** A new node. If `id` is null, the controller chooses one. */
export type NodeToJoin = Omit<NodeImage, "id"> & { readonly id: NodeId | null };

export interface VoterToChange {
  readonly id: NodeId;
  /** Whether the node should vote after the change. */
  readonly isVoter: boolean;
}

export interface BrokerToRegister {
  readonly id: NodeId;
  /** Identifies the data directory. Absent if unknown. */
  readonly directoryId?: Uuid;
  readonly rack: string | null;
  readonly endpoints: readonly EndpointImage[];
  /** The broker epoch of the process that has stopped cleanly on this data directory (KIP-966). Absent after a crash. */
  readonly cleanEpoch?: number | undefined;
  /** Partitions that the broker must not lead before it has caught up. Ignored from version level 6 on. */
  readonly shorterLogs?: readonly ShorterLog[];
}

/** A partition in which a restarted broker lacks records that the broker `longerOn` has. They may be committed. */
export interface ShorterLog {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly longerOn: NodeId;
}

/** Identifies one run of a broker by its broker epoch. Commands with the epoch of an earlier run have no effect. */
export interface BrokerInstance {
  readonly id: NodeId;
  readonly brokerEpoch: number;
}

/** The in-sync replicas that the leader of a partition proposes. */
export interface InSyncChange {
  readonly topicId: Uuid;
  readonly partition: number;
  /** Leader epoch as known to the leader. The change is rejected if this epoch or `partitionEpoch` is stale. */
  readonly leaderEpoch: number;
  readonly partitionEpoch: number;
  readonly isr: readonly NodeId[];
  /** The doubtful replicas in `isr` that have all committed records. */
  readonly matched?: readonly NodeId[];
  /** Whether to end the move of the partition, too. `isr` still has the replicas that the move removes. */
  readonly endsMove?: boolean;
  /** Whether to elect the preferred leader, too. Ignored if `isr` changes the in-sync replicas. */
  readonly electsPreferred?: boolean;
  /** Whether the leader has stopped leading because it reaches no follower. It stays eligible. Needs version level 6. */
  readonly resigns?: boolean;
}

export interface PartitionKey {
  readonly topic: string;
  readonly partition: number;
}

/** The end of a replica's log. */
export interface LogEnd {
  /** Leader epoch of the last record. */
  readonly epoch: number;
  readonly endOffset: number;
  /** Whether records before the end may be damaged or missing. */
  readonly isDamaged: boolean;
}

/** The logs of a partition without a leader, as its replicas have reported them in `partitionEpoch`. */
export interface LogComparison {
  readonly partitionEpoch: number;
  readonly logs: readonly (LogEnd & { readonly id: NodeId })[];
}

export interface PartitionToElect extends PartitionKey {
  /** Set by the controller. The replica with the best of these logs is elected. */
  readonly comparison?: LogComparison;
}

export interface Reassignment extends PartitionKey {
  /** The target replicas, with the preferred leader first. Null cancels the running move. */
  readonly replicas: readonly number[] | null;
  /** Whether to refuse a target with another number of replicas. */
  readonly keepsReplicationFactor?: boolean;
  /** Set by the planner: the state on which the move is based. The move is refused if the partition has changed since. */
  readonly plannedFor?: { readonly topicId: Uuid; readonly partitionEpoch: number };
}

export interface Election extends PartitionKey {
  readonly row: Result<PartitionImage>;
}

export type MetadataCommand = Command & {
  /** Whether an earlier attempt may have taken effect, or still may. Refusals then become REQUEST_TIMED_OUT: the outcome is unknown. */
  readonly isRetry?: boolean;
};

type Command =
  | BucketCommand
  | { readonly kind: "createCluster"; readonly clusterId: Uuid; readonly features: ReadonlyMap<string, number> }
  | { readonly kind: "createNodeList"; readonly list: NodeListToCreate }
  | { readonly kind: "joinNode"; readonly node: NodeToJoin }
  | { readonly kind: "updateNode"; readonly node: NodeImage }
  /** Removes a node that has no replicas and no vote. With `isRetry`, a missing node counts as a success. */
  | { readonly kind: "removeNode"; readonly id: NodeId; readonly onlyIfLeaving?: boolean }
  | { readonly kind: "registerBroker"; readonly broker: BrokerToRegister }
  /** Fences brokers that do not respond, have a stalled disk, or are stopping: removes them from all ISRs and elects other leaders. */
  | { readonly kind: "fenceBrokers"; readonly brokers: readonly BrokerInstance[] }
  | { readonly kind: "unfenceBroker"; readonly broker: BrokerInstance }
  /** Removes a broker whose disk is full from the ISR of each partition that works without it. */
  | { readonly kind: "handOverPartitions"; readonly broker: BrokerInstance }
  /** Sent only by versions up to level 5, before they give up a damaged WAL. They refuse to start, and print the reply, unless it is null. */
  | { readonly kind: "findOnlyCopies"; readonly id: NodeId }
  | { readonly kind: "changeInSync"; readonly leader: NodeId; readonly changes: readonly InSyncChange[] }
  /**
   * Elects the preferred replica as the leader of each partition. With `isRetry`, ELECTION_NOT_NEEDED is reported as success.
   * @param partitions null selects all partitions that need an election.
   * @param isUnclean if true, instead elects the running replica with the best log for each leaderless partition. This can lose records.
   */
  | { readonly kind: "electLeaders"; readonly partitions: readonly PartitionToElect[] | null; readonly isUnclean: boolean }
  /** Starts, replaces or cancels moves of partitions. */
  | { readonly kind: "reassignPartitions"; readonly reassignments: readonly Reassignment[] }
  /** Starts or cancels the removal of nodes. */
  | { readonly kind: "setLeaving"; readonly ids: readonly NodeId[]; readonly isLeaving: boolean }
  | { readonly kind: "pinTopic"; readonly topic: string; readonly isPinned: boolean }
  | { readonly kind: "createTopics"; readonly topics: readonly TopicToCreate[] }
  /** Deletes topics. With `isRetry`, a missing topic counts as a success. */
  | { readonly kind: "deleteTopics"; readonly topics: readonly TopicKey[] }
  /** Adds partitions to topics. With `isRetry`, a topic that already has the requested partition count is reported as a success. */
  | { readonly kind: "createPartitions"; readonly requests: readonly PartitionsToAdd[] }
  | { readonly kind: "changeConfigs"; readonly changes: readonly ConfigsToChange[] }
  | { readonly kind: "changeAccess"; readonly changes: readonly AccessRecord[] }
  /** The block begins at `notBelow`, if that is higher than all reserved ids. */
  | { readonly kind: "reserveProducerIds"; readonly count: number; readonly notBelow?: number }
  | { readonly kind: "setFeature"; readonly feature: string; readonly level: number }
  /** Does nothing if the cluster has this level or a higher one. The sender has checked that all nodes support the level. */
  | { readonly kind: "raiseVersionLevel"; readonly level: number }
  /** Adds or removes a voter by hand. With `isRetry`, a change that was already made counts as a success. */
  | ({ readonly kind: "changeVoter" } & VoterToChange)
  /** Adds nodes to `MetadataImage.oldCopyWitnesses`, or removes them. */
  | { readonly kind: "setOldCopyWitnesses"; readonly ids: readonly NodeId[]; readonly isAdded: boolean }
  | { readonly kind: "checkState" }
  | { readonly kind: "reportState"; readonly id: NodeId; readonly index: number; readonly checksum: number };

/** The reply type of each command. */
export interface MetadataReplies {
  /** The cluster id. An existing cluster keeps its id. */
  createCluster: Uuid;
  createNodeList: readonly [Result<null>];
  joinNode: readonly [Result<NodeId>];
  updateNode: readonly [Result<null>];
  removeNode: readonly [Result<null>];
  /** The new broker epoch. */
  registerBroker: number;
  fenceBrokers: null;
  unfenceBroker: null;
  handOverPartitions: null;
  /** The names of the first partitions as text, or null if there are none. */
  findOnlyCopies: string | null;
  changeInSync: readonly Result<PartitionImage>[];
  electLeaders: readonly Election[];
  reassignPartitions: readonly Result<PartitionImage>[];
  setLeaving: readonly [Result<null>];
  pinTopic: readonly [Result<null>];
  createTopics: readonly Result<TopicImage>[];
  deleteTopics: readonly Result<TopicImage>[];
  createPartitions: readonly Result<TopicImage>[];
  changeConfigs: readonly Result<null>[];
  changeAccess: readonly [Result<null>];
  /** The first id of the reserved block. */
  reserveProducerIds: ProducerId;
  setFeature: null;
  raiseVersionLevel: null;
  changeVoter: readonly [Result<null>];
  changeBucket: null;
  finishRestoreStep: null;
  changeTiers: null;
  setOldCopyWitnesses: null;
  checkState: null;
  reportState: null;
}

export type MetadataReply = MetadataReplies[MetadataCommand["kind"]];

export const done = <T>(value: T): Result<T> => ({ ok: true, value });
export const refused = (error: KafkaErrorName, message: string): Refusal => ({ ok: false, error, message });
