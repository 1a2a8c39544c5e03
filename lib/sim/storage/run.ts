/**
 * One simulation of the storage: runs the storage of a broker on a simulated machine without a network. Restarts the process after each
 * exit, lets simulated clients use the storage, and compares all results with the expected ones. The first difference ends the run.
 */
import { Closed, DeadlineExceeded, type Io, IoFailed } from "../../io/mod.ts";
import { nodeId } from "../../protocol/mod.ts";
import { ReplicaSet } from "../../replication/mod.ts";
import { CorruptLog, DataDirectoryRefused, type NodeStorage, openStorage, StorageFenced, type StorageLog } from "../../storage/mod.ts";
import { PageCacheDisk } from "../disk/disk.ts";
import { type EndKind, type Incarnation, Machine } from "../machine.ts";
import type { Plan } from "../plan.ts";
import { Violation, World } from "../world.ts";
import { Frames } from "./frames.ts";
import { NO_NET } from "../null_io.ts";
import { checkRecovered, checkRecoveryWork } from "./recovered.ts";
import { RaftModel } from "./raft_model.ts";
import { NODE_ID, storageSettings } from "./settings.ts";
import { Topics } from "./topics.ts";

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
      const { leases } = storage.buffers;
      if (leases !== 0 && node.heldReads === 0) throw new Violation(`${leases} buffers were not released when the storage closed`);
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
    if (error instanceof StorageFenced) return has("syncFails", "writeFails", "readFails", "syncStalls", "diskSlow", "pause", "drift");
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
