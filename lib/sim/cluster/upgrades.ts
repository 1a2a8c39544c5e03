/** Chooses the executable with which a simulated node starts, and checks that no node gets metadata above its version level. */
import type { RunningNode } from "../../node/mod.ts";
import { VERSION_LEVEL_MAX, VERSION_LEVELS, versionLevel } from "../../state/mod.ts";
import type { Plan } from "../plan.ts";
import type { World } from "../world.ts";

/** The knob for the time from which each start uses the new executable. Absent if no node ever has the old one. */
export const UPGRADE_AT = "faults.upgradeAt";
/** The knob for the node that keeps the old executable until then. The level cannot rise meanwhile, so the others may go back. */
export const OLD_NODE = "faults.oldNode";
/** The knob for the highest version level of the old executable. */
export const OLD_LEVEL = "faults.oldLevel";

/** Returns the highest version level of the executable with which a node starts now. */
export function nextLevelMax(world: World, knobs: Plan["knobs"], id: number): number {
  if (world.now >= (knobs[UPGRADE_AT] ?? 0)) return VERSION_LEVEL_MAX;
  const isOld = id === knobs[OLD_NODE] || world.draws(`executable/${id}`).chance(0.5);
  return isOld ? knobs[OLD_LEVEL] ?? VERSION_LEVELS.first : VERSION_LEVEL_MAX;
}

export function watchVersionLevel(world: World, { controller, services: { nodeId } }: RunningNode): void {
  const { levelMax } = controller.versions;
  let level = versionLevel(controller.image);
  const check = (): void => {
    if (versionLevel(controller.image) > level) world.coveragePoint(`sim.version_level_rose_from_${level}`);
    level = versionLevel(controller.image);
    if (level > levelMax) world.fail(`version level: node ${nodeId} supports level ${levelMax}, but has metadata of level ${level}`);
  };
  check();
  controller.onApplied(check);
}
