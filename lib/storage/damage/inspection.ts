/**
 * Checks the directories of all logs in the background after a start, so that the start itself does not wait for thousands of files. Reports
 * missing or short segments, and removes files that no log needs.
 */
import type { StoredLog } from "../log/partition_log.ts";
import type { PendingDeletions } from "../cleanup/pending_deletions.ts";
import type { StorageLog } from "../settings.ts";

export async function inspectLogs(
  logs: Iterable<StoredLog>,
  deletions: PendingDeletions,
  writeLog: StorageLog,
  isClosing: () => boolean,
): Promise<void> {
  for (const log of [...logs]) {
    if (isClosing()) return;
    try {
      await log.inspect();
    } catch (error) {
      log.takeOffline(error instanceof Error ? error.message : String(error));
    }
  }
  await deletions.sweep().catch((cause: unknown) => {
    writeLog("warn", "Cannot remove files that were deleted before the start: the next start tries again", { cause: String(cause) });
  });
}
