/** Compares all logs with their expected content after each start. */
import { type Io, IoFailed } from "../../io/mod.ts";
import { forEachBatch, lastOffsetOf } from "../../protocol/records/mod.ts";
import { CorruptLog, DEFAULT_STORAGE_SETTINGS, type NodeStorage, type PartitionLog } from "../../storage/mod.ts";
import { Violation } from "../world.ts";
import type { PartitionModel } from "./partition_model.ts";
import { checkCompacted } from "./compacted_check.ts";
import { checkProducers } from "./producer_check.ts";
import type { StorageRun } from "./run.ts";
import { checkAborted, checkStableOffset, checkVisible } from "./transaction_check.ts";

const READ_MS = 60_000;
const PIECE_BYTES = 64 * 1024;

/**
 * Extra bytes that recovery may replay beyond `recoveryWalBytesMax`. This allows for WAL entries that the write queue accepts even when it
 * is full: Raft entries, log start offset changes and truncations.
 */
const OTHER_ENTRIES_BYTES = 8 * 1024;
/**
 * Extra bytes that recovery may replay beyond its limit in runs with a very small `largeCommitBytes`.
 *
 * For a group commit above that size, the WAL stores a state entry for each affected log instead of the batches. If the batches are tiny,
 * the state entries are larger than the batches that they replace.
 */
const STATES_BYTES = 4 * 1024;

/**
 * Checks that recovery replayed no more of the write-ahead log than its limit allows. The limit must hold even after many crashes in a row
 * without a checkpoint. @throws {Violation}
 */
export function checkRecoveryWork(run: StorageRun, storage: NodeStorage): void {
  // The disk may have lost the newest checkpoint.
  if (run.mayMissData) return;
  const setting = (name: "recoveryWalBytesMax" | "queueBytesMax" | "queueBytesReserved" | "largeCommitBytes") =>
    run.knob(name, DEFAULT_STORAGE_SETTINGS[name]);
  const queuedBytesMax = Math.max(run.largestBatchBytes, setting("queueBytesMax") + setting("queueBytesReserved"));
  const statesBytes = setting("largeCommitBytes") < STATES_BYTES ? STATES_BYTES : 0;
  const most = setting("recoveryWalBytesMax") + queuedBytesMax + OTHER_ENTRIES_BYTES + statesBytes;
  const { replayedBytes } = storage;
  if (replayedBytes <= most) return;
  // The commit that crosses the limit may be a large one. Its state entries list every segment of its logs.
  const allowed = most + segmentListsBytes(storage);
  if (replayedBytes > allowed) throw new Violation(`A start replayed ${replayedBytes} bytes of the WAL, at most ${allowed} are allowed`);
}

function segmentListsBytes(storage: NodeStorage): number {
  return [...storage.logs()].reduce((sum, log) => sum + JSON.stringify(log.serialize().segments).length, 0);
}

/** Checks the Raft log store, and the start, end and leader epochs of all logs. @throws {Violation} */
export async function checkRecovered(run: StorageRun, io: Io, storage: NodeStorage): Promise<void> {
  if (run.mayMissData) run.raft.recoveredFromLies(storage.raft.recovered);
  else run.raft.recovered(storage.raft.recovered);
  for (const topic of run.topics.all()) {
    for (const [partition, model] of topic.partitions.entries()) {
      // Until the new log has durable records, the deletion of the previous log may be lost. That log must then be intact. Delete it again.
      if (topic.isReassigned && model.acknowledgedEnd === 0 && model.start === 0) {
        await storage.log(topic.topicId, partition)?.inspect().catch((error: unknown) => run.isExplained(error) || run.fail(error));
        const deleting = storage.deleteLog({ topicId: topic.topicId, partition }, io.deadlines.in("delete", READ_MS));
        run.watch(run.machine.process!, deleting, () => {}, (error) => run.isExplained(error) || run.fail(error));
      }
      const log = storage.log(topic.topicId, partition);
      if (run.mayMissData) await adopt(io, model, log);
      else if (log === null) model.recovered(model.start > 0 ? -1 : 0, 0);
      else {
        checkLog(run, model, log);
        if (!model.isOffline) checkTimestamps(model, log);
        if (!model.isOffline) await checkAbortedUnlessBroken(run, model, log);
      }
    }
  }
}

/** Checks the aborted transactions of a log. Ignores errors that injected faults can cause. */
async function checkAbortedUnlessBroken(run: StorageRun, model: PartitionModel, log: PartitionLog): Promise<void> {
  if (model.transactions.all.length === 0) return;
  await checkAborted(model, log).catch((error: unknown) => {
    if (error instanceof Violation || !run.isExplained(error)) throw error;
  });
}

function checkLog(run: StorageRun, model: PartitionModel, log: PartitionLog): void {
  model.isOffline = log.offlineReason !== null;
  if (log.offlineReason !== null) {
    if (run.pastFaults.has("readFails")) return run.world.coveragePoint("sim.storage.offline");
    throw new Violation(`${model.name} is offline after a start: ${log.offlineReason}`);
  }
  if (log.durableEndOffset !== log.logEndOffset) {
    throw new Violation(`${model.name} starts with log end ${log.logEndOffset}, but durable end ${log.durableEndOffset}`);
  }
  model.recovered(log.logStartOffset, log.logEndOffset, (offset) => log.epochAt(offset));
  if (!run.mayMissData) checkStableOffset(model, log);
  if (model.hasGaps && log.highWatermark > Math.max(log.logStartOffset, Math.min(model.committedEnd, log.logEndOffset))) {
    throw new Violation(`${model.name} starts with high watermark ${log.highWatermark}, but at most ${model.committedEnd} was reported`);
  }
  if (model.hasGaps && !run.mayForgetProducers && !run.pastFaults.has("syncLies")) checkProducers(model, log);
  for (const offset of [model.start, (model.start + model.end) >> 1, model.end - 1]) {
    const epoch = offset < model.start ? -1 : model.epochAt(offset);
    if (epoch < 0 || epoch === log.epochAt(offset)) continue;
    throw new Violation(`${model.name}: offset ${offset} has epoch ${log.epochAt(offset)} after a start, expected ${epoch}`);
  }
}

/** Checks the largest timestamp of each segment, on which retention and searches rely. @throws {Violation} */
export function checkTimestamps(model: PartitionModel, { segments }: NonNullable<ReturnType<NodeStorage["log"]>>): void {
  if (model.isCompacted) return;
  for (const [at, { base, maxTimestamp }] of segments.entries()) {
    const expected = model.newestIn(base, segments[at + 1]?.base ?? Infinity) ?? -1;
    if (maxTimestamp === expected) continue;
    throw new Violation(`${model.name}: the largest timestamp of segment ${base} is ${maxTimestamp}, expected ${expected}`);
  }
}

/** Resets the model to whatever the log now contains. Used after the disk has lost data that it had reported as synced. */
async function adopt(io: Io, model: PartitionModel, log: PartitionLog | null): Promise<void> {
  model.isOffline = false;
  if (log === null) return model.recoveredFromLies(0, 0, []);
  // Compaction rewrites batches, so those in the log cannot be compared with those that clients have appended.
  model.isUnknown = model.isCompacted;
  if (model.isUnknown) return;
  const chunks: Uint8Array[] = [];
  try {
    for (let next = log.logStartOffset; next < log.logEndOffset;) {
      const { chunks: piece, byteLength, lease } = await log.read(
        next,
        log.logEndOffset,
        PIECE_BYTES,
        true,
        io.deadlines.in("verify", READ_MS),
      );
      if (byteLength === 0) break;
      for (const chunk of piece) chunks.push(chunk.slice());
      lease.release();
      next = endOf(chunks.at(-1)!);
    }
  } catch (error) {
    // Injected faults may have made the log unreadable.
    if (!(error instanceof CorruptLog || error instanceof IoFailed)) throw error;
    model.isUnknown = true;
    return;
  }
  model.recoveredFromLies(log.logStartOffset, log.logEndOffset, chunks);
}

/**
 * Reads a complete log like a consumer, and compares it with the expected content.
 * @param cleanedTo end of the compacted part.
 * @throws errors of `log.read`.
 */
export async function readWhole(io: Io, model: PartitionModel, log: PartitionLog, cleanedTo = 0): Promise<number> {
  const seen = model.isCompacted ? new Set<number>() : null;
  const from = log.logStartOffset, end = log.durableEndOffset;
  for (let next = from; next < end;) {
    const { chunks, byteLength, lease } = await log.read(next, end, PIECE_BYTES, true, io.deadlines.in("verify", READ_MS));
    if (byteLength === 0) {
      if (!model.isCompacted) throw new Violation(`${model.name}: a read at offset ${next} returns nothing, but the log ends at ${end}`);
      break;
    }
    const first = next;
    next = model.checkRead(chunks, next, end, seen);
    const copies = model.transactions.all.length === 0 ? [] : chunks.map((chunk) => chunk.slice());
    lease.release();
    if (copies.length > 0) checkVisible(model, copies, await log.abortedTransactions(first, next), false);
  }
  if (seen !== null) checkCompacted(model, seen, from, end, cleanedTo);
  return end - from;
}

function endOf(chunk: Uint8Array): number {
  let end = 0;
  forEachBatch(chunk, (at) => {
    end = lastOffsetOf(chunk, at) + 1;
  });
  return end;
}
