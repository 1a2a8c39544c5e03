/**
 * The runs of the cluster suite with a rolling upgrade. The cluster starts at an older version level, and nodes are upgraded and go back while
 * faults happen. Then all are upgraded, and the level rises. Each node has its own rack, and consumers read from one of these racks.
 */
import { VERSION_LEVEL_MAX, VERSION_LEVELS } from "../../state/mod.ts";
import { RACKS } from "../broker/knobs.ts";
import { BrokerRun } from "../broker/run.ts";
import type { Fault, Plan, Suite } from "../plan.ts";
import { Draws } from "../random.ts";
import { clusterSuite } from "./suite.ts";
import { OLD_LEVEL, OLD_NODE, UPGRADE_AT } from "./upgrades.ts";

/** Fraction of runs that start at the highest level. Only then do consumers read from followers during all faults. */
const UPGRADED_CHANCE = 0.4;

export const upgradeSuite: Suite = {
  name: "upgrade",

  plan(seed: number): Plan {
    const { knobs, workloads, faults, ...rest } = clusterSuite.plan(seed);
    const { nodes, horizonMs } = rest;
    const draws = new Draws(seed, "plan/upgrade");
    const upgradeAt = draws.chance(UPGRADED_CHANCE) ? 0 : Math.ceil(draws.between(0.2, 0.5) * horizonMs);
    const restart = (node: number, at: number): Fault => ({
      kind: draws.pick(["stop", "kill"] as const),
      at: Math.ceil(at),
      node,
      forMs: 50,
    });
    const early = Array.from({ length: nodes }, () => restart(1 + draws.below(nodes), draws.between(0, upgradeAt)));
    const rolling = Array.from({ length: nodes }, (_, at) => restart(at + 1, upgradeAt + at * draws.between(100, 600)));
    const upgrade = {
      [UPGRADE_AT]: upgradeAt,
      [OLD_NODE]: 1 + draws.below(nodes),
      [OLD_LEVEL]: VERSION_LEVELS.first + new Draws(seed, "plan/old_level").below(VERSION_LEVEL_MAX - VERSION_LEVELS.first),
      "version.level.delay.ms": draws.below(1_000),
    };
    return {
      ...rest,
      suite: "upgrade",
      knobs: { ...knobs, [RACKS]: 1, ...upgradeAt > 0 && upgrade },
      workloads: workloads.map((workload) => ({ ...workload, knobs: { ...workload.knobs, rack: 1 + draws.below(nodes) } })),
      faults: upgradeAt === 0 ? faults : [...faults, ...early, ...rolling].sort((a, b) => a.at - b.at),
    };
  },

  run: (plan, trace = false) => new BrokerRun(plan, trace).run(),
};
