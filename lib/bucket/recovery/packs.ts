/** Reads the chunks of a pack from its own bytes, without its manifest. Pure. */
import { crc32c, forEachBatch, readBatchHeader } from "../../protocol/mod.ts";
import type { Anchor, Chunk, Pack, PartitionKey } from "../catalog/types.ts";
import { anchorAt, type ChunkOrigin, intactTrailerAtEnd, summaryOf } from "../objects/chunk.ts";

export interface FoundChunk extends PartitionKey, Partial<Pick<ChunkOrigin, "ownerId" | "startOffset" | "topic">> {
  readonly chunk: Chunk;
  readonly anchor: Anchor | null;
}

export interface FoundPack {
  readonly pack: Pack;
  readonly chunks: readonly FoundChunk[];
}

/** Returns null if a part of the pack is damaged. */
export function describePack(name: string, bytes: Uint8Array, nowMs: number): FoundPack | null {
  const chunks: FoundChunk[] = [];
  for (let end = bytes.length; end > 0;) {
    const found = intactTrailerAtEnd(bytes.subarray(0, end));
    if (found === null) return null;
    const { trailer: { topicId, partition, batchBytes, blocks, origin }, position } = found;
    const [batches, trailer] = [bytes.subarray(position, position + batchBytes), bytes.subarray(position + batchBytes, end)];
    const place = { pack: name, position, bytes: end - position, crc: crc32c(bytes, position, end) };
    const known: (ChunkRange & Partial<ChunkOrigin>) | null = origin ?? uncompactedRange(batches);
    end = position;
    if (known === null) continue;
    const { baseOffset, endOffset, cleanedTo, purgeOffset, ...rest } = known;
    const chunk = { ...place, baseOffset, endOffset, cleanedTo, purgeOffset, ...summaryOf(batches, blocks, trailer, nowMs) };
    let lastBatchAt = -1;
    forEachBatch(batches, (at) => void (lastBatchAt = at));
    chunks.push({ ...rest, topicId, partition, chunk, anchor: lastBatchAt < 0 ? null : anchorAt(batches, lastBatchAt) });
  }
  return bytes.length === 0 ? null : { pack: { name, bytes: bytes.length, crc: crc32c(bytes) }, chunks: chunks.reverse() };
}

type ChunkRange = Pick<Chunk, "baseOffset" | "endOffset" | "cleanedTo" | "purgeOffset">;

/** Older trailers do not show whether tombstones were purged. So their chunks are used only if each offset has its record. */
function uncompactedRange(batches: Uint8Array): ChunkRange | null {
  let [baseOffset, endOffset, count] = [Infinity, 0, 0];
  forEachBatch(batches, (at) => {
    const header = readBatchHeader(batches, at);
    baseOffset = Math.min(baseOffset, header.baseOffset);
    endOffset = header.baseOffset + header.lastOffsetDelta + 1;
    count += header.recordCount;
  });
  return count === endOffset - baseOffset ? { baseOffset, endOffset, cleanedTo: 0, purgeOffset: 0 } : null;
}
