/**
 * Reads ranges of the logs that this node leads, and stores them in packs. The node keeps no state between two requests. Records that have
 * left the disk come from the bucket, as for any reader.
 */
import { nextTurn } from "../../io/mod.ts";
import {
  baseOffsetOf,
  crc32c,
  isReplaced,
  lastOffsetOf,
  offsetOfAnchor,
  readBatchHeader,
  type Uuid,
  wholeBatchAt,
} from "../../protocol/mod.ts";
import type { Partition, PartitionRead } from "../../replication/types.ts";
import type { AbortedRange } from "../../storage/types.ts";
import { metadataOf } from "../catalog/metadata.ts";
import type { Anchor, Chunk, Pack } from "../catalog/types.ts";
import { type Context, log, PACKS_IN_MEMORY } from "../context.ts";
import { problemOf, RecordsLost, StepFailed } from "../errors.ts";
import type { OffsetRange, RequestOf, Uploaded, UploadJob, UploadResult } from "../messages.ts";
import { anchorAt, encodeTrailer } from "../objects/chunk.ts";
import { packName } from "../objects/store.ts";

const READ_BYTES = 1024 * 1024;
const READ_MS = 30_000;
const NAME_BYTES = 8;
/** Number of chunks after which other work gets a turn. Reads from memory do not give it one. */
const CHUNKS_PER_TURN = 100;

interface Task {
  readonly job: UploadJob;
  /** What is not read yet. */
  readonly ranges: OffsetRange[];
  readonly result: UploadResult;
}

/** A pack that is being filled. */
class OpenPack {
  length = 0;
  readonly chunks: { readonly task: Task; readonly chunk: Chunk; readonly anchor: Anchor | null }[] = [];
  /** The topics whose metadata is in a trailer. */
  readonly described = new Set<Uuid>();

  constructor(readonly name: string, readonly fullBytes: number, public buffer: Uint8Array) {}

  accepts(job: UploadJob): boolean {
    const first = this.chunks[0]?.task.job;
    return first === undefined || this.length < this.fullBytes && !first.hasOwnPacks && !job.hasOwnPacks;
  }

  add(bytes: Uint8Array): void {
    const length = this.length + bytes.length;
    if (length > this.buffer.length) {
      const larger = new Uint8Array(length + READ_BYTES);
      larger.set(this.buffer.subarray(0, this.length));
      this.buffer = larger;
    }
    this.buffer.set(bytes, this.length);
    this.length = length;
  }
}

/** The jobs take turns, pack by pack, so that a large one does not hold up the others. */
export async function upload(context: Context, { manifestNumber, jobs, budgetMs }: RequestOf<"upload">): Promise<Uploaded> {
  const { services: { io }, store, limits: { packBytes } } = context;
  const endsAt = io.clock.mono() + budgetMs;
  const queue = jobs.map((job): Task => ({
    job,
    ranges: [...job.ranges],
    result: {
      topicId: job.topicId,
      partition: job.partition,
      continuesCopy: null,
      startOffset: 0,
      compactingTo: 0,
      chunks: [],
      problem: null,
    },
  }));
  const results = queue.map(({ result }) => result);
  const packs: Pack[] = [];
  const puts: { readonly pack: OpenPack; readonly failure: Promise<string | null> }[] = [];
  const buffers: Uint8Array[] = [];
  let problem: string | null = null;
  const awaitOldest = async () => {
    const { pack, failure } = puts.shift()!;
    // The chunks after a missing pack would leave a gap.
    const failed = await failure;
    if ((problem ??= failed) !== null) return;
    packs.push({ name: pack.name, bytes: pack.length, crc: crc32c(pack.buffer, 0, pack.length) });
    for (const { task, chunk, anchor } of pack.chunks) task.result.chunks.push({ chunk, anchor });
    buffers.push(pack.buffer);
  };
  let [next, hasChunk] = [0, false];
  // The first jobs may only compare their logs. Without a chunk, the next request would begin with the same ones.
  const hasWork = () => next < queue.length && !context.isClosed && (!hasChunk || io.clock.mono() < endsAt);
  while (hasWork() && problem === null) {
    const name = packName(manifestNumber, io.random("bucket").bytes(NAME_BYTES).toHex());
    const buffer = buffers.pop() ?? new Uint8Array(packBytes + Math.min(packBytes, 2 * READ_BYTES));
    const pack = new OpenPack(name, Math.ceil(packBytes * store.packShare), buffer);
    while (hasWork() && pack.accepts(queue[next]!.job)) {
      const task = queue[next++]!;
      await addChunks(context, task, pack);
      hasChunk ||= pack.length > 0;
      if (task.ranges.length > 0) queue.push(task);
      if (next % CHUNKS_PER_TURN === 0) await nextTurn(io);
    }
    if (pack.length === 0) continue;
    const failure = store.putPack(name, pack.buffer.subarray(0, pack.length)).then(() => null, (error) => problemOf(io, error));
    if (puts.push({ pack, failure }) >= PACKS_IN_MEMORY) await awaitOldest();
  }
  while (puts.length > 0) await awaitOldest();
  return { packs, results, hasBacklog: problem === null && next < queue.length, problem };
}

/** Adds chunks until the pack is full or the task is done. After a failure, the task has no ranges left. */
async function addChunks(context: Context, task: Task, pack: OpenPack): Promise<void> {
  const { job, ranges, result } = task;
  let kept = pack.length;
  try {
    result.continuesCopy ??= await continuesCopy(context, job);
    if (!result.continuesCopy) ranges.length = 0;
    while (ranges.length > 0 && pack.length < pack.fullBytes) {
      await addChunk(context, task, pack);
      kept = pack.length;
    }
  } catch (error) {
    result.problem = problemOf(context.services.io, error);
    if (error instanceof RecordsLost) result.hasLostRecords = true;
    ranges.length = 0;
    pack.length = kept;
  }
}

function ledPartition({ services, isClosed }: Context, { topicId, partition: index, leaderEpoch }: UploadJob): Partition {
  const partition = isClosed ? null : services.partitions.byId(topicId, index);
  if (partition?.isLeader && partition.leaderEpoch === leaderEpoch) return partition;
  throw new StepFailed("its leader has changed");
}

/** Passes committed batches to `use`, which must not keep them. */
async function withBatches<T>(context: Context, job: UploadJob, fetchOffset: number, maxBytes: number, use: (read: PartitionRead) => T) {
  const request = { fetchOffset, maxBytes, atLeastOne: true, reader: "committed" } as const;
  const read = await ledPartition(context, job).read(request, context.services.io.deadlines.in("bucket.read", READ_MS));
  try {
    ledPartition(context, job);
    return use(read);
  } finally {
    read.records.bufferRef.release();
  }
}

const localStartOf = ({ logStartOffset, localStartOffset }: Partition): number => Math.max(logStartOffset, localStartOffset);

/** Leader epochs are not enough: a single node that returns with an old copy of its disk uses them again. */
async function continuesCopy(context: Context, job: UploadJob): Promise<boolean> {
  const { anchor } = job;
  if (anchor === null || offsetOfAnchor(anchor) < localStartOf(ledPartition(context, job))) return true;
  return await withBatches(context, job, offsetOfAnchor(anchor), 1, ({ records: { chunks: [found] } }) => {
    if (found === undefined || baseOffsetOf(found) > offsetOfAnchor(anchor)) return true;
    const { recordCount, partitionLeaderEpoch } = readBatchHeader(found);
    // Compaction may leave an empty batch without its producer. It may also have changed the anchor on the former leader, and not here.
    return (recordCount === 0 || anchor.isCompacted === true || !isReplaced(anchor, found)) &&
      partitionLeaderEpoch === anchor.partitionLeaderEpoch;
  });
}

async function addChunk(context: Context, task: Task, pack: OpenPack): Promise<void> {
  const { job, ranges, result } = task;
  const partition = ledPartition(context, job);
  const { cleanedTo, logStartOffset } = partition;
  const { from, end } = ranges.shift()!;
  if (logStartOffset > from) result.startOffset = logStartOffset;
  const [baseOffset, position] = [Math.max(from, logStartOffset), pack.length];
  if (baseOffset >= end) return;
  if (baseOffset < partition.localStartOffset) context.services.io.coveragePoint("bucket.tier.rewrite");
  const aborted = new Map<number, AbortedRange>();
  let [offset, lastBatchAt] = [baseOffset, -1];
  while (offset < end && pack.length < pack.fullBytes) {
    await withBatches(context, job, offset, Math.min(READ_BYTES, pack.fullBytes), ({ records, abortedTransactions, lastStableOffset }) => {
      if (lastStableOffset < end) throw new StepFailed("its leader does not know the outcome of a transaction yet");
      const before = offset;
      for (const bytes of records.chunks) {
        let at = 0;
        for (let size; (size = wholeBatchAt(bytes, at)) > 0 && baseOffsetOf(bytes, at) < end; at += size) {
          [offset, lastBatchAt] = [Math.min(end, lastOffsetOf(bytes, at) + 1), pack.length + at];
        }
        pack.add(bytes.subarray(0, at));
      }
      // Compaction has removed the rest of the range.
      if (offset === before) offset = end;
      // An unclean election or a restore can lose a marker after the copy. The producer's next transaction must not count as aborted.
      for (const { producerId, firstOffset, lastOffset } of abortedTransactions!) {
        if (firstOffset < offset) aborted.set(firstOffset, { producerId, firstOffset, lastOffset: Math.min(lastOffset, offset - 1) });
      }
    }).catch((error: unknown) => {
      if (!job.skipsLost || !(error instanceof RecordsLost)) throw error;
      log("error", "Giving up lost records", { topic: partition.topic, partition: job.partition, offset, nextOffset: error.nextOffset });
      offset = Math.min(end, error.nextOffset);
    });
  }
  const anchor = lastBatchAt < 0 ? null : anchorAt(pack.buffer, lastBatchAt);
  const { services: { io, controller: { image } }, limits: { blockBytes } } = context;
  const range = { baseOffset, endOffset: offset, cleanedTo, purgeOffset: partition.purgeOffset };
  const topic = pack.described.has(job.topicId) ? null : image.topicById(job.topicId);
  const origin = {
    ...range,
    startOffset: logStartOffset,
    ...image.bucket && { ownerId: image.bucket.ownerId },
    ...topic && { topic: metadataOf(topic) },
  };
  const content = { topicId: job.topicId, partition: job.partition, aborted: [...aborted.values()], origin };
  const { trailer, summary } = encodeTrailer(pack.buffer.subarray(position, pack.length), content, blockBytes, io.clock.wall());
  pack.add(trailer);
  pack.described.add(job.topicId);
  const chunk = { pack: pack.name, position, bytes: pack.length - position, crc: crc32c(pack.buffer, position, pack.length), ...range };
  pack.chunks.push({ task, chunk: { ...chunk, ...summary }, anchor });
  result.compactingTo = partition.compactingTo;
  if (offset < end) ranges.unshift({ from: offset, end });
}
