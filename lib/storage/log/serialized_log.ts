/** The form in which checkpoints and large commits save the state of a log, and the conversion in both directions. Opens no file. */
import type { Uuid } from "../../protocol/ids.ts";
import { int64ToJson } from "../../protocol/mod.ts";
import type { OffsetRange } from "./log_damage.ts";
import type { LogChange, LogState } from "./log_state.ts";
import type { CommittedProducers, ProducerRow } from "./producers/producer_rows.ts";
import type { EndedRow } from "./producers/producers.ts";
import { Segment, type SerializedSegment } from "./segments/segment.ts";
import type { TailEntry } from "./tail.ts";

/** State of a log in the checkpoint. The fields have the same meaning as in `LogState`. */
export interface SerializedLog {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly start: number;
  readonly end: number;
  /** Absent in checkpoints written by older Barnabas versions. */
  readonly highWatermark?: number;
  readonly cleanedTo?: number;
  readonly purgeOffset?: number;
  readonly uncleanEpoch?: number;
  readonly sparseTo?: number;
  readonly rebuiltTo?: number;
  readonly unverified?: "start" | "records";
  /** Offsets among which some are damaged. Absent if no damage is known. */
  readonly damage?: OffsetRange;
  readonly epochs: readonly (readonly [number, number])[];
  readonly producers: readonly ProducerRow[];
  /** Producer states to which a truncation can roll back. Absent in checkpoints written by older Barnabas versions. */
  readonly committedProducers?: CommittedProducers;
  readonly endedTransactions?: readonly EndedRow[];
  readonly segments: readonly SerializedSegment[];
  /**
   * The log change, such as a truncation, that was in progress when the checkpoint was written. Recovery completes it.
   * Stored here because the WAL file that recorded the change may be reused after the checkpoint.
   */
  readonly pending?: LogChange;
}

/**
 * Returns the state of the log as if it ended at `end`.
 * @param producers the producer states at `end`.
 * @param pending the change that is in the WAL but not complete, if there is one.
 */
export function serializeLog(log: LogState, end: number, producers: readonly ProducerRow[], pending: LogChange | null): SerializedLog {
  const firstLater = new Map<Segment, TailEntry>();
  for (const entry of log.tail.pending()) {
    if (entry.lastOffset >= end && !firstLater.has(entry.segment)) firstLater.set(entry.segment, entry);
  }
  const segments = log.segments.map((segment): SerializedSegment => {
    const saved = segment.serialize(end);
    const later = firstLater.get(segment);
    if (later === undefined) return saved;
    const [base, , , , firstTimestamp, ...index] = saved;
    if (later.position === 0) return [base, 0, -1, -1, -1, ...index];
    return [base, later.position, int64ToJson(later.maxBefore), later.maxOffsetBefore, firstTimestamp, ...index];
  }).filter(([base, size], index) => size > 0 || index === 0 || base <= end);
  const damage = log.damage.range;
  return {
    topicId: log.topicId,
    partition: log.partition,
    start: log.start,
    end,
    highWatermark: log.highWatermark,
    cleanedTo: log.cleanedTo,
    purgeOffset: log.purgeOffset,
    uncleanEpoch: log.uncleanEpoch,
    sparseTo: log.sparseTo,
    rebuiltTo: log.rebuiltTo,
    ...log.unverified === null ? {} : { unverified: log.unverified },
    epochs: log.epochs.serialize(log.start, end),
    producers,
    committedProducers: log.producers.serializeCommitted(),
    endedTransactions: log.producers.serializeEnded(end),
    segments,
    ...damage === null ? {} : { damage },
    ...pending === null ? {} : { pending },
  };
}

/** Replaces the state of the log with the saved one. The caller must complete `saved.pending`. */
export function restoreLog(log: LogState, saved: SerializedLog): void {
  const { start, end, highWatermark, cleanedTo, purgeOffset, uncleanEpoch, sparseTo, rebuiltTo, epochs, producers, segments } = saved;
  log.committedEnd = highWatermark ?? 0;
  log.cleanedTo = cleanedTo ?? 0;
  log.purgeOffset = purgeOffset ?? 0;
  log.uncleanEpoch = uncleanEpoch ?? 0;
  log.sparseTo = sparseTo ?? 0;
  log.rebuiltTo = rebuiltTo ?? 0;
  log.unverified = saved.unverified ?? null;
  log.start = start;
  log.end = log.durableEnd = end;
  log.epochs.restore(epochs);
  log.producers.restore(producers, end, saved.committedProducers, saved.endedTransactions);
  const nowMs = log.io.clock.wall();
  log.segments = segments.map((saved) => Segment.restore(saved, nowMs));
  for (const segment of log.segments) segment.made = segment.size > 0;
  if (saved.damage !== undefined) log.damage.suspect(saved.damage);
}
