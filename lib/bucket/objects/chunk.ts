/**
 * The format of a chunk: the unchanged batches of a log, a trailer in JSON, and the size of the trailer (int32). A pack is a sequence of
 * chunks, so it can be read from its end even without a manifest. The trailer divides the batches into blocks, which can be read alone.
 */
import {
  baseOffsetOf,
  crc32c,
  forEachBatch,
  hasDeleteHorizon,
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
  type Uuid,
  writeInt32,
} from "../../protocol/mod.ts";
import type { AbortedRange } from "../../storage/types.ts";
import type { Anchor, Chunk, ChunkSummary, IndexedChunk, PartitionKey, TopicMetadata } from "../catalog/types.ts";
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

/** Describes a chunk, so that it can be recovered without its manifest. */
export interface ChunkOrigin extends Pick<Chunk, "baseOffset" | "endOffset" | "cleanedTo" | "purgeOffset"> {
  /** The log start. */
  readonly startOffset: number;
  readonly ownerId?: Uuid;
  /** Only in the first chunk of each topic in a pack. */
  readonly topic?: TopicMetadata;
}

export interface ChunkTrailer extends PartitionKey {
  readonly batchBytes: number;
  /** The aborted transactions that have records in the chunk. All others are committed. A range ends with the chunk at the latest. */
  readonly aborted: readonly AbortedRange[];
  readonly blocks: readonly Readonly<Block>[];
  /** Older versions write neither this nor `crc`. */
  readonly origin?: ChunkOrigin;
  /** Covers the JSON of all other fields. */
  readonly crc?: number;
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
  forEachBatch(batches, (at, size) => {
    if (blocks.length === 0 || blocks.at(-1)!.bytes + size > blockBytes) blocks.push({ bytes: 0, endOffset: 0, newestMs: -1, crc: 0 });
    const block = blocks.at(-1)!;
    block.bytes += size;
    block.endOffset = lastOffsetOf(batches, at) + 1;
    block.newestMs = int64ToJson(maxInt64(int64FromJson(block.newestMs), maxTimestampOf(batches, at)));
    block.crc = crc32c(batches, at, at + UNCHECKED_BYTES, block.crc);
  });
  const fields = { ...content, batchBytes: batches.length, blocks };
  const json = encodeJson({ ...fields, crc: crc32c(encodeJson(fields)) } satisfies ChunkTrailer);
  const trailer = new Uint8Array(json.length + INT32_BYTES);
  trailer.set(json);
  writeInt32(trailer, json.length, json.length);
  return { trailer, summary: summaryOf(batches, blocks, trailer, nowMs) };
}

export function summaryOf(batches: Uint8Array, blocks: ChunkTrailer["blocks"], trailer: Uint8Array, nowMs: number): ChunkSummary {
  const epochs: [number, number][] = [];
  let [firstMs, hasUntimed] = [-1, false];
  forEachBatch(batches, (at) => {
    hasUntimed ||= timeOfBatch(batches, at, Infinity) === Infinity;
    if (firstMs < 0) firstMs = timeOfBatch(batches, at, Number.MAX_SAFE_INTEGER);
    if (leaderEpochOf(batches, at) > (epochs.at(-1)?.[0] ?? -1)) epochs.push([leaderEpochOf(batches, at), baseOffsetOf(batches, at)]);
  });
  const newestMs = int64ToJson(blocks.map((block) => int64FromJson(block.newestMs)).reduce(maxInt64, -1));
  const times = { firstMs, newestMs, ...hasUntimed && { untimedMs: nowMs } };
  return { ...times, epochs, trailerBytes: trailer.length, trailerCrc: crc32c(trailer) };
}

export function anchorAt(bytes: Uint8Array, at: number): Anchor {
  const header = readBatchHeader(bytes, at);
  const { baseOffset, lastOffsetDelta, producerId, recordCount, crc, partitionLeaderEpoch } = header;
  const isCompacted = recordCount <= lastOffsetDelta || hasDeleteHorizon(header);
  return { baseOffset, lastOffsetDelta, producerId, recordCount, crc, partitionLeaderEpoch, ...isCompacted && { isCompacted } };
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

/** Checks the last chunk in `bytes` without a manifest. Returns its trailer and its position, or null if it is damaged. */
export function intactTrailerAtEnd(bytes: Uint8Array): { readonly trailer: ChunkTrailer; readonly position: number } | null {
  const jsonBytes = bytes.length < INT32_BYTES ? 0 : readInt32(bytes, bytes.length - INT32_BYTES);
  const batchesEnd = bytes.length - INT32_BYTES - jsonBytes;
  if (jsonBytes <= 0 || batchesEnd < 0) return null;
  let parsed: Partial<ChunkTrailer>;
  try {
    parsed = { ...trailerAtEnd(bytes) };
  } catch (error) {
    if (error instanceof SyntaxError) return null;
    throw error;
  }
  const { crc, ...fields } = parsed;
  const { topicId, partition, aborted, batchBytes = Infinity, blocks, origin } = fields;
  const hasFields = typeof topicId === "string" && Number.isInteger(partition) && Array.isArray(aborted) && Array.isArray(blocks);
  const hasChecksum = crc !== undefined || origin !== undefined;
  if (!hasFields || batchBytes > batchesEnd || hasChecksum && crc !== crc32c(encodeJson(fields))) return null;
  let at = batchesEnd - batchBytes;
  const areIntact = blocks.every((block) => isBlock(block, bytes.subarray(at, at += block.bytes)));
  return areIntact && at === batchesEnd ? { trailer: parsed as ChunkTrailer, position: batchesEnd - batchBytes } : null;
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
