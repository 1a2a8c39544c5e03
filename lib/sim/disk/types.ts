/** The interface of a simulated disk. The disk outlives the processes that use it. */
import type { Deadlines, Disk } from "../../io/mod.ts";
import type { DiskFault } from "../plan.ts";
import type { EndKind, Owner } from "../world.ts";

export interface SimDisk {
  /** Returns the disk as one process sees it. After the end of the process, its calls in progress may still take effect. */
  mount(owner: Owner, deadlines: Deadlines): Disk;
  /** Called when the process dies or the machine loses power. Interrupts the process's pending calls and releases its locks. */
  end(kind: EndKind): void;
  /** Starts a fault. */
  apply(fault: DiskFault): void;
  /** Ends all disk faults, but does not repair data that is already damaged. */
  heal(): void;
  /**
   * Returns whether the record that contains the unique text `recordId` would survive a power loss now. Used to check that acknowledged
   * data is really on disk.
   */
  isDurable(recordId: string): boolean;
}

/**
 * Returns a record id: a short text that the simulated clients put into each record, so that the simulator can find the record on disk
 * and in responses. @param id unique in the run.
 */
export const formatRecordId = (id: number): string => `~${id.toString(36).padStart(7, "0")}~`;
