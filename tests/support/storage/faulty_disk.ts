/**
 * A disk that simulates a crash at its k-th write operation: before it, halfway through it (part of the data is durable), or after it. Later calls never
 * return, as in a dead process. To simulate the next start, create another `Io` with the same memory disk.
 */
import type { Deadline, Disk } from "../../../lib/io/mod.ts";
import type { MemoryDisk } from "../../../lib/io/memory/mod.ts";
import { guardedDisk } from "../guarded_disk.ts";

export type CrashPoint = "before" | "torn" | "after";
/** `power`: data that was not synced is lost. `process`: all written data is kept. */
export type CrashKind = "power" | "process";

export interface FaultyDisk extends Disk {
  readonly died: Promise<void>;
  /** Simulates the crash now, unless it has already happened. */
  kill(): Promise<void>;
}

export function faultyDisk(inner: MemoryDisk, at = Infinity, point: CrashPoint = "before", kind: CrashKind = "power"): FaultyDisk {
  const { promise: died, resolve } = Promise.withResolvers<void>();
  let calls = 0;
  let isDead = false;

  const kill = async (): Promise<void> => {
    if (isDead) return;
    isDead = true;
    if (kind === "process") await syncAll(inner, "");
    inner.crash();
    resolve();
  };
  const disk = guardedDisk(inner, {
    async change(work, half = async () => void await work()) {
      if (isDead) return never();
      if (++calls !== at) return work();
      try {
        if (point === "torn") await half();
        else if (point === "after") await work();
      } finally {
        // Crash even if the call fails, because some calls are expected to fail.
        await kill();
      }
      return never();
    },
    async read(work) {
      if (isDead) return never();
      const result = await work();
      return isDead ? never() : result;
    },
  });
  return { ...disk, died, kill };
}

function never<T>(): Promise<T> {
  return new Promise(() => {});
}

const SOON: Deadline = { op: "test", at: Infinity };

async function syncAll(disk: MemoryDisk, path: string): Promise<void> {
  await disk.syncDirectory(path, SOON);
  for (const { name, kind } of await disk.list(path, SOON)) {
    if (kind === "directory") await syncAll(disk, `${path}/${name}`);
    else {
      const file = await disk.open(`${path}/${name}`, { mode: "write" }, SOON);
      await file.sync(SOON);
      await file.close(SOON);
    }
  }
}
