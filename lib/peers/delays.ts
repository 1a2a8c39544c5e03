/**
 * Tracks how long the nodes of the cluster have recently been delayed by their disks or by a lack of CPU. A delay that most nodes have is
 * no reason for a failover: the successor would be as slow, and the failover itself causes more work on every node. Only timeouts that
 * detect failures may follow these times, never leases. See docs/decisions/74_shared_delays.md.
 */
import type { Io } from "../io/mod.ts";
import type { NodeId } from "../protocol/ids.ts";

/** The longest recent delays of one node. */
export interface DelayReport {
  /** Duration of a sync that counted as a stall. */
  readonly syncMs: number;
  /** Time by which a timer was late, because the process did not run or was busy. */
  readonly pauseMs: number;
}

/** Longer delays are outages, which say nothing about the usual speed of a node. */
const DELAY_MS_MAX = 2_500;
/** Shorter pauses are usual on any machine, and no timeout depends on them. */
const PAUSE_MS_MIN = 250;
/** A node remembers its own delays for one to two periods, and the report of another node for one. */
const PERIOD_MS = 150_000;
/** The next delay may be longer than all earlier ones. */
const MARGIN = 2;

const NONE: DelayReport = { syncMs: 0, pauseMs: 0 };

export class Delays {
  readonly #clock: Pick<Io["clock"], "mono">;
  readonly #countNodes: () => number;
  #period = 0;
  #current = NONE;
  #previous = NONE;
  /** The latest report of each other node that has delays. It outlasts the connection, which a pause may close. */
  readonly #reports = new Map<NodeId, DelayReport & { readonly at: number }>();

  /** @param countNodes returns the number of nodes in the cluster, including this one. */
  constructor(clock: Pick<Io["clock"], "mono">, countNodes: () => number) {
    this.#clock = clock;
    this.#countNodes = countNodes;
  }

  /** The delays of this node, for the other nodes. */
  get own(): DelayReport {
    this.#rotate();
    const [current, previous] = [this.#current, this.#previous];
    return { syncMs: Math.max(current.syncMs, previous.syncMs), pauseMs: Math.max(current.pauseMs, previous.pauseMs) };
  }

  /** Records a delay of this node that has ended. */
  measured(kind: keyof DelayReport, ms: number): void {
    if (ms > DELAY_MS_MAX || kind === "pauseMs" && ms < PAUSE_MS_MIN) return;
    this.#rotate();
    this.#current = { ...this.#current, [kind]: Math.max(this.#current[kind], Math.ceil(ms)) };
  }

  reported(node: NodeId, { syncMs, pauseMs }: DelayReport): void {
    if (syncMs <= 0 && pauseMs <= 0) this.#reports.delete(node);
    else this.#reports.set(node, { syncMs, pauseMs, at: this.#clock.mono() });
  }

  /** Returns how long a delay may last before it counts as a failure. 0 unless a majority of the nodes has had such delays. */
  toleratedMs(kind: keyof DelayReport): number {
    if (this.#reports.size === 0) return 0;
    const now = this.#clock.mono();
    for (const [node, { at }] of this.#reports) if (now - at > PERIOD_MS) this.#reports.delete(node);
    const longestFirst = [this.own, ...this.#reports.values()].map((report) => report[kind]).sort((a, b) => b - a);
    return MARGIN * Math.min(DELAY_MS_MAX, longestFirst[Math.floor(this.#countNodes() / 2)] ?? 0);
  }

  #rotate(): void {
    const period = Math.floor(this.#clock.mono() / PERIOD_MS);
    if (period === this.#period) return;
    this.#previous = period === this.#period + 1 ? this.#current : NONE;
    this.#current = NONE;
    this.#period = period;
  }
}
