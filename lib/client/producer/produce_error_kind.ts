/**
 * Classifies the error codes of Produce responses: whether to retry, with which producer id, and whether the batch may be in the log.
 * Source: KIP-360.
 */
import type { KafkaErrorName } from "../../protocol/mod.ts";
import { kafkaError } from "../../protocol/mod.ts";

export type ProduceErrorKind =
  /** An earlier attempt has written the batch. The response does not contain its offset. */
  | "duplicate"
  /** The sequence number is not the next one: an earlier batch is missing, or the broker has lost its producer state. */
  | "out-of-order"
  /** The broker has no state for this producer any more. */
  | "unknown-producer"
  /** The broker rejected the producer id or epoch. */
  | "invalid-identity"
  | "too-large"
  /** Retry, possibly with another leader. */
  | "retriable"
  | "fatal";

const ERROR_KINDS: Partial<Record<KafkaErrorName, ProduceErrorKind>> = {
  DUPLICATE_SEQUENCE_NUMBER: "duplicate",
  OUT_OF_ORDER_SEQUENCE_NUMBER: "out-of-order",
  UNKNOWN_PRODUCER_ID: "unknown-producer",
  INVALID_PRODUCER_EPOCH: "invalid-identity",
  INVALID_PRODUCER_ID_MAPPING: "invalid-identity",
  MESSAGE_TOO_LARGE: "too-large",
  RECORD_LIST_TOO_LARGE: "too-large",
};

/** Returns the kind of an error. Only idempotent producers have errors about sequence numbers and producer ids. */
export function produceErrorKind(error: KafkaErrorName, isIdempotent: boolean): ProduceErrorKind {
  const kind = ERROR_KINDS[error];
  if (kind === "too-large" || (kind !== undefined && isIdempotent)) return kind;
  return kafkaError(error).retriable ? "retriable" : "fatal";
}

/**
 * Errors after which the batch may still be in the log. For example, a leader can append the batch, lose its leadership, and then answer
 * with NOT_LEADER_OR_FOLLOWER.
 */
const MAY_BE_WRITTEN: ReadonlySet<KafkaErrorName> = new Set([
  "NOT_LEADER_OR_FOLLOWER",
  "REQUEST_TIMED_OUT",
  "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
  "KAFKA_STORAGE_ERROR",
  "UNKNOWN_SERVER_ERROR",
]);
/** Errors that prove that the batch is not in the log. This holds even after a retry, because earlier attempts must have failed too. */
const NEVER_WRITTEN: ReadonlySet<KafkaErrorName> = new Set([
  "OUT_OF_ORDER_SEQUENCE_NUMBER",
  "UNKNOWN_PRODUCER_ID",
  "INVALID_PRODUCER_EPOCH",
  "INVALID_PRODUCER_ID_MAPPING",
  // INVALID_TIMESTAMP and INVALID_RECORD are not listed: they depend on the broker's clock and the topic's settings, which can change
  // between attempts. MESSAGE_TOO_LARGE also depends on a setting, but is listed so that the batch can be split and sent again. This can
  // write records twice if the size limit is lowered between two attempts.
  "MESSAGE_TOO_LARGE",
  "RECORD_LIST_TOO_LARGE",
  "UNSUPPORTED_COMPRESSION_TYPE",
  "UNSUPPORTED_FOR_MESSAGE_FORMAT",
  "INVALID_REQUIRED_ACKS",
]);

/**
 * Returns whether a batch may be in the log although its latest Produce request failed with `error`.
 * @param before whether an earlier request may have written the batch.
 */
export function mayBeWrittenAfter(error: KafkaErrorName, before: boolean): boolean {
  return !NEVER_WRITTEN.has(error) && (before || MAY_BE_WRITTEN.has(error));
}
