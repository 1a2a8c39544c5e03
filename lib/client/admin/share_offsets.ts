/** Reads and changes the start offsets of share groups. Source: KIP-932, KIP-1226. */
import { AlterShareGroupOffsets, DeleteShareGroupOffsets, DescribeShareGroupOffsets } from "../../protocol/mod.ts";
import type { Outcome, PartitionOutcome, ShareGroupOffset } from "../admin_types.ts";
import { exactOffset, expectNoError, failureOf } from "../errors.ts";
import { atCoordinator } from "../routes.ts";
import type { TopicPartition } from "../types.ts";
import { byTopic } from "./at_leaders.ts";
import type { AdminContext } from "./context.ts";
import { atGroup } from "./group_offsets.ts";
import { byName, eachOutcome, noAnswer, outcomeOf } from "./outcomes.ts";

export function listShareGroupOffsets(admin: AdminContext, group: string): Promise<readonly ShareGroupOffset[]> {
  const { cluster } = admin;
  const deadline = admin.deadline("list group offsets");
  const action = `list the offsets of share group "${group}"`;
  return atCoordinator(cluster, "group", group, deadline, async (node) => {
    const { groups: [row] } = await cluster.call(node, DescribeShareGroupOffsets, { groups: [{ groupId: group, topics: null }] }, {
      deadline,
    });
    if (row === undefined) throw failureOf("UNKNOWN_SERVER_ERROR", action, "the broker left it out");
    expectNoError(row.errorCode, action, row.errorMessage);
    return row.topics.flatMap(({ topicName: topic, partitions }) =>
      partitions.flatMap(({ partitionIndex: partition, startOffset, lag, errorCode, errorMessage }) => {
        expectNoError(errorCode, `${action} in "${topic}-${partition}"`, errorMessage);
        return startOffset < 0 ? [] : [{ topic, partition, offset: exactOffset(startOffset, action), lag: lag < 0 ? null : Number(lag) }];
      })
    );
  });
}

export function alterShareGroupOffsets(
  admin: AdminContext,
  group: string,
  offsets: readonly (TopicPartition & { readonly offset: number })[],
): Promise<readonly PartitionOutcome<void>[]> {
  return atGroup(admin, group, "set", offsets, async (node, pending, deadline) => {
    const topics = byTopic(pending).map(([topicName, rows]) => ({
      topicName,
      partitions: rows.map(({ partition, offset }) => ({ partitionIndex: partition, startOffset: offset })),
    }));
    const reply = await admin.cluster.call(node, AlterShareGroupOffsets, { groupId: group, topics }, { deadline });
    expectNoError(reply.errorCode, `set the offsets of share group "${group}"`, reply.errorMessage);
    return reply.responses.map(({ topicName: name, partitions }) => ({ name, partitions }));
  });
}

export async function deleteShareGroupOffsets(
  admin: AdminContext,
  group: string,
  topics: readonly string[],
): Promise<ReadonlyMap<string, Outcome<void>>> {
  const { cluster } = admin;
  const deadline = admin.deadline("delete group offsets");
  const outcomes = await eachOutcome(
    cluster,
    deadline,
    topics,
    (pending, track) =>
      atCoordinator(cluster, "group", group, deadline, async (node) => {
        const request = { groupId: group, topics: pending.map((topicName) => ({ topicName })) };
        const reply = await track(cluster.call(node, DeleteShareGroupOffsets, request, { deadline }));
        expectNoError(reply.errorCode, `delete offsets of share group "${group}"`, reply.errorMessage);
        return pending.map((topic): Outcome<void> => {
          const action = `delete the offsets of share group "${group}" in "${topic}"`;
          const row = reply.responses.find(({ topicName }) => topicName === topic);
          return row === undefined ? noAnswer(action) : outcomeOf(row.errorCode, action, row.errorMessage, () => undefined);
        });
      }),
  );
  return byName(topics, outcomes);
}
