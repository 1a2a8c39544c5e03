/** A member of a share group that lives for one HTTP request. It acquires and decodes records within the caller's quota. */
import type { QueueServices } from "../services.ts";
import type { PartitionId, Received } from "../types.ts";
import { type Call, type Outcome, Throttle } from "../../broker/mod.ts";
import type { BufferRef } from "../../io/mod.ts";
import {
  CompressionUnavailable,
  CorruptRecords,
  forEachBatch,
  forEachRecord,
  lastOffsetOf,
  readBatchHeader,
  ShareFetch,
} from "../../protocol/mod.ts";
import type { TopicImage } from "../../state/mod.ts";
import type { Acknowledgement } from "../../state/share/mod.ts";
import { JSON_COPIES } from "../../http/mod.ts";
import {
  decodeRecord,
  headerCountOf,
  HEADERS_MAX,
  type PeekedRecord,
  recordsOf,
  sizeOf,
  withReadMemory,
} from "../../search/records/mod.ts";
import { Refused } from "../../http/api/mod.ts";
import type { Delivery } from "./receipt.ts";

/** Size of the batches of one acquisition. The first batch may exceed it. */
const BATCH_BYTES = 256 * 1024;
/** Size of the decoded records of one acquisition. The first record may exceed it. */
export const RECORD_BYTES = 2 * 1024 * 1024;

export interface Taken extends Delivery {
  readonly topic: string;
  readonly deliveryCount: number;
  /** The record, or why it cannot be decoded. */
  readonly record: PeekedRecord | string;
}

interface Wanted {
  readonly partitions: readonly PartitionId[];
  readonly maxRecords: number;
  readonly waitMs: number;
}

export const partitionsOf = ({ topicId, partitions }: TopicImage): PartitionId[] =>
  partitions.map(({ partition }) => ({ topicId, partition }));

/** @throws {Refused} if the cluster cannot use share groups. */
export function checkSharesAreOn({ shares }: QueueServices): void {
  const refusal = shares.refusal();
  if (refusal !== null) throw new Refused(refusal.error, refusal.message);
}

/** Acknowledges each delivery on its own, so that one expired lock does not fail the others. */
export function acknowledgeEach(
  { shares }: QueueServices,
  groupId: string,
  deliveries: readonly Delivery[],
  type: Acknowledgement["type"],
  { deadline }: Call,
): Promise<readonly Outcome[]> {
  const rows = deliveries.map(({ topicId, partition, memberId, offset }) => (
    { topicId, partition, memberId, acknowledgements: [{ first: offset, last: offset, type }] }
  ));
  return shares.acknowledge({ groupId, forwards: true }, rows, deadline);
}

export class Member {
  readonly #id: string;
  readonly #services: QueueServices;
  readonly #groupId: string;
  readonly #call: Call;
  readonly #disconnected: AbortSignal | undefined;
  /** The partitions in which this member may hold locks. */
  readonly #used = new Map<string, PartitionId>();

  constructor(services: QueueServices, groupId: string, call: Call, disconnected?: AbortSignal) {
    this.#id = services.io.random("receipt").bytes(16).toBase64({ alphabet: "base64url", omitPadding: true });
    this.#services = services;
    this.#groupId = groupId;
    this.#call = call;
    this.#disconnected = disconnected;
  }

  /**
   * Acquires records, and passes them to `use`. Returns null if there were none.
   * @param use runs within the read memory, and again if it throws `NeedsMoreMemory`. May get no records, if all offsets were gaps.
   * @throws {Refused} if the quota is used up, or if there are no records and a partition has failed.
   */
  async take<T>(wanted: Wanted, use: (taken: readonly Taken[], unpackedBytesMax: number) => Promise<T>): Promise<T | null> {
    const held: BufferRef[] = [];
    try {
      const rows = await this.#acquire(wanted, held);
      if (rows.length === 0) return null;
      return await withReadMemory(this.#services, this.#call, JSON_COPIES * RECORD_BYTES, async (unpackedBytesMax) => {
        const { taken, gaps, surplus } = await this.#decode(rows, unpackedBytesMax);
        const result = await use(taken, unpackedBytesMax);
        // If one of these fails, the locks expire.
        await Promise.all([this.acknowledge(gaps, "gap"), this.acknowledge(surplus, "undelivered")]);
        return result;
      });
    } finally {
      for (const bufferRef of held) bufferRef.release();
    }
  }

  acknowledge(deliveries: readonly Delivery[], type: Acknowledgement["type"]): Promise<readonly Outcome[]> {
    return acknowledgeEach(this.#services, this.#groupId, deliveries, type, this.#call);
  }

  releaseAll(): Promise<void> {
    return this.#services.shares.releaseAll(this.#groupId, this.#id, [...this.#used.values()]);
  }

  async #acquire(wanted: Wanted, held: BufferRef[]): Promise<readonly Received[]> {
    const { shares, quotas, io } = this.#services;
    const throttle = new Throttle(quotas, io.clock, this.#call.caller);
    const pauseMs = Math.ceil(throttle.waitMs(ShareFetch.key));
    if (pauseMs > 0) throw new Refused("THROTTLING_QUOTA_EXCEEDED", `The user's quota is used up: try again in ${pauseMs} ms`);
    const { maxBytes } = throttle.begin(ShareFetch.key, { maxBytes: BATCH_BYTES }) as { maxBytes: number };
    const signal = this.#disconnected;
    const request = { ...wanted, groupId: this.#groupId, memberId: this.#id, forwards: true, isRecordLimit: true, maxBytes };
    const rows = await shares.receive(request, {
      deadline: this.#call.deadline,
      connection: this,
      get isGone() {
        return signal?.aborted ?? false;
      },
      whenInterrupted(fire) {
        if (signal?.aborted) fire();
        else signal?.addEventListener("abort", fire);
        return { cancel: () => signal?.removeEventListener("abort", fire) };
      },
      holdUntilSent: (bufferRef) => void held.push(bufferRef),
    });
    throttle.end(ShareFetch.key, { responses: [{ partitions: rows }] });
    const filled = rows.filter(({ acquired }) => acquired.length > 0);
    for (const { topicId, partition } of filled) this.#used.set(`${topicId}/${partition}`, { topicId, partition });
    const failure = rows.find(({ error }) => error !== "NONE");
    if (filled.length === 0 && failure !== undefined) throw new Refused(failure.error, failure.message);
    return filled;
  }

  /** Sorts the acquired offsets into records, offsets without a record, and records that exceed `RECORD_BYTES`. */
  async #decode(rows: readonly Received[], unpackedBytesMax: number) {
    const [taken, gaps, surplus]: [Taken[], Delivery[], Delivery[]] = [[], [], []];
    let bytes = 0;
    for (const { topicId, partition, acquired, records } of rows) {
      const topic = this.#services.controller.image.topicById(topicId)?.name;
      if (topic === undefined) continue;
      const open = new Map<number, Omit<Taken, "record">>();
      for (const { firstOffset, lastOffset, deliveryCount } of acquired) {
        for (let offset = firstOffset; offset <= lastOffset; offset++) {
          open.set(offset, { topic, topicId, partition, offset, deliveryCount, memberId: this.#id });
        }
      }
      const found = (offset: number, record: PeekedRecord | string) => {
        bytes += typeof record === "string" ? 0 : sizeOf(record);
        if (taken.length > 0 && bytes > RECORD_BYTES) surplus.push(open.get(offset)!);
        else taken.push({ ...open.get(offset)!, record: typeof record === "string" ? record : copyOf(record) });
        open.delete(offset);
      };
      for (const batch of batchesIn(records instanceof Uint8Array ? [records] : records)) {
        await this.#read(batch, open, found, unpackedBytesMax);
      }
      gaps.push(...open.values());
    }
    return { taken, gaps, surplus };
  }

  /** Calls `found` for the records of a batch whose offsets are in `open`. */
  async #read(
    batch: Uint8Array,
    open: ReadonlyMap<number, unknown>,
    found: (offset: number, record: PeekedRecord | string) => void,
    unpackedBytesMax: number,
  ): Promise<void> {
    const header = readBatchHeader(batch);
    try {
      const payload = await recordsOf(batch, header, unpackedBytesMax, this.#services.io, this.#call.deadline);
      forEachRecord(payload, 0, payload.length, header.recordCount, (view) => {
        const offset = header.baseOffset + view.offsetDelta;
        if (!open.has(offset)) return;
        const hasTooMany = headerCountOf(payload, view) > HEADERS_MAX;
        found(
          offset,
          hasTooMany ? `The record has more than ${HEADERS_MAX} headers: use a Kafka client` : decodeRecord(header, payload, view),
        );
      });
    } catch (error) {
      if (!(error instanceof Refused || error instanceof CorruptRecords || error instanceof CompressionUnavailable)) throw error;
      for (const offset of [...open.keys()]) if (offset >= header.baseOffset && offset <= lastOffsetOf(batch)) found(offset, error.message);
    }
  }
}

function batchesIn(chunks: readonly Uint8Array[]): Uint8Array[] {
  const batches: Uint8Array[] = [];
  for (const chunk of chunks) forEachBatch(chunk, (at, bytes) => void batches.push(chunk.subarray(at, at + bytes)));
  return batches;
}

const copied = (bytes: Uint8Array | null) => bytes && new Uint8Array(bytes);

/** Returns a record that does not keep its batch in memory. */
export const copyOf = (record: PeekedRecord): PeekedRecord => ({
  ...record,
  key: copied(record.key),
  value: copied(record.value),
  headers: record.headers.map(({ key, value }) => ({ key, value: copied(value) })),
});
