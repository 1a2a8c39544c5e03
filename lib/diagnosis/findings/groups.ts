/** The findings about groups that are stuck or far behind. Their lag is no fact of one node, because it needs the leaders of the partitions. */
import type { PartitionName } from "../../broker/mod.ts";
import { type Trouble, TROUBLES } from "../lag/trouble.ts";
import { sampleOf } from "../facts/facts.ts";
import { type Finding, fix, sampleText, wordOf } from "./finding.ts";

const ID_LENGTH_MAX = 200;

const TEXTS = {
  "stuck": {
    state: "stuck",
    impact: "A consumer hangs or crashes at a record. All later records of that partition wait",
    action: "Find the consumer, and check its log",
    setting: "lag.stuck.ms",
  },
  "far-behind": {
    state: "far behind",
    impact: "Records are processed late, and retention may delete them before they are read",
    action: "Check that consumers run, and add some if they are too slow",
    setting: "lag.behind.ms",
  },
};

/** By group id. */
export type GroupTroubles = ReadonlyMap<string, PartitionName & { readonly kind: Trouble; readonly offset: number }>;

/** The commands name the first group of each kind. */
export function groupFindings(troubles: GroupTroubles): Finding[] {
  return TROUBLES.flatMap((kind) => {
    const ids = [...troubles.keys()].filter((id) => troubles.get(id)!.kind === kind);
    if (ids.length === 0) return [];
    const { state, impact, action, setting } = TEXTS[kind];
    const { topic, partition, offset } = troubles.get(ids[0]!)!;
    const groups = sampleText(sampleOf(ids.map((id) => id.slice(0, ID_LENGTH_MAX))), "group");
    return {
      id: `groups-${kind}`,
      severity: "warning",
      nodes: [],
      problem: `${groups} ${ids.length === 1 ? "is" : "are"} ${state}`,
      impact,
      fixes: [
        fix(action, `barnabas group describe ${wordOf(ids[0]!)}`),
        fix("Look at the oldest unread record", `barnabas consume ${topic} --partition ${partition} --from ${offset} --count 1`),
        fix(`If this is normal for the group, add it to the setting "lag.ignored.groups", or raise "${setting}"`),
      ],
    };
  });
}
