/** Runs requests with several items, where each item succeeds or fails on its own. Retries only the failed items. */
import { type Deadline, DeadlineExceeded } from "../../io/mod.ts";
import { failureOf, KafkaError, withOutcome } from "../errors.ts";
import type { Outcome } from "../admin_types.ts";
import type { Cluster } from "../types.ts";

export const succeeded = <T>(value: T): Outcome<T> => ({ ok: true, value });
export const failedWith = <T>(error: KafkaError): Outcome<T> => ({ ok: false, error });

/** Converts an error code to an outcome. `value` is called only if the code is 0. */
export function outcomeOf<T>(code: number, action: string, detail: string | null, value: () => T): Outcome<T> {
  if (code === 0) return succeeded(value());
  const error = failureOf(code, action, detail);
  // A broker that stops waiting for a change does not undo the change.
  return failedWith(error.error === "REQUEST_TIMED_OUT" ? withOutcome(error, true) : error);
}

const asUnknown = <O extends Outcome<unknown>>(outcome: O): O =>
  outcome.ok ? outcome : { ...outcome, error: withOutcome(outcome.error, true) };

/** Waits for the response to a request, and records whether the response was lost. */
export type Track = <Reply>(request: Promise<Reply>) => Promise<Reply>;

/**
 * Runs `change`, which retries its request and passes each attempt to `track`. After a lost response, every error has `isOutcomeUnknown`
 * set, because the broker may have executed that attempt.
 */
export async function trackingAttempts<O extends Outcome<unknown>>(change: (track: Track) => Promise<readonly O[]>): Promise<readonly O[]> {
  let isOutcomeUnknown = false;
  const track: Track = (request) =>
    request.catch((error) => {
      isOutcomeUnknown ||= error instanceof KafkaError && error.isOutcomeUnknown;
      throw error;
    });
  try {
    const outcomes = await change(track);
    return isOutcomeUnknown ? outcomes.map(asUnknown) : outcomes;
  } catch (error) {
    throw isOutcomeUnknown && error instanceof KafkaError ? withOutcome(error, true) : error;
  }
}

/** Decides whether to retry after a retriable error. `tries` is the number of attempts so far. */
export type Again = (error: KafkaError, tries: number) => boolean;

/** Maximum number of attempts for an item that fails with "unknown topic". A broker may need a moment to learn of a new topic. */
const UNKNOWN_TRIES_MAX = 3;

export const retryIfRetriable: Again = ({ error, retriable }, tries) =>
  retriable && (error !== "UNKNOWN_TOPIC_OR_PARTITION" || tries < UNKNOWN_TRIES_MAX);

/**
 * Calls `attempt` with all items, then retries the failed ones until the deadline. Returns one outcome per item.
 * @param attempt returns one outcome per item, in order. If it throws a `KafkaError`, all items passed to it fail with that error.
 * If it retries a change itself, it must pass each request to `track`.
 * @param again decides whether to retry an item after a retriable error.
 */
export async function eachOutcome<Item, T>(
  cluster: Cluster,
  deadline: Deadline,
  items: readonly Item[],
  attempt: (items: readonly Item[], track: Track) => Promise<readonly Outcome<T>[]>,
  again: Again = retryIfRetriable,
): Promise<readonly Outcome<T>[]> {
  const outcomes: Outcome<T>[] = [];
  let pending = items.map((_, i) => i);
  let tries = 0;
  const tryPending = async (): Promise<void> => {
    const rows = await trackingAttempts((track) => attempt(pending.map((i) => items[i]!), track)).catch((error) => {
      if (!(error instanceof KafkaError)) throw error;
      // If the deadline interrupts a lookup for a retry, the error of the previous attempt explains the failure.
      const isInterrupted = tries > 0 && error.cause instanceof DeadlineExceeded && !error.isOutcomeUnknown;
      return pending.map((i) => isInterrupted ? outcomes[i]! : failedWith<T>(error));
    });
    pending.forEach((i, k) => {
      const previous = outcomes[i];
      outcomes[i] = previous?.ok === false && previous.error.isOutcomeUnknown ? asUnknown(rows[k]!) : rows[k]!;
    });
    tries++;
    let retriable: KafkaError | null = null;
    pending = pending.filter((i) => {
      const outcome = outcomes[i]!;
      if (outcome.ok || !outcome.error.retriable || !again(outcome.error, tries)) return false;
      retriable = outcome.error;
      return true;
    });
    if (retriable !== null) throw retriable;
  };
  if (items.length === 0) return outcomes;
  try {
    await cluster.retry(deadline, tryPending);
  } catch (error) {
    // Ignore a `KafkaError`: it means that the deadline has passed, and `outcomes` contains the last error of each item.
    if (!(error instanceof KafkaError)) throw error;
  }
  return outcomes;
}

/** Maps each name to the outcome at the same index. */
export function byName<T>(names: readonly string[], outcomes: readonly Outcome<T>[]): ReadonlyMap<string, Outcome<T>> {
  return new Map(names.map((name, i) => [name, outcomes[i]!]));
}

/** Outcome of an item that is missing in the response. */
export const noAnswer = <T>(action: string): Outcome<T> =>
  failedWith(new KafkaError("UNKNOWN_SERVER_ERROR", `Cannot ${action}: it is missing in the broker's response`));
