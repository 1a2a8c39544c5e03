/** Planted bugs that let replicas differ after an unclean election. */
import type { PlantedBug } from "./types.ts";

export const PLANTED: readonly PlantedBug[] = [
  {
    name: "a follower only truncates lost records that compaction has used",
    tier: "unclean",
    file: "lib/replication/copy_plan.ts",
    line: "return sparseTo > logStartOffset && offset < highWatermark;",
    wrong: "return false;",
    seedsMax: 200,
  },
];
