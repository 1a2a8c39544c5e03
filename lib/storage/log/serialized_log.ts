/** The form in which checkpoints and large commits save the state of a log. */
import type { Uuid } from "../../protocol/ids.ts";
import type { LogChange } from "../wal/entry.ts";
import type { CommittedProducers, ProducerRow } from "./producers/producer_rows.ts";
import type { EndedRow } from "./producers/producers.ts";
import type { SerializedSegment } from "./segments/segment.ts";

/** First offset and exclusive end. */
export type OffsetRange = readonly [number, number];

/** The new segment after a compaction, or after a repair. */
export type SwappedSegment = SerializedSegment | { readonly restored: SerializedSegment };

/** State of a log in the checkpoint. The fields have the same meaning as in `LogState`. */
export interface SerializedLog {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly start: number;
  readonly end: number;
  /** This and other fields can be absent in an entry that was copied from an old checkpoint (decision 100). */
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
  /** Producer states to which a truncation can roll back. */
  readonly committedProducers?: CommittedProducers;
  readonly endedTransactions?: readonly EndedRow[];
  readonly segments: readonly SerializedSegment[];
  /**
   * The log change, such as a truncation, that was in progress when the checkpoint was written. Recovery completes it.
   * Stored here because the WAL file that recorded the change may be reused after the checkpoint.
   */
  readonly pending?: LogChange;
}
