/** Shared setup of the tests of retention and compaction. */
import type { Disk } from "../../../lib/io/mod.ts";
import { type LogSettings, openStorage } from "../../../lib/storage/mod.ts";
import { guardedDisk } from "../../support/guarded_disk.ts";
import { DIRECTORY, id, logSettings, memory, SETTINGS, testIo } from "../../support/storage/setup.ts";

export const HOUR = 3_600_000;
export const LATER = { op: "test", at: Infinity };
export const COMPACT = { cleanupPolicy: { delete: false, compact: true }, minCleanableDirtyRatio: 0, deleteRetentionMs: HOUR };

/** Returns a disk of plain objects, so that a test can copy them and replace single methods. */
const plainDisk = (): Disk => guardedDisk(memory(), { change: (work) => work(), read: (work) => work() });

/** Opens a storage, and in it a log with small segments. */
export async function opened(changes: Partial<LogSettings>, disk = plainDisk(), wallMs?: number) {
  const io = testIo(disk);
  if (wallMs !== undefined) io.clock.wallMs = wallMs;
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  await storage.inspected;
  const log = storage.createLog(id(1), logSettings({ segmentBytes: 500, indexIntervalBytes: 100, fileDeleteDelayMs: 0, ...changes }));
  return { io, storage, log, disk };
}
