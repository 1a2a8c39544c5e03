/** The interface through which the broker uses a partition. The broker never uses the log directly. */
import type { TopicConfig } from "../config/mod.ts";
import type { Deadline } from "../io/deadline.ts";
import type { BufferRef } from "../io/buffers.ts";
import type { KafkaErrorName } from "../protocol/errors.ts";
import type { NodeId, Uuid } from "../protocol/ids.ts";
import type { Int64 } from "../protocol/int64.ts";
import type { ValidationBudget } from "../protocol/mod.ts";
import type { AbortedRange, ActiveProducer, EpochEnd, LogRead, TimestampOffset, TransactionMarker } from "../storage/types.ts";
import type { FirstBatches } from "./partition/first_batches.ts";
import type { TransactionJoin, TransactionJoins } from "./partition/transaction_joins.ts";

export type { TransactionJoin };

export interface RecordError {
  /** Index of the record in its batch, starting at 0. */
  readonly batchIndex: number;
  readonly message: string | null;
}

export interface AppendOptions {
  /** Whether the broker itself appends the records. Such appends may write to internal topics and contain control batches. */
  readonly internal: boolean;
  /** The producer's `acks`, by default -1 (all). With -1, the append is rejected while the ISR is smaller than `min.insync.replicas`. */
  readonly acks?: -1 | 0 | 1;
  /** Version of the Produce request. Old versions do not allow all compression types (KIP-110). */
  readonly produceVersion?: number;
  /** Limit on validation work, shared by all batches of a Produce request. */
  readonly budget?: ValidationBudget;
  /** Whether the producer gets a new epoch for each transaction (KIP-890). */
  readonly isNewEpoch?: boolean;
  /**
   * Proof that the coordinator has added this partition to the transaction. Required for the transaction's first batch in the partition.
   */
  readonly join?: TransactionJoin | null;
}

export type AppendResult =
  | {
    readonly ok: true;
    /** First offset of the batch. -1 for a duplicate whose original offset is no longer known. */
    readonly baseOffset: number;
    readonly lastOffset: number;
    /** Timestamp that the broker gave the records. -1 unless `message.timestamp.type` is LogAppendTime. */
    readonly logAppendTimeMs: Int64;
    readonly logStartOffset: number;
  }
  | { readonly ok: false; readonly error: KafkaErrorName; readonly message: string | null; readonly recordErrors: readonly RecordError[] };

/**
 * Receives acknowledgements. One object can wait for thousands of appends, which it distinguishes by `tag`. This is cheaper than one
 * promise per append.
 */
export interface AcknowledgementWaiter {
  /** Called once. `error` is null on success. REQUEST_TIMED_OUT means that the outcome is unknown. */
  acknowledged(tag: number, error: KafkaErrorName | null): void;
}

export type Reader = "consumer" | "committed" | "replica";

export interface ReadRequest {
  readonly fetchOffset: number;
  readonly maxBytes: number;
  readonly atLeastOne: boolean;
  /**
   * Determines where reads end:
   * - `consumer`: at the high watermark.
   * - `committed`: at the last stable offset.
   * - `replica`: at the end of the durable records.
   */
  readonly reader: Reader;
}

export interface PartitionRead {
  readonly records: LogRead;
  readonly highWatermark: number;
  readonly lastStableOffset: number;
  readonly logStartOffset: number;
  /** Aborted transactions in the returned range, ordered by first offset. Null unless the reader is `committed`. */
  readonly abortedTransactions: readonly AbortedRange[] | null;
}

/** Runs the part of a search that decodes batches. A caller can limit how many do so at once. */
export type InTurn = <T>(search: () => Promise<T>) => Promise<T>;

/** Asks for the first record with at least `timestamp`, or with `isLargest` for the one with the largest timestamp. */
export interface RemoteSearch {
  readonly timestamp: Int64;
  readonly isLargest: boolean;
  readonly deadline: Deadline;
  readonly inTurn: InTurn;
}

/** The controller's report on the copy of a tiered partition. */
export interface UploadedLog {
  readonly leaderEpoch: number;
  /** A restore would find all records below this offset. */
  readonly endOffset: number;
  readonly bytes: number;
}

/**
 * Reads the records that are only in the bucket: from `logStartOffset` to `localStartOffset` (decision 87). The calls throw
 * `RecordsUnavailable` or `DeadlineExceeded` if the bucket fails.
 */
export interface RemoteLogs {
  /** Returns whether `read` would return at once. If not, begins the download, and calls `changed` when it is worth asking again. */
  prepare(partition: Partition, offset: number, changed: () => void): boolean;
  /** Returns at least one batch if `atLeastOne` is set. */
  read(partition: Partition, request: ReadRequest, deadline: Deadline): Promise<Pick<PartitionRead, "records" | "abortedTransactions">>;
  search(partition: Partition, search: RemoteSearch): Promise<TimestampOffset | null>;
  /** Returns the leader epochs of these records, each with its first offset. Some may begin after them. */
  epochs(partition: Partition, deadline: Deadline): Promise<readonly (readonly [epoch: number, offset: number])[]>;
}

export interface Partition {
  readonly topicId: Uuid;
  readonly topic: string;
  readonly partition: number;
  readonly leaderEpoch: number;
  readonly isLeader: boolean;
  /** Whether the log is offline because records are missing or cannot be read. */
  readonly isDamaged: boolean;
  /** Whether other nodes have replicas, so that one of them may take over. */
  readonly isReplicated: boolean;
  /** Whether requests may still be on their way to another leader. In a cluster, even a single replica may have moved here. */
  readonly mayHaveFormerLeader: boolean;
  /**
   * Whether this node is a follower from which `read` returns the same records as from the leader of `leaderEpoch`. The follower's offsets
   * may lag behind, and it cannot tell whether that leader still leads.
   */
  readonly isReadableFollower: boolean;
  /** Whether this node is a readable follower and in sync, so that consumers in its rack may read from it (KIP-392). */
  readonly servesConsumers: boolean;
  /** Returns the in-sync followers that have reported the records below `offset`. Empty on a follower, and for a compacted log. */
  followersWith(offset: number): readonly NodeId[];
  /** Call this when a consumer reads from this follower. For some time, the leader then sends each new high watermark at once. */
  consumerFetched(): void;
  readonly highWatermark: number;
  /**
   * False on a new leader until it knows which records of earlier leaders are committed. Until then, its high watermark may be too low
   * (KIP-207).
   */
  readonly isHighWatermarkCurrent: boolean;
  readonly lastStableOffset: number;
  /** The first offset that clients can read. */
  readonly logStartOffset: number;
  /** The first offset on this node's disk. In a tiered partition, the records from `logStartOffset` up to it are only in the bucket. */
  readonly localStartOffset: number;
  /** Whether `advanceLogStart` waits for the disk. */
  readonly isDeleting: boolean;
  /** The end of the records in the bucket, as far as this node knows. -1 if the partition is not tiered. */
  readonly uploadedEnd: number;
  /** Whether the log is being filled from the bucket, or must first continue the copy there. Clients cannot use it meanwhile. */
  readonly isFilling: boolean;
  readonly logEndOffset: number;
  /** See `PartitionLog.cleanedTo` and `PartitionLog.purgeOffset`. */
  readonly cleanedTo: number;
  readonly purgeOffset: number;
  /** Compaction, also one that is running, may have removed records because of any below this offset. */
  readonly compactingTo: number;
  /** The size on this node's disk. */
  readonly sizeBytes: number;
  /** An estimate that includes the records which are only in the bucket. Null until the controller has reported their size. */
  readonly totalBytes: number | null;
  readonly settings: TopicConfig;

  /**
   * Validates a batch, adjusts its header and appends it. Runs synchronously, so batches are appended in call order.
   * Validation covers the checksum, size, timestamps and producer sequence, and that records of compacted topics have keys.
   * @param bufferRef reference to the pooled buffer that holds `records`. The log retains it as long as it needs the bytes.
   */
  append(records: Uint8Array, bufferRef: BufferRef, options: AppendOptions): AppendResult;
  /** Appends batches whose offsets continue the log. The caller must check them with `copyProblem`. */
  appendImported(records: Uint8Array, bufferRef: BufferRef): AppendResult;
  /** Like `appendImported`, but only while the topic is filled from the bucket. The batches keep the leader epoch of the first one. */
  appendRestored(records: Uint8Array): AppendResult;
  /** Ends an open transaction while the log catches up with the bucket. The caller must then move the local start past the marker. */
  abortSkipped(producer: ActiveProducer): AppendResult;
  /** Returns whether the producer has an open transaction with this epoch in this partition. */
  isInTransaction(producerId: number, producerEpoch: number): boolean;
  readonly joins: TransactionJoins;
  readonly firstBatches: FirstBatches;
  /**
   * Appends a commit or abort marker to this partition.
   * A duplicate marker is not appended. The result then holds the log's last offset, which the caller can wait on as usual.
   */
  endTransaction(marker: TransactionMarker): AppendResult;
  /**
   * Returns whether the record is synced to this node's disk (for `acks` 1) or below the high watermark (for `acks` -1). While the leader
   * hands over, `acks` 1 also needs the in-sync followers.
   */
  isAcknowledged(lastOffset: number, acks: 1 | -1): boolean;
  /**
   * Calls `waiter` exactly once: when the append is acknowledged, or with an error if this node loses leadership or the deadline passes.
   * The call may happen before this function returns. After REQUEST_TIMED_OUT, the outcome of the append is unknown.
   */
  whenAcknowledged(lastOffset: number, acks: 1 | -1, deadline: Deadline, waiter: AcknowledgementWaiter, tag: number): void;
  /** Reads records from `fetchOffset` on. @throws {OffsetOutOfRange} @throws {CorruptLog} @throws {RecordsUnavailable} */
  read(request: ReadRequest, deadline: Deadline): Promise<PartitionRead>;
  /** Returns false if a read at `offset` would wait for the bucket. The download then begins, and the subscribers learn of its end. */
  prepareRead(offset: number): boolean;
  /** Lets the uploaded records leave the disk with the next `Storage.evict`. */
  uploaded(copy: UploadedLog): void;
  /**
   * Returns how many bytes can be read from `offset` on, without accessing the disk. The result may be too low, but is 0 only if there is
   * nothing to read.
   */
  availableBytes(offset: number, reader: Reader): number;
  /**
   * Returns the total number of bytes that have become readable since this partition was opened.
   * A delayed fetch watches this counter to see how much data has arrived, without reading the log.
   */
  readableBytes(reader: Reader): number;
  /** Calls `changed` when the high watermark, last stable offset or log start changes, and when the partition closes. */
  subscribe(changed: () => void): { cancel(): void };
  /**
   * Returns an error if the request's leader epoch is not the current one (KIP-320), this broker is not the leader, or the log is offline.
   * Pass -1 to skip the epoch check.
   * @param allowsFollower also accepts a follower that `servesConsumers`.
   */
  checkEpoch(currentLeaderEpoch: number, allowsFollower?: boolean): KafkaErrorName | null;
  /** Uses only the disk. An epoch that has ended before the local start ends there. */
  epochEnd(leaderEpoch: number): EpochEnd;
  /** Uses only the disk. Returns -1 for most offsets below the local start. */
  epochAt(offset: number): number;
  /** Like `epochEnd`, for the whole log. This and the next three calls throw `RecordsUnavailable` if they need a bucket that fails. */
  findEpochEnd(leaderEpoch: number, deadline: Deadline): Promise<EpochEnd>;
  findEpochAt(offset: number, deadline: Deadline): Promise<number>;
  findTimestamp(timestamp: Int64, deadline: Deadline, inTurn?: InTurn): Promise<TimestampOffset | null>;
  maxTimestamp(deadline: Deadline, inTurn?: InTurn): Promise<TimestampOffset | null>;
  /**
   * Checks a client's request to delete the records below `offset`, and returns the offset for `advanceLogStart`. -1 is the high watermark.
   * @throws {OffsetOutOfRange} if `offset` is above the high watermark. @throws {RecordsNotDeletable}
   */
  deletionTarget(offset: number): number;
  /** Deletes the records below `offset` from the disks, and returns the log start. `offset` must be at most the high watermark. */
  advanceLogStart(offset: number, deadline: Deadline): Promise<number>;
  producers(): readonly ActiveProducer[];
  /** See `PartitionLog.abortedTransactions`. Covers only the records on the disk. */
  abortedTransactions(from: number, end: number): Promise<readonly AbortedRange[]>;
}

/** The partitions that this node hosts. */
export interface Partitions {
  /** Returns null if this node does not host the partition. */
  byName(topic: string, partition: number): Partition | null;
  byId(topicId: Uuid, partition: number): Partition | null;
  all(): Iterable<Partition>;
}
