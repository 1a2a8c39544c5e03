/** Errors of the storage module. `broker/error_mapping.ts` maps them to Kafka error codes. */
import { IoFailed } from "../io/mod.ts";

export class OffsetOutOfRange extends Error {
  override readonly name = "OffsetOutOfRange";
  constructor(readonly offset: number, readonly logStartOffset: number, readonly logEndOffset: number) {
    super(`Cannot read at offset ${offset}: the log has ${logStartOffset} to ${logEndOffset}`);
  }
}

/** Advice for errors about damaged or missing files. */
export const RESTORE_ADVICE = "Restore a single broker from a backup. In a cluster, start the node with an empty data directory instead, " +
  'if all its partitions have an in-sync replica on another node. See "A file is damaged" in docs/operate/operations.md';

/** Acknowledged data on disk is damaged or missing. Recovery reports this instead of truncating the log (HAZARDS W4). */
export class CorruptLog extends Error {
  override readonly name = "CorruptLog";
  /** The message without the advice that follows it if a recovery has failed. */
  get damage(): string {
    return this.message.split(". Nothing was changed")[0]!;
  }
}

/** The files of Raft are damaged or incomplete. The WAL and the logs may be intact. */
export class CorruptRaft extends CorruptLog {}

/** Records are damaged on this node, and another replica may still restore them. The caller can try again soon. */
export class RecordsUnavailable extends Error {
  override readonly name = "RecordsUnavailable";
}

/** Returns whether the error of a file operation means that the file has lost data. */
export const isFileDamage = (error: unknown): error is CorruptLog | IoFailed =>
  error instanceof CorruptLog || error instanceof IoFailed && (error.code === "ENOENT" || error.code === "EIO");

/** The log is being truncated, because the partition has a new leader. Nothing was appended. The caller can try again soon. */
export class LogTruncating extends Error {
  override readonly name = "LogTruncating";
}

/** The disk is nearly full. Producers are rejected until there is enough free space (HAZARDS W3). */
export class DiskFull extends Error {
  override readonly name = "DiskFull";
}

/** A sync failed or timed out. The outcome of pending writes is unknown, and the node accepts no more writes (HAZARDS W1, W2). */
export class StorageFailed extends Error {
  override readonly name = "StorageFailed";
}

/** The data directory cannot be used. The message says why and what to do. */
export class DataDirectoryRefused extends Error {
  override readonly name = "DataDirectoryRefused";
}

/** Advice for a data directory that an executable before commit 2d417b88 has written (decision 100). */
export const UPGRADE_ADVICE = 'Start all nodes with the executable of commit 2d417b88 first, run "barnabas cluster upgrade", and stop them';
