/**
 * Delays crashes until a moment at which they are likely to reveal bugs: during the next disk write, right after an election, or right
 * after the broker has acknowledged an operation. The last case catches a broker that acknowledges data before it is on disk.
 */
import type { PageCacheDisk } from "../disk/disk.ts";
import type { HistoryEvent } from "../history.ts";
import type { World } from "../world.ts";

/** Maximum delay of a crash. After this time the crash happens in any case. */
const DELAY_MS_MAX = 400;
/** In a cluster: share of delayed crashes that happen just after the next change of leaders or in-sync replicas. */
const AT_ELECTION_CHANCE = 0.4;
const AFTER_ELECTION_MS_MAX = 50;
/**
 * Chance that a delayed crash happens right after the next acknowledgement to a client, rather than during the next disk write. Crashes
 * that wait for an election are chosen first and do not count here.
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

  /** Schedules a crash, which `hit` performs. It happens now, during the next disk write, or after the next acknowledgement or election. */
  schedule(hit: () => void): void {
    const draws = this.#world.draws("aim");
    if (!draws.chance(this.#share)) return hit();
    if (this.#isInCluster && draws.chance(AT_ELECTION_CHANCE)) this.#waitForElection(hit);
    else if (draws.chance(AT_CONFIRMATION_CHANCE)) this.#waitForConfirmation(hit);
    else this.#waitForDiskCall(hit);
  }

  /** Call this when a client operation completes. If it succeeded, triggers the crash that was waiting for an acknowledgement, if any. */
  completed(event: HistoryEvent): void {
    const hit = this.#afterConfirmation;
    if (hit === null || !("outcome" in event) || event.outcome !== "ok") return;
    this.#afterConfirmation = null;
    hit();
  }

  /**
   * Triggers the crash scheduled for the next election, if any. Call this when this node becomes the leader of a partition, or when the
   * in-sync replicas change for a partition that it leads.
   */
  partitionsChanged(): void {
    const hit = this.#afterElection;
    this.#afterElection = null;
    hit?.();
  }

  #waitForElection(hit: () => void): void {
    const once = this.#once("fault.atElection", hit, () => this.#afterElection = null);
    this.#afterElection = () => once(this.#world.draws("aim").skewed(0.01, AFTER_ELECTION_MS_MAX));
  }

  #waitForConfirmation(hit: () => void): void {
    const once = this.#once("fault.atAnswer", hit, () => this.#afterConfirmation = null);
    // The crash happens after the current event, so that this confirmation is still checked and added to the history.
    this.#afterConfirmation = () => once(0);
  }

  #waitForDiskCall(hit: () => void): void {
    const { kernel } = this.#disk;
    const once = this.#once("fault.atCall", hit, () => kernel.onNextDeviceCall(null));
    kernel.onNextDeviceCall((delayMs) => once(delayMs * this.#world.draws("aim").float()));
  }

  /**
   * Schedules the crash `hit` for `DELAY_MS_MAX` from now, as a fallback.
   * @returns a function that replaces the fallback with a crash after the given delay.
   */
  #once(kind: string, hit: () => void, onTimeout: () => void): (delayMs: number) => void {
    const timeout = this.#world.after(DELAY_MS_MAX, kind, null, () => {
      onTimeout();
      hit();
    });
    return (delayMs) => {
      timeout.cancelled = true;
      this.#world.coveragePoint(`sim.${kind}`);
      this.#world.after(delayMs, kind, null, hit);
    };
  }
}
