/** Planted bugs in balancing and in the removal of nodes. */
import type { PlantedBug } from "./types.ts";

export const PLANTED: readonly PlantedBug[] = [
  {
    name: "balancing moves replicas back and forth between brokers that are equally good",
    suite: "elastic",
    file: "lib/state/balance/goals.ts",
    line: "(from, to) => all.gain(from, to) > 0,",
    wrong: "(from, to) => all.gain(from, to) >= 0,",
    seedsMax: 30,
  },
  {
    name: "a removal forgets the partitions that the node leads",
    suite: "elastic",
    file: "lib/state/balance/evacuation.ts",
    line: "&& !isStuck) continue;",
    wrong: "&& !isStuck || node === image.leader) continue;",
    seedsMax: 30,
  },
];
