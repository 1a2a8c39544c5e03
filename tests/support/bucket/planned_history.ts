/** Runs the planner of the uploads for a long time, without records and objects. Each offset stands for one byte. */
import { Catalog, Draft } from "../../../lib/bucket/catalog/catalog.ts";
import { type Chunk, endOf } from "../../../lib/bucket/catalog/types.ts";
import type { LogState, OffsetRange } from "../../../lib/bucket/messages.ts";
import { packName } from "../../../lib/bucket/objects/store.ts";
import { accept, duePacks, needsOwnPacks, newRanges, oldRanges } from "../../../lib/bucket/upload/plan.ts";
import type { Uuid } from "../../../lib/protocol/mod.ts";

export const TOPIC_ID = "AAAAAAAAAAAAAAAAAAAAAQ" as Uuid;
const MIB = 1024 * 1024;
const [START_MS, ROUND_MS, DAY_MS] = [Date.UTC(2026, 0, 1), 30_000, 86_400_000];
const [PACK_BYTES, TRAILER_BYTES] = [16 * MIB, 200];
const RULES = { smallChunkBytes: MIB, mergeCount: 32 };
const NO_RETENTION = { retentionMs: -1, retentionBytes: -1, delayMs: -1 };
const TIERING = { isEnabled: true, isEnding: false, isDeleting: false, ...NO_RETENTION, chunkBytes: PACK_BYTES / 4 };

type Job = readonly [LogState, readonly OffsetRange[]];

export function emptyCatalog(partitionCount: number): Catalog {
  const catalog = new Catalog();
  const metadata = { topicId: TOPIC_ID, name: "orders", partitionCount, replicationFactor: 3, leaderEpoch: 0, settings: {} };
  catalog.apply({ type: "topic", metadata });
  return catalog;
}

export class PlannedHistory {
  readonly catalog: Catalog;
  ownPackCount = 0;
  /** The bytes that each partition gets in a round. */
  readonly #rates: readonly number[];
  #round = 0;
  #packCount = 0;
  #uploadedBytes = 0;

  constructor(partitionCount: number, meanRoundBytes: number) {
    this.catalog = emptyCatalog(partitionCount);
    this.#rates = Array.from({ length: partitionCount }, (_, at) => Math.ceil(3 * meanRoundBytes * ((at + 0.5) / partitionCount) ** 2));
  }

  get uploadsPerRecord(): number {
    return this.#uploadedBytes / this.catalog.topics.get(TOPIC_ID)!.partitions.reduce((sum, copy) => sum + endOf(copy), 0);
  }

  run(days: number): this {
    const { catalog } = this;
    for (let left = days * DAY_MS / ROUND_MS; left > 0; left--) {
      const number = ++this.#round;
      const draft = new Draft(catalog, START_MS + number * ROUND_MS);
      const logs = this.#rates.map((_, partition) => this.#logOf(partition));
      this.#upload(draft, logs.map((log) => [log, newRanges(catalog.copyOf(log)!, log)]));
      const due = duePacks(catalog, draft.nowMs, DAY_MS / 16);
      const shared: Job[] = [];
      for (const log of logs) {
        const ranges = oldRanges(catalog.copyOf(log)!, log, (pack) => due.has(pack), RULES);
        if (needsOwnPacks(catalog.copyOf(log)!, log, ranges, draft.nowMs)) this.ownPackCount += this.#upload(draft, [[log, ranges]]);
        else if (ranges.length > 0) shared.push([log, ranges]);
      }
      this.#upload(draft, shared);
      // Retired packs leave early, to keep the rounds fast.
      if (number % 16 === 0) draft.add({ type: "expired", snapshotNumber: number - 1 });
      catalog.seal({ number, snapshotNumber: 1, atMs: draft.nowMs, ownerId: TOPIC_ID, clusterId: TOPIC_ID });
    }
    return this;
  }

  /** Each partition leaves out other rounds, so that they are not merged at the same time. */
  #logOf(partition: number): LogState {
    const end = (this.#round - (this.#round % (partition + 2) === 0 ? 1 : 0)) * this.#rates[partition]!;
    const ends = { localStartOffset: end, stableOffset: end, highWatermark: end, awaitedOffset: end, endOffset: end };
    return {
      topicId: TOPIC_ID,
      partition,
      leaderEpoch: 0,
      lastEpoch: 0,
      startOffset: 0,
      cleanedTo: 0,
      purgeOffset: 0,
      ...ends,
      tiering: TIERING,
    };
  }

  /** Fills packs like a leader, and returns their number. */
  #upload(draft: Draft, jobs: readonly Job[]): number {
    const packs: { name: string; bytes: number; crc: number }[] = [];
    const results = jobs.map(([{ partition }, ranges]) => {
      const chunks: { chunk: Chunk; anchor: null }[] = [];
      const timeOf = (offset: number) => Math.round(START_MS + offset / this.#rates[partition]! * ROUND_MS);
      for (const { from, end } of ranges) {
        for (let baseOffset = from; baseOffset < end; baseOffset = chunks.at(-1)!.chunk.endOffset) {
          const isFull = (packs.at(-1)?.bytes ?? PACK_BYTES) >= PACK_BYTES;
          if (isFull) packs.push({ name: packName(this.#round, `${this.#packCount++}`), bytes: 0, crc: 0 });
          const pack = packs.at(-1)!;
          const endOffset = Math.min(end, baseOffset + PACK_BYTES - pack.bytes);
          const place = { pack: pack.name, position: pack.bytes, bytes: endOffset - baseOffset + TRAILER_BYTES, crc: 0 };
          const times = { firstMs: timeOf(baseOffset), newestMs: timeOf(endOffset) };
          const index = { epochs: [[0, baseOffset] as const], trailerBytes: TRAILER_BYTES, trailerCrc: 0 };
          chunks.push({ chunk: { ...place, baseOffset, endOffset, cleanedTo: 0, purgeOffset: 0, ...times, ...index }, anchor: null });
          pack.bytes += place.bytes;
        }
        this.#uploadedBytes += end - from;
      }
      return { topicId: TOPIC_ID, partition, continuesCopy: true, startOffset: 0, compactingTo: 0, chunks, problem: null };
    });
    for (const pack of packs) draft.add({ type: "pack", pack });
    for (const result of results) accept(draft, result, false);
    return packs.length;
  }
}
