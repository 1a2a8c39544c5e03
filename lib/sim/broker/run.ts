/**
 * One simulation of a complete broker, or of a cluster, with its clients. It has three phases:
 * 1. Brokers and clients work while faults happen.
 * 2. All faults end, and all pending operations must complete.
 * 3. The clients read all data twice, with a restart of all brokers in between.
 * Then the recorded history of operations is checked. The nodes of a cluster must also have the same data.
 */
import { Machine } from "../machine.ts";
import { KafkaError } from "../../client/mod.ts";
import { PageCacheDisk } from "../disk/disk.ts";
import { formatRecordId } from "../disk/types.ts";
import { formatHistory, type HistoryEvent } from "../history.ts";
import { Network } from "../net/network.ts";
import {
  type ClientFault,
  type Fault,
  isReplacement,
  type NetFault,
  type Plan,
  type RemovalFault,
  type RunResult,
  type VoterFault,
  type WorkloadPlan,
} from "../plan.ts";
import { earlyExpiries } from "../oracles/early_expiry.ts";
import { configureLog } from "../../telemetry/mod.ts";
import type { Draws } from "../random.ts";
import { Violation, World } from "../world.ts";
import { workloadOf } from "../workloads/mod.ts";
import type { Workload, WorkloadContext } from "../workloads/types.ts";
import { injectRemoval } from "../cluster/balancing.ts";
import { ClusterChecks } from "../cluster/checks.ts";
import { hasTrueTime } from "../cluster/wrong_clock.ts";
import { BALANCER, isBalanced } from "../cluster/load_balancer.ts";
import { injectOneAtATime } from "../cluster/one_at_a_time.ts";
import { withOutdatedReads, withUnconfirmedDeletions } from "../cluster/outdated_reads.ts";
import type { Isolation } from "../cluster/replica_records.ts";
import { destroyedRecords, lossFindings } from "../cluster/set_aside.ts";
import { possibleLosses, watchUncleanElections, withUncleanElections } from "../cluster/unclean_elections.ts";
import { applyVoterFault } from "../cluster/voters.ts";
import { heldForClients } from "./resource_leak_check.ts";
import { networkOptionsOf } from "./knobs.ts";
import { clientName, nodeName, PORT } from "./names.ts";
import { Nodes } from "./nodes.ts";

/** Time limit for pending operations after all faults have ended. Longer than any client timeout. */
const COMPLETION_MS_MAX = 180_000;
/** Time limit for each slow step at the end of a run: reading all data, comparing replicas, restarting and stopping the brokers. */
const FINAL_READ_MS_MAX = 120_000;
/** Time limit for a cluster to serve all partitions again after all faults have ended. */
const RECOVERY_MS_MAX = 20_000;
/** Time limit for all replicas of a cluster to be in sync. */
const REPLICATION_MS_MAX = 60_000;
/** Polling interval while the run waits for all nodes to have the same data. */
const COMPARISON_MS = 20;
/** Time limit for the broker to release the resources of disconnected clients. */
const RELEASE_MS_MAX = 10_000;
const RELEASE_CHECK_MS = 1_000;
const AFTERMATH_MS = 10_000;

export class BrokerRun {
  readonly #plan: Plan;
  readonly #world: World;
  readonly #network: Network;
  readonly #nodes: Nodes;
  /** Checks that compare the nodes of a cluster. Null if the run has only one broker. */
  readonly #clusterChecks: ClusterChecks | null;
  readonly #workloads: readonly { readonly workload: Workload; readonly context: WorkloadContext }[];
  readonly #history: HistoryEvent[] = [];
  readonly #endings: (() => void)[] = [];
  readonly #counts = new Map<string, number>();
  readonly #clients: Machine[] = [];
  readonly #recordIds: string[] = [];
  /** True once all faults have ended. Client machines created after that get no clock drift. */
  #isHealed = false;
  /** Time at which all nodes of a cluster had the same data again after the faults. Infinity before that. */
  #equalAt = Infinity;

  constructor(plan: Plan, trace: boolean) {
    this.#plan = plan;
    const world = this.#world = new World(plan.seed);
    if (trace) keepTrace(world);
    this.#network = new Network(world, networkOptionsOf(plan.knobs));
    const badDisks = plan.faults.filter(isReplacement).map(({ node }) => node);
    const checks = this.#clusterChecks = plan.nodes === 1 ? null : new ClusterChecks(world, this.#hasDrift, badDisks);
    this.#nodes = new Nodes(world, this.#network, plan, {
      hasAdminApi: plan.workloads.some(({ knobs }) => (knobs["httpShare"] ?? 0) > 0),
      onStarted: (node) => {
        if (!this.#mayFork) checks?.watch(node);
        if (this.#isUnclean) watchUncleanElections(world, node, () => this.#nodes.running);
      },
    });
    this.#network.addLoadBalancer(BALANCER, (client) => this.#nodes.chooseHost(client));
    this.#workloads = plan.workloads.map((own) => ({ workload: workloadOf(own.kind), context: this.#contextFor(own) }));
  }

  /** Whether the plan has a `bitRot` fault. The broker may then refuse to read the corrupt data, so client errors are not bugs. */
  get #isDamaged(): boolean {
    return this.#plan.faults.some(({ kind }) => kind === "bitRot");
  }

  /** Whether the plan damages files that the cluster must repair. One of the copies of a record may then be lost for a while. */
  get #needsRepairs(): boolean {
    return this.#plan.faults.some(({ kind }) => kind === "damage");
  }

  /** True if the plan has a `syncLies` fault: the disk reports syncs that it has not done. The run then skips its durability checks. */
  get #hasFalseSyncs(): boolean {
    return this.#plan.faults.some(({ kind }) => kind === "syncLies");
  }

  /** True if the run has unclean elections. A record may then be acknowledged with one copy, and be lost later. */
  get #isUnclean(): boolean {
    return this.#plan.suite === "unclean" || this.#mayFork;
  }

  /** True if the metadata may go back and continue differently. The nodes must then agree only after the faults. */
  get #mayFork(): boolean {
    return this.#plan.suite === "operator";
  }

  get #hasDrift(): boolean {
    return this.#plan.faults.some(({ kind }) => kind === "drift");
  }

  get #hasRecovered(): boolean {
    return this.#nodes.areServing && this.#clusterChecks?.areInSync(this.#nodes.running) !== false;
  }

  run(): RunResult {
    try {
      this.#runToEnd();
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
      if (error instanceof NotCompleted && this.#isDamaged) {
        this.#world.coveragePoint("sim.stands_still");
        for (const end of this.#endings) end();
      } else this.#world.fail(error);
    }
    if (this.#world.violation === null) this.#judge();
    const { trace, now } = this.#world;
    this.#count("starts", this.#nodes.starts);
    this.#count("exits", this.#nodes.exits);
    trace.add("history", now, 0, sumOf(formatHistory(this.#history)));
    return this.#world.result(Object.fromEntries(this.#counts));
  }

  #runToEnd(): void {
    const { suite, horizonMs, faults } = this.#plan;
    const waitsForRecovery = ({ kind }: Fault) => suite === "failover" || suite === "handover" && (kind === "stop" || kind === "diskFull");
    injectOneAtATime(this.#world, faults.filter(waitsForRecovery), () => this.#hasRecovered, (fault) => this.#apply(fault));
    for (const fault of faults) {
      if (!waitsForRecovery(fault)) this.#world.after(fault.at, `fault.${fault.kind}`, null, () => this.#apply(fault));
    }
    this.#nodes.start();
    const all = this.#workloads.map(({ workload, context }) => this.#started(workload.run(context)));
    this.#world.run(horizonMs, () => this.#nodes.isGivenUp);
    this.#heal();
    this.#awaitRecovery();
    this.#until("The clients' operations", COMPLETION_MS_MAX, () => all.every(({ isDone }) => isDone));
    this.#compareNodes();
    this.#finish("first");
    // Gives the broker time to notice disconnected clients, and the regular resource check time to find what is not released. The restart
    // would hide such leaks.
    this.#world.run(this.#world.now + RELEASE_CHECK_MS);
    this.#restart();
    this.#compareNodes();
    this.#finish("second");
    this.#checkSetAside();
    this.#close();
  }

  #judge(): void {
    const history = this.#clusterChecks === null
      ? this.#history
      : withOutdatedReads(withUnconfirmedDeletions(withUncleanElections(this.#history), this.#equalAt), this.#equalAt, this.#hasDrift);
    for (const { workload } of this.#workloads) {
      for (const oracle of workload.oracles) {
        // Reading may fail at the end of the run if the disk has damaged the data. Records that were read must still be correct.
        const wrong = oracle(history).find((problem) => !this.#isDamaged || !problem.startsWith("unread-log"));
        if (wrong !== undefined) this.#world.fail(wrong);
      }
    }
    const [early] = hasTrueTime(this.#plan) ? earlyExpiries(this.#history) : [];
    if (early !== undefined) this.#world.fail(early);
  }

  #apply(fault: Fault): void {
    if (this.#world.now > this.#plan.horizonMs) return;
    if (isOfClient(fault)) this.#applyToClient(fault);
    else if (isOfNetwork(fault)) this.#network.apply(fault);
    else if (fault.kind === "join") this.#nodes.join(fault);
    else if (isRemoval(fault)) injectRemoval(this.#world, this.#plan, this.#nodes, fault);
    else if (isOfVoters(fault)) applyVoterFault(this.#world, this.#nodes.running, fault);
    else if (fault.kind === "damage") this.#nodes.damage(fault);
    else if (isReplacement(fault) && this.#plan.nodes > 1) this.#nodes.replaceDisk(fault, this.#recordIds, this.#plan.horizonMs);
    else if (fault.kind === "leaderCut" || isReplacement(fault)) {
      throw new Error(`This suite does not support the fault "${fault.kind}"`);
    } else this.#nodes.apply(fault, () => this.#world.now > this.#plan.horizonMs);
  }

  /** Applies a fault to a client machine. Does nothing if no client runs on this machine yet. */
  #applyToClient(fault: ClientFault): void {
    const machine = this.#clients.find(({ name }) => name === fault.machine);
    if (machine === undefined) return;
    this.#world.coveragePoint(`sim.${fault.kind}`);
    if (fault.kind === "clientPause") {
      const { process } = machine;
      machine.pause();
      this.#world.after(fault.forMs, "client.continues", null, () => {
        if (machine.process === process) machine.resume();
      });
    } else {
      machine.clock.drift(fault.rate);
      this.#world.after(fault.forMs, "client.clock", null, () => machine.clock.drift(1));
    }
  }

  #heal(): void {
    this.#isHealed = true;
    for (const client of this.#clients) {
      client.resume();
      // From now on the client's clock is correct. With a fast clock, the client would always time out just before the response to a long
      // poll.
      client.clock.drift(1);
    }
    this.#network.heal();
    this.#nodes.heal();
  }

  #finish(reader: string): void {
    const all = this.#workloads.map(({ workload, context }) => this.#started(workload.finish(context, reader)));
    this.#until(`Reading everything (${reader})`, FINAL_READ_MS_MAX, () => all.every(({ isDone }) => isDone));
    // The workload of this suite has now ended all transactions.
    if (this.#isUnclean) this.#compareNodes("read_committed");
  }

  #awaitRecovery(): void {
    const checks = this.#clusterChecks;
    if (checks === null) return;
    this.#until("The recovery of the cluster", RECOVERY_MS_MAX, () => this.#nodes.areServing && checks.hasLeaders(this.#nodes.running));
  }

  /** Waits until all nodes of a cluster have the same metadata and records. Does nothing for a single broker. */
  #compareNodes(isolation: Isolation = "read_uncommitted"): void {
    const checks = this.#clusterChecks;
    if (checks === null) return;
    // Without the scrubber, only the reads of the comparison find the damage.
    const isScrubbed = this.#needsRepairs && "log.scrub.interval.ms" in this.#plan.knobs;
    const difference = (): string | null => {
      if (!this.#nodes.areServing) return "a node is starting";
      return checks.differenceOf(this.#nodes.running) ?? (isScrubbed ? this.#nodes.damageLeft() : null);
    };
    let nextAt = 0;
    let isEqual = false;
    const areEqual = (): boolean => {
      if (isEqual || this.#world.now < nextAt) return isEqual;
      nextAt = this.#world.now + COMPARISON_MS;
      return isEqual = difference() === null;
    };
    this.#until(
      "The replication to all nodes",
      REPLICATION_MS_MAX,
      areEqual,
      () => [difference() ?? "all nodes are equal"],
    );
    if (this.#mayFork && this.#equalAt === Infinity) this.#history.push(...possibleLosses(this.#history, this.#world.now));
    this.#equalAt = Math.min(this.#equalAt, this.#world.now);
    const comparison = this.#started(checks.compareReplicas(this.#nodes.running, withUncleanElections(this.#history), isolation));
    this.#until("Comparing all replicas", FINAL_READ_MS_MAX, () => comparison.isDone);
  }

  /** Checks that unclean elections have destroyed no record, and that `doctor` reports no loss in a run that cannot have one. */
  #checkSetAside(): void {
    const { running } = this.#nodes;
    if (this.#isUnclean) {
      const check = this.#started(
        destroyedRecords(running, this.#history, this.#nodes.destroyedByFaults).then(([problem]) =>
          void (problem && this.#world.fail(problem))
        ),
      );
      return this.#until("Reading the set-aside records", FINAL_READ_MS_MAX, () => check.isDone);
    }
    const [finding] = this.#nodes.mayReportOldCopy ? [] : lossFindings(running);
    if (finding !== undefined) this.#world.fail(`false-alarm: ${finding.problem}`);
  }

  /** Ends the broker in a random way and waits for the restart. All acknowledged data must remain. */
  #restart(): void {
    const ways = this.#hasFalseSyncs ? ["stop", "kill"] as const : ["stop", "kill", "powerLoss"] as const;
    this.#until("Another start", FINAL_READ_MS_MAX, this.#nodes.restart(ways));
  }

  /** Stops all clients, then the broker, and checks that the broker has released all resources. */
  #close(): void {
    for (const machine of this.#clients) machine.end("process");
    const held = (): readonly string[] => this.#nodes.running.flatMap(heldForClients);
    this.#until("Releasing the resources of disconnected clients", RELEASE_MS_MAX, () => held().length === 0, held);
    const nodes = this.#nodes.close();
    const stops = nodes.map(({ stopped }) => this.#started(stopped));
    this.#until("The last stop", FINAL_READ_MS_MAX, () => stops.every(({ isDone }) => isDone));
    // Waits until all timers that were started before the stop have fired. Any event that is still pending then is a leak.
    this.#world.run(this.#world.now + AFTERMATH_MS);
    const left = nodes.flatMap(({ held }) => held());
    if (left.length > 0) throw new Violation(`After a clean stop the node still has ${left.join(", ")}`);
  }

  #until(what: string, ms: number, isDone: () => boolean, left: () => readonly string[] = () => []): void {
    const { now } = this.#world;
    this.#world.run(now + ms, () => isDone() || this.#nodes.isGivenUp);
    if (this.#world.violation !== null) throw this.#world.violation;
    if (isDone()) return;
    const state = this.#nodes.areServing ? "the node serves" : "the node does not serve";
    // This error can also mean that the broker waits for a real timer or thread, which simulated time does not advance.
    throw new NotCompleted(`liveness: ${what} did not end within ${ms} ms after everything was healed; ${[state, ...left()].join(", ")}`);
  }

  #contextFor(plan: WorkloadPlan): WorkloadContext {
    const { nodes, knobs } = this.#plan;
    return {
      world: this.#world,
      plan,
      machine: () => {
        const name = clientName(this.#clients.length + 1);
        const machine = new Machine(this.#world, name, new PageCacheDisk(this.#world, name), this.#network);
        this.#clients.push(machine);
        setClock(machine, this.#world.draws(`${name}/clock`), knobs);
        if (this.#isHealed) machine.clock.drift(1);
        return machine;
      },
      bootstrap: Array.from({ length: nodes }, (_, at) => `${isBalanced(knobs) ? BALANCER : nodeName(at + 1)}:${PORT}`),
      http: (machine, request) => this.#network.http({ owner: machine.process!, host: machine.name }, addressOf(request), request),
      record: (event) => {
        this.#history.push(event);
        this.#nodes.completed(event);
        if (!this.#mayFork) this.#clusterChecks?.checkCommitted(this.#nodes.running);
      },
      onRunEnd: (end) => void this.#endings.push(end),
      nextRecordId: () => {
        const recordId = formatRecordId(this.#recordIds.length + 1);
        this.#recordIds.push(recordId);
        return recordId;
      },
      isDurable: (recordId) =>
        this.#hasFalseSyncs || this.#isDamaged || this.#needsRepairs || this.#isUnclean || this.#nodes.isDurable(recordId),
      count: (name, by = 1) => this.#count(name, by),
    };
  }

  /**
   * Watches a running workload. Returns an object whose `isDone` becomes true when the workload succeeds.
   * A failed workload fails the run. The exception is a Kafka error in a run that corrupts data on purpose.
   */
  #started(work: Promise<void>): { readonly isDone: boolean } {
    const state = { isDone: false };
    work.then(
      () => state.isDone = true,
      (error: unknown) => {
        if (this.#isDamaged && error instanceof KafkaError) return this.#world.coveragePoint("sim.damage_told");
        this.#world.fail(`A workload failed: ${error instanceof Error ? error.stack ?? error.message : String(error)}`);
      },
    );
    return state;
  }

  #count(name: string, by: number): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + by);
  }
}

/** Thrown if operations do not complete in time after all faults have ended. */
class NotCompleted extends Violation {}

export const addressOf = ({ url }: Request) => ({ host: new URL(url).hostname, port: Number(new URL(url).port) });

/**
 * Adds the broker's log messages to the trace, with virtual timestamps.
 * Side effect: debug logging stays on for the whole process, which slows down later runs.
 */
export function keepTrace(world: World): void {
  const { trace } = world;
  trace.keepLines();
  configureLog({ level: "debug", format: "text", write: (line) => trace.note(world.now, line.slice(line.indexOf(" ") + 1).trimEnd()) });
}

/** Gives each client machine its own clock error. */
function setClock({ clock }: Machine, draws: Draws, knobs: Plan["knobs"]): void {
  const rate = knobs["clients.clockRate"] ?? 1;
  clock.drift(draws.between(Math.min(rate, 1 / rate), Math.max(rate, 1 / rate)));
  clock.jump(Math.round(draws.between(-1, 1) * (knobs["clients.clockOffMs"] ?? 0)));
}

const NET_FAULTS: ReadonlySet<string> = new Set<NetFault["kind"]>(["reset", "cut", "dropLarge", "halfOpen", "throttle", "slowLink"]);
const isOfClient = (fault: Fault): fault is ClientFault => fault.kind === "clientPause" || fault.kind === "clientDrift";
const isRemoval = (fault: Fault): fault is RemovalFault => fault.kind === "remove" || fault.kind === "keep";
const isOfVoters = (fault: Fault): fault is VoterFault => fault.kind === "toggleVoter" || fault.kind === "quorumSize";
export const isOfNetwork = (fault: Fault): fault is NetFault => NET_FAULTS.has(fault.kind);

function sumOf(text: string): number {
  let sum = 0;
  for (let at = 0; at < text.length; at++) sum = Math.imul(sum, 31) + text.charCodeAt(at) | 0;
  return sum;
}
