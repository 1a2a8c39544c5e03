/**
 * Encodes coordinator records as record batches, and decodes the batches of `__consumer_offsets`. Batches are written uncompressed, which
 * is Kafka's default (`offsets.topic.compression.codec`). Compressed batches can still be read.
 */
import {
  decodeBatch,
  encodeBatch,
  forEachBatch,
  isControl,
  isTransactional,
  lastOffsetOf,
  readBatchHeader,
  readEndTransactionMarker,
} from "../protocol/records/mod.ts";
import { decodeGroupRecord, type GroupsMachine, type ProducerIdentity, type RecordBytes } from "../state/groups/mod.ts";

/** Target size of a batch. A single record may be larger. */
const BATCH_BYTES_TARGET = 512 * 1024;
/** Limit for decompressed batches, far above anything that a coordinator writes. */
export const DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024;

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
    for (const { key, value } of decodeBatch(bytes, at, DECOMPRESSED_BYTES_MAX)) {
      const record = key === null ? null : decodeGroupRecord(key, value);
      if (record !== null) groups.replay(record, isTransactional(header) ? header.producerId : null);
    }
  });
  return next;
}
