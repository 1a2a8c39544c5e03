/**
 * Compares the logs of partitions without a leader (decision 91). The Raft leader does this by itself if only doubtful replicas are left,
 * and for each unclean election.
 */
import { type Deadline, type Io, narrow, type Timer } from "../../io/mod.ts";
import type { NodeId, TopicIdPartition } from "../../protocol/mod.ts";
import type { Raft } from "../../raft/mod.ts";
import {
  COMPARED_LOGS_MIN,
  comparedReplicas,
  type LogEnd,
  type MetadataImage,
  type PartitionImage,
  type PartitionKey,
  type PartitionToElect,
  type TopicImage,
} from "../../state/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import type { Proposals } from "../commands/proposals.ts";

/** Asks a node for the ends of its logs. An end is negative or missing if the node does not answer for this partition epoch. */
export type AskLogEnds = (
  node: NodeId,
  partitions: readonly (TopicIdPartition & { readonly partitionEpoch: number })[],
  deadline: Deadline,
) => Promise<readonly LogEnd[]>;

export interface LogElectionsOptions {
  readonly io: Io;
  readonly raft: Raft;
  readonly image: () => MetadataImage;
  readonly proposals: Proposals;
  readonly askLogEnds: AskLogEnds;
}

/** Delay before each comparison. The replicas answer only when they have the same metadata as this node. */
const DELAY_MS = 20;
const RETRY_MS = 200;
const ANSWER_MS = 5_000;
const ELECTION_MS = 30_000;

const log = logOf("controller");

export class LogElections {
  readonly #options: LogElectionsOptions;
  #timer: Timer | null = null;
  #isClosed = false;

  constructor(options: LogElectionsOptions) {
    this.#options = options;
  }

  /** Schedules an election if enough eligible replicas of a partition run. @param topics the topics that may need one. */
  check(topics: Iterable<TopicImage>, delayMs = DELAY_MS): void {
    const { io, raft } = this.#options;
    if (this.#timer !== null || this.#isClosed) return;
    if (raft.role !== "leader" || this.#electable(topics, false).length === 0) return;
    this.#timer = io.timers.after(delayMs, () => void this.#elect());
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  /** Returns the partitions with the logs that their replicas report. @param partitions null selects all that can have an election. */
  async compare(partitions: readonly PartitionKey[] | null, isUnclean: boolean, deadline: Deadline): Promise<readonly PartitionToElect[]> {
    const { io, askLogEnds } = this.#options;
    const image = this.#options.image();
    const questions = [];
    const compared = [];
    for (const key of partitions ?? this.#electable(image.topics.values(), isUnclean)) {
      const topic = image.topics.get(key.topic);
      const state = topic?.partitions[key.partition];
      const comparison = { partitionEpoch: state?.partitionEpoch ?? -1, logs: [] as (LogEnd & { id: NodeId })[] };
      compared.push({ ...key, comparison });
      if (topic === undefined || state === undefined) continue;
      // Each question shares the list `logs` with its comparison.
      const question = { topicId: topic.topicId, partition: key.partition, ...comparison };
      for (const id of comparedReplicas(image, state, isUnclean)) questions.push({ id, ...question });
    }
    const answerBy = narrow(deadline, "compare logs", io.clock.mono(), ANSWER_MS);
    const byNode = Map.groupBy(questions, ({ id }) => id);
    await Promise.all(Array.from(byNode, async ([id, own]) => {
      const ends = await askLogEnds(id, own, answerBy);
      for (const [at, end] of ends.entries()) if (end.endOffset >= 0) own[at]?.logs.push({ ...end, id });
    }));
    return compared;
  }

  async #elect(): Promise<void> {
    const { io, image, proposals } = this.#options;
    const deadline = io.deadlines.in("elect the best logs", ELECTION_MS);
    try {
      const partitions = await this.compare(null, false, deadline);
      const elections = await proposals.propose({ kind: "electLeaders", partitions, isUnclean: false }, deadline);
      const elected = elections.filter(({ row }) => row.ok);
      if (elected.length > 0) log("info", "Elected the replicas with the best logs after a crash", { partitions: elected.length });
    } catch (error) {
      if (!this.#isClosed) log("warn", "Cannot elect the replicas with the best logs", { cause: String(error) });
    }
    this.#timer = null;
    this.check(image().topics.values(), RETRY_MS);
  }

  #electable(topics: Iterable<TopicImage>, isUnclean: boolean): readonly PartitionKey[] {
    const image = this.#options.image();
    const logsMin = isUnclean ? 1 : COMPARED_LOGS_MIN;
    const isElectable = (state: PartitionImage) => comparedReplicas(image, state, isUnclean).length >= logsMin;
    return [...topics].flatMap(({ name, partitions }) =>
      partitions.filter(isElectable).map(({ partition }) => ({ topic: name, partition }))
    );
  }
}
