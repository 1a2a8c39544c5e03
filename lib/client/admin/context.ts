/** The connection pool and the deadlines that all admin calls use. */
import type { Deadline, Io } from "../../io/mod.ts";
import type { Cluster } from "../types.ts";

/**
 * Fraction of the client's remaining time that is sent to the broker as `timeoutMs`. It is below 1 so that the broker times out first and
 * the client still receives the error response.
 */
const BROKER_FRACTION = 0.9;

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

  randomBytes(length: number): Uint8Array {
    return this.#io.random("salt").bytes(length);
  }

  /** Returns the deadline for one admin operation, including all its retries. */
  deadline(op: string): Deadline {
    return this.#io.deadlines.in(op, this.cluster.options.requestTimeoutMs);
  }

  /** Returns the value for the `timeoutMs` field of a request. */
  brokerTimeoutMs(deadline: Deadline): number {
    return Math.max(1, Math.floor((deadline.at - this.#io.clock.mono()) * BROKER_FRACTION));
  }

  /** Returns a deadline `budgetMs` from now, or `deadline` if that is earlier. */
  within(deadline: Deadline, budgetMs: number): Deadline {
    return { op: deadline.op, at: Math.min(deadline.at, this.#io.clock.mono() + budgetMs) };
  }
}
