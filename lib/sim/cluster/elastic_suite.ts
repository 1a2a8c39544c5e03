/** The runs of the cluster suite in a cluster that changes. It starts with one or three nodes, and the others join while faults happen. */
import { AUTOMATIC_IDS, CONTROLLERS_ONLY, FOUNDERS, LAST_NODE_MOVES, NON_VOTERS, SECURED } from "../broker/knobs.ts";
import { clientName } from "../broker/names.ts";
import { BrokerRun } from "../broker/run.ts";
import { type Fault, FORGETFUL_DISKS, type Plan, type Suite } from "../plan.ts";
import { Draws } from "../random.ts";
import { httpCluster } from "../workloads/http_cluster.ts";
import { imports } from "../workloads/imports.ts";
import { drawBalanceKnobs, drawRemovals } from "./balancing.ts";
import { moves } from "../workloads/moves.ts";
import { drawClusterFaults } from "./draw_faults.ts";
import { clusterSuite } from "./suite.ts";
import { drawVoterFaults } from "./voters.ts";

const NODES_MAX = 9;
const LARGE_NODES = 25;
/** Every seed that is a multiple of this has `LARGE_NODES` nodes. Such a run takes much longer. */
const LARGE_EVERY = 50;
const VOTER_CHANGES_CHANCE = 0.4;
/** Fraction of runs that also restore a partition. */
const IMPORTS_CHANCE = 0.25;
const ONE_FOUNDER_CHANCE = 0.25;
/** Fraction of runs in which an administrator moves partitions. */
const MOVES_CHANCE = 0.5;
const CRASHED_JOINS_CHANCE = 0.4;
/** Faults of the cluster suite that take data from a node. They need three copies of each record. */
const LOSSES: ReadonlySet<Fault["kind"]> = new Set(["newDisk", ...FORGETFUL_DISKS, "damage"]);

export const elasticSuite: Suite = {
  name: "elastic",

  plan(seed: number): Plan {
    const base = clusterSuite.plan(seed);
    const { horizonMs } = base;
    const draws = (stream: string) => new Draws(seed, `plan/elastic/${stream}`);
    const founders = draws("founders").chance(ONE_FOUNDER_CHANCE) ? 1 : 3;
    const nodes = seed % LARGE_EVERY === 0 ? LARGE_NODES : Math.floor(draws("nodes").skewed(founders + 1, NODES_MAX + 0.9));
    const workloads = base.workloads.filter(({ kind }) => kind !== httpCluster.kind);
    if (draws("imports?").chance(IMPORTS_CHANCE)) workloads.push(imports.plan(draws("imports")));
    const clients = Array.from({ length: workloads[0]!.clients }, (_, at) => clientName(at + 1));
    // Two voters or one do not survive the loss of a disk, so a run has only one of the two kinds of faults.
    const changesVoters = draws("voters").chance(VOTER_CHANGES_CHANCE);
    const knobs: Plan["knobs"] = {
      ...drawNodeKnobs(draws("knobs"), founders, nodes),
      ...drawBalanceKnobs(draws("balance")),
      ...changesVoters && { "controller.quorum.replace.after.ms": 1_000 },
    };
    // A node that has lost its disk needs its id to return.
    const losers = founders === 1 ? 0 : AUTOMATIC_IDS in knobs ? founders : nodes;
    const losses = draws("losses");
    const faults = [
      ...drawJoins(draws("joins"), founders, nodes, horizonMs),
      ...drawRemovals(draws("removals"), nodes, nodes - (knobs[CONTROLLERS_ONLY] ?? 0), horizonMs),
      ...changesVoters ? drawVoterFaults(draws("voter faults"), nodes, horizonMs) : [],
      ...drawClusterFaults(draws("faults"), { horizonMs, nodes, clients }),
      ...base.faults.filter(({ kind }) => !changesVoters && losers > 0 && LOSSES.has(kind)).map((fault) => ({
        ...fault,
        node: 1 + losses.below(losers),
      })),
    ];
    if (draws("moves?").chance(MOVES_CHANCE)) {
      const plan = moves.plan(draws("moves"));
      const needsCopies = faults.some(({ kind }) => LOSSES.has(kind));
      workloads.push(needsCopies ? { ...plan, knobs: { ...plan.knobs, lowestMinInSync: 2 } } : plan);
    }
    const { "default.replication.factor": _, ...inherited } = base.knobs;
    return { ...base, suite: "elastic", nodes, knobs: { ...inherited, ...knobs }, workloads, faults: faults.sort((a, b) => a.at - b.at) };
  },

  run: (plan, trace = false) => new BrokerRun(plan, trace).run(),
};

function drawNodeKnobs(draws: Draws, founders: number, nodes: number): Plan["knobs"] {
  return {
    [FOUNDERS]: founders,
    ...draws.chance(0.5) && { [AUTOMATIC_IDS]: 1 },
    ...draws.chance(0.3) && { [LAST_NODE_MOVES]: 1 },
    ...draws.chance(0.2) && { [SECURED]: 1 },
    ...draws.chance(0.2) && { [draws.pick([NON_VOTERS, CONTROLLERS_ONLY])]: 1 + draws.below(nodes - founders) },
    ...draws.chance(0.5) && { "move.bytes.per.second": Math.ceil(draws.skewed(20_000, 1_000_000)) },
  };
}

/** In half of the runs, all nodes join at the same moment. In some, they crash during their join. */
function drawJoins(draws: Draws, founders: number, nodes: number, horizonMs: number): readonly Fault[] {
  const drawTime = () => Math.round(draws.between(0, 0.7 * horizonMs));
  const together = draws.chance(0.5) ? drawTime() : null;
  const joins = Array.from({ length: nodes - founders }, (_, at) => ({ at: together ?? drawTime(), node: founders + at + 1 }));
  const crashed = draws.chance(CRASHED_JOINS_CHANCE) ? joins : [];
  return [
    ...joins.map((join): Fault => ({ ...join, kind: "join" })),
    ...crashed.map(({ at, node }): Fault => (
      { kind: draws.pick(["kill", "powerLoss"] as const), at: at + Math.round(draws.skewed(2, 100)), node, forMs: 100 }
    )),
  ];
}
