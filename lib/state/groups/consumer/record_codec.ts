/**
 * Encodes consumer group records in the format of Apache Kafka 4.4.0, so that Kafka's tools can read them. Each key starts with the record
 * type (int16). Each value starts with its version (int16), which is always 0.
 */
import {
  CONSUMER_GROUP_KEY_TYPES,
  ConsumerGroupCurrentMemberAssignmentKey,
  ConsumerGroupCurrentMemberAssignmentValue,
  ConsumerGroupMemberMetadataKey,
  ConsumerGroupMemberMetadataValue,
  ConsumerGroupMetadataKey,
  ConsumerGroupMetadataValue,
  ConsumerGroupRegularExpressionKey,
  ConsumerGroupRegularExpressionValue,
  ConsumerGroupTargetAssignmentMemberKey,
  ConsumerGroupTargetAssignmentMemberValue,
  ConsumerGroupTargetAssignmentMetadataKey,
  ConsumerGroupTargetAssignmentMetadataValue,
  decode,
  encode,
  type Infer,
  type Message,
  type Reader,
  type Writer,
} from "../../../protocol/mod.ts";
import type { Uuid } from "../../../protocol/ids.ts";
import { MEMBER_STATES, type MemberAssignment, type MemberState } from "./assignment.ts";
import { listOf, type OwnedPartitions, partitionsOf } from "./partitions.ts";
import type { ConsumerGroupRecord, StoredMember } from "./types.ts";

const VERSION = 0;
const { metadata, memberMetadata, targetAssignmentMetadata, targetAssignmentMember, currentMemberAssignment, regularExpression } =
  CONSUMER_GROUP_KEY_TYPES;

/** Encodes a record as key and value bytes. The value is null for a tombstone. */
export function encodeConsumerRecord(record: ConsumerGroupRecord, writer: Writer): { key: Uint8Array; value: Uint8Array | null } {
  const bytes = <T>(prefix: number, message: Message<unknown, T>, fields: T): Uint8Array => {
    writer.int16(prefix);
    encode(message, VERSION, fields, writer);
    return writer.finishJoined();
  };
  const { groupId } = record;
  switch (record.kind) {
    case "consumerGroup":
      return {
        key: bytes(metadata, ConsumerGroupMetadataKey, { groupId }),
        value: record.value && bytes(VERSION, ConsumerGroupMetadataValue, record.value),
      };
    case "consumerMember":
      return {
        key: bytes(memberMetadata, ConsumerGroupMemberMetadataKey, { groupId, memberId: record.memberId }),
        value: record.value && bytes(VERSION, ConsumerGroupMemberMetadataValue, memberFields(record.value)),
      };
    case "consumerRegex":
      return {
        key: bytes(regularExpression, ConsumerGroupRegularExpressionKey, { groupId, regularExpression: record.regex }),
        value: record.value &&
          bytes(VERSION, ConsumerGroupRegularExpressionValue, { ...record.value, timestamp: record.value.timestampMs }),
      };
    case "consumerTarget":
      return {
        key: bytes(targetAssignmentMetadata, ConsumerGroupTargetAssignmentMetadataKey, { groupId }),
        value: record.value && bytes(VERSION, ConsumerGroupTargetAssignmentMetadataValue, {
          assignmentEpoch: record.value.epoch,
          assignmentTimestamp: record.value.timestampMs,
        }),
      };
    case "consumerTargetMember":
      return {
        key: bytes(targetAssignmentMember, ConsumerGroupTargetAssignmentMemberKey, { groupId, memberId: record.memberId }),
        value: record.value && bytes(VERSION, ConsumerGroupTargetAssignmentMemberValue, { topicPartitions: listOf(record.value) }),
      };
    case "consumerAssignment":
      return {
        key: bytes(currentMemberAssignment, ConsumerGroupCurrentMemberAssignmentKey, { groupId, memberId: record.memberId }),
        value: record.value && bytes(VERSION, ConsumerGroupCurrentMemberAssignmentValue, {
          memberEpoch: record.value.epoch,
          previousMemberEpoch: record.value.previousEpoch,
          state: MEMBER_STATES[record.value.state],
          assignedPartitions: ownedList(record.value.assigned),
          partitionsPendingRevocation: ownedList(record.value.revoking),
        }),
      };
  }
}

function memberFields({ topicNames, topicRegex, assignor, classic, ...stored }: StoredMember) {
  return {
    ...stored,
    subscribedTopicNames: topicNames,
    subscribedTopicRegex: topicRegex,
    serverAssignor: assignor,
    classicMemberMetadata: classic && { sessionTimeoutMs: classic.sessionTimeoutMs, supportedProtocols: classic.protocols },
  };
}

function ownedList(owned: OwnedPartitions) {
  return listOf(owned).map(({ topicId, partitions }) => ({
    topicId,
    partitions,
    assignmentEpochs: partitions.map((partition) => owned.get(topicId)!.get(partition)!),
  }));
}

/** Decodes a record. Returns null for unknown types and versions. @param value The reader of the value, or null for a tombstone. */
export function decodeConsumerRecord(type: number, key: Reader, value: Reader | null): ConsumerGroupRecord | null {
  const keyOf = <T>(message: Message<T>): T => decode(message, VERSION, key);
  const valueOf = <T>(message: Message<T>): T | null => value && decode(message, VERSION, value);
  if (value !== null && value.int16() !== VERSION) return null;
  switch (type) {
    case metadata:
      return { kind: "consumerGroup", ...keyOf(ConsumerGroupMetadataKey), value: valueOf(ConsumerGroupMetadataValue) };
    case memberMetadata: {
      const stored = valueOf(ConsumerGroupMemberMetadataValue);
      return { kind: "consumerMember", ...keyOf(ConsumerGroupMemberMetadataKey), value: stored && storedMember(stored) };
    }
    case regularExpression: {
      const { groupId, regularExpression } = keyOf(ConsumerGroupRegularExpressionKey);
      const stored = valueOf(ConsumerGroupRegularExpressionValue);
      return { kind: "consumerRegex", groupId, regex: regularExpression, value: stored && { ...stored, timestampMs: stored.timestamp } };
    }
    case targetAssignmentMetadata: {
      const stored = valueOf(ConsumerGroupTargetAssignmentMetadataValue);
      return {
        kind: "consumerTarget",
        ...keyOf(ConsumerGroupTargetAssignmentMetadataKey),
        value: stored && { epoch: stored.assignmentEpoch, timestampMs: stored.assignmentTimestamp },
      };
    }
    case targetAssignmentMember: {
      const stored = valueOf(ConsumerGroupTargetAssignmentMemberValue);
      return {
        kind: "consumerTargetMember",
        ...keyOf(ConsumerGroupTargetAssignmentMemberKey),
        value: stored && partitionsOf(stored.topicPartitions),
      };
    }
    case currentMemberAssignment: {
      const stored = valueOf(ConsumerGroupCurrentMemberAssignmentValue);
      return {
        kind: "consumerAssignment",
        ...keyOf(ConsumerGroupCurrentMemberAssignmentKey),
        value: stored && storedAssignment(stored),
      };
    }
    default:
      return null;
  }
}

function storedMember(stored: ConsumerGroupMemberMetadataValue): StoredMember {
  const { instanceId, rackId, clientId, clientHost, rebalanceTimeoutMs, classicMemberMetadata: classic } = stored;
  return {
    instanceId,
    rackId,
    clientId,
    clientHost,
    rebalanceTimeoutMs,
    topicNames: stored.subscribedTopicNames,
    topicRegex: stored.subscribedTopicRegex ?? "",
    assignor: stored.serverAssignor,
    classic: classic && { sessionTimeoutMs: classic.sessionTimeoutMs, protocols: classic.supportedProtocols },
  };
}

function storedAssignment(stored: Infer<typeof ConsumerGroupCurrentMemberAssignmentValue>): MemberAssignment {
  const { memberEpoch: epoch, previousMemberEpoch: previousEpoch, assignedPartitions, partitionsPendingRevocation } = stored;
  const state = (Object.keys(MEMBER_STATES) as MemberState[]).find((name) => MEMBER_STATES[name] === stored.state) ?? "stable";
  return { epoch, previousEpoch, state, assigned: owned(assignedPartitions), revoking: owned(partitionsPendingRevocation) };
}

/**
 * Converts a record's partition list to `OwnedPartitions`. Records from older Kafka versions have no assignment epochs, so these default to
 * 0. The member can then commit offsets with any of its past member epochs.
 */
function owned(list: Infer<typeof ConsumerGroupCurrentMemberAssignmentValue>["assignedPartitions"]): OwnedPartitions {
  return new Map(list.map(({ topicId, partitions, assignmentEpochs }): [Uuid, ReadonlyMap<number, number>] => [
    topicId,
    new Map(partitions.map((partition, index) => [partition, assignmentEpochs?.[index] ?? 0])),
  ]));
}
