/** Entry point of `transfer`: backups, restores and mirrors (decisions 61, 66 and 72). Loaded on first use. */
export { lastCopiesOf } from "./backup/catalog.ts";
export { createBackup } from "./backup/create.ts";
export { BackupDirectory, type BackupTask, DamagedFile } from "./backup/directory.ts";
export { type BackupManifest, type BackupResult, type BackupSummary, KEEP_DEFAULT, summaryOf } from "./backup/manifest.ts";
export { restoreBackup, type RestoreOptions, verifyBackup } from "./backup/restore.ts";
export { exportPartition } from "./copy/export.ts";
export { importPartition, NOTHING_IMPORTED } from "./copy/import.ts";
export { type Log, TransferFailed } from "./copy/types.ts";
export type { TransferProgress } from "./copy/work.ts";
export { Mirror, type MirrorStatus } from "./mirror/mirror.ts";
