/** Calculates the lag of consumer groups by topic, for the partitions on this node. A setting limits the number of rows. */
import { toNumberOrInfinity } from "../../protocol/mod.ts";
import type { Services } from "../../broker/mod.ts";

export interface GroupLagRow {
  readonly group: string;
  readonly topic: string;
  readonly lag: number;
}

const ANSWER_MS = 1_000;

/**
 * Returns one row with the lag for each group and topic. `omitted` counts the rows and whole groups that were skipped because the row limit
 * or the time limit was reached.
 */
export async function groupLag(services: Services): Promise<{ readonly rows: readonly GroupLagRow[]; readonly omitted: number }> {
  const max = services.settings.metricsGroupLagMax;
  const rows: GroupLagRow[] = [];
  let omitted = 0;
  if (max === 0) return { rows, omitted };
  const deadline = services.io.deadlines.in("metrics.lag", ANSWER_MS);
  for (const { groupId: group } of services.groups.list().groups) {
    if (rows.length >= max || services.io.clock.mono() > deadline.at) {
      omitted++;
      continue;
    }
    // Does not wait for pending commits: the next scrape includes them.
    const { topics } = await services.groups.fetch(group, null, false, deadline);
    for (const { topic, partitions } of topics) {
      let lag = 0;
      let isKnown = false;
      for (const { partition, committed } of partitions) {
        const end = services.partitions.byName(topic, partition)?.highWatermark;
        if (committed === null || end === undefined) continue;
        isKnown = true;
        lag += Math.max(0, end - toNumberOrInfinity(committed.offset));
      }
      // Skips partitions on other nodes: those nodes report the lag.
      if (!isKnown) continue;
      if (rows.length < max) rows.push({ group, topic, lag });
      else omitted++;
    }
  }
  return { rows, omitted };
}
