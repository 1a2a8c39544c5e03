/**
 * Kafka API that returns disk usage per data directory and partition.
 * Source: KIP-113, KIP-827 (volume sizes).
 */
import {
  api,
  array,
  bool,
  type Draft,
  type Infer,
  int16,
  int32,
  int64,
  message,
  nullable,
  optional,
  since,
  string,
  struct,
  tagged,
} from "../schema/mod.ts";

export const DescribeLogDirsRequest = message({
  name: "DescribeLogDirsRequest",
  apiKey: 35,
  versions: [1, 5],
  flexible: 2,
  fields: {
    /** Partitions to describe, or null for all. */
    topics: nullable(array({ topic: string, partitions: array(int32) })),
  },
});
export type DescribeLogDirsRequest = Infer<typeof DescribeLogDirsRequest>;

const Damage = struct({
  found: optional(int32, 0),
  repaired: optional(int32, 0),
  unrepaired: optional(array({ topic: string, partition: int32, offset: int64, nextOffset: int64, state: string }), []),
});

export const DescribeLogDirsResponse = message({
  name: "DescribeLogDirsResponse",
  apiKey: 35,
  versions: [1, 5],
  flexible: 2,
  fields: {
    throttleTimeMs: optional(int32, 0),
    errorCode: since(3, int16),
    results: array({
      errorCode: int16,
      logDir: string,
      topics: array({
        name: string,
        partitions: array({ partitionIndex: int32, partitionSize: int64, offsetLag: int64, isFutureKey: bool }),
      }),
      /** Size of the volume that contains the directory, -1 if unknown. */
      totalBytes: since(4, int64, -1),
      usableBytes: since(4, int64, -1),
      isCordoned: since(5, bool, false),
      /** Only Barnabas sends this field, and only after it has found damage. Other clients skip it (decision 37). */
      damage: tagged(10_000, 2, Damage),
    }),
  },
});
export type DescribeLogDirsResponse = Draft<typeof DescribeLogDirsResponse>;

export const DescribeLogDirs = api("DescribeLogDirs", DescribeLogDirsRequest, DescribeLogDirsResponse);
