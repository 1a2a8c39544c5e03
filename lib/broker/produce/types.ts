/** The interface with which a feature refuses produced records by their content. `node/start.ts` provides it. */
import type { Deadline } from "../../io/mod.ts";
import type { BatchRefusal } from "../../protocol/mod.ts";
import type { TopicImage } from "../../state/mod.ts";

export interface ProducedBatch {
  readonly topic: TopicImage;
  /** The bytes of the request. They are not validated yet. */
  readonly bytes: Uint8Array;
}

/** Errors by the bytes of the batch. */
export type BatchRefusals = ReadonlyMap<Uint8Array | null, BatchRefusal>;

export interface RecordCheck {
  /** Runs for each topic of each request, so it must be cheap. */
  appliesTo(topic: TopicImage): boolean;
  /** Returns true if all batches are known to pass. Otherwise `refusals` decides. */
  passesAtOnce(batches: readonly ProducedBatch[]): boolean;
  refusals(batches: readonly ProducedBatch[], deadline: Deadline): Promise<BatchRefusals>;
}
