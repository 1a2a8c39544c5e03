/**
 * Lets large group commits bypass the WAL, so that their batches are written to disk once instead of twice.
 *
 * A large commit writes its batches directly to the segment files and syncs them. It then writes only each log's new metadata to the WAL.
 * Recovery uses this metadata instead of the older metadata in the checkpoint.
 *
 * If the node crashes before the commit completes, recovery removes the commit's batches from the segments.
 */
import { type Io, IoFailed } from "../../io/mod.ts";
import { syncFreshDirectories } from "./fresh_directories.ts";
import type { SegmentSyncs } from "../log/log_syncs.ts";
import { StorageFailed } from "../errors.ts";
import type { GroupCommit } from "../wal/group_commit.ts";

export class LargeCommits {
  readonly #io: Io;
  readonly #syncs: SegmentSyncs;
  readonly #bytesMin: number;
  readonly #topicsDirectory: string;

  /** @param bytesMin a commit counts as large if it has at least this many bytes per log, on average. */
  constructor(io: Io, syncs: SegmentSyncs, bytesMin: number, topicsDirectory: string) {
    this.#io = io;
    this.#syncs = syncs;
    this.#bytesMin = bytesMin;
    this.#topicsDirectory = topicsDirectory;
  }

  /**
   * Writes the batches of a large group commit directly to their segments. Falls back to the WAL if they cannot be written there.
   * @returns null if the commit is not eligible to bypass the WAL, for example because it is too small.
   * @throws {StorageFailed} if a sync fails.
   */
  writeBypassingWal(group: GroupCommit): Promise<void> | null {
    const parts = group.largeParts(this.#bytesMin);
    return parts.length > 0 && parts.every(({ log, end }) => log.mayBypassWal(end)) ? this.#write(group, parts) : null;
  }

  async #write(group: GroupCommit, parts: ReturnType<GroupCommit["largeParts"]>): Promise<void> {
    try {
      const areWritten = await Promise.all(parts.map(({ log, end }) => log.writeBypassingWal(end)));
      if (areWritten.includes(false)) return;
    } catch (error) {
      // The WAL may have space for these batches, because its files are preallocated.
      if (error instanceof IoFailed && error.code === "ENOSPC") return;
      throw error;
    }
    try {
      await this.#syncs.run(async () => {
        await Promise.all(parts.map(({ log }) => log.syncSegments()));
        await syncFreshDirectories(this.#io, this.#topicsDirectory, parts.map(({ log }) => log));
      });
    } catch (error) {
      throw error instanceof IoFailed ? new StorageFailed(error.message) : error;
    }
    // A deleted log skips its sync, but returns after a crash if its deletion is not durable yet.
    if (parts.some(({ log }) => log.isClosed)) return;
    this.#io.coveragePoint("storage.commit.writtenAhead");
    group.replaceBatches(parts.map(({ log, end }) => log.stateAt(end)));
  }
}
