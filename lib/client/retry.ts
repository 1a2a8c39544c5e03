/** Retries with exponential backoff. Each `KafkaError` states whether it is retriable. */
import type { Deadline } from "../io/mod.ts";
import { KafkaError } from "./errors.ts";

/** Random variation of the backoff (±20 %), so that clients that failed together do not retry together. */
const JITTER = 0.2;

/**
 * Backoff after CONCURRENT_TRANSACTIONS: the coordinator is still completing the previous transaction, which usually takes milliseconds.
 */
export const CONCURRENT_TRANSACTIONS: Backoff = { retryBackoffMs: 2, retryBackoffMaxMs: 50 };

export interface Backoff {
  readonly retryBackoffMs: number;
  readonly retryBackoffMaxMs: number;
}

/**
 * Returns how long to wait before the next attempt.
 * @param failures number of consecutive failures, at least 1.
 * @param random uniform in [0, 1).
 */
export function backoffMs(failures: number, { retryBackoffMs, retryBackoffMaxMs }: Backoff, random: number): number {
  const doubled = retryBackoffMs * 2 ** Math.min(30, Math.max(0, failures - 1));
  return Math.min(doubled, retryBackoffMaxMs) * (1 - JITTER + 2 * JITTER * random);
}

export interface RetryClock {
  mono(): number;
  random(): number;
  /** Waits for `ms` milliseconds. @throws {KafkaError} if the client is closed meanwhile. */
  pause(ms: number): Promise<void>;
}

/**
 * Calls `attempt` until it succeeds, with backoff between attempts.
 * @throws the last error, if it is not retriable or no time is left for a retry. If the deadline interrupts a retry, the error of the
 * previous attempt is thrown instead of the timeout.
 */
export async function retry<T>(clock: RetryClock, backoff: Backoff, deadline: Deadline, attempt: () => Promise<T>): Promise<T> {
  let previous: KafkaError | null = null;
  for (let failures = 1;; failures++) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof KafkaError) || !error.retriable) throw error;
      const isInterrupted = error.error === "REQUEST_TIMED_OUT" && !error.isOutcomeUnknown && clock.mono() >= deadline.at;
      if (isInterrupted && previous !== null) throw previous;
      previous = error;
      const ms = backoffMs(failures, error.error === "CONCURRENT_TRANSACTIONS" ? CONCURRENT_TRANSACTIONS : backoff, clock.random());
      if (clock.mono() + ms >= deadline.at) throw error;
      await clock.pause(ms);
    }
  }
}
