/**
 * Runs Raft cores in a random order of events, while the leader adds and removes any voters, itself and dead nodes included. Checks the
 * safety rules after each step. At the end all nodes run, and must agree on the log and the voters.
 */
import type { Raft, RaftOptions, Ready } from "../../../lib/raft/mod.ts";
import { Cluster, type Node } from "./cluster.ts";

const SIZE = 6;
const EVENTS = 4_000;
const LEASE_MS = 350;

/** Returns the sizes of the voter sets that were committed, in order. @throws {Error} if a rule is broken. */
export function runSchedule(seed: number, build?: (options: RaftOptions) => Raft): readonly number[] {
  try {
    return new Schedule(seed, build).run();
  } catch (cause) {
    throw new Error(`Seed ${seed}: ${(cause as Error).message}`, { cause });
  }
}

function check(condition: boolean, rule: string): void {
  if (!condition) throw new Error(`Broken rule: ${rule}`);
}

class Schedule {
  readonly #cluster: Cluster;
  #random: number;
  /** The nodes on one side of a network partition. */
  #cutOff = new Set<number>();
  readonly #leaders = new Map<number, number>();
  /** The applied entries by index, each with the time at which the first node applied it. */
  readonly #committed: { readonly term: number; readonly text: string; readonly at: number }[] = [];
  #proposals = 0;

  constructor(seed: number, build: ((options: RaftOptions) => Raft) | undefined) {
    this.#random = Math.imul(seed, 0x9e3779b1) | 1;
    this.#cluster = new Cluster({
      size: SIZE,
      founders: [1, 3, 4][seed % 3]!,
      settings: { leaseMs: LEASE_MS, voteRefusalMs: 400, firstElectionMs: 0, appendEntriesMax: 1 + seed % 4 },
      random: () => this.#float(),
      inspect: (cluster, node, ready) => this.#inspect(cluster, node, ready),
      ...build === undefined ? {} : { build },
    });
  }

  run(): readonly number[] {
    const cluster = this.#cluster;
    for (let event = 0; event < EVENTS; event++) this.#event();
    this.#cutOff.clear();
    for (const node of cluster.nodes) if (!node.up) cluster.restart(node);
    const hasConverged = (): boolean => {
      const leader = cluster.leader?.raft;
      return leader?.mayChangeVoters === true && leader.voters.includes(leader.id) &&
        cluster.nodes.every(({ raft, applied }) => applied.length === leader.lastIndex && !raft.isLearner && raft.term === leader.term);
    };
    for (let round = 0; round < 1_000 && !hasConverged(); round++) {
      cluster.elapse(50);
      for (let left = 1_000; left > 0 && this.#work();) left--;
    }
    check(hasConverged(), "a healthy cluster elects a leader, and all nodes catch up");
    const changes = this.#committed.filter(({ text }) => text.startsWith("voters")).map(({ text }) => text);
    for (const { raft } of cluster.nodes) check(`voters ${raft.voters}` === changes.at(-1), "all nodes know the voters");
    return changes.map((text) => text.split(",").length).filter((size, at, all) => size !== all[at - 1]);
  }

  #event(): void {
    const cluster = this.#cluster;
    const node = this.#pick(cluster.nodes);
    const leader = this.#pick([node, ...cluster.nodes.filter(({ raft }) => raft.role === "leader")].reverse().slice(0, 2));
    const draw = this.#float() * 1_000;
    if (draw < 780) {
      if (!this.#work()) cluster.elapse(40);
    } else if (draw < 860) cluster.elapse(this.#float() * 30);
    else if (draw < 875) cluster.propose(leader, `p${this.#proposals++}`);
    else if (draw < 915) this.#changeVoters(leader, node);
    else if (draw < 925 && node.up && node.writes.length === 0) cluster.compact(node);
    else if (draw < 960 && !node.up) cluster.restart(node);
    else if (draw >= 960 && draw < 980 && cluster.wire.length > 0) cluster.drop(Math.floor(this.#float() * cluster.wire.length));
    else if (draw >= 980) this.#fault(draw - 980, node, leader);
  }

  /** @param draw a number in [0, 20). */
  #fault(draw: number, node: Node, leader: Node): void {
    const cluster = this.#cluster;
    if (draw < 5) {
      const victim = draw < 2 ? leader : node;
      if (victim.up) cluster.crash(victim, Math.floor(this.#float() * 3));
      if (this.#float() < 0.5) cluster.restart(victim);
    } else if (draw < 7) cluster.step(leader, { kind: "resign", now: cluster.now });
    else if (draw < 11) this.#cutOff = new Set([leader.id, ...cluster.nodes.filter(() => this.#float() < 0.3).map(({ id }) => id)]);
    else if (draw < 16) this.#cutOff.clear();
    else if (draw < 17 && this.#mayLoseDisk(node)) {
      cluster.wire = cluster.wire.filter(({ from }) => from !== node.id);
      cluster.crash(node);
      cluster.replace(node);
    }
  }

  /** A cluster survives the loss of a disk only if each set of voters that may still count has a majority without it. */
  #mayLoseDisk(node: Node): boolean {
    const { nodes } = this.#cluster;
    const voters = node.raft.voters;
    const isSettled = ({ up, raft, disk, writes }: Node) =>
      up && !raft.isLearner && writes.length === 0 && disk.hardState !== null && `${raft.voters}` === `${voters}`;
    return node.id > 1 && voters.length >= 3 && nodes.every(isSettled) && this.#cluster.leader?.raft.mayChangeVoters === true;
  }

  /** Proposes to add or remove `node`. Like the controller, never makes the majority depend on a learner: it could not be promoted. */
  #changeVoters(leader: Node, { id }: Node): void {
    const { voters } = leader.raft;
    const next = voters.includes(id) ? voters.filter((voter) => voter !== id) : [...voters, id];
    const mayVote = (voter: number): boolean => {
      const { hardState } = this.#cluster.node(voter).disk;
      return hardState !== null && hardState.learnerId === undefined;
    };
    if (2 * next.filter(mayVote).length > next.length) this.#cluster.changeVoters(leader, next);
  }

  /** Completes a write or delivers a message. Messages between two nodes keep their order. Returns false if there is no such work. */
  #work(): boolean {
    const cluster = this.#cluster;
    const writers = cluster.nodes.filter(({ up, writes }) => up && writes.length > 0);
    if (writers.length > 0 && (cluster.wire.length === 0 || this.#float() < 0.2)) cluster.persist(this.#pick(writers));
    else if (cluster.wire.length === 0) return false;
    else {
      const { from, to } = this.#pick(cluster.wire);
      const at = cluster.wire.findIndex((message) => message.from === from && message.to === to);
      if (this.#cutOff.has(from) === this.#cutOff.has(to)) cluster.deliver(at);
      else cluster.drop(at);
    }
    return true;
  }

  #inspect({ nodes, now }: Cluster, { id, raft, applied }: Node, ready: Ready): void {
    const committed = this.#committed;
    for (const { index, term, text } of applied.slice(applied.length - ready.apply.length)) {
      const known = committed[index - 1] ??= { term, text, at: now };
      check(known.term === term && known.text === text, "all nodes apply the same entries");
    }
    if (raft.role === "leader" && ready.send.length > 0) {
      check((this.#leaders.get(raft.term) ?? id) === id, "a term has one leader");
      this.#leaders.set(raft.term, id);
    }
    for (const other of nodes) {
      if (!other.up) continue;
      const isReplaced = raft.role === "leader" && other.raft.term < raft.term;
      check(!isReplaced || other.raft.leaseUntil <= now, "a lease ends before the next leader is elected");
    }
    const missedAt = committed[raft.status.applied]?.at ?? Infinity;
    check(raft.readableUntil <= now || missedAt + LEASE_MS >= now, "a read misses only entries that are younger than a lease");
  }

  #float(): number {
    let x = this.#random;
    x ^= x << 13;
    x ^= x >>> 17;
    this.#random = x ^= x << 5;
    return (x >>> 0) / 2 ** 32;
  }

  #pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.#float() * items.length)]!;
  }
}
