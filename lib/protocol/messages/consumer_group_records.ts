/**
 * Formats of the `__consumer_offsets` records that store KIP-848 consumer groups. Each key starts with its type, and each value with its
 * version. Source: KIP-848, KIP-1101 (metadata hash), KIP-1251 (assignment epochs).
 */
import {
  anyInt64,
  array,
  bytes,
  type Infer,
  int32,
  int64,
  int8,
  message,
  nullable,
  optional,
  string,
  struct,
  tagged,
  uuid,
} from "../schema/mod.ts";

export const CONSUMER_GROUP_KEY_TYPES = {
  metadata: 3,
  partitionMetadata: 4,
  memberMetadata: 5,
  targetAssignmentMetadata: 6,
  targetAssignmentMember: 7,
  currentMemberAssignment: 8,
  regularExpression: 16,
} as const;

const groupKey = { groupId: string };
const memberKey = { groupId: string, memberId: string };
const topicPartitions = { topicId: uuid, partitions: array(int32) };

export const ConsumerGroupMetadataKey = message({ name: "ConsumerGroupMetadataKey", versions: [0, 0], fields: groupKey });

export const ConsumerGroupMetadataValue = message({
  name: "ConsumerGroupMetadataValue",
  versions: [0, 0],
  flexible: 0,
  fields: {
    epoch: int32,
    /** Hash of the subscribed topics and their partitions. */
    metadataHash: tagged(0, 0, anyInt64, 0),
  },
});

/** Key of a legacy record with a group's partition metadata. Since 4.1, Kafka stores a hash in ConsumerGroupMetadataValue instead. */
export const ConsumerGroupPartitionMetadataKey = message({ name: "ConsumerGroupPartitionMetadataKey", versions: [0, 0], fields: groupKey });

export const ConsumerGroupPartitionMetadataValue = message({
  name: "ConsumerGroupPartitionMetadataValue",
  versions: [0, 0],
  flexible: 0,
  fields: {
    topics: array({
      topicId: uuid,
      topicName: string,
      numPartitions: int32,
      partitionMetadata: array({ partition: int32, racks: array(string) }),
    }),
  },
});

export const ConsumerGroupMemberMetadataKey = message({ name: "ConsumerGroupMemberMetadataKey", versions: [0, 0], fields: memberKey });

export const ConsumerGroupMemberMetadataValue = message({
  name: "ConsumerGroupMemberMetadataValue",
  versions: [0, 0],
  flexible: 0,
  fields: {
    instanceId: nullable(string),
    rackId: nullable(string),
    clientId: string,
    clientHost: string,
    subscribedTopicNames: array(string),
    subscribedTopicRegex: nullable(string),
    rebalanceTimeoutMs: optional(int32, -1),
    serverAssignor: nullable(string),
    /**
     * Null unless the member uses the classic protocol. The encoder writes this field even if it is null, because Kafka would read a
     * missing field as an empty struct.
     */
    classicMemberMetadata: tagged(
      0,
      0,
      nullable(struct({ sessionTimeoutMs: int32, supportedProtocols: array({ name: string, metadata: bytes }) })),
    ),
  },
});
export type ConsumerGroupMemberMetadataValue = Infer<typeof ConsumerGroupMemberMetadataValue>;

export const ConsumerGroupTargetAssignmentMetadataKey = message({
  name: "ConsumerGroupTargetAssignmentMetadataKey",
  versions: [0, 0],
  fields: groupKey,
});

export const ConsumerGroupTargetAssignmentMetadataValue = message({
  name: "ConsumerGroupTargetAssignmentMetadataValue",
  versions: [0, 0],
  flexible: 0,
  fields: { assignmentEpoch: int32, assignmentTimestamp: tagged(0, 0, int64, 0) },
});

export const ConsumerGroupTargetAssignmentMemberKey = message({
  name: "ConsumerGroupTargetAssignmentMemberKey",
  versions: [0, 0],
  fields: memberKey,
});

export const ConsumerGroupTargetAssignmentMemberValue = message({
  name: "ConsumerGroupTargetAssignmentMemberValue",
  versions: [0, 0],
  flexible: 0,
  fields: { topicPartitions: array(topicPartitions) },
});

export const ConsumerGroupCurrentMemberAssignmentKey = message({
  name: "ConsumerGroupCurrentMemberAssignmentKey",
  versions: [0, 0],
  fields: memberKey,
});

/**
 * The partitions of one topic that a member owns. `assignmentEpochs` has the epoch in which each partition was assigned. Older Kafka
 * versions omit that field.
 */
const ownedPartitions = { topicId: uuid, partitions: array(int32), assignmentEpochs: tagged(0, 0, nullable(array(int32)), []) };

export const ConsumerGroupCurrentMemberAssignmentValue = message({
  name: "ConsumerGroupCurrentMemberAssignmentValue",
  versions: [0, 0],
  flexible: 0,
  fields: {
    memberEpoch: int32,
    previousMemberEpoch: int32,
    state: int8,
    assignedPartitions: array(ownedPartitions),
    partitionsPendingRevocation: array(ownedPartitions),
  },
});

export const ConsumerGroupRegularExpressionKey = message({
  name: "ConsumerGroupRegularExpressionKey",
  versions: [0, 0],
  fields: { groupId: string, regularExpression: string },
});

export const ConsumerGroupRegularExpressionValue = message({
  name: "ConsumerGroupRegularExpressionValue",
  versions: [0, 0],
  flexible: 0,
  fields: { topics: array(string), version: int64, timestamp: int64 },
});
