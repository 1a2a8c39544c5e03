/** Errors of the replication module, and the conversion of failed appends to Kafka errors. */
import { Closed, Overloaded } from "../io/mod.ts";
import type { KafkaErrorName } from "../protocol/mod.ts";
import { CorruptLog, DiskFull, LogTruncating, StorageFailed } from "../storage/mod.ts";
import type { MarkerCheck, SequenceCheck } from "../storage/types.ts";

/** Thrown by DeleteRecords if the topic does not have the cleanup policy "delete". */
export class RecordsNotDeletable extends Error {
  override readonly name = "RecordsNotDeletable";
  constructor(topic: string, partition: number) {
    super(`Cannot delete records of "${topic}-${partition}": its "cleanup.policy" does not include "delete"`);
  }
}

/** Converts a temporary append failure to a Kafka error. Nothing was appended, so the client can retry. Rethrows any other error. */
export function appendRefusal(error: unknown): { readonly error: KafkaErrorName; readonly message: string } {
  if (error instanceof Closed) return { error: "NOT_LEADER_OR_FOLLOWER", message: "its log is closed" };
  // Clients retry NOT_ENOUGH_REPLICAS on the same leader, without a metadata request.
  if (error instanceof Overloaded || error instanceof LogTruncating) return { error: "NOT_ENOUGH_REPLICAS", message: error.message };
  if (error instanceof DiskFull || error instanceof StorageFailed || error instanceof CorruptLog) {
    return { error: "KAFKA_STORAGE_ERROR", message: error.message };
  }
  throw error;
}

/** Kafka errors for batches whose sequence number the log rejects. */
export const SEQUENCE_ERRORS: Record<Exclude<SequenceCheck["kind"], "append" | "duplicate">, KafkaErrorName> = {
  outOfOrder: "OUT_OF_ORDER_SEQUENCE_NUMBER",
  invalidEpoch: "INVALID_PRODUCER_EPOCH",
  duplicateSequence: "DUPLICATE_SEQUENCE_NUMBER",
  unknownProducer: "UNKNOWN_PRODUCER_ID",
  invalidTransaction: "INVALID_TXN_STATE",
};

/** The Kafka error for each reason why the log can reject a transaction marker. */
export const MARKER_ERRORS: Record<Exclude<MarkerCheck["kind"], "append" | "duplicate">, KafkaErrorName> = {
  invalidEpoch: "INVALID_PRODUCER_EPOCH",
  fencedCoordinator: "TRANSACTION_COORDINATOR_FENCED",
};
