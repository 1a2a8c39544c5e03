/** The connection pool and the deadlines that all admin calls use. */
import type { Deadline, Io } from "../../io/mod.ts";
import type { Cluster } from "../types.ts";

/**
 * Fraction of the call's remaining time that a request sends as its `timeoutMs`. The broker then times out before the client does, so that
 * the client still receives the broker's error.
 */
const BROKER_SHARE = 0.9;

export class AdminContext {
  readonly cluster: Cluster;
  readonly #io: Io;

  constructor(io: Io, cluster: Cluster) {
    this.#io = io;
    this.cluster = cluster;
  }

  /** Returns the current time in milliseconds since 1970. */
  now(): number {
    return this.#io.clock.wall();
  }

  /** Returns the deadline of a whole call, including retries. */
  deadline(op: string): Deadline {
    return this.#io.deadlines.in(op, this.cluster.options.requestTimeoutMs);
  }

  /** Returns the value for the `timeoutMs` field of a request. */
  brokerTimeoutMs(deadline: Deadline): number {
    return Math.max(1, Math.floor((deadline.at - this.#io.clock.mono()) * BROKER_SHARE));
  }

  /** Returns a deadline `budgetMs` from now, or `deadline` if that is earlier. */
  within(deadline: Deadline, budgetMs: number): Deadline {
    return { op: deadline.op, at: Math.min(deadline.at, this.#io.clock.mono() + budgetMs) };
  }
}
