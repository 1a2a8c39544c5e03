/**
 * Keeps a restarted node from electing a leader whose log is shorter than another one that the node has seen.
 *
 * Raft assumes that a voter still has every entry that it has confirmed. If all nodes crash and one of them returns with a disk snapshot
 * from the last moments, no other node can prove that it has forgotten entries (decision 35). The longest log still has them.
 */

/** Position of the last entry of a log. */
export interface LogEnd {
  readonly lastIndex: number;
  readonly lastTerm: number;
}

/** Returns whether the log `one` is less up to date than the log `other` (thesis 5.4.1). */
export const isBehind = (one: LogEnd, other: LogEnd): boolean =>
  one.lastTerm < other.lastTerm || one.lastTerm === other.lastTerm && one.lastIndex < other.lastIndex;

export class LongestLog {
  #longest: LogEnd = { lastIndex: 0, lastTerm: 0 };
  #until = -Infinity;

  /** Sets the time at which the rule ends. It must end, because the node with the longest log may fail. */
  trustOthersUntil(time: number): void {
    this.#until = time;
  }

  /** Records the log of a node that asks for votes. */
  seen({ lastIndex, lastTerm }: LogEnd): void {
    if (isBehind(this.#longest, { lastIndex, lastTerm })) this.#longest = { lastIndex, lastTerm };
  }

  /** Returns whether this node may vote for a candidate with this log. */
  allows(log: LogEnd, now: number): boolean {
    return now >= this.#until || !isBehind(log, this.#longest);
  }
}
