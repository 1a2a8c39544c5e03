/** Planted bugs in upgrades. */
import type { PlantedBug } from "./types.ts";

export const PLANTED: readonly PlantedBug[] = [
  {
    name: "a new cluster starts at the version level of its first controller",
    suite: "upgrade",
    file: "lib/controller/version_levels.ts",
    line: "Math.min(this.levelMax, ...levels)",
    wrong: "this.levelMax",
    seedsMax: 50,
  },
  {
    name: "the version level rises while a node is unreachable",
    suite: "upgrade",
    file: "lib/controller/version_levels.ts",
    line: "levelOfPeerVersion(introduction.maxVersion) : null,",
    wrong: "levelOfPeerVersion(introduction.maxVersion) : levelMax,",
    seedsMax: 150,
  },
];
