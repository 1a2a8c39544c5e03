/**
 * Replicates this node's partitions to one follower, batching many partitions into each request. A slow follower is not flooded with
 * requests: it falls behind, and later receives the missing records from the segment files if they are no longer in memory.
 */
import type { OutgoingConnection, PeerNetwork } from "../../peers/mod.ts";
import type { BufferRef, Io, Timer } from "../../io/mod.ts";
import { type Draft, lastOffsetOf, type NodeId, wholeBatchAt } from "../../protocol/mod.ts";
import { CorruptLog, OffsetOutOfRange, RecordsUnavailable } from "../../storage/mod.ts";
import type { LogRead } from "../../storage/types.ts";
import { logOf } from "../../telemetry/mod.ts";
import { type ByteBucket, CopyThrottle } from "./copy_throttle.ts";
import { FollowerProgress } from "./follower_progress.ts";
import { COPY_RESULTS, type CopyResult, Replicate } from "../messages.ts";
import type { LocalPartition } from "../partition/partition.ts";
import { outOfSyncEpochOf } from "../partition/tombstone_retention.ts";
import { SlowFollowerCheck, type SlowFollowerEvents, type SlowFollowerSettings } from "./slow_follower_check.ts";

export const PURPOSE = "replication";

/** Limits and timeouts for sending records to followers. */
export interface SenderSettings extends SlowFollowerSettings {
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

export interface SenderEvents extends SlowFollowerEvents {
  /** Called when a follower has more records on its disk, or has deleted some. */
  progressed(partition: LocalPartition, follower: NodeId, progress: FollowerProgress): void;
  /** Called when the connection to a follower was lost. */
  lost(partition: LocalPartition, follower: NodeId): void;
}

/** The part of a `Replicate` request that belongs to one partition. */
type ReplicateItem = Draft<typeof Replicate.request>["partitions"][number];

const NO_RECORDS: readonly Uint8Array[] = [];

interface Followed {
  readonly partition: LocalPartition;
  readonly leaderEpoch: number;
  readonly progress: FollowerProgress;
  readonly throttle: CopyThrottle;
  /** Records that were read from the segments, but are not sent yet. Null if there are none. */
  diskRead: LogRead | null;
  isReading: boolean;
  /** Nothing is sent or read for the partition before this time, because the follower was busy or an error occurred. */
  retryAt: number;
  /** Whether consumers read from the follower, according to its latest response. */
  hasConsumers: boolean;
}

/** The part of an in-flight replication request that belongs to one partition. */
interface Sent {
  readonly followed: Followed;
  readonly rewinds: number;
  readonly logStart: number;
  readonly isFromDisk: boolean;
}

const READ_MS = 30_000;
/** Minimum pause of throttled partitions. Each pause ends with a check of all of them. */
const THROTTLE_MS_MIN = 50;
const log = logOf("replication");

export class FollowerSender {
  readonly id: NodeId;
  /** The field of the follower's latest response. */
  cannotLead = false;
  readonly #io: Io;
  readonly #settings: SenderSettings;
  readonly #connection: OutgoingConnection;
  readonly #followed = new Map<LocalPartition, Followed>();
  /** Partitions that may have something to send, in the order in which they were added. */
  readonly #ready = new Set<Followed>();
  /** Partitions that are queued to read from their segment files, because the limit `settings.olderReads` was reached. */
  readonly #waitingToRead = new Set<Followed>();
  /** Partitions that wait for the buckets. A timer runs while there are any. */
  readonly #throttled = new Set<Followed>();
  readonly #buckets: readonly ByteBucket[];
  #throttleTimer: Timer | null = null;
  readonly #events: SenderEvents;
  readonly #slowCheck: SlowFollowerCheck;
  #onConnected: (() => void) | null = null;
  #inFlightBytes = 0;
  #inFlightRequests = 0;
  /** Number of segment file reads that are in progress, or whose records have not been sent yet. */
  #diskReads = 0;
  /** Number of segment file reads whose records have been sent to the follower but not acknowledged yet. */
  #diskReadsSent = 0;
  #isScheduled = false;
  #isSharingHighWatermarks = false;

  /** @param buckets the limits for throttled copies to this follower. */
  constructor(network: PeerNetwork, id: NodeId, settings: SenderSettings, events: SenderEvents, buckets: readonly ByteBucket[] = []) {
    this.#buckets = buckets;
    this.id = id;
    this.#io = network.context.io;
    this.#settings = settings;
    this.#events = events;
    this.#connection = network.connectTo(id, PURPOSE, {
      needsLargePackets: true,
      onOpen: () => {
        for (const { throttle } of this.#followed.values()) throttle.restart();
        this.#slowCheck.connected();
        this.#onConnected?.();
        this.#schedule();
      },
      onWritable: () => this.#schedule(),
      onClose: () => this.#lost(),
    });
    this.#slowCheck = new SlowFollowerCheck(this.#io, settings, this.#connection, events);
  }

  /**
   * Starts replicating a partition to this follower, or continues if the leader epoch is unchanged.
   * Call this after each metadata change of the partition. Otherwise the follower of an idle partition might not rejoin the ISR.
   */
  follow(partition: LocalPartition): void {
    const known = this.#followed.get(partition);
    if (known?.leaderEpoch === partition.leaderEpoch) return this.#add(known);
    this.forget(partition);
    const progress = new FollowerProgress(partition.logEndOffset);
    const { leaderEpoch } = partition;
    const throttle = new CopyThrottle(partition, this.id, this.#buckets);
    const followed = { partition, leaderEpoch, progress, throttle, diskRead: null, isReading: false, retryAt: 0, hasConsumers: false };
    this.#followed.set(partition, followed);
    this.#slowCheck.watch(partition, progress);
    this.#add(followed);
  }

  get connection(): OutgoingConnection {
    return this.#connection;
  }

  get isUnreachable(): boolean {
    return this.#slowCheck.isUnreachable;
  }

  /** Lets the comparison of logs use the connection. See `ComparedNode`. */
  whileConnected(use: (connection: OutgoingConnection) => void): { cancel(): void } {
    const connection = this.#connection;
    this.#onConnected = () => use(connection);
    if (connection.isOpen) this.#onConnected();
    return { cancel: () => void (this.#onConnected = null) };
  }

  /** Returns whether the follower has been behind or unreachable for too long. */
  isTooSlow(partition: LocalPartition): boolean {
    return this.#slowCheck.isTooSlow(partition);
  }

  forget(partition: LocalPartition): void {
    const followed = this.#followed.get(partition);
    if (followed === undefined) return;
    this.#followed.delete(partition);
    this.#ready.delete(followed);
    this.#waitingToRead.delete(followed);
    this.#throttled.delete(followed);
    this.#dropDiskRead(followed);
    this.#slowCheck.forget(partition);
  }

  appended(partition: LocalPartition): void {
    const followed = this.#followed.get(partition);
    if (followed === undefined) return;
    this.#slowCheck.appended();
    this.#add(followed);
  }

  /**
   * Sends the new high watermarks after a delay, unless a request with records has delivered them by then.
   * @param partition its high watermark has advanced. It is sent at once if consumers wait for it on the follower.
   */
  committed(partition?: LocalPartition): void {
    const followed = partition && this.#followed.get(partition);
    if (followed?.hasConsumers) this.#add(followed);
    if (this.#isSharingHighWatermarks) return;
    this.#isSharingHighWatermarks = true;
    this.#io.timers.after(this.#settings.highWatermarkMs, () => {
      this.#isSharingHighWatermarks = false;
      for (const followed of this.#followed.values()) {
        if (followed.progress.needsHighWatermark(followed.partition)) this.#add(followed);
      }
    });
  }

  #add(followed: Followed): void {
    this.#ready.add(followed);
    this.#schedule();
  }

  /** Sends at the end of this event-loop turn, so that all appends of the turn share a request. */
  #schedule(): void {
    if (this.#isScheduled || this.#ready.size === 0 || !this.#connection.isWritable) return;
    this.#isScheduled = true;
    this.#io.timers.soon(() => {
      this.#isScheduled = false;
      this.#send();
    });
  }

  #send(): void {
    const { inFlightBytes, inFlightRequests, requestBytes, requestPartitions } = this.#settings;
    let checked = 0;
    while (this.#ready.size > 0 && this.#connection.isWritable) {
      if (this.#inFlightRequests >= inFlightRequests || this.#inFlightBytes >= inFlightBytes) return;
      if (checked >= requestPartitions) return this.#schedule();
      const sent: Sent[] = [];
      const items: ReplicateItem[] = [];
      const bufferRefs: BufferRef[] = [];
      let byteLength = 0;
      for (const followed of this.#ready) {
        if (byteLength >= requestBytes || checked++ >= requestPartitions) break;
        this.#ready.delete(followed);
        const isFromDisk = followed.diskRead !== null;
        const next = this.#next(followed, requestBytes - byteLength);
        this.#allowRead(); // The partition may have been allowed to read, but no longer needs to.
        if (next === null) continue;
        if (isFromDisk) this.#diskReadsSent++;
        sent.push({ followed, rewinds: followed.progress.rewinds, logStart: next.item.logStartOffset as number, isFromDisk });
        items.push(next.item);
        bufferRefs.push(next.read.bufferRef);
        byteLength += next.read.byteLength;
      }
      for (const { followed: { progress, partition }, followed } of sent) {
        if (progress.isMatched && progress.next < partition.logEndOffset) this.#ready.add(followed);
      }
      if (items.length > 0) this.#request(items, byteLength, sent, bufferRefs);
    }
  }

  #request(items: readonly ReplicateItem[], byteLength: number, sent: readonly Sent[], bufferRefs: readonly BufferRef[]): void {
    this.#inFlightRequests++;
    this.#inFlightBytes += byteLength;
    this.#connection.request(
      Replicate,
      { partitions: items },
      ({ partitions, cannotLead }) => {
        this.cannotLead = cannotLead;
        this.#inFlightRequests--;
        this.#inFlightBytes -= byteLength;
        for (const [at, { followed, rewinds, logStart, isFromDisk }] of sent.entries()) {
          if (isFromDisk) {
            this.#diskReadsSent--;
            this.#allowRead();
          }
          const { result = 4, endOffset = -1, epoch = -1, hasConsumers = false, isFull = false } = partitions[at] ?? {};
          followed.hasConsumers = hasConsumers;
          this.#received(followed, rewinds, logStart, { result: COPY_RESULTS[result] ?? "failed", endOffset, epoch }, isFull);
        }
        this.#schedule();
      },
      undefined,
      bufferRefs,
    );
  }

  /** Returns the next records of a partition, or null if there is nothing to send now. */
  #next(followed: Followed, maxBytes: number): { readonly item: ReplicateItem; readonly read: LogRead } | null {
    const { partition, leaderEpoch, progress } = followed;
    if (partition.leaderEpoch !== leaderEpoch || !partition.isLeader || !progress.maySend) return null;
    if (followed.retryAt > this.#io.clock.mono()) return null;
    const read = followed.diskRead ?? this.#read(followed, maxBytes);
    if (read === null) return null;
    if (followed.diskRead !== null) {
      followed.diskRead = null;
      this.#diskReads--;
    }
    followed.throttle.sent(read.byteLength);
    if (read.byteLength === 0 && !hasNews(partition, progress, this.id)) return null;
    const item = itemOf(partition, progress, read);
    progress.sent(endOf(read, progress.next), partition.highWatermark, item.logStartOffset as number);
    return { item, read };
  }

  /** Returns the next records if they are in memory. Otherwise the partition becomes ready again after a disk read or a pause. */
  #read(followed: Followed, maxBytes: number): LogRead | null {
    if (followed.isReading) return null;
    const { partition, progress, throttle } = followed;
    const allowed = progress.next < partition.logEndOffset ? throttle.allowance(maxBytes) : maxBytes;
    const read = allowed === 0 ? null : partition.readRecent(progress.next, allowed);
    if (allowed === 0) this.#pause(followed);
    else if (read === null) this.#readFromDisk(followed, allowed);
    return read;
  }

  #pause(followed: Followed): void {
    this.#throttled.add(followed);
    this.#throttleTimer ??= this.#io.timers.after(Math.max(THROTTLE_MS_MIN, ...this.#buckets.map((bucket) => bucket.waitMs())), () => {
      this.#throttleTimer = null;
      for (const paused of this.#throttled) this.#add(paused);
      this.#throttled.clear();
    });
  }

  #readFromDisk(followed: Followed, maxBytes: number): void {
    if (this.#diskReads + this.#diskReadsSent >= this.#settings.olderReads) return void this.#waitingToRead.add(followed);
    followed.isReading = true;
    this.#diskReads++;
    const { partition, progress } = followed;
    const { next, rewinds } = progress;
    partition.readFromDisk(next, maxBytes, this.#io.deadlines.in("replica.read", READ_MS)).then((read) => {
      followed.isReading = false;
      const isCurrent = this.#followed.get(partition) === followed && progress.next === next && progress.rewinds === rewinds;
      if (isCurrent) followed.diskRead = read;
      else {
        read.bufferRef.release();
        this.#diskReads--;
        this.#allowRead();
      }
      if (this.#followed.get(partition) === followed) this.#add(followed);
    }, (error: unknown) => {
      followed.isReading = false;
      this.#diskReads--;
      this.#allowRead();
      if (error instanceof OffsetOutOfRange) progress.rewind(partition.localStartOffset);
      // Storage logs damage once, however often it is read.
      else if (!(error instanceof CorruptLog || error instanceof RecordsUnavailable)) {
        log("warn", "Cannot read records for a follower", { topic: partition.topic, follower: this.id, cause: String(error) });
      }
      this.#retry(followed, error instanceof OffsetOutOfRange ? this.#settings.retryMs : this.#settings.failedRetryMs);
    });
  }

  #dropDiskRead(followed: Followed): void {
    if (followed.diskRead !== null) this.#diskReads--;
    followed.diskRead?.bufferRef.release();
    followed.diskRead = null;
    this.#allowRead();
  }

  /** Lets the next queued partition read from its segment files, unless the limit on concurrent catch-up reads is reached. */
  #allowRead(): void {
    if (this.#diskReads + this.#diskReadsSent >= this.#settings.olderReads) return;
    for (const followed of this.#waitingToRead) {
      this.#waitingToRead.delete(followed);
      return this.#add(followed);
    }
  }

  #received(followed: Followed, rewinds: number, logStart: number, result: CopyResult, isFull: boolean): void {
    const { partition, progress } = followed;
    if (this.#followed.get(partition) !== followed) return;
    if (!progress.received(rewinds, result, partition.localStartOffset, (epoch) => partition.epochEnd(epoch).endOffset, logStart)) return;
    // Only the next response shows that the follower has space again. An empty log may send no further request.
    partition.setFollowerFull(this.id, isFull && partition.logEndOffset > 0);
    if (isFull) progress.sentHighWatermark = -1;
    if (result.result === "copied") {
      this.#slowCheck.progressed(partition);
      this.#events.progressed(partition, this.id, progress);
      if (progress.next < partition.logEndOffset || progress.sentLogStart < logStartFor(partition, progress)) return this.#add(followed);
      // The next records will contain the new high watermark. If none follow soon, it is sent alone.
      return this.committed();
    }
    this.#dropDiskRead(followed);
    if (result.result === "differs") return this.#add(followed);
    if (result.result === "outdated") partition.foundLaterEpoch(result.epoch);
    if (result.result === "failed") this.#slowCheck.failed(partition);
    this.#retry(followed, result.result === "failed" ? this.#settings.failedRetryMs : this.#settings.retryMs);
  }

  #retry(followed: Followed, afterMs: number): void {
    followed.retryAt = this.#io.clock.mono() + afterMs;
    this.#io.timers.after(afterMs, () => {
      if (this.#followed.get(followed.partition) !== followed) return;
      followed.retryAt = 0;
      this.#add(followed);
    });
  }

  /** Handles a lost connection: discards the requests in flight and rewinds each partition, so that unconfirmed records are resent. */
  #lost(): void {
    this.#inFlightBytes = this.#inFlightRequests = this.#diskReadsSent = 0;
    for (const followed of this.#followed.values()) {
      const { progress, partition } = followed;
      this.#dropDiskRead(followed);
      progress.lost(partition.localStartOffset);
      this.#events.lost(partition, this.id);
      this.#ready.add(followed);
    }
    this.#slowCheck.disconnected();
  }
}

/** Returns the item that carries `read`, the records from `progress.next` on. */
function itemOf(partition: LocalPartition, progress: FollowerProgress, read: LogRead): ReplicateItem {
  const { leaderEpoch, highWatermark } = partition;
  const { next } = progress;
  return {
    topicId: partition.topicId,
    partition: partition.partition,
    leaderEpoch,
    startOffset: next,
    previousEpoch: partition.epochAt(next - 1),
    startEpoch: progress.isMatched ? -1 : partition.epochAt(next),
    logStartOffset: logStartFor(partition, progress),
    highWatermark,
    records: read.byteLength === 0 ? NO_RECORDS : read.chunks,
    outOfSyncEpoch: outOfSyncEpochOf(partition.image),
    purgeOffset: partition.purgeOffset,
  };
}

/** Returns the log start for a follower. Retention deletes on the followers first, once they have all records before the new start. */
function logStartFor({ localStartOffset, expiringTo }: LocalPartition, { isMatched, next }: FollowerProgress): number {
  return isMatched && next >= expiringTo ? Math.max(localStartOffset, expiringTo) : localStartOffset;
}

/** Returns whether to send a request for this partition although there are no new records. */
function hasNews(partition: LocalPartition, progress: FollowerProgress, follower: NodeId): boolean {
  const { highWatermark, logEndOffset, image } = partition;
  if (progress.isMatched) return progress.sentHighWatermark < highWatermark || progress.sentLogStart < logStartFor(partition, progress);
  // The logs of a new topic are all empty. Thousands of topics may be created at once, so compare them only after the first append.
  // A move ends only after the followers that it removes have answered, and so does a doubt.
  return logEndOffset > 0 || !image.isr.includes(follower) || image.removing !== undefined || image.doubtful !== undefined;
}

/** Returns the offset after the last record in `chunks`, or `next` if `chunks` has no records. */
function endOf({ chunks }: LogRead, next: number): number {
  const last = chunks.at(-1);
  let end = next;
  if (last !== undefined) { for (let at = 0, size; (size = wholeBatchAt(last, at)) > 0; at += size) end = lastOffsetOf(last, at) + 1; }
  return end;
}
