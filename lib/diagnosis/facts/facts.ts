/**
 * The facts from which a diagnosis is made. Nodes send them to each other as JSON, and only between equal versions. Every list has a limit,
 * so that the size does not grow with the number of partitions.
 */
import type { Unready } from "../../broker/mod.ts";

/** Maximum number of examples in a `Sample`. */
export const EXAMPLES_MAX = 5;

/** Maximum number of examples in a `Sample` whose fixes name each item. */
export const NAMES_MAX = 50;

/** The size of a list, and its first items. */
export interface Sample<T> {
  readonly count: number;
  readonly examples: readonly T[];
}

export const sampleOf = <T>(all: readonly T[]): Sample<T> => ({ count: all.length, examples: all.slice(0, EXAMPLES_MAX) });

/** The facts of all nodes, as one node has collected them. */
export interface ClusterFacts {
  /** The node that has collected the facts. */
  readonly nodeId: number;
  /** All nodes of `--voters`, ordered by id. Only the collecting node while it recovers its data. */
  readonly nodes: readonly (Answered | Silent | OtherVersion)[];
}

export interface Answered {
  readonly kind: "answered";
  readonly id: number;
  readonly facts: NodeFacts;
  /** Limits for the time by which the node's clock is ahead of the collecting node's. They differ by the duration of the request. */
  readonly clockAheadMs: { readonly min: number; readonly max: number };
}

export interface Silent {
  readonly kind: "silent";
  readonly id: number;
  /** The address of the node, a colon, and the reason. */
  readonly cause: string;
}

export interface OtherVersion {
  readonly kind: "other version";
  readonly id: number;
  readonly version: string;
}

export interface NodeFacts {
  readonly wallMs: number;
  /** Nodes with which this node cannot exchange Raft messages. */
  readonly unreachable: readonly { readonly node: number; readonly cause: string }[];
  /** Nodes that get small packets from this node, but no large ones. Older versions leave it out. */
  readonly withoutLargePackets?: readonly number[];
  /** The reason why the node is still starting. Null after the start. */
  readonly waitsFor: string | null;
  /** The reason why the facts of the broker could not be read. */
  readonly failure?: string;
  /** Null during the start, and after a `failure`. */
  readonly broker: BrokerFacts | null;
}

/** The value of `waitsFor` during the restore of the cluster. Callers without a login see it, so it has no details. */
export const RESTORING = "the cluster is being restored from its bucket";

/** Each feature adds its own field. */
export interface BrokerFacts {
  /** The reasons of `/readyz`. */
  readonly unready: readonly Unready[];
  /** Number of Raft leaders that were elected in the last `ELECTIONS_WINDOW_MS`. */
  readonly recentElections: number;
  readonly snapshotFailure: string | null;
  /** Whether the node runs with `--faults`. */
  readonly allowsFaults: boolean;
  /** The node's defaults of the topic settings that decide which records it keeps. Missing if the node is no broker. */
  readonly cleanupDefaults?: Readonly<Record<string, string | null>> | undefined;
  /** Null if the disk does not report its size in time. */
  readonly disk: { readonly totalBytes: number; readonly usableBytes: number } | null;
  /** Size of all partitions on this node. */
  readonly logBytes: number;
  /** Median duration of the latest group commits. 0 if there were too few. */
  readonly recentCommitMs: number;
  readonly offlineReplicas: Sample<PartitionProblem>;
  /** Damaged records of which no replica has a copy, and those whose repair has failed for another reason. */
  readonly lostRecords: Sample<PartitionProblem>;
  readonly unrepairedRecords: Sample<PartitionProblem>;
  /** The records that this node has set aside. The cause names their offsets. Older versions leave it out. */
  readonly setAside?: Sample<PartitionProblem>;
  /** Nodes that have noticed an old copy too late, as far as this node knows. Older versions leave it out. */
  readonly oldCopyWitnesses?: readonly number[];
  /** Folders in the data directory whose partitions the metadata does not know. Older versions leave it out. */
  readonly unknownLogs?: Sample<string>;
  readonly unloadableGroups: Sample<PartitionProblem>;
  readonly unloadableTransactions: Sample<PartitionProblem>;
  readonly transactions: TransactionFacts;
  /** The part of the bucket's facts on which the advice for a full disk depends. Null if the node has no `bucket.url`. */
  readonly bucket?: { readonly state: string } | null;
  /** The listeners without TLS or SASL. The others cannot be probed without credentials. */
  readonly listeners: readonly ListenerFacts[];
  readonly certificates: readonly CertificateFacts[];
  /** Whether the node has received a Produce or Fetch request. Clients send these only to advertised addresses. */
  readonly hasServedRecords: boolean;
  readonly metadata: MetadataFacts;
}

export interface CertificateFacts {
  readonly listener: string;
  /** Milliseconds since 1970. */
  readonly expiresAtMs: number;
  /** The reason why the current files are not in use. Null if they are. */
  readonly refusal: string | null;
}

export const ELECTIONS_WINDOW_MS = 600_000;

/** A partition as the command line names it: `orders:3`. */
export type PartitionName = string;

export interface PartitionProblem {
  readonly partition: PartitionName;
  readonly cause: string;
}

export interface TransactionFacts {
  /** Open transactions without a record in the last `IDLE_TRANSACTION_MS`, in the partitions that this node leads. */
  readonly idle: readonly { readonly partition: PartitionName; readonly producerId: number }[];
  /**
   * Producers whose transaction is unfinished or has just ended, according to this node's coordinator. Null if the coordinator has not
   * loaded all of them, or if there are too many.
   */
  readonly knownProducers: readonly number[] | null;
  /** Transactional ids whose transaction has been open for `LONG_TRANSACTION_MS`. */
  readonly long: Sample<string>;
}

export const IDLE_TRANSACTION_MS = 60_000;
export const LONG_TRANSACTION_MS = 300_000;

export interface ListenerFacts {
  readonly name: string;
  /** The advertised `host:port`. */
  readonly address: string;
  readonly isForwarding: boolean;
  /** Whether the listener accepts other machines, but advertises a loopback address. That is usual for the published port of a container. */
  readonly mayBePublished: boolean;
}

/** A summary of the metadata that a node has. */
export interface MetadataFacts {
  /** Raft index of the last applied entry. */
  readonly index: number;
  readonly clusterId: string;
  /** The nodes that count for a majority. After a rescue, these are not all nodes. */
  readonly voters: readonly number[];
  readonly fenced: readonly number[];
  /** Partitions without a leader that continue when an eligible replica returns. */
  readonly leaderless: ImpairedPartitions;
  /** Partitions without a leader of which no replica is known to have all committed records. */
  readonly lost: ImpairedPartitions;
  readonly underMinInSync: ImpairedPartitions;
  /** Partitions with a replica that is not in sync, unless they are in one of the lists above. */
  readonly underReplicated: ImpairedPartitions;
  readonly internalTopics: readonly InternalTopicFacts[];
  /** Other topics with a partition that has one replica, although there are several brokers. */
  readonly singleReplica: Sample<string> & { readonly replicasWanted: number };
  readonly oldThrottles: Sample<Throttle>;
  /** Topics whose protection `allow.loss.of` has ended. */
  readonly unprotectedTopics: readonly string[];
  /** The bucket that the cluster has last written to, if any. */
  readonly bucketUrl?: string | undefined;
}

export interface Throttle {
  /** As the command line names it: `broker/1` or `topic/orders`. */
  readonly resource: string;
  readonly settings: readonly string[];
}

export interface ImpairedPartitions extends Sample<PartitionName> {
  /** The nodes that these partitions wait for. */
  readonly nodes: readonly number[];
  /** Examples of partitions without a leader in which an unclean election is possible, because a replica is active. */
  readonly electable: readonly PartitionName[];
}

export interface InternalTopicFacts {
  readonly name: string;
  /** Smallest number of replicas of a partition. */
  readonly replicaCount: number;
  /** Registered brokers that have no replica of that partition. */
  readonly otherBrokers: readonly number[];
}
