/**
 * The format of a chunk: the unchanged batches of a log, a trailer in JSON, and the size of the trailer (int32). A pack is a sequence of
 * chunks, so it can be read from its end even without a manifest. The trailer divides the batches into blocks, which can be read alone.
 */
import {
  baseOffsetOf,
  crc32c,
  forEachBatch,
  hasValidCrc,
  int64FromJson,
  int64ToJson,
  isControl,
  type JsonInt64,
  lastOffsetOf,
  leaderEpochOf,
  maxInt64,
  maxTimestampOf,
  readBatchHeader,
  readInt32,
  writeInt32,
} from "../../protocol/mod.ts";
import type { AbortedRange } from "../../storage/types.ts";
import type { Chunk, ChunkSummary, IndexedChunk, PartitionKey } from "../catalog/types.ts";
import { decodeJson, encodeJson } from "./manifest.ts";

const INT32_BYTES = 4;
/** The offset, the size, the leader epoch, the format and the checksum of a batch. That checksum covers the rest. */
const UNCHECKED_BYTES = 21;

export interface Block {
  bytes: number;
  endOffset: number;
  newestMs: JsonInt64;
  /** Covers the first `UNCHECKED_BYTES` of each batch. */
  crc: number;
}

export interface ChunkTrailer extends PartitionKey {
  readonly batchBytes: number;
  /** The aborted transactions that have records in the chunk. All others are committed. A range ends with the chunk at the latest. */
  readonly aborted: readonly AbortedRange[];
  readonly blocks: readonly Readonly<Block>[];
}

/** Returns the latest time in the batch at `at`, or `otherwiseMs` if its records have none. */
export function timeOfBatch(bytes: Uint8Array, at: number, otherwiseMs: number): number {
  const timestamp = Math.min(Number(maxTimestampOf(bytes, at)), Number.MAX_SAFE_INTEGER);
  return timestamp >= 0 ? timestamp : isControl(readBatchHeader(bytes, at)) ? -1 : otherwiseMs;
}

/** Returns the trailer that follows `batches`. A block exceeds `blockBytes` only if it has a single batch. */
export function encodeTrailer(
  batches: Uint8Array,
  content: Omit<ChunkTrailer, "batchBytes" | "blocks">,
  blockBytes: number,
  nowMs: number,
): { readonly trailer: Uint8Array; readonly summary: ChunkSummary } {
  const blocks: Block[] = [];
  const epochs: [number, number][] = [];
  let [firstMs, hasUntimed] = [-1, false];
  forEachBatch(batches, (at, size) => {
    if (blocks.length === 0 || blocks.at(-1)!.bytes + size > blockBytes) blocks.push({ bytes: 0, endOffset: 0, newestMs: -1, crc: 0 });
    const block = blocks.at(-1)!;
    block.bytes += size;
    block.endOffset = lastOffsetOf(batches, at) + 1;
    block.newestMs = int64ToJson(maxInt64(int64FromJson(block.newestMs), maxTimestampOf(batches, at)));
    hasUntimed ||= timeOfBatch(batches, at, Infinity) === Infinity;
    block.crc = crc32c(batches, at, at + UNCHECKED_BYTES, block.crc);
    if (firstMs < 0) firstMs = timeOfBatch(batches, at, Number.MAX_SAFE_INTEGER);
    if (leaderEpochOf(batches, at) > (epochs.at(-1)?.[0] ?? -1)) epochs.push([leaderEpochOf(batches, at), baseOffsetOf(batches, at)]);
  });
  const json = encodeJson({ ...content, batchBytes: batches.length, blocks } satisfies ChunkTrailer);
  const trailer = new Uint8Array(json.length + INT32_BYTES);
  trailer.set(json);
  writeInt32(trailer, json.length, json.length);
  const newestMs = int64ToJson(blocks.map((block) => int64FromJson(block.newestMs)).reduce(maxInt64, -1));
  const times = { firstMs, newestMs, ...hasUntimed && { untimedMs: nowMs } };
  return { trailer, summary: { ...times, epochs, trailerBytes: trailer.length, trailerCrc: crc32c(trailer) } };
}

/** Returns null if the bytes are not those of the chunk. */
export function decodeChunk(
  chunk: Chunk,
  bytes: Uint8Array | null,
): { readonly batches: Uint8Array; readonly trailer: ChunkTrailer } | null {
  if (bytes?.length !== chunk.bytes || crc32c(bytes) !== chunk.crc) return null;
  const trailer = trailerAtEnd(bytes);
  return { batches: bytes.subarray(0, trailer.batchBytes), trailer };
}

/** Returns null if the bytes are not the trailer of the chunk. */
export const decodeTrailer = ({ trailerBytes, trailerCrc }: IndexedChunk, bytes: Uint8Array | null): ChunkTrailer | null =>
  bytes?.length === trailerBytes && crc32c(bytes) === trailerCrc ? trailerAtEnd(bytes) : null;

function trailerAtEnd(bytes: Uint8Array): ChunkTrailer {
  const end = bytes.length - INT32_BYTES;
  return decodeJson(bytes.subarray(end - readInt32(bytes, end), end)) as ChunkTrailer;
}

/** Returns whether the bytes are those of the block. Checks each batch. */
export function isBlock(block: Readonly<Block>, bytes: Uint8Array): boolean {
  let [crc, areIntact] = [0, true];
  const read = forEachBatch(bytes, (at) => {
    crc = crc32c(bytes, at, at + UNCHECKED_BYTES, crc);
    areIntact &&= hasValidCrc(bytes, at);
  });
  return areIntact && crc === block.crc && read === block.bytes && bytes.length === block.bytes;
}
