/**
 * Prepares all partitions of this node for other leaders, because the node stops or its disk is full (decision 69). Only the node knows
 * of this plan, so the in-sync followers must get the records that it has acknowledged with `acks=1` before it asks the controller.
 */
import type { Deadline, Deadlines } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/mod.ts";
import type { LocalPartition } from "../partition/partition.ts";

export class Departure {
  readonly #deadlines: Deadlines;
  readonly #led: ReadonlySet<LocalPartition>;
  readonly #isUnreachable: (follower: NodeId) => boolean;
  /** One callback for each pending `drained` call. */
  readonly #waiting = new Set<(changed: LocalPartition) => void>();
  /** Number of `begin` calls that are still in effect. */
  #count = 0;

  /** @param led the current set of partitions that this node leads. */
  constructor(deadlines: Deadlines, led: ReadonlySet<LocalPartition>, isUnreachable: (follower: NodeId) => boolean) {
    this.#deadlines = deadlines;
    this.#led = led;
    this.#isUnreachable = isUnreachable;
  }

  get isActive(): boolean {
    return this.#count > 0;
  }

  /** Makes `acks=1` wait for the in-sync followers in all partitions, until the returned function is called. */
  begin(): () => void {
    this.#add(1);
    return () => this.#add(-1);
  }

  /**
   * Waits until the in-sync followers have all acknowledged records. Does not wait for unreachable followers, because they have failed.
   * Returns the names of the partitions whose followers still lack records at the deadline. Call `begin` first.
   */
  drained(deadline: Deadline): Promise<readonly string[]> {
    const behind = new Set(this.#led.values().filter((partition) => !this.#isDrained(partition)));
    if (behind.size === 0) return Promise.resolve([]);
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel();
        this.#waiting.delete(check);
        resolve(Array.from(behind, ({ topic, partition }) => `${topic}-${partition}`));
      };
      const check = (changed: LocalPartition): void => {
        if (behind.has(changed) && this.#isDrained(changed)) behind.delete(changed);
        if (behind.size === 0) end();
      };
      const timer = this.#deadlines.wake(deadline, end);
      this.#waiting.add(check);
    });
  }

  /** Call this when the leader, the in-sync replicas or the progress of a follower have changed. */
  check(partition: LocalPartition): void {
    if (this.#waiting.size === 0) return;
    for (const check of this.#waiting) check(partition);
  }

  #isDrained(partition: LocalPartition): boolean {
    return !this.#led.has(partition) || partition.followersWithoutAcknowledged.every(this.#isUnreachable);
  }

  #add(count: 1 | -1): void {
    this.#count += count;
    for (const partition of [...this.#led]) partition.setDeparting(this.isActive);
  }
}
