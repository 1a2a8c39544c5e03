/**
 * Control records, which brokers write to the log to commit or abort a transaction (KIP-98). The key contains a version and a type, both
 * int16.
 */
import { readInt16, readInt32, readOffset, writeInt16, writeInt32, writeInt64 } from "./batch.ts";
import { decodeBatch, encodeBatch } from "./build.ts";
import { CorruptRecords } from "./errors.ts";

export type ControlType = "abort" | "commit";
const TYPES: readonly ControlType[] = ["abort", "commit"];

/** Returns the type of a control record: commit or abort. Returns null if the type is unknown or the key is malformed. */
export function readControlType(key: Uint8Array): ControlType | null {
  return key.length >= 4 && readInt16(key, 0) >= 0 ? TYPES[readInt16(key, 2)] ?? null : null;
}

/** Returns the coordinator epoch from the value of a control record, or -1 if the value is too short. */
export const readCoordinatorEpoch = (value: Uint8Array): number => value.length >= 6 ? readInt32(value, 2) : -1;

/** The marker with which a coordinator ends a transaction in a partition. */
export interface TransactionMarker {
  readonly isCommit: boolean;
  readonly producerId: number;
  readonly producerEpoch: number;
  /** Leader epoch of the coordinator's partition of `__transaction_state`. */
  readonly coordinatorEpoch: number;
  /**
   * True if the coordinator bumped `producerEpoch` when it ended the transaction. The bump fences late batches, so that they cannot become
   * part of the producer's next transaction (KIP-890).
   */
  readonly isNewEpoch: boolean;
}

export interface EndTransactionMarker {
  readonly type: ControlType;
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly coordinatorEpoch: number;
  readonly timestamp: number;
  /** Offsets of the aborted transaction. Null for a commit marker, and if the transaction wrote no records to this partition. */
  readonly aborted?: AbortedOffsets | null;
}

/** Offsets that are stored in an abort marker. They allow the broker to rebuild its list of aborted transactions from the markers alone. */
export interface AbortedOffsets {
  /** First offset of the transaction. */
  readonly firstOffset: number;
  /** First offset of the oldest transaction that is still open after this abort. `Number.MAX_SAFE_INTEGER` if there is none. */
  readonly firstOpenOffset: number;
}

/**
 * Name of the record header in which an abort marker stores its `AbortedOffsets`. The extra header is harmless, because clients and Apache
 * Kafka ignore the headers of control records.
 */
const ABORTED_HEADER = "aborted";

/** Maximum size of the decompressed records of a control batch. Valid ones are far smaller. */
const CONTROL_BYTES_MAX = 1024;

/** Reads the marker in the control batch at `at`. Returns null if compaction has removed the marker, or if its type is unknown. */
export function readEndTransactionMarker(
  bytes: Uint8Array,
  at: number,
): Pick<EndTransactionMarker, "type" | "coordinatorEpoch" | "aborted"> | null {
  try {
    const [record] = decodeBatch(bytes, at, CONTROL_BYTES_MAX);
    const type = record?.key ? readControlType(record.key) : null;
    if (type === null) return null;
    const offsets = record!.headers.find(({ key, value }) => key === ABORTED_HEADER && value?.length === 16)?.value;
    return {
      type,
      coordinatorEpoch: readCoordinatorEpoch(record!.value ?? NOTHING),
      aborted: offsets ? { firstOffset: readOffset(offsets, 0), firstOpenOffset: readOffset(offsets, 8) } : null,
    };
  } catch (error) {
    if (error instanceof CorruptRecords) return null;
    throw error;
  }
}

const NOTHING = new Uint8Array(0);

/** Encodes the batch that commits or aborts a transaction in one partition. */
export function encodeEndTransactionMarker(marker: EndTransactionMarker): Uint8Array {
  const key = new Uint8Array(4);
  writeInt16(key, 2, TYPES.indexOf(marker.type));
  const value = new Uint8Array(6);
  writeInt32(value, 2, marker.coordinatorEpoch);
  const headers = marker.aborted ? [{ key: ABORTED_HEADER, value: encodeOffsets(marker.aborted) }] : [];
  return encodeBatch({
    records: [{ key, value, headers, timestamp: marker.timestamp }],
    producerId: marker.producerId,
    producerEpoch: marker.producerEpoch,
    transactional: true,
    control: true,
  });
}

function encodeOffsets({ firstOffset, firstOpenOffset }: AbortedOffsets): Uint8Array {
  const bytes = new Uint8Array(16);
  writeInt64(bytes, 0, firstOffset);
  writeInt64(bytes, 8, firstOpenOffset);
  return bytes;
}
