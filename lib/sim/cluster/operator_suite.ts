/**
 * Simulates the second row of the fault model: several disks fail, and old copies return at any moment. An operator runs each election that
 * `doctor` prints. Records may be lost, but no node and no election may destroy an intact copy.
 */
import { drawKnobs } from "../broker/knobs.ts";
import { clientName } from "../broker/names.ts";
import { BrokerRun } from "../broker/run.ts";
import type { Fault, Plan, ReplacementFault, Suite } from "../plan.ts";
import { Draws } from "../random.ts";
import { atLeastOne } from "../workloads/knobs.ts";
import { unclean, UNCLEAN_MS } from "../workloads/unclean.ts";
import { drawClusterFaults, drawMaintenance } from "./draw_faults.ts";
import { drawReplicationKnobs, withRoom } from "./suite.ts";
import { OTHER_FAULTS } from "./unclean_suite.ts";

const REPLICAS = 3;
const FIRST_AT_MS = 1_500;
/** Without compression, the run can find out which records a bad disk has had. */
const WORKLOAD_KNOBS = { replicas: REPLICAS, minInSync: 2, transactionalProducers: 0, retentionBytes: 0, compression: 0, httpShare: 1 };

function drawBadDisk(draws: Draws): ReplacementFault {
  const at = Math.round(draws.between(FIRST_AT_MS, 0.6 * UNCLEAN_MS));
  const fault = { at, node: 1 + draws.below(REPLICAS), forMs: Math.round(draws.skewed(10, 2_000)) };
  const kind = draws.pick(["oldCopy", "oldCopy", "newDisk", "lostCheckpoint"] as const);
  return kind === "oldCopy" ? { ...fault, kind, ageMs: Math.round(draws.skewed(200, 4_000)), othersDownMs: 0 } : { ...fault, kind };
}

/** Returns a bad disk while a second replica is away and the third one crashes. An old copy is often older than that absence. */
function drawIncident(draws: Draws): readonly Fault[] {
  const bad = drawBadDisk(draws);
  const failure = bad.kind === "oldCopy" && draws.chance(0.7) ? { ...bad, at: bad.at + bad.ageMs, ageMs: 0 } : bad;
  return [bad, ...drawMaintenance(draws, failure, { horizonMs: UNCLEAN_MS, nodes: REPLICAS, clients: [] })];
}

export const operatorSuite: Suite = {
  name: "operator",

  plan(seed: number): Plan {
    const draws = (stream: string) => new Draws(seed, `plan/${stream}`);
    const workload = unclean.plan(draws("unclean"));
    // With three nodes, an old copy can make the majority forget metadata. With five, two disks can fail together.
    const nodes = draws("nodes").pick([3, 3, 5]);
    const others = drawClusterFaults(draws("faults"), { horizonMs: UNCLEAN_MS, nodes, clients: [clientName(1)] });
    const incidents = draws("incidents");
    const faults = [
      ...Array.from({ length: 1 + incidents.below(3) }, () => drawIncident(incidents)).flat(),
      ...others.filter(({ kind }) => OTHER_FAULTS.has(kind)),
    ];
    return {
      suite: "operator",
      seed,
      horizonMs: UNCLEAN_MS,
      nodes,
      knobs: {
        ...withRoom(drawKnobs(draws("knobs"))),
        ...drawReplicationKnobs(draws("replication")),
        "log.segmentBytes": atLeastOne(draws("segments").skewed(200, 4_000)),
        "log.retention.check.interval.ms": atLeastOne(draws("cleanup").skewed(100, 1_000)),
      },
      workloads: [{
        ...workload,
        knobs: { ...workload.knobs, ...WORKLOAD_KNOBS },
      }],
      faults: faults.sort((a, b) => a.at - b.at),
    };
  },

  run: (plan, trace = false) => new BrokerRun(plan, trace).run(),
};
