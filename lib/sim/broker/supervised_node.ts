/**
 * Starts a broker as the executable does, and restarts it after every exit, as systemd or Kubernetes would. An exit or failed start that no
 * injected fault explains is a violation.
 */
import { DeadlineExceeded, IoFailed } from "../../io/mod.ts";
import { NodeSettings } from "../../config/mod.ts";
import { type NodeTuning, type RunningNode, startNode } from "../../node/mod.ts";
import { CorruptLog, DataDirectoryRefused, StorageFailed } from "../../storage/mod.ts";
import type { ProcessMeter } from "../../admin/mod.ts";
import type { Exit, Incarnation, Machine } from "../machine.ts";
import type { DiskFault, ProcessFault } from "../plan.ts";
import { ExpectedExits, PATIENCE_MS } from "./expected_exits.ts";
import type { World } from "../world.ts";
import { BUCKET_URL } from "./knobs.ts";
import { ResourceLeakCheck } from "./resource_leak_check.ts";

const REMOVED = /^(?:Cannot start: )?node \d+ was removed from the cluster/;
const FORK = /has continued without|have continued with an old copy/;
export const DIRECTORY = "data";
/** Shortest and longest pause before the broker is restarted. */
const RESTART_MS_MIN = 20;
const RESTART_MS_MAX = 1_000;
/** Timeout for a clean stop, which the broker itself enforces. */
const STOP_MS = 10_000;
/** Time after which the simulator kills a broker that has not stopped. */
const STOP_PATIENCE_MS = PATIENCE_MS;
/** Interval of the resource checks. */
const CHECK_INTERVAL_MS = 200;

export class SupervisedNode {
  readonly machine: Machine;
  readonly #world: World;
  readonly #settings: (start: number) => ReadonlyMap<string, string>;
  readonly #tuning: () => NodeTuning;
  readonly #leakCheck: ResourceLeakCheck;
  #running: RunningNode | null = null;
  #stopping: Incarnation | null = null;
  /** Earliest time of the next start. */
  #downUntil = 0;
  readonly #expectedExits = new ExpectedExits();
  readonly #onStarted: (node: RunningNode) => void;
  /** True if a fault has damaged data on disk. */
  #isDamaged = false;
  /** True if an old copy of a disk may fork the metadata. A running node exits when it finds that. */
  mayFindFork = false;
  /** A node checks a bucket that is new to its cluster, and does not start if that fails. */
  needsStoreToStart = true;
  /** Only a member is started. A node stops being one when it learns that the cluster has removed it. */
  membership: "not yet" | "member" | "removed" = "member";
  #isGivenUp = false;
  #starts = 0;
  #exits = 0;

  /**
   * @param settings returns the settings after a number of successful starts, validated by `loadSettings`.
   * @param tuning called at each start.
   * @param onStarted called when the node is ready for clients.
   */
  constructor(
    world: World,
    machine: Machine,
    settings: (start: number) => ReadonlyMap<string, string>,
    tuning: () => NodeTuning,
    onStarted: (node: RunningNode) => void,
  ) {
    this.#onStarted = onStarted;
    this.#world = world;
    this.machine = machine;
    this.#settings = settings;
    this.#tuning = tuning;
    this.#leakCheck = new ResourceLeakCheck(new NodeSettings(settings(0)), tuning());
    machine.onExit = (exit) => this.#onExit(exit);
    this.#checkResources();
  }

  /** Number of successful starts. */
  get starts(): number {
    return this.#starts;
  }
  /** Number of times that the process ended itself, for example after a disk error. */
  get exits(): number {
    return this.#exits;
  }
  /** The running broker. Null while no process runs or while it is starting. */
  get running(): RunningNode | null {
    return this.#running;
  }
  /** True if the broker refuses to start because of damaged data. It is not restarted any more. */
  get isGivenUp(): boolean {
    return this.#isGivenUp;
  }
  get isServing(): boolean {
    return this.#running !== null;
  }
  get isSettled(): boolean {
    return this.isServing && this.#stopping === null;
  }

  start(): void {
    if (this.machine.process !== null || this.membership !== "member") return;
    if (this.#world.now < this.#downUntil) return this.#startAfter(this.#downUntil - this.#world.now);
    const io = this.machine.start();
    const process = this.machine.process;
    startNode({
      io,
      config: new NodeSettings(this.#settings(this.#starts)),
      directory: DIRECTORY,
      inMemory: false,
      meter: NO_METER,
      tuning: this.#tuning(),
      // No workload reads the history, and its timer would change the course of every recorded seed.
      keepsHistory: false,
    }).then(
      (node) => {
        if (process !== this.machine.process) return;
        this.#running = node;
        this.#starts++;
        this.needsStoreToStart = node.controller.image.bucket === null;
        this.#onStarted(node);
      },
      (error: unknown) => {
        if (process === this.machine.process) this.#onStartFailed(error);
      },
    );
  }

  /** Stops the process cleanly, and restarts it `forMs` milliseconds after its exit. */
  stop(forMs: number): void {
    const node = this.#running;
    const process = this.machine.process;
    if (node === null || process === null || this.#stopping !== null) return;
    this.#stopping = process;
    const ended = (): void => {
      if (this.machine.process === process) this.#end("process", forMs);
    };
    node.stop(STOP_MS).then(ended, (error: unknown) => {
      if (this.machine.process !== process) return;
      if (!this.#expectedExits.explain(textOf(error), this.#world.now)) {
        this.#world.fail(`The node could not stop cleanly: ${textOf(error)}`);
      }
      ended();
    });
    this.#world.after(STOP_PATIENCE_MS, "node.impatient", null, () => {
      if (this.machine.process !== process) return;
      if (!this.#expectedExits.isSlow(this.#world.now)) this.#world.fail(`The node did not stop in ${STOP_PATIENCE_MS} ms`);
      ended();
    });
  }

  apply(fault: ProcessFault): void {
    const { machine } = this;
    const { clock } = machine;
    switch (fault.kind) {
      case "kill":
        return this.#end("process", fault.forMs);
      case "powerLoss":
        return this.#end("power", fault.forMs);
      case "stop":
        return this.stop(fault.forMs);
      case "pause": {
        const process = machine.process;
        machine.pause();
        // Operations may time out because of the pause, and the broker may then exit.
        this.#expectedExits.add("pause", this.#world.now, fault.forMs);
        this.#world.after(fault.forMs, "node.continues", null, () => {
          if (machine.process === process) machine.resume();
        });
        return;
      }
      case "wallJump":
        return clock.jump(fault.deltaMs);
      case "wrongClock":
        this.#world.after(fault.forMs, "node.clock", null, () => clock.jump(-fault.deltaMs));
        return clock.jump(fault.deltaMs);
      case "drift":
        clock.drift(fault.rate);
        this.#world.after(fault.forMs, "node.clock", null, () => clock.drift(1));
    }
  }

  /** Call this before a disk fault is injected. An exit that the fault can explain is then not reported as a bug. */
  expectFault(fault: DiskFault): void {
    if (fault.kind === "bitRot") this.#isDamaged = true;
    this.#expectedExits.add(fault.kind, this.#world.now, "forMs" in fault ? fault.forMs : Infinity);
  }

  /** Ends all faults and starts the broker if it is down. For a grace period, a broker exit may still be blamed on these faults. */
  heal(): void {
    this.machine.resume();
    this.machine.clock.drift(1);
    this.#expectedExits.heal(this.#world.now);
    this.#downUntil = this.#world.now;
    this.start();
  }

  #checkResources(): void {
    this.#world.after(CHECK_INTERVAL_MS, "node.audit", null, () => {
      if (this.#running !== null) this.#leakCheck.check(this.#running);
      this.#checkResources();
    });
  }

  #end(kind: "process" | "power", forMs: number): void {
    this.machine.end(kind);
    this.#running = null;
    this.#stopping = null;
    this.#downUntil = Math.max(this.#downUntil, this.#world.now + forMs);
    this.#startAfter(this.#downUntil - this.#world.now);
  }

  #startAfter(ms: number): void {
    this.#world.after(ms, "node.start", null, () => this.start());
  }

  #onExit({ code, reason }: Exit): void {
    if (REMOVED.test(reason)) return this.#retire();
    this.#exits++;
    const isExplained = this.mayFindFork && FORK.test(reason) || this.#expectedExits.explainExit(code, reason, this.#world.now);
    if (!isExplained) this.#world.fail(`The node exited with ${code}: ${reason}`);
    this.#backOff();
  }

  #retire(): void {
    this.#world.coveragePoint("sim.node_removed");
    this.membership = "removed";
    this.#running = null;
    this.#stopping = null;
    this.machine.end("process");
  }

  #onStartFailed(error: unknown): void {
    if (REMOVED.test(messageOf(error))) return this.#retire();
    if (this.#isDamaged && (error instanceof DataDirectoryRefused || error instanceof CorruptLog)) {
      // The damage is never repaired, so the node does not start again.
      this.#world.coveragePoint("sim.damage_refused");
      this.#isGivenUp = true;
      return this.machine.end("process");
    }
    const isExplained = this.needsStoreToStart && isStoreError(error) ||
      isDiskError(error) && this.#expectedExits.explain(messageOf(error), this.#world.now);
    if (!isExplained) this.#world.fail(`The node refused to start: ${textOf(error)}`);
    this.machine.end("process");
    this.#backOff();
  }

  #backOff(): void {
    this.#running = null;
    this.#stopping = null;
    this.#startAfter(this.#world.draws("supervisor").skewed(RESTART_MS_MIN, RESTART_MS_MAX));
  }
}

const isStoreError = (error: unknown): boolean =>
  error instanceof Error && (error.cause instanceof IoFailed || error.cause instanceof DeadlineExceeded) &&
  error.cause.target.startsWith(BUCKET_URL);

/** Returns whether the error was caused by the disk, not by invalid data. */
function isDiskError(error: unknown): boolean {
  if (error instanceof DataDirectoryRefused) {
    return error.cause instanceof IoFailed && (error.cause.code === "EIO" || error.cause.code === "ENOSPC");
  }
  return error instanceof IoFailed || error instanceof StorageFailed || error instanceof DeadlineExceeded;
}

/** Reports zero memory and CPU usage, because a simulated process has none to measure. */
export const NO_METER: ProcessMeter = {
  runtime: "simulated",
  startSeconds: 0,
  residentBytes: () => 0,
  heapBytes: () => 0,
  cpuSeconds: () => 0,
  openFiles: () => 0,
  openFilesMax: () => 0,
  close() {},
};

const messageOf = (error: unknown): string => error instanceof Error ? error.message : String(error);
const textOf = (error: unknown): string => error instanceof Error ? error.stack ?? error.message : String(error);
