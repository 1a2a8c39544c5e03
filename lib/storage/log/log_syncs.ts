/**
 * Syncs the segment files of one log and writes its index files, for checkpoints, writeback and large commits.
 * Segments may be deleted during this work, and so may the whole log. Errors from their files are ignored.
 */
import { type Io, IoFailed } from "../../io/mod.ts";
import type { LogDamage } from "./log_damage.ts";
import type { LogState } from "./log_state.ts";
import type { Segment } from "./segments/segment.ts";
import type { SegmentStore } from "./segments/segment_store.ts";

/**
 * Runs segment syncs one at a time, so that a group commit competes with at most one of them for the disk.
 * Once a sync has failed, all later ones fail too: a later fsync could report success although data was lost (HAZARDS W1).
 */
export class SegmentSyncs {
  #last: Promise<void> = Promise.resolve();

  /** Runs `sync` when all earlier syncs have ended. Rejects if `sync` or one of them fails. */
  run(sync: () => Promise<void>): Promise<void> {
    return this.#last = this.#last.then(sync);
  }
}

export class LogSyncs {
  readonly #io: Io;
  readonly #state: LogState;
  readonly #store: SegmentStore;
  readonly #damage: LogDamage;
  /** Runs the syncs of all logs one after the other. */
  readonly #queue: SegmentSyncs;

  constructor(io: Io, queue: SegmentSyncs, state: LogState, store: SegmentStore, damage: LogDamage) {
    this.#io = io;
    this.#store = store;
    this.#damage = damage;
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
        if (segment.written - segment.synced >= bytesMin) await this.#store.sync(segment);
      })
    );
  }

  /** Writes new index entries to the index files, without a sync. Later calls of `serialize` include them. */
  writeIndexes(): Promise<void> {
    return this.#eachSegment(async (segment) => {
      await this.#store.index.write(segment, segment === this.#state.segments.at(-1));
      // If the segment was deleted during the write, the write has created its index files again. Remove them.
      if (!this.#state.segments.some(({ base }) => base === segment.base)) await this.#store.removeIndexes(segment);
    });
  }

  /** Syncs the segment files and their directory at once. The caller must already run within `SegmentSyncs.run`. */
  async syncSegments(): Promise<void> {
    await this.#eachSegment((segment) => this.#store.sync(segment));
    await this.#store.syncNames().catch((error: unknown) => this.#failed(error, this.#state.segments));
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
    if (this.#state.phase.isClosed) return this.#io.coveragePoint("storage.log.deleted_meanwhile");
    if (!this.#damage.isRepairable || !(error instanceof IoFailed && error.code === "ENOENT")) throw error;
    for (const segment of segments) this.#damage.suspectSegment(segment);
  }
}
