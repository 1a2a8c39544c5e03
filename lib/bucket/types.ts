/** The interface of the bucket for the HTTP API, the command line and the simulator. All values are JSON. Times are wall-clock times. */
import type { Deadline } from "../io/mod.ts";
import type { Result } from "../state/mod.ts";

/**
 * Why a cluster leaves its bucket untouched:
 * - `foreign`: the URL leads to the copy of an unrelated cluster.
 * - `taken-over`: another cluster was restored from it, or has taken it back.
 * - `ahead`: it has manifests of this cluster that these disks do not know. They are old, or a copy of them has written.
 * - `copy-flag`: the controller has `--restore-copy`, although these disks have written to the bucket.
 */
export type FenceReason = "foreign" | "taken-over" | "ahead" | "copy-flag";

/** The state of the copy, as one node knows it without asking another. */
export interface BucketHealth {
  readonly url: string;
  /**
   * - `copying`: the cluster writes to the bucket, or tries to.
   * - `restoring`: the whole cluster is being restored.
   * - `read-only`: the cluster was restored with `--restore-copy`, and never writes.
   * - `fenced`: the cluster leaves the bucket untouched, for `fenceReason`.
   */
  readonly state: "copying" | "restoring" | "read-only" | "fenced";
  /** Older versions leave it out. */
  readonly fenceReason?: FenceReason;
  /** The bucket has all changes that are older than this. If this node has never seen a complete copy, the time since its start. */
  readonly ageMs: number;
  /** The value of `bucket.lag.ms`. */
  readonly lagMs: number;
  /** Why the copy is not up to date, with advice. Null if there is no known reason. */
  readonly problem: string | null;
  /** Why objects cannot be read as they were written, with advice. Null if all checks succeed. Older versions leave it out. */
  readonly readProblem?: string | null;
  /** Number of damaged or missing objects that are not replaced yet. */
  readonly damagedObjectCount: number;
  /** Number of packs without a manifest that may have the only copy of records. They stay for the undo time. Absent if unknown. */
  readonly strayObjectCount?: number;
  /** Number of restored topics whose retention and compaction wait for `confirm`. */
  readonly unconfirmedTopicCount: number;
  /** Number of topics that have lost records without a deletion. Nothing expires in the bucket until `confirm`. */
  readonly lostTopicCount: number;
  /** The part of `lostTopicCount` that is in `BucketStatus.lackingTopics`. */
  readonly lackingTopicCount: number;
}

/** What a restore would find. */
export interface BucketContents {
  readonly url: string;
  /** Id of the cluster that has written the latest manifest. */
  readonly clusterId: string;
  readonly manifestNumber: number;
  /** Time of the latest manifest. An idle cluster writes none. */
  readonly writtenAtMs: number;
  /**
   * A restore has all changes from before this time. Null if no complete copy is known. The manifests of an idle cluster show the time of
   * its last change. Older versions leave it out.
   */
  readonly completeAtMs?: number | null;
  /** Number and size of the objects with records, including those that are only kept to undo deletions. */
  readonly objectCount: number;
  readonly bytes: number;
  /** Includes `__consumer_offsets` and `_schemas`. */
  readonly topics: readonly StoredTopic[];
  readonly userCount: number;
  readonly aclCount: number;
  readonly quotaCount: number;
  /** The latest first. */
  readonly deletions: readonly Deletion[];
}

export interface StoredTopic {
  readonly name: string;
  readonly topicId: string;
  /** False with `bucket.enable=false`. The bucket then has only the settings. */
  readonly hasRecords: boolean;
  readonly bytes: number;
  readonly partitions: readonly { readonly startOffset: number; readonly endOffset: number }[];
}

/** Records that only the bucket still has. */
export interface Deletion {
  readonly topic: string;
  readonly topicId: string;
  /**
   * - `topic`: the topic was deleted.
   * - `records`: DeleteRecords, retention or compaction has removed records.
   * - `lost`: the topic or its records have disappeared without a deletion, for example with a disk, or by a clock in the future.
   */
  readonly kind: "topic" | "records" | "lost";
  /** Time of the latest such event. */
  readonly atMs: number;
}

export interface BucketStatus {
  readonly health: BucketHealth;
  /** The value of `bucket.undo.ms` that applies: see `UndoTime`. */
  readonly undoMs: number;
  /** Null if the controller cannot read the bucket, has not written to it yet, or never writes to it. */
  readonly contents: BucketContents | null;
  /** The topics that are being restored, or that wait for `confirm`. */
  readonly restores: readonly TopicRestoreStatus[];
  /** The tiered topics with records that neither the disks nor the bucket have. `confirm` gives them up. */
  readonly lackingTopics: readonly string[];
  /** The running or latest verification on the current controller. */
  readonly verification: Verification | null;
}

export interface TopicRestoreStatus {
  readonly topic: string;
  /** Clients cannot use a topic while it is `filling`. */
  readonly phase: "filling" | "unconfirmed";
  /** Bytes that are still to be downloaded. Null if that is not known yet. */
  readonly bytesLeft: number | null;
  /** Why the restore makes no progress, with advice. After the filling, some of the records that it has left out. */
  readonly problem: string | null;
}

export interface Verification {
  readonly startedAtMs: number;
  /** `failed`: the bucket could not be read to the end. */
  readonly state: "running" | "done" | "failed";
  readonly failure: string | null;
  readonly checkedBytes: number;
  readonly totalBytes: number;
  readonly damagedCount: number;
  /** The first 100 damaged or missing objects. */
  readonly damaged: readonly { readonly key: string; readonly problem: string }[];
  /** Messages about the data that `bucket.restore.skip.damaged` would recover or lose. Set only if no cluster runs the check. */
  readonly notes?: readonly string[];
}

export interface TopicToRestore {
  /** The name in the bucket. If several topics had it, the one in the latest deletion is meant. */
  readonly topic: string;
  /** Chooses among topics of the same name. */
  readonly topicId: string | null;
  /** The name of the new topic, which must not exist. */
  readonly as: string;
  /** Whether a deleted topic also gets the records that were deleted before it. A topic that still exists always gets them. */
  readonly withDeletedRecords: boolean;
}

/** The bucket of a running node. The controller executes the operations. After REQUEST_TIMED_OUT, the outcome is unknown. */
export interface Bucket {
  readonly health: BucketHealth;
  /** Requests that this node has sent to the bucket since its start, and the bytes that it has written and read. */
  readonly stats: {
    readonly requests: number;
    readonly failedRequests: number;
    readonly uploadedBytes: number;
    readonly downloadedBytes: number;
  };
  readonly remoteLogs: { readonly cachedBytes: number };
  /** On the controller, checks that the bucket still belongs to this cluster, and updates `health`. Takes at most a second. */
  refresh(): Promise<void>;
  status(deadline: Deadline): Promise<Result<BucketStatus>>;
  /** Starts a verification, unless one is running. `status` shows its progress. Damaged objects are uploaded again. */
  verify(deadline: Deadline): Promise<Result<Verification>>;
  /** Creates the topic and starts to fill it. `status` shows the progress. The records keep their offsets. */
  restoreTopic(topic: TopicToRestore, deadline: Deadline): Promise<Result<null>>;
  /**
   * Lets retention and compaction work in the `unconfirmed` topics, and lets `lost` records expire in the bucket. This can lose data.
   * @param topic null for all.
   */
  confirm(topic: string | null, deadline: Deadline): Promise<Result<null>>;
  /** Lets a fenced cluster write to the bucket again, and so fences the other one. Its records stay in the bucket as `lost` ones. */
  takeOver(deadline: Deadline): Promise<Result<null>>;
}
