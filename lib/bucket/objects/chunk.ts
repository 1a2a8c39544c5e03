/**
 * The format of a chunk: the unchanged batches of a log, a trailer in JSON, and the size of the trailer (int32). A pack is a sequence of
 * chunks, so it can be read from its end even without a manifest.
 */
import { crc32c, readInt32, writeInt32 } from "../../protocol/mod.ts";
import type { Chunk, PartitionKey } from "../catalog/types.ts";
import { decodeJson, encodeJson } from "./manifest.ts";

const INT32_BYTES = 4;

export interface ChunkTrailer extends PartitionKey {
  readonly batchBytes: number;
  /** The aborted transactions that have records in the chunk. All others are committed. */
  readonly aborted: readonly { readonly producerId: number; readonly firstOffset: number }[];
}

export function encodeTrailer(trailer: ChunkTrailer): Uint8Array {
  const json = encodeJson(trailer);
  const bytes = new Uint8Array(json.length + INT32_BYTES);
  bytes.set(json);
  writeInt32(bytes, json.length, json.length);
  return bytes;
}

/** Returns null if the bytes are not those of the chunk. */
export function decodeChunk(chunk: Chunk, bytes: Uint8Array): { readonly batches: Uint8Array; readonly trailer: ChunkTrailer } | null {
  if (bytes.length !== chunk.bytes || crc32c(bytes) !== chunk.crc) return null;
  const end = bytes.length - INT32_BYTES;
  const trailer = decodeJson(bytes.subarray(end - readInt32(bytes, end), end)) as ChunkTrailer;
  return { batches: bytes.subarray(0, trailer.batchBytes), trailer };
}
