/** The storage of a node. Connects the logs, the WAL and the background tasks, which contain the actual logic. */
import { BufferPool, type BufferPoolStats, type Deadline, type Io, IoFailed } from "../io/mod.ts";
import type { TopicIdPartition, Uuid } from "../protocol/ids.ts";
import { Checkpoint } from "./checkpoint/checkpoint.ts";
import { Repairs } from "./damage/repairs.ts";
import { Scrubber } from "./damage/scrubber.ts";
import { type DataDirectory, type DirectoryMeta, identityOf, topicDirectoryName } from "./directory/data_directory.ts";
import { DiskFull } from "./errors.ts";
import { syncFreshDirectories } from "./checkpoint/fresh_directories.ts";
import { FileCache } from "./directory/file_cache.ts";
import { healthLog, reasonOf } from "./health_log.ts";
import { LargeCommits } from "./checkpoint/large_commits.ts";
import { IndexCache } from "./log/segments/index_cache.ts";
import { type LogDependencies, StoredLog } from "./log/partition_log.ts";
import { SegmentSyncs } from "./log/log_syncs.ts";
import { LogTable } from "./log_table.ts";
import { Maintenance } from "./cleanup/maintenance.ts";
import { expiringOffsetCount } from "./cleanup/retention.ts";
import type { CheckpointFile } from "./checkpoint/checkpoint_file.ts";
import { StoredRaft } from "./raft/raft_store.ts";
import { DeadlineExtension } from "./deadline_extension.ts";
import { PendingDeletions } from "./cleanup/pending_deletions.ts";
import { recover } from "./checkpoint/recovery.ts";
import { salvage } from "./checkpoint/salvage.ts";
import { DEFAULT_LOG_SETTINGS, type StorageSettings } from "./settings.ts";
import { DiskSpaceMonitor, type SpaceListener } from "./directory/disk_space_monitor.ts";
import type { Backpressure, DamageReport, LogSettings, OtherReplicas, Storage, StorageHealth, StorageStats } from "./types.ts";
import { WalFiles } from "./wal/file.ts";
import type { WalPosition } from "./wal/frame.ts";
import type { GroupCommit } from "./wal/group_commit.ts";
import { Wal } from "./wal/wal.ts";
import { Witness } from "./directory/witness.ts";
import { SetAsideFolder } from "./set_aside/set_aside_folder.ts";
import { Writeback } from "./checkpoint/writeback.ts";

const FILE_MS = 30_000;
/** Fewer bytes are not worth an early upload. */
const UPLOAD_BYTES_MIN = 256 * 1024;

export class NodeStorage implements Storage {
  readonly raft: StoredRaft;
  readonly witness: Witness;
  readonly setAside: SetAsideFolder;
  /** Value of `walSequence` at the end of the recovery. */
  recoveredSequence = 0;
  /** The epoch with which this process has registered its broker. A clean stop stores it. */
  brokerEpoch: number | undefined;
  /** The `brokerEpoch` of the previous process, if that has stopped cleanly. Otherwise the end of the WAL may be missing. */
  cleanEpoch: number | undefined;
  /** Number of WAL bytes that were replayed at startup. */
  replayedBytes = 0;
  /** Resolves when the directories of all logs have been checked after the start. */
  inspected: Promise<void> = Promise.resolve();
  mayHaveOfflineLogs = false;
  readonly #io: Io;
  readonly #settings: StorageSettings;
  readonly #directory: string;
  readonly #claim: DataDirectory;
  readonly #logs = new LogTable();
  readonly #files: FileCache;
  readonly #walFiles: WalFiles;
  readonly #writeback: Writeback;
  readonly #checkpoint: Checkpoint;
  readonly #space: DiskSpaceMonitor;
  /** Null on a single node, which always stops after a deadline. */
  readonly #extension: DeadlineExtension | null;
  readonly #maintenance: Maintenance;
  readonly #repairs: Repairs;
  readonly #scrubber: Scrubber;
  readonly #pendingDeletions: PendingDeletions;
  readonly #logDependencies: LogDependencies;
  readonly #healthListeners: ((health: StorageHealth) => void)[];
  #wal: Wal | null = null;
  /** Numbers of the WAL files in use, oldest first. Files created since the last checkpoint may be missing from this list. */
  #generations: number[] = [];
  #worksInBackground = false;
  #onUploadNeeded = (): void => {};
  /** Whether tiered logs are making room. */
  #isShortOfSpace = false;
  #closing = false;

  constructor(plainIo: Io, settings: StorageSettings, directory: string, claim: DataDirectory) {
    const probe = (): boolean => {
      if (this.#wal === null || this.#closing || this.health.state !== "ok") return false;
      this.probe(() => {});
      return true;
    };
    this.#extension = settings.isInCluster ? new DeadlineExtension(plainIo, { probe, probeMs: 3 * settings.syncStalledMs }) : null;
    const io = this.#io = this.#extension?.io ?? plainIo;
    this.#settings = settings;
    this.#directory = directory;
    this.#claim = claim;
    this.#healthListeners = [healthLog(io.clock, settings.log)];
    this.#files = new FileCache(io, settings.openFilesMax, settings.log);
    this.#walFiles = new WalFiles(io, `${directory}/wal`, {
      fileBytes: settings.walFileBytes,
      preallocate: settings.walPreallocate,
      sparesMax: settings.walSparesMax,
      durableWrites: settings.durableWriteBytesMax > 0,
    });
    this.raft = new StoredRaft(io, `${directory}/raft`, settings.checkRaft);
    this.witness = new Witness(io, directory, (error) => this.#backgroundFailed("witness", error));
    this.setAside = new SetAsideFolder({
      io,
      directory,
      report: settings.log,
      find: ({ topicId, partition }) => this.log(topicId, partition),
      wrote: (byteLength) => this.#space.wrote(byteLength),
      failed: (error) => this.#backgroundFailed("set aside", error),
    });
    this.#space = new DiskSpaceMonitor(io, directory, settings, () => this.#spaceChanged(), (space) => this.#spaceChecked(space));
    this.#writeback = new Writeback(io, settings, {
      drained: () => this.#wal?.wake(),
      failed: (error) => this.#backgroundFailed("segment.write", error),
    });
    this.#checkpoint = new Checkpoint({
      io,
      directory,
      raft: this.raft,
      identity: () => settings.isInCluster ? identityOf(claim.meta) : undefined,
      settings,
      logs: () => this.#logs.values(),
      find: (topicId, partition) => this.log(topicId, partition),
      walPosition: () => this.#wal!.position,
      brokerEpoch: () => this.brokerEpoch,
      syncDirectories: (logs) => this.#logDependencies.syncs.run(() => syncFreshDirectories(io, `${directory}/topics`, logs)),
      flush: (isUrgent) => this.#writeback.flush(isUrgent),
      // Write no checkpoint after a failed sync: the next sync could report success although data was lost.
      verify: () => this.#wal?.failure ? Promise.reject(this.#wal.failure) : claim.verify(io.deadlines.in("checkpoint.verify", FILE_MS)),
      deletionsRecorded: () => this.#pendingDeletions.whenRecorded(),
      trim: (before) => this.#trim(before),
      saved: () => this.#wal?.wake(),
      failed: (error) => this.#backgroundFailed("checkpoint", error),
    });
    this.#pendingDeletions = new PendingDeletions(io, settings.log, `${directory}/topics`, this.#logs);
    this.#logDependencies = this.#connectLogs();
    this.#maintenance = new Maintenance({
      io,
      settings,
      logs: () => this.#logs.values(),
      inspected: () => this.inspected,
      checkpoint: (logs) => this.#checkpointOf(logs),
      failed: (error) => this.#backgroundFailed("maintenance", error),
    });
    this.#repairs = new Repairs({
      io,
      inspected: () => this.inspected,
      checkpoint: (log) => this.#checkpointOf([log]),
      failed: (error) => this.#backgroundFailed("repair", error),
    });
    this.#scrubber = new Scrubber(io, settings, () => this.#logs.values());
  }

  get damage(): DamageReport {
    return { current: this.#repairs.current, ...this.#repairs.counts, scrubbedBytes: this.#scrubber.scrubbedBytes };
  }

  /** Sets the source for the repair of damaged records. Call this before `beginBackgroundWork`. */
  repairFrom(replicas: OtherReplicas): void {
    this.#repairs.replicas = replicas;
  }

  get health(): StorageHealth {
    const wal = this.#wal;
    const walState = wal?.state ?? "ok";
    const state = walState === "ok" && this.#space.isFull ? "full" : walState;
    return { state, syncRunningMs: wal?.runningMs ?? 0, reason: reasonOf(state, this.#directory, wal?.failure ?? null) };
  }

  /** Sequence number of the next WAL frame. All earlier frames are durable. It never decreases, not even in a crash. */
  get walSequence(): number {
    return this.#wal!.position.sequence;
  }

  /** Call this when the node has applied the metadata up to `index`, and before it acts on it. See `StoredRaft.storeApplied`. */
  metadataApplied(index: number): void {
    this.raft.storeApplied(index, this.#wal!);
  }

  get backpressure(): Backpressure {
    const wal = this.#wal!;
    return {
      get paused() {
        return wal.paused;
      },
      get hasReserve() {
        return wal.hasReserve;
      },
      onChange: (listener) => wal.onPause(listener),
    };
  }

  get stats(): StorageStats {
    const wal = this.#wal!;
    return {
      commitSeconds: wal.commitSeconds.counts(),
      recentCommitMs: wal.recentCommits.medianMs(this.#io.clock.mono()),
      writtenBytes: wal.writtenBytes,
      queuedBytes: wal.queuedBytes,
      unwrittenBytes: this.#writeback.bytes,
      indexBytes: this.#logDependencies.indexes.bytes,
      openFiles: this.#files.size,
    };
  }

  /** Statistics of the buffer pool, to detect leaks: no buffer may be in use once storage is closed and all reads are released. */
  get buffers(): BufferPoolStats {
    return this.#logDependencies.pool.stats;
  }

  onHealth(listener: (health: StorageHealth) => void): void {
    this.#healthListeners.push(listener);
  }

  probe(done: () => void): void {
    this.#wal!.record(() => {}, (error) => error === null && done());
  }

  extendDeadlines(isExtended: boolean): void {
    this.#extension?.set(isExtended);
  }

  logs(): Iterable<StoredLog> {
    return this.#logs.values();
  }

  log(topicId: Uuid, partition: number): StoredLog | null {
    return this.#logs.get(topicId, partition);
  }

  createLog({ topicId, partition }: TopicIdPartition, settings: LogSettings): StoredLog {
    const found = this.log(topicId, partition);
    if (found !== null) {
      found.configure(settings);
      return found;
    }
    return this.#openLog(topicId, partition, settings, false);
  }

  async deleteLog({ topicId, partition }: TopicIdPartition, deadline: Deadline): Promise<void> {
    const log = this.log(topicId, partition);
    if (log === null) return;
    log.close();
    this.#forget(log);
    if (log.isBlank) return;
    const { directory } = log.store;
    await this.#io.deadlines.guard(deadline, { path: directory }, this.#pendingDeletions.vacate(directory, this.#retire(log)));
  }

  get unknownDirectories(): readonly string[] {
    return this.#pendingDeletions.unknown;
  }

  /** Identity of the data directory. */
  get identity(): DirectoryMeta {
    return this.#claim.meta;
  }
  /** Binds the data directory to a cluster. @throws {DataDirectoryRefused} if the directory belongs to another cluster. */
  setClusterId(clusterId: Uuid, deadline: Deadline): Promise<void> {
    return this.#claim.setClusterId(clusterId, deadline);
  }

  async usage(deadline: Deadline): Promise<{ readonly path: string; readonly totalBytes: number; readonly usableBytes: number }> {
    const { totalBytes, freeBytes } = await this.#io.disk.space(this.#directory, deadline);
    return { path: this.#directory, totalBytes, usableBytes: freeBytes };
  }

  expiringOffsets(atMs: number): ReadonlyMap<Uuid, number> {
    return this.#sumByTopic((log) => expiringOffsetCount(log, atMs));
  }

  uncompactedOffsets(): ReadonlyMap<Uuid, number> {
    return this.#sumByTopic((log) => log.settings.cleanupPolicy.compact && log.cleanedTo === 0 ? log.logEndOffset - log.logStartOffset : 0);
  }

  async evict(): Promise<void> {
    if (this.#worksInBackground) await this.#maintenance.evict();
    // A check of the space evicts as many more records as the disk needs.
    if (this.#isShortOfSpace || this.#space.isFull) await this.#space.check();
  }

  onUploadNeeded(listener: () => void): void {
    this.#onUploadNeeded = listener;
  }

  postponeCompaction(ms: number): void {
    this.#maintenance.postponeCompaction(ms);
  }

  #sumByTopic(countOf: (log: StoredLog) => number): ReadonlyMap<Uuid, number> {
    const counts = new Map<Uuid, number>();
    for (const log of this.#logs.values()) {
      const count = log.isClosed || log.offlineReason !== null ? 0 : countOf(log);
      if (count > 0) counts.set(log.topicId, (counts.get(log.topicId) ?? 0) + count);
    }
    return counts;
  }

  /** Runs retention and compaction now instead of waiting for the timer. */
  maintain(): Promise<void> {
    return this.#maintenance.run();
  }

  /** Writes a checkpoint now. */
  async checkpoint(): Promise<void> {
    await this.#checkpoint.run();
  }

  async close(deadline: Deadline): Promise<void> {
    if (this.#closing) return;
    this.#closing = true;
    this.#maintenance.stop();
    const closed = this.#close();
    await this.#io.deadlines.guard(deadline, { path: this.#directory }, closed);
  }

  /** @internal Called once by `openStorage`. */
  async start(checkpointFile: CheckpointFile | null): Promise<void> {
    const startedAt = this.#io.clock.mono();
    const isSalvage = this.identity.repair === "wal";
    const recovered = await (isSalvage ? salvage : recover)({
      io: this.#io,
      nodeId: this.#settings.nodeId,
      topicsDirectory: `${this.#directory}/topics`,
      files: this.#walFiles,
      raft: this.raft,
      discardsRaft: this.identity.repair === "raft" || this.identity.repair === "forked",
      fileMs: FILE_MS,
      find: (topicId, partition) => this.log(topicId, partition),
      open: (topicId, partition, exists) => this.#openLog(topicId, partition, DEFAULT_LOG_SETTINGS, exists),
      forget: (log) => this.#forget(log),
      keptBytesMax: this.#settings.recoveryMemoryBytes,
      relieve: () => this.#writeback.room(),
    }, checkpointFile);
    for (const log of this.#logs.values()) log.repair.endRecovery();
    const { file, at, replayedFrames, replayedBytes, replayedAppends, generations, oldGenerations } = recovered;
    this.cleanEpoch = recovered.cleanEpoch;
    this.replayedBytes = replayedBytes;
    this.recoveredSequence = at.sequence;
    this.#generations = [...generations];
    const { syncs } = this.#logDependencies;
    const largeCommits = new LargeCommits(this.#io, syncs, this.#settings.largeCommitBytes, `${this.#directory}/topics`);
    this.#wal = new Wal(this.#io, this.#settings, this.#walFiles, file, at, {
      mayCommit: () => !this.#writeback.isFull && !this.#checkpoint.isOverdue,
      excessBytes: () => this.#writeback.excessBytes + this.#checkpoint.excessBytes,
      committed: (bytes, appends, bypassedBytes) => {
        this.#pendingDeletions.walIsOutOfSpace(false);
        this.#space.wrote(bytes + bypassedBytes);
        this.#checkpoint.committed(bytes, appends);
      },
      writeBypassingWal: (group) => largeCommits.writeBypassingWal(group),
      refusesAppends: () => this.#space.isFull,
      writeBack: () => this.#worksInBackground && this.#writeback.look(),
      outOfSpace: () => {
        this.#pendingDeletions.walIsOutOfSpace(true);
        this.#space.ranOut();
      },
      healthChanged: () => this.#healthChanged(),
    });
    this.#writeback.endRecovery();
    // Fail the start if recovery could not write a segment. Later write failures stop the node.
    this.#writeback.check();
    this.raft.start((write, becameDurable) => this.#recordForRaft(write, becameDurable), () => this.health.state === "full");
    // Count replayed bytes for the next checkpoint, like new ones. Otherwise a node that is killed repeatedly would replay more at each
    // start.
    if (replayedFrames > 0) {
      if (checkpointFile !== null) this.#checkpoint.restore(checkpointFile, at);
      this.#checkpoint.committed(replayedBytes, replayedAppends);
    }
    if (isSalvage) { for (const log of this.#logs.values()) this.#checkpoint.changed(log); }
    else if (replayedFrames === 0 && checkpointFile !== null) await this.#checkpoint.writeStart({ ...at });
    else if (checkpointFile === null || this.#checkpoint.delaysStart) await this.#checkpoint.run();
    for (const generation of oldGenerations) await this.#walFiles.free(generation);
    const replayed = { frames: replayedFrames, bytes: replayedBytes, ms: Math.round(this.#io.clock.mono() - startedAt) };
    if (replayedFrames > 0) this.#settings.log("info", "Replayed the WAL since the last checkpoint", replayed);
    await this.#space.check();
    if (this.identity.voters !== undefined) await this.witness.load(this.#settings.log, this.#io.deadlines.in("witness.load", FILE_MS));
    if (this.identity.voters !== undefined) await this.setAside.load();
    if (this.identity.repair !== undefined) await this.#completeRepair();
  }

  async #completeRepair(): Promise<void> {
    await this.raft.demote(this.#io.deadlines.in("raft.demote", FILE_MS));
    // The checkpoint keeps later starts from replaying the Raft entries that the repair has skipped.
    if (!await this.#checkpoint.run()) throw this.#wal!.failure ?? new IoFailed("write", this.#directory, "ENOSPC");
    await this.#claim.endRepair(this.#generations[0]!, this.#io.deadlines.in("storage.repair", FILE_MS));
  }

  /**
   * Starts the background tasks: segment writes, checkpoints, retention, compaction, and the search for and repair of damage.
   * This is a separate step to keep startup fast. Until this call, new records go only to the WAL.
   * @param isKnownTopic returns whether the metadata has a topic or its deletion. The directories of other topics stay.
   */
  beginBackgroundWork(isKnownTopic: (topicId: Uuid) => boolean = () => true): void {
    this.#worksInBackground = true;
    this.#writeback.look();
    this.#checkpoint.begin();
    this.#maintenance.start();
    // A checkpoint writes the buffered records to their segments, which frees their memory.
    this.#io.onIdle?.(() => this.#writeback.bytes > 0 && void this.#checkpoint.run());
    this.inspected = this.#inspect(isKnownTopic);
    this.#repairs.start();
    this.#scrubber.start();
  }

  /** @internal Closes all files after a failed start. */
  async abandon(): Promise<void> {
    await this.#writeback.abandon();
    await this.#files.close();
  }

  /** Writes a checkpoint that includes these logs even if they have no new records. After a restart, a log may need its new, empty segment. */
  #checkpointOf(logs: readonly StoredLog[]): Promise<boolean> {
    for (const log of logs) this.#checkpoint.changed(log);
    return this.#checkpoint.runAnew();
  }

  /**
   * Reports missing or short segments, and removes files that no log needs. Runs in the background, so that the start does not wait for
   * thousands of files.
   */
  async #inspect(isKnownTopic: (topicId: Uuid) => boolean): Promise<void> {
    await this.#checkpoint.confirm();
    for (const log of [...this.#logs.values()]) {
      if (this.#closing) return;
      try {
        await log.inspect();
      } catch (error) {
        log.takeOffline(error instanceof Error ? error.message : String(error));
      }
    }
    await this.#pendingDeletions.sweep(isKnownTopic).catch((cause: unknown) => {
      this.#settings.log("warn", "Cannot remove files that were deleted before the start: the next start tries again", {
        cause: String(cause),
      });
    });
  }

  async #close(): Promise<void> {
    try {
      await Promise.all([this.#pendingDeletions.stop(), this.#scrubber.stop(), this.#repairs.stop(), this.setAside.close()]);
      await this.inspected;
      await this.#maintenance.idle();
      // Monitor the free space until the WAL is closed, so that commits that wait for space can still complete.
      await this.#wal!.close();
      const isLeftToRecovery = this.#checkpoint.isLeftToRecovery;
      const stopped = this.#checkpoint.stop();
      if (isLeftToRecovery) await this.#writeback.abandon();
      await stopped;
      if (!isLeftToRecovery && this.#wal!.failure === null) await this.#checkpoint.last();
      await this.witness.close(this.#wal!.failure === null && !this.#space.isFull);
    } finally {
      await this.witness.close(false);
      this.#space.stop();
      this.#writeback.stop();
      for (const log of this.#logs.values()) {
        log.close();
        log.discard();
      }
      await this.#files.close();
      this.#claim.release();
    }
  }

  /** Returns the functions through which the logs use the WAL and the background tasks. */
  #connectLogs(): LogDependencies {
    const [io, settings] = [this.#io, this.#settings];
    return {
      io,
      settings,
      syncs: new SegmentSyncs(),
      files: this.#files,
      pool: new BufferPool({ idleBytesMax: settings.idleBufferBytes }, io),
      indexes: new IndexCache(settings.indexCacheBytes),
      admit: (byteLength, internal, isTieredCopy) => this.#admit(byteLength, internal, isTieredCopy),
      commit: (log, baseOffset, end, bytes) => this.#wal!.append(log, baseOffset, end, bytes),
      record: (write, becameDurable) => this.#record(write, becameDurable),
      unwritten: (log, byteLength, isInNetworkBuffer) => this.#writeback.unwritten(log, byteLength, isInNetworkBuffer),
      written: (byteLength, isInNetworkBuffer) => this.#writeback.written(byteLength, isInNetworkBuffer),
      changed: (log) => this.#checkpoint.changed(log),
      damaged: (log) => {
        this.#checkpoint.changed(log);
        this.#repairs.add(log);
      },
      countDamage: (what) => void this.#repairs.counts[what]++,
      wentOffline: () => void (this.mayHaveOfflineLogs = true),
      removeLater: (delayMs, what, remove) => this.#pendingDeletions.later(delayMs, what, remove),
      whenFree: (directory) => this.#pendingDeletions.whenFree(directory),
    };
  }

  #openLog(topicId: Uuid, partition: number, settings: LogSettings, exists: boolean): StoredLog {
    const directory = `${this.#directory}/topics/${topicDirectoryName(topicId)}/${partition}`;
    return this.#logs.add(new StoredLog(this.#logDependencies, topicId, partition, settings, directory, exists));
  }

  #forget(log: StoredLog): void {
    this.#logs.delete(log);
    this.#checkpoint.forget(log);
    this.#writeback.forget(log);
  }

  /** Checks whether an append is possible now. @throws {DiskFull} @throws {Overloaded} @throws {Closed} @throws {StorageFailed} */
  #admit(byteLength: number, internal: boolean, isTieredCopy = false): void {
    this.#wal!.admit(byteLength, internal);
    // A leader with more space could fill this disk completely. The node could then not even store an eviction.
    const isExhausted = isTieredCopy && this.#space.isExhaustedBy(byteLength + this.#wal!.queuedBytes + this.#writeback.bytes);
    if (this.#space.isFull && !internal || isExhausted) {
      throw new DiskFull(
        `Cannot append: the disk of "${this.#directory}" is nearly full. Delete records or topics, or free space. Appends then work again`,
      );
    }
  }

  #record(write: (group: GroupCommit) => void, becameDurable?: () => void, isUrgent = false): Promise<void> {
    return new Promise((resolve, reject) => {
      const done = (error: Error | null): void => {
        if (error !== null) return reject(error);
        becameDurable?.();
        resolve();
      };
      if (isUrgent) this.#wal!.recordUrgent(write, done);
      else this.#wal!.record(write, done);
    });
  }

  /**
   * In a cluster, resolves only when a later frame is durable, too. Recovery takes a damaged last frame for a torn write, and the node
   * would silently forget a vote or an entry that it has confirmed (decision 91).
   */
  async #recordForRaft(write: (group: GroupCommit) => void, becameDurable?: () => void): Promise<void> {
    await this.#record(write, becameDurable, true);
    if (this.#settings.isInCluster) await this.#record(() => {}, undefined, true);
  }

  /** Writes the deletion of a closed log to the WAL, then renames the log's directory and frees its memory. */
  async #retire(log: StoredLog): Promise<void> {
    await this.#pendingDeletions.record(this.#record((group) => group.entries.delete(log.walId)));
    await log.runExclusive(async () => {
      log.discard();
      await this.#pendingDeletions.rename(log, this.#wal!.position.sequence);
    });
  }

  async #trim(before: WalPosition): Promise<void> {
    const current = this.#wal!.position.generation;
    for (let generation = (this.#generations.at(-1) ?? 0) + 1; generation <= current; generation++) this.#generations.push(generation);
    while (this.#generations.length > 0 && this.#generations[0]! < before.generation) await this.#walFiles.free(this.#generations.shift()!);
  }

  #backgroundFailed(what: string, error: unknown): void {
    if (this.#wal?.failure != null) return;
    if (error instanceof IoFailed && error.code === "ENOSPC" && !error.op.startsWith("sync")) return this.#space.ranOut();
    this.#settings.log("error", "A background task of storage failed", { what, cause: String(error) });
    // Stop all writes instead of retrying: a failed sync may have lost data, and a write that timed out may still happen (HAZARDS W1).
    // During recovery the WAL is not open yet, and `Writeback` reports the error.
    this.#wal?.fail(`${what} failed: ${error instanceof Error ? error.message : String(error)}`);
  }

  #spaceChecked({ usableBytes, lowBytes }: Parameters<SpaceListener>[0]): void {
    // No record leaves before the end of its round. So a round must be small enough to end before the disk is full.
    if (usableBytes < 2 * lowBytes && this.#maintenance.unuploadedBytes >= lowBytes / 2) this.#onUploadNeeded();
    // A quarter more, so that segments leave in bulk.
    const missingBytes = usableBytes < lowBytes ? 1.25 * lowBytes - usableBytes : 0;
    const evictableBytes = missingBytes > 0 && this.#worksInBackground && !this.#closing ? this.#maintenance.evictableBytes : 0;
    this.#isShortOfSpace = evictableBytes > 0;
    this.#pendingDeletions.diskIsFull(this.#space.isFull || this.#isShortOfSpace);
    if (!this.#isShortOfSpace) return;
    void this.#maintenance.evict(missingBytes).then(() => {
      const bytesLeft = this.#maintenance.evictableBytes;
      const isStillShort = evictableBytes - bytesLeft < missingBytes;
      // On a disk that other data has filled, early uploads would only cost requests.
      if (isStillShort && bytesLeft >= Math.max(UPLOAD_BYTES_MIN, usableBytes / 4)) this.#onUploadNeeded();
    });
  }

  #spaceChanged(): void {
    this.setAside.setDiskFull(this.#space.isFull);
    this.#pendingDeletions.diskIsFull(this.#space.isFull || this.#isShortOfSpace);
    this.#healthChanged();
    this.#wal?.wake();
    this.#writeback.look();
  }

  #healthChanged(): void {
    const { health } = this;
    for (const listener of this.#healthListeners) listener(health);
  }
}
