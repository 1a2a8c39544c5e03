/**
 * Decides whether a partition appends the batch of an idempotent or transactional producer, and builds the results of appends.
 * Sources: KIP-98, KIP-890.
 */
import type { Int64, KafkaErrorName } from "../../protocol/mod.ts";
import { isTransactional, readBatchHeader } from "../../protocol/records/mod.ts";
import type { PartitionLog } from "../../storage/types.ts";
import { SEQUENCE_ERRORS } from "../errors.ts";
import type { AppendOptions, AppendResult, Partition } from "../types.ts";

/**
 * Returns null if the batch must be appended. Otherwise returns the result for the producer: an error, or the offsets of a duplicate.
 * @param usesLogAppendTime whether the result of a duplicate includes the time at which it was appended.
 */
export function checkProducerBatch(
  partition: Partition,
  log: PartitionLog,
  batch: Uint8Array,
  options: AppendOptions,
  usesLogAppendTime: boolean,
): AppendResult | null {
  const sequence = log.checkSequence(batch, options.isNewEpoch);
  if (sequence.kind === "duplicate") {
    return accepted(partition, sequence.baseOffset, sequence.lastOffset, usesLogAppendTime ? sequence.timestamp : -1);
  }
  if (sequence.kind !== "append") return refused(partition, SEQUENCE_ERRORS[sequence.kind], sequence.detail);
  if (options.internal) return null;

  const header = readBatchHeader(batch);
  const { producerId, producerEpoch } = header;
  if (isTransactional(header) && !log.isInTransaction(producerId, producerEpoch) && options.join?.isValid !== true) {
    return refused(partition, "INVALID_TXN_STATE", `producer ${producerId} has no open transaction in this partition`);
  }
  if (sequence.lacksEarlierBatches === true) {
    const refusal = partition.firstBatches.refusalOf(header, partition.mayHaveFormerLeader && options.acks === -1);
    if (refusal !== null) return refused(partition, refusal.error, refusal.why);
  }
  partition.firstBatches.forget(producerId);
  return null;
}

export function accepted({ logStartOffset }: Partition, baseOffset: number, lastOffset: number, logAppendTimeMs: Int64): AppendResult {
  return { ok: true, baseOffset, lastOffset, logAppendTimeMs, logStartOffset };
}

export function refused({ topic, partition }: Partition, error: KafkaErrorName, why: string): AppendResult {
  return { ok: false, error, message: `Cannot append to "${topic}-${partition}": ${why}`, recordErrors: [] };
}
