/** Types of the functions and objects that a log needs from the rest of the storage module. */
import type { StorageSettings } from "../settings.ts";
import type { GroupCommit } from "../wal/group_commit.ts";
import type { StoredLog } from "./partition_log.ts";
import type { StoreDependencies } from "./segments/segment_store.ts";
import type { SegmentSyncs } from "./segments/segment_syncs.ts";

export interface LogDependencies extends StoreDependencies {
  readonly settings: StorageSettings;
  /** Runs the segment syncs of all logs one after the other. */
  readonly syncs: SegmentSyncs;
  /** Checks whether an append is possible now. @throws {Overloaded} @throws {DiskFull} @throws {Closed} @throws {StorageFenced} */
  admit(byteLength: number, internal: boolean): void;
  /** Adds appended batches to the current group commit. */
  commit(log: StoredLog, baseOffset: number, end: number, bytes: Uint8Array): void;
  /**
   * Writes an entry to the WAL and resolves when it is durable.
   * @param becameDurable called synchronously at the end of the group commit, before any checkpoint can start.
   */
  record(write: (group: GroupCommit) => void, becameDurable?: () => void): Promise<void>;
  /**
   * Reports bytes that are durable in the WAL but not yet in their segment file.
   * @param isInNetworkBuffer true if the bytes still occupy the network buffer in which they were received.
   */
  unwritten(log: StoredLog, byteLength: number, isInNetworkBuffer: boolean): void;
  /** Reports that bytes counted by `unwritten` have now been written to their segment file, or discarded. */
  written(byteLength: number, isInNetworkBuffer: boolean): void;
  /** Includes the log in the next checkpoint. */
  changed(log: StoredLog): void;
  /** Reports that a log has a new hole, or records that may be damaged. */
  damaged(log: StoredLog): void;
  countDamage(what: "found" | "repaired"): void;
  /** Reports that a log has gone offline. */
  wentOffline(): void;
  /** Runs `remove` after the delay. If the storage closes earlier, the next start removes the files. */
  removeLater(delayMs: number, what: string, remove: () => Promise<void>): void;
}
