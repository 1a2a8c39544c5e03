/**
 * Decides which records survive the compaction of a log. Sources: KIP-58, KIP-534 (delete horizon), KIP-98 (transactions).
 *
 * Records of aborted transactions are removed. Once all records of a transaction are gone, its commit or abort marker stays for another
 * `delete.retention.ms`. This gives consumers that have already read those records time to reach the marker.
 */
import {
  type BatchHeader,
  batchSize,
  type DecodedRecord,
  hasDeleteHorizon,
  isControl,
  isTransactional,
} from "../../protocol/records/mod.ts";
import { withRecords } from "./compacted_batch.ts";
import type { CompactionDecoder } from "./compaction_decoder.ts";
import type { AbortedEntry } from "../log/segments/aborted_transactions.ts";
import type { StoredLog } from "../log/partition_log.ts";
import type { LatestBatch } from "../log/producers/producers.ts";
import type { Segment } from "../log/segments/segment.ts";

/** Finds out which batches of a segment belong to aborted transactions. Pass it the batches in the order of their offsets. */
export class AbortedBatches {
  /** Aborted transactions with records in this segment, ordered by first offset. */
  readonly #transactions: readonly AbortedEntry[];
  /** For each producer id: the offset at which its most recent aborted transaction ends. Updated as the scan advances. */
  readonly #markers = new Map<number, number>();
  #next = 0;

  constructor(transactions: readonly AbortedEntry[]) {
    this.#transactions = transactions;
  }

  static async of(log: StoredLog, segment: Segment): Promise<AbortedBatches> {
    return new AbortedBatches(await log.abortedTransactions(segment.base, log.boundsOf(segment).end));
  }

  has(batch: BatchHeader): boolean {
    for (let next; (next = this.#transactions[this.#next]) !== undefined && next.firstOffset <= batch.baseOffset; this.#next++) {
      this.#markers.set(next.producerId, next.lastOffset);
    }
    return isTransactional(batch) && batch.baseOffset < (this.#markers.get(batch.producerId) ?? -1);
  }
}

export class CompactionFilter {
  readonly #decoder: CompactionDecoder;
  readonly #log: StoredLog;
  readonly #latest: ReadonlyMap<string, number>;
  readonly #coveredTo: number;
  readonly #latestBatches: ReadonlyMap<number, LatestBatch>;
  readonly #nowMs: number;
  /** The delete horizon for batches that get one now. */
  readonly #horizonMs: number;
  readonly #startOffset: number;
  readonly #highWatermark: number;
  #aborted = new AbortedBatches([]);
  /** Ids of the producers whose current transaction still has batches after compaction. Such a transaction must keep its marker, too. */
  readonly #inTransaction = new Set<number>();

  /**
   * @param latest for each key, the offset of its latest record. Records of aborted transactions do not count.
   * @param coveredTo end of the offsets that `latest` covers. Later batches stay unchanged.
   * @param nowMs the time for expiry. In a cluster, it may be earlier than `wallMs`, the time for timestamps.
   */
  constructor(
    decoder: CompactionDecoder,
    log: StoredLog,
    latest: ReadonlyMap<string, number>,
    coveredTo: number,
    nowMs: number,
    wallMs: number,
  ) {
    this.#decoder = decoder;
    this.#log = log;
    this.#latest = latest;
    this.#coveredTo = coveredTo;
    this.#latestBatches = log.producerStates.latestBatches();
    this.#nowMs = nowMs;
    this.#horizonMs = wallMs + log.settings.deleteRetentionMs;
    this.#startOffset = log.logStartOffset;
    this.#highWatermark = log.highWatermark;
  }

  /** Call this before the first batch of each segment, for all segments in the order of their offsets. */
  async begin(segment: Segment): Promise<void> {
    this.#aborted = await AbortedBatches.of(this.#log, segment);
  }

  /** Returns a copy of the batch with the surviving records, or null if the batch can be removed. */
  of(bytes: Uint8Array, at: number, header: BatchHeader): Uint8Array | null {
    if (header.baseOffset >= this.#coveredTo) return whole(bytes, at);
    if (isControl(header)) return this.#marker(bytes, at, header);
    const batch = this.#data(bytes, at, header);
    if (batch !== null && isTransactional(header)) this.#inTransaction.add(header.producerId);
    return batch;
  }

  #data(bytes: Uint8Array, at: number, header: BatchHeader): Uint8Array | null {
    const records = this.#aborted.has(header) ? [] : this.#decoder.recordsOf(bytes, at);
    if (records === null) return whole(bytes, at);
    // The first compaction of a batch sets its delete horizon: the time at which its tombstones can be removed. Until then, slow consumers
    // can still read them (KIP-534).
    const hasHorizon = hasDeleteHorizon(header);
    const tombstonesGo = hasHorizon && this.#isExpired(header);
    const stay = records.filter((record) => this.#stays(record, tombstonesGo));
    if (stay.length === 0) return this.#mustStay(header) ? withRecords(bytes, at, header, []) : null;
    const startsClock = !hasHorizon && stay.some(({ value }) => value === null);
    if (stay.length === header.recordCount && !startsClock) return whole(bytes, at);
    return withRecords(bytes, at, header, stay, startsClock ? this.#horizonMs : null);
  }

  #stays({ key, value, offset }: DecodedRecord, tombstonesGo: boolean): boolean {
    if (key === null || offset < this.#startOffset) return false;
    if (offset < (this.#latest.get(textOf(key)) ?? -1)) return false;
    return value !== null || !tombstonesGo;
  }

  #marker(bytes: Uint8Array, at: number, header: BatchHeader): Uint8Array | null {
    if (this.#inTransaction.delete(header.producerId)) return whole(bytes, at);
    // Consumers may have read records of the transaction before this compaction, so keep the marker for them until its delete horizon.
    if (!hasDeleteHorizon(header)) return withRecords(bytes, at, header, this.#decoder.recordsOf(bytes, at) ?? [], this.#horizonMs);
    if (!this.#isExpired(header)) return whole(bytes, at);
    return this.#mustStay(header) ? withRecords(bytes, at, header, []) : null;
  }

  /** Returns whether the tombstones or the marker of a batch with a delete horizon can be removed. */
  #isExpired(header: BatchHeader): boolean {
    return this.#nowMs >= header.baseTimestamp && header.baseOffset < this.#log.purgeOffset && !this.#log.settings.keepsTombstones;
  }

  /**
   * Returns whether a batch must stay in the log even if all its records are removed. Two kinds of batches must:
   * - The last committed batch, so that readers can reach the high watermark. It is also the log end if later batches are truncated.
   * - The latest batch of each producer, because its header has the producer's epoch and last sequence number.
   */
  #mustStay(header: BatchHeader): boolean {
    const lastOffset = header.baseOffset + header.lastOffsetDelta;
    if (lastOffset + 1 === this.#highWatermark) return true;
    const latest = this.#latestBatches.get(header.producerId);
    if (latest === undefined) return false;
    return latest.lastOffset < 0 ? isControl(header) && header.maxTimestamp === latest.timestamp : latest.lastOffset === lastOffset;
  }
}

const whole = (bytes: Uint8Array, at: number): Uint8Array => bytes.slice(at, at + batchSize(bytes, at));

/** Converts a key to a string for use in a map. Different keys give different strings. */
export function textOf(key: Uint8Array): string {
  return latin1.decode(key);
}

const latin1 = new TextDecoder("latin1");
