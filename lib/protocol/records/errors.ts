/** Errors for invalid record data. `broker/error_mapping.ts` selects the Kafka error for each. */

/** Thrown if records are malformed or do not match the header of their batch. */
export class CorruptRecords extends Error {
  override readonly name = "CorruptRecords";
}

/** Thrown if the runtime does not support a compression type. */
export class CompressionUnavailable extends Error {
  override readonly name = "CompressionUnavailable";
}

/** Thrown if decompressed data would exceed the caller's size limit. The check happens before the memory is allocated (HAZARDS N5). */
export class DecompressionLimitExceeded extends Error {
  override readonly name = "DecompressionLimitExceeded";
  constructor(codec: string, readonly limitBytes: number) {
    super(`Cannot decompress ${codec}: the output is larger than the limit of ${limitBytes} bytes`);
  }
}
