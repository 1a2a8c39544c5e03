/**
 * Appends batches to a log: new ones from producers, copies from the partition's leader, and those that recovery reads from the WAL. Keeps
 * them in memory until they are in their segment files.
 */
import { invariant, type Lease, unpooled } from "../../io/mod.ts";
import { baseOffsetOf, batchSize, lastOffsetOf, patchBaseOffset, patchLeaderEpoch, wholeBatchAt } from "../../protocol/records/mod.ts";
import type { LogDependencies } from "./log_dependencies.ts";
import type { LogState } from "./log_state.ts";
import type { StoredLog } from "./partition_log.ts";

export class LogAppends {
  /**
   * True if the latest append was replicated from a leader, which means that the local replica is a follower.
   * Followers serve no consumers, so their large writes bypass the page cache.
   */
  isFollowing = false;
  readonly #dependencies: LogDependencies;
  readonly #log: StoredLog;
  readonly #state: LogState;

  constructor(dependencies: LogDependencies, log: StoredLog, state: LogState) {
    this.#dependencies = dependencies;
    this.#log = log;
    this.#state = state;
  }

  /** Appends new batches. Writes their offsets and the leader epoch into `bytes`. */
  append(
    bytes: Uint8Array,
    lease: Lease,
    leaderEpoch: number,
    nowWallMs: number,
    internal: boolean,
  ): { readonly baseOffset: number; readonly lastOffset: number } {
    this.#state.phase.checkAppend();
    this.#dependencies.admit(bytes.length, internal);
    this.isFollowing = false;
    const baseOffset = this.#state.end;
    let end = baseOffset;
    let read = 0;
    // This code runs for every produce request, and a loop is faster than `forEachBatch`.
    for (let size; (size = wholeBatchAt(bytes, read)) > 0; read += size) {
      patchBaseOffset(bytes, read, end);
      patchLeaderEpoch(bytes, read, leaderEpoch);
      end = lastOffsetOf(bytes, read) + 1;
    }
    invariant(read === bytes.length && read > 0, "only whole batches are appended");
    const stored = this.#addToTail(bytes, lease, baseOffset, end, nowWallMs);
    this.#dependencies.commit(this.#log, baseOffset, end, stored);
    return { baseOffset, lastOffset: end - 1 };
  }

  /**
   * Appends batches that the partition's leader has sent, without changing them. There may be gaps between their offsets, because the
   * leader may have compacted its log.
   */
  appendCopy(bytes: Uint8Array, lease: Lease, nowWallMs: number): void {
    this.#state.phase.checkAppend();
    this.#dependencies.admit(bytes.length, true);
    this.isFollowing = true;
    const logEnd = this.#state.end;
    const end = this.#endOf(bytes);
    const stored = this.#addToTail(bytes, lease, this.#firstOf(bytes), end, nowWallMs);
    // Store the log end in the WAL, not the offset of the first batch. Recovery then knows that a gap before this batch is intended, and
    // that no records are missing.
    this.#dependencies.commit(this.#log, logEnd, end, stored);
  }

  /**
   * Replays the batches of a WAL entry during recovery. Skips batches that are already in the segments.
   * @param baseOffset the log end offset at the time of the original append.
   * @param staysValid true if `bytes` stays valid after this call and need not be copied.
   */
  replay(bytes: Uint8Array, baseOffset: number, staysValid: boolean): void {
    let start = 0;
    /** Offset at which the replay continues: after the skipped batches, or `baseOffset` if none is skipped. */
    let first = baseOffset;
    for (let last; start < bytes.length && (last = lastOffsetOf(bytes, start)) < this.#state.end; start += batchSize(bytes, start)) {
      first = last + 1;
    }
    if (start === bytes.length) return;
    const rest = start === 0 ? bytes : bytes.subarray(start);
    if (!this.#state.continueAt(first, baseOffset)) return;
    const end = this.#endOf(rest);
    this.#addToTail(rest, null, this.#firstOf(rest), end, this.#dependencies.io.clock.wall(), staysValid);
    this.becomeDurable(end);
    this.#dependencies.changed(this.#log);
  }

  /** Marks the records below `end` as durable. */
  becomeDurable(end: number): void {
    this.#state.durableEnd = end;
    this.#state.tail.advance(
      end,
      ({ bytes, isInNetworkBuffer }) => this.#dependencies.unwritten(this.#log, bytes.length, isInNetworkBuffer),
    );
  }

  /**
   * Returns the offset at which these batches are appended: normally the log end, even if the first batch has a higher base offset.
   * If the log is empty and the first batch begins below the log start, returns that batch's base offset instead.
   */
  #firstOf(bytes: Uint8Array): number {
    const { start, end } = this.#state;
    return start === end ? Math.min(end, baseOffsetOf(bytes)) : end;
  }

  /**
   * Returns the offset after the last batch. Also records any offset gaps in `sparseTo`, so that reads do not report them as corruption.
   */
  #endOf(bytes: Uint8Array): number {
    let end = this.#firstOf(bytes);
    let hasGaps = false;
    let at = 0;
    for (let size; (size = wholeBatchAt(bytes, at)) > 0; at += size) {
      const base = baseOffsetOf(bytes, at);
      invariant(base >= end, "the offsets of a log increase");
      if (base > end) hasGaps = true;
      end = lastOffsetOf(bytes, at) + 1;
    }
    invariant(at === bytes.length && at > 0, "only whole batches are appended");
    invariant(end > this.#state.end, "an append advances the log end");
    if (hasGaps) this.#state.sparseTo = Math.max(this.#state.sparseTo, end);
    return end;
  }

  /**
   * Buffers batches in memory until they are written to their segment, and updates the log's state. Returns the buffered bytes.
   * Small appends are copied. Large ones stay in the caller's buffer.
   * @param staysValid true if `bytes` stays valid after this call and need not be copied.
   */
  #addToTail(bytes: Uint8Array, lease: Lease | null, baseOffset: number, end: number, nowMs: number, staysValid = false): Uint8Array {
    const active = this.#state.segments.at(-1);
    const maxBefore = active?.maxTimestamp ?? -1;
    const maxOffsetBefore = active?.maxTimestampOffset ?? -1;
    const { segment, position } = this.#state.add(bytes, baseOffset, end, nowMs);
    const place = { baseOffset, lastOffset: end - 1, segment, position, maxBefore, maxOffsetBefore };
    if (lease !== null && bytes.length > this.#dependencies.settings.copyBytesMax) {
      lease.retain();
      this.#state.tail.push({ ...place, bytes, lease, isInNetworkBuffer: true });
      return bytes;
    }
    if (staysValid) {
      this.#state.tail.push({ ...place, bytes, lease: unpooled, isInNetworkBuffer: false });
      return bytes;
    }
    const copy = this.#dependencies.pool.take(bytes.length);
    copy.bytes.set(bytes);
    this.#state.tail.push({ ...place, bytes: copy.bytes, lease: copy, isInNetworkBuffer: false });
    return copy.bytes;
  }
}
