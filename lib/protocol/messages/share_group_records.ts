/**
 * Formats of the `__consumer_offsets` records that store share groups. Kafka has other records for them, and a topic of its own. The key
 * types are far from Kafka's, so that its tools skip these records (decision 84).
 */
import { array, bytes, int32, int64, message, nullable, string, uuid } from "../schema/mod.ts";

export const SHARE_GROUP_KEY_TYPES = { group: 10_000, member: 10_001, position: 10_002 } as const;

const key = { versions: [0, 0] } as const;
const value = { versions: [0, 0], flexible: 0 } as const;

export const ShareGroupKey = message({ name: "ShareGroupKey", ...key, fields: { groupId: string } });
export const ShareGroupValue = message({
  name: "ShareGroupValue",
  ...value,
  fields: { topics: array({ topicId: uuid, partitionCount: int32 }) },
});

export const ShareMemberKey = message({ name: "ShareMemberKey", ...key, fields: { groupId: string, memberId: string } });
export const ShareMemberValue = message({
  name: "ShareMemberValue",
  ...value,
  fields: { groupEpoch: int32, rackId: nullable(string), clientId: string, clientHost: string, topicNames: array(string) },
});

export const SharePositionKey = message({ name: "SharePositionKey", ...key, fields: { groupId: string, topicId: uuid, partition: int32 } });
export const SharePositionValue = message({
  name: "SharePositionValue",
  ...value,
  fields: { writer: uuid, sequence: int64, window: bytes },
});
