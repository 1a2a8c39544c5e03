/**
 * Lets large group commits bypass the WAL. Normally each batch is written twice, to the WAL and later to its segment, which limits
 * throughput. A large commit writes its batches directly to the segments and syncs them. It then writes only each log's new metadata to the
 * WAL. During recovery, this metadata overrides the checkpoint.
 *
 * If the node crashes before the commit completes, recovery removes the commit's batches from the segments.
 */
import { type Io, IoFailed } from "../io/mod.ts";
import { syncFreshDirectories } from "./fresh_directories.ts";
import type { SegmentSyncs } from "./log/segment_syncs.ts";
import { StorageFenced } from "./errors.ts";
import type { GroupCommit } from "./wal/group_commit.ts";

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
   * Writes the batches of a large commit directly to their segments. If that is not possible, the batches go to the WAL as usual.
   * Returns null if the commit does not qualify. The promise rejects with `StorageFenced` if a sync fails.
   */
  writeAhead(group: GroupCommit): Promise<void> | null {
    const parts = group.largeParts(this.#bytesMin);
    return parts.length > 0 && parts.every(({ log, end }) => log.mayWriteAhead(end)) ? this.#write(group, parts) : null;
  }

  async #write(group: GroupCommit, parts: ReturnType<GroupCommit["largeParts"]>): Promise<void> {
    try {
      const areWritten = await Promise.all(parts.map(({ log, end }) => log.writeAhead(end)));
      if (areWritten.includes(false)) return;
    } catch (error) {
      // The WAL may have space for these batches, because its files are preallocated.
      if (error instanceof IoFailed && error.code === "ENOSPC") return;
      throw error;
    }
    try {
      await this.#syncs.run(async () => {
        await Promise.all(parts.map(({ log }) => log.syncAhead()));
        await syncFreshDirectories(this.#io, this.#topicsDirectory, parts.map(({ log }) => log));
      });
    } catch (error) {
      throw error instanceof IoFailed ? new StorageFenced(error.message) : error;
    }
    this.#io.coveragePoint("storage.commit.writtenAhead");
    group.replaceBatches(parts.map(({ log, end }) => log.stateAt(end)));
  }
}
