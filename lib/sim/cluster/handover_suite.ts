/**
 * Simulates planned changes of leaders: moves, elections, balancing, removals of nodes, stops and full disks. No node crashes, so every
 * record that was acknowledged with `acks=1` must survive (decision 69). Slow links and disks keep the followers behind their leaders.
 */
import { ALWAYS, FOUNDERS } from "../broker/knobs.ts";
import { nodeName } from "../broker/names.ts";
import { BrokerRun } from "../broker/run.ts";
import type { Fault, Plan, Suite, WorkloadPlan } from "../plan.ts";
import { Draws } from "../random.ts";
import { electionsWithAcksOne } from "../workloads/elections.ts";
import { log } from "../workloads/log.ts";
import { moves } from "../workloads/moves.ts";

const HORIZON_MS = 10_000;
const FIRST_FAULT_AT_MS = 1_500;
const FOUNDER_COUNT = 3;
const PRODUCERS = 2;
const RECORDS_PER_PRODUCER = 400;
/** Longest delay of a link. With much more, the controller would fence a node, and that change of leaders is not planned. */
const DELAY_MS_MAX = 80;

export const handoverSuite: Suite = {
  name: "handover",

  plan(seed: number): Plan {
    const draws = (stream: string) => new Draws(seed, `plan/handover/${stream}`);
    const nodes = FOUNDER_COUNT + draws("nodes").below(2);
    const workloads = [drawProducers(draws("log"))];
    if (draws("moves?").chance(0.6)) workloads.push(spreadOverRun(moves.plan(draws("moves")), { lowestMinInSync: 2 }));
    if (draws("elections?").chance(0.6)) {
      const plan = { ...electionsWithAcksOne.plan(draws("elections")), kind: electionsWithAcksOne.kind };
      workloads.push(spreadOverRun(plan, { electShare: 1 }));
    }
    const faults = [
      ...drawSlowFollowers(draws("slow"), nodes),
      ...drawDepartures(draws("departures")),
      ...nodes > FOUNDER_COUNT ? drawGuest(draws("guest"), nodes) : [],
    ];
    return {
      suite: "handover",
      seed,
      horizonMs: HORIZON_MS,
      nodes,
      knobs: {
        ...ALWAYS,
        [FOUNDERS]: FOUNDER_COUNT,
        // A lost packet can delay heartbeats for so long that a node is fenced.
        "net.lossShare": 0,
        "balance.delay.ms": draws("balance").pick([0, 300, 2_000]),
        "replication.inFlightRequests": 1 + draws("requests").below(2),
        "replication.requestBytes": Math.ceil(draws("bytes").skewed(200, 5_000)),
      },
      workloads,
      faults: faults.sort((a, b) => a.at - b.at),
    };
  },

  run: (plan, trace = false) => new BrokerRun(plan, trace).run(),
};

/** Returns producers that write with `acks=1` during the whole run. */
function drawProducers(draws: Draws): WorkloadPlan {
  const plan = log.plan(draws);
  const steady = { together: 1, lingerMs: 0, pauseMs: HORIZON_MS / RECORDS_PER_PRODUCER, valueBytes: 100, lives: 1 };
  return {
    ...plan,
    clients: PRODUCERS,
    operations: RECORDS_PER_PRODUCER,
    knobs: { ...plan.knobs, ...steady, acks0Share: 0, acks1Share: 1 },
  };
}

function spreadOverRun(plan: WorkloadPlan, knobs: WorkloadPlan["knobs"]): WorkloadPlan {
  return { ...plan, knobs: { ...plan.knobs, ...knobs, pauseMs: HORIZON_MS / plan.operations } };
}

/** Slows some directions of the links between the nodes, so that a request to the controller can overtake the records. */
function drawSlowFollowers(draws: Draws, nodes: number): readonly Fault[] {
  const names = Array.from({ length: nodes }, (_, at) => nodeName(at + 1));
  const links = names.flatMap((from) => names.filter((to) => to !== from).map((to) => ({ from, to })));
  return links.filter(() => draws.chance(0.4)).map((link) => (
    { kind: "slowLink", ...link, at: FIRST_FAULT_AT_MS, forMs: HORIZON_MS, delayMs: draws.between(5, DELAY_MS_MAX) }
  ));
}

/** Returns stops and full disks of founders. The run delays each until the cluster has recovered from the previous one. */
function drawDepartures(draws: Draws): readonly Fault[] {
  return Array.from({ length: draws.below(4) }, (_, index) => ({
    kind: draws.pick(["stop", "diskFull"] as const),
    at: FIRST_FAULT_AT_MS + 2_000 * index + draws.below(2_000),
    node: 1 + draws.below(FOUNDER_COUNT),
    forMs: Math.round(draws.between(100, 1_500)),
  }));
}

/** Lets a node join, so that balancing gives it partitions. In half of the runs, it is removed again. */
function drawGuest(draws: Draws, node: number): readonly Fault[] {
  const join: Fault = { kind: "join", at: draws.below(HORIZON_MS / 4), node };
  return draws.chance(0.5) ? [join] : [join, { kind: "remove", at: Math.round(draws.between(0.5, 0.8) * HORIZON_MS), node }];
}
