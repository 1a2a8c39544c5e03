/** Finds the first record at or after an offset. Caches the results, because a group that is behind often stays there. */
import { type Call, isUnexpected, NODE_CALLER, type PartitionName, readBatches, type Services } from "../../broker/mod.ts";
import { type Deadline, nextTurn } from "../../io/mod.ts";
import {
  CorruptRecords,
  DecompressionLimitExceeded,
  forEachRecord,
  hasLogAppendTime,
  readBatchHeader,
  recordsPayload,
} from "../../protocol/mod.ts";

/** The unread offsets of a partition. */
export interface UnreadRange extends PartitionName {
  readonly from: number;
  readonly end: number;
  /** Whether aborted records do not count. Consumers with `read_committed` never get them, so their commit may stay before them. */
  readonly skipsAborted?: true;
}

interface Found {
  /** Null if the range has no record. */
  readonly offset: number | null;
  readonly timestamp: number;
  /** Whether the record may still be aborted. */
  readonly isInTransaction?: boolean;
  /** Set if the result is only true for a range with this end. */
  readonly end?: number;
}

const NO_RECORD: Found = { offset: null, timestamp: Infinity };

/** Number of cached timestamps. At the limit, the least recently used one is removed. */
const CACHED_MAX = 20_000;
const CONCURRENT_READS = 4;
/** Sizes of the reads of one range. They grow to pass markers and aborted records. The first batch is always whole. */
const READ_BYTES = [4_096, 4_096, 65_536, 1 << 20];
/** Time that all ranges together may wait for the bucket. The downloads continue, so that the next call finds their records. */
const BUCKET_WAIT_MS = 300;
const DECOMPRESSED_BYTES_MAX = 4 << 20;

export class RecordTimes {
  readonly #services: Services;
  readonly #cached = new Map<string, Found>();

  constructor(services: Services) {
    this.#services = services;
  }

  /**
   * Returns the offset and the age of the first record of each range. The age is 0 if the range has no record, and null if it is unknown.
   * @param readsMax number of ranges that may be read. Earlier ranges come first.
   */
  async ages(ranges: readonly UnreadRange[], readsMax: number, deadline: Deadline) {
    const { controller: { image }, io: { clock } } = this.#services;
    const keys = ranges.map(({ topic, partition, from, end, skipsAborted }) =>
      from >= end ? null : `${image.topics.get(topic)?.topicId}/${partition}/${from}/${skipsAborted}`
    );
    const times = new Map<string, Found | null>();
    const missing: (readonly [string, UnreadRange])[] = [];
    for (const [at, key] of keys.entries()) {
      if (key === null || times.has(key)) continue;
      const known = this.#cached.get(key);
      const cached = known?.end === undefined || known.end === ranges[at]!.end ? known : undefined;
      times.set(key, cached ?? null);
      if (cached !== undefined) this.#remember(key, cached);
      else if (missing.length < readsMax) missing.push([key, ranges[at]!]);
    }
    const bucketWaitEndsAt = clock.mono() + BUCKET_WAIT_MS;
    const queue = missing.values();
    await Promise.all(Array.from({ length: CONCURRENT_READS }, async () => {
      for (const [key, range] of queue) {
        if (clock.mono() >= deadline.at) return;
        const isTiered = image.topics.get(range.topic)?.tiers !== undefined;
        const wait = isTiered ? { waitMs: Math.max(0, Math.ceil(bucketWaitEndsAt - clock.mono())) } : {};
        const time = await this.#read({ ...range, ...wait }, { caller: NODE_CALLER, deadline });
        times.set(key, time);
        if (time !== null && !time.isInTransaction) this.#remember(key, time);
      }
    }));
    const now = clock.wall();
    return keys.map((key) => {
      const { offset = null, timestamp = -1, isInTransaction = false } = (key === null ? NO_RECORD : times.get(key)) ?? {};
      return { offset, isInTransaction, ageMs: timestamp < 0 ? null : Math.max(0, Math.round(now - timestamp)) };
    });
  }

  #remember(key: string, time: Found): void {
    this.#cached.delete(key);
    this.#cached.set(key, time);
    if (this.#cached.size > CACHED_MAX) this.#cached.delete(this.#cached.keys().next().value!);
  }

  /** Returns null if the range cannot be read. */
  async #read({ from, end, skipsAborted, ...rest }: UnreadRange & { readonly waitMs?: number }, call: Call): Promise<Found | null> {
    let isInTransaction = false;
    for (const maxBytes of READ_BYTES) {
      const range = { ...rest, from, maxBytes, isCommittedOnly: skipsAborted === true && !isInTransaction };
      const batches = await readBatches(this.#services, range, call).catch((error) => {
        if (isUnexpected(error)) throw error;
        return null;
      });
      if (!batches?.ok) return null;
      // A read of committed records ends before an open transaction.
      if (batches.value.length === 0) isInTransaction = true;
      for (const { bytes, nextOffset } of batches.value) {
        // A read from memory does not end the turn of the event loop, and a batch can have half a million records.
        if (bytes !== null) await nextTurn(this.#services.io);
        const record = bytes === null ? undefined : recordIn(bytes, from);
        if (record !== undefined) return { ...record, isInTransaction };
        from = nextOffset;
      }
      if (from >= end) return { ...NO_RECORD, end };
    }
    return null;
  }
}

/** Returns undefined if compaction has removed all records from `offset` on. */
function recordIn(batch: Uint8Array, offset: number): Found | undefined {
  const header = readBatchHeader(batch);
  try {
    const payload = recordsPayload(batch, 0, header, DECOMPRESSED_BYTES_MAX);
    let record: Found | undefined;
    forEachRecord(payload, 0, payload.length, header.recordCount, ({ offsetDelta, timestampDelta }) => {
      if (header.baseOffset + offsetDelta < offset) return true;
      const timestamp = hasLogAppendTime(header) ? Number(header.maxTimestamp) : Number(header.baseTimestamp) + Number(timestampDelta);
      record = { offset: header.baseOffset + offsetDelta, timestamp };
      return false;
    });
    return record;
  } catch (error) {
    if (!(error instanceof DecompressionLimitExceeded || error instanceof CorruptRecords)) throw error;
    // The records of a batch are usually written within milliseconds.
    return { offset: Math.max(offset, header.baseOffset), timestamp: Number(header.maxTimestamp) };
  }
}
