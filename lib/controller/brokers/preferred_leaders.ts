/**
 * Moves the leadership of each partition back to its preferred (first) replica once that replica is in sync again. This rebalances the
 * leaders after a rolling restart. Runs only on the Raft leader.
 */
import type { Io, Timer } from "../../io/mod.ts";
import type { Raft } from "../../raft/mod.ts";
import { type Election, mayElectPreferred, type MetadataImage, type PartitionKey, type TopicImage } from "../../state/mod.ts";
import { logOf } from "../../telemetry/mod.ts";

export interface PreferredLeadersOptions {
  readonly io: Io;
  readonly raft: Raft;
  readonly image: () => MetadataImage;
  readonly elect: (partitions: readonly PartitionKey[]) => Promise<readonly Election[]>;
  /** Delay after which an in-sync preferred leader is elected. */
  readonly delayMs: number;
}

/**
 * Maximum number of partitions in one preferred leader election, as in Apache Kafka. The remaining partitions wait for the next election.
 * Without a limit, the nodes could be so overloaded that they miss heartbeats and get fenced.
 */
const ELECTIONS_MAX = 1_000;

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
    if (this.#timer !== null || this.#isClosed) return;
    if (this.#options.raft.role !== "leader" || withOtherLeader(topics, 1).length === 0) return;
    this.#timer = this.#options.io.timers.after(this.#options.delayMs, () => void this.#elect());
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  async #elect(): Promise<void> {
    const { raft, elect, image } = this.#options;
    const partitions = raft.role === "leader" ? withOtherLeader(image().topics.values(), ELECTIONS_MAX) : [];
    if (partitions.length > 0) {
      try {
        const elected = (await elect(partitions)).filter(({ row }) => row.ok);
        if (elected.length > 0) log("info", "Preferred leaders lead their partitions again", { partitions: elected.length });
      } catch (error) {
        if (!this.#isClosed) log("warn", "Cannot elect the preferred leaders", { cause: String(error) });
      }
    }
    this.#timer = null;
    this.check(image().topics.values());
  }
}

/** Returns up to `countMax` partitions whose preferred leader is in sync but does not lead. */
function withOtherLeader(topics: Iterable<TopicImage>, countMax: number): readonly PartitionKey[] {
  const found: PartitionKey[] = [];
  for (const { name, partitions } of topics) {
    for (const state of partitions) {
      if (mayElectPreferred(state)) found.push({ topic: name, partition: state.partition });
      if (found.length === countMax) return found;
    }
  }
  return found;
}
