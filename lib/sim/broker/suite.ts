/**
 * The simulation of a complete broker (broker suite): one node, started like the executable, with clients that use the real wire protocol.
 */
import { loadRoutes } from "../../node/mod.ts";
import type { Plan, Suite } from "../plan.ts";
import { Draws } from "../random.ts";
import { consumerGroupSettings, GROUP_KINDS, withGroupProtocol } from "../workloads/groups.ts";
import { workloadOf, WORKLOADS } from "../workloads/mod.ts";
import { drawFaults } from "./draw_faults.ts";
import { drawKnobs } from "./knobs.ts";
import { clientName } from "./names.ts";
import { BrokerRun } from "./run.ts";

/** Length of the period in which faults happen, in virtual milliseconds. The clients need about this time for their operations. */
const HORIZON_MS = 10_000;
/**
 * Length of the fault period in runs with consumer groups. It is longer than usual, because a group needs time to notice that a member has
 * failed.
 */
const GROUPS_HORIZON_MS = 20_000;
/** Maximum number of workloads per run. With more, each would have too little time to get into interesting situations. */
const WORKLOADS_MAX = 2;
/** Fraction of runs that use the transaction workload instead of the other workloads. */
const TRANSACTIONS_CHANCE = 0.15;
/** Number of additional client machines that faults can target. Workloads create such machines for tasks like setting up topics. */
const EXTRA_MACHINES = 2;
/** Network delays in three round trips, with the default jitter of up to a half. */
const DELAYS_PER_REQUEST = 9;

/**
 * Preloads the modules that a broker normally imports on first use. Call this before a run: a run is synchronous and cannot wait for an
 * import.
 */
export const loadBroker = loadRoutes;

/** Limits the network delay, so that a request on a new connection can meet the clients' timeouts. It takes three round trips. */
function withTimeToConnect(knobs: Plan["knobs"], workloads: Plan["workloads"]): Plan["knobs"] {
  const delayMs = knobs["net.delayMsMax"];
  const timeouts = workloads.flatMap(({ knobs }) => [knobs["connectTimeoutMs"] ?? Infinity, knobs["requestTimeoutMs"] ?? Infinity]);
  return delayMs === undefined ? knobs : { ...knobs, "net.delayMsMax": Math.min(delayMs, Math.min(...timeouts) / DELAYS_PER_REQUEST) };
}

export const brokerSuite: Suite = {
  name: "broker",

  plan(seed: number): Plan {
    const draws = (stream: string) => new Draws(seed, `plan/${stream}`);
    const choose = draws("workloads");
    const kinds = [...WORKLOADS.keys()].map((kind) => ({ kind, sortKey: choose.float() })).sort((a, b) => a.sortKey - b.sortKey);
    const chosen = kinds.slice(0, 1 + choose.below(WORKLOADS_MAX)).map(({ kind }) => kind);
    const workloads = (draws("transactions?").chance(TRANSACTIONS_CHANCE) ? ["transactions"] : chosen)
      .map((kind) => withGroupProtocol(kind, draws("group protocol")))
      .map((kind) => workloadOf(kind).plan(draws(kind)));
    const machines = workloads.reduce((sum, { clients }) => sum + clients, 0) + EXTRA_MACHINES;
    const clients = Array.from({ length: machines }, (_, at) => clientName(at + 1));
    const horizonMs = workloads.some(({ kind }) => GROUP_KINDS.has(kind)) ? GROUPS_HORIZON_MS : HORIZON_MS;
    return {
      suite: "broker",
      seed,
      horizonMs,
      nodes: 1,
      knobs: { ...withTimeToConnect(drawKnobs(draws("knobs")), workloads), ...consumerGroupSettings(draws("consumer groups")) },
      workloads,
      faults: drawFaults(draws("faults"), { horizonMs, clients }),
    };
  },

  run: (plan, trace = false) => new BrokerRun(plan, trace).run(),
};
