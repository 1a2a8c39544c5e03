/** Planted bugs that let replicas differ after an unclean election, or let clients read an outdated follower. */
import type { PlantedBug } from "./types.ts";

export const PLANTED: readonly PlantedBug[] = [
  {
    name: "a follower keeps its compacted log after an unclean election",
    suite: "unclean",
    file: "lib/replication/follower/copy_plan.ts",
    line: "if (log.isCompacted && !isEmpty(log)) return true;",
    wrong: "if (log.isCompacted && !isEmpty(log)) return false;",
    seedsMax: 200,
  },
  {
    name: "a follower sets aside only the records above its high watermark",
    suite: "unclean",
    file: "lib/replication/follower/follower_log.ts",
    line: "offset: keptFrom",
    wrong: "offset: Math.max(keptFrom, highWatermark)",
    seedsMax: 100,
  },
  {
    name: "a follower serves reads before its new leader has confirmed its records",
    suite: "unclean",
    file: "lib/replication/partition/partition.ts",
    line: "this.#state.hasLeadersRecords && ",
    wrong: "",
    seedsMax: 500,
  },
  {
    name: "a forwarding node returns its own records despite a diverging epoch",
    suite: "unclean",
    file: "lib/broker/forwarding/local_reads.ts",
    line: " || (leaderRow.divergingEpoch?.epoch ?? -1) >= 0",
    wrong: "",
    seedsMax: 200,
  },
  {
    name: "a forwarding node answers from its own replica despite the leader's error",
    suite: "unclean",
    file: "lib/broker/forwarding/local_reads.ts",
    line: "if (leaderRow.errorCode === 0) {",
    wrong: `const { highWatermark, lastStableOffset, logStartOffset } = row;
    if (leaderRow.errorCode !== 0) leaderRow = { ...leaderRow, errorCode: 0, highWatermark, lastStableOffset, logStartOffset };
    if (leaderRow.errorCode === 0) {`,
    seedsMax: 300,
  },
];
