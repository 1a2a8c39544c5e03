/** Settings of a node's storage, with their defaults. `node/settings.ts` derives them from the broker's configuration. */
import type { Uuid } from "../protocol/ids.ts";
import type { LogSettings, RaftStore } from "./types.ts";

/** Writes a structured log line. */
export type StorageLog = (level: "info" | "warn" | "error", event: string, properties: Readonly<Record<string, unknown>>) => void;

/**
 * The kind of repair that a data directory needs before its node recovers from the other nodes (decision 35). After any repair, the node
 * may not vote until it has caught up.
 * - `outdated`: the directory is an old copy. It keeps all files, but gets a new id, so that its replicas count as out of sync.
 * - `wal`: the WAL is damaged. The directory gets a new id, and the logs keep their intact records.
 * - `raft`: Raft's files are damaged. The node copies the metadata again, and its replicas are not affected.
 * - `forked`: the cluster has continued without this node's metadata. The directory gets a new id, and the node copies the metadata again.
 */
export type DirectoryRepair = "outdated" | "wal" | "raft" | "forked";

export interface StorageSettings {
  readonly nodeId: number;
  /** Null if the cluster id is not known yet. The data directory is then accepted with any cluster id. */
  readonly clusterId: Uuid | null;
  /** Ids of all nodes of the cluster, which must match those stored in the data directory. Null skips this check. */
  readonly voters: readonly number[] | null;
  /** The repair to begin before the recovery. Null for a normal start. */
  readonly repair: DirectoryRepair | null;
  /** Can refuse the directory by throwing. Recovery calls it with Raft's log, before it changes a file. */
  readonly checkRaft: (stored: RaftStore["recovered"]) => void;

  /** Size of a preallocated WAL file. A larger group commit makes its file larger. */
  readonly walFileBytes: number;
  /**
   * Whether to fill WAL files with zeros in advance and reuse them: overwriting is several times faster than growing a file. Off for
   * in-memory disks.
   */
  readonly walPreallocate: boolean;
  /** Maximum number of old WAL files kept for reuse. */
  readonly walSparesMax: number;
  /** Maximum size of the record batches in one group commit. */
  readonly commitBytesMax: number;
  /**
   * A group commit counts as large if it averages at least this many bytes per log.
   * Large commits bypass the WAL and write their batches directly to the segments (`large_commits.ts`).
   */
  readonly largeCommitBytes: number;
  /**
   * Maximum size of the batches that wait for a group commit. At this limit, appends fail with `Overloaded`.
   * Less space is available while segment writes or checkpoints are too far behind.
   */
  readonly queueBytesMax: number;
  /** Additional queue space for records that the broker itself writes, such as committed offsets. */
  readonly queueBytesReserved: number;
  /** Group commits up to this size use a single O_DSYNC write instead of write and fdatasync. 0 disables this. */
  readonly durableWriteBytesMax: number;
  readonly syncStalledMs: number;
  readonly syncFatalMs: number;
  /** Whether other nodes exist. Only then may a node wait for its disk beyond the deadlines (`deadline_extension.ts`). */
  readonly isInCluster: boolean;

  /** Appends up to this size are copied. Larger ones stay in their network buffer until their segment is written. */
  readonly copyBytesMax: number;
  /** When the durable records in memory exceed this size, they are written to their segments. */
  readonly tailBytesMax: number;
  /**
   * Maximum size of the durable records that may stay in network buffers before they are written to their segments.
   * Lower than the general memory threshold `tailBytesMax`, because network buffers are scarce.
   */
  readonly tailHeldBytesMax: number;
  /** When durable records in memory exceed this size, group commits pause until segments are written. */
  readonly tailBytesLimit: number;

  /** A checkpoint is written after this many WAL bytes, or `checkpointMs` after the first change, whichever comes first. */
  readonly checkpointWalBytes: number;
  readonly checkpointMs: number;
  /** Maximum size of the WAL that a restart would replay. Above it, appends wait for the next checkpoint. Limits the time of recovery. */
  readonly recoveryWalBytesMax: number;
  /**
   * Estimated overhead of replaying one append, expressed in WAL bytes. Each append counts this much extra toward `recoveryWalBytesMax`.
   */
  readonly replayAppendBytes: number;
  /**
   * Maximum size of the replayed records that recovery keeps only in memory. If there are more, it writes them to their segments before the
   * node accepts requests.
   */
  readonly recoveryMemoryBytes: number;
  /**
   * If more logs than this have changed, shutdown skips the final checkpoint. Replaying the WAL at the next start is faster than syncing
   * that many logs.
   */
  readonly closingLogsMax: number;

  readonly openFilesMax: number;
  readonly indexCacheBytes: number;
  /** Maximum total size of the unused buffers that are kept for reuse. */
  readonly idleBufferBytes: number;

  /** Free disk space below which producers are rejected. Null selects a default that depends on the size of the disk. */
  readonly minFreeBytes: number | null;
  /** Interval between checks of the free disk space. 0 disables the timer, for in-memory disks: other programs cannot fill them. */
  readonly spaceCheckMs: number;

  readonly producerIdExpirationMs: number;
  /** Maximum number of producers remembered per partition. The one that has been inactive longest is forgotten first. */
  readonly producersPerLogMax: number;

  /** Interval of retention and compaction. 0 disables the timer: tests call `maintain` instead. */
  readonly retentionCheckMs: number;
  /** Pause between further checks for logs to compact, which can change at any time. Null disables these checks. */
  readonly compactionPause: { ms(): number; subscribe(changed: () => void): { cancel(): void } } | null;
  /**
   * Maximum memory for a compaction's map from keys to offsets. Once the map is full, the rest of the log waits for the next compaction.
   */
  readonly compactionBufferBytes: number;
  /** Maximum decompressed size of a batch for compaction and timestamp search. */
  readonly decompressedBytesMax: number;
  /** A lower limit for the searches, which every reader can start. */
  readonly searchedBytesMax: number;

  /** Rate at which the scrubber reads the segments. 0 disables the scrubber. */
  readonly scrubBytesPerSecond: number;
  /** Pause between two passes of the scrubber. */
  readonly scrubIntervalMs: number;

  readonly log: StorageLog;
}

export const isInCluster = (settings: Pick<StorageSettings, "voters" | "isInCluster">): boolean =>
  settings.isInCluster || (settings.voters?.length ?? 1) > 1;

const MIB = 1024 * 1024;

export const DEFAULT_STORAGE_SETTINGS: Omit<StorageSettings, "nodeId"> = {
  clusterId: null,
  voters: null,
  repair: null,
  checkRaft: () => {},
  walFileBytes: 64 * MIB,
  walPreallocate: true,
  walSparesMax: 4,
  commitBytesMax: 8 * MIB,
  largeCommitBytes: 256 * 1024,
  queueBytesMax: 32 * MIB,
  queueBytesReserved: 8 * MIB,
  durableWriteBytesMax: 128 * 1024,
  syncStalledMs: 1000,
  syncFatalMs: 10_000,
  isInCluster: false,
  copyBytesMax: 32 * 1024,
  tailBytesMax: 12 * MIB,
  tailHeldBytesMax: 4 * MIB,
  tailBytesLimit: 24 * MIB,
  checkpointWalBytes: 32 * MIB,
  checkpointMs: 60_000,
  recoveryWalBytesMax: 256 * MIB,
  replayAppendBytes: 1024,
  recoveryMemoryBytes: 160 * MIB,
  closingLogsMax: 1000,
  openFilesMax: 2000,
  indexCacheBytes: 32 * MIB,
  idleBufferBytes: 20 * MIB,
  minFreeBytes: null,
  spaceCheckMs: 10_000,
  producerIdExpirationMs: 86_400_000,
  producersPerLogMax: 10_000,
  retentionCheckMs: 300_000,
  compactionPause: null,
  compactionBufferBytes: 32 * MIB,
  decompressedBytesMax: 128 * MIB,
  searchedBytesMax: Infinity,
  scrubBytesPerSecond: 8 * MIB,
  scrubIntervalMs: 86_400_000,
  log() {},
};

/** Settings for an in-memory disk. They save memory by not preallocating WAL files and by removing old ones sooner. */
export const MEMORY_STORAGE_SETTINGS: Partial<StorageSettings> = {
  walFileBytes: 4 * MIB,
  walPreallocate: false,
  walSparesMax: 0,
  durableWriteBytesMax: 0,
  checkpointWalBytes: 16 * MIB,
  recoveryMemoryBytes: 0,
  tailBytesMax: 2 * MIB,
  minFreeBytes: 32 * MIB,
  spaceCheckMs: 0,
};

/** Settings of a recovered log until `configure` is called: Kafka's defaults, but with unlimited retention. */
export const DEFAULT_LOG_SETTINGS: LogSettings = {
  segmentBytes: 1024 * MIB,
  segmentMs: 604_800_000,
  retentionBytes: -1,
  retentionMs: -1,
  indexIntervalBytes: 4096,
  cleanupPolicy: { delete: true, compact: false },
  minCompactionLagMs: 0,
  maxCompactionLagMs: Number.MAX_SAFE_INTEGER,
  minCleanableDirtyRatio: 0.5,
  deleteRetentionMs: 86_400_000,
  fileDeleteDelayMs: 60_000,
};
