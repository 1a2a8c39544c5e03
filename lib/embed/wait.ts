/** Waits for a matching event, or for a condition that is checked after each change. Does not poll. */
import { Closed, type Deadline, type Deadlines } from "../io/mod.ts";
import { WaitTimeoutError } from "./errors.ts";
import type { BrokerEventName, BrokerEvents, Events } from "./events.ts";

export interface WaitOptions {
  /** Maximum wait in milliseconds. Default: 5,000 for a broker, and 15,000 for a cluster. */
  readonly timeoutMs?: number;
}

/**
 * Resolves to the next matching event.
 * @throws {WaitTimeoutError} if no event matches in time.
 * @throws {Closed} if the broker closes while waiting.
 * @internal
 */
export function waitForEvent<Name extends BrokerEventName>(
  events: Events,
  name: Name,
  fits: (event: BrokerEvents[Name]) => boolean,
  deadlines: Deadlines,
  deadline: Deadline,
  timeoutMs: number,
): Promise<BrokerEvents[Name]> {
  return until(deadlines, deadline, (settle) => {
    let others = 0;
    const subscription = events.on(name, (event) => {
      try {
        const isMatch: unknown = fits(event);
        // An async function returns a promise, which would count as a match.
        if (typeof (isMatch as PromiseLike<unknown> | null)?.then === "function") {
          (isMatch as PromiseLike<unknown>).then((fitted) => fitted ? settle.resolve(event) : others++, settle.reject);
        } else if (isMatch) settle.resolve(event);
        else others++;
      } catch (error) {
        settle.reject(error);
      }
    });
    const closing = events.onClosed(() => settle.reject(new Closed("broker")));
    return {
      late: () =>
        new WaitTimeoutError(
          `No "${name}" event matched within ${timeoutMs} ms. Events that did not match: ${others}`,
        ),
      cancel: () => {
        subscription.cancel();
        closing.cancel();
      },
    };
  });
}

/**
 * Calls `condition` after each change, and resolves to its first result other than false, null and undefined.
 * @throws the errors of `waitForEvent`, and those of `condition`.
 * @internal
 */
export function waitUntil<T>(
  events: Events,
  condition: () => T | Promise<T>,
  deadlines: Deadlines,
  deadline: Deadline,
  timeoutMs: number,
): Promise<Exclude<T, false | null | undefined>> {
  return until(deadlines, deadline, (settle) => {
    let isAsking = false;
    let isAskedAgain = false;
    let last: unknown;
    const ask = async () => {
      if (isAsking) return void (isAskedAgain = true);
      isAsking = true;
      try {
        do {
          isAskedAgain = false;
          const value = await condition();
          last = value;
          if (value !== false && value !== null && value !== undefined) settle.resolve(value as Exclude<T, false | null | undefined>);
        } while (isAskedAgain && !settle.isSettled());
      } catch (error) {
        settle.reject(error);
      }
      isAsking = false;
    };
    const changes = events.onAny(() => void ask());
    const closing = events.onClosed(() => settle.reject(new Closed("broker")));
    void ask();
    return {
      late: () => new WaitTimeoutError(`The condition was not met within ${timeoutMs} ms. Its last value was ${String(last)}`),
      cancel: () => {
        changes.cancel();
        closing.cancel();
      },
    };
  });
}

interface Settle<T> {
  resolve(value: T): void;
  reject(error: unknown): void;
  isSettled(): boolean;
}

function until<T>(
  deadlines: Deadlines,
  deadline: Deadline,
  begin: (settle: Settle<T>) => { late(): Error; cancel(): void },
): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  let isSettled = false;
  const settled = () => isSettled = true;
  const waiting = begin({
    resolve: (value) => (settled(), resolve(value)),
    reject: (error) => (settled(), reject(error)),
    isSettled: () => isSettled,
  });
  const waker = deadlines.wake(deadline, () => reject(waiting.late()));
  return promise.finally(() => {
    isSettled = true;
    waker.cancel();
    waiting.cancel();
  });
}
