/**
 * OffsetDelete, version 0: deletes committed offsets of a group (KIP-496).
 * - The error is UNKNOWN_TOPIC_OR_PARTITION for unknown topics and partitions, and GROUP_SUBSCRIBED_TO_TOPIC for topics that the group
 *   consumes.
 * - A group-level error is reported in the top-level error code, and the response then lists no topics.
 */
import { errorCode, type KafkaErrorName, OffsetDelete, type OffsetDeleteRequest, type OffsetDeleteResponse } from "../../protocol/mod.ts";
import { groupWriteError } from "../error_mapping.ts";
import { both, onGroup, topicDenial } from "../security/access/rules.ts";
import { handler, NO_REPLY } from "../handler.ts";

export const offsetDelete = handler<OffsetDeleteRequest, OffsetDeleteResponse>({
  api: OffsetDelete,

  access: both(onGroup("delete"), async (request, context, next) => {
    const { permitted = [], denied = [] } = Object.groupBy(
      request.topics,
      ({ name }) => topicDenial(context, "read", name) === null ? "permitted" : "denied",
    );
    const response = await next.handle({ ...request, topics: permitted }, context);
    if (response === NO_REPLY || response.errorCode !== 0) return response;
    const refused = denied.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: errorCode("TOPIC_AUTHORIZATION_FAILED") })),
    }));
    return { ...response, topics: [...response.topics, ...refused] };
  }),

  async handle(request, { services, deadline }) {
    const exists = (topic: string, partition: number) =>
      partition >= 0 && partition < (services.controller.image.topics.get(topic)?.partitions.length ?? 0);
    const topics = request.topics.map(({ name, partitions }) => ({
      topic: name,
      partitions: partitions.map(({ partitionIndex }) => partitionIndex).filter((partition) => exists(name, partition)),
    }));
    const reply = await services.groups.deleteOffsets({ groupId: request.groupId, topics }, deadline);
    if (reply.error !== "NONE") return { errorCode: errorCode(groupWriteError(reply.error)), topics: [] };
    return {
      errorCode: 0,
      topics: request.topics.map(({ name, partitions }, i) => {
        const errors = new Map<number, KafkaErrorName>(reply.topics[i]?.partitions.map(({ partition, error }) => [partition, error]));
        return {
          name,
          partitions: partitions.map(({ partitionIndex }) => ({
            partitionIndex,
            errorCode: errorCode(errors.get(partitionIndex) ?? "UNKNOWN_TOPIC_OR_PARTITION"),
          })),
        };
      }),
    };
  },

  refuse: (_request, error) => ({ errorCode: errorCode(error), topics: [] }),
});
