/**
 * Delays crashes until a moment at which they are likely to reveal bugs: during the next disk write, right after an election, or right
 * after the broker has acknowledged an operation. The last case catches a broker that acknowledges data before it is on disk.
 */
import type { PageCacheDisk } from "../disk/disk.ts";
import type { HistoryEvent } from "../history.ts";
import type { World } from "../world.ts";

/** Maximum time that a crash is delayed to wait for a critical moment, such as a disk write. After this time, it happens anyway. */
const DELAY_MS_MAX = 400;
/** Chance that a delayed crash is timed to follow the next change of leaders or in-sync replicas. Applies only to clusters. */
const AT_ELECTION_CHANCE = 0.4;
const AFTER_ELECTION_MS_MAX = 50;
/**
 * Chance that a delayed crash happens right after the next acknowledgement to a client, rather than during the next disk write.
 * In a cluster, `AT_ELECTION_CHANCE` is applied first.
 */
const AT_CONFIRMATION_CHANCE = 0.5;

export class TargetedFaults {
  readonly #world: World;
  readonly #disk: PageCacheDisk;
  readonly #share: number;
  /** Callback that crashes the broker after its next acknowledgement to a client. Null if no such crash is scheduled. */
  #afterConfirmation: (() => void) | null = null;

  /** Callback that crashes the broker after the next change of leaders or in-sync replicas. Null if no such crash is scheduled. */
  #afterElection: (() => void) | null = null;
  readonly #isInCluster: boolean;

  /** @param share share of crashes that are delayed, from 0 to 1. The others happen at once. */
  constructor(world: World, disk: PageCacheDisk, share: number, isInCluster = false) {
    this.#isInCluster = isInCluster;
    this.#world = world;
    this.#disk = disk;
    this.#share = share;
  }

  /**
   * Schedules a crash for a randomly chosen moment: now, during the next disk write, or after the next acknowledgement or election.
   * @param crash crashes the broker.
   */
  schedule(crash: () => void): void {
    const draws = this.#world.draws("aim");
    if (!draws.chance(this.#share)) return crash();
    if (this.#isInCluster && draws.chance(AT_ELECTION_CHANCE)) this.#waitForElection(crash);
    else if (draws.chance(AT_CONFIRMATION_CHANCE)) this.#waitForConfirmation(crash);
    else this.#waitForDiskCall(crash);
  }

  /** Call this when a client operation completes. If it succeeded, triggers the crash that was waiting for an acknowledgement, if any. */
  completed(event: HistoryEvent): void {
    const crash = this.#afterConfirmation;
    if (crash === null || !("outcome" in event) || event.outcome !== "ok") return;
    this.#afterConfirmation = null;
    crash();
  }

  /**
   * Triggers the crash that was scheduled to follow the next election, if any.
   * Call this when this node becomes the leader of a partition, or when the ISR of a partition that it leads changes.
   */
  partitionsChanged(): void {
    const crash = this.#afterElection;
    this.#afterElection = null;
    crash?.();
  }

  #waitForElection(crash: () => void): void {
    const once = this.#once("fault.atElection", crash, () => this.#afterElection = null);
    this.#afterElection = () => once(this.#world.draws("aim").skewed(0.01, AFTER_ELECTION_MS_MAX));
  }

  #waitForConfirmation(crash: () => void): void {
    const once = this.#once("fault.atAnswer", crash, () => this.#afterConfirmation = null);
    // The crash happens after the current event, so that this confirmation is still checked and added to the history.
    this.#afterConfirmation = () => once(0);
  }

  #waitForDiskCall(crash: () => void): void {
    const { kernel } = this.#disk;
    const once = this.#once("fault.atCall", crash, () => kernel.onNextDeviceCall(null));
    kernel.onNextDeviceCall((delayMs) => once(delayMs * this.#world.draws("aim").float()));
  }

  /**
   * Schedules `crash` for `DELAY_MS_MAX` from now.
   * @param onTimeout called just before the crash, unless the crash was rescheduled.
   * @returns a function that reschedules the crash to `delayMs` after the call.
   */
  #once(kind: string, crash: () => void, onTimeout: () => void): (delayMs: number) => void {
    const timeout = this.#world.after(DELAY_MS_MAX, kind, null, () => {
      onTimeout();
      crash();
    });
    return (delayMs) => {
      timeout.cancelled = true;
      this.#world.coveragePoint(`sim.${kind}`);
      this.#world.after(delayMs, kind, null, crash);
    };
  }
}
