/**
 * DeleteShareGroupOffsets, version 0: deletes the positions of a share group without members in some topics (KIP-932). If the group reads
 * such a topic again, it starts at `share.auto.offset.reset`.
 */
import {
  DeleteShareGroupOffsets,
  type DeleteShareGroupOffsetsRequest,
  type DeleteShareGroupOffsetsResponse,
  errorCode,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import { groupWriteError, handler, missingGroup, onGroup, type Outcome, topicDenial } from "../../broker/mod.ts";

export const deleteShareGroupOffsets = handler<DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse>({
  api: DeleteShareGroupOffsets,
  access: onGroup("delete"),

  async handle({ groupId, topics }, context) {
    const { groups, controller: { image } } = context.services;
    const { progress } = groups.shareProgress(groupId);
    if (progress === null) return failure(missingGroup(context.services, groupId, "share"));
    const known = new Set(progress.topics.map(({ topicId }) => topicId));
    const responses = topics.map(({ topicName }) => {
      const denied = topicDenial(context, "read", topicName);
      const topicId = denied === null ? image.topics.get(topicName)?.topicId ?? ZERO_UUID : ZERO_UUID;
      if (denied !== null || known.has(topicId)) return { topicName, topicId, errorCode: errorCode(denied ?? "NONE") };
      const errorMessage = topicId === ZERO_UUID ? "The topic does not exist" : "The group has no offsets in this topic";
      return { topicName, topicId: ZERO_UUID, errorCode: errorCode("UNKNOWN_TOPIC_OR_PARTITION"), errorMessage };
    });
    const topicIds = responses.filter((row) => row.errorCode === 0).map(({ topicId }) => topicId);
    const outcome = await groups.changeSharePositions(groupId, { change: "delete", topicIds }, context.deadline);
    return outcome.error === "NONE" ? { errorCode: 0, responses } : failure(outcome);
  },

  refuse: (_request, error, message) => failure({ error, message }),
});

const failure = ({ error, message }: Outcome): DeleteShareGroupOffsetsResponse => (
  { errorCode: errorCode(groupWriteError(error)), errorMessage: message, responses: [] }
);
