/**
 * The time of the cluster. Each node reports its wall clock in handshakes and pings, and the others use the median, so that one wrong
 * clock deletes nothing. In doubt, timestamps get the later time and expiry the earlier one. See docs/decisions/92_cluster_time.md.
 */
import type { Clock } from "../io/mod.ts";
import type { NodeId } from "../protocol/ids.ts";

/** Only reports of this age count for expiry. A Raft connection gets several in this time. */
const REPORT_AGE_MS_MAX = 10_000;
/** A node uses its own clock while it differs less from the median. Timestamps then do not jitter with the round trips. */
const TOLERANCE_MS = 1_000;

interface Report {
  /** Monotonic time of the response. */
  readonly at: number;
  /** The earliest time that the other clock can show, minus this node's monotonic clock. */
  readonly earliestMs: number;
  /** The latest time that the other clock can show, minus this node's wall clock. After a suspension, only that clock has advanced. */
  readonly latestMs: number;
}

const ascending = (values: readonly number[]): readonly number[] => values.toSorted((a, b) => a - b);

export class ClusterClock implements Clock {
  /** The clock of this machine. */
  readonly own: Clock;
  /** The latest report of each other node. Undefined before the first one, and null if the node is too old to report its time. */
  readonly #reports = new Map<NodeId, Report | null | undefined>();
  /** The limits of the median, in the units of `Report`. */
  #earliestMs = -Infinity;
  #latestMs = Infinity;

  constructor(own: Clock) {
    this.own = own;
  }

  mono(): number {
    return this.own.mono();
  }

  /** Returns the median of all known clocks, or the later of the two middle ones. */
  wall(): number {
    const ownMs = this.own.wall();
    const medianMs = Math.max(this.own.mono() + this.#earliestMs, ownMs + Math.min(0, this.#latestMs));
    return Math.abs(medianMs - ownMs) <= TOLERANCE_MS ? ownMs : Math.floor(medianMs);
  }

  /** Returns the median of the recent reports, or the earlier of the two middle ones. Returns 0 unless they come from a majority. */
  agreed(): number {
    const now = this.own.mono();
    const others = [...this.#reports.values()].filter((report) => report !== null);
    const recent = others.flatMap((report) => report !== undefined && now - report.at <= REPORT_AGE_MS_MAX ? now + report.earliestMs : []);
    const times = ascending([this.own.wall(), ...recent]);
    return 2 * times.length > others.length + 1 ? Math.floor(times[(times.length - 1) >> 1]!) : 0;
  }

  add(node: NodeId): void {
    this.#reports.set(node, undefined);
  }

  remove(node: NodeId): void {
    this.#reports.delete(node);
    this.#update();
  }

  /** @param wallMs the time in a response, or 0 if it has none. @param askedAt the monotonic time of the request. */
  reported(node: NodeId, wallMs: number, askedAt: number): void {
    if (!this.#reports.has(node)) return;
    const at = this.own.mono();
    this.#reports.set(node, wallMs === 0 ? null : { at, earliestMs: wallMs - at, latestMs: wallMs + at - askedAt - this.own.wall() });
    this.#update();
  }

  /** Finds the two reports between which this node's own clock is the median. */
  #update(): void {
    const reports = [...this.#reports.values()].flatMap((report) => report ?? []);
    const middle = (reports.length + 1) >> 1;
    this.#earliestMs = ascending(reports.map(({ earliestMs }) => earliestMs))[middle - 1] ?? -Infinity;
    this.#latestMs = ascending(reports.map(({ latestMs }) => latestMs))[middle] ?? Infinity;
  }
}
