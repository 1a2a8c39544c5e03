/**
 * Kafka API that sets the start offsets of a share group without members.
 * Source: KIP-932.
 */
import {
  api,
  array,
  type Draft,
  explanation,
  type Infer,
  int16,
  int32,
  int64,
  message,
  nullable,
  optional,
  string,
  uuid,
} from "../schema/mod.ts";

export const AlterShareGroupOffsetsRequest = message({
  name: "AlterShareGroupOffsetsRequest",
  apiKey: 91,
  versions: [0, 0],
  flexible: 0,
  fields: {
    groupId: string,
    topics: array({ topicName: string, partitions: array({ partitionIndex: int32, startOffset: int64 }) }),
  },
});
export type AlterShareGroupOffsetsRequest = Infer<typeof AlterShareGroupOffsetsRequest>;

export const AlterShareGroupOffsetsResponse = message({
  name: "AlterShareGroupOffsetsResponse",
  apiKey: 91,
  versions: [0, 0],
  flexible: 0,
  fields: {
    throttleTimeMs: optional(int32, 0),
    errorCode: int16,
    errorMessage: optional(nullable(explanation), null),
    responses: array({
      topicName: string,
      topicId: uuid,
      partitions: array({ partitionIndex: int32, errorCode: int16, errorMessage: optional(nullable(explanation), null) }),
    }),
  },
});
export type AlterShareGroupOffsetsResponse = Draft<typeof AlterShareGroupOffsetsResponse>;

export const AlterShareGroupOffsets = api("AlterShareGroupOffsets", AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse);
