/** Writes the durable batches of one log from memory to its segment files. Syncs nothing. Only one call may run at a time. */
import { invariant, type WriteOptions } from "../../io/mod.ts";
import type { LogDependencies } from "./log_dependencies.ts";
import type { LogRepair } from "./log_repair.ts";
import type { LogState } from "./log_state.ts";
import type { SegmentStore } from "./segments/segment_store.ts";
import type { TailEntry } from "./tail.ts";

/** Limit for a single write to a segment. Larger writes take milliseconds and would delay group commits. */
export const WRITE_BYTES_MAX = 512 * 1024;
const WRITE_CHUNKS_MAX = 1024;

export class TailWriter {
  readonly #dependencies: LogDependencies;
  readonly #state: LogState;
  readonly #store: SegmentStore;
  readonly #repair: LogRepair;

  constructor(dependencies: LogDependencies, state: LogState, store: SegmentStore, repair: LogRepair) {
    this.#dependencies = dependencies;
    this.#state = state;
    this.#store = store;
    this.#repair = repair;
  }

  async writeAll(): Promise<void> {
    while (await this.writeSome(WRITE_BYTES_MAX));
  }

  /**
   * Writes up to `bytesMax` of the oldest durable batches to their segment. Exceeds the limit only if a single append is larger.
   * Returns false if there was nothing to write, or if the log is closed.
   */
  async writeSome(bytesMax: number): Promise<boolean> {
    if (!this.#state.phase.isClosed) await this.#repair.trimToCheckpoint();
    if (this.#state.phase.isClosed) return false;
    const next = this.#state.tail.next(this.#state.durableEnd, bytesMax, WRITE_CHUNKS_MAX);
    const first = next[0];
    if (first === undefined) return false;
    const { segment } = first;
    invariant(first.position === segment.written, "a segment is written without gaps");
    const isWritten = first.position < segment.bypassEnd;
    const run = isWritten ? next.filter(({ position }) => position < segment.bypassEnd) : next;
    const byteLength = lengthOf(run);
    if (isWritten) segment.written += byteLength;
    else await this.#store.write(segment, run.map(({ bytes }) => bytes), byteLength);
    // A node that stops discards the tail without waiting for this write.
    if (this.#state.phase.isClosed) return false;
    this.#state.tail.shift(run.length);
    for (const { bytes, isInNetworkBuffer } of run) this.#dependencies.written(bytes.length, isInNetworkBuffer);
    return true;
  }

  /** Returns true if the pending batches below `end` can bypass the WAL: they must all belong to one segment. */
  mayBypassWal(end: number): boolean {
    const run = this.#state.tail.pendingBelow(end);
    const segment = run[0]?.segment;
    return segment !== undefined && run.at(-1)!.segment === segment && this.#state.phase.isUsable;
  }

  /**
   * Writes the batches of a large commit directly to their segment, bypassing the WAL. Does not sync.
   * @param end end offset of the batches.
   * @returns false if the batches can no longer bypass the WAL (see `mayBypassWal`).
   */
  async writeBypassingWal(end: number, options: WriteOptions): Promise<boolean> {
    // Recovery will skip the log's earlier WAL entries, so their batches must be in the files, too. If the previous batches came from a
    // large commit to the same segment, they are there already, and can stay in memory for readers.
    const first = this.#state.tail.pendingBelow(end)[0];
    const followsLargeCommit = first !== undefined && first.position > 0 && first.position === first.segment.bypassEnd;
    if (!followsLargeCommit) await this.writeAll();
    if (!this.mayBypassWal(end)) return false;
    const { segment } = this.#state.tail.pendingBelow(end)[0]!;
    // The file already has some batches if an earlier attempt found no disk space.
    const run = this.#state.tail.pendingBelow(end).filter(({ position }) => position >= segment.bypassEnd);
    if (run.length === 0) return true;
    invariant(run[0]!.position === Math.max(segment.written, segment.bypassEnd), "a segment is written without gaps");
    await this.#store.writeBypassingWal(segment, run.map(({ bytes }) => bytes), run[0]!.position, lengthOf(run), options);
    return true;
  }
}

function lengthOf(entries: readonly TailEntry[]): number {
  let byteLength = 0;
  for (const { bytes } of entries) byteLength += bytes.length;
  return byteLength;
}
