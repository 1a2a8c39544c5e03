/**
 * Waits until the disk has finished earlier writes. Virtual machines often have a limit for the disk: after many gigabytes, each sync can take
 * 100 ms for a while. This would only delay the broker that syncs its records, and the benchmark would measure the limit.
 */
import { closeSync, fdatasyncSync, openSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mustRun } from "../../tests/support/processes/process.ts";

/** Longest sync of a disk without other work. */
const QUIET_SYNC_MS = 20;
/** Syncs must be fast for this long. The slow ones can come a few seconds apart. */
const QUIET_MS = 3_000;
const WAIT_MS_MAX = 120_000;

export async function quietDisk(): Promise<void> {
  if (!await becomesQuiet(QUIET_MS, WAIT_MS_MAX)) {
    throw new Error(`After ${WAIT_MS_MAX / 1000} s, some syncs still take more than ${QUIET_SYNC_MS} ms`);
  }
}

/** Writes all cached data, and waits until syncs were fast for `quietMs`. Returns false if this wait exceeds `waitMsMax`. */
export async function becomesQuiet(quietMs: number, waitMsMax: number): Promise<boolean> {
  await mustRun(["sync"], { timeoutMs: WAIT_MS_MAX });
  const path = join(tmpdir(), `bench-sync-${process.pid}`);
  const file = openSync(path, "w");
  const block = Buffer.alloc(4096, 1);
  const began = performance.now();
  let quietSince = began;
  try {
    while (performance.now() - quietSince < quietMs) {
      const start = performance.now();
      writeSync(file, block, 0, block.length, 0);
      fdatasyncSync(file);
      const end = performance.now();
      if (end - start > QUIET_SYNC_MS) quietSince = end;
      if (end - began > waitMsMax) return false;
      await Bun.sleep(2);
    }
    return true;
  } finally {
    closeSync(file);
    rmSync(path, { force: true });
  }
}
