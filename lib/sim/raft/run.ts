/**
 * One simulation of Raft or of the cluster metadata: injects the planned faults while clients propose entries. Then ends all faults and
 * checks that all nodes reach the same state.
 */
import { nodeId } from "../../protocol/mod.ts";
import { PeerConnections } from "../peers/connections.ts";
import type { Fault, NetFault, Plan, RunResult } from "../plan.ts";
import type { Draws } from "../random.ts";
import { World } from "../world.ts";
import { type Knobs, knobsOf } from "./knobs.ts";
import { Links } from "./links.ts";
import type { RaftNetwork } from "./network.ts";
import type { ClusterContext, Member, ProposalOutcome, StateMachine, StateMachineFactory } from "./member.ts";
import { Oracles } from "./oracles.ts";

/** Virtual time limit for the nodes to reach the same state after the faults have ended. Usually they need much less time. */
const HEALED_MS = 120_000;
/** Interval between proposals after the faults have ended. */
const ASK_MS = 50;
/** Time limit for an isolated leader to resign, as a multiple of `electionMinMs`. Includes a margin for clock drift and late timers. */
const RESIGNS_WITHIN = 3;
/** Number of new entries that a majority of the nodes must be able to commit while the others are down or disconnected. */
const NEW_ENTRIES = 3;

export function runRaft(createStateMachine: StateMachineFactory, plan: Plan, trace = false): RunResult {
  const world = new World(plan.seed);
  if (trace) world.trace.keepLines();
  const run = new Run(world, createStateMachine(world), plan, knobsOf(plan.knobs));
  run.faults();
  run.recovery();
  return world.result(run.counts);
}

class Run {
  readonly #world: World;
  readonly #plan: Plan;
  readonly #knobs: Knobs;
  readonly #oracles: Oracles;
  readonly #network: RaftNetwork;
  readonly #members: readonly Member[];
  readonly #chaos: Draws;
  /** True once all faults have ended. From then on, pending timers that would restart or resume a node do nothing. */
  #healed = false;
  #proposals = 0;
  readonly #outcomes = { committed: 0, unknown: 0 };

  constructor(world: World, stateMachine: StateMachine, plan: Plan, knobs: Knobs) {
    this.#world = world;
    this.#plan = plan;
    this.#knobs = knobs;
    this.#oracles = new Oracles(world, knobs.world.flap, stateMachine.stateOf);
    this.#chaos = world.draws("chaos");
    const voters = Array.from({ length: plan.nodes }, (_, at) => nodeId(at + 1));
    this.#network = plan.suite === "peers" ? new PeerConnections(world, voters, knobs) : new Links(world, knobs.world);
    const context: ClusterContext = { world, voters, knobs, network: this.#network, oracles: this.#oracles };
    this.#members = voters.map((id) => stateMachine.member(id, context));
    this.#oracles.watch(this.#members);
    for (const member of this.#members) {
      member.machine.onExit = () => this.#exited(member);
      world.after(this.#chaos.float() * 50, "start", null, () => this.#start(member));
    }
  }

  get counts(): Readonly<Record<string, number>> {
    return {
      committed: this.#oracles.committed,
      acknowledged: this.#outcomes.committed,
      unknown: this.#outcomes.unknown,
      terms: this.#oracles.terms,
    };
  }

  faults(): void {
    const { faults, workloads, horizonMs } = this.#plan;
    for (const fault of faults) {
      if (fault.at < horizonMs) this.#world.afterWith(fault.at, fault.kind, null, this.#inject, fault);
    }
    for (const { clients, operations, knobs } of workloads) {
      for (let client = 0; client < clients; client++) this.#proposer(client, operations, knobs["gapMs"] ?? 100, knobs["burst"] ?? 1);
    }
    this.#world.run(horizonMs);
  }

  readonly #inject = (fault: Fault): void => {
    const world = this.#world;
    if (isNetFault(fault)) return this.#network.apply(fault);
    if (fault.kind === "leaderCut") return this.#network.cutNextLeader(fault.messages, fault.forMs);
    const member = "node" in fault ? this.#members[fault.node - 1] : undefined;
    if (member === undefined) return;
    const { machine } = member;
    switch (fault.kind) {
      case "kill":
      case "powerLoss":
        member.end(fault.kind === "kill" ? "process" : "power");
        return this.#startIn(member, fault.forMs);
      case "newDisk":
        return this.#replaceDisk(member, fault.forMs);
      case "pause": {
        machine.pause();
        const { process } = machine;
        return void world.after(fault.forMs, "resume", null, () => {
          if (machine.process === process && !this.#healed) machine.resume();
        });
      }
      case "wallJump":
        return machine.clock.jump(fault.deltaMs);
      case "drift":
        machine.clock.drift(fault.rate);
        return void world.after(fault.forMs, "drift ends", null, () => machine.clock.drift(1));
      case "syncFails":
      case "syncStalls":
      case "writeFails":
      case "diskSlow":
      case "diskFull":
        return machine.disk.apply(fault);
      default:
        throw new Error(`This suite does not support the fault "${fault.kind}"`);
    }
  };

  /**
   * Replaces the disk of a node with an empty one. Skipped while any node is still a learner that is catching up, because losing a second
   * disk could destroy committed entries.
   */
  #replaceDisk(member: Member, forMs: number): void {
    const { disk } = member;
    const isUnsafe = (): boolean => this.#members.some(({ isLearner }) => isLearner);
    if (disk === null || isUnsafe()) return;
    member.end("power");
    this.#world.after(forMs, "start", null, () => {
      if (member.machine.process !== null) return;
      if (!isUnsafe()) {
        this.#oracles.diskReplaced(disk);
        disk.replace();
      }
      this.#start(member);
    });
  }

  #exited(member: Member): void {
    this.#world.coveragePoint("node.exit");
    member.end("process");
    this.#world.after(this.#chaos.between(10, 1_000), "start", null, () => this.#start(member));
  }

  #startIn(member: Member, ms: number): void {
    this.#world.after(ms, "start", null, () => {
      if (!this.#healed) this.#start(member);
    });
  }

  #start(member: Member): void {
    if (member.machine.process === null) member.start();
  }

  #proposer(client: number, operations: number, gapMs: number, burst: number): void {
    const draws = this.#world.draws(`proposer/${client}`);
    let left = operations;
    const next = (): void => {
      if (left <= 0 || this.#healed) return;
      // Several nodes may consider themselves the leader. Choosing one at random also sends proposals to outdated leaders.
      const leaders = this.#members.filter(leads);
      const leader = leaders.length > 0 ? draws.pick(leaders) : null;
      for (let more = Math.min(left, 1 + draws.below(burst)); more > 0; more--, left--) {
        if (leader !== null && leads(leader)) this.#propose(leader, this.#count);
      }
      this.#world.after(draws.float() * 2 * gapMs, "propose", null, next);
    };
    this.#world.after(draws.float() * 2 * gapMs, "propose", null, next);
  }

  readonly #count = (outcome: ProposalOutcome): void => void this.#outcomes[outcome]++;

  #propose(member: Member, onOutcome: (outcome: ProposalOutcome) => void): void {
    member.propose(++this.#proposals, onOutcome);
  }

  /**
   * Checks recovery in two steps. First heals a random majority of the nodes, which must elect a leader and commit entries on their own.
   * Then heals all nodes, which must reach the same state.
   */
  recovery(): void {
    if (this.#world.violation !== null) return;
    this.#healed = true;
    this.#oracles.allowLeaderChanges();
    // Learners cannot vote, so a random majority may contain too few voters to elect a leader. First wait until all nodes are voters.
    if (this.#members.some(({ isLearner }) => isLearner)) {
      this.#heal(this.#members, "cut off");
      this.#converge(this.#members, 1);
    }
    if (this.#world.violation !== null) return;
    const core = this.#randomMajority();
    this.#heal(core, this.#chaos.pick(["dead", "cut off", "paused"]));
    this.#converge(core, NEW_ENTRIES);
    this.#checkOthersResign(core);
    this.#heal(this.#members, "cut off");
    this.#converge(this.#members, 1);
    if (this.#world.violation === null) this.#network.checkFinalState?.();
  }

  /**
   * Checks that a leader that is cut off from the majority steps down in time, so that its clients look for the new leader.
   * @param core the nodes of the connected majority.
   */
  #checkOthersResign(core: readonly Member[]): void {
    const world = this.#world;
    const left = (): readonly Member[] => this.#members.filter((member) => !core.includes(member) && leads(member));
    const withinMs = RESIGNS_WITHIN * this.#knobs.raft.electionMinMs;
    if (left().length > 0) world.run(world.now + withinMs, () => left().length === 0);
    for (const { id } of left()) world.fail(`Node ${id} still leads ${withinMs} ms after it was cut off from all others`);
  }

  #randomMajority(): readonly Member[] {
    const left = [...this.#members];
    const chosen = Math.floor(left.length / 2) + 1;
    return Array.from({ length: chosen }, () => left.splice(this.#chaos.below(left.length), 1)[0]!);
  }

  #heal(core: readonly Member[], others: "dead" | "cut off" | "paused"): void {
    this.#network.heal(core.map(({ id }) => id), this.#knobs.raft.heartbeatMs / 5);
    for (const member of this.#members) {
      const { machine } = member;
      if (core.includes(member)) {
        machine.disk.heal();
        machine.resume();
        this.#start(member);
      } else if (others === "dead") member.end("power");
      else if (others === "paused") machine.pause();
    }
  }

  /** Runs the simulation until the given nodes have committed `more` additional entries and are all fully caught up. */
  #converge(core: readonly Member[], more: number): void {
    const world = this.#world;
    const startedAt = world.now;
    let committed = 0;
    let proposedTo: Member | null = null;
    const onOutcome = (outcome: ProposalOutcome): void => {
      proposedTo = null;
      if (outcome === "committed") committed++;
    };
    const ask = (): void => {
      if (proposedTo === null && committed < more) {
        const leader = core.filter(leads).sort((a, b) => b.core!.term - a.core!.term)[0];
        if (leader !== undefined) this.#propose(proposedTo = leader, onOutcome);
      }
      if (!done()) world.after(ASK_MS, "propose", null, ask);
    };
    const done = (): boolean => {
      if (committed < more) return false;
      const index = this.#oracles.committed;
      return core.every((member) =>
        member.core !== null && !member.isLearner && member.applied === index && member.core.commit === index &&
        member.core.lastIndex === index
      );
    };
    world.after(ASK_MS, "propose", null, ask);
    world.run(startedAt + HEALED_MS, done);
    if (world.violation !== null) return;
    if (!done()) {
      return world.fail(
        `No convergence ${HEALED_MS} ms after healing: ${
          core.map(stateOf).join(", ")
        }; committed ${this.#oracles.committed} entries in all, ${committed} of ${more} new ones`,
      );
    }
    for (const member of core) {
      this.#oracles.checkState(member.id, member.applied, member.state);
      member.checkFinalState?.();
    }
  }
}

const leads = ({ core, machine }: Member): boolean => core !== null && core.role === "leader" && !machine.process!.paused;

function isNetFault(fault: Fault): fault is NetFault {
  return ["cut", "reset", "halfOpen", "throttle", "slowLink"].includes(fault.kind);
}

function stateOf({ id, core, applied }: Member): string {
  if (core === null) return `node ${id} is down`;
  return `node ${id} is ${core.role} of term ${core.term}, applied ${applied}, commit ${core.commit}, log ${core.lastIndex}`;
}
