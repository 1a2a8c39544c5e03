/** Finds the blocks that have the old records of a partition. Remembers the controller's answers and the trailers of chunks for a while. */
import { type Int64, int64FromJson } from "../../protocol/mod.ts";
import type { Partition } from "../../replication/types.ts";
import { RecordsUnavailable } from "../../storage/mod.ts";
import type { AbortedRange } from "../../storage/types.ts";
import type { ChunkSummary, IndexedChunk } from "../catalog/types.ts";
import { atController, type Context } from "../context.ts";
import { LOST_ADVICE, RecordsLost } from "../errors.ts";
import type { ChunkQuery, OffsetRange, ReplyOf, RequestOf } from "../messages.ts";
import { type Block, decodeChunk, decodeTrailer, isBlock } from "../objects/chunk.ts";
import { packKey } from "../objects/store.ts";

/** The controller answers from its memory. */
const QUERY_MS = 2_000;
/** Estimated memory of an answer, and of a trailer for each of its bytes. */
const ANSWER_BYTES = 4 * 1024;
const CHUNK_BYTES = 400;
const TRAILER_FACTOR = 4;
/** Number of answers that are kept for each partition. Each serves the readers at one place. */
const PAGES_MAX = 8;

/** The part of a chunk that one request downloads, and the offsets for which it is valid. */
export interface Span extends OffsetRange {
  readonly chunk: IndexedChunk;
  readonly bytes: number;
  readonly newestMs: Int64;
  /** Null if the span is the whole chunk. */
  readonly part: { readonly block: Readonly<Block>; readonly position: number; readonly aborted: readonly AbortedRange[] } | null;
}

export interface SpanContent {
  readonly batches: Uint8Array;
  readonly aborted: readonly AbortedRange[];
}

/** Chunks, cut to the offsets that were only in the bucket. The later ones can still be replaced. */
interface Page extends OffsetRange {
  readonly chunks: readonly IndexedChunk[];
}

export const nameOf = ({ topic, partition }: Partition): string => `"${topic}-${partition}"`;

/** All calls throw `RecordsUnavailable`, `IoFailed` or `DeadlineExceeded`. */
export class ChunkIndex {
  readonly #context: Context;
  readonly #bytesMax: number;
  /** The least recently used first. */
  readonly #kept = new Map<string, { readonly value: unknown; readonly bytes: number }>();
  #keptBytes = 0;

  constructor(context: Context, bytesMax: number) {
    this.#context = context;
    this.#bytesMax = bytesMax;
  }

  /** Returns the chunk that has `offset`, and some later ones. @throws {RecordsLost} */
  async chunksFrom(partition: Partition, offset: number): Promise<readonly IndexedChunk[]> {
    const key = this.#keyOf("pages", partition);
    let page = this.#get<readonly Page[]>(key)?.find(({ from, end }) => from <= offset && offset < end);
    if (page === undefined) {
      const end = partition.localStartOffset;
      const chunks = await this.query(partition, { from: offset, end, sinceMs: -1, isLargest: false });
      const from = chunks[0]?.baseOffset ?? end;
      if (from > offset) {
        const lack = `The bucket lacks the offsets ${offset} to ${from - 1} of ${nameOf(partition)}, which have left the disks`;
        throw new RecordsLost(`${lack}. ${LOST_ADVICE}`, from, null);
      }
      page = { from, end: chunks.at(-1)!.endOffset, chunks };
      const pages = [page, ...this.#get<readonly Page[]>(key) ?? []].slice(0, PAGES_MAX);
      this.#keep(key, pages, pages.reduce((sum, { chunks }) => sum + chunks.length * CHUNK_BYTES, ANSWER_BYTES));
    }
    return page.chunks.filter(({ endOffset }) => endOffset > offset);
  }

  /** Call this if a pack is missing. Its records may be in another one by now. */
  forget(partition: Partition): void {
    this.#drop(this.#keyOf("pages", partition));
  }

  async query({ topicId, partition }: Partition, query: Omit<ChunkQuery, "topicId" | "partition">): Promise<readonly IndexedChunk[]> {
    const chunks = await this.#ask("locate", { topicId, partition, ...query });
    return chunks.map((chunk) => chunk.endOffset <= query.end ? chunk : { ...chunk, endOffset: query.end });
  }

  async epochs(partition: Partition): Promise<ChunkSummary["epochs"]> {
    const [key, { topicId, localStartOffset: end }] = [this.#keyOf("epochs", partition), partition];
    const known = this.#get<{ readonly end: number; readonly epochs: ChunkSummary["epochs"] }>(key);
    if (known !== undefined && (known.end >= end || known.epochs.at(-1)?.[0] === partition.leaderEpoch)) return known.epochs;
    const { epochs, endOffset } = await this.#ask("epochs", { topicId, partition: partition.partition });
    if (endOffset < end) throw new RecordsUnavailable(`The bucket lacks old records of ${nameOf(partition)}`);
    this.#keep(key, { end, epochs }, CHUNK_BYTES + epochs.length * CHUNK_BYTES / 8);
    return epochs;
  }

  /** Returns spans that cover the offsets of the chunk, in order. @throws {RecordsLost} */
  async spansOf(partition: Partition, chunk: IndexedChunk): Promise<readonly Span[]> {
    const { baseOffset, endOffset, bytes, trailerBytes } = chunk;
    if (bytes - trailerBytes <= this.#context.limits.blockBytes) {
      return [{ chunk, from: baseOffset, end: endOffset, bytes, newestMs: int64FromJson(chunk.newestMs), part: null }];
    }
    const { blocks, aborted } = await this.#trailerOf(partition, chunk);
    const spans: Span[] = [];
    let position = chunk.position;
    for (const block of blocks) {
      const from = spans.at(-1)?.end ?? baseOffset;
      const end = block === blocks.at(-1) ? endOffset : Math.min(endOffset, block.endOffset);
      const newestMs = int64FromJson(block.newestMs);
      if (end > from) spans.push({ chunk, from, end, bytes: block.bytes, newestMs, part: { block, position, aborted } });
      position += block.bytes;
    }
    return spans;
  }

  /** @throws {RecordsLost} */
  async download(partition: Partition, span: Span): Promise<SpanContent> {
    const { chunk: { pack, position }, part, bytes } = span;
    const content = await this.#context.store.readPack(
      { pack, position: part?.position ?? position, bytes },
      (read) => decodeSpan(span, read),
    );
    if (content === null) throw damaged(partition, pack, span);
    return content;
  }

  #trailerOf(partition: Partition, chunk: IndexedChunk) {
    const { pack, position, bytes, trailerBytes, baseOffset: from, endOffset: end } = chunk;
    const key = `${pack} ${position}`;
    const read = async () => {
      const place = { pack, position: position + bytes - trailerBytes, bytes: trailerBytes };
      const trailer = await this.#context.store.readPack(place, (read) => decodeTrailer(chunk, read));
      if (trailer === null) throw damaged(partition, pack, { from, end });
      return trailer;
    };
    const known = this.#get<ReturnType<typeof read>>(key);
    if (known !== undefined) return known;
    const reading = read();
    this.#keep(key, reading, CHUNK_BYTES + trailerBytes * TRAILER_FACTOR);
    // The callers get the error.
    reading.catch(() => this.#drop(key));
    return reading;
  }

  async #ask<Name extends "locate" | "epochs">(name: Name, request: RequestOf<Name>): Promise<ReplyOf<Name>> {
    const row = await atController(this.#context, name, request, QUERY_MS);
    if (!row.ok) throw new RecordsUnavailable(row.message);
    return row.value;
  }

  #keyOf(kind: string, { topicId, partition, leaderEpoch }: Partition): string {
    return `${kind} ${topicId} ${partition} ${leaderEpoch}`;
  }

  #get<T>(key: string): T | undefined {
    const found = this.#kept.get(key);
    if (found !== undefined) this.#keep(key, found.value, found.bytes);
    return found?.value as T | undefined;
  }

  #keep(key: string, value: unknown, bytes: number): void {
    this.#drop(key);
    for (const oldest of this.#kept.keys()) {
      if (this.#keptBytes + bytes <= this.#bytesMax) break;
      this.#drop(oldest);
    }
    this.#kept.set(key, { value, bytes });
    this.#keptBytes += bytes;
  }

  #drop(key: string): void {
    this.#keptBytes -= this.#kept.get(key)?.bytes ?? 0;
    this.#kept.delete(key);
  }
}

/** Returns null if the bytes are not those of the span. */
function decodeSpan({ chunk, part, from, end }: Span, bytes: Uint8Array | null): SpanContent | null {
  if (part === null) {
    const whole = decodeChunk(chunk, bytes);
    return whole && { batches: whole.batches, aborted: whole.trailer.aborted };
  }
  if (bytes === null || !isBlock(part.block, bytes)) return null;
  return { batches: bytes, aborted: part.aborted.filter(({ firstOffset, lastOffset }) => lastOffset >= from && firstOffset < end) };
}

function damaged(partition: Partition, pack: string, { from, end }: OffsetRange): RecordsLost {
  const lack = `The offsets ${from} to ${end - 1} of ${nameOf(partition)} have left the disks, and "${
    packKey(pack)
  }" is damaged or missing`;
  return new RecordsLost(`${lack}. ${LOST_ADVICE}`, end, pack);
}
