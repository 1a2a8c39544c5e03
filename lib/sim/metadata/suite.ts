/**
 * Simulates the cluster metadata: runs the real controller on three or five nodes, with the same faults as the Raft simulation.
 * Half of the runs store the Raft log with the real storage code. The rest use `ModelDisk`, a fake that is four times as fast.
 */
import type { Plan, Suite } from "../plan.ts";
import { runRaft } from "../raft/run.ts";
import { planRaft } from "../raft/swarm.ts";
import { Draws } from "../random.ts";
import { METADATA } from "./member.ts";

const REAL_STORE_FRACTION = 0.5;

function planMetadata(seed: number): Plan {
  const plan = planRaft(seed);
  const isReal = new Draws(seed, "plan/store").chance(REAL_STORE_FRACTION);
  return { ...plan, suite: "metadata", knobs: isReal ? { ...plan.knobs, realStore: 1 } : plan.knobs };
}

export const metadataSuite: Suite = { name: "metadata", plan: planMetadata, run: (plan, trace) => runRaft(METADATA, plan, trace) };
