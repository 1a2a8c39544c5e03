/**
 * Syncs the segment files of one log and writes its index files, for checkpoints, writeback and large commits.
 * Segments may be deleted during this work, and so may the whole log. Errors from their files are ignored.
 */
import { IoFailed } from "../../io/mod.ts";
import type { LogState } from "./log_state.ts";
import type { Segment } from "./segments/segment.ts";
import type { SegmentSyncs } from "./segments/segment_syncs.ts";

export class LogSyncs {
  readonly #state: LogState;
  /** Runs the syncs of all logs one after the other. */
  readonly #queue: SegmentSyncs;

  constructor(state: LogState, queue: SegmentSyncs) {
    this.#state = state;
    this.#queue = queue;
  }

  /** Syncs the segment files and their directory. The WAL is then no longer needed for the records written so far. */
  syncFiles(): Promise<void> {
    return this.#queue.run(() => this.syncSegments());
  }

  /** Syncs the segment files in which at least `bytesMin` bytes are not synced yet. */
  syncFrom(bytesMin: number): Promise<void> {
    return this.#queue.run(() =>
      this.#eachSegment(async (segment) => {
        if (segment.written - segment.synced >= bytesMin) await this.#state.store.sync(segment);
      })
    );
  }

  /** Writes new index entries to the index files, without a sync. Later calls of `serialize` include them. */
  writeIndexes(): Promise<void> {
    return this.#eachSegment(async (segment) => {
      await this.#state.store.index.write(segment, segment === this.#state.segments.at(-1));
      // If the segment was deleted during the write, the write has created its index files again. Remove them.
      if (!this.#state.segments.some(({ base }) => base === segment.base)) await this.#state.store.removeIndexes(segment);
    });
  }

  /** Syncs the segment files and their directory at once. The caller must already have its turn in `SegmentSyncs`. */
  async syncSegments(): Promise<void> {
    await this.#eachSegment((segment) => this.#state.store.sync(segment));
    await this.#state.store.syncNames().catch((error: unknown) => this.#failed(error, this.#state.segments));
  }

  /** Runs `work` for each segment in order. Ignores errors if the segment or the log was deleted meanwhile. */
  async #eachSegment(work: (segment: Segment) => Promise<void>): Promise<void> {
    for (const segment of [...this.#state.segments]) {
      if (this.#state.phase.isClosed) return;
      try {
        await work(segment);
      } catch (error) {
        if (this.#state.segments.includes(segment)) this.#failed(error, [segment]);
      }
    }
  }

  /**
   * Ignores `error` if the log is closed, because the files may have been deleted. Starts a repair if the files of `segments` have
   * disappeared and other replicas may have their records. Rethrows any other error.
   */
  #failed(error: unknown, segments: readonly Segment[]): void {
    const { phase, damage, io } = this.#state;
    if (phase.isClosed) return io.coveragePoint("storage.log.deleted_meanwhile");
    if (!damage.isRepairable || !(error instanceof IoFailed && error.code === "ENOENT")) throw error;
    for (const segment of segments) damage.suspectSegment(segment);
  }
}
