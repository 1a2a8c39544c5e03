/**
 * AlterShareGroupOffsets, version 0: sets the start offsets of a share group without members, and creates the group if necessary (KIP-932).
 * - The group forgets the state of all records in these partitions, and delivers each record from the new offset on.
 * - An offset outside of the log becomes its start or its end when the group fetches for the first time.
 */
import {
  AlterShareGroupOffsets,
  type AlterShareGroupOffsetsRequest,
  type AlterShareGroupOffsetsResponse,
  errorCode,
  kafkaError,
  type KafkaErrorName,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import { windowAt } from "../../state/share/mod.ts";
import { groupWriteError, handler, onGroup, type Outcome, topicDenial } from "../../broker/mod.ts";
import type { QueueContext } from "../services.ts";

export const alterShareGroupOffsets = handler<AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse>({
  api: AlterShareGroupOffsets,
  access: onGroup("read"),

  async handle({ groupId, topics }, context: QueueContext) {
    const { shares, controller: { image } } = context.services;
    const refusal = groupId === "" ? { error: "INVALID_GROUP_ID", message: "The group id is empty" } as const : shares.refusal();
    if (refusal !== null) return failure(refusal);
    const responses = topics.map(({ topicName, partitions }) => {
      const denied = topicDenial(context, "read", topicName);
      const topic = denied === null ? image.topics.get(topicName) : undefined;
      const rows = partitions.map(({ partitionIndex, startOffset }) => {
        const problem = topic?.partitions[partitionIndex] === undefined
          ? "UNKNOWN_TOPIC_OR_PARTITION"
          : startOffset < 0
          ? "OFFSET_OUT_OF_RANGE"
          : "NONE";
        const error = denied ?? problem;
        return { partitionIndex, startOffset, errorCode: errorCode(error), errorMessage: error === "NONE" ? null : kafkaError(error).text };
      });
      return { topicName, topicId: topic?.topicId ?? ZERO_UUID, partitions: rows };
    });
    const positions = responses.flatMap(({ topicId, partitions }) =>
      partitions.filter((row) => row.errorCode === 0).map((row) => ({
        topicId,
        partition: row.partitionIndex,
        window: windowAt(row.startOffset),
      }))
    );
    const outcome = await shares.reset(groupId, positions, context.deadline);
    return outcome.error === "NONE" ? { errorCode: 0, responses } : failure(outcome);
  },

  refuse: (_request, error: KafkaErrorName, message) => failure({ error, message }),
});

const failure = ({ error, message }: Outcome): AlterShareGroupOffsetsResponse => (
  { errorCode: errorCode(groupWriteError(error)), errorMessage: message, responses: [] }
);
