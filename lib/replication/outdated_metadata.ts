/**
 * Detects that the local metadata is stale: another node has reported a newer leader epoch, but the matching metadata update has not
 * arrived in time. Stale metadata would direct clients to former leaders, so clients must then use other nodes.
 */
import type { Io, Timer } from "../io/mod.ts";
import type { LocalPartition } from "./partition/partition.ts";

/** How long to wait for a metadata update after learning of a newer leader epoch, in addition to one round trip. */
const OUTDATED_MS = 700;

export class OutdatedMetadata {
  readonly #io: Io;
  readonly #roundTrips: { readonly longestMs: number };
  readonly #onChange: (isOutdated: boolean) => void;
  /** For each partition with stale metadata: the newer leader epoch that another node reported, and the time of the first report. */
  readonly #later = new Map<LocalPartition, { readonly leaderEpoch: number; readonly since: number }>();
  #timer: Timer | null = null;
  #isOutdated = false;

  constructor(io: Io, roundTrips: { readonly longestMs: number }, onChange: (isOutdated: boolean) => void) {
    this.#io = io;
    this.#roundTrips = roundTrips;
    this.#onChange = onChange;
  }

  /**
   * Records that another node has reported a leader epoch that is newer than the one in the local metadata. The local metadata must catch
   * up within `OUTDATED_MS`, or it is marked as outdated.
   */
  foundLaterEpoch(partition: LocalPartition, leaderEpoch: number): void {
    const since = this.#later.get(partition)?.since ?? this.#io.clock.mono();
    this.#later.set(partition, { leaderEpoch, since });
    if (!this.#isOutdated) this.#timer ??= this.#io.timers.after(OUTDATED_MS, () => this.#check());
  }

  /** Call this after each change of the partition's metadata. Stops tracking the partition if its leader epoch has caught up. */
  updated(partition: LocalPartition): void {
    const later = this.#later.get(partition);
    if (later !== undefined && partition.leaderEpoch >= later.leaderEpoch) this.removed(partition);
  }

  /** Stops checking a partition for stale metadata, for example because the partition was deleted or moved to another node. */
  removed(partition: LocalPartition): void {
    if (!this.#later.delete(partition) || this.#later.size > 0) return;
    this.#timer?.cancel();
    this.#timer = null;
    this.#set(false);
  }

  #check(): void {
    this.#timer = null;
    const waitedMs = this.#io.clock.mono() - Math.min(...Array.from(this.#later.values(), ({ since }) => since));
    const limitMs = OUTDATED_MS + this.#roundTrips.longestMs;
    if (waitedMs >= limitMs) this.#set(true);
    else this.#timer = this.#io.timers.after(limitMs - waitedMs, () => this.#check());
  }

  #set(isOutdated: boolean): void {
    if (this.#isOutdated === isOutdated) return;
    this.#isOutdated = isOutdated;
    this.#onChange(isOutdated);
  }
}
