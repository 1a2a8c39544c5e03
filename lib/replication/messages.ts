/**
 * Messages with which a partition's leader sends records to its followers. Kafka's followers fetch records instead. Here the leader sends
 * them, as in Raft, which saves a request for each batch.
 */
import {
  api,
  array,
  bool,
  bytes,
  explanation,
  type Infer,
  int32,
  int64,
  int8,
  message,
  nullable,
  PEER_MESSAGE_VERSIONS as versions,
  records,
  tagged,
  uuid,
} from "../protocol/mod.ts";

const REPLICATE_KEY = 10_020;
const READ_REPLICA_KEY = 10_021;
const DIGEST_REPLICA_KEY = 10_022;
const LOG_ENDS_KEY = 10_023;

export const Replicate = api(
  "PeerReplicate",
  message({
    name: "PeerReplicateRequest",
    apiKey: REPLICATE_KEY,
    versions,
    flexible: 0,
    fields: {
      partitions: array({
        topicId: uuid,
        partition: int32,
        leaderEpoch: int32,
        /** The follower's expected log end offset. `records` start at this offset, or later if compaction has left a gap. */
        startOffset: int64,
        /** Leader epoch of the record before `startOffset`, even if that record is deleted. -1 if unknown. */
        previousEpoch: int32,
        logStartOffset: int64,
        highWatermark: int64,
        records,
        /** The leader's partition epoch if a replica is out of sync, and so may lack records below `highWatermark`. Otherwise -1. */
        outOfSyncEpoch: tagged(0, 2, int32, -1),
        /** The leader's log may lack tombstones and transaction markers below this offset. See `PartitionLog.purgeOffset`. */
        purgeOffset: tagged(1, 3, int64, 0),
        /** Leader epoch of `startOffset` in the leader's log, even if it has no record there. -1 once the logs are known to match. */
        startEpoch: tagged(2, 3, int32, -1),
      }),
    },
  }),
  message({
    name: "PeerReplicateResponse",
    apiKey: REPLICATE_KEY,
    versions,
    flexible: 0,
    fields: {
      /** One result per partition, in request order. The follower responds only after the records are on its disk. */
      partitions: array({
        /** Index in `COPY_RESULTS`. */
        result: int8,
        endOffset: int64,
        epoch: int32,
        /** Whether consumers read from the follower, so that it needs each new high watermark at once. */
        hasConsumers: tagged(0, 6, bool, false),
        /** Whether the log is tiered and the follower's disk is full, so that the follower takes only a few more records. */
        isFull: tagged(1, 9, bool, false),
      }),
      /** Whether the follower cannot send large packets to the leader. It must then not take over as the preferred leader. */
      cannotLead: tagged(0, 10, bool, false),
    },
  }),
);

const range = { topicId: uuid, partition: int32, fromOffset: int64, endOffset: int64 };
/** Why the node cannot answer, or null. The other fields are valid only without a problem. */
const problem = nullable(explanation);

/** Asks any replica for records that are damaged on the sender. `ReplicaCopy` describes the fields of the response. */
export const ReadReplica = api(
  "PeerReadReplica",
  message({ name: "PeerReadReplicaRequest", apiKey: READ_REPLICA_KEY, versions, flexible: 0, fields: range }),
  message({
    name: "PeerReadReplicaResponse",
    apiKey: READ_REPLICA_KEY,
    versions,
    flexible: 0,
    fields: {
      problem,
      /** False if the records are deleted or damaged on this replica, too. */
      hasRecords: bool,
      records: bytes,
      highWatermark: int64,
      uncleanEpoch: int32,
      isCompacted: bool,
      cleanedTo: int64,
      purgeOffset: int64,
    },
  }),
);

/** The `partitionEpoch` with which a restarted node asks below version level 6. See `log_comparison.ts`. */
export const ANY_EPOCH = -1;

/** Asks where the logs of another node end, for an election (`controller/brokers/log_elections.ts`). */
export const LogEnds = api(
  "PeerLogEnds",
  message({
    name: "PeerLogEndsRequest",
    apiKey: LOG_ENDS_KEY,
    versions,
    flexible: 0,
    fields: { partitions: array({ topicId: uuid, partition: int32, partitionEpoch: tagged(0, 10, int32, ANY_EPOCH) }) },
  }),
  message({
    name: "PeerLogEndsResponse",
    apiKey: LOG_ENDS_KEY,
    versions,
    flexible: 0,
    fields: {
      /** One `LogEnd` per partition, in request order. `endOffset` is -1 unless the replica is in this partition epoch. */
      partitions: array({ epoch: int32, endOffset: int64, isDamaged: tagged(0, 10, bool, false) }),
    },
  }),
);

export type LogEndsQuery = Infer<typeof LogEnds.request>["partitions"];

/** Asks any replica for the checksum of some records. `LogDigest` describes the fields of the response. */
export const DigestReplica = api(
  "PeerDigestReplica",
  message({ name: "PeerDigestReplicaRequest", apiKey: DIGEST_REPLICA_KEY, versions, flexible: 0, fields: range }),
  message({
    name: "PeerDigestReplicaResponse",
    apiKey: DIGEST_REPLICA_KEY,
    versions,
    flexible: 0,
    fields: {
      problem,
      logStartOffset: int64,
      highWatermark: int64,
      isCompacted: bool,
      nextOffset: int64,
      checksum: int64,
      repaired: int32,
      damage: nullable(explanation),
    },
  }),
);

/** The fields of a `Replicate` request that describe the leader's log of one partition. */
export interface LeaderRecords {
  readonly startOffset: number;
  readonly previousEpoch: number;
  readonly startEpoch?: number;
  readonly logStartOffset: number;
  readonly records: Uint8Array;
  readonly outOfSyncEpoch?: number;
  readonly purgeOffset?: number;
}

/**
 * Results of a request for one partition:
 * - `copied`: the follower has all records of the leader below `endOffset` on its disk.
 * - `differs`: the logs diverge before the first offset of the request. As in Kafka's OffsetForLeaderEpoch, `epoch` is the latest leader
 *   epoch that both logs may share, and `endOffset` is where that epoch ends on the follower.
 * - `busy`: the follower is truncating, is overloaded, or does not know the partition or the leader epoch yet. The leader retries soon.
 * - `outdated`: the partition has a newer leader.
 * - `failed`: the follower cannot write to its log.
 */
export const COPY_RESULTS = ["copied", "differs", "busy", "outdated", "failed"] as const;

export interface CopyResult {
  readonly result: (typeof COPY_RESULTS)[number];
  readonly endOffset: number;
  readonly epoch: number;
  /** Set if the logs match up to this offset, but the disk has refused the next records. Not sent to the leader. */
  readonly matchedEnd?: number;
}
