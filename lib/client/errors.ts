/**
 * Errors thrown by the client. Each has a Kafka error name, and states whether a retry may help and whether the operation may still have
 * taken effect.
 */
import { type Deadline, DeadlineExceeded, type Deadlines } from "../io/mod.ts";
import { errorName, type Int64, kafkaError, type KafkaErrorName } from "../protocol/mod.ts";

export interface KafkaErrorOptions {
  readonly cause?: unknown;
  /** Whether a retry may succeed. Defaults to the Kafka protocol's definition for this error code. */
  readonly retriable?: boolean;
  /** True if the request was sent but no response arrived. The broker may have executed the request. */
  readonly isOutcomeUnknown?: boolean;
}

/** Errors that mean that another client has replaced this one. */
const FENCED: ReadonlySet<KafkaErrorName> = new Set(["PRODUCER_FENCED", "FENCED_INSTANCE_ID"]);

/** An error with one of Kafka's error names. */
export class KafkaError extends Error {
  /** Class name that Node.js prints for this error. Set explicitly, because the bundler renames the class to "KafkaError2". */
  static override readonly name: string = "KafkaError";
  override readonly name = "KafkaError";
  readonly error: KafkaErrorName;
  readonly retriable: boolean;
  /** True if the request was sent but no response arrived. The broker may have executed the request. */
  readonly isOutcomeUnknown: boolean;
  /** True if another client with the same `transactionalId` or `groupInstanceId` has replaced this one. Close this client. */
  readonly isFenced: boolean;

  constructor(error: KafkaErrorName, message: string, options: KafkaErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.error = error;
    this.retriable = options.retriable ?? kafkaError(error).retriable;
    this.isOutcomeUnknown = options.isOutcomeUnknown ?? false;
    this.isFenced = FENCED.has(error);
  }
}

/** A record batch that cannot be read. Seek to `nextOffset` to skip it. */
export class CorruptBatch extends KafkaError {
  static override readonly name = "CorruptBatch";
  readonly topic: string;
  readonly partition: number;
  readonly baseOffset: number;
  /** First offset after the batch, according to the batch header. */
  readonly nextOffset: number;

  constructor(of: Pick<CorruptBatch, "topic" | "partition" | "baseOffset" | "nextOffset">, why: string, options: KafkaErrorOptions = {}) {
    super("CORRUPT_MESSAGE", `Cannot read "${of.topic}-${of.partition}": the batch at offset ${of.baseOffset}: ${why}`, options);
    this.topic = of.topic;
    this.partition = of.partition;
    this.baseOffset = of.baseOffset;
    this.nextOffset = of.nextOffset;
  }
}

/**
 * Waits for `work` until the deadline.
 * @param action for the error message "Cannot <action>: …", for example `get metadata`.
 * @throws {KafkaError} `REQUEST_TIMED_OUT` if the deadline passes first.
 */
export async function inTime<T>(deadlines: Deadlines, deadline: Deadline, action: string, work: Promise<T>): Promise<T> {
  try {
    return await deadlines.guard(deadline, action, work);
  } catch (cause) {
    if (!(cause instanceof DeadlineExceeded)) throw cause;
    throw new KafkaError("REQUEST_TIMED_OUT", `Cannot ${action}: no answer in ${Math.round(cause.budgetMs)} ms`, { cause });
  }
}

/**
 * Creates the error for an error code in a response.
 * @param action for the error message "Cannot <action>: …", for example `describe topic "orders"`.
 * @param detail the broker's own message, if any.
 */
export function failureOf(code: number | KafkaErrorName, action: string, detail: string | null = null): KafkaError {
  const error = typeof code === "number" ? errorName(code) : code;
  const unknownCode = typeof code === "number" && error === "UNKNOWN_SERVER_ERROR" && code !== -1 ? `error code ${code}` : null;
  const why = detail || unknownCode || inSentence(kafkaError(error).text);
  // The messages of Barnabas often name the failed action themselves.
  return new KafkaError(error, `${why.startsWith("Cannot ") ? why : `Cannot ${action}: ${why}`} (${error})`);
}

/** Returns `error`, or a copy of it with another value of `isOutcomeUnknown`. */
export const withOutcome = (error: KafkaError, isOutcomeUnknown: boolean): KafkaError =>
  error.isOutcomeUnknown === isOutcomeUnknown
    ? error
    : new KafkaError(error.error, error.message, { cause: error.cause, retriable: error.retriable, isOutcomeUnknown });

/** Converts an offset from a response to a number. @throws {KafkaError} if the offset is beyond 2^53, which no real log reaches. */
export function exactOffset(offset: Int64, action: string): number {
  if (typeof offset === "number") return offset;
  throw new KafkaError("OFFSET_OUT_OF_RANGE", `Cannot ${action}: ${offset} is beyond 2^53. Commit or reset the offset of the group`);
}

/** Throws the error for an error code in a response. Does nothing if `code` is 0. @throws {KafkaError} */
export function expectNoError(code: number, action: string, detail: string | null = null): void {
  if (code !== 0) throw failureOf(code, action, detail);
}

const inSentence = (text: string): string => /^[A-Z][a-z ]/.test(text) ? text.charAt(0).toLowerCase() + text.slice(1) : text;
