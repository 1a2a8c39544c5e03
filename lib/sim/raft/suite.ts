/** The simulation of Raft (raft suite): runs the real Raft code on three or five nodes, with a simulated network and simulated disks. */
import type { Suite } from "../plan.ts";
import { LEDGER } from "./ledger_member.ts";
import { runRaft } from "./run.ts";
import { planRaft } from "./swarm.ts";

export const raftSuite: Suite = { name: "raft", plan: planRaft, run: (plan, trace) => runRaft(LEDGER, plan, trace) };
