/** Functions that create the result of an append. */
import type { KafkaErrorName } from "../../protocol/errors.ts";
import type { Int64 } from "../../protocol/int64.ts";
import type { PartitionLog } from "../../storage/types.ts";
import type { AppendResult, Partition } from "../types.ts";

export function accepted({ logStartOffset }: PartitionLog, baseOffset: number, lastOffset: number, logAppendTimeMs: Int64): AppendResult {
  return { ok: true, baseOffset, lastOffset, logAppendTimeMs, logStartOffset };
}

export function refused({ topic, partition }: Partition, error: KafkaErrorName, why: string): AppendResult {
  return { ok: false, error, message: `Cannot append to "${topic}-${partition}": ${why}`, recordErrors: [] };
}
