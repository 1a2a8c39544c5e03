/** The content of a backup's manifest, and the types that all backup tasks share. */
import type { Io } from "../../io/mod.ts";
import type { ImportUsers, Infer } from "../../protocol/mod.ts";
import type { Acl, Quota, TopicPartition } from "../../client/mod.ts";

/** Number of backups that a directory keeps by default. The older one still has a topic that was deleted by mistake. */
export const KEEP_DEFAULT = 2;

export type Settings = Readonly<Record<string, string>>;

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
  /** Leader epoch of the last batch, or -1. With it, the next backup notices that the partition has lost records since. */
  readonly leaderEpoch: number;
  /** Each file begins at the end offset of the previous one. */
  readonly files: readonly RecordFile[];
}

export interface TopicBackup {
  readonly name: string;
  readonly topicId: string;
  /** Null if the cluster had a single node, so that the factor was not a choice. */
  readonly replicationFactor: number | null;
  readonly settings: Settings;
  readonly partitions: readonly PartitionBackup[];
}

export interface GroupBackup {
  readonly groupId: string;
  readonly settings: Settings;
  readonly offsets: readonly (TopicPartition & { readonly offset: number; readonly metadata: string })[];
}

/** The parts of a backup that belong to no topic or group. */
export interface ClusterBackup {
  readonly settings: Settings;
  readonly credentials: Infer<typeof ImportUsers.request>["credentials"];
  readonly acls: readonly Acl[];
  readonly quotas: readonly Quota[];
}

export interface Manifest {
  /** Counts the backups of a directory, from 1. */
  readonly number: number;
  readonly clusterId: string | null;
  readonly createdAtMs: number;
  readonly topics: readonly TopicBackup[];
  readonly groups: readonly GroupBackup[];
  readonly cluster: ClusterBackup;
  /** Sentences that say what the backup lacks. */
  readonly notes: readonly string[];
}

export interface BackupProgress {
  readonly phase: "preparing" | "verifying" | "copying" | "finishing";
  /** The work of this phase, in offsets during a backup and otherwise in bytes. `total` is 0 if it is unknown. */
  readonly done: number;
  readonly total: number;
  /** Records and bytes that this phase has read so far. */
  readonly recordCount: number;
  readonly bytes: number;
}

export interface BackupTask {
  readonly io: Io;
  readonly directory: string;
  /** Stops the task, which then throws the signal's reason. */
  readonly signal: AbortSignal;
  onProgress(progress: BackupProgress): void;
}

export interface BackupSummary {
  readonly number: number;
  readonly createdAtMs: number;
  readonly topicCount: number;
  readonly recordCount: number;
  readonly bytes: number;
  readonly groupCount: number;
  readonly userCount: number;
  /** Sentences that say what was left out or adapted. */
  readonly notes: readonly string[];
}

/** A problem of the backup or of its target. The message says what to do. */
export class BackupFailed extends Error {}

export const filesOf = (topics: readonly TopicBackup[]): readonly RecordFile[] =>
  topics.flatMap(({ partitions }) => partitions.flatMap(({ files }) => files));

export const sumOf = <Item>(items: readonly Item[], value: (item: Item) => number): number =>
  items.reduce((sum, item) => sum + value(item), 0);

export function summaryOf({ number, createdAtMs, topics, groups, cluster, notes }: Manifest): BackupSummary {
  const files = filesOf(topics);
  return {
    number,
    createdAtMs,
    topicCount: topics.length,
    recordCount: sumOf(files, ({ recordCount }) => recordCount),
    bytes: sumOf(files, ({ bytes }) => bytes),
    groupCount: groups.length,
    userCount: new Set(cluster.credentials.map(({ user }) => user)).size,
    notes,
  };
}
