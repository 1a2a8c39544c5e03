/**
 * Commits and fetches offsets at the group's coordinator. `CommitScheduler` decides what to commit and when. Source: KIP-320 (leader
 * epochs), KIP-447 (stable offsets), KIP-709.
 */
import type { Deadline } from "../../../io/mod.ts";
import { exactOffset, expectNoError, failureOf, KafkaError } from "../../errors.ts";
import { atCoordinator } from "../../routes.ts";
import type { Cluster, OffsetAndMetadata, TopicPartition } from "../../types.ts";
import { errorName, type KafkaErrorName, OffsetCommit, OffsetFetch, partitionKey, ZERO_UUID } from "../../../protocol/mod.ts";

/** Last version of OffsetCommit and OffsetFetch that identifies topics by name. Later versions use ids. */
const VERSION_MAX = 9;

export type OffsetRow = TopicPartition & OffsetAndMetadata;

/** The group member that commits offsets. */
export interface Committer {
  readonly memberId: string;
  readonly generation: number;
  readonly groupInstanceId: string | null;
}

export class OffsetCommits {
  readonly #cluster: Cluster;
  readonly #groupId: string;

  constructor(cluster: Cluster, groupId: string) {
    this.#cluster = cluster;
    this.#groupId = groupId;
  }

  /**
   * Commits offsets and resolves when the coordinator has stored them.
   * @param currentCommitter returns the member id and generation to use for each attempt.
   * @param onError decides whether to retry after an error. If it returns null, only retriable errors are retried.
   * @throws {KafkaError}
   */
  async commit(
    rows: readonly OffsetRow[],
    currentCommitter: () => Committer,
    onError: (error: KafkaErrorName, committer: Committer) => boolean | null,
    deadline: Deadline,
  ): Promise<void> {
    if (rows.length === 0) return;
    await atCoordinator(this.#cluster, "group", this.#groupId, deadline, async (node) => {
      const committer = currentCommitter();
      const reply = await this.#cluster.call(node, OffsetCommit, {
        groupId: this.#groupId,
        generationIdOrMemberEpoch: committer.generation,
        memberId: committer.memberId,
        groupInstanceId: committer.groupInstanceId,
        topics: byTopic(rows).map(([name, list]) => ({
          name,
          topicId: ZERO_UUID,
          partitions: list.map((row) => ({
            partitionIndex: row.partition,
            committedOffset: row.offset,
            committedLeaderEpoch: row.leaderEpoch ?? -1,
            committedMetadata: row.metadata ?? "",
          })),
        })),
      }, { deadline, maxVersion: VERSION_MAX });
      const failed = reply.topics.flatMap(({ name, partitions }) => partitions.map((row) => ({ name, ...row })))
        .find(({ errorCode }) => errorCode !== 0);
      if (failed === undefined) return;
      const error = errorName(failed.errorCode);
      const failure = failureOf(error, `commit offsets of group "${this.#groupId}" ("${failed.name}-${failed.partitionIndex}")`);
      throw new KafkaError(error, failure.message, { retriable: onError(error, committer) ?? failure.retriable });
    });
  }

  /** Returns the committed offsets. Partitions without a committed offset are missing in the result. @throws {KafkaError} */
  async committed(partitions: readonly TopicPartition[], deadline: Deadline): Promise<ReadonlyMap<string, OffsetAndMetadata>> {
    if (partitions.length === 0) return new Map();
    const topics = byTopic(partitions).map(([name, list]) => ({
      ...{ name, topicId: ZERO_UUID, partitionIndexes: list.map(({ partition }) => partition) },
    }));
    return await atCoordinator(this.#cluster, "group", this.#groupId, deadline, async (node) => {
      const reply = await this.#cluster.call(node, OffsetFetch, {
        groupId: this.#groupId,
        topics,
        groups: [{ groupId: this.#groupId, topics }],
        requireStable: true,
      }, { deadline, maxVersion: VERSION_MAX });
      const action = `read the committed offsets of group "${this.#groupId}"`;
      const group = reply.groups[0];
      expectNoError(group?.errorCode ?? reply.errorCode, action);
      const found = new Map<string, OffsetAndMetadata>();
      for (const { name, partitions: rows } of group?.topics ?? reply.topics) {
        for (const { partitionIndex, committedOffset, committedLeaderEpoch, metadata, errorCode } of rows) {
          expectNoError(errorCode, action);
          if (committedOffset < 0) continue;
          found.set(partitionKey({ topic: name, partition: partitionIndex }), {
            offset: exactOffset(committedOffset, action),
            ...(committedLeaderEpoch >= 0 && { leaderEpoch: committedLeaderEpoch }),
            ...(metadata !== null && metadata !== "" && { metadata }),
          });
        }
      }
      return found;
    });
  }
}

export function byTopic<P extends TopicPartition>(partitions: readonly P[]): readonly (readonly [string, readonly P[]])[] {
  const topics = new Map<string, P[]>();
  for (const one of partitions) {
    const list = topics.get(one.topic);
    if (list) list.push(one);
    else topics.set(one.topic, [one]);
  }
  return [...topics];
}
