/**
 * Detects stale metadata on this node. The metadata is stale if another node reports a newer leader epoch and this node does not receive
 * that epoch soon. Clients must then use other nodes, because this node would direct them to former leaders.
 */
import type { Io, Timer } from "../io/mod.ts";
import type { LocalPartition } from "./partition.ts";

/** Time that this node's metadata has to catch up after another node reports a newer leader epoch. After that, it counts as outdated. */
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
   * Call this when another node reports a newer leader epoch than this node's metadata has.
   * The metadata counts as outdated unless it catches up within `OUTDATED_MS`.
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
    if (waitedMs >= OUTDATED_MS) this.#set(true);
    else this.#timer = this.#io.timers.after(OUTDATED_MS - waitedMs, () => this.#check());
  }

  #set(isOutdated: boolean): void {
    if (this.#isOutdated === isOutdated) return;
    this.#isOutdated = isOutdated;
    this.#onChange(isOutdated);
  }
}
