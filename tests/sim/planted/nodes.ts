/** Planted bugs of nodes that join a cluster. */
import type { PlantedBug } from "./types.ts";

export const PLANTED: readonly PlantedBug[] = [
  {
    name: "a node gets the id of the node that has joined before it",
    suite: "elastic",
    file: "lib/state/metadata/nodes/decide_nodes.ts",
    line: "nodeId(state.highestNodeId + 1)",
    wrong: "nodeId(Math.max(state.highestNodeId, 4))",
    seedsMax: 20,
  },
];
