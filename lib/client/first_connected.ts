/** Connects to whichever broker responds first. Connection attempts start a short delay apart and run in parallel (RFC 8305). */
import type { Deadline, Timer, Timers } from "../io/mod.ts";
import { KafkaError } from "./errors.ts";

/** Delay between starting one connection attempt and starting the next. */
const STAGGER_MS = 250;

export interface Candidate {
  /** Connects to this candidate. @throws {KafkaError} */
  connect(deadline: Deadline): Promise<unknown>;
}

/**
 * Returns the candidate that connects first.
 * @throws {KafkaError} if all candidates fail: an error that is not retriable, such as a wrong password, or else the last error.
 */
export function firstConnected<C extends Candidate>(timers: Timers, candidates: readonly C[], deadline: Deadline): Promise<C> {
  return new Promise((resolve, reject) => {
    let started = 0;
    let failed = 0;
    let timer: Timer | null = null;
    let isDone = false;
    let refusal: KafkaError | null = null;
    const finish = (settle: () => void) => {
      isDone = true;
      timer?.cancel();
      settle();
    };
    const startNext = () => {
      timer?.cancel();
      const candidate = candidates[started];
      if (candidate === undefined || isDone) return;
      started++;
      timer = timers.after(STAGGER_MS, startNext);
      candidate.connect(deadline).then(
        () => isDone || finish(() => resolve(candidate)),
        (error) => {
          failed++;
          if (isDone) return;
          if (error instanceof KafkaError && !error.retriable) refusal = error;
          if (failed === candidates.length) return finish(() => reject(refusal ?? error));
          startNext();
        },
      );
    };
    if (candidates.length === 0) reject(new KafkaError("NETWORK_EXCEPTION", "Cannot find a broker: none is known"));
    startNext();
  });
}
