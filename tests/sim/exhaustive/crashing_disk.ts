/**
 * A simulated disk that ends its process at the k-th call that changes data: before, during or after the call. The simulated disk then
 * decides randomly what happens to pending calls and unsynced data.
 */
import type { Disk } from "../../../lib/io/mod.ts";
import { guardedDisk } from "../../support/guarded_disk.ts";

export type CrashPoint = "before" | "torn" | "after";

/** @param die ends the process immediately. */
export function crashingDisk(inner: Disk, at: number, point: CrashPoint, die: () => void): Disk {
  let calls = 0;
  return guardedDisk(inner, {
    read: (work) => work(),
    change(work) {
      if (++calls !== at) return work();
      if (point === "before") die();
      const pending = work();
      if (point === "torn") die();
      // Ends the process even if the call fails: some calls are expected to.
      else if (point === "after") pending.then(die, die);
      return pending;
    },
  });
}
