/**
 * Decides whether a batch or a transaction marker may be appended, given the state of its producer. Changes nothing. Pure.
 * Sources: KIP-98, KIP-360, KIP-890.
 */
import { type BatchHeader, isTransactional } from "../../../protocol/records/mod.ts";
import type { MarkerCheck, SequenceCheck, TransactionMarker } from "../../types.ts";
import type { Producer } from "./producer_rows.ts";
import { addToSequence, isBetween } from "./sequences.ts";
import type { UndecidedTransactions } from "./undecided_transactions.ts";

const APPEND: SequenceCheck = { kind: "append" };
const APPEND_UNCHECKED: SequenceCheck = { kind: "append", lacksEarlierBatches: true };

/**
 * Checks the producer epoch and sequence number of a batch.
 * Skips the sequence check if the sequence is -1, as in the group coordinator's offset commits.
 * @param isNewEpoch true if the producer bumps its epoch for each transaction (KIP-890). Each transaction must then start at sequence 0.
 */
export function checkBatch(producer: Readonly<Producer> | undefined, batch: BatchHeader, isNewEpoch: boolean): SequenceCheck {
  const { producerEpoch: epoch, baseSequence } = batch;
  const lacksEarlierBatches = baseSequence > 0 && (producer === undefined || epoch === producer.epoch && producer.batches.length === 0);
  if (isNewEpoch && lacksEarlierBatches) return outOfOrder(batch, `the first batch of the transaction has sequence ${baseSequence}, not 0`);
  const append = lacksEarlierBatches ? APPEND_UNCHECKED : APPEND;
  if (producer === undefined) return append;
  if (epoch < producer.epoch) {
    return { kind: "invalidEpoch", detail: `producer ${batch.producerId} has epoch ${producer.epoch}, the batch has ${epoch}` };
  }
  if (producer.transactionStart >= 0 && !isTransactional(batch)) {
    return {
      kind: "invalidTransaction",
      detail: `producer ${batch.producerId} has an open transaction, and the batch does not belong to it`,
    };
  }
  if (baseSequence < 0) return APPEND;
  if (epoch > producer.epoch) {
    return baseSequence === 0 ? APPEND : outOfOrder(batch, `the first batch of epoch ${epoch} has sequence ${baseSequence}, not 0`);
  }
  const lastSequence = addToSequence(baseSequence, batch.lastOffsetDelta);
  for (const kept of producer.batches) {
    if (kept.baseSequence === baseSequence && kept.lastSequence === lastSequence) {
      return { kind: "duplicate", baseOffset: kept.baseOffset, lastOffset: kept.lastOffset, timestamp: kept.timestamp };
    }
  }
  const last = producer.batches.at(-1);
  // `last` is undefined if the log has only transaction markers of this producer. Its earlier batches are deleted, so their sequence
  // numbers are unknown.
  if (last === undefined || addToSequence(last.lastSequence, 1) === baseSequence) return append;
  // After a change of the leader, a client may send many new batches before it repeats the ones that the old leader has not answered.
  // These are then older than the last five batches. If they were rejected, the client would repeat them until its delivery timeout.
  const [oldest] = producer.batches;
  const { firstSequence = oldest!.baseSequence } = producer;
  if (isBetween(firstSequence, oldest!.baseSequence, baseSequence, batch.lastOffsetDelta)) {
    return { kind: "duplicate", baseOffset: -1, lastOffset: oldest!.baseOffset - 1, timestamp: oldest!.timestamp };
  }
  return outOfOrder(batch, `the batch has sequence ${baseSequence}, expected ${addToSequence(last.lastSequence, 1)}`);
}

/** Checks the epochs of a transaction marker, and returns whether it can be appended. */
export function checkMarker(
  producer: Readonly<Producer> | undefined,
  { producerId, producerEpoch, coordinatorEpoch, isNewEpoch }: TransactionMarker,
  transactions: Pick<UndecidedTransactions<Producer>, "firstOpen">,
): MarkerCheck {
  if (producer === undefined) return { kind: "append", transaction: null };
  const { epoch, transactionStart } = producer;
  if (coordinatorEpoch < producer.coordinatorEpoch) {
    return {
      kind: "fencedCoordinator",
      detail: `a coordinator with epoch ${producer.coordinatorEpoch} has replaced the one with ${coordinatorEpoch}`,
    };
  }
  // If each transaction has its own epoch, the marker raises the epoch of the producer. If the producer already has the marker's epoch,
  // and no open transaction, the log already has this marker (KIP-1228).
  if (isNewEpoch && producerEpoch === epoch && transactionStart < 0) return { kind: "duplicate" };
  if (producerEpoch < epoch || isNewEpoch && producerEpoch === epoch) {
    return { kind: "invalidEpoch", detail: `producer ${producerId} has epoch ${epoch}, the marker has ${producerEpoch}` };
  }
  if (transactionStart < 0) return { kind: "append", transaction: null };
  const firstOpenOffset = Math.min(transactions.firstOpen(producerId), Number.MAX_SAFE_INTEGER);
  return { kind: "append", transaction: { firstOffset: transactionStart, firstOpenOffset } };
}

function outOfOrder({ producerId }: BatchHeader, why: string): SequenceCheck {
  return { kind: "outOfOrder", detail: `producer ${producerId}: ${why}` };
}
