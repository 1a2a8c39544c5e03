/** Backups of a running cluster in a directory, and their restore (decision 61). Loaded on first use. */
export { createBackup } from "./create.ts";
export { BackupDirectory } from "./directory.ts";
export { type CopySource, exportPartition, importPartition } from "./partitions.ts";
export { restoreBackup, verifyBackup } from "./restore.ts";
export { BackupFailed, type BackupProgress, type BackupSummary, type BackupTask, KEEP_DEFAULT, summaryOf } from "./types.ts";
