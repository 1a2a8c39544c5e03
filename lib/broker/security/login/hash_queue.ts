/**
 * Runs password hashes one at a time, with at most half of the event loop's time. Client addresses take turns, so that one address with
 * many wrong passwords does not delay the others.
 */
import { type Deadline, DeadlineExceeded, type Io, Overloaded } from "../../../io/mod.ts";

const WAITING_PER_HOST_MAX = 1_024;
const WAITING_MAX = 16_384;

export class HashQueue {
  readonly #io: Io;
  /** The waiting jobs by client address. The first address has the next turn. Contains no empty lists. */
  readonly #waiting = new Map<string, (() => void)[]>();
  #size = 0;
  #isBusy = false;

  constructor(io: Io) {
    this.#io = io;
  }

  /** @throws {Overloaded} if too many jobs of this address are waiting. */
  requireRoom(host: string): void {
    if ((this.#waiting.get(host)?.length ?? 0) < WAITING_PER_HOST_MAX) return;
    throw new Overloaded("password checks of one address", WAITING_PER_HOST_MAX);
  }

  /** Runs `job` in its turn, unless the deadline has passed by then. @throws {Overloaded} @throws {DeadlineExceeded} */
  async run<T>(host: string, job: () => T, deadline: Deadline): Promise<T> {
    this.requireRoom(host);
    if (this.#size >= WAITING_MAX) throw new Overloaded("password checks", WAITING_MAX);
    const { clock, deadlines } = this.#io;
    const { promise, resolve } = Promise.withResolvers<T>();
    const jobs = this.#waiting.get(host) ?? [];
    jobs.push(() =>
      resolve(Promise.try(() => {
        if (clock.mono() >= deadline.at) throw new DeadlineExceeded(deadline.op, "password check", 0);
        return job();
      }))
    );
    this.#waiting.set(host, jobs);
    this.#size++;
    if (!this.#isBusy) this.#runNext();
    return await deadlines.guard(deadline, "password check", promise);
  }

  #runNext(): void {
    const [first] = this.#waiting;
    this.#isBusy = first !== undefined;
    if (first === undefined) return;
    const [host, jobs] = first;
    const job = jobs.shift()!;
    this.#size--;
    this.#waiting.delete(host);
    if (jobs.length > 0) this.#waiting.set(host, jobs);
    const { clock, timers } = this.#io;
    const startedAt = clock.mono();
    job();
    timers.after(clock.mono() - startedAt, () => this.#runNext());
  }
}
