/** Entry point of `records`: encodes, decodes, compresses and validates record batches. */
export * from "./batch.ts";
export * from "./build.ts";
export { compress, decompress, decompressAsync, requireCompression } from "./compression/mod.ts";
export * from "./control.ts";
export * from "./copies.ts";
export { AbortedTransactions } from "./aborted_transactions.ts";
export { crc32c, slowChecksums } from "./crc32c.ts";
export { CompressionUnavailable, CorruptRecords, DecompressionLimitExceeded } from "./errors.ts";
export type { BadRecord } from "./inspect.ts";
export { encodeRecords, forEachRecord, type NewRecord, readHeaders, type RecordHeader, type RecordView } from "./record.ts";
export * from "./validate.ts";
export { type Cursor, readVarint, readVarlong, varintBytes, varlongBytes, writeVarint, writeVarlong } from "./varint.ts";
