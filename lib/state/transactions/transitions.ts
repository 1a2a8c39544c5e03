/**
 * Pure functions that compute the next state, producer id and epoch of a transactional id.
 * Source: KIP-360 (epochs), KIP-890 (one epoch for each transaction).
 */
import type { KafkaErrorName } from "../../protocol/errors.ts";
import type { AddPartitionsCommand, EndCommand, InitCommand, StoredTransaction, TransactionPartitions } from "./types.ts";

/** Largest producer epoch. It is never given to a client, so that the coordinator can always fence a producer by bumping its epoch. */
export const EPOCH_MAX = 2 ** 15 - 1;
const NO_PARTITIONS: TransactionPartitions = new Map();

export interface Transition {
  readonly next: StoredTransaction;
  /** The producer's previous epoch, or -1. InitProducerId still accepts it, in case the reply with the new epoch was lost. */
  readonly lastProducerEpoch: number;
}

export const isEpochExhausted = (epoch: number): boolean => epoch >= EPOCH_MAX - 1;
export const isEnding = ({ state }: StoredTransaction): boolean => state === "PrepareCommit" || state === "PrepareAbort";

/** Returns whether a request has the epoch of the producer. No producer has `EPOCH_MAX`, and a transaction could not raise it. */
export function hasCurrentEpoch({ producerEpoch }: AddPartitionsCommand | EndCommand, current: StoredTransaction): boolean {
  return producerEpoch === current.producerEpoch && producerEpoch < EPOCH_MAX;
}

export function created({ newProducerId, timeoutMs }: InitCommand, nowMs: number): StoredTransaction {
  return {
    state: "Empty",
    producerId: newProducerId,
    producerEpoch: 0,
    previousProducerId: -1,
    nextProducerId: -1,
    timeoutMs,
    partitions: NO_PARTITIONS,
    startedMs: -1,
    updatedMs: nowMs,
    version: 0,
  };
}

/**
 * Returns whether the producer that sent this InitProducerId request has been fenced by a newer instance.
 * A request without a producer id comes from a new instance, which is never fenced.
 */
export function isFenced(
  { producerId, producerEpoch }: InitCommand,
  current: StoredTransaction,
  lastProducerEpoch: number,
): boolean {
  if (producerId < 0) return false;
  if (producerId === current.producerId) return producerEpoch !== current.producerEpoch && producerEpoch !== lastProducerEpoch;
  // The client may still have its previous producer id, because the response with the new one was lost.
  return producerId !== current.previousProducerId || !isEpochExhausted(producerEpoch) || current.producerEpoch !== 0;
}

/**
 * Returns the state after InitProducerId: bumps the epoch, or assigns a new producer id if the epochs are exhausted. The caller must first
 * check that the producer is not fenced and that no transaction is in progress.
 */
export function initialized(current: StoredTransaction, command: InitCommand, nowMs: number): Transition {
  const { producerId, producerEpoch, newProducerId, timeoutMs } = command;
  const next = { ...current, state: "Empty" as const, partitions: NO_PARTITIONS, startedMs: -1, updatedMs: nowMs, timeoutMs };
  // The client repeats a request whose response was lost.
  const isRetry = producerId >= 0 && (producerId !== current.producerId || producerEpoch !== current.producerEpoch);
  // A timeout in the last epoch has raised the epoch to `EPOCH_MAX`. The producer then needs a new id.
  if (isRetry && current.producerEpoch < EPOCH_MAX) return { next, lastProducerEpoch: producerEpoch };
  const lastProducerEpoch = producerId < 0 ? -1 : current.producerEpoch;
  if (!isEpochExhausted(current.producerEpoch)) return { next: { ...next, producerEpoch: current.producerEpoch + 1 }, lastProducerEpoch };
  // A new instance fences the previous producer id. Only a producer that renews its own id may still use that one.
  const previousProducerId = producerId < 0 ? -1 : current.producerId;
  return { next: { ...next, producerId: newProducerId, producerEpoch: 0, previousProducerId }, lastProducerEpoch };
}

export function withPartitions(
  current: StoredTransaction,
  { partitions, version }: AddPartitionsCommand,
  nowMs: number,
): StoredTransaction {
  const isNew = current.state !== "Ongoing";
  const all = new Map(isNew ? [] : current.partitions);
  for (const [topic, added] of partitions) all.set(topic, [...new Set([...all.get(topic) ?? [], ...added])]);
  return { ...current, state: "Ongoing", partitions: all, startedMs: isNew ? nowMs : current.startedMs, updatedMs: nowMs, version };
}

/** Returns the partitions that are not in the transaction. */
export function missingFrom({ state, partitions }: StoredTransaction, wanted: TransactionPartitions): TransactionPartitions {
  const missing = new Map<string, readonly number[]>();
  for (const [topic, numbers] of wanted) {
    const known = new Set(state === "Ongoing" ? partitions.get(topic) : []);
    const rest = numbers.filter((number) => !known.has(number));
    if (rest.length > 0) missing.set(topic, rest);
  }
  return missing;
}

/**
 * Aborts the transaction of a producer that is fenced or has timed out. Bumps the epoch, so that the producer's late batches are rejected.
 */
export function abandoned(current: StoredTransaction, nowMs: number): StoredTransaction {
  const producerEpoch = Math.min(EPOCH_MAX, current.producerEpoch + 1);
  return { ...current, state: "PrepareAbort", producerEpoch, updatedMs: nowMs, version: 2 };
}

/**
 * Returns the next state after an EndTxn request, or the error for the client. Returns "repeated" for a retry of a completed commit or
 * abort, and "empty" for the commit of a transaction without records.
 */
export function ended(current: StoredTransaction, command: EndCommand, nowMs: number): Transition | KafkaErrorName | "repeated" | "empty" {
  const { producerId, producerEpoch, isCommit, version, newProducerId } = command;
  const { state } = current;
  const hasNewEpochs = version >= 2;
  const isComplete = state === "CompleteCommit" || state === "CompleteAbort";
  const isSameResult = state === (isCommit ? "CompleteCommit" : "CompleteAbort");
  // If each transaction has its own epoch, a repeated request has the previous epoch, and possibly the previous producer id.
  // If an older client has ended the last transaction, the epoch did not change then: the previous epoch belongs to a fenced producer.
  const hasPreviousEpoch = producerId === current.producerId && producerEpoch === current.producerEpoch - 1;
  const hasPreviousId = producerId === current.previousProducerId && isEpochExhausted(producerEpoch) && current.producerEpoch === 0;
  const hasEndedWithNewEpoch = current.version >= 2 && isComplete;
  if (hasNewEpochs && hasEndedWithNewEpoch && (hasPreviousEpoch || hasPreviousId)) {
    if (!isSameResult) return "INVALID_TXN_STATE";
    return current.producerEpoch === EPOCH_MAX ? "PRODUCER_FENCED" : "repeated";
  }
  if (producerId !== current.producerId) return "INVALID_PRODUCER_ID_MAPPING";
  if (!hasCurrentEpoch(command, current)) return "PRODUCER_FENCED";
  if (!hasNewEpochs) {
    if (isComplete && isSameResult) return "repeated";
    if (state !== "Ongoing") return "INVALID_TXN_STATE";
    const next: StoredTransaction = { ...current, state: isCommit ? "PrepareCommit" : "PrepareAbort", updatedMs: nowMs, version };
    return { next, lastProducerEpoch: -1 };
  }
  // Without a transaction in progress, a producer may only send an abort, to get a new epoch.
  if (state !== "Ongoing" && isCommit) return "empty";
  const next: StoredTransaction = {
    ...current,
    state: isCommit ? "PrepareCommit" : "PrepareAbort",
    producerEpoch: producerEpoch + 1,
    nextProducerId: isEpochExhausted(producerEpoch) ? newProducerId : -1,
    startedMs: state === "Ongoing" ? current.startedMs : nowMs,
    updatedMs: nowMs,
    version,
  };
  return { next, lastProducerEpoch: producerEpoch };
}

/** Ends a transaction after all partitions have the marker. */
export function completed(current: StoredTransaction, nowMs: number): StoredTransaction {
  const isRotated = current.nextProducerId >= 0;
  return {
    ...current,
    state: current.state === "PrepareCommit" ? "CompleteCommit" : "CompleteAbort",
    producerId: isRotated ? current.nextProducerId : current.producerId,
    producerEpoch: isRotated ? 0 : current.producerEpoch,
    previousProducerId: current.producerId,
    nextProducerId: -1,
    partitions: NO_PARTITIONS,
    updatedMs: nowMs,
  };
}
