/**
 * Writes checkpoints in the background, so that recovery has less of the WAL to replay. A checkpoint has four steps:
 * 1. Write the records that are buffered in memory to their segments.
 * 2. Sync the changed segments, one at a time to avoid delaying group commits.
 * 3. Replace the checkpoint file.
 * 4. Release the old WAL files.
 *
 * Checkpoints are triggered by WAL growth or by a timer. If they fall too far behind, appends wait.
 */
import { Closed, type Deadline, type Io, IoFailed, nextTurn, type Timer } from "../../io/mod.ts";
import type { Uuid } from "../../protocol/ids.ts";
import type { StoredLog } from "../log/partition_log.ts";
import { type CheckpointFile, writeCheckpointFile } from "./checkpoint_file.ts";
import type { StoredRaft } from "../raft/raft_store.ts";
import type { StorageSettings } from "../settings.ts";
import type { WalPosition } from "../wal/frame.ts";

export interface CheckpointDependencies {
  readonly io: Io;
  readonly directory: string;
  readonly raft: StoredRaft;
  readonly settings: Pick<
    StorageSettings,
    "checkpointWalBytes" | "checkpointMs" | "recoveryWalBytesMax" | "replayAppendBytes" | "closingLogsMax"
  >;
  identity(): CheckpointFile["identity"];
  logs(): Iterable<StoredLog>;
  find(topicId: Uuid, partition: number): StoredLog | null;
  walPosition(): WalPosition;
  brokerEpoch(): number | undefined;
  /** Makes new log directories durable: syncs the parents of all directories created since the last call. */
  syncDirectories(logs: readonly StoredLog[]): Promise<void>;
  /** Writes all records from memory to the segments. @param isUrgent whether to write without pauses. */
  flush(isUrgent: boolean): Promise<void>;
  /** Checks that a checkpoint may be written. @throws if a sync has failed or the data directory was removed. */
  verify(): Promise<void>;
  /** Waits until the deletions of logs are durable in the WAL. */
  deletionsRecorded(): Promise<void>;
  /** Releases the WAL files that end before this position, so that they can be reused. */
  trim(before: WalPosition): Promise<void>;
  /** Called after each checkpoint, so that waiting appends can continue. */
  saved(): void;
  failed(error: unknown): void;
}

const CHECKPOINT_MS = 60_000;
/** Delay before a failed checkpoint is retried if appends are waiting for it. */
const RETRY_MS = 1_000;

/** Startup waits for a checkpoint if the WAL to replay exceeds `recoveryWalBytesMax` times this factor. */
const START_FACTOR = 1.25;

/**
 * Length of the JSON text that is built in one event-loop turn: enough for about 300 small logs, or 2,000 idempotent producers. Building
 * all of it at once could block the node until the controller fences it.
 */
const CHARACTERS_PER_TURN = 100_000;

const NOTHING = { bytes: 0, appends: 0, logs: 0 };

export class Checkpoint {
  readonly #dependencies: CheckpointDependencies;
  /** Cache of each log's JSON from the last checkpoint, so that unchanged logs need not be serialized again. */
  readonly #serializedLogs = new Map<StoredLog, string>();
  readonly #changed = new Set<StoredLog>();
  /** Logs that the checkpoint in progress has already serialized, and that have not changed again since. */
  readonly #prepared = new Set<StoredLog>();
  /** WAL bytes written since the latest checkpoint began. */
  #bytes = 0;
  /** Appends written to the WAL since the latest checkpoint began. */
  #appends = 0;
  /** How many WAL bytes, appends and logs the checkpoint in progress covers. */
  #saving = NOTHING;
  #timer: Timer | null = null;
  #running: Promise<boolean> | null = null;
  #recovered: { readonly checkpointFile: CheckpointFile; readonly end: WalPosition; readonly logs: readonly (StoredLog | null)[] } | null =
    null;
  /** Cached result of `confirm`, which runs only once. Never rejects. */
  #confirmed: Promise<void> | null = null;
  #isBegun = false;
  #stopped = false;

  constructor(dependencies: CheckpointDependencies) {
    this.#dependencies = dependencies;
  }

  /** WAL bytes that recovery would have to replay after a crash. */
  get #unsavedBytes(): number {
    return this.#bytes + this.#saving.bytes;
  }
  /**
   * Estimated cost of replaying the WAL after a crash, in bytes: the bytes to replay, plus a fixed overhead (`replayAppendBytes`) per
   * append.
   */
  get #replayWork(): number {
    return this.#unsavedBytes + (this.#appends + this.#saving.appends) * this.#dependencies.settings.replayAppendBytes;
  }
  /** Whether a crash now would cause so much recovery work that appends must wait for the next checkpoint. */
  get isOverdue(): boolean {
    return this.#replayWork > this.#dependencies.settings.recoveryWalBytesMax;
  }
  /**
   * Number of bytes by which the WAL since the last checkpoint exceeds `recoveryWalBytesMax`.
   * The excess counts toward the size limit of the commit queue, so producers slow down when checkpoints fall behind.
   */
  get excessBytes(): number {
    return Math.max(0, this.#unsavedBytes - this.#dependencies.settings.recoveryWalBytesMax);
  }

  /**
   * Whether startup must wait for a checkpoint, because the WAL to replay is far over its size limit.
   *
   * The WAL can outgrow the limit because Raft appends never wait for checkpoints. A small excess is tolerated to keep startup fast: a
   * process supervisor might kill a node that starts slowly.
   */
  get delaysStart(): boolean {
    return this.#replayWork > START_FACTOR * this.#dependencies.settings.recoveryWalBytesMax;
  }

  /** Includes the log in the next checkpoint, unless the log is closed. A late append can trigger this call even for a deleted log. */
  changed(log: StoredLog): void {
    if (!log.isClosed) this.#changed.add(log);
    this.#prepared.delete(log);
  }

  forget(log: StoredLog): void {
    this.#changed.delete(log);
    this.#prepared.delete(log);
    this.#serializedLogs.delete(log);
  }

  /** Counts new WAL bytes and appends, and schedules a checkpoint. */
  committed(bytes: number, appends: number): void {
    this.#bytes += bytes;
    this.#appends += appends;
    if (this.#running === null) this.#plan();
  }

  /**
   * Writes a checkpoint. If one is already in progress, waits for that one instead. Returns false if it could not be written, or if `stop`
   * was called before.
   */
  run(): Promise<boolean> {
    this.#timer?.cancel();
    this.#timer = null;
    // After `stop`, the final checkpoint may be in progress. Do not start another one, because both would write the same file.
    if (this.#stopped && this.#running === null) return Promise.resolve(false);
    return this.#running ??= this.#write(false).then(() => true, (error: unknown) => {
      this.#dependencies.io.coveragePoint("storage.checkpoint.failed");
      // Ignore the error while storage closes. If the problem persists, the final checkpoint reports it.
      if (!this.#stopped) this.#dependencies.failed(error);
      return false;
    }).then((isDone) => {
      this.#running = null;
      // Schedule the next checkpoint for records that were committed during this one. There may be no later commit that would schedule it.
      if (this.#bytes > 0) this.#plan(isDone);
      return isDone;
    });
  }

  /**
   * Writes a checkpoint of all data that is durable now. First waits for a checkpoint in progress, which may not include all of this data.
   */
  async runAnew(): Promise<boolean> {
    await this.#running;
    return await this.run();
  }

  /**
   * Whether a stopping node should skip the final checkpoint. If thousands of logs have changed, syncing their segments takes longer than
   * replaying the WAL at the next start.
   */
  get isLeftToRecovery(): boolean {
    return this.#changed.size + this.#saving.logs > this.#dependencies.settings.closingLogsMax;
  }

  /** Stops writing checkpoints and waits for the one in progress. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#timer = null;
    await this.#running;
    await this.#confirmed;
  }

  /** Writes the final checkpoint of a clean stop. Call it after all other writes have ended. @throws any disk error */
  async last(): Promise<void> {
    await this.#write(true);
  }

  /** Writes a checkpoint that points to the new WAL file. Used at startup when there was nothing to replay. */
  async writeStart(wal: WalPosition): Promise<void> {
    const serializedLogs = Array.from(this.#dependencies.logs(), (log) => {
      const serialized = JSON.stringify(log.serialize());
      this.#serializedLogs.set(log, serialized);
      return serialized;
    });
    await this.#save(wal, false, serializedLogs);
  }

  /** Remembers the checkpoint that recovery loaded and the position at which WAL replay ended. `confirm` later writes both to disk. */
  restore(checkpointFile: CheckpointFile, end: WalPosition): void {
    // Look up the logs now: a log that is deleted and created again before `confirm` must not get the old state.
    const logs = checkpointFile.logs.map(({ topicId, partition }) => this.#dependencies.find(topicId, partition));
    this.#recovered = { checkpointFile, end, logs };
  }

  /** Starts to write checkpoints in the background. */
  begin(): void {
    this.#isBegun = true;
    void this.confirm();
    if (this.#bytes > 0) this.#plan();
  }

  /** Records in the checkpoint file where WAL replay ended, so that the next recovery can detect a truncated WAL. Runs only once. */
  confirm(): Promise<void> {
    return this.#confirmed ??= this.#confirm().catch((error: unknown) => this.#dependencies.failed(error));
  }

  async #confirm(): Promise<void> {
    if (this.#recovered === null) return;
    const { checkpointFile, end, logs } = this.#recovered;
    this.#recovered = null;
    const serializedLogs = checkpointFile.logs.map((serialized, index) => {
      const text = JSON.stringify(serialized);
      const log = logs[index]!;
      if (log !== null && !log.isClosed) this.#serializedLogs.set(log, text);
      return text;
    });
    await this.#save(checkpointFile.wal, false, serializedLogs, end.sequence);
  }

  /**
   * Schedules the next checkpoint.
   * @param atOnce whether the checkpoint may start immediately. False after a failed checkpoint, because a retry would probably fail, too.
   */
  #plan(atOnce = true): void {
    if (this.#stopped || !this.#isBegun) return;
    const { checkpointWalBytes, checkpointMs, recoveryWalBytesMax } = this.#dependencies.settings;
    if (atOnce && (this.#bytes >= checkpointWalBytes || this.#replayWork >= recoveryWalBytesMax / 2)) return void this.run();
    const delayMs = this.isOverdue ? Math.min(RETRY_MS, checkpointMs) : checkpointMs;
    this.#timer ??= this.#dependencies.io.timers.after(delayMs, () => void this.run(), false);
  }

  async #write(clean: boolean): Promise<void> {
    const { settings, raft, walPosition, flush, verify, syncDirectories, saved, trim } = this.#dependencies;
    await this.confirm();
    await verify();
    // Write segments first, then indexes. Index entries must refer to written batches, and the checkpoint must include only written index
    // entries.
    const isUrgent = () => clean || this.isOverdue || this.#stopped;
    await flush(isUrgent());
    for (const log of [...this.#changed]) await log.syncs.writeIndexes();
    await this.#serializeInSteps();
    // Do not use `await` between these reads: the WAL position and the state of the logs must match.
    const wal = walPosition();
    const changed = [...this.#changed];
    this.#saving = { bytes: this.#bytes, appends: this.#appends, logs: changed.length };
    this.#bytes = this.#appends = 0;
    this.#changed.clear();
    // Skip logs without unwritten records: the first batch of an empty log may begin below its end, and would count as missing.
    const ends = changed.filter((log) => log.hasUnwritten).map((log) => ({ log, end: log.durableEndOffset, truncations: log.truncations }));
    for (const log of changed) if (!this.#prepared.has(log)) this.#serialize(log);
    this.#prepared.clear();
    const serializedLogs = [...this.#serializedLogs.values()];
    try {
      await flush(isUrgent());
      // A truncation in progress can lower the log end without changing the counter. That log has no records in memory.
      const behind = ends.find(({ log, end, truncations }) =>
        !log.isClosed && log.hasUnwritten && log.truncations === truncations && log.writtenEnd < end
      );
      if (behind !== undefined) throw new IoFailed("write", behind.log.store.directory, "ENOSPC");
      for (const log of changed) {
        if (this.#stopped && !clean && changed.length > settings.closingLogsMax) throw new Closed("storage");
        await log.syncs.syncFiles();
      }
      await syncDirectories(changed);
      // The checkpoint omits deleted logs, or has not synced their files. If a crash undid a deletion, the log would return incomplete.
      await this.#dependencies.deletionsRecorded();
      await raft.save(this.#deadline("raft.save"));
      await this.#save(wal, clean, serializedLogs);
    } catch (error) {
      for (const log of changed) this.changed(log);
      this.#bytes += this.#saving.bytes;
      this.#appends += this.#saving.appends;
      this.#saving = NOTHING;
      throw error;
    }
    this.#saving = NOTHING;
    saved();
    await trim(wal);
  }

  /**
   * Serializes the changed logs over several event-loop turns. Each further pass covers the logs that changed during the previous one, as
   * long as this halves their number. `#write` serializes the remaining logs in the same turn in which it reads the WAL position.
   */
  async #serializeInSteps(): Promise<void> {
    const { io } = this.#dependencies;
    let characters = 0;
    for (let before = Infinity;;) {
      const logs = [...this.#changed].filter((log) => !this.#prepared.has(log));
      if (logs.length === 0 || logs.length > before / 2) return;
      before = logs.length;
      for (const log of logs) {
        if (characters >= CHARACTERS_PER_TURN) {
          characters = 0;
          await nextTurn(io);
        }
        if (!this.#changed.has(log)) continue; // The log was deleted meanwhile.
        characters += this.#serialize(log);
        this.#prepared.add(log);
      }
    }
  }

  /** Stores the log's JSON text for the checkpoint, and returns its length. */
  #serialize(log: StoredLog): number {
    const text = log.stateAt(log.durableEndOffset);
    this.#serializedLogs.set(log, text);
    return text.length;
  }

  #save(wal: WalPosition, clean: boolean, logs: Iterable<string>, sequence = this.#dependencies.walPosition().sequence): Promise<void> {
    const { io, directory, raft, brokerEpoch, identity } = this.#dependencies;
    const head = { wal, clean, brokerEpoch: clean ? brokerEpoch() : undefined, sequence, raftIndex: raft.savedIndex, identity: identity() };
    return writeCheckpointFile(io, directory, { ...head, logs }, this.#deadline("checkpoint.write"));
  }

  #deadline(op: string): Deadline {
    return this.#dependencies.io.deadlines.in(op, CHECKPOINT_MS);
  }
}
