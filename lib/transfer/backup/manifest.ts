/** The content of a backup's manifest. */
import type { AccessCopy } from "../copy/access.ts";
import type { GroupCopy } from "../copy/groups.ts";
import type { TopicSettings } from "../copy/topics.ts";
import { sumOf } from "../../base/mod.ts";
import type { Settings } from "../copy/types.ts";

/** Number of backups that a directory keeps by default. */
export const KEEP_DEFAULT = 2;

/** A file with a part of a partition's copy. It never changes, so later backups can share it. */
export interface RecordFile {
  readonly name: string;
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly recordCount: number;
  readonly bytes: number;
  readonly crc: number;
}

export interface PartitionBackup {
  /** The log start. The first file may begin earlier. */
  readonly startOffset: number;
  readonly endOffset: number;
  /** Each file begins at the end offset of the previous one. */
  readonly files: readonly RecordFile[];
}

export interface TopicBackup {
  readonly name: string;
  readonly topicId: string;
  /** Counts how often a backup has found that the topic had lost or replaced records. Each history is a topic of its own for pruning. */
  readonly history: number;
  /** Null if the cluster had a single node, so that the factor was not a choice. */
  readonly replicationFactor: number | null;
  readonly settings: TopicSettings;
  readonly partitions: readonly PartitionBackup[];
}

/** The parts of a backup that belong to no topic or group. */
export interface ClusterBackup extends AccessCopy {
  readonly settings: Settings;
}

export const NO_CLUSTER_PARTS: ClusterBackup = { settings: {}, credentials: [], acls: [], quotas: [] };

/** `topics`: the user has chosen them. `remainder`: a pruned backup, which has only what later backups lack. */
export type Scope = "cluster" | "topics" | "remainder";

export interface BackupManifest {
  /** Counts the backups of a directory, from 1. */
  readonly number: number;
  readonly clusterId: string | null;
  readonly createdAtMs: number;
  readonly scope: Scope;
  readonly topics: readonly TopicBackup[];
  readonly groups: readonly GroupCopy[];
  readonly cluster: ClusterBackup;
  /** Sentences that say what the backup lacks. */
  readonly notes: readonly string[];
}

export interface BackupSummary {
  readonly number: number;
  readonly createdAtMs: number;
  readonly scope: Scope;
  readonly topicCount: number;
  readonly recordCount: number;
  readonly bytes: number;
  readonly groupCount: number;
  readonly userCount: number;
  /** Sentences that say what was left out or adapted. */
  readonly notes: readonly string[];
}

/** The result of a backup, a verification or a restore that has run to its end. */
export interface BackupResult extends BackupSummary {
  /** False if a part was left out. The notes name it. */
  readonly isComplete: boolean;
}

export const filesOf = (topics: readonly TopicBackup[]): readonly RecordFile[] =>
  topics.flatMap(({ partitions }) => partitions.flatMap(({ files }) => files));

export function summaryOf({ number, createdAtMs, scope, topics, groups, cluster, notes }: BackupManifest): BackupSummary {
  const files = filesOf(topics);
  return {
    number,
    createdAtMs,
    scope,
    topicCount: topics.length,
    recordCount: sumOf(files, ({ recordCount }) => recordCount),
    bytes: sumOf(files, ({ bytes }) => bytes),
    groupCount: groups.length,
    userCount: new Set(cluster.credentials.map(({ user }) => user)).size,
    notes,
  };
}
