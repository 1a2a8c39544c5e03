/** The rules for each change of a transactional id. They are checked before the new state is written, and never during log replay. */
import { broken, invariant } from "../../base/mod.ts";
import { EPOCH_MAX, isEnding, isEpochExhausted } from "./transitions.ts";
import type { StoredTransaction, TransactionStateName } from "./types.ts";

/** Without a transaction in progress, a producer may still abort, to get a new epoch. */
const AFTER_IDLE: readonly TransactionStateName[] = ["Empty", "Ongoing", "PrepareAbort"];
const NEXT_STATES: Readonly<Record<TransactionStateName, readonly TransactionStateName[]>> = {
  Empty: AFTER_IDLE,
  Ongoing: ["Ongoing", "PrepareCommit", "PrepareAbort"],
  PrepareCommit: ["CompleteCommit"],
  PrepareAbort: ["CompleteAbort"],
  CompleteCommit: AFTER_IDLE,
  CompleteAbort: AFTER_IDLE,
  // Only Apache Kafka uses these two states.
  Dead: AFTER_IDLE,
  PrepareEpochFence: AFTER_IDLE,
};

/** @throws {InvariantBroken} if a transactional id must not change from `before` to `next`. */
export function checkTransition(before: StoredTransaction, next: StoredTransaction): void {
  const allowed = NEXT_STATES[before.state];
  // A transaction without partitions needs no markers, so its decision and its end are one record.
  const isShortcut = before.partitions.size === 0 && allowed.some((state) => isDecisionFor(state, next.state));
  if (!isShortcut && !allowed.includes(next.state)) broken(`a transaction cannot change from ${before.state} to ${next.state}`);

  const needsNewId = isEpochExhausted(before.producerEpoch) || before.nextProducerId >= 0;
  invariant(needsNewId || next.producerId === before.producerId, "the producer id changes only when its epochs are exhausted");
  invariant(needsNewId || next.producerEpoch >= before.producerEpoch, "the epoch of a producer id never decreases");
  invariant(next.producerEpoch <= EPOCH_MAX, "a producer epoch fits into 16 bits");
  invariant(!isEnding(next) || next.partitions === before.partitions, "the markers go to all partitions of a transaction");
}

function isDecisionFor(decision: TransactionStateName, end: TransactionStateName): boolean {
  return decision === "PrepareCommit" && end === "CompleteCommit" || decision === "PrepareAbort" && end === "CompleteAbort";
}
