/**
 * Checks that the local metadata is current before this node uses it to answer a request. A node that has not heard from the Raft leader
 * recently may have missed changes, so it first catches up with the leader's commit index.
 */
import { type Deadline, DeadlineExceeded, type Io, narrow, nextTurn, Overloaded } from "../../io/mod.ts";
import type { Raft } from "../../raft/mod.ts";
import { NotController } from "../errors.ts";
import type { MeasuredRoundTrips } from "../../peers/mod.ts";

/**
 * Maximum time to wait for the Raft leader to confirm that the local metadata is current, plus two round trips. After that, the node answers
 * anyway, because stale metadata is often good enough for clients.
 */
const CONFIRM_MS = 500;
/**
 * Number of waiting callers that continue in one event-loop turn. Each may build a response with thousands of topics, so releasing hundreds
 * at once would block this node until it is fenced.
 */
const CALLERS_PER_TURN = 4;

export class MetadataReads {
  readonly #io: Io;
  readonly #raft: Raft;
  readonly #roundTrips: MeasuredRoundTrips;
  readonly #confirm: (deadline: Deadline) => Promise<unknown>;
  /** The confirmation in progress, if any: the number of its callers, and the promise that the latest caller waits for. */
  #confirming: { callers: number; result: Promise<boolean> } | null = null;
  /** Total number of `current()` calls. */
  total = 0;
  /** Number of `current()` calls that did not have to wait, because this node had recently heard from the Raft leader. */
  underLease = 0;

  /** @param confirm waits until this node has caught up with the leader's current commit index. */
  constructor(io: Io, raft: Raft, roundTrips: MeasuredRoundTrips, confirm: (deadline: Deadline) => Promise<unknown>) {
    this.#io = io;
    this.#raft = raft;
    this.#roundTrips = roundTrips;
    this.#confirm = confirm;
  }

  /** Resolves with true once this node's metadata is known to be up to date, or with false if that cannot be confirmed in time. */
  async current(deadline: Deadline): Promise<boolean> {
    this.total++;
    if (this.#raft.readableUntil > this.#io.clock.mono()) {
      this.underLease++;
      return true;
    }
    const confirming = this.#confirming ??= { callers: 0, result: this.#ask(deadline).finally(() => this.#confirming = null) };
    if (confirming.callers > 0 && confirming.callers % CALLERS_PER_TURN === 0) {
      confirming.result = confirming.result.then((isCurrent) => nextTurn(this.#io).then(() => isCurrent));
    }
    confirming.callers++;
    return await confirming.result;
  }

  async #ask(deadline: Deadline): Promise<boolean> {
    try {
      await this.#confirm(narrow(deadline, "confirm metadata", this.#io.clock.mono(), CONFIRM_MS + 2 * this.#roundTrips.longestMs));
      return true;
    } catch (error) {
      if (!(error instanceof DeadlineExceeded || error instanceof NotController || error instanceof Overloaded)) throw error;
      return false;
    }
  }
}
