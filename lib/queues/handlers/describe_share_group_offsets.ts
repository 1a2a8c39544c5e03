/**
 * DescribeShareGroupOffsets, versions 0-1: the start offsets of share groups (KIP-932), and since v1 their lag (KIP-1226).
 * - The lag is the number of unfinished records. It is -1 if the leader of the partition does not respond.
 * - As in Kafka, the offset of an unknown group, topic or partition is -1.
 * - Without a list of topics, the response has those that the client may describe.
 */
import {
  DescribeShareGroupOffsets,
  type DescribeShareGroupOffsetsRequest,
  type DescribeShareGroupOffsetsResponse,
  errorCode,
  type KafkaErrorName,
  OFFSETS_TOPIC,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import { windowStart } from "../../state/share/mod.ts";
import { confirmLeadership, denial, fewRepeats, handler, leadershipOf, maySee, perItem, topicDenial } from "../../broker/mod.ts";
import type { QueueContext } from "../services.ts";
import type { PartitionProgress } from "../types.ts";

type Group = DescribeShareGroupOffsetsRequest["groups"][number];
type GroupRow = DescribeShareGroupOffsetsResponse["groups"][number];

export const describeShareGroupOffsets = handler<DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse>({
  api: DescribeShareGroupOffsets,
  access: perItem("groups", "groups", ({ groupId }, context) => denial(context, "describe", "group", groupId)),

  async handle({ groups }, context: QueueContext) {
    const isNew = fewRepeats();
    return { groups: await Promise.all(groups.filter(({ groupId }) => isNew(groupId)).map((group) => describe(group, context))) };
  },

  refuse: ({ groups }, error, message) => ({ groups: groups.map(({ groupId }) => errorRow(groupId, error, message)) }),
});

async function describe({ groupId, topics }: Group, context: QueueContext): Promise<GroupRow> {
  const { shares, groups, partitions, controller: { image } } = context.services;
  const stored = partitions.byName(OFFSETS_TOPIC, groups.partitionFor(groupId));
  const leadership = stored === null ? [] : [leadershipOf(stored)];
  const progress = await shares.progress(groupId, context.deadline);
  if (!progress.ok) return errorRow(groupId, progress.error, progress.message);
  if (!leadership.every(await confirmLeadership(leadership, context))) return errorRow(groupId, "NOT_COORDINATOR", null);
  const byTopic = Map.groupBy(progress.value ?? [], ({ topic }) => topic);
  const wanted = topics ?? Array.from(byTopic, ([topicName, own]) => ({ topicName, partitions: own.map(({ partition }) => partition) }))
    .filter(({ topicName }) => maySee(context, "topic", topicName));
  const indexed = new Map(Array.from(byTopic, ([name, own]) => [name, new Map(own.map((row) => [row.partition, row]))]));
  const rows = wanted.map(({ topicName, partitions }) => {
    const error = topicDenial(context, "describe", topicName);
    const known = error === null ? indexed.get(topicName) : undefined;
    return {
      topicName,
      topicId: error === null ? image.topics.get(topicName)?.topicId ?? ZERO_UUID : ZERO_UUID,
      partitions: partitions.map((index) => ({
        partitionIndex: index,
        ...offsetsOf(known?.get(index)),
        errorCode: errorCode(error ?? "NONE"),
      })),
    };
  });
  return { groupId, errorCode: 0, topics: rows };
}

function offsetsOf(progress: PartitionProgress | undefined) {
  if (progress === undefined) return { startOffset: -1, leaderEpoch: 0, lag: -1 };
  const { window, backlog } = progress;
  const lag = backlog === null ? -1 : backlog.waiting + backlog.inProgress + backlog.delayed + backlog.pendingDeadLetters;
  return { startOffset: windowStart(window), leaderEpoch: Math.max(0, window.leaderEpoch), lag };
}

const errorRow = (groupId: string, error: KafkaErrorName, errorMessage: string | null): GroupRow => (
  { groupId, topics: [], errorCode: errorCode(error), errorMessage }
);
