/**
 * Simulates failovers: in a cluster with default timeouts, one node fails at a time.
 * Unlike the general cluster simulation, it checks that clients make progress while the node is still down.
 */
import { ALWAYS } from "../broker/knobs.ts";
import { nodeName } from "../broker/names.ts";
import { BrokerRun } from "../broker/run.ts";
import type { Fault, Plan, Suite } from "../plan.ts";
import { Draws } from "../random.ts";
import {
  LARGE_LOST_AT_MS,
  SHARED_STALL_MS_MAX,
  steady,
  STEADY_MS,
  steadyThroughStalls,
  steadyWithLargeRecords,
  WAIT_MS_MAX,
} from "../workloads/steady.ts";
import { allDisksStall, dropLarge, slowLinks } from "./draw_faults.ts";
import { drawBalancerKnobs, isBalanced } from "./load_balancer.ts";

const NODES = 3;
/** Time for the cluster to start, and for the clients to connect. */
const FIRST_FAULT_AT_MS = 4_000;
/**
 * Minimum and maximum duration of a fault.
 * The minimum exceeds the time that clients may wait, so a run passes only if the cluster fails over.
 * The maximum exceeds `wal.sync.exit.ms`, so a long disk stall makes the node exit.
 */
const FAULT_MS = [WAIT_MS_MAX + 2_000, 12_000] as const;
/** Maximum pause between two faults. Long enough for leadership to move back to the preferred replicas. */
const PAUSE_MS_MAX = 7_000;
/** Faults of its own node that a client notices only through its request timeout. */
const SILENT_FAULTS: ReadonlySet<Fault["kind"]> = new Set(["pause", "powerLoss"]);
/**
 * Settings for runs with a load balancer and without such faults. The request timeout is long, so the nodes themselves must end the requests
 * that wait for a failed node. The commit queue holds few records, so requests also wait in front of a stalled disk.
 */
const PATIENT = { brokers: { "wal.queue.bytes.max": 2_048 }, workload: { requestTimeoutMs: 30_000, valueBytes: 1_000 } };

type Make = (draws: Draws, at: number, forMs: number) => readonly Fault[];

const ofNode = (kind: "kill" | "powerLoss" | "stop" | "pause" | "syncStalls" | "diskFull"): Make => (draws, at, forMs) => [
  { kind, at, node: 1 + draws.below(NODES), forMs },
];

/** Creates faults that cut the network links between one node and `count` others, in one or both directions. */
const cut = (count: number): Make => (draws, at, forMs) => {
  const first = draws.below(NODES);
  const [node, ...others] = Array.from({ length: 1 + count }, (_, next) => nodeName(1 + (first + next) % NODES)) as [string, ...string[]];
  const directions = draws.pick(["in", "out", "both"]);
  return others.flatMap((other): readonly Fault[] => [
    ...(directions === "in" ? [] : [{ kind: "cut", at, from: node, to: other, forMs } as const]),
    ...(directions === "out" ? [] : [{ kind: "cut", at, from: other, to: node, forMs } as const]),
  ]);
};

const once = (kind: "reset" | "syncFails"): Make => (draws, at) => [{ kind, at, node: 1 + draws.below(NODES) }];

/** Slows all links between the nodes, up to the default of `peer.round.trip.max.ms`. */
const slowNetwork: Make = (draws, at, forMs) => slowLinks(NODES, at, forMs, Math.round(draws.between(300, 500)));

/** Fraction of runs whose only fault is a stall of all disks. It lasts longer than `wal.sync.exit.ms`, but no node may exit. */
const SHARED_STALL_CHANCE = 0.1;

const drawSharedStall = (draws: Draws): readonly Fault[] =>
  allDisksStall(NODES, FIRST_FAULT_AT_MS + draws.below(10_000), Math.round(draws.between(FAULT_MS[1], SHARED_STALL_MS_MAX)));

/** Fraction of the other runs whose only fault is a node that loses large packets until the end. */
const LARGE_LOST_CHANCE = 0.1;

function largePacketsPlan(seed: number): Plan {
  const draws = new Draws(seed, "plan/large packets");
  const faults = dropLarge(draws, NODES, LARGE_LOST_AT_MS - draws.below(2_000), STEADY_MS);
  const workloads = [steadyWithLargeRecords.plan(draws)];
  return { suite: "failover", seed, horizonMs: STEADY_MS, nodes: NODES, knobs: { ...ALWAYS, "net.lossShare": 0 }, workloads, faults };
}

const FAULTS: readonly Make[] = [
  ...(["kill", "powerLoss", "stop", "pause", "syncStalls", "diskFull"] as const).map(ofNode),
  ...[once("reset"), once("syncFails"), cut(1), cut(2), slowNetwork],
];

function drawFaults(draws: Draws): readonly Fault[] {
  // Half of the runs repeat one kind of fault.
  const kinds = draws.chance(0.5) ? FAULTS : [draws.pick(FAULTS)];
  const faults: Fault[] = [];
  for (let at = FIRST_FAULT_AT_MS + draws.below(1_000); at + FAULT_MS[0] < STEADY_MS;) {
    const forMs = Math.round(draws.between(...FAULT_MS));
    faults.push(...draws.pick(kinds)(draws, at, forMs));
    // Without a pause, the next fault starts as soon as all replicas are in sync again.
    at += forMs + (draws.chance(0.6) ? 0 : draws.below(PAUSE_MS_MAX));
  }
  return faults;
}

export const failoverSuite: Suite = {
  name: "failover",

  plan(seed: number): Plan {
    const balancer = drawBalancerKnobs(seed);
    const stallsAll = new Draws(seed, "plan/shared stall?").chance(SHARED_STALL_CHANCE);
    if (!stallsAll && new Draws(seed, "plan/large packets?").chance(LARGE_LOST_CHANCE)) return largePacketsPlan(seed);
    const faults = (stallsAll ? drawSharedStall : drawFaults)(new Draws(seed, "plan/faults"));
    const workload = steady.plan(new Draws(seed, "plan/steady"));
    const patient = isBalanced(balancer) && !faults.some(({ kind }) => SILENT_FAULTS.has(kind)) ? PATIENT : null;
    return {
      suite: "failover",
      seed,
      horizonMs: STEADY_MS,
      nodes: NODES,
      // A lost packet can delay a client for seconds, however fast the cluster is.
      knobs: { ...ALWAYS, "net.lossShare": 0, ...balancer, ...patient?.brokers },
      workloads: [{
        ...workload,
        kind: (stallsAll ? steadyThroughStalls : steady).kind,
        knobs: { ...workload.knobs, ...patient?.workload },
      }],
      faults,
    };
  },

  run: (plan, trace = false) => new BrokerRun(plan, trace).run(),
};
