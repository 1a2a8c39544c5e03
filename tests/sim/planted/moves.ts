/** Planted bugs in the moves of partitions. */
import type { PlantedBug } from "./types.ts";

const suite = "elastic";

export const PLANTED: readonly PlantedBug[] = [
  {
    name: "a move ends before its new replicas are in sync",
    suite,
    file: "lib/state/metadata/partitions/moves.ts",
    line: "!isMoving(partition) || !newReplicas(partition).every((id) => isr.includes(id))",
    wrong: "!isMoving(partition)",
    also: [{ file: "lib/state/metadata/partitions/moves.ts", line: "Math.max(inSyncBefore, ", wrong: "Math.max(1, " }],
    seedsMax: 100,
  },
  {
    name: "a node keeps the log of a partition that has moved away",
    suite,
    file: "lib/replication/replica_set.ts",
    line: "log.latestEpoch >= state.leaderEpoch",
    wrong: "true",
    seedsMax: 50,
  },
];
