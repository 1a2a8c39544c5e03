/**
 * Requests that wait for a reply of the state machine. Each has a deadline, so that requests of disconnected clients do not accumulate.
 */
import type { Deadline, Deadlines, TimerHandle } from "../io/mod.ts";
import type { KafkaErrorName } from "../protocol/errors.ts";
import type { Awaitable } from "./types.ts";

/** Error returned for a write that was appended to the log but timed out before it was acknowledged. */
export const UNKNOWN_OUTCOME = "REQUEST_TIMED_OUT" satisfies KafkaErrorName;

interface PendingRequest {
  readonly errorReply: (error: KafkaErrorName) => unknown;
  readonly timeoutError: KafkaErrorName;
  /** Holds the reply if it is produced synchronously, so that `open` can return it without a promise or a timer. */
  reply: unknown;
  /** Resolves the promise that `open` returned. Null until `open` has created that promise. */
  resolve: ((reply: unknown) => void) | null;
  timeout: TimerHandle | null;
}

export class PendingRequests {
  /** Number of requests that have timed out. The owner may reset it. */
  timeouts = 0;
  readonly #deadlines: Deadlines;
  readonly #pending = new Map<number, PendingRequest>();
  #last = 0;

  constructor(deadlines: Deadlines) {
    this.#deadlines = deadlines;
  }

  get size(): number {
    return this.#pending.size;
  }

  /**
   * Registers a request and calls `start` with its id. Returns the reply itself if `start` answers synchronously, otherwise a promise for
   * it.
   * @param timeoutError error to reply with if the deadline passes first. Pass `UNKNOWN_OUTCOME` for writes.
   */
  open<Reply>(
    deadline: Deadline,
    errorReply: (error: KafkaErrorName) => Reply,
    timeoutError: KafkaErrorName,
    start: (requestId: number) => void,
  ): Awaitable<Reply> {
    const requestId = ++this.#last;
    const pending: PendingRequest = { errorReply, timeoutError, reply: undefined, resolve: null, timeout: null };
    this.#pending.set(requestId, pending);
    start(requestId);
    // TypeScript cannot relate a reply to its request id. `start` guarantees that the types match.
    if (!this.#pending.has(requestId)) return pending.reply as Reply;
    const { promise, resolve } = Promise.withResolvers<Reply>();
    pending.resolve = resolve as (reply: unknown) => void;
    pending.timeout = this.#deadlines.wake(deadline, () => {
      this.timeouts++;
      this.answer(requestId, errorReply(timeoutError));
    });
    return promise;
  }

  /** Sends a reply. Ignores replies to requests that have timed out. */
  answer(requestId: number, reply: unknown): void {
    const pending = this.#pending.get(requestId);
    if (pending === undefined) return;
    this.#pending.delete(requestId);
    pending.timeout?.cancel();
    if (pending.resolve === null) pending.reply = reply;
    else pending.resolve(reply);
  }

  /** Rejects all requests: pending writes with `UNKNOWN_OUTCOME`, all others with `error`. */
  refuseAll(error: KafkaErrorName): void {
    for (const [requestId, { errorReply, timeoutError }] of [...this.#pending]) {
      this.answer(requestId, errorReply(timeoutError === UNKNOWN_OUTCOME ? timeoutError : error));
    }
  }
}
