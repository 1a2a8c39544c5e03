/**
 * Recovers the logs of a node whose WAL is damaged (decision 94). Each log starts from its last saved state, keeps the later batches in its
 * segment files, and continues with the intact entries of the WAL. A lost frame may have had any entry. So an entry is replayed only if
 * leader epochs prove that it belongs to the same history as the log. A log may then be too short, but it never mixes two histories.
 */
import { partitionIdKey } from "../../protocol/mod.ts";
import { forEachBatch, lastOffsetOf, leaderEpochOf, readBatchHeader } from "../../protocol/records/mod.ts";
import type { TopicIdPartition } from "../../protocol/ids.ts";
import type { StoredLog } from "../log/partition_log.ts";
import type { SerializedLog } from "../log/serialized_log.ts";
import { forEachEntry, type LogWalEntry } from "../wal/entry.ts";
import { salvageWal } from "../wal/scan.ts";
import type { CheckpointFile } from "./checkpoint_file.ts";
import { type AppendEntry, logDirectories, LogStates, rebuildLog, type Recovered, type RecoveryDependencies, Replay } from "./recovery.ts";

/** The end of a log and the leader epoch of its last batch. */
interface LogEnd {
  readonly offset: number;
  readonly epoch: number;
}

/** Changes no file of the WAL, and continues in a new one. Skips Raft's entries, because the node copies them from the others. */
export async function salvage(dependencies: RecoveryDependencies, checkpointFile: CheckpointFile | null): Promise<Recovered> {
  const { io, nodeId, files, raft, fileMs } = dependencies;
  const generations = await files.list();
  await raft.load(io.deadlines.in("raft.load", fileMs), 0, false);
  raft.checkCommitted();
  const source = { io, nodeId, generations, path: (generation: number) => files.path(generation), keptBytesMax: 0 };
  const from = checkpointFile?.wal ?? { generation: 0, position: 0, sequence: 0, previousCrc: 0 };
  const states = new LogStates();
  /** For each log, the first batch in the WAL after its saved state. */
  const firstBatches = new Map<string, { readonly baseOffset: number; readonly crc: number }>();
  const nextSequence = await salvageWal(source, from, (frame) => {
    forEachEntry(frame.entries, frame.batches, {
      logState: (entry) => void (states.add(entry, frame.header.sequence), firstBatches.delete(partitionIdKey(entry))),
      log: (entry) =>
        entry.kind === "append" &&
        (firstBatches.has(partitionIdKey(entry)) || firstBatches.set(partitionIdKey(entry), readBatchHeader(entry.bytes))),
      damagedAppend: () => {},
    });
    states.findSwaps(frame);
  });
  const directories = new Map((await logDirectories(dependencies)).map((directory) => [partitionIdKey(directory), directory]));
  const savedLogs = new Map(states.restore(dependencies, checkpointFile, true).map((saved) => [partitionIdKey(saved), saved]));
  const replay = new Replay(dependencies, false);
  const history = new History(dependencies);
  for (const [key, { topicId, partition }] of new Map<string, TopicIdPartition>([...savedLogs, ...directories])) {
    const [saved, directory] = [savedLogs.get(key), directories.get(key)];
    const { bases = [], starts = [] } = directory ?? {};
    const log = dependencies.find(topicId, partition) ?? dependencies.open(topicId, partition, true);
    const isKnown = saved !== undefined || checkpointFile !== null && bases[0] === 0 && !states.hasSwap(log);
    if (isKnown && (bases.length === 0 ? starts.every((start) => start <= log.logStartOffset) : await log.repair.matchesFiles(bases))) {
      history.begin(log);
      if (saved?.pending !== undefined) await replay.pending(saved, saved.pending);
      else await log.repair.keepLaterBatches(bases, firstBatches.get(key));
      continue;
    }
    // Retention, compaction or a truncation has changed the files since.
    log.close();
    dependencies.forget(log);
    const rebuilt = dependencies.open(topicId, partition, true);
    rebuilt.recoveredTo = Math.max(log.recoveredTo, states.skippedTo(log));
    await rebuildLog(rebuilt, { bases, starts });
    if (saved !== undefined) await keepStart(rebuilt, saved);
  }
  await salvageWal(source, from, async ({ entries, batches, header: { sequence } }, followsLoss) => {
    if (followsLoss) history.lostFrames();
    const all: (LogWalEntry | TopicIdPartition)[] = [];
    forEachEntry(entries, batches, { log: (entry) => all.push(entry), damagedAppend: (log) => all.push(log) });
    for (const entry of all) {
      if (!("kind" in entry)) history.lostAppend(entry);
      else await history.follow(entry, sequence, () => replay.entry(entry, sequence));
    }
    await dependencies.relieve();
  });
  io.coveragePoint("storage.recovery.salvaged");
  const generation = Math.max(from.generation, ...generations) + 1;
  const at = { generation, position: 0, sequence: Math.max(1, nextSequence, checkpointFile?.sequence ?? 0), previousCrc: 0 };
  const replayed = { replayedFrames: 0, replayedBytes: 0, replayedAppends: 0 };
  return { file: await files.take(generation), at, ...replayed, generations: [generation], oldGenerations: [] };
}

/** Keeps the records deleted that were deleted in the saved state. Their segment may still exist. */
async function keepStart(log: StoredLog, { start }: SerializedLog): Promise<void> {
  if (start < log.logStartOffset || start > log.logEndOffset) return;
  await log.replayStart(start);
  if (log.unverified === "start") log.unverified = null;
}

/** Decides which entries of the WAL fit the recovered logs. */
class History {
  readonly #find: RecoveryDependencies["find"];
  /** Where each log ended when the next entry was written. Unknown after a loss, until the next append. */
  readonly #ends = new Map<string, LogEnd>();

  constructor({ find }: RecoveryDependencies) {
    this.#find = find;
  }

  /** Call this while the log has exactly the state that the next entry has changed. */
  begin(log: StoredLog): void {
    this.#ends.set(partitionIdKey(log), { offset: log.logEndOffset, epoch: log.latestEpoch });
  }

  lostFrames(): void {
    this.#ends.clear();
  }

  lostAppend(log: TopicIdPartition): void {
    this.#ends.delete(partitionIdKey(log));
  }

  /** Calls `replay` if the entry fits its log. */
  async follow(entry: LogWalEntry, sequence: number, replay: () => Promise<void>): Promise<void> {
    const log = this.#find(entry.topicId, entry.partition);
    if (sequence <= (log?.recoveredTo ?? -1)) return;
    if (entry.kind === "append") return this.#continues(entry, log) ? await replay() : undefined;
    if (entry.kind !== "truncate") return await replay();
    const end = this.#ends.get(partitionIdKey(entry));
    this.#ends.delete(partitionIdKey(entry));
    // Otherwise the files already have the result, or the log is behind. It is then left as it is, and its next leader compares it.
    if (log === null || end === undefined || end.offset > log.logEndOffset || log.epochAt(end.offset - 1) !== end.epoch) return;
    await replay();
    this.begin(log);
  }

  /** Returns whether the entry continues the log. Two logs with the same epoch at an offset are equal up to that offset (KIP-101). */
  #continues(entry: AppendEntry, log: StoredLog | null): boolean {
    const [logEnd, logEpoch] = [log?.logEndOffset ?? 0, log?.latestEpoch ?? -1];
    const known = this.#ends.get(partitionIdKey(entry));
    let end = { offset: entry.baseOffset, epoch: known?.offset === entry.baseOffset ? known.epoch : -1 };
    let continues = false;
    forEachBatch(entry.bytes, (at) => {
      const epoch = leaderEpochOf(entry.bytes, at);
      if (end.offset === logEnd) continues = logEpoch < 0 || logEpoch === end.epoch || logEpoch === epoch;
      end = { offset: lastOffsetOf(entry.bytes, at) + 1, epoch };
    });
    this.#ends.set(partitionIdKey(entry), end);
    return continues;
  }
}
