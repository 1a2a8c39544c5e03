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
