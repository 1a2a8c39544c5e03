/**
 * Decides when a leader gives a partition up because it reaches none of its eligible replicas, although the controller does. Such a leader
 * can commit nothing. Sends nothing itself. See docs/decisions/93_leader_without_followers.md.
 */
import type { Timers } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/mod.ts";
import { isDoubtful } from "../../state/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import type { LocalPartition } from "../partition/partition.ts";

/** Longer than the session of a broker, so that the controller first fences followers that have failed. */
const WAIT_MS = 2_000;
const WAIT_MS_MAX = 300_000;
const log = logOf("replication");

export class Resignations {
  readonly #timers: Timers;
  readonly #isCutOff: (follower: NodeId) => boolean;
  /** The next wait of each partition that has not had enough in-sync replicas since this node resigned. It doubles each time. */
  readonly #waitsMs = new WeakMap<LocalPartition, number>();
  readonly #waiting = new Map<LocalPartition, { cancel(): void }>();

  /** @param isCutOff returns whether a follower is active and could take over, but is unreachable. */
  constructor(timers: Timers, isCutOff: (follower: NodeId) => boolean) {
    this.#timers = timers;
    this.#isCutOff = isCutOff;
  }

  /** Call this after each change of the partition, of the brokers, or of the connections to its followers. */
  check(partition: LocalPartition): void {
    if (partition.image.elr.length === 0) this.#waitsMs.delete(partition);
    if (!this.#isStranded(partition)) {
      this.#waiting.get(partition)?.cancel();
      return void this.#waiting.delete(partition);
    }
    if (this.#waiting.has(partition)) return;
    const waitMs = this.#waitsMs.get(partition) ?? WAIT_MS;
    const resign = (): void => {
      this.#waiting.delete(partition);
      if (!this.#isStranded(partition)) return;
      this.#waitsMs.set(partition, Math.min(WAIT_MS_MAX, 2 * waitMs));
      const { topic, partition: index, image: { elr } } = partition;
      log("warn", "This leader reaches no follower, and hands the partition over. Check its network", { topic, partition: index, elr });
      partition.resign();
    };
    this.#waiting.set(partition, this.#timers.after(waitMs, resign, false));
  }

  /** A leader with the only copy of records that it has acknowledged with `acks=1` stays. Its successor would remove them. */
  #isStranded({ isLeader, image, hasUncommittedAcks }: LocalPartition): boolean {
    const isAloneInSync = isLeader && image.isr.length === 1;
    if (!isAloneInSync || hasUncommittedAcks) return false;
    return image.elr.some((id) => this.#isCutOff(id) && !isDoubtful(image, id));
  }
}
