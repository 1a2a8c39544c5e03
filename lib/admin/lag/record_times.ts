/** Finds the timestamp of the first record at or after an offset. Caches the results, because a group that is behind often stays there. */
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
}

/** Number of cached timestamps. At the limit, the least recently used one is removed. */
const CACHED_MAX = 20_000;
const CONCURRENT_READS = 4;
/** Size of a read: enough to pass many transaction markers. The first batch is always whole. */
const READ_BYTES = 4_096;
/** Time that all ranges together may wait for the bucket. The downloads continue, so that the next call finds their records. */
const BUCKET_WAIT_MS = 300;
const READS_PER_RANGE = 3;
const DECOMPRESSED_BYTES_MAX = 4 << 20;

export class RecordTimes {
  readonly #services: Services;
  readonly #cached = new Map<string, number>();

  constructor(services: Services) {
    this.#services = services;
  }

  /**
   * Returns the age of the first record of each range in milliseconds: 0 if the range has no record, and null if the age is unknown.
   * @param readsMax number of ranges that may be read. Earlier ranges come first.
   */
  async ages(ranges: readonly UnreadRange[], readsMax: number, deadline: Deadline): Promise<readonly (number | null)[]> {
    const { controller: { image }, io: { clock } } = this.#services;
    const keys = ranges.map(({ topic, partition, from, end }) =>
      from >= end ? null : `${image.topics.get(topic)?.topicId}/${partition}/${from}`
    );
    const times = new Map<string, number | null>();
    const missing: (readonly [string, UnreadRange])[] = [];
    for (const [at, key] of keys.entries()) {
      if (key === null || times.has(key)) continue;
      const cached = this.#cached.get(key);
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
        if (time !== null && time !== Infinity) this.#remember(key, time);
      }
    }));
    const now = clock.wall();
    return keys.map((key) => {
      const time = key === null ? now : times.get(key)!;
      return time === null || time < 0 ? null : Math.max(0, Math.round(now - time));
    });
  }

  #remember(key: string, time: number): void {
    this.#cached.delete(key);
    this.#cached.set(key, time);
    if (this.#cached.size > CACHED_MAX) this.#cached.delete(this.#cached.keys().next().value!);
  }

  /** Returns Infinity if the range has only transaction markers, and null if it cannot be read. */
  async #read({ from, end, ...rest }: UnreadRange & { readonly waitMs?: number }, call: Call): Promise<number | null> {
    for (let reads = 0; reads < READS_PER_RANGE && from < end; reads++) {
      const range = { ...rest, from, maxBytes: READ_BYTES, isCommittedOnly: false };
      const batches = await readBatches(this.#services, range, call).catch((error) => {
        if (isUnexpected(error)) throw error;
        return null;
      });
      if (!batches?.ok) return null;
      for (const { bytes, nextOffset } of batches.value) {
        // A read from memory does not end the turn of the event loop, and a batch can have half a million records.
        if (bytes !== null) await nextTurn(this.#services.io);
        const time = bytes === null ? undefined : timeIn(bytes, from);
        if (time !== undefined) return time;
        from = nextOffset;
      }
    }
    return from < end ? null : Infinity;
  }
}

/** Returns undefined if compaction has removed all records from `offset` on. */
function timeIn(batch: Uint8Array, offset: number): number | undefined {
  const header = readBatchHeader(batch);
  try {
    const payload = recordsPayload(batch, 0, header, DECOMPRESSED_BYTES_MAX);
    let time: number | undefined;
    forEachRecord(payload, 0, payload.length, header.recordCount, ({ offsetDelta, timestampDelta }) => {
      if (header.baseOffset + offsetDelta < offset) return true;
      time = hasLogAppendTime(header) ? Number(header.maxTimestamp) : Number(header.baseTimestamp) + Number(timestampDelta);
      return false;
    });
    return time;
  } catch (error) {
    if (!(error instanceof DecompressionLimitExceeded || error instanceof CorruptRecords)) throw error;
    // The records of a batch are usually written within milliseconds.
    return Number(header.maxTimestamp);
  }
}
