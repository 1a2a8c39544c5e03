/** Joins the log on the disk and the older records in the bucket to one log. Source: KIP-405, decision 87. */
import type { Deadline } from "../../io/mod.ts";
import type { Int64 } from "../../protocol/mod.ts";
import { isTiered, type PartitionTier } from "../../state/mod.ts";
import { OffsetOutOfRange, RecordsUnavailable } from "../../storage/mod.ts";
import type { EpochEnd, PartitionLog, TimestampOffset } from "../../storage/types.ts";
import type { InTurn, Partition, PartitionRead, ReadRequest, RemoteLogs, UploadedLog } from "../types.ts";
import { readRecords } from "./partition_reads.ts";

export const AT_ONCE: InTurn = (search) => search();

export class TieredLog {
  readonly #partition: Partition;
  readonly #log: PartitionLog;
  readonly #remoteLogs: () => RemoteLogs | null;
  #tier: PartitionTier | undefined;
  /** The latest report of the controller. It may be from an earlier leader epoch. */
  #uploaded: UploadedLog | null = null;

  constructor(partition: Partition, log: PartitionLog, remoteLogs: () => RemoteLogs | null) {
    this.#partition = partition;
    this.#log = log;
    this.#remoteLogs = remoteLogs;
  }

  get startOffset(): number {
    const tier = this.#tier;
    if (tier === undefined) return this.#log.logStartOffset;
    const start = isTiered(tier) ? tier.startOffset : Math.max(tier.startOffset, this.#log.logStartOffset);
    // A follower may not have got this far yet.
    return Math.min(start, this.#partition.lastStableOffset);
  }
  get uploadedEnd(): number {
    return isTiered(this.#tier) ? Math.max(this.#log.tier.uploadedEnd, this.#log.logStartOffset) : -1;
  }
  get totalBytes(): number | null {
    if (this.startOffset >= this.#log.logStartOffset) return this.#log.sizeBytes;
    return this.#uploaded && this.#uploaded.bytes + this.#log.bytesFrom(this.#uploaded.endOffset);
  }

  /** Returns whether the bucket may be ahead of the log, because of an unclean election. */
  isUnchecked(uncleanEpoch: number): boolean {
    return isTiered(this.#tier) && this.#tier!.checkedEpoch < uncleanEpoch;
  }

  configure(tier: PartitionTier | undefined): void {
    this.#tier = tier;
    this.#log.tier.startOffset = tier?.startOffset ?? 0;
    if (!isTiered(tier)) this.forgetUploads();
  }

  uploaded(copy: UploadedLog): void {
    if (!isTiered(this.#tier) || copy.leaderEpoch !== this.#partition.leaderEpoch) return;
    this.#uploaded = copy;
    this.#log.tier.uploadedEnd = copy.endOffset;
  }

  /** Call this when the leader epoch changes. The new leader may write other records at the uploaded offsets. */
  forgetUploads(): void {
    this.#log.tier.uploadedEnd = 0;
  }

  prepare(offset: number, changed: () => void): boolean {
    return !this.#isRemote(offset) || (this.#remoteLogs()?.prepare(this.#partition, offset, changed) ?? true);
  }

  read(request: ReadRequest, deadline: Deadline): Promise<PartitionRead> {
    const readLocal = () => readRecords(this.#log, this.#partition, request, deadline);
    if (this.#tier === undefined) return readLocal();
    if (this.#isRemote(request.fetchOffset)) return this.#readRemote(request, deadline);
    return readLocal().catch((error: unknown) => {
      // The records have left the disk during the read.
      if (error instanceof OffsetOutOfRange && this.#isRemote(request.fetchOffset)) return this.#readRemote(request, deadline);
      throw error;
    });
  }

  async epochEnd(leaderEpoch: number, deadline: Deadline): Promise<EpochEnd> {
    const [local, localStart] = [this.#partition.epochEnd(leaderEpoch), this.#log.logStartOffset];
    if (local.endOffset !== localStart || !this.#isRemote(localStart - 1) || leaderEpoch === this.#partition.leaderEpoch) return local;
    const epochs = (await this.#remote.epochs(this.#partition, deadline)).filter(([, start]) => start < localStart);
    const [, nextStart = localStart] = epochs.find(([epoch]) => epoch > leaderEpoch) ?? [];
    const [found = leaderEpoch] = epochs.findLast(([epoch]) => epoch <= leaderEpoch) ?? [];
    return { leaderEpoch: found, endOffset: Math.max(nextStart, this.startOffset) };
  }

  async epochAt(offset: number, deadline: Deadline): Promise<number> {
    if (!this.#isRemote(offset)) return this.#partition.epochAt(offset);
    const epochs = await this.#remote.epochs(this.#partition, deadline);
    return epochs.findLast(([, start]) => start <= offset)?.[0] ?? -1;
  }

  /** A `timestamp` of null stands for the largest one. */
  async search(timestamp: Int64 | null, deadline: Deadline, inTurn: InTurn): Promise<TimestampOffset | null> {
    const [log, partition] = [this.#log, this.#partition];
    const local = await inTurn(() => {
      const end = partition.highWatermark;
      return timestamp === null ? log.maxTimestamp(end, deadline) : log.findTimestamp(timestamp, end, deadline);
    });
    if (this.#tier === undefined) return local;
    // The bucket comes second, so that it covers the records that have left the disk meanwhile.
    const search = { timestamp: timestamp ?? local?.timestamp ?? 0, isLargest: timestamp === null, deadline, inTurn };
    const found = (this.#isRemote(log.logStartOffset - 1) ? await this.#remote.search(partition, search) : null) ?? local;
    if (found === null || found.offset >= this.startOffset) return found;
    throw new RecordsUnavailable(`Cannot search "${partition.topic}-${partition.partition}": records are being deleted. Try again`);
  }

  #isRemote(offset: number): boolean {
    return offset < this.#log.logStartOffset && offset >= this.startOffset;
  }

  get #remote(): RemoteLogs {
    const remote = this.#remoteLogs();
    if (remote !== null) return remote;
    throw new RecordsUnavailable(`Cannot read old records of "${this.#partition.topic}": this node has no bucket. Start it with --bucket`);
  }

  async #readRemote(request: ReadRequest, deadline: Deadline): Promise<PartitionRead> {
    const partition = this.#partition;
    const [outcome] = await Promise.allSettled([this.#remote.read(partition, request, deadline)]);
    const { highWatermark, lastStableOffset, logStartOffset, logEndOffset } = partition;
    if (request.fetchOffset < logStartOffset) throw new OffsetOutOfRange(request.fetchOffset, logStartOffset, logEndOffset);
    if (outcome.status === "rejected") throw outcome.reason;
    return { ...outcome.value, highWatermark, lastStableOffset, logStartOffset };
  }
}
