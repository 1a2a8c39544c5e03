/**
 * Detects that this node's metadata is stale: another node has reported a later leader epoch, and the metadata does not catch up.
 * Clients must then use other nodes, because this one would direct them to former leaders.
 */
import type { Io, Timer } from "../io/mod.ts";
import type { LocalPartition } from "./partition.ts";

/** The metadata of this node counts as outdated if it still lacks a leader epoch this long after another node reported that epoch. */
const OUTDATED_MS = 700;

export class OutdatedMetadata {
  readonly #io: Io;
  readonly #onChange: (isOutdated: boolean) => void;
  /** For each partition with stale metadata: the newer leader epoch that another node reported, and the time of the first report. */
  readonly #later = new Map<LocalPartition, { readonly leaderEpoch: number; readonly since: number }>();
  #timer: Timer | null = null;
  #isOutdated = false;

  constructor(io: Io, onChange: (isOutdated: boolean) => void) {
    this.#io = io;
    this.#onChange = onChange;
  }

  /**
   * Call this when another node knows a later leader epoch. If the metadata of this node does not reach that epoch soon, it counts as
   * outdated.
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

  /** Forgets the later leader epoch of a partition, for example because the partition was deleted or moved away. */
  removed(partition: LocalPartition): void {
    if (!this.#later.delete(partition) || this.#later.size > 0) return;
    this.#timer?.cancel();
    this.#timer = null;
    this.#set(false);
  }

  #check(): void {
    this.#timer = null;
    const waitedMs = this.#io.clock.mono() - Math.min(...Array.from(this.#later.values(), ({ since }) => since));
    if (waitedMs >= OUTDATED_MS) this.#set(true);
    else this.#timer = this.#io.timers.after(OUTDATED_MS - waitedMs, () => this.#check());
  }

  #set(isOutdated: boolean): void {
    if (this.#isOutdated === isOutdated) return;
    this.#isOutdated = isOutdated;
    this.#onChange(isOutdated);
  }
}
