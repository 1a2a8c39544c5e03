/** The brokers of a simulation: one, or several that form a cluster. Each runs on its own machine with its own disk. */
import { rescue, type RunningNode } from "../../node/mod.ts";
import { type MetadataDelta, VERSION_LEVELS, versionLevel } from "../../state/mod.ts";
import { damageLeft, FileDamage, type NodeWithDisk } from "../cluster/file_damage.ts";
import { damageStartFiles } from "../cluster/start_files.ts";
import { nextLevelMax, watchVersionLevel } from "../cluster/upgrades.ts";
import { PageCacheDisk } from "../disk/disk.ts";
import type { HistoryEvent } from "../history.ts";
import { Machine } from "../machine.ts";
import type { Network } from "../net/network.ts";
import type { DamageFault, DiskFault, JoinFault, Plan, ProcessFault, ReplacementFault } from "../plan.ts";
import { allowsSingleCopy } from "../workloads/min_in_sync.ts";
import { steadyThroughStalls } from "../workloads/steady.ts";
import type { World } from "../world.ts";
import { diskOptionsOf, FOUNDERS, settingsOf, targetedShareOf, tuningOf } from "./knobs.ts";
import { nodeName } from "./names.ts";
import { heldAfterStop } from "./resource_leak_check.ts";
import { DIRECTORY, SupervisedNode } from "./supervised_node.ts";
import { TargetedFaults } from "./targeted_faults.ts";

interface SimulatedNode {
  readonly supervised: SupervisedNode;
  readonly disk: PageCacheDisk;
  readonly targetedFaults: TargetedFaults;
}

export interface NodesOptions {
  readonly hasAdminApi: boolean;
  /** Called for each node that is ready for clients. */
  readonly onStarted: (node: RunningNode) => void;
}

/** With its default settings, a cluster acknowledges a record when this many nodes have it on their disks. */
const COPIES_MIN = 2;
/** Interval at which a fault that must wait is tried again. */
const RETRY_MS = 20;
/** Longer than any run. */
const OFF_MS = 86_400_000;

export class Nodes {
  /** Ids of the records whose last copy was on a bad disk. */
  readonly destroyedByFaults = new Set<string>();
  /** True after an old copy, or after damage below version level 6. The fault model then allows `doctor` to report a possible loss. */
  mayReportOldCopy = false;
  /** Whether several disks may fail, and old copies return at any moment. */
  readonly #isBeyondPromise: boolean;
  readonly #world: World;
  readonly #damage: FileDamage;
  readonly #nodes: readonly SimulatedNode[];
  /** Number of disks that must have each acknowledged record. */
  readonly #copiesMin: number;
  /** False if the only fault is a stall of all disks, which is no reason to exit. */
  readonly #mayExit: boolean;
  /** Numbers of the nodes that are known to have become Raft voters. */
  readonly #voters = new Set<number>();
  /** The highest version level that a node has applied. */
  #level = 0;
  /** The disk that was erased, and the ids of the records that were durable on it at that moment. Null if no disk was lost. */
  #lost: { readonly disk: PageCacheDisk; readonly recordIds: ReadonlySet<string> } | null = null;

  constructor(world: World, network: Network, { suite, nodes, knobs, workloads }: Plan, { hasAdminApi, onStarted }: NodesOptions) {
    this.#world = world;
    this.#isBeyondPromise = suite === "operator";
    this.#damage = new FileDamage(world);
    const founders = knobs[FOUNDERS] ?? nodes;
    // The producers of the suite `handover` use `acks=1`.
    this.#copiesMin = founders === 1 || suite === "handover" || allowsSingleCopy(workloads) ? 1 : COPIES_MIN;
    this.#mayExit = !workloads.some(({ kind }) => kind === steadyThroughStalls.kind);
    this.#nodes = Array.from({ length: nodes }, (_, at) => {
      const name = nodeName(at + 1);
      const disk = new PageCacheDisk(world, name, { ...diskOptionsOf(knobs), canRot });
      const targetedFaults = new TargetedFaults(world, disk, targetedShareOf(knobs), nodes > 1);
      const settings = (start: number) => settingsOf(knobs, at + 1, nodes, hasAdminApi, start);
      const tuning = () => ({ ...tuningOf(knobs), levelMax: nextLevelMax(world, knobs, at + 1) });
      const supervised = new SupervisedNode(world, new Machine(world, name, disk, network), settings, tuning, (node) => {
        watchVersionLevel(world, node);
        if (nodes > 1) node.controller.onApplied((delta) => this.#changed(delta));
        const noteProgress = (): void => {
          if (!node.controller.core.status.isLearner) this.#voters.add(at + 1);
          this.#level = Math.max(this.#level, versionLevel(node.controller.image));
        };
        node.controller.onApplied(noteProgress);
        noteProgress();
        onStarted(node);
      });
      supervised.mayFindFork = this.#isBeyondPromise;
      if (at >= founders) supervised.membership = "not yet";
      return { supervised, disk, targetedFaults };
    });
  }

  /** The nodes that belong to the cluster, or are trying to join it. */
  get #members(): readonly SimulatedNode[] {
    return this.#nodes.filter(({ supervised }) => supervised.membership === "member");
  }
  /** Number of successful starts of all nodes. */
  get starts(): number {
    return this.#nodes.reduce((sum, { supervised }) => sum + supervised.starts, 0);
  }
  /** Number of times that a process ended itself, for example after a disk error. */
  get exits(): number {
    return this.#nodes.reduce((sum, { supervised }) => sum + supervised.exits, 0);
  }
  /** Whether each node has run at least once. */
  get haveJoined(): boolean {
    return this.#nodes.every(({ supervised }) => supervised.starts > 0);
  }
  get areServing(): boolean {
    return this.#members.every(({ supervised }) => supervised.isServing);
  }
  /** True if a node refuses to start because of damaged data. */
  get isGivenUp(): boolean {
    return this.#nodes.some(({ supervised }) => supervised.isGivenUp);
  }
  get machines(): readonly Machine[] {
    return this.#members.map(({ supervised }) => supervised.machine);
  }
  /** The running nodes. Nodes that are starting or have no process are left out. */
  get running(): readonly RunningNode[] {
    return this.#nodes.flatMap(({ supervised }) => supervised.running ?? []);
  }

  /** Chooses a node for a new connection, like a load balancer that checks `/readyz`. Chooses any node if none is ready. */
  chooseHost(client: string): string {
    const healthy = this.#nodes.filter(({ supervised: { running, machine } }) =>
      running?.isReady === true && running.listeners.length > 0 && !machine.process!.paused
    );
    return this.#world.draws(`load balancer/${client}`).pick(healthy.length > 0 ? healthy : this.#nodes).supervised.machine.name;
  }

  start(): void {
    for (const { supervised } of this.#nodes) supervised.start();
  }

  join({ node }: JoinFault): void {
    const { supervised } = this.#nodes[node - 1]!;
    if (supervised.membership !== "not yet") return;
    supervised.membership = "member";
    supervised.start();
  }

  /**
   * Injects a fault. A crash may be delayed until a critical moment.
   * @param isOver returns true when no more faults may happen. A delayed crash is then skipped.
   */
  apply(fault: ProcessFault | DiskFault, isOver: () => boolean): void {
    const { supervised, targetedFaults } = this.#nodes[fault.node - 1]!;
    if (supervised.membership !== "member") return;
    if (fault.kind === "kill" || fault.kind === "powerLoss") {
      targetedFaults.schedule(() => {
        if (!isOver()) supervised.apply(fault);
      });
    } else if (isOfProcess(fault)) supervised.apply(fault);
    else {
      if (this.#mayExit) supervised.expectFault(fault);
      supervised.machine.disk.apply(fault);
    }
  }

  /**
   * Restarts a node without some of its data, if `#mayLoseDisk` allows it.
   * @param recordIds the ids of all records that the clients have created so far.
   */
  replaceDisk(fault: ReplacementFault, recordIds: readonly string[], horizonMs: number): void {
    const { supervised, disk } = this.#nodes[fault.node - 1]!;
    // The workload of the suite `operator` needs its topic, which an earlier copy could make the cluster forget.
    if (this.#isBeyondPromise && recordIds.length === 0) return;
    const copy = fault.kind === "oldCopy" ? disk.copyFiles() : null;
    const copiedRaft = raftStateOf(supervised.running);
    // An old copy that makes a majority forget committed metadata is beyond the promise of the fault model.
    const keepsMetadata = (): boolean => {
      const own = raftStateOf(supervised.running);
      return own !== null && (own === copiedRaft || this.#members.every((node) => raftStateOf(node.supervised.running) === own));
    };
    const isCovered = (): boolean => this.#level < VERSION_LEVELS.faultModel ? this.#isWhole : copy === null || keepsMetadata();
    const mustWait = (): boolean => disk.freeBytes === 0 || !this.#isBeyondPromise && !isCovered();
    const inject = (): void => {
      if (this.#world.now > horizonMs) return;
      if (fault.kind !== "newDisk" && mustWait()) return void this.#world.after(RETRY_MS, "fault.waits", null, inject);
      if (!this.#mayLoseDisk(fault.node)) return;
      this.#lost = { disk, recordIds: new Set(recordIds.filter((recordId) => disk.isDurable(recordId))) };
      supervised.apply({ ...fault, kind: "powerLoss" });
      this.#voters.delete(fault.node);
      this.mayReportOldCopy ||= copy !== null || fault.kind !== "newDisk" && this.#level < VERSION_LEVELS.faultModel;
      this.#changeDisk(fault, copy);
      for (const recordId of this.#lost.recordIds) {
        if (!this.#nodes.some(({ disk }) => disk.isDurable(recordId))) this.destroyedByFaults.add(recordId);
      }
    };
    if (fault.kind === "oldCopy") this.#world.after(fault.ageMs, "fault.waits", null, inject);
    else inject();
  }

  /** Whether all nodes run, are in sync and have the same Raft log. Below version level 6, only such a cluster survives a forgetful disk. */
  get #isWhole(): boolean {
    const isInSync = ({ controller }: RunningNode) =>
      controller.image.topics.values().every(({ partitions }) => partitions.every(({ isr, replicas }) => isr.length === replicas.length));
    return this.areServing && new Set(this.running.map(raftStateOf)).size === 1 && this.running.every(isInSync);
  }

  /** Returns whether the other voters are a majority. Within the promise of the fault model, they are all nodes, and only one disk fails. */
  #mayLoseDisk(node: number): boolean {
    const learners = this.#nodes.filter(({ supervised }, at) => supervised.membership === "member" && !this.#voters.has(at + 1));
    if (this.#nodes[node - 1]!.supervised.membership !== "member") return false;
    return this.#isBeyondPromise ? 2 * (learners.length + 1) < this.#nodes.length : learners.length === 0 && this.#lost === null;
  }

  #changeDisk(fault: ReplacementFault, copy: ReadonlyMap<string, Uint8Array> | null): void {
    const { supervised, disk } = this.#nodes[fault.node - 1]!;
    if (fault.kind === "newDisk") {
      supervised.needsStoreToStart = true;
      disk.erase();
    } else if (fault.kind === "oldCopy") {
      disk.restoreFiles(copy!);
      const others = fault.othersDownMs === 0 ? [] : this.#nodes.filter((node) => node.disk !== disk);
      for (const other of others) other.supervised.apply({ ...fault, kind: "kill", forMs: fault.othersDownMs });
    } else {
      damageStartFiles(disk, fault.kind);
    }
  }

  /** Returns the files of each node at this moment. */
  copyDisks(): readonly ReadonlyMap<string, Uint8Array>[] {
    return this.#nodes.map(({ disk }) => disk.copyFiles());
  }

  /** Call this before `start`. */
  restoreDisks(disks: readonly ReadonlyMap<string, Uint8Array>[]): void {
    for (const [at, files] of disks.entries()) this.#nodes[at]!.disk.restoreFiles(files);
  }

  /** Takes the power from all nodes until `heal`. */
  powerOff(): void {
    for (const { supervised } of this.#members) supervised.apply({ kind: "powerLoss", at: 0, node: 1, forMs: OFF_MS });
  }

  /** Takes the power from all nodes for ever. */
  destroy(): void {
    for (const { supervised } of this.#members) {
      supervised.membership = "removed";
      supervised.apply({ kind: "powerLoss", at: 0, node: 1, forMs: 0 });
    }
  }

  /** Takes the power from all nodes, rescues one (decision 36), and starts the others with empty disks. */
  async rescue(survivor: number): Promise<void> {
    const { machine } = this.#nodes[survivor - 1]!.supervised;
    this.destroy();
    await rescue(machine.start(), DIRECTORY);
    machine.end("process");
    for (const { supervised, disk } of this.#nodes) {
      if (supervised.machine !== machine) disk.erase();
      supervised.membership = "member";
    }
    this.heal();
  }

  /** Damages a file of a node. Does nothing if the node is not running. */
  damage(fault: DamageFault): void {
    const victim = this.#withDisks.find(({ node }) => node.services.nodeId === fault.node);
    if (victim !== undefined) this.#damage.apply(victim, this.#withDisks);
  }

  /** Returns a description of damage that a running node has not repaired yet, or null. */
  damageLeft(): string | null {
    return this.#withDisks.map(damageLeft).find((left) => left !== null) ?? null;
  }

  get #withDisks(): readonly NodeWithDisk[] {
    return this.#nodes.flatMap(({ supervised: { running }, disk }) => running === null ? [] : [{ node: running, disk }]);
  }

  /** Triggers the crashes that are waiting for an election, on each node that leads one of the changed partitions. */
  #changed({ topicsChanged }: MetadataDelta): void {
    const leaders = new Set(topicsChanged.flatMap(({ partitions }) => partitions.map(({ leader }) => leader)));
    for (const [at, { targetedFaults }] of this.#nodes.entries()) if (leaders.has(at + 1)) targetedFaults.partitionsChanged();
  }

  /** Call this when a client operation completes. If it succeeded, triggers the crashes that were waiting for an acknowledgement. */
  completed(event: HistoryEvent): void {
    for (const { targetedFaults } of this.#nodes) targetedFaults.completed(event);
  }

  /** Ends the faults of all nodes and starts those that are down. @param except number of a node to skip. */
  heal(except = 0): void {
    for (const [at, { supervised }] of this.#nodes.entries()) {
      if (at + 1 === except) continue;
      supervised.machine.disk.heal();
      supervised.heal();
    }
  }

  /**
   * Restarts all nodes in the same way, which is chosen at random from `ways`.
   * @returns a function that checks whether all nodes are running again.
   */
  restart(ways: readonly ("stop" | "kill" | "powerLoss")[]): () => boolean {
    const before = this.#nodes.map(({ supervised }) => supervised.starts);
    const how = this.#world.draws("restart").pick(ways);
    for (const [at, { supervised }] of this.#nodes.entries()) {
      supervised.apply({ kind: how, at: this.#world.now, node: at + 1, forMs: 10 });
    }
    return () =>
      this.#nodes.every(({ supervised }, at) =>
        supervised.membership !== "member" || supervised.starts > before[at]! && supervised.isSettled
      );
  }

  /**
   * Returns whether the record that contains the unique text `recordId` is on enough disks to survive a power loss now. A lost disk counts
   * for the records that it had.
   */
  isDurable(recordId: string): boolean {
    let copies = 0;
    for (const { disk } of this.#nodes) {
      if (disk.isDurable(recordId) || disk === this.#lost?.disk && this.#lost.recordIds.has(recordId)) copies++;
    }
    return copies >= this.#copiesMin;
  }

  /**
   * Stops all nodes.
   * @returns for each node: a promise that resolves when it has stopped, and a function that lists the resources that it has not released.
   */
  close(): readonly { readonly stopped: Promise<void>; readonly held: () => readonly string[] }[] {
    return this.#members.map(({ supervised, disk }) => {
      const node = supervised.running!;
      const process = supervised.machine.process!;
      const held = () => [
        ...heldAfterStop(node, disk.openPaths),
        ...this.#world.pendingEventsOf(process).map((kind) => `a ${kind} pending`),
      ];
      return { stopped: node.stop(), held };
    });
  }
}

const PROCESS_FAULTS: ReadonlySet<string> = new Set<ProcessFault["kind"]>([
  "kill",
  "powerLoss",
  "pause",
  "stop",
  "wallJump",
  "wrongClock",
  "drift",
]);
const isOfProcess = (fault: ProcessFault | DiskFault): fault is ProcessFault => PROCESS_FAULTS.has(fault.kind);

/**
 * Returns whether the `bitRot` fault may corrupt this file. Only topic data qualifies.
 * Other files are excluded because corruption there would either look like a torn WAL write or just keep the broker from starting.
 */
const canRot = (path: string): boolean => path.includes("/topics/");

/** Returns a text that changes when the node votes or stores a Raft entry. Null if the node does not run. */
function raftStateOf(node: RunningNode | null): string | null {
  return node && `${node.controller.core.status.term}/${node.controller.core.lastIndex}`;
}
