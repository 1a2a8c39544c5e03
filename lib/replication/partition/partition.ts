/**
 * A partition hosted by this node: appends with Kafka's checks, reads, acknowledgements and leader epochs. Sources: KIP-98 (sequences),
 * KIP-101 and KIP-320 (epochs), KIP-966 (min.insync.replicas).
 */
import type { TopicConfig } from "../../config/mod.ts";
import { invariant } from "../../base/mod.ts";
import { type BufferRef, type Deadline, DeadlineExceeded, type Io, unpooled } from "../../io/mod.ts";
import { effectiveMinInSync, type Int64, type KafkaErrorName, type NodeId, type Uuid } from "../../protocol/mod.ts";
import {
  baseOffsetOf,
  BATCH_HEADER_BYTES,
  encodeEndTransactionMarker,
  leaderEpochOf,
  validateProduceBatch,
} from "../../protocol/records/mod.ts";
import { isMoving, type LogEnd, type PartitionImage, type PartitionTier } from "../../state/mod.ts";
import type {
  AbortedRange,
  ActiveProducer,
  EpochEnd,
  LogRead,
  PartitionLog,
  SetAside,
  TimestampOffset,
  TransactionMarker,
} from "../../storage/types.ts";
import { Acknowledgements } from "./acknowledgements.ts";
import { Deletions, deletionTarget } from "./deletions.ts";
import { appendRefusal, MARKER_ERRORS } from "../errors.ts";
import { FirstBatches } from "./first_batches.ts";
import { FollowerLog } from "../follower/follower_log.ts";
import type { CopyResult, LeaderRecords } from "../messages.ts";
import { readableEnd } from "./partition_reads.ts";
import { type PartitionInput, PartitionState } from "./partition_state.ts";
import { accepted, checkProducerBatch, refused } from "./producer_batch.ts";
import { ReadableBytes } from "./readable_bytes.ts";
import { AT_ONCE, TieredLog } from "./tiered_log.ts";
import { TombstoneRetention } from "./tombstone_retention.ts";
import { TransactionJoins } from "./transaction_joins.ts";
import type {
  AcknowledgementWaiter,
  AppendOptions,
  AppendResult,
  Partition,
  PartitionRead,
  Reader,
  ReadRequest,
  RemoteLogs,
  UploadedLog,
} from "../types.ts";
import { Watchers } from "./watchers.ts";

/** The callbacks through which partitions report changes, so that their records are copied to other nodes. */
export interface ReplicationListener {
  /** Called on the partition's leader when records were appended or the log start offset has advanced. */
  appended(partition: LocalPartition): void;
  /** Called when the high watermark of a partition that this node leads has changed. */
  committed(partition: LocalPartition): void;
  /** Called when the partition's metadata has changed, or when a request finds that the partition's log is damaged. */
  updated(partition: LocalPartition): void;
  /** Called when another node reports a leader epoch that is newer than the one in this node's metadata. */
  foundLaterEpoch(partition: LocalPartition, leaderEpoch: number): void;
}

/** How long after a fetch a follower asks for prompt high watermarks. Longer than the usual `fetch.max.wait.ms`. */
const CONSUMER_PRESENT_MS = 30_000;

/** Longest time for which retention waits for followers. */
const EXPIRY_MS = 60_000;

const FILLING = { error: "NOT_LEADER_OR_FOLLOWER", why: "it is being restored from the bucket" } as const;

export class LocalPartition implements Partition {
  readonly topicId: Uuid;
  readonly topic: string;
  readonly partition: number;
  readonly joins = new TransactionJoins();
  readonly firstBatches: FirstBatches;
  readonly #io: Io;
  readonly #log: PartitionLog;
  readonly #watchers = new Watchers();
  readonly #onDisk: Acknowledgements;
  readonly #replicated: Acknowledgements;
  readonly #deletions: Deletions;
  readonly #state: PartitionState;
  readonly #followerLog: FollowerLog;
  readonly #tombstones: TombstoneRetention;
  readonly #tiered: TieredLog;
  readonly #listener: ReplicationListener | null;
  #image: PartitionImage;
  /** Metadata update that arrived during a log truncation. Applied afterward, so that a replica never becomes leader mid-truncation. */
  #nextImage: PartitionImage | null = null;
  /** Log end offset at the start of the current leader epoch. All records committed in earlier epochs are below this offset. */
  #epochStart = 0;
  /**
   * Log end offset when the partition got its second replica. Earlier transaction markers rely on a decision in the same group commit
   * (`coordinator/transactions/transaction_shard.ts`). So no follower may join the ISR before this node has synced them.
   */
  #aloneUntil = 0;
  /** Log end offset after the latest append with `acks=1`. */
  #acksOneEnd = 0;
  /**
   * All records that this node has acknowledged with `acks=1` are below this offset. It outlasts the leadership, because a leader that
   * resigns for a newer epoch may lead in that epoch, too.
   */
  #acknowledgedEnd = 0;
  readonly #readableBytes: ReadableBytes;
  #settings: TopicConfig;
  /** The followers of a tiered log that have reported a full disk in this leader epoch. Null if none has. */
  #fullFollowers: Set<NodeId> | null = null;
  #appendedBytes = 0;
  /** Number of calls of `advanceLogStart` that wait for the disk. */
  #deletingCount = 0;
  /** The log start that retention has chosen, while the followers apply it. Otherwise 0. */
  #expiringTo = 0;
  #resignedEpoch: number | null = null;
  #isClosed = false;
  /** Time until which this follower expects fetches of consumers. 0 if it does not. */
  #consumersUntil = 0;
  /** Whether a callback for the next sync is registered with the log. */
  #awaitsSync = false;
  readonly #durable = (error: Error | null) => this.#synced(error);
  readonly #notify = () => this.#watchers.notify();

  /** @param listener null on a single node. @param firstLedEpoch first leader epoch in which this node may lead the partition. */
  constructor(
    io: Io,
    nodeId: NodeId,
    topic: string,
    log: PartitionLog,
    state: PartitionImage,
    settings: TopicConfig,
    listener: ReplicationListener | null = null,
    firstLedEpoch = 0,
    remoteLogs: () => RemoteLogs | null = () => null,
    setAside: SetAside | null = null,
  ) {
    this.#io = io;
    this.firstBatches = new FirstBatches(io.clock);
    this.#log = log;
    this.#tiered = new TieredLog(this, log, remoteLogs);
    this.topicId = log.topicId;
    this.topic = topic;
    this.partition = log.partition;
    this.#settings = settings;
    this.#onDisk = new Acknowledgements(io.clock, io.deadlines);
    this.#replicated = new Acknowledgements(io.clock, io.deadlines);
    this.#deletions = new Deletions(io.deadlines, () => this.isLeader ? [...this.#state.awaitedFollowers, ...this.#image.elr] : null);
    this.#state = new PartitionState(nodeId, log.highWatermark, settings.minInsyncReplicas, firstLedEpoch);
    this.#readableBytes = new ReadableBytes(this.highWatermark, this.lastStableOffset);
    this.#followerLog = new FollowerLog(io, log, () => this.#truncated(), topic, setAside);
    this.#tombstones = new TombstoneRetention(log, settings.log);
    this.#listener = listener;
    this.#image = state;
    this.update(state);
  }

  get leaderEpoch(): number {
    return this.#state.leaderEpoch;
  }
  /** State of the partition in the cluster metadata. */
  get image(): PartitionImage {
    return this.#image;
  }
  get isLeader(): boolean {
    return this.#state.isLeader;
  }
  get isReplicated(): boolean {
    return this.#image.replicas.length > 1;
  }
  get mayHaveFormerLeader(): boolean {
    return this.isReplicated || this.#listener !== null;
  }
  get isReadableFollower(): boolean {
    return this.#state.hasLeadersRecords && !this.#isClosed && !this.isFilling &&
      this.#followerLog.isReadable(this.highWatermark);
  }
  get servesConsumers(): boolean {
    return this.#state.isInSync && !this.isLeader && this.isReadableFollower;
  }
  /** Whether consumers read from this follower. */
  get hasConsumers(): boolean {
    if (this.#consumersUntil === 0) return false;
    return this.#watchers.size > 0 || this.#io.clock.mono() < this.#consumersUntil;
  }
  get highWatermark(): number {
    return this.#state.highWatermark;
  }
  /** Whether the log is offline because records are missing or cannot be read. */
  get isDamaged(): boolean {
    return this.#log.offlineReason !== null;
  }
  /** Whether another replica should lead: the log is offline, or has damaged records that can be neither repaired nor committed. */
  get mustResign(): boolean {
    return this.isDamaged || this.#log.hasUnrepairedFrom(this.highWatermark);
  }
  /** Whether the log was rebuilt without a checkpoint, and may lack committed records before its end. */
  get isUnverified(): boolean {
    return this.#log.unverified !== null;
  }
  /** The reads that any replica offers to the others. */
  get log(): Pick<PartitionLog, "readCopy" | "digest"> {
    return this.#log;
  }
  get isHighWatermarkCurrent(): boolean {
    return this.highWatermark >= this.#epochStart;
  }
  get lastStableOffset(): number {
    return Math.min(this.highWatermark, this.#log.firstUnstableOffset);
  }
  get logStartOffset(): number {
    return this.#tiered.startOffset;
  }
  get localStartOffset(): number {
    return this.#log.logStartOffset;
  }
  get expiringTo(): number {
    return this.#expiringTo;
  }
  get isDeleting(): boolean {
    return this.#deletingCount > 0;
  }
  get uploadedEnd(): number {
    return this.#tiered.uploadedEnd;
  }
  get isFilling(): boolean {
    return this.#settings.isFilling === true || this.#tiered.isUnchecked(this.#image.uncleanEpoch);
  }
  get logEndOffset(): number {
    return this.#log.logEndOffset;
  }
  /** The end of the log, for an election. An offline log counts as empty, because it cannot be read. */
  get logEnd(): LogEnd {
    const endOffset = this.isDamaged ? 0 : this.#log.logEndOffset;
    return { epoch: this.#log.epochAt(endOffset - 1), endOffset, isDamaged: this.mustResign || this.isUnverified };
  }
  /** End of the records that may be committed. Only a leader knows that its later records are not. */
  get committableEnd(): LogEnd {
    if (!this.isLeader || !this.isHighWatermarkCurrent) return this.logEnd;
    return { ...this.logEnd, epoch: this.#log.epochAt(this.highWatermark - 1), endOffset: this.highWatermark };
  }
  get purgeOffset(): number {
    return this.#log.purgeOffset;
  }
  get cleanedTo(): number {
    return Math.max(this.#log.cleanedTo, this.#log.purgeOffset);
  }
  get compactingTo(): number {
    return Math.min(this.lastStableOffset, Math.max(this.cleanedTo, this.#log.compactingTo));
  }
  get sizeBytes(): number {
    return this.#log.sizeBytes;
  }
  get totalBytes(): number | null {
    return this.#tiered.totalBytes;
  }
  /** Size of the records that this node has appended as the leader since its start. */
  get appendedBytes(): number {
    return this.#appendedBytes;
  }
  get settings(): TopicConfig {
    return this.#settings;
  }
  /** Number of callbacks that are subscribed to changes of this partition, for example by delayed fetches. */
  get watcherCount(): number {
    return this.#watchers.size;
  }
  get waiterCount(): number {
    return this.#onDisk.size + this.#replicated.size;
  }

  /** Whether `planHandover` was called since the last change of the partition's metadata. */
  get isHandoverPlanned(): boolean {
    return this.#state.isHandoverPlanned;
  }
  /** Whether `resign` was called, and the controller has not begun another leader epoch yet. */
  get hasResigned(): boolean {
    return this.#resignedEpoch === this.leaderEpoch && !this.#isClosed;
  }
  /** Whether this node has acknowledged records with `acks=1` that are not committed. */
  get hasUncommittedAcks(): boolean {
    return this.highWatermark < this.#acknowledgedEnd;
  }
  /** The followers that may be elected, but may lack records that were acknowledged with `acks=1`. */
  get followersWithoutAcknowledged(): readonly NodeId[] {
    if (!this.hasUncommittedAcks) return [];
    return this.#state.awaitedFollowers.filter((id) => (this.#state.followerEnd(id) ?? 0) < this.#acknowledgedEnd);
  }

  append(records: Uint8Array, bufferRef: BufferRef, options: AppendOptions): AppendResult {
    const result = this.#append(records, bufferRef, options);
    if (result.ok && options.acks === 1) {
      this.#acksOneEnd = Math.max(this.#acksOneEnd, result.lastOffset + 1);
      this.#noteAcknowledged(); // A duplicate batch may be acknowledged at once.
    }
    return result;
  }

  #append(records: Uint8Array, bufferRef: BufferRef, options: AppendOptions): AppendResult {
    const refusal = this.#refusalOf(options.acks ?? -1) ?? this.#refusalForSpace();
    if (refusal !== null) return refused(this, refusal.error, refusal.why);
    const nowMs = this.#io.clock.wall();
    const checked = validateProduceBatch(records, this.#settings.batch, { nowMs, ...options });
    if (!checked.ok) return checked;
    const batch = checked.records;
    const result = checked.producerId < 0 ? null : checkProducerBatch(this, this.#log, batch, options, checked.logAppendTimeMs >= 0);
    if (result !== null) return result;
    // If the batch was compressed again, it has its own buffer, and the reference to the request's buffer is not needed.
    return this.#write(batch, batch === records ? bufferRef : unpooled, nowMs, options.internal, checked.logAppendTimeMs);
  }

  appendImported(records: Uint8Array, bufferRef: BufferRef): AppendResult {
    const refusal = this.#refusalOf(-1) ?? this.#refusalForSpace();
    if (refusal !== null) return refused(this, refusal.error, refusal.why);
    invariant(baseOffsetOf(records) === this.logEndOffset, "imported records keep their offsets");
    return this.#write(records, bufferRef, this.#io.clock.wall(), false, -1);
  }

  appendRestored(records: Uint8Array): AppendResult {
    const refusal = this.#state.refusalOf(-1);
    if (refusal !== null) return refused(this, refusal.error, refusal.why);
    const epoch = Math.min(this.leaderEpoch, Math.max(leaderEpochOf(records), this.#log.latestEpoch));
    invariant(this.isFilling, "restored records come before all others");
    invariant(baseOffsetOf(records) === this.logEndOffset, "restored records keep their offsets");
    return this.#write(records, unpooled, this.#io.clock.wall(), false, -1, epoch);
  }

  #refusalOf(acks: -1 | 0 | 1): ReturnType<PartitionState["refusalOf"]> {
    return this.isFilling ? FILLING : this.#state.refusalOf(acks);
  }

  /** Keeps the last space of a needed follower for transaction markers. Without them, no record could be uploaded and leave its disk. */
  #refusalForSpace(): ReturnType<PartitionState["refusalOf"]> {
    const full = this.#fullFollowers;
    if (full === null) return null;
    const { replicas, isr } = this.#image;
    const node = replicas.find((id) => full.has(id));
    const hasEnough = isr.filter((id) => !full.has(id)).length >= effectiveMinInSync(this.#settings.minInsyncReplicas, this.#image);
    return node === undefined || hasEnough ? null : { error: "KAFKA_STORAGE_ERROR", why: `the disk of node ${node} is nearly full` };
  }

  isInTransaction(producerId: number, producerEpoch: number): boolean {
    return this.#log.isInTransaction(producerId, producerEpoch);
  }

  endTransaction(marker: TransactionMarker): AppendResult {
    return this.#appendMarker(marker, this.#refusalOf(-1));
  }

  abortSkipped({ producerId, producerEpoch, coordinatorEpoch }: ActiveProducer): AppendResult {
    invariant(this.isFilling, "only a log that skips the records of a transaction ends it without its coordinator");
    const marker = { producerId, producerEpoch, coordinatorEpoch, isCommit: false, isNewEpoch: false };
    return this.#appendMarker(marker, this.#state.refusalOf(-1));
  }

  #appendMarker(marker: TransactionMarker, refusal: ReturnType<PartitionState["refusalOf"]>): AppendResult {
    if (refusal !== null) return refused(this, refusal.error, refusal.why);
    const check = this.#log.checkMarker(marker);
    if (check.kind === "duplicate") return accepted(this, -1, this.#log.logEndOffset - 1, -1);
    if (check.kind !== "append") return refused(this, MARKER_ERRORS[check.kind], check.detail);
    this.joins.ended(marker);
    this.firstBatches.forget(marker.producerId);
    const nowMs = this.#io.clock.wall();
    const end = marker.isCommit ? { type: "commit" } as const : { type: "abort", aborted: check.transaction } as const;
    return this.#write(encodeEndTransactionMarker({ ...marker, ...end, timestamp: nowMs }), unpooled, nowMs, true, -1);
  }

  #write(
    batch: Uint8Array,
    bufferRef: BufferRef,
    nowMs: number,
    internal: boolean,
    logAppendTimeMs: Int64,
    epoch = this.leaderEpoch,
  ): AppendResult {
    let lastOffset: number, baseOffset: number;
    try {
      ({ baseOffset, lastOffset } = this.#log.append(batch, bufferRef, epoch, nowMs, internal));
    } catch (error) {
      const refusal = appendRefusal(error);
      if (this.isDamaged) this.#listener?.updated(this);
      return refused(this, refusal.error, refusal.message);
    }
    this.#appendedBytes += batch.byteLength;
    this.#readableBytes.appended(lastOffset + 1, batch.byteLength);
    this.#awaitSync();
    this.#listener?.appended(this);
    return accepted(this, baseOffset, lastOffset, logAppendTimeMs);
  }

  isAcknowledged(lastOffset: number, acks: 1 | -1): boolean {
    return (acks === 1 ? this.#leaderAckEnd : this.highWatermark) > lastOffset;
  }

  whenAcknowledged(lastOffset: number, acks: 1 | -1, deadline: Deadline, waiter: AcknowledgementWaiter, tag: number): void {
    if (this.isAcknowledged(lastOffset, acks)) waiter.acknowledged(tag, null);
    else (acks === 1 ? this.#onDisk : this.#replicated).wait(lastOffset, deadline, waiter, tag);
  }

  async read(request: ReadRequest, deadline: Deadline): Promise<PartitionRead> {
    if (this.isDamaged) this.#listener?.updated(this);
    return await this.#tiered.read(request, deadline);
  }

  prepareRead(offset: number): boolean {
    return this.#tiered.prepare(offset, this.#notify);
  }

  uploaded(copy: UploadedLog): void {
    this.#tiered.uploaded(copy);
  }

  availableBytes(offset: number, reader: Reader): number {
    return offset < readableEnd(this.#log, this, reader) ? BATCH_HEADER_BYTES : 0; // No batch is smaller than its header.
  }

  readableBytes(reader: Reader): number {
    return this.#readableBytes.total(reader);
  }

  subscribe(changed: () => void): { cancel(): void } {
    return this.#watchers.subscribe(changed);
  }

  followersWith(offset: number): readonly NodeId[] {
    if (!this.isLeader || this.#log.isCompacted) return [];
    return this.#image.isr.filter((id) => (this.#state.followerEnd(id) ?? -1) >= offset);
  }

  consumerFetched(): void {
    this.#consumersUntil = this.#io.clock.mono() + CONSUMER_PRESENT_MS;
  }

  checkEpoch(currentLeaderEpoch: number, allowsFollower = false): KafkaErrorName | null {
    if (this.isFilling) return FILLING.error;
    const refused = this.#state.checkEpoch(currentLeaderEpoch);
    if (allowsFollower && refused === "NOT_LEADER_OR_FOLLOWER" && this.servesConsumers) return null;
    if (refused !== null || !this.isDamaged) return refused;
    this.#listener?.updated(this);
    return "KAFKA_STORAGE_ERROR";
  }

  epochEnd(leaderEpoch: number): EpochEnd {
    if (leaderEpoch < 0 || leaderEpoch > this.leaderEpoch) return { leaderEpoch: -1, endOffset: -1 };
    // The current epoch ends at the log end. The log itself does not know this epoch until a record is written in it.
    if (leaderEpoch === this.leaderEpoch) return { leaderEpoch, endOffset: this.#log.logEndOffset };
    return this.#log.epochEnd(leaderEpoch);
  }

  epochAt(offset: number): number {
    // The next record will belong to the current epoch. The log itself does not know this epoch until a record is written in it.
    return offset >= this.#log.logEndOffset ? this.leaderEpoch : this.#log.epochAt(offset);
  }

  findEpochEnd(leaderEpoch: number, deadline: Deadline): Promise<EpochEnd> {
    return this.#tiered.epochEnd(leaderEpoch, deadline);
  }

  findEpochAt(offset: number, deadline: Deadline): Promise<number> {
    return this.#tiered.epochAt(offset, deadline);
  }

  findTimestamp(timestamp: Int64, deadline: Deadline, inTurn = AT_ONCE): Promise<TimestampOffset | null> {
    return this.#tiered.search(timestamp, deadline, inTurn);
  }

  maxTimestamp(deadline: Deadline, inTurn = AT_ONCE): Promise<TimestampOffset | null> {
    return this.#tiered.search(null, deadline, inTurn);
  }

  deletionTarget(offset: number): number {
    return deletionTarget(this, this.#settings.log, offset);
  }

  async advanceLogStart(target: number, deadline: Deadline): Promise<number> {
    if (target > this.#log.logStartOffset) await this.#deleteBefore(target, deadline);
    await this.#deletions.complete(target, deadline);
    return this.logStartOffset;
  }

  /** Applies retention. The followers delete first, so that clients never see a log start that a failover could undo. */
  async expire(offset: number): Promise<void> {
    invariant(this.isLeader && offset <= this.highWatermark, "only a leader applies retention, and only to committed records");
    if (this.#expiringTo > 0) return;
    this.#expiringTo = offset;
    this.#listener?.appended(this);
    try {
      await this.#deletions.complete(offset, this.#io.deadlines.in("retention", EXPIRY_MS)).catch((error: unknown) => {
        // An eligible replica may be away for days, and the disk must not fill meanwhile.
        if (!(error instanceof DeadlineExceeded)) throw error;
      });
      if (this.isLeader) await this.#deleteBefore(offset, this.#io.deadlines.in("retention", EXPIRY_MS));
    } finally {
      this.#expiringTo = 0;
    }
  }

  async #deleteBefore(offset: number, deadline: Deadline): Promise<void> {
    this.#deletingCount++;
    try {
      await this.#log.advanceLogStart(offset, deadline);
    } finally {
      this.#deletingCount--;
    }
    this.#watchers.notify();
    this.#listener?.appended(this);
  }

  abortedTransactions(from: number, end: number): Promise<readonly AbortedRange[]> {
    return this.#log.abortedTransactions(from, end);
  }

  producers(): readonly ActiveProducer[] {
    return this.#log.producers();
  }

  /** Handles records that the leader of this partition has sent: appends them to the log of this follower. */
  copy(leaderEpoch: number, highWatermark: number, leader: LeaderRecords, bufferRef: BufferRef): CopyResult {
    if (leaderEpoch > this.leaderEpoch) this.foundLaterEpoch(leaderEpoch);
    if (this.#isClosed || leaderEpoch > this.leaderEpoch) return { result: "busy", endOffset: -1, epoch: -1 };
    if (leaderEpoch < this.leaderEpoch || this.isLeader) return { result: "outdated", endOffset: -1, epoch: this.leaderEpoch };
    this.#tombstones.leaderReported(leader.outOfSyncEpoch);
    const endBefore = this.#log.logEndOffset;
    const mayEmpty = this.isUnverified || this.#state.mayEmptyLog(endBefore, highWatermark);
    const copied = this.#followerLog.copy(leader, bufferRef, mayEmpty, this.#image.uncleanEpoch);
    if (copied.result === "copied") {
      if (this.#log.logEndOffset > endBefore) this.#readableBytes.appended(this.#log.logEndOffset, leader.records.length);
      this.#step({ kind: "leaderCommitted", highWatermark, end: copied.endOffset });
    } else if (copied.matchedEnd !== undefined) {
      // A full disk gets its space back only when the records on it are known to be committed.
      this.#step({ kind: "leaderCommitted", highWatermark, end: copied.matchedEnd });
    }
    return copied;
  }

  /** Call this when another node reports a newer leader epoch. This node stops leading at once, without waiting for a metadata update. */
  foundLaterEpoch(leaderEpoch: number): void {
    if (this.#isClosed || leaderEpoch <= this.leaderEpoch) return;
    this.#listener?.foundLaterEpoch(this, leaderEpoch);
    if (this.isLeader) this.#leadFrom(leaderEpoch);
  }

  /** Stops leading, and asks the controller for another leader. That leader commits without this node, so consumers must leave first. */
  resign(): void {
    invariant(this.isLeader && !this.hasUncommittedAcks, "a leader resigns only if its successor has all acknowledged records");
    this.#resignedEpoch = this.leaderEpoch;
    this.#leadFrom(this.leaderEpoch + 1);
  }

  #leadFrom(leaderEpoch: number): void {
    this.#step({ kind: "laterEpoch", leaderEpoch });
    this.#watchers.notify();
    this.#listener?.updated(this);
  }

  /** Calls `done` once this follower has synced up to `endOffset` and deleted the records below `logStart`. Passes any error to `done`. */
  whenCopied(endOffset: number, logStart: number, done: (error: Error | null) => void): void {
    this.#followerLog.complete(endOffset, logStart, done);
  }

  /** Returns the next records for a follower from memory, or null if they must be read from the segments. */
  readRecent(fromOffset: number, maxBytes: number): LogRead | null {
    return this.#log.readRecent(fromOffset, maxBytes);
  }

  /** Reads the next records for a follower from the segments. @throws {OffsetOutOfRange} @throws {CorruptLog} @throws {RecordsUnavailable} */
  async readFromDisk(fromOffset: number, maxBytes: number, deadline: Deadline): Promise<LogRead> {
    try {
      return await this.#log.read(fromOffset, this.#log.durableEndOffset, maxBytes, true, deadline);
    } catch (error) {
      if (this.mustResign) this.#listener?.updated(this);
      throw error;
    }
  }

  /** Call this when a follower has reported that its log begins at `logStart`, and that it has synced all records below `end`. */
  followerDurable(follower: NodeId, end: number, logStart = 0): void {
    this.#deletions.followerDeleted(follower, logStart);
    this.#step({ kind: "followerDurable", follower, end });
  }

  /** Forgets what a follower has reported, because the connection to it was lost. */
  followerLost(follower: NodeId): void {
    this.setFollowerFull(follower, false);
    this.#step({ kind: "followerLost", follower });
  }

  setFollowerFull(follower: NodeId, isFull: boolean): void {
    if (isFull) (this.#fullFollowers ??= new Set()).add(follower);
    else if (this.#fullFollowers?.delete(follower) && this.#fullFollowers.size === 0) this.#fullFollowers = null;
  }

  /** Returns whether the high watermark waits for a follower. */
  awaits(follower: NodeId): boolean {
    return this.#state.awaitedFollowers.includes(follower);
  }

  /** Returns the end of the records on a follower's disk, or null if the follower has not reported it in this leader epoch. */
  followerEnd(follower: NodeId): number | null {
    return this.#state.followerEnd(follower);
  }

  /**
   * Returns whether a follower may join the ISR: it must have all committed records and have applied every completed DeleteRecords. During
   * a handover, it must also have the records that were acknowledged with `acks=1`.
   */
  mayJoinIsr(follower: NodeId): boolean {
    if (this.highWatermark < this.#aloneUntil) return false;
    const end = this.#state.followerEnd(follower);
    const neededEnd = Math.max(this.highWatermark, this.#epochStart, this.#state.isHandingOver ? this.#acknowledgedEnd : 0);
    return end !== null && end >= neededEnd && this.#deletions.hasAll(follower);
  }

  /** Call this before asking the controller for another leader. Until the metadata changes, `acks=1` waits for the in-sync followers. */
  planHandover(): void {
    this.#step({ kind: "handoverPlanned" });
  }

  /** Sets whether this node hands over all its partitions. Meanwhile, `acks=1` waits for the in-sync followers. */
  setDeparting(isDeparting: boolean): void {
    if (isDeparting !== this.#state.isDeparting) this.#step({ kind: "departing", isDeparting });
  }

  /** Sets whether the high watermark waits for a follower that is about to join the ISR. */
  followerJoining(follower: NodeId, isJoining: boolean): void {
    this.#step({ kind: "followerJoining", follower, isJoining });
  }

  /** Call this before proposing `isr` to the controller. The high watermark then waits for the proposed replicas as well. */
  inSyncRequested(isr: readonly NodeId[]): void {
    this.#step({ kind: "inSyncRequested", isr });
  }

  /** Call this when the controller has refused all pending ISR changes. The high watermark then stops waiting for the proposed replicas. */
  inSyncRefused(): void {
    this.#step({ kind: "inSyncRefused" });
  }

  #truncated(): void {
    invariant(!this.isLeader, "the log of a leader is never truncated");
    this.#state.step({ kind: "truncated", start: this.#log.logStartOffset, end: this.#log.logEndOffset });
    this.#readableBytes.truncated(this.#log.logEndOffset);
    this.#aloneUntil = this.#acksOneEnd = this.#acknowledgedEnd = 0;
    const next = this.#nextImage;
    this.#nextImage = null;
    if (next !== null && !this.#isClosed) this.update(next);
  }

  /** Applies a change from the metadata. Ignores states with an older leader epoch. */
  update(state: PartitionImage): void {
    if (this.#followerLog.isChanging) return void (this.#nextImage = state);
    if (state.leaderEpoch > this.leaderEpoch) {
      this.#epochStart = this.#log.logEndOffset;
      this.#tiered.forgetUploads();
      this.#fullFollowers = null;
      this.#deletions.restart(this.#log.logStartOffset);
      // This node may have written records as a follower before. If it leads now, they count for the high watermark, too.
      this.#state.step({ kind: "durable", end: this.#log.durableEndOffset });
      if (this.#log.durableEndOffset < this.#log.logEndOffset) this.#awaitSync();
    }
    if (!this.isReplicated && state.replicas.length > 1) this.#aloneUntil = this.#log.logEndOffset;
    if (state.leaderEpoch >= this.leaderEpoch) this.#image = state;
    this.#log.replication = this.isReplicated ? this : null;
    this.#tombstones.update(this.#image);
    this.#step({ kind: "metadata", state });
    if (this.isLeader) this.#log.uncleanEpoch = this.#image.uncleanEpoch;
    this.#deletions.check();
    this.#watchers.notify();
    this.#listener?.updated(this);
  }

  configure(settings: TopicConfig, tier?: PartitionTier): void {
    this.#settings = settings;
    this.#tiered.configure(tier);
    if (tier !== undefined) this.#watchers.notify();
    this.#tombstones.configure(settings.log);
    this.#step({ kind: "minInsyncReplicas", count: settings.minInsyncReplicas });
    if (isMoving(this.#image)) this.#listener?.updated(this); // The move may have waited for a lower `min.insync.replicas`.
  }

  /** Rejects all pending and future requests with `reason`, because the partition is deleted or moved, or this node stops. */
  close(reason: KafkaErrorName): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#state.step({ kind: "closed" });
    this.#deletions.check();
    this.#failWaiters(reason);
    this.#watchers.notify();
  }

  /** Arranges for `#synced` to run when the log's next disk sync completes. Does nothing if that is already arranged. */
  #awaitSync(): void {
    if (this.#awaitsSync) return;
    this.#awaitsSync = true;
    this.#log.whenDurable(this.#log.durableEndOffset, this.#durable);
  }

  #synced(error: Error | null): void {
    this.#awaitsSync = false;
    // The records may be on disk, so report an unknown outcome. After an error that means "not written", clients would write them again.
    if (error !== null) return this.#failWaiters("REQUEST_TIMED_OUT");
    const { durableEndOffset, logEndOffset } = this.#log;
    if (durableEndOffset < logEndOffset) this.#awaitSync();
    this.#acknowledgeAcksOne();
    this.#step({ kind: "durable", end: durableEndOffset });
  }

  /** End of the records that may be acknowledged with `acks=1` now. */
  get #leaderAckEnd(): number {
    const { durableEndOffset } = this.#log;
    return this.#state.isHandingOver ? Math.min(durableEndOffset, this.#state.copiedEnd) : durableEndOffset;
  }

  #noteAcknowledged(): void {
    this.#acknowledgedEnd = Math.max(this.#acknowledgedEnd, Math.min(this.#acksOneEnd, this.#leaderAckEnd));
  }

  #acknowledgeAcksOne(): void {
    this.#noteAcknowledged();
    this.#onDisk.advanceTo(this.#leaderAckEnd);
  }

  #step(input: PartitionInput): void {
    const { leaderEpoch: epochBefore, highWatermark: committedBefore, isHandingOver: wasHandingOver } = this.#state;

    const { hasLostLeadership, hasNewHighWatermark } = this.#state.step(input);
    invariant(this.#state.leaderEpoch >= epochBefore, "the leader epoch never decreases");
    invariant(this.#state.highWatermark >= committedBefore, "only a truncation lowers the high watermark");
    this.#checkOffsets(hasNewHighWatermark);
    if (hasLostLeadership) this.#failWaiters("NOT_LEADER_OR_FOLLOWER");
    if (hasNewHighWatermark) this.#committed();
    if (wasHandingOver) this.#acknowledgeAcksOne();
  }

  #committed(): void {
    const { highWatermark } = this.#state;
    this.#log.advanceHighWatermark(highWatermark);
    const { lastStableOffset } = this;
    invariant(this.isDamaged || this.localStartOffset <= lastStableOffset, "the last stable offset is not below the log start");
    this.#readableBytes.advanceTo(highWatermark, lastStableOffset);
    if (this.isLeader) this.#listener?.committed(this);
    this.#replicated.advanceTo(highWatermark);
    this.#watchers.notify();
  }

  #checkOffsets(hasNewHighWatermark: boolean): void {
    // During a truncation, the offsets of the log change before the high watermark. A damaged log may have lost any records.
    if (this.#followerLog.isChanging || this.isDamaged || this.#isClosed) return;
    const { highWatermark } = this.#state;
    const { logStartOffset, durableEndOffset, logEndOffset } = this.#log;
    invariant(logStartOffset <= highWatermark && highWatermark <= logEndOffset, "the high watermark is between the log start and end");
    invariant(!hasNewHighWatermark || !this.isLeader || highWatermark <= durableEndOffset, "a leader commits only records on its disk");
  }

  #failWaiters(error: KafkaErrorName): void {
    this.#onDisk.failAll(error);
    this.#replicated.failAll(error);
  }
}
