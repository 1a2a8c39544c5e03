/** Searches a range of one partition on its leader, forward or backward, in steps. */
import { type Call, type ReadBatch, readWithTransactions, type Services, type TransactionOutcome } from "../../broker/mod.ts";
import type { RecordFilter } from "../filter/mod.ts";
import { forEachRecord, hasLogAppendTime, readBatchHeader, type RecordView } from "../../protocol/mod.ts";
import { JSON_COPIES, parsedBytesOf } from "../../http/mod.ts";
import type { Partition } from "../../replication/types.ts";
import { Refused } from "../../http/api/mod.ts";
import type { PartDecoder } from "../records/part_decoder.ts";
import { decodeRecord, headerCountOf, HEADERS_MAX, type PeekedRecord, recordsOf } from "../records/peek.ts";
import type { ReadBuffer } from "../records/read_memory.ts";
import { decodedBytesOf, recordJson } from "../records/record_json.ts";
import { type DecodedParts, UNKNOWN_ID } from "../../registry/records/mod.ts";
import type { FoundRecord, SearchQuery } from "./search_schemas.ts";

/** The first read is small, because most listings need only a few records of each partition. */
const READ_BYTES_MIN = 32 * 1024;
const READ_BYTES_MAX = 1024 * 1024;
/** Number of reads that a backward step keeps in memory. */
const READS_MAX = 4;
/** Number of records that are decoded at once. A batch can have millions. */
const SLICE_RECORDS = 512;
/** Size at which a key, a value or the list of headers is truncated. */
export const SHOWN_BYTES = 16 * 1024;
/** Time after which a partition counts as unavailable if the bucket does not send its records. */
export const BUCKET_WAIT_MS = 5_000;
const SHOWN_HEADERS = 100;
const SKIPPED_MAX = 10;

/** The state that the partitions of one request share. */
export interface ScanContext {
  readonly services: Services;
  readonly call: Call;
  readonly topic: string;
  readonly query: SearchQuery;
  readonly filter: RecordFilter;
  readonly decoder: PartDecoder;
  /** Limits for the matches of one partition. The first match may exceed `bytesMax`. */
  readonly recordsMax: number;
  readonly bytesMax: number;
  /** See `withReadMemory`. */
  readonly unpackedBytesMax: number;
  /** Only one partition at a time runs a step, and no bytes of a batch are kept after it. */
  readonly buffer: ReadBuffer;
  /** Returns a promise to wait for if the current turn of the event loop has been long enough. */
  pause(): Promise<void> | null;
}

/** Returns the place of a timestamp in the order of a search. Lower ranks come first. */
export const rankOf = (timestamp: number | bigint | string, { order }: SearchQuery): number =>
  order === "oldest" ? Number(timestamp) : -Number(timestamp);

/** Returns the size that counts for `bytesMax`. JSON with many values counts more than text of the same length. */
const shownBytesOf = (bytes: Uint8Array): number => parsedBytesOf(bytes.subarray(0, SHOWN_BYTES)) / JSON_COPIES;

const bytesOf = (batches: readonly ReadBatch[]): number => batches.reduce((sum, { bytes }) => sum + (bytes?.length ?? 0), 1);

export class PartitionScan {
  readonly records: FoundRecord[] = [];
  readonly skipped: string[] = [];
  /** Rank of the latest examined record. Further matches of this partition are expected after it. */
  rank = -Number.MAX_VALUE;
  readonly #context: ScanContext;
  readonly #local: Partition;
  readonly #isForward: boolean;
  #bytes = 0;
  #readBytes = READ_BYTES_MIN;
  /** Number of offsets for the next backward step. */
  #span: number;

  /** `start` and `end` enclose the offsets that remain. */
  constructor(context: ScanContext, local: Partition, public start: number, public end: number) {
    this.#context = context;
    this.#local = local;
    this.#isForward = context.query.order === "oldest";
    this.#span = context.recordsMax;
  }

  get partition(): number {
    return this.#local.partition;
  }

  get isDone(): boolean {
    return this.start >= this.end;
  }

  get isFull(): boolean {
    return this.records.length >= this.#context.recordsMax || this.#bytes >= this.#context.bytesMax;
  }

  /** Returns false if the next step would wait for the bucket, and begins that download. */
  prepare(): boolean {
    return this.#local.prepareRead(this.#isForward ? this.start : this.end - 1);
  }

  /** Examines the next batches, until the monotonic time `stopAt` at most. Always advances by at least one offset. @throws {Refused} */
  async step(stopAt: number): Promise<void> {
    const { clock } = this.#context.services.io;
    const mustStop = () => this.isDone || this.isFull || clock.mono() >= stopAt;
    this.#context.buffer.reset();
    const batches = this.#isForward ? await this.#read(this.start) : await this.#readBackward();
    this.#readBytes = Math.min(4 * this.#readBytes, READ_BYTES_MAX);
    if (batches.length === 0) this.#pass(this.start, this.end);
    for (const { baseOffset, nextOffset, bytes, transaction } of batches) {
      const pause = this.#context.pause();
      if (pause !== null) await pause;
      if (bytes !== null && !await this.#examineBatch(bytes, transaction, mustStop)) return;
      this.#pass(baseOffset, nextOffset);
      if (mustStop()) return;
    }
  }

  /** Removes the offsets from `first` to before `next` from the range, and all that come earlier in the search. */
  #pass(first: number, next: number): void {
    if (this.#isForward) this.start = Math.min(this.end, Math.max(this.start, next));
    else this.end = Math.max(this.start, Math.min(this.end, first));
  }

  async #read(from: number, maxBytes = this.#readBytes): Promise<readonly ReadBatch[]> {
    const { services, topic, query, call, buffer: { allocate } } = this.#context;
    const isCommittedOnly = query.isolation === "read_committed";
    const range = { topic, partition: this.partition, from, maxBytes, isCommittedOnly, allocate };
    const read = await readWithTransactions(
      services,
      this.#local,
      from < this.#local.localStartOffset ? { ...range, waitMs: BUCKET_WAIT_MS } : range,
      call,
    );
    if (!read.ok) throw new Refused(read.error, read.message);
    return read.value;
  }

  /** Returns the last batches of the range, newest first. A log can only be read forward, so this guesses where they begin. */
  async #readBackward(): Promise<readonly ReadBatch[]> {
    for (;; this.#span = Math.ceil(this.#span / 8)) {
      // The records on the disk must not wait for the bucket.
      const { localStartOffset } = this.#local;
      const from = Math.max(this.start, this.end - this.#span, this.end > localStartOffset ? localStartOffset : 0);
      let batches: ReadBatch[] = [];
      let next = from;
      for (let reads = 0; reads < READS_MAX && next < this.end; reads++) {
        // The second read usually needs only a small rest.
        const restBytes = reads === 1 ? 1.1 * (this.end - next) * bytesOf(batches) / (next - batches[0]!.baseOffset) : Infinity;
        const read = await this.#read(next, Math.min(this.#readBytes, Math.ceil(restBytes)));
        batches = batches.concat(read.filter(({ baseOffset }) => baseOffset < this.end));
        next = read.at(-1)?.nextOffset ?? this.end;
      }
      if (next < this.end) continue;
      const offsets = this.end - Math.min(from, batches[0]?.baseOffset ?? from);
      this.#span = Math.ceil(offsets * Math.min(8, 0.9 * this.#readBytes / bytesOf(batches)));
      // The last entry stands for the offsets that compaction has removed.
      return [...batches.reverse(), { baseOffset: from, nextOffset: from, bytes: null, transaction: null }];
    }
  }

  /** Returns false if it has stopped within the batch. */
  async #examineBatch(bytes: Uint8Array, transaction: TransactionOutcome, mustStop: () => boolean): Promise<boolean> {
    const { services, call, filter, decoder, query, pause, unpackedBytesMax } = this.#context;
    const header = readBatchHeader(bytes);
    let payload: Uint8Array;
    try {
      payload = await recordsOf(bytes, header, unpackedBytesMax, services.io, call.deadline);
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      this.#skip(error.message);
      return true;
    }
    const needsDecoding = decoder.appliesTo(payload, header.recordCount);
    if (!filter.mayMatch(payload, needsDecoding)) {
      this.rank = rankOf(this.#isForward || hasLogAppendTime(header) ? header.maxTimestamp : header.baseTimestamp, query);
      return true;
    }
    const slice = (index: number, at: number): RecordView[] => {
      const views: RecordView[] = [];
      forEachRecord(payload, at, payload.length, header.recordCount - index * SLICE_RECORDS, (view) => views.push(view) < SLICE_RECORDS);
      return views;
    };
    const positions = [0];
    while (positions.length * SLICE_RECORDS < header.recordCount) {
      positions.push(slice(positions.length - 1, positions.at(-1)!).at(-1)!.end);
      await pause();
    }
    const inOrder = <T>(items: T[]): T[] => this.#isForward ? items : items.reverse();
    for (const [index, position] of inOrder([...positions.entries()])) {
      await pause();
      for (const view of inOrder(slice(index, position))) {
        const offset = header.baseOffset + view.offsetDelta;
        if (offset < this.start || offset >= this.end) continue;
        if (headerCountOf(payload, view) > HEADERS_MAX) {
          this.#skip(`Offset ${offset} has more than ${HEADERS_MAX} headers`);
        } else {
          const record = decodeRecord(header, payload, view);
          this.rank = rankOf(record.timestamp, query);
          if (filter.acceptsKey(record.key)) {
            const decoded = needsDecoding ? await decoder.decode(record) : undefined;
            if (needsDecoding) await pause();
            if (this.#matches(record, decoded)) this.#add(record, transaction, decoded);
          }
        }
        this.#pass(offset, offset + 1);
        if (mustStop()) return false;
        const paused = pause();
        if (paused !== null) await paused;
      }
    }
    return true;
  }

  /** Returns a key or value as the filter sees it. */
  #searched(record: PeekedRecord, part: "key" | "value", decoded: DecodedParts | undefined): Uint8Array | null {
    if (decoded?.[part] === undefined || !this.#context.filter.reads(part)) return record[part];
    const { json, problem } = decoded[part];
    if (json !== null) return Buffer.from(json);
    if (problem !== UNKNOWN_ID) this.#skip(`Cannot decode the ${part} at offset ${record.offset}: ${problem}`);
    return record[part];
  }

  /** Applies the filter, and reports a record for which it cannot decide. */
  #matches(record: PeekedRecord, decoded: DecodedParts | undefined): boolean {
    const { filter } = this.#context;
    const { offset, timestamp, headers } = record;
    const key = this.#searched(record, "key", decoded);
    const value = this.#searched(record, "value", decoded);
    const result = filter.test({ partition: this.partition, offset, timestamp, key, value, headers });
    if (result === "tooCostly") {
      this.#skip(`Offset ${offset} is too large for this filter: simplify it, search for plain text, or use "barnabas search"`);
    } else if (typeof result === "object") {
      const problem = decoded?.[result.notJson]?.problem ?? null;
      // `#searched` has reported the other problems.
      const isNew = problem === null || problem === UNKNOWN_ID;
      if (isNew) this.#skip(`The ${result.notJson} at offset ${offset} is not JSON${problem === null ? "" : `, and ${problem}`}`);
    } else if (!result && decoded?.value?.problem === UNKNOWN_ID && filter.reads("value")) {
      // The bytes lack the names of fields and the digits of numbers. Keys are left out, because many are plain binary numbers.
      this.#skip(`Searched only the bytes of the value at offset ${offset}: ${UNKNOWN_ID}`);
    }
    return result === true;
  }

  #add(record: PeekedRecord, transaction: TransactionOutcome, decoded: DecodedParts | undefined): void {
    const { query } = this.#context;
    let headerBytes = 0;
    const headers = record.headers.slice(0, SHOWN_HEADERS)
      .filter(({ key, value }) => (headerBytes += key.length + (value?.length ?? 0)) <= SHOWN_BYTES);
    const json = recordJson({ ...record, headers }, query, SHOWN_BYTES, decoded);
    const truncated = headers.length < record.headers.length || json.key?.truncated === true || json.value?.truncated === true;
    this.records.push({ partition: this.partition, ...json, transaction, truncated });
    // The JSON of a header is much larger than an empty header.
    this.#bytes += 64 * headers.length + decodedBytesOf(json);
    for (const part of [record.key, record.value]) this.#bytes += part === null ? 0 : shownBytesOf(part);
    for (const { key, value } of headers) this.#bytes += key.length + (value === null ? 0 : shownBytesOf(value));
  }

  #skip(reason: string): void {
    if (this.skipped.length < SKIPPED_MAX) this.skipped.push(reason);
  }
}
