/**
 * One simulation of the storage: runs the storage of a broker on a simulated machine without a network. Restarts the process after each
 * exit, lets simulated clients use the storage, and compares all results with the expected ones. The first difference ends the run.
 */
import { Closed, DeadlineExceeded, type Io, IoFailed } from "../../io/mod.ts";
import { nodeId } from "../../protocol/mod.ts";
import { ReplicaSet } from "../../replication/mod.ts";
import { retainAlone } from "./retain_alone.ts";
import {
  CorruptLog,
  DataDirectoryRefused,
  DEFAULT_STORAGE_SETTINGS,
  type NodeStorage,
  openStorage,
  type PartitionLog,
  StorageFailed,
  type StorageLog,
} from "../../storage/mod.ts";
import { PageCacheDisk } from "../disk/disk.ts";
import { type Incarnation, Machine } from "../machine.ts";
import type { Plan } from "../plan.ts";
import { type EndKind, Violation, World } from "../world.ts";
import { Frames } from "./frames.ts";
import { NO_NET } from "../null_io.ts";
import { RaftModel } from "./raft_model.ts";
import { NODE_ID, storageSettings } from "./settings.ts";
import { Topics } from "./topics.ts";
import { forEachBatch, lastOffsetOf } from "../../protocol/records/mod.ts";
import type { PartitionModel } from "./partition_model.ts";
import { checkCompacted } from "./compacted_check.ts";
import { checkProducers } from "./producer_check.ts";
import { checkAborted, checkStableOffset, checkVisible } from "./transaction_check.ts";

/** A process whose storage is open. */
export interface RunningNode {
  readonly io: Io;
  readonly incarnation: Incarnation;
  readonly storage: NodeStorage;
  readonly replicas: ReplicaSet;
  readonly leaderEpoch: number;
  readonly frames: Frames;
  /** Number of reads whose buffers the clients have not released yet. */
  heldReads: number;
}

/** A simulated client of the storage. The client survives restarts of the storage process. */
export interface Workload {
  started(node: RunningNode): void;
  /** Called when the simulated broker process has ended. The outcome of calls in progress is then unknown. */
  ended(): void;
  /** Called when all faults have ended. The client performs at most one more operation, which must succeed. */
  finish(): void;
  /** True if no operation is pending or planned. */
  readonly isDone: boolean;
}

export const DIRECTORY = "/data";
/**
 * Longest time that the disk can stay full before a Raft write may time out. This is the 10 s write timeout, minus up to 1 s for the
 * storage to notice that space is free again.
 */
const FULL_MS_MAX = 9_000;
const CLOSE_MS = 30_000;
const RESTART_MS_MAX = 1_000;

export class StorageRun {
  readonly plan: Plan;
  readonly world: World;
  readonly machine: Machine;
  readonly disk: PageCacheDisk;
  readonly topics = new Topics(() => this.hasSteadyClock ? this.machine.clock.wall() : null);
  readonly raft = new RaftModel();
  readonly workloads: Workload[] = [];
  readonly counts = { appended: 0, acknowledged: 0, duplicates: 0, refused: 0, read: 0, starts: 0, raft: 0, cuts: 0 };
  /**
   * Kinds of faults injected since the run started or `forgetFaults()` was last called. Errors that these faults can cause are tolerated.
   */
  readonly pastFaults = new Set<string>();
  /**
   * True if the disk has lost power after falsely reporting syncs as complete. The checks then tolerate missing acknowledged data, but
   * still reject data that was never written.
   */
  mayMissData = false;
  /** True if the storage refuses to open because the disk has lost data that it had reported as synced. */
  refusesToStart = false;
  /** True if a new process starts after each exit. */
  restarts = true;
  serving: RunningNode | null = null;
  largestBatchBytes = 0;
  /**
   * True if the storage may drop a producer's state while the producer is still retrying. The checks then tolerate duplicate batches. Set
   * in runs with clock jumps, a short producer expiration or a low limit on producers per log. Also set if records have no
   * timestamps: as in Apache Kafka, their producers expire at the next check.
   */
  readonly mayForgetProducers: boolean;
  /** True if the wall clock never jumps in this run. */
  readonly hasSteadyClock: boolean;
  /** True if overlapping `diskFull` faults last long enough for Raft writes to time out. */
  readonly #isFullForLong: boolean;
  /** True if the plan has no faults other than crashes. The storage must then log no warning and no error. */
  readonly #hasOnlyCrashes: boolean;
  #hasOpened = false;
  #recordIds = 0;
  /** Number of failed starts since the last successful one. */
  #failedStarts = 0;

  constructor(plan: Plan) {
    this.plan = plan;
    this.world = new World(plan.seed);
    const capacityBytes = plan.knobs["capacityBytes"];
    const slowCallShare = this.knob("slowCallShare", 0);
    this.disk = new PageCacheDisk(this.world, "node1", { slowCallShare, ...capacityBytes === undefined ? {} : { capacityBytes } });
    this.machine = new Machine(this.world, "node1", this.disk, NO_NET);
    this.#isFullForLong = longestFullMs(plan) >= FULL_MS_MAX;
    this.#hasOnlyCrashes = plan.faults.every(({ kind }) => kind === "kill" || kind === "powerLoss");
    this.hasSteadyClock = !plan.faults.some(({ kind }) => kind === "wallJump");
    this.mayForgetProducers = this.knob("producersPerLogMax", 1000) < 100 || this.knob("producerIdExpirationMs", 86_400_000) < 86_400_000 ||
      !this.hasSteadyClock || plan.workloads.some(({ knobs }) => knobs["noTimestamps"] === 1);
    this.machine.onExit = ({ reason }) => this.#exited(reason);
  }

  knob(name: string, otherwise: number): number {
    return this.plan.knobs[name] ?? otherwise;
  }

  nextRecordId(): number {
    return ++this.#recordIds;
  }

  start(): void {
    if (this.machine.process !== null || this.refusesToStart) return;
    const io = this.machine.start();
    const incarnation = this.machine.process!;
    this.counts.starts++;
    this.world.trace.add("start", this.world.now, incarnation.id);
    const log: StorageLog = (level, event, fields) => {
      // A crash during the first start leaves a directory without a checkpoint, which the next start reports.
      if (level === "info" || !incarnation.alive || !this.#hasOnlyCrashes || !this.#hasOpened) return;
      this.world.fail(`The storage reports a problem, although no fault explains it: ${event} ${JSON.stringify(fields)}`);
    };
    const opening = openStorage(io, { ...storageSettings(this.plan.knobs), log }, DIRECTORY);
    this.watch(incarnation, opening, (storage) => void this.#opened(io, incarnation, storage), (error) => this.#refused(error));
  }

  /** Kills the process or cuts the power. */
  end(kind: EndKind): void {
    if (kind === "power" && this.pastFaults.has("syncLies")) this.mayMissData = true;
    this.machine.end(kind);
    this.#gone();
  }

  /** Closes the storage and ends the process, then calls `done`. */
  close(done: () => void): void {
    const node = this.serving;
    if (node === null) return done();
    const { io, incarnation, storage, replicas } = node;
    this.serving = null;
    for (const workload of this.workloads) workload.ended();
    const stopping = replicas.close().then(() => storage.close(io.deadlines.in("close", CLOSE_MS)));
    this.watch(incarnation, stopping, () => {
      this.world.coveragePoint("sim.storage.closed");
      for (const topic of this.topics.all()) for (const model of topic.partitions) model.closedCleanly();
      const { pieces } = storage.buffers;
      if (pieces !== 0 && node.heldReads === 0) throw new Violation(`${pieces} buffers were not released when the storage closed`);
      if (node.frames.lent !== 0 && node.heldReads === 0) {
        throw new Violation(`${node.frames.lent} borrowed buffers were not released when the storage closed`);
      }
      this.machine.end("process");
      done();
    }, (error) => {
      if (!this.isExplained(error)) throw new Violation(`Cannot close: ${String(error)}`);
      this.machine.end("process");
      done();
    });
  }

  #exited(why: string): void {
    const explained = ["syncFails", "writeFails", "readFails", "syncStalls", "diskSlow", "pause", "drift"].some((kind) =>
      this.pastFaults.has(kind)
    );
    if (!explained && !this.mayMissData && !this.#isFullForLong) {
      this.world.fail(`The process exited, although no fault explains it: ${why}`);
    }
    this.#gone();
    this.restartSoon();
  }

  #gone(): void {
    if (this.serving === null) return;
    this.serving = null;
    for (const workload of this.workloads) workload.ended();
  }

  /** Ends all faults. Errors that they may have caused are still tolerated until `forgetFaults` is called. */
  heal(): void {
    this.disk.heal();
    this.machine.clock.drift(1);
    this.machine.resume();
    this.start();
  }

  /**
   * Clears `pastFaults`, so that the run no longer tolerates errors from earlier faults. The exception is `syncLies` (the disk falsely
   * reports syncs as complete), because the resulting data loss can show up at any later time.
   */
  forgetFaults(): void {
    const lied = this.pastFaults.has("syncLies");
    this.pastFaults.clear();
    if (lied) this.pastFaults.add("syncLies");
  }

  /** Restarts the process after a pause. The pause doubles with each failed start, as with systemd or Kubernetes. */
  restartSoon(): void {
    const delayMs = Math.min(RESTART_MS_MAX, this.knob("restartMs", 100) * 2 ** this.#failedStarts);
    if (this.restarts) this.world.after(delayMs, "restart", null, () => this.start());
  }

  async #opened(io: Io, incarnation: Incarnation, storage: NodeStorage): Promise<void> {
    this.#hasOpened = true;
    try {
      checkRecoveryWork(this, storage);
      await checkRecovered(this, io, storage);
      if (!incarnation.alive) return;
      this.#failedStarts = 0;
      const leaderEpoch = this.counts.starts;
      const replicas = new ReplicaSet({
        io,
        nodeId: nodeId(NODE_ID),
        storage,
        settingsOf: ({ name }) => this.topics.byName(name).config,
        warn: () => this.world.coveragePoint("sim.storage.orphan"),
      });
      replicas.start(this.topics.image(leaderEpoch));
      retainAlone(storage);
      this.serving = { io, incarnation, storage, replicas, leaderEpoch, frames: new Frames(), heldReads: 0 };
      for (const workload of this.workloads) workload.started(this.serving);
    } catch (error) {
      this.fail(error);
    }
  }

  #refused(error: Error): void {
    const lost = error instanceof CorruptLog || error instanceof DataDirectoryRefused;
    if (this.mayMissData && lost) {
      this.refusesToStart = true;
      this.machine.end("process");
      return this.world.coveragePoint("sim.storage.refusedAfterLies");
    }
    if (!this.isExplained(error)) throw new Violation(`Cannot open the storage: ${error.message}`);
    this.#failedStarts++;
    this.world.coveragePoint("sim.storage.openFailed");
    this.machine.end("process");
    this.restartSoon();
  }

  /** Calls `done` or `failed` when `work` settles, unless the process has ended. An exception in a callback ends the run. */
  watch<T>(incarnation: Incarnation, work: Promise<T>, done: (value: T) => void, failed: (error: Error) => void): void {
    work.then(
      (value) => incarnation.alive && this.guard(() => done(value)),
      (error: unknown) => incarnation.alive && this.guard(() => failed(error instanceof Error ? error : new Error(String(error)))),
    );
  }

  guard(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.fail(error);
    }
  }

  fail(error: unknown): void {
    this.world.fail(
      error instanceof Violation ? error : new Violation(error instanceof Error ? error.stack ?? error.message : String(error)),
    );
  }

  /** Returns whether an injected fault can have caused this error. */
  isExplained(error: unknown): boolean {
    const has = (...kinds: string[]) => kinds.some((kind) => this.pastFaults.has(kind));
    if (this.mayMissData) return true;
    if (error instanceof DeadlineExceeded) return has("syncStalls", "diskSlow", "pause", "drift") || this.#isFullForLong;
    if (error instanceof IoFailed) {
      if (error.code === "ENOSPC" && error.op.startsWith("sync") && has("syncFails")) return true;
      return error.code === "ENOSPC" ? has("diskFull") : error.code === "EIO" && has("syncFails", "writeFails", "readFails");
    }
    if (error instanceof StorageFailed) return has("syncFails", "writeFails", "readFails", "syncStalls", "diskSlow", "pause", "drift");
    if (error instanceof DataDirectoryRefused) return error.cause !== undefined && this.isExplained(error.cause);
    if (error instanceof CorruptLog) return has("readFails");
    return error instanceof Closed;
  }
}

/**
 * Returns the longest continuous time for which the disk is full, merging overlapping `diskFull` faults. `faults` must be sorted by time.
 */
function longestFullMs({ faults }: Plan): number {
  let [start, end, longest] = [0, 0, 0];
  for (const fault of faults) {
    if (fault.kind !== "diskFull") continue;
    if (fault.at > end) start = fault.at;
    end = Math.max(end, fault.at + fault.forMs);
    longest = Math.max(longest, end - start);
  }
  return longest;
}

// ── checks after a recovery ──────────────────────────────────────────────────────────────────────────────────────────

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
      const { chunks: piece, byteLength, bufferRef } = await log.read(
        next,
        log.logEndOffset,
        PIECE_BYTES,
        true,
        io.deadlines.in("verify", READ_MS),
      );
      if (byteLength === 0) break;
      for (const chunk of piece) chunks.push(chunk.slice());
      bufferRef.release();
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
    const { chunks, byteLength, bufferRef } = await log.read(next, end, PIECE_BYTES, true, io.deadlines.in("verify", READ_MS));
    if (byteLength === 0) {
      if (!model.isCompacted) throw new Violation(`${model.name}: a read at offset ${next} returns nothing, but the log ends at ${end}`);
      break;
    }
    const first = next;
    next = model.checkRead(chunks, next, end, seen);
    const copies = model.transactions.all.length === 0 ? [] : chunks.map((chunk) => chunk.slice());
    bufferRef.release();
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
