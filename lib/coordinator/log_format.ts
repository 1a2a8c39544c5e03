/**
 * Encodes coordinator records as record batches, and decodes the batches of `__consumer_offsets`. Batches are written uncompressed, which
 * is Kafka's default (`offsets.topic.compression.codec`). Compressed batches can still be read.
 */
import { DecodeError } from "../protocol/mod.ts";
import {
  decodeBatch,
  encodeBatch,
  forEachBatch,
  hasValidCrc,
  isControl,
  isTransactional,
  lastOffsetOf,
  readBatchHeader,
  readEndTransactionMarker,
} from "../protocol/records/mod.ts";
import { decodeGroupRecord, type GroupsMachine, type ProducerIdentity, type RecordBytes } from "../state/groups/mod.ts";
import { logOf } from "../telemetry/mod.ts";

/** Target size of a batch. A single record may be larger. */
const BATCH_BYTES_TARGET = 512 * 1024;
/** Limit for decompressed batches, far above anything that a coordinator writes. */
const DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024;

/**
 * Encodes records as one batch, or as several if they are large. Returns no batch if there are no records.
 * @param producer producer whose transaction the records belong to, or null.
 */
export function encodeBatches(records: readonly RecordBytes[], producer: ProducerIdentity | null, nowWallMs: number): Uint8Array[] {
  const transaction = producer === null ? {} : { ...producer, transactional: true };
  const batches: Uint8Array[] = [];
  let open: { key: Uint8Array; value: Uint8Array | null; timestamp: number }[] = [];
  let bytes = 0;
  for (const { key, value } of records) {
    const size = key.length + (value?.length ?? 0);
    if (open.length > 0 && bytes + size > BATCH_BYTES_TARGET) {
      batches.push(encodeBatch({ records: open, ...transaction }));
      open = [];
      bytes = 0;
    }
    open.push({ key, value, timestamp: nowWallMs });
    bytes += size;
  }
  if (open.length > 0) batches.push(encodeBatch({ records: open, ...transaction }));
  return batches;
}

/**
 * Applies the batches of a log to the groups. Skips unknown kinds of records.
 * @returns The offset after the last batch, or -1 if there is no batch.
 * @throws {CorruptRecords}
 * @throws {DecodeError}
 */
export function replayBatches(bytes: Uint8Array, groups: Pick<GroupsMachine, "replay" | "replayMarker">): number {
  let next = -1;
  forEachBatch(bytes, (at) => {
    const header = readBatchHeader(bytes, at);
    next = lastOffsetOf(bytes, at) + 1;
    if (isControl(header)) {
      const marker = readEndTransactionMarker(bytes, at);
      if (marker !== null) groups.replayMarker(header.producerId, marker.type === "commit");
      return;
    }
    for (const record of recordsIn(bytes, at, decodeGroupRecord)) groups.replay(record, isTransactional(header) ? header.producerId : null);
  });
  return next;
}

/**
 * Decodes the records of one batch. Skips malformed records if the checksum shows that they were written so: no coordinator has written
 * them, so no state is lost. Older versions accepted such records from clients.
 * @param decode returns null for an unknown kind of record.
 * @throws {CorruptRecords}
 * @throws {DecodeError} if the batch is damaged.
 */
export function recordsIn<T>(bytes: Uint8Array, at: number, decode: (key: Uint8Array, value: Uint8Array | null) => T | null): readonly T[] {
  const records: T[] = [];
  let skipped = 0;
  for (const { key, value } of decodeBatch(bytes, at, DECOMPRESSED_BYTES_MAX)) {
    try {
      const record = key === null ? null : decode(key, value);
      if (record !== null) records.push(record);
    } catch (error) {
      if (!(error instanceof DecodeError) || (skipped === 0 && !hasValidCrc(bytes, at))) throw error;
      skipped++;
    }
  }
  if (skipped === 0) return records;
  const properties = { count: skipped, offset: readBatchHeader(bytes, at).baseOffset };
  logOf("coordinator")("warn", "Skipped invalid records that a client has written to an internal topic", properties);
  return records;
}
