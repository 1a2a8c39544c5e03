/** Errors that an embedded broker throws, in addition to those of `io`. */
import type { KafkaErrorName } from "../protocol/mod.ts";

/** The broker has rejected a call, as it would reject the same request of a Kafka client. Example: a topic does not exist. */
export class RequestRefused extends Error {
  override readonly name = "RequestRefused";
  /** @param error Kafka's name of the error. */
  constructor(readonly error: KafkaErrorName, message: string) {
    super(message);
  }
}

/** Thrown when a wait for an event, a condition or records times out. The message has details, such as how many records arrived. */
export class WaitTimeoutError extends Error {
  override readonly name = "WaitTimeoutError";
}
