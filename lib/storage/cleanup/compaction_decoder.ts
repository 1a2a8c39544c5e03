/**
 * Decodes batches for one compaction, and limits the work per event-loop turn. The size of a read does not limit this work: 1 MiB of
 * compressed batches can contain hundreds of thousands of records.
 */
import { type Io, nextTurn } from "../../io/mod.ts";
import {
  baseOffsetOf,
  batchSize,
  CorruptRecords,
  decodeBatch,
  type DecodedRecord,
  DecompressionLimitExceeded,
} from "../../protocol/records/mod.ts";

const RECORDS_PER_TURN = 5_000;
/** Limit for the decompressed keys, values and headers. */
const BYTES_PER_TURN = 2 * 1024 * 1024;
/** Assumed compression ratio of a corrupt batch, whose decompressed size is unknown. */
const CORRUPT_RATIO = 20;

/** Thrown for a batch that is too large to decompress. Its keys are unknown, so the log cannot be compacted. */
export class TooLarge extends Error {
  constructor(readonly offset: number, { message }: DecompressionLimitExceeded) {
    super(message);
  }
}

export class CompactionDecoder {
  readonly #io: Io;
  readonly #decompressedBytesMax: number;
  /** Records and bytes decoded since the last pause. */
  #records = 0;
  #bytes = 0;

  constructor(io: Io, decompressedBytesMax: number) {
    this.#io = io;
    this.#decompressedBytesMax = decompressedBytesMax;
  }

  /**
   * Returns the records of a batch, or null if they are corrupt. Compaction keeps a corrupt batch unchanged.
   *
   * Corrupt records can reach the log because the broker normally stores compressed batches without decompressing them (HAZARDS N5).
   * @throws {TooLarge} if the batch is too large to decompress.
   */
  recordsOf(bytes: Uint8Array, at: number): readonly DecodedRecord[] | null {
    try {
      const records = decodeBatch(bytes, at, this.#decompressedBytesMax);
      this.#records += records.length;
      for (const { key, value, headers } of records) {
        this.#bytes += (key?.length ?? 0) + (value?.length ?? 0);
        for (const header of headers) this.#bytes += header.key.length + (header.value?.length ?? 0);
      }
      return records;
    } catch (error) {
      if (error instanceof DecompressionLimitExceeded) throw new TooLarge(baseOffsetOf(bytes, at), error);
      if (!(error instanceof CorruptRecords)) throw error;
      this.#bytes += batchSize(bytes, at) * CORRUPT_RATIO;
      return null;
    }
  }

  /** Returns a promise for the next event-loop turn if a limit is reached. Otherwise returns null. */
  pause(): Promise<void> | null {
    if (this.#records < RECORDS_PER_TURN && this.#bytes < BYTES_PER_TURN) return null;
    this.#records = this.#bytes = 0;
    return nextTurn(this.#io);
  }
}
