/**
 * The round trips between this node and the others: the measured times, and the limit that the nodes are configured for. Leases must be
 * safe, so their length follows the limit. Timeouts that only detect failures follow the measured time. See docs/decisions/39_slow_clusters.md.
 */
import type { NodeId } from "../protocol/ids.ts";

/** The limit for which Raft's default timeouts are made. */
export const BASE_ROUND_TRIP_MAX_MS = 100;

/** Number of samples of which the shortest counts. A single late response usually shows a busy process, not a slow network. */
const SAMPLES = 3;

const roundTripOf = (samples: readonly number[]): number => Math.floor(Math.min(...samples));

export interface RoundTrip {
  readonly node: NodeId;
  readonly ms: number;
}

/** The read-only part of `RoundTrips`. */
export type MeasuredRoundTrips = Pick<RoundTrips, "all" | "longestMs" | "lowestLimitMs" | "problem">;

export class RoundTrips {
  /** This node's `peer.round.trip.max.ms`. */
  readonly ownLimitMs: number;
  /**
   * The limit in the latest handshake of each other node. It is kept while the node is unreachable and after it has left the list of nodes,
   * because the node may still run and hold a lease.
   */
  readonly #limits = new Map<number, number>();
  readonly #samples = new Map<NodeId, readonly number[]>();
  /** The longest round trip in `all()`, or null if it must be computed again. Senders read it often, and there may be many nodes. */
  #longestMs: number | null = 0;
  #lowestLimitMs: number;
  #highestLimitMs: number;

  constructor(ownLimitMs = BASE_ROUND_TRIP_MAX_MS) {
    this.ownLimitMs = this.#lowestLimitMs = this.#highestLimitMs = ownLimitMs;
  }

  /** Records the limit of another node. Call this after a handshake, before any other message of the connection is handled. */
  announced(node: number, limitMs: number): void {
    this.#limits.set(node, limitMs);
    this.#lowestLimitMs = Math.min(this.ownLimitMs, ...this.#limits.values());
    this.#highestLimitMs = Math.max(this.ownLimitMs, ...this.#limits.values());
  }

  measured(node: NodeId, ms: number): void {
    const before = this.#samples.get(node) ?? [];
    const samples = [...before, ms].slice(-SAMPLES);
    this.#samples.set(node, samples);
    if (this.#longestMs === null) return;
    if (roundTripOf(samples) >= this.#longestMs) this.#longestMs = roundTripOf(samples);
    else if (roundTripOf(before) === this.#longestMs) this.#longestMs = null;
  }

  disconnected(node: NodeId): void {
    this.#samples.delete(node);
    this.#longestMs = null;
  }

  /** The lowest limit of all nodes. Longer round trips may stop reads. */
  get lowestLimitMs(): number {
    return this.#lowestLimitMs;
  }
  get highestLimitMs(): number {
    return this.#highestLimitMs;
  }

  /** Returns the measured round trip to each connected node. */
  all(): readonly RoundTrip[] {
    return Array.from(this.#samples, ([node, samples]) => ({ node, ms: roundTripOf(samples) }));
  }

  /** The longest measured round trip, for timeouts. At most the highest limit, so that one overloaded node cannot extend them without end. */
  get longestMs(): number {
    this.#longestMs ??= Math.max(0, ...this.all().map(({ ms }) => ms));
    return Math.min(this.#highestLimitMs, this.#longestMs);
  }

  /** Names the longest round trip and the setting to change, if that round trip exceeds the limit. Null otherwise. */
  get problem(): string | null {
    const [slowest] = this.all().toSorted((a, b) => b.ms - a.ms);
    if (slowest === undefined || slowest.ms <= this.#lowestLimitMs) return null;
    return `the round trip to node ${slowest.node} takes ${slowest.ms} ms, but "peer.round.trip.max.ms" is ${this.#lowestLimitMs}. ` +
      "Raise this setting on all nodes, or use a faster network";
  }
}
