/** Planted bugs in planned changes of leaders. Each loses records that were acknowledged with `acks=1`. */
import type { PlantedBug } from "./types.ts";

const suite = "handover";

export const PLANTED: readonly PlantedBug[] = [
  {
    name: "a leader that hands over acknowledges acks=1 before its followers have the records",
    suite,
    file: "lib/replication/partition/partition_state.ts",
    line: "return this.#isHandoverPlanned || this.#isDeparting;",
    wrong: "return false;",
    also: [{
      file: "lib/replication/partition/partition.ts",
      line: "if (!this.hasUncommittedAcks) return [];",
      wrong: "return [];",
    }],
    seedsMax: 20,
  },
  {
    name: "a leader asks for its successor while followers lack acknowledged records",
    suite,
    file: "lib/replication/leader/in_sync_changes.ts",
    line: "if (partition.followersWithoutAcknowledged.length > 0) return null;",
    wrong: "",
    seedsMax: 20,
  },
  {
    name: "the controller elects preferred leaders without asking the current ones",
    suite,
    file: "lib/controller/node_controller.ts",
    line: "if (isUnclean || this.#remote === null) return",
    wrong: "if (true) return",
    seedsMax: 20,
  },
  {
    name: "a node with a full disk hands over while followers lack acknowledged records",
    suite,
    file: "lib/controller/brokers/membership.ts",
    line: 'if (change === "handOver") await this.#drain();',
    wrong: "",
    seedsMax: 400,
  },
  {
    name: "a stopping node hands over while followers lack acknowledged records",
    suite,
    file: "lib/node/stop.ts",
    line: "const behind = await departure.drained(deadline);",
    wrong: "const behind: string[] = [];",
    seedsMax: 200,
  },
];
