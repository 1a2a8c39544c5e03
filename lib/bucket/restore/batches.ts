/**
 * Converts a chunk to the batches of a restored log. Pure, and the same on every leader, so that replicas agree.
 *
 * The batches keep their offsets, timestamps and leader epochs. They lose their producers, so that no transaction stays open and no producer
 * misses the sequence numbers of the last minute. Gaps (`protocol/records/copies.ts`) stand for aborted records and transaction markers.
 */
import {
  AbortedTransactions,
  baseOffsetOf,
  COPY_OFFSETS_MAX,
  gapBatches,
  lastOffsetOf,
  leaderEpochOf,
  patchLeaderEpoch,
  readBatchHeader,
  replaceProducer,
  wholeBatchAt,
} from "../../protocol/mod.ts";
import type { ChunkTrailer } from "../objects/chunk.ts";

const APPEND_BYTES = 256 * 1024;

export interface ChunkContent {
  readonly batches: Uint8Array;
  readonly trailer: Pick<ChunkTrailer, "aborted">;
}

export interface Target {
  /** The end of the log, and the leader epoch of its last batch. */
  readonly logEnd: number;
  readonly leaderEpoch: number;
  /** Batches that end before this offset are left out. */
  readonly baseOffset: number;
  readonly endOffset: number;
}

/** Yields batches without gaps between them, from the log end to `endOffset`. Changes the bytes of the chunk. */
export function* restoredBatches({ batches, trailer }: ChunkContent, target: Target): Iterable<Uint8Array> {
  const aborted = new AbortedTransactions(trailer.aborted);
  let { logEnd: offset, leaderEpoch } = target;
  function* gapTo(end: number): Iterable<Uint8Array> {
    for (const gap of gapBatches(offset, end)) {
      patchLeaderEpoch(gap, 0, leaderEpoch);
      yield gap;
    }
    offset = Math.max(offset, end);
  }
  for (let at = 0, size; (size = wholeBatchAt(batches, at)) > 0; at += size) {
    const [header, isVisible] = [readBatchHeader(batches, at), aborted.isVisible(batches, at)];
    const end = header.baseOffset + header.lastOffsetDelta + 1;
    if (header.baseOffset >= target.endOffset) break;
    if (header.baseOffset < offset || end <= target.baseOffset) continue;
    yield* gapTo(header.baseOffset);
    leaderEpoch = Math.max(leaderEpoch, header.partitionLeaderEpoch);
    if (isVisible && header.recordCount > 0) {
      if (header.producerId !== -1) replaceProducer(batches, at, header, -1);
      patchLeaderEpoch(batches, at, leaderEpoch);
      yield batches.subarray(at, at + size);
      offset = end;
    } else yield* gapTo(end);
  }
  yield* gapTo(target.endOffset);
}

/** Copies batches of the same leader epoch together, so that each result fits one append. */
export function* appendsOf(batches: Iterable<Uint8Array>): Iterable<Uint8Array> {
  const group: Uint8Array[] = [];
  let bytes = 0;
  const take = (): Uint8Array => {
    const joined = new Uint8Array(bytes);
    bytes = 0;
    group.splice(0).reduce((at, batch) => (joined.set(batch, at), at + batch.length), 0);
    return joined;
  };
  for (const batch of batches) {
    const first = group[0];
    const fits = first === undefined || bytes + batch.length <= APPEND_BYTES && leaderEpochOf(batch) === leaderEpochOf(first) &&
        lastOffsetOf(batch) - baseOffsetOf(first) < COPY_OFFSETS_MAX;
    if (!fits) yield take();
    group.push(batch);
    bytes += batch.length;
  }
  if (bytes > 0) yield take();
}
