/** Reads the records of tiered partitions that have left this node's disk (decision 87). */
import { type Deadline, timestampSearchBytes, unpooled } from "../../io/mod.ts";
import { baseOffsetOf, gapBatches, lastOffsetOf, leaderEpochOf, patchLeaderEpoch, wholeBatchAt } from "../../protocol/mod.ts";
import type { Partition, ReadRequest, RemoteLogs, RemoteSearch } from "../../replication/types.ts";
import { type BatchSource, firstAtOrAfter, largestTimestamp, RecordsUnavailable } from "../../storage/mod.ts";
import type { TimestampOffset } from "../../storage/types.ts";
import { atController, type Context, log, STEP_MS } from "../context.ts";
import { problemOf, RecordsLost } from "../errors.ts";
import { ChunkIndex, nameOf, type Span, type SpanContent } from "./chunk_index.ts";
import { type Download, Downloads } from "./downloads.ts";

/** The part of the cache that is for the index. */
const INDEX_FRACTION = 1 / 8;
const WARNING_MS = 60_000;

type Loaded = Download & { readonly content: SpanContent };

export class RemoteReader implements RemoteLogs {
  readonly #context: Context;
  readonly #index: ChunkIndex;
  readonly #downloads: Downloads;
  readonly #readingAhead = new Set<Partition>();
  #warnedAt = -Infinity;

  constructor(context: Context) {
    const { services: { io }, limits: { cacheBytes } } = this.#context = context;
    this.#index = new ChunkIndex(context, cacheBytes * INDEX_FRACTION);
    this.#downloads = new Downloads(io, cacheBytes * (1 - INDEX_FRACTION));
  }

  get cachedBytes(): number {
    return this.#downloads.bytes;
  }

  close(): void {
    this.#downloads.close();
  }

  prepare(partition: Partition, offset: number, changed: () => void): boolean {
    const download = this.#downloadAt(partition, offset);
    if (download?.content) return true;
    download?.waiters.add(changed);
    return false;
  }

  async read(partition: Partition, request: ReadRequest, deadline: Deadline) {
    const { fetchOffset, reader } = request;
    const download = await this.#load(partition, fetchOffset, deadline);
    const { batches, nextOffset } = batchesFor(download, request);
    this.#downloads.used(download, nextOffset >= download.end);
    if (nextOffset >= download.end) void this.#readAhead(partition, download);
    const aborted = download.content.aborted.filter(({ firstOffset, lastOffset }) => lastOffset >= fetchOffset && firstOffset < nextOffset);
    return {
      records: { chunks: batches.length === 0 ? [] : [batches], byteLength: batches.length, bufferRef: unpooled },
      abortedTransactions: reader === "committed" ? aborted.sort((a, b) => a.firstOffset - b.firstOffset) : null,
    };
  }

  epochs(partition: Partition, deadline: Deadline) {
    return this.#within(deadline, this.#index.epochs(partition));
  }

  async search(partition: Partition, search: RemoteSearch): Promise<TimestampOffset | null> {
    const { timestamp, isLargest, deadline } = search;
    const [sinceMs, end] = [Number(timestamp), partition.localStartOffset];
    let best: TimestampOffset | null = null;
    for (let from = partition.logStartOffset; from < end;) {
      const chunks = await this.#within(deadline, this.#index.query(partition, { from, end, sinceMs, isLargest }));
      for (const chunk of chunks) {
        const all = await this.#within(deadline, this.#index.spansOf(partition, chunk));
        const spans = all.filter((span) => span.end > from && span.newestMs >= timestamp);
        for (const span of isLargest ? spans.sort((a, b) => Number(b.newestMs) - Number(a.newestMs)) : spans) {
          if (best !== null && !isBetter(span.newestMs, span.from, best)) continue;
          const found = await this.#searchIn(partition, Math.max(from, span.from), span.end, search);
          if (found !== null && !isLargest) return found;
          if (found !== null && (best === null || isBetter(found.timestamp, found.offset, best))) best = found;
        }
      }
      from = isLargest ? end : chunks.at(-1)?.endOffset ?? end;
    }
    return best;
  }

  async #searchIn(partition: Partition, from: number, end: number, search: RemoteSearch): Promise<TimestampOffset | null> {
    const { timestamp, isLargest, deadline, inTurn } = search;
    const decompressedBytesMax = timestampSearchBytes(this.#context.services.memory.limitBytes);
    let best: TimestampOffset | null = null;
    // A merge may have changed the blocks.
    while (from < end && (isLargest || best === null)) {
      const download = await this.#load(partition, from, deadline);
      const range = { from, least: from, end: download.end, decompressedBytesMax, deadline };
      const source: BatchSource = { scan: (from, _end, _deadline, visit) => Promise.resolve(scan(download, from, visit)) };
      best = await inTurn(() => isLargest ? largestTimestamp(source, best, range) : firstAtOrAfter(source, timestamp, range));
      this.#downloads.used(download, true);
      from = download.end;
    }
    return best !== null && best.timestamp >= timestamp ? best : null;
  }

  /** @throws {RecordsUnavailable} @throws {DeadlineExceeded} */
  async #load(partition: Partition, offset: number, deadline: Deadline): Promise<Loaded> {
    for (;;) {
      const download = this.#downloadAt(partition, offset);
      if (download === null) throw new RecordsUnavailable(`Cannot read ${nameOf(partition)}: too many readers wait for the bucket`);
      if (download.error !== null) throw download.error;
      if (download.content !== null) return download as Loaded;
      await this.#within(deadline, new Promise<void>((resolve) => download.waiters.add(resolve)));
    }
  }

  #downloadAt(partition: Partition, offset: number): Download | null {
    const found = this.#downloads.find(partition, offset);
    if (found !== null) return found;
    const load = (download: Download) => this.#download(download, offset);
    const bytes = this.#context.limits.blockBytes;
    return this.#downloads.request({ partition, from: offset, end: offset + 1, aheadCount: 1, bytes, load });
  }

  /** Downloads the block that has `offset`. Returns only its size if a large batch needs more memory. @throws {RecordsUnavailable} */
  async #download(download: Download, offset: number): Promise<SpanContent | number> {
    const { partition } = download;
    const attempt = async () => {
      const [chunk] = await this.#index.chunksFrom(partition, offset);
      const span = (await this.#index.spansOf(partition, chunk!)).find(({ end }) => end > offset)!;
      Object.assign(download, { from: span.from, end: span.end });
      return span.bytes > 2 * download.bytes ? span.bytes : await this.#index.download(partition, span);
    };
    try {
      return await attempt().catch((error: unknown) => {
        if (!(error instanceof RecordsLost)) throw error;
        this.#context.services.io.coveragePoint("bucket.tier.pack_missing");
        this.#index.forget(partition);
        return attempt();
      });
    } catch (error) {
      throw this.#failure(partition, offset, error);
    }
  }

  #failure(partition: Partition, offset: number, error: unknown): RecordsUnavailable {
    const { io } = this.#context.services;
    const problem = problemOf(io, error);
    // The next reader of the pack reports it again if this report is lost.
    if (error instanceof RecordsLost && error.pack !== null) void atController(this.#context, "damaged", { pack: error.pack }, STEP_MS);
    if (io.clock.mono() - this.#warnedAt >= WARNING_MS && offset >= partition.logStartOffset && !this.#context.isClosed) {
      this.#warnedAt = io.clock.mono();
      log("warn", "Cannot read old records from the bucket. Their consumers wait", { topic: partition.topic, offset, problem });
    }
    return error instanceof RecordsUnavailable ? error : new RecordsUnavailable(problem, { cause: error });
  }

  async #readAhead(partition: Partition, { end, aheadCount }: Download): Promise<void> {
    const { services: { io }, limits: { blockBytes } } = this.#context;
    if (this.#readingAhead.has(partition)) return;
    this.#readingAhead.add(partition);
    try {
      for (
        let [offset, left] = [end, aheadCount];
        left > 0 && offset < partition.localStartOffset && this.#downloads.mayReadAhead(blockBytes);
      ) {
        let count = 0;
        const chunks = await this.#index.chunksFrom(partition, offset);
        // The trailers are read in parallel, and a little earlier than their blocks.
        const wanted = chunks.filter((_, at) => at <= 1 || (count += Math.ceil(chunks[at - 1]!.bytes / blockBytes)) < left);
        const spans = (await Promise.all(wanted.map((chunk) => this.#index.spansOf(partition, chunk)))).flat();
        for (const span of spans.filter((span) => span.end > offset).slice(0, left)) {
          if (!this.#begin(partition, span, Math.max(offset, span.from), aheadCount)) return;
          [offset, left] = [span.end, left - 1];
        }
      }
    } catch (error) {
      // The reader gets the error if it comes this far.
      problemOf(io, error);
    } finally {
      this.#readingAhead.delete(partition);
    }
  }

  /** Returns false if the cache has no room. */
  #begin(partition: Partition, { end, bytes }: Span, from: number, aheadCount: number): boolean {
    if (this.#downloads.find(partition, from) !== null) return true;
    const load = (download: Download) => this.#download(download, from);
    return this.#downloads.readAhead({ partition, from, end, bytes, aheadCount, load });
  }

  #within<T>(deadline: Deadline, work: Promise<T>): Promise<T> {
    return this.#context.services.io.deadlines.guard(deadline, "the bucket", work);
  }
}

const isBetter = (timestamp: TimestampOffset["timestamp"], offset: number, best: TimestampOffset): boolean =>
  timestamp > best.timestamp || timestamp >= best.timestamp && offset < best.offset;

/** Visits the batches from the one that has `from` on, until `visit` returns false. */
function scan({ content: { batches }, end }: Loaded, from: number, visit: (bytes: Uint8Array, at: number, size: number) => boolean | void) {
  for (let at = 0, size; (size = wholeBatchAt(batches, at)) > 0 && baseOffsetOf(batches, at) < end; at += size) {
    if (lastOffsetOf(batches, at) >= from && visit(batches, at, size) === false) break;
  }
}

/**
 * A read ends with the leader epoch. An unclean election or a restore may have lost the marker of an aborted transaction there, and a
 * consumer would then skip the next records of that producer in the same response.
 */
function batchesFor(download: Loaded, { fetchOffset, maxBytes, atLeastOne }: ReadRequest) {
  const { batches: all } = download.content;
  let [first, end, nextOffset] = [-1, -1, fetchOffset];
  scan(download, fetchOffset, (_, at, size) => {
    if (first < 0) first = end = at;
    const fits = at + size - first <= maxBytes || atLeastOne && at === first;
    if (!fits || leaderEpochOf(all, at) !== leaderEpochOf(all, first)) return false;
    [end, nextOffset] = [at + size, lastOffsetOf(all, at) + 1];
  });
  // A small part must not keep the whole block in memory, because the budget of the response counts only that part.
  if (first >= 0) {
    return { batches: end - first < all.length / 2 ? new Uint8Array(all.subarray(first, end)) : all.subarray(first, end), nextOffset };
  }
  // Readers take an empty result for the end of the log.
  const [gap] = gapBatches(fetchOffset, download.end);
  patchLeaderEpoch(gap!, 0, -1);
  return gap!.length <= maxBytes || atLeastOne
    ? { batches: gap!, nextOffset: lastOffsetOf(gap!) + 1 }
    : { batches: new Uint8Array(0), nextOffset };
}
