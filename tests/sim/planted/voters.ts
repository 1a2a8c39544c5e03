/** Planted bugs in the choice of the voters. Those of Raft's membership changes are in `tests/unit/raft/planted_bugs_test.ts`. */
import type { PlantedBug } from "./types.ts";

export const PLANTED: readonly PlantedBug[] = [
  {
    name: "a node that is only a broker becomes a voter",
    suite: "elastic",
    file: "lib/controller/quorum/voter_changes.ts",
    line: "nodes.get(id)?.mayVote === true",
    wrong: "nodes.has(id)",
    seedsMax: 200,
  },
  {
    name: "the controller keeps an even number of voters",
    suite: "elastic",
    file: "lib/controller/quorum/voter_plan.ts",
    line: "count % 2 === 0 ? count - 1 : count",
    wrong: "count",
    seedsMax: 30,
  },
];
