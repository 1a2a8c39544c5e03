/** Checks of arguments that the producer, the consumer and the admin client share. */
import { KafkaError } from "../errors.ts";
import type { GroupMetadata, OffsetAndMetadata, TopicPartition } from "../types.ts";
import { type Check, check, integer, list, nonEmptyText, nullable, object, objectWith, optional, reject, text } from "./checks.ts";

/** Returns an argument of a method in its normal form. @throws {KafkaError} `INVALID_CONFIG` */
export const argument = <T>(method: string, name: string, expected: Check<T>, value: unknown): T =>
  check(value, expected, name, (why) => new KafkaError("INVALID_CONFIG", `Cannot call ${method}(): ${why}`));

export const OFFSET = integer(0, Number.MAX_SAFE_INTEGER);
export const PARTITION_FIELDS = { topic: text, partition: integer(0) };

export const TOPIC_NAMES: Check<string[]> = (value, name) => {
  const topics = [...new Set(list(nonEmptyText)(value, name))];
  return topics.length > 0 ? topics : reject(name, "is empty, expected at least one topic");
};

export const OFFSETS = list(objectWith<TopicPartition & OffsetAndMetadata>({
  ...PARTITION_FIELDS,
  offset: OFFSET,
  leaderEpoch: optional(integer(-1)),
  metadata: optional(text),
}));

export const GROUP_METADATA = object<GroupMetadata>({
  groupId: nonEmptyText,
  memberId: optional(text),
  generation: optional(integer(-1)),
  groupInstanceId: optional(nullable(text)),
}, { groupId: "consumerGroupId", generation: "generationId memberEpoch" });
