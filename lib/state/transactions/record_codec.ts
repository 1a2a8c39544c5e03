/** Encodes the records of `__transaction_state` in the versions that Apache Kafka 4.4.0 writes, so that Kafka's tools can read them. */
import {
  decode,
  DecodeError,
  encode,
  Reader,
  TRANSACTION_KEY_TYPE,
  TRANSACTION_STATES,
  TransactionLogKey,
  TransactionLogValue,
  Writer,
} from "../../protocol/mod.ts";
import type { RecordBytes } from "../groups/mod.ts";
import { type StoredTransaction, type TransactionRecord } from "./types.ts";

const VALUE_VERSION = 1;

/** Encodes a record. @throws {EncodeError} If a string is too long. */
export function encodeTransactionRecord({ transactionalId, value }: TransactionRecord): RecordBytes {
  const writer = new Writer(256);
  writer.int16(TRANSACTION_KEY_TYPE);
  encode(TransactionLogKey, 0, { transactionalId }, writer);
  return { key: writer.finishJoined(), value: value === null ? null : encodeValue(value, writer) };
}

function encodeValue(value: StoredTransaction, writer: Writer): Uint8Array {
  writer.int16(VALUE_VERSION);
  encode(TransactionLogValue, VALUE_VERSION, {
    producerId: value.producerId,
    previousProducerId: value.previousProducerId,
    nextProducerId: value.nextProducerId,
    producerEpoch: value.producerEpoch,
    transactionTimeoutMs: value.timeoutMs,
    transactionStatus: TRANSACTION_STATES.indexOf(value.state),
    transactionPartitions: value.state === "Empty"
      ? null
      : Array.from(value.partitions, ([topic, partitionIds]) => ({ topic, partitionIds })),
    transactionLastUpdateTimestampMs: value.updatedMs,
    transactionStartTimestampMs: value.startedMs,
    clientTransactionVersion: value.version,
  }, writer);
  return writer.finishJoined();
}

/** Returns null for unknown kinds and versions, which a newer broker may have written. @throws {DecodeError} If the record is damaged. */
export function decodeTransactionRecord(key: Uint8Array, value: Uint8Array | null): TransactionRecord | null {
  const reader = new Reader(key);
  if (reader.int16() !== TRANSACTION_KEY_TYPE) return null;
  const { transactionalId } = decode(TransactionLogKey, 0, reader);
  if (value === null) return { transactionalId, value: null };
  const body = new Reader(value);
  const version = body.int16();
  if (version > TransactionLogValue.maxVersion) return null;
  const stored = decode(TransactionLogValue, version, body);
  const state = TRANSACTION_STATES[stored.transactionStatus];
  if (state === undefined) throw new DecodeError("TransactionLogValue", "transactionStatus", `is ${stored.transactionStatus}`, 0);
  return {
    transactionalId,
    value: {
      state,
      producerId: stored.producerId,
      producerEpoch: stored.producerEpoch,
      previousProducerId: stored.previousProducerId,
      nextProducerId: stored.nextProducerId,
      timeoutMs: stored.transactionTimeoutMs,
      partitions: new Map((stored.transactionPartitions ?? []).map(({ topic, partitionIds }) => [topic, partitionIds])),
      startedMs: stored.transactionStartTimestampMs,
      updatedMs: stored.transactionLastUpdateTimestampMs,
      version: stored.clientTransactionVersion,
    },
  };
}
