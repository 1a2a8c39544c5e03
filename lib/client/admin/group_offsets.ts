/**
 * Reads and changes the committed offsets of groups. Identifies topics by name instead of id, so that the offsets of a deleted topic can
 * still be changed.
 */
import { exactOffset, expectNoError, failureOf } from "../errors.ts";
import { atCoordinator } from "../routes.ts";
import type { Outcome, PartitionOutcome } from "../admin_types.ts";
import type { OffsetAndMetadata, TopicPartition } from "../types.ts";
import { OffsetCommit, OffsetDelete, OffsetFetch, partitionKey, ZERO_UUID } from "../../protocol/mod.ts";
import { byTopic } from "./at_leaders.ts";
import type { AdminContext } from "./context.ts";
import { eachOutcome, noAnswer, outcomeOf } from "./outcomes.ts";

/** Last version of OffsetCommit and OffsetFetch that identifies topics by name. */
const BY_NAME_MAX = 9;
/** First version of OffsetFetch that accepts several groups per request. */
const SEVERAL_GROUPS_SINCE = 8;

export async function listGroupOffsets(
  admin: AdminContext,
  group: string,
  partitions: readonly TopicPartition[] | null,
): Promise<readonly (TopicPartition & OffsetAndMetadata)[]> {
  const { cluster } = admin;
  const deadline = admin.deadline("list group offsets");
  const topics = partitions === null ? null : byTopic(partitions).map(([name, rows]) => ({
    name,
    topicId: ZERO_UUID,
    partitionIndexes: rows.map((row) => row.partition),
  }));
  return await atCoordinator(cluster, "group", group, deadline, async (node) => {
    const version = await cluster.versionOf(node, OffsetFetch, deadline) ?? OffsetFetch.maxVersion;
    const reply = await cluster.call(node, OffsetFetch, { groupId: group, topics, groups: [{ groupId: group, topics }] }, {
      deadline,
      maxVersion: BY_NAME_MAX,
    });
    const one = version >= SEVERAL_GROUPS_SINCE ? reply.groups.find(({ groupId }) => groupId === group) : reply;
    if (one === undefined) throw failureOf("UNKNOWN_SERVER_ERROR", `list the offsets of group "${group}"`, "the broker left it out");
    expectNoError(one.errorCode, `list the offsets of group "${group}"`);
    return one.topics.flatMap(({ name: topic, partitions }) =>
      partitions.filter(({ errorCode, committedOffset, partitionIndex }) => {
        expectNoError(errorCode, `read the offset of group "${group}" in "${topic}-${partitionIndex}"`);
        return committedOffset >= 0;
      }).map(({ partitionIndex: partition, committedOffset, committedLeaderEpoch: leaderEpoch, metadata }) => ({
        topic,
        partition,
        offset: exactOffset(committedOffset, `read the offset of group "${group}" in "${topic}-${partition}"`),
        ...leaderEpoch >= 0 ? { leaderEpoch } : {},
        metadata: metadata ?? "",
      }))
    );
  });
}

export function alterGroupOffsets(
  admin: AdminContext,
  group: string,
  offsets: readonly (TopicPartition & OffsetAndMetadata)[],
): Promise<readonly PartitionOutcome<void>[]> {
  return atGroup(admin, group, "set", offsets, async (node, pending, deadline) => {
    const { topics } = await admin.cluster.call(node, OffsetCommit, {
      groupId: group,
      memberId: "",
      topics: byTopic(pending).map(([name, rows]) => ({
        name,
        topicId: ZERO_UUID,
        partitions: rows.map(({ partition, offset, leaderEpoch = -1, metadata = "" }) => ({
          partitionIndex: partition,
          committedOffset: offset,
          committedLeaderEpoch: leaderEpoch,
          committedMetadata: metadata,
        })),
      })),
    }, { deadline, maxVersion: BY_NAME_MAX });
    return topics;
  });
}

export function deleteGroupOffsets(
  admin: AdminContext,
  group: string,
  partitions: readonly TopicPartition[],
): Promise<readonly PartitionOutcome<void>[]> {
  return atGroup(admin, group, "delete", partitions, async (node, pending, deadline) => {
    const { errorCode, topics } = await admin.cluster.call(node, OffsetDelete, {
      groupId: group,
      topics: byTopic(pending).map(([name, rows]) => ({ name, partitions: rows.map((row) => ({ partitionIndex: row.partition })) })),
    }, { deadline });
    expectNoError(errorCode, `delete offsets of group "${group}"`);
    return topics;
  });
}

type TopicRows = readonly {
  readonly name: string;
  readonly partitions: readonly { readonly partitionIndex: number; readonly errorCode: number; readonly errorMessage?: string | null }[];
}[];

/** Changes offsets of a group, with one result per partition. Retries partitions with a retriable error. */
export async function atGroup<Item extends TopicPartition>(
  admin: AdminContext,
  group: string,
  verb: "set" | "delete",
  items: readonly Item[],
  send: (node: number, items: readonly Item[], deadline: { readonly op: string; readonly at: number }) => Promise<TopicRows>,
): Promise<readonly PartitionOutcome<void>[]> {
  const { cluster } = admin;
  const deadline = admin.deadline(`${verb} group offsets`);
  const outcomes = await eachOutcome(cluster, deadline, items, async (pending, track) => {
    const topics = await atCoordinator(cluster, "group", group, deadline, (node) => track(send(node, pending, deadline)));
    const rows = new Map(
      topics.flatMap(({ name: topic, partitions }) =>
        partitions.map((row) => [partitionKey({ topic, partition: row.partitionIndex }), row] as const)
      ),
    );
    return pending.map((item): Outcome<void> => {
      const action = `${verb} the offset of group "${group}" in "${item.topic}-${item.partition}"`;
      const row = rows.get(partitionKey(item));
      if (row === undefined) return noAnswer(action);
      const outcome = outcomeOf(row.errorCode, action, row.errorMessage ?? null, () => undefined);
      if (!outcome.ok && outcome.error.retriable) cluster.forgetCoordinator("group", group);
      return outcome;
    });
  });
  return items.map(({ topic, partition }, i) => ({ topic, partition, ...outcomes[i]! }));
}
