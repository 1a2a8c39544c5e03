/**
 * Moves leadership back to each partition's preferred (first) replica, `delayMs` after that replica is in sync again. Without this, one
 * broker would lead all partitions after a rolling restart. Runs only on the Raft leader.
 */
import type { Io, Timer } from "../io/mod.ts";
import type { Raft } from "../raft/mod.ts";
import type { Election, MetadataImage, TopicImage } from "../state/mod.ts";
import { logOf } from "../telemetry/mod.ts";

export interface PreferredLeadersOptions {
  readonly io: Io;
  readonly raft: Raft;
  readonly image: () => MetadataImage;
  readonly elect: () => Promise<readonly Election[]>;
  /** Delay after which an in-sync preferred leader is elected. */
  readonly delayMs: number;
}

const log = logOf("controller");

export class PreferredLeaders {
  readonly #options: PreferredLeadersOptions;
  #timer: Timer | null = null;
  #isClosed = false;

  constructor(options: PreferredLeadersOptions) {
    this.#options = options;
  }

  /** Schedules an election if the preferred leader of a partition could take over. @param topics the topics that have changed. */
  check(topics: Iterable<TopicImage>): void {
    if (this.#timer !== null || this.#isClosed || this.#options.raft.role !== "leader" || !isImbalanced(topics)) return;
    this.#timer = this.#options.io.timers.after(this.#options.delayMs, () => void this.#elect());
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  async #elect(): Promise<void> {
    const { raft, elect, image } = this.#options;
    if (raft.role === "leader") {
      try {
        const elected = await elect();
        if (elected.length > 0) log("info", "Preferred leaders lead their partitions again", { partitions: elected.length });
      } catch (error) {
        log("warn", "Cannot elect the preferred leaders", { cause: String(error) });
      }
    }
    this.#timer = null;
    this.check(image().topics.values());
  }
}

function isImbalanced(topics: Iterable<TopicImage>): boolean {
  for (const { partitions } of topics) {
    for (const { leader, replicas, isr } of partitions) if (leader !== replicas[0] && isr.some((id) => id === replicas[0])) return true;
  }
  return false;
}
