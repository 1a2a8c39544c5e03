/**
 * Periodically deletes old segments (retention by age and size), compacts logs and forgets inactive producers. Retention deletes whole
 * segments, oldest first, and only records below the high watermark. Followers leave retention to their leader (decision 92).
 */
import { invariant } from "../../base/mod.ts";
import { expiryTime, type Io, type Timer } from "../../io/mod.ts";
import { compact, planCompaction } from "./compaction.ts";
import { CorruptLog } from "../errors.ts";
import type { StoredLog } from "../log/partition_log.ts";
import { evictableBytes, planEviction, unuploadedBytes } from "./eviction.ts";
import { retentionStart } from "./retention.ts";
import type { StorageSettings } from "../settings.ts";

/** The wall clock has jumped if it drifts from the monotonic clock by more than this between two maintenance runs (HAZARDS C1). */
const JUMP_MS = 60_000;
/**
 * After the wall clock jumps, this many retention runs delete at most one segment per log.
 * This limits the data lost to a wrong clock before an operator corrects it.
 */
const CAREFUL_RUNS = 12;
/** Number of evictions that share a group commit. */
const EVICTIONS_AT_ONCE = 64;
/** Kafka accepts a pause of 0, which would keep an idle broker busy. */
const COMPACTION_PAUSE_MS_MIN = 100;

export interface MaintenanceDependencies {
  readonly io: Io;
  readonly settings: StorageSettings;
  logs(): Iterable<StoredLog>;
  /** Waits until the directories of all logs have been checked after the start. */
  inspected(): Promise<void>;
  /** Writes a checkpoint, and includes the given logs even if they have no new records. Resolves to false on failure. */
  checkpoint(logs: readonly StoredLog[]): Promise<boolean>;
  failed(error: unknown): void;
}

export class Maintenance {
  readonly #dependencies: MaintenanceDependencies;
  #timer: Timer | null = null;
  #compactionTimer: Timer | null = null;
  #subscription: { cancel(): void } | null = null;
  #retaining: Promise<void> | null = null;
  #compacting: Promise<void> | null = null;
  #evicting: Promise<void> | null = null;
  /** Whether the running eviction must be repeated. */
  #isEvictionDue = false;
  /** The space that the disk lacked at its latest check, until an eviction has used the value. */
  #missingBytes = 0;
  #stopped = false;
  /** The time for expiry minus the monotonic time, at the previous run. Null until the cluster has agreed on a time. */
  #clockOffsetMs: number | null;
  /** Monotonic time after the recovery of the logs. Null once their times of the last write have been corrected. */
  #recoveredAt: number | null = null;
  #carefulRuns = 0;
  /** Monotonic time before which no compaction starts. */
  #compactsFromMs = -Infinity;

  constructor(dependencies: MaintenanceDependencies) {
    this.#dependencies = dependencies;
    const { clock } = dependencies.io;
    this.#clockOffsetMs = clock.agreed === undefined ? clock.wall() - clock.mono() : null;
  }

  start(): void {
    const { clock } = this.#dependencies.io;
    if (clock.agreed !== undefined) this.#recoveredAt = clock.mono();
    this.#scheduleRetention();
    const pause = this.#dependencies.settings.compactionPause;
    if (pause === null || this.#stopped) return;
    let pauseMs = 0;
    const schedule = () => {
      this.#compactionTimer?.cancel();
      pauseMs = pause.ms();
      if (this.#stopped || pauseMs >= this.#dependencies.settings.retentionCheckMs) return;
      this.#compactionTimer = this.#dependencies.io.timers.after(Math.max(pauseMs, COMPACTION_PAUSE_MS_MIN), () => {
        // A running retention starts a compaction when it ends.
        void (this.#retaining ?? this.#compactAll()).finally(schedule);
      }, false);
    };
    schedule();
    this.#subscription = pause.subscribe(() => {
      if (pause.ms() !== pauseMs) schedule();
    });
  }

  #scheduleRetention(): void {
    const { io, settings: { retentionCheckMs } } = this.#dependencies;
    if (retentionCheckMs <= 0 || this.#stopped) return;
    this.#timer = io.timers.after(retentionCheckMs, () => {
      // Retention continues while a compaction runs, which can take minutes. Otherwise the disk could fill meanwhile.
      void this.#retainAll().finally(() => {
        void this.#compactAll();
        this.#scheduleRetention();
      });
    }, false);
  }

  postponeCompaction(ms: number): void {
    this.#compactsFromMs = this.#dependencies.io.clock.mono() + ms;
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#compactionTimer?.cancel();
    this.#subscription?.cancel();
  }

  /** Waits until the running retention and compaction have ended. */
  async idle(): Promise<void> {
    await this.#retaining;
    await this.#compacting;
    await this.#evicting;
  }

  /** Returns the size of the records that can make room, now or after their upload. */
  get evictableBytes(): number {
    return evictableBytes(this.#tieredLogs());
  }

  get unuploadedBytes(): number {
    return unuploadedBytes(this.#tieredLogs());
  }

  /** Deletes the records of tiered logs that may leave the disk. @param missingBytes the space that the disk should get back. */
  evict(missingBytes = this.#missingBytes): Promise<void> {
    [this.#isEvictionDue, this.#missingBytes] = [true, missingBytes];
    return this.#evicting ??= this.#evictAll().catch(this.#dependencies.failed);
  }

  async #evictAll(): Promise<void> {
    try {
      // The check of the directories must not see a segment disappear.
      await this.#dependencies.inspected();
      while (this.#isEvictionDue && !this.#stopped) {
        const starts = planEviction(this.#tieredLogs(), this.#dependencies.io.clock.wall(), this.#missingBytes);
        const due = [...starts].filter(([log, start]) => start > log.logStartOffset || log.hasSegmentsBelowStart);
        [this.#isEvictionDue, this.#missingBytes] = [false, 0];
        while (due.length > 0 && !this.#stopped) {
          this.#dependencies.io.coveragePoint("storage.eviction");
          await Promise.all(due.splice(0, EVICTIONS_AT_ONCE).map(([log, start]) => log.unlessClosed(() => this.#evictFrom(log, start))));
        }
      }
    } finally {
      this.#evicting = null;
    }
  }

  /** The log may have been truncated or got another leader since the plan. */
  #evictFrom(log: StoredLog, start: number): Promise<void> {
    const { startOffset, uploadedEnd } = log.tier;
    return this.#advanceStart(log, Math.min(start, log.highWatermark, Math.max(startOffset, uploadedEnd)));
  }

  #tieredLogs(): readonly StoredLog[] {
    const isUsable = (log: StoredLog) => log.settings.localRetention !== undefined && !log.isClosed && log.offlineReason === null;
    return [...this.#dependencies.logs()].filter(isUsable);
  }

  async run(): Promise<void> {
    await this.#retainAll();
    await this.#compactAll();
  }

  #retainAll(): Promise<void> {
    return this.#retaining ??= this.#retainEach().catch(this.#dependencies.failed).finally(() => {
      this.#retaining = null;
    });
  }

  #compactAll(): Promise<void> {
    return this.#compacting ??= this.#compact().catch(this.#dependencies.failed).finally(() => {
      this.#compacting = null;
    });
  }

  async #retainEach(): Promise<void> {
    const nowMs = expiryTime(this.#dependencies.io.clock);
    this.#checkClock(nowMs);
    const careful = this.#carefulRuns > 0;
    for (const log of [...this.#dependencies.logs()]) {
      if (this.#stopped) return;
      if (log.isClosed || log.offlineReason !== null) continue;
      log.expireProducers(nowMs - this.#dependencies.settings.producerIdExpirationMs);
      await log.unlessClosed(() => this.#retain(log, nowMs, careful));
    }
    if (careful) this.#carefulRuns--;
    if (this.#tieredLogs().length > 0) await this.evict();
  }

  async #compact(): Promise<void> {
    // The check removes all swap files. A compaction would then replace its segments with an incomplete file, or with none.
    await this.#dependencies.inspected();
    if (this.#stopped) return;
    const { io, settings, logs, checkpoint } = this.#dependencies;
    if (io.clock.mono() < this.#compactsFromMs) return;
    const nowMs = expiryTime(io.clock);
    const plans = [...logs()].flatMap((log) => planCompaction(log, nowMs) ?? []);
    if (plans.length === 0) return;
    // Write a checkpoint before compaction replaces any segments. Recovery then replays only later WAL entries, so it cannot apply older
    // changes to the compacted segments.
    if (!await checkpoint(plans.map(({ log }) => log))) return;
    for (const plan of plans) {
      if (this.#stopped || plan.log.offlineReason !== null) continue;
      io.coveragePoint("storage.compaction");
      await plan.log.unlessClosed(() => plan.log.rewriting(() => compact(io, settings, plan, nowMs)));
    }
  }

  async #retain(log: StoredLog, nowMs: number, careful: boolean): Promise<void> {
    const { replication, segments, logStartOffset } = log;
    const isFollower = replication?.isLeader === false;
    // The leader's segments begin at other offsets. A file can only be deleted after the log has rolled.
    if (isFollower && logStartOffset > (segments.at(-1)?.base ?? Infinity)) log.roll();
    const segmentsMax = careful ? 1 : Infinity;
    let start = isFollower ? logStartOffset : retentionStart(log, nowMs, segmentsMax);
    const { cleanupPolicy, localRetention } = log.settings;
    const hasRetention = cleanupPolicy.delete && localRetention === undefined;
    invariant(start <= logStartOffset || hasRetention, "retention applies only by the topic's policy");
    if (replication !== null && start > logStartOffset) {
      this.#dependencies.io.coveragePoint("storage.retention");
      // A slow follower must not delay the other logs.
      void log.unlessClosed(() => unlessOffline(replication.expire(start))).catch(this.#dependencies.failed);
      start = logStartOffset;
    }
    if (start <= log.logStartOffset && !log.hasSegmentsBelowStart) return;
    this.#dependencies.io.coveragePoint(start > log.logStartOffset ? "storage.retention" : "storage.rolled_below_start");
    await this.#advanceStart(log, start);
  }

  #advanceStart(log: StoredLog, start: number): Promise<void> {
    return unlessOffline(log.advanceLogStart(start, this.#dependencies.io.deadlines.in("retention", 30_000)));
  }

  #checkClock(nowMs: number): void {
    const { io, settings, logs } = this.#dependencies;
    if (nowMs === 0) {
      return settings.log("warn", "Nothing expires by its age until this node reaches a majority of the nodes, and knows their time", {});
    }
    const offsetMs = nowMs - io.clock.mono();
    const jumpMs = offsetMs - (this.#clockOffsetMs ?? offsetMs);
    this.#clockOffsetMs = offsetMs;
    if (this.#recoveredAt !== null) {
      // Records without timestamps age from the recovery, which knew only the clock of this node.
      const recoveredMs = Math.floor(offsetMs + this.#recoveredAt);
      for (const { segments } of logs()) for (const segment of segments) segment.lastWriteMs = Math.max(segment.lastWriteMs, recoveredMs);
      this.#recoveredAt = null;
    }
    if (Math.abs(jumpMs) <= JUMP_MS) return;
    this.#carefulRuns = CAREFUL_RUNS;
    settings.log("warn", "The wall clock jumped: for a while, each retention run deletes at most one segment per log", {
      jumpMs: Math.round(jumpMs),
    });
  }
}

/** A log may go offline while a change is queued. This has been reported, and does not concern the other logs. */
async function unlessOffline(change: Promise<void>): Promise<void> {
  try {
    await change;
  } catch (error) {
    if (!(error instanceof CorruptLog)) throw error;
  }
}
