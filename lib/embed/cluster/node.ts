/** One node of an embedded cluster, with the faults that a test can give it. */
import { input } from "../../client/mod.ts";
import type { Address, Io } from "../../io/mod.ts";
import type { RunningNode } from "../../node/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import { argument, timedCall } from "../arguments.ts";
import { RequestRefused, WaitTimeoutError } from "../errors.ts";
import { Missing, type Nodes, type TimedCall } from "../nodes.ts";
import type { WaitOptions } from "../wait.ts";
import { Process } from "./process.ts";
import type { PeerPorts } from "./process_net.ts";

export type NodeState = "starting" | "running" | "paused" | "stopping" | "stopped";

/** @internal */
export interface NodePlan {
  readonly id: number;
  readonly address: Address;
  readonly adminAddress: Address | null;
  readonly schemaRegistryUrl: string | null;
  /** The disk and the network, which outlast a restart. */
  readonly machine: Io;
  readonly nodes: Nodes;
  readonly peerPorts: PeerPorts;
  start(io: Io): Promise<RunningNode>;
}

/** One run of a node, from its start to its end. */
interface Run {
  readonly process: Process;
  /** Null during the start. */
  node: RunningNode | null;
  stopping: Promise<void> | null;
  failure: Error | null;
  readonly ended: PromiseWithResolvers<void>;
}

const CLOSE_FILES_MS = 10_000;
const log = logOf("embed");

/** A node of a `Cluster`. Faults of its network and its disk last until they are healed, also after a restart. */
export class ClusterNode {
  /** The `node.id`. The first node has the id 1. */
  readonly id: number;
  /** Address for clients. It stays the same after a restart. */
  readonly address: Address;
  /** Address of the web console and the HTTP admin API, or null without the option `admin`. */
  readonly adminAddress: Address | null;
  /** Null without the option `schemaRegistry`. */
  readonly schemaRegistryUrl: string | null;
  readonly #plan: NodePlan;
  /** Null while the node is stopped. */
  #run: Run | null = null;
  #filesClosed = Promise.resolve();
  #failure: Error | null = null;
  #isIsolated = false;
  #isDiskFull = false;
  #diskDelayMs = 0;

  /** @internal Takes a `NodePlan`, which is not part of the public API. */
  constructor(plan: unknown) {
    this.#plan = plan as NodePlan;
    this.id = this.#plan.id;
    this.address = this.#plan.address;
    this.adminAddress = this.#plan.adminAddress;
    this.schemaRegistryUrl = this.#plan.schemaRegistryUrl;
  }

  get state(): NodeState {
    const run = this.#run;
    if (run === null) return "stopped";
    if (run.process.isPaused) return "paused";
    if (run.stopping !== null) return "stopping";
    return run.node === null ? "starting" : "running";
  }

  /** The error with which the node has ended by itself since its last start, for example after its disk hung for too long. */
  get failure(): Error | null {
    return this.#failure;
  }

  /** @internal What is wrong with this node, for error messages. */
  get problems(): readonly string[] {
    return [
      this.state !== "running" && `is ${this.state}${this.#failure === null ? "" : ` (${this.#failure.message})`}`,
      this.#isIsolated && "is isolated",
      this.#isDiskFull && "has a full disk",
      this.#diskDelayMs > 0 && "has a slow disk",
    ].flatMap((problem) => problem ? [`node ${this.id} ${problem}`] : []);
  }

  /**
   * Ends the node like `kill -9`: connections break, nothing is handed over, and nothing more is written. The data stays. Takes effect at
   * once, and resolves when the files are closed.
   */
  kill(): Promise<void> {
    refuseArguments("kill", arguments, "For SIGTERM, call stop()");
    const run = this.#run;
    if (run === null) return this.#filesClosed;
    this.#run = null;
    run.process.kill();
    run.ended.resolve();
    if (run.node !== null) this.#withdraw(run.node);
    const { deadlines } = this.#plan.machine;
    return this.#filesClosed = this.#filesClosed.then(() => run.process.disk.closeFiles(deadlines.in("close files", CLOSE_FILES_MS)));
  }

  /**
   * Stops the node like SIGTERM: it hands its partitions over and completes its requests. A paused node is resumed first.
   * @throws {WaitTimeoutError} if the node had to be killed.
   */
  async stop(options?: WaitOptions): Promise<void> {
    const call = timedCall(this.#plan.nodes, "node.stop", options);
    const run = this.#run;
    if (!run?.node) return await this.kill();
    this.resume();
    run.stopping ??= this.#stop(run, run.node, call);
    this.#apply();
    await run.stopping;
  }

  /**
   * Starts a stopped node with its data, and resolves when clients can connect. Its replicas may still have to catch up.
   * @throws {WaitTimeoutError} for example without a majority of the nodes. The node then keeps trying.
   */
  async start(options?: WaitOptions): Promise<void> {
    const { nodes } = this.#plan;
    const call = timedCall(nodes, "node.start", options);
    let run: Run | undefined;
    await nodes.retry(call, () => {
      if (run === undefined && this.#run?.stopping) return new Missing(`node ${this.id} is stopping`);
      run ??= this.#run ?? this.#launch();
      if (run !== this.#run) throw run.failure ?? new Error(`Cannot start node ${this.id}: it was stopped during its start`);
      return run.node ?? new Missing(`node ${this.id} waits for a controller, which needs a majority of the nodes`);
    });
  }

  /** Calls `stop` and then `start`. Also starts a node that was killed. `timeoutMs` applies to each step. */
  async restart(options?: WaitOptions): Promise<void> {
    await this.stop(options);
    await this.start(options);
  }

  /** Freezes the node like SIGSTOP. Its connections stay open, but it responds to nothing. @throws {Error} if the node is stopped. */
  pause(): void {
    refuseArguments("pause", arguments, "The pause lasts until resume()");
    if (this.#run === null) throw new Error(`Cannot pause node ${this.id}: it is stopped`);
    this.#run.process.setPaused(true);
    if (this.#run.node !== null) this.#withdraw(this.#run.node);
  }

  /** Ends a pause. The node then handles everything that has arrived meanwhile. */
  resume(): void {
    this.#run?.process.setPaused(false);
    this.#apply();
  }

  /** Drops all data between this node and the other nodes. Clients still reach the node, until it notices and closes their connections. */
  isolate(): void {
    refuseArguments("isolate", arguments, "It separates the node from all others until reconnect()");
    this.#isIsolated = true;
    this.#apply();
  }

  /** Ends the isolation. */
  reconnect(): void {
    this.#isIsolated = false;
    this.#apply();
  }

  /** Delays each write and each sync of the disk by `delayMs` milliseconds. With `Infinity`, the disk hangs until `healDisk`. */
  slowDisk(delayMs: number): void {
    this.#diskDelayMs = argument("node.slowDisk", "delayMs", input.milliseconds, delayMs);
    this.#apply();
  }

  /** Leaves no space for records on the disk. Resolves when a running node has noticed. @throws {WaitTimeoutError} */
  async fillDisk(options?: WaitOptions): Promise<void> {
    const call = timedCall(this.#plan.nodes, "node.fillDisk", options);
    this.#isDiskFull = true;
    await this.#applyToDisk(call);
  }

  /** Ends `slowDisk` and `fillDisk`. Resolves when a running node has noticed. @throws {WaitTimeoutError} */
  async healDisk(options?: WaitOptions): Promise<void> {
    const call = timedCall(this.#plan.nodes, "node.healDisk", options);
    this.#isDiskFull = false;
    this.#diskDelayMs = 0;
    await this.#applyToDisk(call);
  }

  #launch(): Run {
    const { machine, peerPorts, start } = this.#plan;
    const fail = (error: Error) => {
      if (run !== this.#run) return;
      log("error", "A node of the cluster has ended", { node: this.id, cause: error.message });
      this.#failure = run.failure = error;
      this.kill().catch((cause) => log("error", "Cannot close the files of a node", { node: this.id, cause: String(cause) }));
    };
    const process = new Process(machine, peerPorts, (why) => fail(new Error(why)));
    const run: Run = this.#run = { process, node: null, stopping: null, failure: null, ended: Promise.withResolvers() };
    this.#failure = null;
    this.#apply();
    this.#filesClosed.then(() => start(run.process.io)).then((node) => {
      run.node = node;
      this.#apply();
    }, fail);
    return run;
  }

  async #stop(run: Run, node: RunningNode, { timeoutMs, deadline }: TimedCall): Promise<void> {
    const late = Promise.withResolvers<never>();
    const timer = this.#plan.machine.deadlines.wake(deadline, () => {
      late.reject(new WaitTimeoutError(`node.stop() timed out after ${timeoutMs} ms and killed the node: ${this.problems.join("; ")}`));
    });
    try {
      await Promise.race([node.stop(), run.ended.promise, late.promise]);
    } finally {
      timer.cancel();
      await (run === this.#run ? this.kill() : this.#filesClosed);
    }
  }

  /** Passes the faults to the running process, and reports whether the node can execute calls. */
  #apply(): void {
    if (this.#run === null) return;
    const { process: { net, disk }, node } = this.#run;
    net.setIsolated(this.#isIsolated);
    disk.isFull = this.#isDiskFull;
    disk.setDelay(this.#diskDelayMs);
    if (node !== null) this.#plan.nodes.setAvailable(node, this.state === "running" && !this.#isIsolated);
  }

  async #applyToDisk(call: TimedCall): Promise<void> {
    this.#apply();
    await this.#plan.nodes.retry(call, () => {
      // A later call can fill or heal the disk before the node has noticed this one.
      const wanted = this.#isDiskFull ? "full" : "ok";
      const state = this.state === "running" ? this.#run!.node!.services.storage.health.state : wanted;
      return state === wanted ? null : new Missing(`node ${this.id} reports its disk as "${state}"`);
    });
  }

  #withdraw(node: RunningNode): void {
    this.#plan.nodes.setAvailable(node, false);
    this.#plan.nodes.interrupt(node);
  }
}

/** Refuses calls such as `pause(500)`, which would cause another fault than the test expects. @throws {RequestRefused} */
function refuseArguments(method: string, given: ArrayLike<unknown>, advice: string): void {
  if (given[0] !== undefined) throw new RequestRefused("INVALID_CONFIG", `Cannot call node.${method}(): it takes no arguments. ${advice}`);
}
