/** Keeps the latest fetch error of each partition, to explain why a consumer receives no records. */
import type { ConsumerApi, ConsumerOptions } from "../../client/mod.ts";
import type { Clock } from "../../io/mod.ts";
import { partitionText } from "../partitions.ts";
import { counted } from "../../base/mod.ts";

const LINES_MAX = 5;
/** Errors that are further apart count as separate failures. A quiet partition stays at the same offset for a long time. */
const SAME_FAILURE_MS = 10_000;

/** Fetches that have failed one after another at the same offset. */
interface Failure {
  readonly offset: number;
  readonly message: string;
  /** Times of the first and the latest error. */
  readonly sinceMs: number;
  readonly latestMs: number;
  isShown: boolean;
}

export class FetchErrors {
  readonly #latest = new Map<string, Failure>();
  readonly #clock: Clock;
  readonly #timeoutMs: number;

  /** @param timeoutMs request timeout of the consumer. */
  constructor(clock: Clock, timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
    this.#clock = clock;
  }

  readonly onFetchRetry: NonNullable<ConsumerOptions["onFetchRetry"]> = ({ error, message }, at) => {
    const key = partitionText(at);
    const known = this.#latest.get(key);
    const now = this.#clock.mono();
    // An attempt to reach a broker that does not answer can take the whole timeout.
    const attemptMs = error === "REQUEST_TIMED_OUT" || error === "NETWORK_EXCEPTION" ? this.#timeoutMs : 0;
    const isSameFailure = known?.offset === at.offset && now - known.latestMs < SAME_FAILURE_MS + attemptMs;
    const { sinceMs, isShown } = isSameFailure ? known : { sinceMs: now, isShown: false };
    this.#latest.set(key, { offset: at.offset, message, sinceMs, latestMs: now, isShown });
  };

  /** Returns lines about the partitions whose fetches have failed at the same offset for `durationMs`. Returns each failure only once. */
  takeLasting(durationMs: number): readonly string[] {
    const lasting = [...this.#latest].filter(([, { sinceMs, latestMs, isShown }]) => !isShown && latestMs - sinceMs >= durationMs);
    for (const [, failure] of lasting) failure.isShown = true;
    const lines = lasting.slice(0, LINES_MAX).map(([name, { offset, message }]) =>
      `Still trying to read ${placeText(name, offset)}: ${message}`
    );
    return lasting.length > LINES_MAX ? [...lines, `Still trying to read ${counted(lasting.length - LINES_MAX, "more partition")}`] : lines;
  }

  /** Returns a line for each partition that is still at the offset of its latest error. */
  lines(consumer: ConsumerApi): readonly string[] {
    return consumer.assignment.flatMap((partition) => {
      const error = this.#latest.get(partitionText(partition));
      if (error === undefined || error.offset !== (consumer.position(partition) ?? -1)) return [];
      return [`Last error for ${placeText(partitionText(partition), error.offset)}: ${error.message}`];
    }).slice(0, LINES_MAX);
  }
}

const placeText = (partition: string, offset: number): string => offset < 0 ? partition : `${partition} at offset ${offset}`;
