/**
 * Fills the holes of one segment with records from other replicas (decision 37). Never removes or overwrites the only copy of a record.
 *
 * Replicas that are not compacted have the same bytes, so `patch` writes them into the hole. In all other cases, `rewrite` creates a new
 * file, which replaces the segment in the same way as after a compaction.
 */
import { type Io, IoFailed } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/ids.ts";
import { baseOffsetOf, forEachBatch, lastOffsetOf } from "../../protocol/records/mod.ts";
import { emptyBatch } from "../cleanup/compacted_batch.ts";
import type { StoredLog } from "../log/partition_log.ts";
import type { Hole, Segment } from "../log/segments/segment.ts";
import { SwapWriter } from "../cleanup/swap_writer.ts";
import type { OtherReplicas, ReplicaCopy } from "../types.ts";
import { acceptCopy, type Accepted, combineProgress, type CompactionProgress, progressFrom } from "./copy_check.ts";

export interface RestoreDependencies {
  readonly io: Io;
  readonly replicas: OtherReplicas;
  /** Waits until the directories of all logs have been checked after the start. */
  inspected(): Promise<void>;
  /** Writes a checkpoint that includes the log. Resolves to false on failure. */
  checkpoint(log: StoredLog): Promise<boolean>;
}

/** A repair is not possible now. `state` is "lost" if all other replicas have answered, and none has the records at `offset`. */
export class NotRestored extends Error {
  override readonly name = "NotRestored";
  constructor(message: string, readonly state: "waiting" | "lost" = "waiting", readonly offset = -1) {
    super(message);
  }
}

/** A copy is available, but it must not be combined with the local records below `purgeOffset`. */
class CompactedDifferently extends NotRestored {
  constructor(readonly purgeOffset: number) {
    super("the other replicas have removed other tombstones than this one");
  }
}

/** Index entries store positions as int32. */
const SEGMENT_BYTES_MAX = 2 ** 31 - 1;
const LOG_CHANGED = "the log has changed during the repair";

export class Restore {
  readonly #dependencies: RestoreDependencies;
  readonly #log: StoredLog;
  readonly #segment: Segment;
  readonly #truncations: number;
  /** The replica that supplied the previous records. The next read tries it first. */
  #source: NodeId | null = null;

  constructor(dependencies: RestoreDependencies, log: StoredLog, segment: Segment) {
    this.#dependencies = dependencies;
    this.#log = log;
    this.#segment = segment;
    this.#truncations = log.truncations;
  }

  /**
   * Writes the original bytes into the hole, and syncs them. A crash cannot make it worse, because only the hole is written.
   * Returns false if the segment has to be rewritten instead.
   * @throws {NotRestored} if some records are not available. Those before them are restored.
   */
  async patch(hole: Hole): Promise<boolean> {
    const log = this.#log, segment = this.#segment;
    if (log.isCompacted || segment.isIndexLost || hole.offset < log.logStartOffset) return false;
    let { position, offset } = hole;
    try {
      while (offset < hole.nextOffset) {
        const { batches, nextOffset, copy } = await this.#nextCopy(offset, hole.nextOffset);
        const endPosition = batches.reduce((sum, { length }) => sum + length, position);
        if (copy.isCompacted || endPosition > hole.endPosition || baseOffsetOf(batches[0]!) !== offset) return false;
        await log.runExclusive(() => {
          this.#checkUnchanged();
          return log.store.overwrite(segment, batches, position);
        });
        [position, offset] = [endPosition, nextOffset];
      }
    } catch (error) {
      // A bad sector may refuse a write. The new file of a rewrite uses other sectors.
      if (error instanceof IoFailed && error.code === "EIO") return false;
      throw error;
    } finally {
      await log.syncs.syncFiles();
    }
    await log.damage.check(hole.offset, hole.nextOffset);
    return !segment.holes.some((left) => left.position < hole.endPosition && hole.position < left.endPosition || left === hole);
  }

  /** Replaces the segment by a file with its intact batches and the copies of the others. @throws {NotRestored} */
  async rewrite(): Promise<void> {
    const log = this.#log;
    await this.#dependencies.inspected(); // The check removes all swap files.
    await log.rewriting(async () => {
      try {
        await this.#rewrite(0);
      } catch (error) {
        if (!(error instanceof CompactedDifferently)) throw error;
        this.#dependencies.io.coveragePoint("storage.repair.prefix");
        await this.#rewrite(Math.max(error.purgeOffset, log.purgeOffset));
      }
    });
  }

  /** @param ownFrom the local records below this offset are replaced, too. If it is not 0, all earlier segments become part of the file. */
  async #rewrite(ownFrom: number): Promise<void> {
    const log = this.#log;
    this.#checkUnchanged();
    if (ownFrom > log.highWatermark) throw new NotRestored("this replica has not caught up with the compaction of the others");
    const group = log.segments.filter(({ base }) =>
      ownFrom === 0 ? base === this.#segment.base : base < ownFrom || base <= this.#segment.base
    );
    // Do not start a new segment in each attempt while no copy is available.
    for (const { offset, nextOffset } of this.#segment.holes) {
      const from = Math.max(offset, log.logStartOffset);
      if (from < nextOffset) await this.#nextCopy(from, nextOffset);
    }
    await this.#close(group.at(-1)!);
    await log.runExclusive(() => {
      this.#checkUnchanged();
      return log.store.makeDirectory(); // It may have been lost together with the segment.
    });
    const writer = new SwapWriter(log, group);
    const purgeOffset = await this.#prepare(writer, group, ownFrom).catch(async (error: unknown) => {
      await log.store.dropSwap(writer.segment);
      throw error;
    });
    // If the swap fails, the WAL may have its entry. The next start then needs the file.
    if (!await log.swap(group, writer.segment, null, this.#truncations)) {
      await log.store.dropSwap(writer.segment);
      throw new NotRestored(LOG_CHANGED);
    }
    log.purgeOffset = purgeOffset;
    this.#dependencies.io.coveragePoint("storage.repair.rewritten");
    log.damage.replaced(group);
  }

  /** Writes the new file and the checkpoint that must precede its swap. Returns the purge offset that the log has with this file. */
  async #prepare(writer: SwapWriter, group: readonly Segment[], ownFrom: number): Promise<number> {
    const log = this.#log;
    const { cleanedTo, purgeOffset, hasGaps } = await this.#write(writer, group, ownFrom);
    this.#checkUnchanged();
    // The next compaction must look at the copied records again. Recovery learns this only from the checkpoint.
    log.expectCopies(cleanedTo, hasGaps ? log.boundsOf(group.at(-1)!).end : 0);
    await this.#checkpoint();
    return purgeOffset;
  }

  /** Ends the appends to a segment. Writes a checkpoint, so that recovery replays no older change on the new file. */
  async #close(last: Segment): Promise<void> {
    const log = this.#log;
    this.#checkUnchanged();
    if (last === log.segments.at(-1)) log.roll();
    await new Promise((resolve) => log.whenDurable(log.boundsOf(last).end - 1, resolve));
    await this.#checkpoint();
    this.#checkUnchanged();
    if (last === log.segments.at(-1) || last.written < last.size) throw new NotRestored(LOG_CHANGED);
  }

  /** Writes and syncs the new file. Returns the compaction progress that the log has with it, and whether offsets are missing. */
  async #write(writer: SwapWriter, group: readonly Segment[], ownFrom: number): Promise<CompactionProgress & { hasGaps: boolean }> {
    const log = this.#log;
    let progress = progressFrom(log, ownFrom);
    let next = writer.segment.base;
    let hasGaps = false;
    const add = (batch: Uint8Array): void => {
      const baseOffset = baseOffsetOf(batch);
      // Other replicas do not send deleted records. A placeholder for them keeps the offsets of the segment without gaps.
      if (baseOffset > next && baseOffset <= log.logStartOffset && !log.isCompacted) {
        writer.add(emptyBatch(next, baseOffset, log.epochAt(next)));
      } else hasGaps ||= baseOffset > next;
      if (writer.segment.size + batch.length > SEGMENT_BYTES_MAX) throw new NotRestored("the repaired segment would be too large");
      writer.add(batch);
      next = lastOffsetOf(batch) + 1;
    };
    const copy = async (from: number, end: number): Promise<void> => {
      for (let offset = Math.max(from, next, log.logStartOffset); offset < end;) {
        const fetched = await this.#nextCopy(offset, end, progress);
        progress = combineProgress(progress, progressFrom(fetched.copy, offset))!;
        for (const batch of fetched.batches) if (baseOffsetOf(batch) >= next) add(batch);
        offset = fetched.nextOffset;
        await writer.write();
      }
    };
    await copy(0, ownFrom);
    for (const segment of group.filter((segment) => log.boundsOf(segment).end > ownFrom)) {
      for await (const { bytes, offset, nextOffset } of log.damage.walk(segment).from(ownFrom)) {
        this.#checkUnchanged();
        if (bytes === null) await copy(Math.max(offset, ownFrom), nextOffset);
        else {forEachBatch(bytes, (at, size) =>
            void (lastOffsetOf(bytes, at) >= Math.max(next, ownFrom) && add(bytes.slice(at, at + size))));}
        await writer.write();
      }
    }
    const { end } = log.boundsOf(group.at(-1)!);
    if (next < end && end <= log.logStartOffset) add(emptyBatch(next, end, log.epochAt(next)));
    // A segment must not be empty. The leader epoch is known exactly only at offsets at which the log had a record.
    const known = Math.max(this.#segment.maxTimestampOffset, this.#segment.base);
    if (writer.segment.size === 0) add(emptyBatch(known, known + 1, log.epochAt(known)));
    await writer.finish();
    return { ...progress, hasGaps: hasGaps || next < end };
  }

  /**
   * Returns the next records from `from` on, from the first replica that has them.
   * @param progress if given, accepts only records that may be combined with records of this progress.
   * @throws {NotRestored}
   */
  async #nextCopy(from: number, end: number, progress?: CompactionProgress): Promise<Accepted & { readonly copy: ReplicaCopy }> {
    const log = this.#log, { replicas } = this.#dependencies;
    const nodes = replicas.of(log);
    if (nodes === null) throw new NotRestored("the partition is not open on this node");
    let failure = new NotRestored(`no other replica has offset ${from}`, "lost", from);
    for (const node of nodes.toSorted((a, b) => Number(b === this.#source) - Number(a === this.#source))) {
      const copy = await replicas.read(node, log, from, end);
      this.#checkUnchanged();
      if (typeof copy === "string") {
        if (failure.state === "lost") failure = new NotRestored(`node ${node} may have offset ${from}, but ${copy}`);
        continue;
      }
      const accepted = copy === null ? null : acceptCopy(log, copy, from, end);
      if (copy === null || accepted === null) continue;
      if (progress !== undefined && combineProgress(progress, progressFrom(copy, from)) === null) {
        failure = new CompactedDifferently(copy.purgeOffset);
        continue;
      }
      this.#source = node;
      return { ...accepted, copy };
    }
    throw failure;
  }

  async #checkpoint(): Promise<void> {
    if (!await this.#dependencies.checkpoint(this.#log)) throw new NotRestored("the node cannot write a checkpoint");
  }

  #checkUnchanged(): void {
    const log = this.#log;
    const isChanged = log.isClosed || log.offlineReason !== null || log.truncations !== this.#truncations;
    if (isChanged || !log.segments.includes(this.#segment)) throw new NotRestored(LOG_CHANGED);
  }
}
