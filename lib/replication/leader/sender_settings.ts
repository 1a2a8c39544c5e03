/** Limits and timeouts for sending records to followers. */

export interface SenderSettings {
  /** Maximum bytes of records in one request. */
  readonly requestBytes: number;
  /** Maximum bytes of records in all requests without a response. */
  readonly inFlightBytes: number;
  readonly inFlightRequests: number;
  /** Maximum number of partitions in one request. Also the maximum number of partitions that one event-loop turn checks for new records. */
  readonly requestPartitions: number;
  /**
   * Maximum number of partitions whose records are read from disk at the same time for a lagging follower.
   * Limits memory use (up to `requestBytes` per partition) and keeps catch-up traffic from delaying new records.
   */
  readonly olderReads: number;
  /** Delay before the records of a partition are sent again to a follower that was busy. */
  readonly retryMs: number;
  /** Delay before the records of a partition are sent again after an error on the leader or the follower. */
  readonly failedRetryMs: number;
  /** Delay after which the leader sends a new high watermark, if it has no new records to send with it. */
  readonly highWatermarkMs: number;
  /** Time after which a follower that is behind is removed from the in-sync replicas (`replica.lag.time.max.ms`). */
  readonly lagMs: number;
  /**
   * Time after which an unreachable follower is removed from the in-sync replicas.
   * Shorter than `lagMs`, because writes with `acks=all` are blocked until the follower is removed.
   */
  readonly unreachableMs: number;
  /** Duration of a read lease: how long the previous leader may still serve consumers after a leader change. */
  readonly readLeaseMs: number;
}

export const defaultSenderSettings: Omit<SenderSettings, "readLeaseMs"> = {
  requestBytes: 1 << 20,
  inFlightBytes: 8 << 20,
  inFlightRequests: 8,
  requestPartitions: 1_000,
  olderReads: 2,
  retryMs: 10,
  failedRetryMs: 1_000,
  highWatermarkMs: 500,
  lagMs: 30_000,
  unreachableMs: 500,
};
