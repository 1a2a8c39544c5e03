/**
 * Translates exceptions into Kafka error codes.
 *
 * The same exception maps to different codes in different APIs, because the wrong code can harm a client. For example, REQUEST_TIMED_OUT in
 * a Fetch response stops a Java consumer, and UNKNOWN_SERVER_ERROR makes a producer write duplicates.
 *
 * `InvariantBroken` is never translated: it stops the node.
 * Source: the error handling of Kafka's clients and group coordinator, HAZARDS W1.
 */
import { CommandTooLarge, NotController } from "../controller/mod.ts";
import { InvariantBroken } from "../base/mod.ts";
import { Closed, DeadlineExceeded, IoFailed, Overloaded } from "../io/mod.ts";
import type { KafkaErrorName } from "../protocol/mod.ts";
import { RecordsNotDeletable } from "../replication/mod.ts";
import { CorruptLog, DiskFull, OffsetOutOfRange, RecordsUnavailable, StorageFailed } from "../storage/mod.ts";

/** Kinds of errors that clients handle differently. */
type Failure =
  /** The request may have taken effect, so the error code must tell the client that the outcome is unknown. */
  | "unknownOutcome"
  /** The request had no effect. A retry may succeed soon. */
  | "overloaded"
  /** The request had no effect because the disk is nearly full. */
  | "diskFull"
  | "ioFailed"
  | "corrupt"
  /** The partition moved or was deleted, or the node is stopping. */
  | "closed"
  | "unexpected";

export type ApiFamily = "produce" | "fetch" | "coordinator" | "other";

type Row = Readonly<Record<ApiFamily, KafkaErrorName>>;

const row = (produce: KafkaErrorName, fetch: KafkaErrorName, coordinator: KafkaErrorName, other: KafkaErrorName): Row => ({
  produce,
  fetch,
  coordinator,
  other,
});

const CODES: Readonly<Record<Failure, Row>> = {
  unknownOutcome: row("REQUEST_TIMED_OUT", "KAFKA_STORAGE_ERROR", "COORDINATOR_NOT_AVAILABLE", "REQUEST_TIMED_OUT"),
  overloaded: row("NOT_ENOUGH_REPLICAS", "KAFKA_STORAGE_ERROR", "COORDINATOR_NOT_AVAILABLE", "REQUEST_TIMED_OUT"),
  diskFull: row("KAFKA_STORAGE_ERROR", "KAFKA_STORAGE_ERROR", "COORDINATOR_NOT_AVAILABLE", "KAFKA_STORAGE_ERROR"),
  ioFailed: row("REQUEST_TIMED_OUT", "KAFKA_STORAGE_ERROR", "COORDINATOR_NOT_AVAILABLE", "KAFKA_STORAGE_ERROR"),
  corrupt: row("KAFKA_STORAGE_ERROR", "CORRUPT_MESSAGE", "NOT_COORDINATOR", "CORRUPT_MESSAGE"),
  closed: row("NOT_LEADER_OR_FOLLOWER", "NOT_LEADER_OR_FOLLOWER", "NOT_COORDINATOR", "NOT_LEADER_OR_FOLLOWER"),
  unexpected: row("REQUEST_TIMED_OUT", "UNKNOWN_SERVER_ERROR", "UNKNOWN_SERVER_ERROR", "UNKNOWN_SERVER_ERROR"),
};

/** Returns the Kafka error for an exception. Rethrows `InvariantBroken`, which must stop the node. */
export function kafkaErrorOf(error: unknown, family: ApiFamily = "other"): KafkaErrorName {
  if (error instanceof InvariantBroken) throw error;
  if (error instanceof OffsetOutOfRange) return "OFFSET_OUT_OF_RANGE";
  if (error instanceof NotController && !error.outcomeUnknown && family !== "coordinator") return "NOT_CONTROLLER";
  if (error instanceof CommandTooLarge && !error.outcomeUnknown) return "POLICY_VIOLATION";
  if (error instanceof RecordsNotDeletable) return "POLICY_VIOLATION";
  return CODES[failureOf(error)][family];
}

/** API keys of the requests that group coordinators and transaction coordinators answer, and of FindCoordinator. */
const COORDINATOR_KEYS: ReadonlySet<number> = new Set([
  8,
  9,
  10,
  11,
  12,
  13,
  14,
  15,
  16,
  22,
  24,
  25,
  26,
  28,
  42,
  47,
  65,
  66,
  68,
  69,
  76,
  77,
  90,
  91,
  92,
]);

export function apiFamilyOf(apiKey: number): ApiFamily {
  if (apiKey === 0) return "produce";
  if (apiKey === 1 || apiKey === 78) return "fetch";
  return COORDINATOR_KEYS.has(apiKey) ? "coordinator" : "other";
}

/** Replaces REQUEST_TIMED_OUT with an error that clients expect from a group coordinator. */
export const groupWriteError = (error: KafkaErrorName): KafkaErrorName =>
  error === "REQUEST_TIMED_OUT" ? CODES.unknownOutcome.coordinator : error;

/** The errors of a partition that share consumers expect. Java's stops at any other. */
const SHARE_FETCH_ERRORS: ReadonlySet<KafkaErrorName> = new Set([
  "NONE",
  "NOT_LEADER_OR_FOLLOWER",
  "UNKNOWN_TOPIC_ID",
  "UNKNOWN_TOPIC_OR_PARTITION",
  "TOPIC_AUTHORIZATION_FAILED",
  "CORRUPT_MESSAGE",
  "UNKNOWN_SERVER_ERROR",
]);

/** Replaces the errors of the coordinator and of other nodes with one after which a share consumer tries again. */
export const shareFetchError = (error: KafkaErrorName): KafkaErrorName => SHARE_FETCH_ERRORS.has(error) ? error : "KAFKA_STORAGE_ERROR";

/** Replaces the error of a lost connection to the leader with one that tells the client that records may have been deleted. */
export const recordDeletionError = (error: KafkaErrorName): KafkaErrorName =>
  error === CODES.ioFailed.other ? CODES.unknownOutcome.other : error;

/** Replaces PRODUCER_FENCED with INVALID_PRODUCER_EPOCH for clients that predate KIP-588. Leaves other errors unchanged. */
export const fencedError = (error: KafkaErrorName, knowsFenced: boolean): KafkaErrorName =>
  error === "PRODUCER_FENCED" && !knowsFenced ? "INVALID_PRODUCER_EPOCH" : error;

/** Replaces the errors of an unavailable coordinator with the only error after which Java clients repeat ListTransactions. */
export const listTransactionsError = (error: KafkaErrorName): KafkaErrorName =>
  error === "COORDINATOR_NOT_AVAILABLE" || error === "NOT_COORDINATOR" ? "COORDINATOR_LOAD_IN_PROGRESS" : error;

/**
 * Maps a failure to allocate a producer id to COORDINATOR_LOAD_IN_PROGRESS, as Apache Kafka does. Older Java producers treat other errors
 * as fatal. Rethrows unexpected exceptions.
 */
export function producerIdError(error: unknown): KafkaErrorName {
  if (isUnexpected(error)) throw error;
  return "COORDINATOR_LOAD_IN_PROGRESS";
}

/** Returns true if an exception is probably a bug, not a known failure such as a timeout. The caller then logs the stack trace. */
export function isUnexpected(error: unknown): boolean {
  const isKnown = error instanceof OffsetOutOfRange || error instanceof NotController || error instanceof RecordsNotDeletable;
  return !isKnown && failureOf(error) === "unexpected";
}

function failureOf(error: unknown): Failure {
  if (error instanceof DeadlineExceeded || error instanceof StorageFailed || error instanceof NotController) return "unknownOutcome";
  if (error instanceof CommandTooLarge) return "unknownOutcome";
  if (error instanceof Overloaded) return "overloaded";
  if (error instanceof DiskFull) return "diskFull";
  if (error instanceof CorruptLog) return "corrupt";
  if (error instanceof Closed) return "closed";
  if (error instanceof IoFailed || error instanceof RecordsUnavailable) return "ioFailed";
  return "unexpected";
}
