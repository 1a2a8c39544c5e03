/**
 * Decides when to commit offsets: on request, periodically, and before partitions are revoked. `OffsetCommits` sends the requests.
 *
 * Only offsets of processed records are committed. A record counts as processed once the application asks for more records.
 */
import type { Deadline, Io, Timer } from "../../../io/mod.ts";
import { logOf } from "../../../telemetry/mod.ts";
import { failureOf, KafkaError } from "../../errors.ts";
import type { ConsumerApi } from "../../types.ts";
import type { AssignedPartition } from "../assigned_partition.ts";
import type { Assignment } from "../assignment.ts";
import type { Membership } from "./membership.ts";
import type { Committer, OffsetCommits, OffsetRow } from "./offset_commits.ts";
import { type KafkaErrorName, partitionKey } from "../../../protocol/mod.ts";
import type { ConsumerSettings } from "../settings.ts";

export interface CommitSchedulerContext {
  readonly io: Io;
  readonly settings: ConsumerSettings;
  readonly commits: OffsetCommits | null;
  assignment(): Assignment;
  /** Returns the group member, or null while partitions are assigned manually. */
  member(): Membership | null;
}

/**
 * Every so many automatic commits include the unchanged offsets. A commit that has timed out can still reach the coordinator, and
 * overwrite a later one.
 */
const FULL_COMMIT_EVERY = 12;

export class CommitScheduler {
  readonly #context: CommitSchedulerContext;
  readonly #log = logOf("client");
  #timer: Timer | null = null;
  #intervals = 0;
  #isCommitting = false;
  #previousCommit: Promise<unknown> = Promise.resolve();

  constructor(context: CommitSchedulerContext) {
    this.#context = context;
  }

  /** Returns the client for offset commits. @throws {KafkaError} if the consumer has no `groupId`. */
  get commits(): OffsetCommits {
    if (this.#context.commits !== null) return this.#context.commits;
    throw new KafkaError("INVALID_GROUP_ID", `Cannot use committed offsets: the consumer has no "groupId"`);
  }

  /**
   * Commits the offsets of all processed records. Commits unchanged offsets again, so that they do not expire at the broker.
   * @throws {KafkaError}
   */
  async commitAll(deadline: Deadline): Promise<void> {
    await this.commit(this.#processedOffsets(this.#context.assignment().partitions.values(), true), deadline);
  }

  /** Returns the offsets and group metadata that a transaction needs to commit this consumer's progress. @throws {KafkaError} */
  offsetsForTransaction(): ReturnType<ConsumerApi["offsetsForTransaction"]> {
    const { settings } = this.#context;
    const member = this.#context.member();
    const action = "commit offsets in a transaction";
    if (settings.groupId === null) throw new KafkaError("INVALID_GROUP_ID", `Cannot ${action}: the consumer has no "groupId"`);
    if (settings.autoCommitIntervalMs !== null) {
      throw new KafkaError("INVALID_CONFIG", `Cannot ${action}: set "autoCommitIntervalMs" of the consumer to null`);
    }
    // Refuse to return offsets without a generation. The coordinator would accept them, although another member may own the partitions.
    if (member !== null && member.committer.generation < 0) throw failureOf("UNKNOWN_MEMBER_ID", action);
    const assignment = this.#context.assignment();
    const owned = new Map(assignment.partitions);
    return {
      group: { groupId: settings.groupId, ...member?.committer },
      offsets: this.#processedOffsets(owned.values(), true),
      // A partition that is assigned again is a new object, and is read again from its committed offset.
      isStillAssigned: (partition) =>
        owned.has(partitionKey(partition)) && assignment.get(partition) === owned.get(partitionKey(partition)),
    };
  }

  /**
   * Commits offsets. Commits run one at a time, so that a retry cannot overwrite a later commit.
   * @throws {KafkaError} `REBALANCE_IN_PROGRESS` if a rebalance has assigned one of the partitions to another member.
   */
  async commit(rows: readonly OffsetRow[], deadline: Deadline, isAutomatic = false): Promise<void> {
    const { commits } = this;
    const commit = this.#send(commits, rows, deadline, isAutomatic);
    this.#previousCommit = Promise.allSettled([commit]);
    await commit;
  }

  async #send(commits: OffsetCommits, rows: readonly OffsetRow[], deadline: Deadline, isAutomatic: boolean): Promise<void> {
    const assignment = this.#context.assignment();
    const member = this.#context.member();
    const owned = rows.map((row) => assignment.get(row));
    const seekCounts = owned.map((partition) => partition?.seekCount);
    const generation = member?.committer.generation;
    // Wait only now, so that a rebalance during the wait is noticed.
    await this.#previousCommit;
    const currentCommitter = (): Committer => {
      if (member === null) return { memberId: "", generation: -1, groupInstanceId: null };
      const { committer } = member;
      // An empty group accepts a commit without a generation. It would overwrite the offsets of members that had the partitions meanwhile.
      if (committer.generation < 0 && owned.some((partition) => partition !== undefined)) {
        throw failureOf(
          "UNKNOWN_MEMBER_ID",
          "commit offsets",
          "the consumer has lost its partitions, because it is no longer in its group",
        );
      }
      // Check who owns the partitions, because after a rebalance the coordinator accepts commits even for partitions of other members.
      const lost = committer.generation === generation ? undefined : rows.find((row, i) => !owned[i] || assignment.get(row) !== owned[i]);
      if (lost === undefined) return committer;
      throw new KafkaError(
        "REBALANCE_IN_PROGRESS",
        `Cannot commit "${lost.topic}-${lost.partition}": the partition was assigned to another member before the commit arrived`,
      );
    };
    const onError = (error: KafkaErrorName, committer: Committer): boolean | null => {
      // Do not retry for a deleted topic: retries would delay the rebalance that removes the topic.
      if (isAutomatic && error === "UNKNOWN_TOPIC_OR_PARTITION") return false;
      return member?.onCommitError(error, committer) ?? null;
    };
    await commits.commit(rows, currentCommitter, onError, deadline);
    rows.forEach((row, i) => {
      const assigned = owned[i];
      // The position after a seek must be committed even if it is equal, because other commits from before the seek may follow this one.
      if (assigned !== undefined && assigned.seekCount === seekCounts[i]) assigned.committedOffset = row.offset;
    });
  }

  /** Commits the offsets of partitions that are about to be revoked, if automatic commits are on. Never throws. */
  async commitBeforeRevoke(partitions: Iterable<AssignedPartition>): Promise<void> {
    const { autoCommitIntervalMs, client, maxPollIntervalMs } = this.#context.settings;
    if (autoCommitIntervalMs === null) return;
    await this.#tryCommit(this.#processedOffsets(partitions, false), Math.min(client.requestTimeoutMs, maxPollIntervalMs / 2));
  }

  /** Starts the commit timer if automatic commits are on. */
  start(): void {
    const { autoCommitIntervalMs, client } = this.#context.settings;
    if (autoCommitIntervalMs === null || this.#timer !== null) return;
    this.#timer = this.#context.io.timers.after(autoCommitIntervalMs, () => {
      this.#timer = null;
      this.start();
      const isFull = ++this.#intervals % FULL_COMMIT_EVERY === 0;
      const rows = this.#processedOffsets(this.#context.assignment().partitions.values(), isFull);
      if (this.#isCommitting || rows.length === 0) return;
      this.#isCommitting = true;
      void this.#tryCommit(rows, client.requestTimeoutMs).finally(() => this.#isCommitting = false);
    }, false);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #processedOffsets(partitions: Iterable<AssignedPartition>, includeCommitted: boolean): readonly OffsetRow[] {
    return [...partitions].flatMap(({ topic, partition, committable, committableEpoch, committedOffset }) => {
      if (committable === null || (!includeCommitted && committable === committedOffset)) return [];
      return [{ topic, partition, offset: committable, ...(committableEpoch >= 0 && { leaderEpoch: committableEpoch }) }];
    });
  }

  async #tryCommit(rows: readonly OffsetRow[], budgetMs: number): Promise<void> {
    try {
      await this.commit(rows, this.#context.io.deadlines.in("commit offsets", budgetMs), true);
    } catch (error) {
      this.#log("warn", "Cannot commit offsets: records since the last commit may be read again", {
        ...{ group: this.#context.settings.groupId, cause: String(error) },
      });
    }
  }
}
