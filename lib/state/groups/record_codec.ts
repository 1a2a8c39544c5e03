/**
 * Encodes group records in the versions that Apache Kafka 4.4.0 writes, so that Kafka's tools and lag exporters can read them. Unknown
 * kinds of records are skipped, because a newer broker may have written them.
 */
import {
  decode,
  DecodeError,
  encode,
  GROUP_METADATA_KEY_TYPE,
  GroupMetadataKey,
  GroupMetadataValue,
  OFFSET_COMMIT_KEY_TYPES,
  OffsetCommitKey,
  OffsetCommitValue,
  Reader,
  SHARE_GROUP_KEY_TYPES,
  Writer,
} from "../../protocol/mod.ts";
import { decodeConsumerRecord, encodeConsumerRecord } from "./consumer/record_codec.ts";
import { decodeShareRecord, encodeShareRecord, isShareRecord } from "./share/record_codec.ts";
import type { CommittedOffset, GroupRecord, StoredGroup } from "./types.ts";

const OFFSET_VALUE_VERSION = 4;
/** The only version of OffsetCommitValue that can store an expiry time. */
const EXPIRING_OFFSET_VALUE_VERSION = 1;
const GROUP_VALUE_VERSION = 3;

export interface RecordBytes {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
}

/** Encodes a record. @throws {EncodeError} If a string is too long. */
export function encodeGroupRecord(record: GroupRecord): RecordBytes {
  const writer = new Writer(256);
  if (record.kind === "offset") {
    writer.int16(OFFSET_COMMIT_KEY_TYPES.current);
    encode(OffsetCommitKey, 0, { group: record.groupId, topic: record.topic, partition: record.partition }, writer);
    return { key: writer.finishJoined(), value: record.value === null ? null : offsetValue(record.value, writer) };
  }
  if (isShareRecord(record)) return encodeShareRecord(record, writer);
  if (record.kind !== "group") return encodeConsumerRecord(record, writer);
  writer.int16(GROUP_METADATA_KEY_TYPE);
  encode(GroupMetadataKey, 0, { group: record.groupId }, writer);
  return { key: writer.finishJoined(), value: record.value === null ? null : groupValue(record.value, writer) };
}

function offsetValue(committed: CommittedOffset, writer: Writer): Uint8Array {
  const version = committed.expireTimestampMs === -1 ? OFFSET_VALUE_VERSION : EXPIRING_OFFSET_VALUE_VERSION;
  writer.int16(version);
  encode(OffsetCommitValue, version, {
    offset: committed.offset,
    leaderEpoch: committed.leaderEpoch,
    metadata: committed.metadata,
    commitTimestamp: committed.commitTimestampMs,
    expireTimestamp: committed.expireTimestampMs,
    topicId: committed.topicId,
  }, writer);
  return writer.finishJoined();
}

function groupValue(group: StoredGroup, writer: Writer): Uint8Array {
  writer.int16(GROUP_VALUE_VERSION);
  encode(GroupMetadataValue, GROUP_VALUE_VERSION, {
    protocolType: group.protocolType,
    generation: group.generation,
    protocol: group.protocolName,
    leader: group.leader,
    currentStateTimestamp: group.stateTimestampMs,
    members: group.members.map((member) => ({
      memberId: member.memberId,
      groupInstanceId: member.instanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      rebalanceTimeout: member.rebalanceTimeoutMs,
      sessionTimeout: member.sessionTimeoutMs,
      subscription: member.subscription,
      assignment: member.assignment,
    })),
  }, writer);
  return writer.finishJoined();
}

/** Decodes a record. Returns null for unknown kinds and versions. @throws {DecodeError} If a record of a known kind is damaged. */
export function decodeGroupRecord(key: Uint8Array, value: Uint8Array | null): GroupRecord | null {
  const reader = new Reader(key);
  const type = reader.int16();
  if (type === OFFSET_COMMIT_KEY_TYPES.legacy || type === OFFSET_COMMIT_KEY_TYPES.current) {
    const { group: groupId, topic, partition } = decode(OffsetCommitKey, 0, reader);
    if (value === null) return { kind: "offset", groupId, topic, partition, value: null };
    const body = new Reader(value);
    const version = versionOf(OffsetCommitValue, body);
    if (version === null) return null;
    const stored = decode(OffsetCommitValue, version, body);
    return {
      kind: "offset",
      groupId,
      topic,
      partition,
      value: {
        offset: stored.offset,
        leaderEpoch: stored.leaderEpoch,
        metadata: stored.metadata,
        commitTimestampMs: stored.commitTimestamp,
        expireTimestampMs: stored.expireTimestamp,
        topicId: stored.topicId,
      },
    };
  }
  if (type !== GROUP_METADATA_KEY_TYPE) {
    const decodeOther = type >= SHARE_GROUP_KEY_TYPES.group ? decodeShareRecord : decodeConsumerRecord;
    return decodeOther(type, reader, value === null ? null : new Reader(value));
  }
  const { group: groupId } = decode(GroupMetadataKey, 0, reader);
  if (value === null) return { kind: "group", groupId, value: null };
  const body = new Reader(value);
  const version = versionOf(GroupMetadataValue, body);
  if (version === null) return null;
  const stored = decode(GroupMetadataValue, version, body);
  return {
    kind: "group",
    groupId,
    value: {
      protocolType: stored.protocolType,
      generation: stored.generation,
      protocolName: stored.protocol,
      leader: stored.leader,
      stateTimestampMs: stored.currentStateTimestamp,
      members: stored.members.map((member) => ({
        memberId: member.memberId,
        instanceId: member.groupInstanceId,
        clientId: member.clientId,
        clientHost: member.clientHost,
        rebalanceTimeoutMs: member.rebalanceTimeout,
        sessionTimeoutMs: member.sessionTimeout,
        subscription: member.subscription,
        assignment: member.assignment,
      })),
    },
  };
}

/**
 * Reads the version of a record value. Returns null if the version is too new for this broker.
 * @throws {DecodeError} If the version is invalid.
 */
function versionOf({ name, minVersion, maxVersion }: typeof OffsetCommitValue | typeof GroupMetadataValue, body: Reader): number | null {
  const version = body.int16();
  if (version < minVersion) throw new DecodeError(name, "version", `is ${version}`, 0);
  return version > maxVersion ? null : version;
}
