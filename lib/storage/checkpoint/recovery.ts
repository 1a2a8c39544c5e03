/**
 * Recovers the logs and Raft's state when a node starts. Loads the checkpoint, checks the part of the WAL after the checkpoint, and replays
 * it into the logs. After a crash during recovery, the next start repeats all steps. Up to `keptBytesMax` bytes of the WAL stay in memory
 * between checking and replaying. The rest is read twice.
 */
import { type Deadline, type Io, IoFailed } from "../../io/mod.ts";
import type { TopicIdPartition, Uuid } from "../../protocol/ids.ts";
import { readAll } from "../directory/file_cache.ts";
import type { StoredLog } from "../log/partition_log.ts";
import type { SerializedLog } from "../log/serialized_log.ts";
import { type LogFiles, logFilesIn } from "../log/segments/segment_store.ts";
import type { CheckpointFile } from "./checkpoint_file.ts";
import type { StoredRaft } from "../raft/raft_store.ts";
import { forEachEntry, type LogChange, type LogStateEntry, type LogWalEntry } from "../wal/entry.ts";
import { FRAME_HEADER_BYTES, type FrameHeader, readFrameHeader, type WalPosition } from "../wal/frame.ts";
import type { WalFile, WalFiles } from "../wal/file.ts";
import { endsTooEarly, rescanWal, type ScannedFrame, scanWal } from "../wal/scan.ts";
import { isUuidDirectory, uuidOfDirectory } from "../directory/data_directory.ts";

export interface RecoveryDependencies {
  readonly io: Io;
  readonly nodeId: number;
  readonly topicsDirectory: string;
  readonly files: WalFiles;
  readonly raft: StoredRaft;
  /** True if Raft's files were set aside. Raft's entries in the WAL are then skipped. */
  readonly discardsRaft: boolean;
  readonly fileMs: number;
  find(topicId: Uuid, partition: number): StoredLog | null;
  /** Creates the log in memory. @param exists whether the log's directory is on disk. */
  open(topicId: Uuid, partition: number, exists: boolean): StoredLog;
  forget(log: StoredLog): void;
  /**
   * Memory limit for caching WAL frames between the two passes of recovery (verify, then replay). Frames that do not fit are read twice.
   */
  readonly keptBytesMax: number;
  /** Starts writing replayed records to their segments, and waits while memory is full. @throws the error of a failed write. */
  relieve(): Promise<void>;
}

export interface Recovered {
  /** The broker epoch in the checkpoint, if the node had stopped cleanly. */
  readonly cleanEpoch?: number | undefined;
  /** The WAL file to which the node will append, starting at position `at`. */
  readonly file: WalFile;
  readonly at: WalPosition;
  readonly replayedFrames: number;
  readonly replayedBytes: number;
  /** Number of appends in the replayed frames. */
  readonly replayedAppends: number;
  /** WAL files that the checkpoint still needs, oldest first. */
  readonly generations: readonly number[];
  /** Numbers of the obsolete WAL files. They can be reused once a checkpoint points to the new WAL file. */
  readonly oldGenerations: readonly number[];
}

/**
 * Recovers the logs and Raft's state. @param checkpointFile null for a new directory, or if the checkpoint is missing or damaged:
 * then all segments are read.
 */
export async function recover(dependencies: RecoveryDependencies, checkpointFile: CheckpointFile | null): Promise<Recovered> {
  const { io, nodeId, files, raft, keptBytesMax } = dependencies;
  const generations = await files.list();
  const isClean = isCleanStop(checkpointFile, generations);
  if (!dependencies.discardsRaft) await raft.load(deadlineOf(dependencies, "raft.load"), checkpointFile?.raftIndex ?? 0, isClean);
  const from = checkpointFile?.wal ?? await startOf(dependencies, generations[0] ?? 0);
  const source = { io, nodeId, generations, path: (generation: number) => files.path(generation), keptBytesMax };
  const replay = new Replay(dependencies, checkpointFile !== null);
  const kept: ScannedFrame[] = [];
  /** Position of the first frame that did not fit into memory. Frames from there on are read again for the replay. */
  let rest: WalPosition | null = null;
  let end = from;
  let last: FrameHeader | null = null;
  /** For each non-empty WAL file: the file's number, and the sequence number of its last frame plus one. */
  const ends = new Map<number, number>();
  let replayedFrames = 0;
  let replayedBytes = 0;
  const states = new LogStates();
  if (!isClean && (generations.length > 0 || checkpointFile !== null)) {
    // Check all frames before changing any file, because replaying truncates segments to their size in the checkpoint. If a frame is
    // damaged, the truncated part may be the only copy of its records. Raft entries change no file, so they are replayed during the check.
    end = await scanWal(source, from, (frame) => {
      replay.raft(frame, states);
      if (checkpointFile === null) states.findSwaps(frame);
      if (frame.staysValid && rest === null) kept.push(frame);
      else rest ??= frame.header;
      last = frame.header;
      ends.set(last.generation, last.sequence + 1);
      replayedFrames++;
      replayedBytes += frameBytes(frame.header);
    });
    if (end.sequence < (checkpointFile?.sequence ?? 0)) throw endsTooEarly(files.path(end.generation), end, checkpointFile!.sequence!);
  }
  raft.checkCommitted();
  if (last !== null) await makeDurable(dependencies, last);
  const savedLogs = states.restore(dependencies, checkpointFile, isClean);
  if (checkpointFile === null) await rebuildLogs(dependencies, states);
  for (const saved of savedLogs) if (saved.pending !== undefined) await replay.pending(saved, saved.pending);
  if (last === null) {
    const generation = (generations.at(-1) ?? from.generation) + 1;
    const at = { ...end, generation, position: 0 };
    return {
      cleanEpoch: isClean ? checkpointFile?.brokerEpoch : undefined,
      file: await files.take(generation),
      at,
      replayedFrames,
      replayedBytes,
      replayedAppends: 0,
      generations: [generation],
      oldGenerations: generations,
    };
  }
  for (const frame of kept) await replay.frame(frame);
  replay.applyCollected();
  if (rest !== null) {
    await rescanWal({ ...source, keptBytesMax: 0 }, rest, ends, async (frame) => {
      await replay.frame(frame);
      await dependencies.relieve();
    });
  }
  io.coveragePoint("storage.recovery.replayed");
  // Files after the last frame are empty: the node was killed right after it had created them. Keep the older files until the next
  // checkpoint, because the current checkpoint may not be durable yet.
  for (const generation of generations) if (generation > end.generation) await files.free(generation);
  const file = await files.reopen(end.generation);
  const needed = generations.filter((generation) => generation <= end.generation);
  return { file, at: end, replayedFrames, replayedBytes, replayedAppends: replay.appends, generations: needed, oldGenerations: [] };
}

const frameBytes = ({ entriesBytes, batchesBytes }: FrameHeader): number => FRAME_HEADER_BYTES + entriesBytes + batchesBytes;

/**
 * Rewrites the last frame of the WAL in place and syncs it. If the previous process died before or during the sync of that frame, the frame
 * may exist only in the page cache (HAZARDS W1). All earlier frames are durable, because each frame is written after the previous one was
 * synced.
 */
async function makeDurable(dependencies: RecoveryDependencies, header: FrameHeader): Promise<void> {
  const { io, files } = dependencies;
  const path = files.path(header.generation);
  const deadline = deadlineOf(dependencies, "wal.rewrite");
  const file = await io.disk.open(path, { mode: "write" }, deadline);
  try {
    const bytes = new Uint8Array(frameBytes(header));
    if (await readAll(file, bytes, header.position, deadline) < bytes.length) throw new IoFailed("read", path, "EIO");
    await file.write([bytes], header.position, deadline);
    await file.sync(deadline);
  } finally {
    await file.close(deadlineOf(dependencies, "wal.close"));
  }
}

/**
 * Returns whether the node stopped cleanly, in which case the WAL need not be read.
 * Returns false if a WAL file is newer than the checkpoint, because the checkpoint may then be an old copy from a backup.
 */
const isCleanStop = (checkpointFile: CheckpointFile | null, generations: readonly number[]): boolean =>
  checkpointFile?.clean === true && generations.every((generation) => generation <= checkpointFile.wal.generation);

/** Returns the position at which to start the replay when there is no checkpoint: the first frame of the oldest WAL file. */
async function startOf({ io, files }: RecoveryDependencies, generation: number): Promise<WalPosition> {
  const at: WalPosition = { generation, position: 0, sequence: 1, previousCrc: 0 };
  if (generation === 0) return at;

  const deadline = io.deadlines.in("wal.recover", 30_000);
  const file = await io.disk.open(files.path(generation), { mode: "read" }, deadline);
  try {
    const bytes = new Uint8Array(FRAME_HEADER_BYTES);
    const count = await file.read(bytes, 0, deadline);
    const header = count === bytes.length ? readFrameHeader(bytes, 0) : null;
    return header?.generation === generation ? { ...at, sequence: header.sequence, previousCrc: header.previousCrc } : at;
  } finally {
    await file.close(deadline);
  }
}

/**
 * Collects the latest state of each log from the WAL. A commit writes such a state when its batches go directly to the segments
 * (`large_commits.ts`). The state supersedes the checkpoint and the log's earlier WAL entries.
 */
export class LogStates {
  readonly #latest = new Map<string, { readonly state: Uint8Array; readonly sequence: number }>();
  /** For each log, the frame with its latest truncation or deletion, and the latest such frame that a swap follows. */
  readonly #cuts = new Map<string, { readonly latest: number; readonly beforeSwap: number }>();
  readonly #swapped = new Set<string>();

  add({ topicId, partition, state }: LogStateEntry, sequence: number): void {
    // Copy the state, because the frame may not stay in memory.
    this.#latest.set(`${topicId}/${partition}`, { state: state.slice(), sequence });
  }

  /**
   * Prepares a start without a checkpoint. The files already have all changes before a swap, and the WAL does not say where segments begin.
   * So a log with a swap must be rebuilt from its files, and not from an earlier state.
   */
  findSwaps({ entries, batches, header: { sequence } }: ScannedFrame): void {
    forEachEntry(entries, batches, {
      log: ({ kind, topicId, partition }) => {
        if (kind === "append" || kind === "logStart") return;
        const key = `${topicId}/${partition}`;
        const { latest = -1, beforeSwap = -1 } = this.#cuts.get(key) ?? {};
        this.#cuts.set(key, kind === "swap" ? { latest, beforeSwap: latest } : { latest: sequence, beforeSwap });
        if (kind !== "swap") return;
        this.#latest.delete(key);
        this.#swapped.add(key);
      },
    });
  }

  hasSwap({ topicId, partition }: StoredLog): boolean {
    return this.#swapped.has(`${topicId}/${partition}`);
  }

  /** Returns the last frame that the replay must skip for a rebuilt log, or -1. */
  skippedTo({ topicId, partition }: StoredLog): number {
    return this.#cuts.get(`${topicId}/${partition}`)?.beforeSwap ?? -1;
  }

  /** Creates the logs in memory and returns their states. A state found in the WAL takes precedence over the one in the checkpoint. */
  restore({ open }: RecoveryDependencies, checkpointFile: CheckpointFile | null, isClean: boolean): readonly SerializedLog[] {
    const savedLogs = new Map((checkpointFile?.logs ?? []).map((saved) => [`${saved.topicId}/${saved.partition}`, saved]));
    for (const [key, { state }] of this.#latest) savedLogs.set(key, JSON.parse(new TextDecoder().decode(state)) as SerializedLog);
    for (const [key, saved] of savedLogs) {
      const hasFiles = saved.segments.some(([, size]) => size > 0);
      const log = open(saved.topicId, saved.partition, hasFiles);
      log.restore(saved, this.#latest.get(key)?.sequence);
      // The segment may have batches of a commit that a crash has interrupted, even if the WAL has nothing of this log.
      if (!isClean && hasFiles) log.repair.beginRecovery();
    }
    return [...savedLogs.values()];
  }
}

export type AppendEntry = Extract<LogWalEntry, { kind: "append" }>;

/** Applies the entries of the WAL to the logs and to Raft. */
export class Replay {
  readonly #dependencies: RecoveryDependencies;
  readonly #hasCheckpoint: boolean;
  /** Logs with replayed entries. */
  readonly #changed = new Set<StoredLog>();
  /**
   * Appends that wait for `applyCollected`, by topic and partition. The WAL interleaves thousands of logs. Replaying one log after another
   * is faster, because the state of the log stays in the processor's cache.
   */
  readonly #collected = new Map<Uuid, { readonly entry: AppendEntry; readonly sequence: number }[][]>();
  /** Number of replayed appends. */
  appends = 0;

  constructor(dependencies: RecoveryDependencies, hasCheckpoint: boolean) {
    this.#hasCheckpoint = hasCheckpoint;
    this.#dependencies = dependencies;
  }

  /** Completes a truncation, deletion or compaction that was in progress when the checkpoint was written. */
  async pending({ topicId, partition }: SerializedLog, change: LogChange): Promise<void> {
    this.#dependencies.io.coveragePoint("storage.recovery.pending");
    await this.#change({ topicId, partition, ...change });
  }

  /**
   * Processes a frame in the first pass of recovery: replays its Raft entries, and adds its `logState` entries to `states`.
   */
  raft({ entries, batches, header: { sequence } }: ScannedFrame, states: LogStates): void {
    forEachEntry(entries, batches, {
      raft: (entry) => void (this.#dependencies.discardsRaft || this.#dependencies.raft.replay(entry)),
      logState: (entry) => states.add(entry, sequence),
    });
  }

  /**
   * Replays the partition entries of a WAL frame, and skips its Raft entries. If the frame stays in memory, its appends are queued, and
   * `applyCollected` applies them later.
   */
  async frame({ entries, batches, staysValid, header: { sequence } }: ScannedFrame): Promise<void> {
    // Entries that cannot be applied synchronously: the first one that changes files, and all later ones.
    let waiting: LogWalEntry[] | null = null;
    const log = (entry: LogWalEntry): void => {
      // A rebuilt log has the segments of its files. A swap could replace one to which the replay has added records.
      if (entry.kind === "swap" && !this.#hasCheckpoint) return;
      if (waiting !== null) waiting.push(entry);
      else if (entry.kind !== "append") waiting = [entry];
      else if (staysValid) this.#collect(entry, sequence);
      else this.#append(entry, staysValid, sequence);
    };
    forEachEntry(entries, batches, { log });
    if (waiting !== null) this.applyCollected();
    for (const entry of waiting ?? [] as LogWalEntry[]) {
      if (entry.kind === "append") this.#append(entry, staysValid, sequence);
      else await this.#change(entry, sequence);
    }
  }

  /** Replays a single entry, whose bytes need not stay valid. */
  async entry(entry: LogWalEntry, sequence: number): Promise<void> {
    if (entry.kind === "append") this.#append(entry, false, sequence);
    else if (entry.kind !== "swap" || this.#hasCheckpoint) await this.#change(entry, sequence);
  }

  /** Replays the collected appends, one log after another. Call this before any other change to a log. */
  applyCollected(): void {
    for (const partitions of this.#collected.values()) {
      partitions.forEach((appends) => {
        for (const { entry, sequence } of appends) this.#append(entry, true, sequence);
      });
    }
    this.#collected.clear();
  }

  #collect(entry: AppendEntry, sequence: number): void {
    let partitions = this.#collected.get(entry.topicId);
    if (partitions === undefined) this.#collected.set(entry.topicId, partitions = []);
    (partitions[entry.partition] ??= []).push({ entry, sequence });
  }

  /** Replays an append in memory only. Opening the files of thousands of logs would slow down recovery. */
  #append({ topicId, partition, baseOffset, bytes }: AppendEntry, staysValid: boolean, sequence: number): void {
    const { find, open } = this.#dependencies;
    this.appends++;
    let log = find(topicId, partition);
    if (log === null) {
      // The log is newer than the checkpoint, so all its records are in the WAL.
      log = open(topicId, partition, false);
    }
    if (sequence <= log.recoveredTo) return;
    if (!this.#changed.has(log)) {
      this.#changed.add(log);
      log.repair.beginRecovery();
    }
    log.replayAppend(bytes, baseOffset, staysValid);
  }

  /** @param sequence sequence number of the frame with this entry. */
  async #change(entry: Exclude<LogWalEntry, AppendEntry>, sequence = Infinity): Promise<void> {
    const { find, open } = this.#dependencies;
    // If a log start is replayed for an unknown log, create the log: a follower can set the start of a log without records. All other
    // entries for unknown logs belong to deleted ones.
    const log = find(entry.topicId, entry.partition) ?? (entry.kind === "logStart" ? open(entry.topicId, entry.partition, false) : null);
    if (log === null || sequence <= log.recoveredTo) return;
    if (entry.kind === "delete") return await this.#delete(log);
    if (!this.#changed.has(log)) log.repair.beginRecovery();
    this.#changed.add(log);
    await log.runExclusive(() => log.repair.trimToCheckpoint());
    switch (entry.kind) {
      case "logStart":
        return await log.replayStart(entry.offset);
      case "truncate":
        return await log.replayTruncate(entry.offset);
      case "swap":
        return await log.repair.replaySwap(entry.replaced, JSON.parse(entry.segment));
    }
  }

  #delete(log: StoredLog): Promise<void> {
    log.close();
    this.#dependencies.forget(log);
    // Wait for a segment write in progress before removing the files.
    return log.runExclusive(async () => {
      log.discard();
      // A new log may use the same file names.
      log.store.forgetFiles(log.segments);
      await this.#dependencies.io.disk.removeDirectory(log.store.directory, deadlineOf(this.#dependencies, "log.remove"));
    });
  }
}

/** Rebuilds all logs without a checkpoint: finds them by their directories and reads all their segments. */
async function rebuildLogs(dependencies: RecoveryDependencies, states: LogStates): Promise<void> {
  for (const { topicId, partition, ...files } of await logDirectories(dependencies)) {
    // Skip logs that were already restored from their state in the WAL.
    if (dependencies.find(topicId, partition) !== null) continue;
    dependencies.io.coveragePoint("storage.recovery.rebuild");
    const log = dependencies.open(topicId, partition, true);
    log.recoveredTo = states.skippedTo(log);
    await rebuildLog(log, files);
  }
}

export async function rebuildLog(log: StoredLog, { bases, starts }: LogFiles): Promise<void> {
  if (bases.length > 0) return await log.repair.rebuild(bases);
  await log.replayStart(starts.at(-1)!);
  log.unverified = "start";
}

/** Returns the logs that have files. */
export async function logDirectories(dependencies: RecoveryDependencies): Promise<readonly (TopicIdPartition & LogFiles)[]> {
  const { io, topicsDirectory } = dependencies;
  const logs = [];
  for (const topic of await listOrNothing(dependencies, topicsDirectory)) {
    if (topic.kind !== "directory" || !isUuidDirectory(topic.name)) continue;
    const topicDirectory = `${topicsDirectory}/${topic.name}`;
    for (const { name, kind } of await listOrNothing(dependencies, topicDirectory)) {
      if (kind !== "directory" || !/^\d+$/.test(name)) continue;
      const files = logFilesIn(await io.disk.list(`${topicDirectory}/${name}`, deadlineOf(dependencies, "log.list")));
      if (files.bases.length + files.starts.length > 0) {
        logs.push({ topicId: uuidOfDirectory(topic.name), partition: Number(name), ...files });
      }
    }
  }
  return logs;
}

async function listOrNothing(dependencies: RecoveryDependencies, path: string) {
  try {
    return await dependencies.io.disk.list(path, deadlineOf(dependencies, "log.list"));
  } catch (error) {
    if (error instanceof IoFailed && error.code === "ENOENT") return [];
    throw error;
  }
}

function deadlineOf({ io, fileMs }: RecoveryDependencies, op: string): Deadline {
  return io.deadlines.in(op, fileMs);
}
