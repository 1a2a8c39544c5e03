/** Calculates consumer lag per group and topic. Each node reports only the groups that it coordinates. */
import type { Services } from "../../broker/mod.ts";
import { type Committed, totalLag, withLag } from "../lag.ts";

export interface GroupLagRow {
  readonly group: string;
  readonly topic: string;
  readonly lag: number;
}

/** Time limit for calculating the consumer lag of all groups, including any requests to other nodes. */
const ANSWER_MS = 1_000;

/**
 * Returns the consumer lag as one row per group and topic, up to `metrics.group.lag.max` rows.
 * `omitted` counts the rows that are missing because of that limit, a timeout or an unknown end offset. A group that is skipped entirely
 * adds only 1 to `omitted`.
 */
export async function groupLag(services: Services): Promise<{ readonly rows: readonly GroupLagRow[]; readonly omitted: number }> {
  const max = services.settings.metricsGroupLagMax;
  const wanted: { readonly group: string; readonly topic: string; readonly offsets: readonly Committed[] }[] = [];
  let omitted = 0;
  if (max === 0) return { rows: [], omitted };
  const deadline = services.io.deadlines.in("metrics.lag", ANSWER_MS);
  for (const { groupId: group } of services.groups.list().groups) {
    if (wanted.length >= max || services.io.clock.mono() > deadline.at) {
      omitted++;
      continue;
    }
    // Does not wait for pending commits: the next scrape includes them.
    const { topics } = await services.groups.fetch(group, null, false, deadline);
    for (const { topic, partitions } of topics) {
      const count = services.controller.image.topics.get(topic)?.partitions.length ?? 0;
      const offsets = partitions.flatMap(({ partition, committed }) =>
        committed === null || partition >= count ? [] : [{ topic, partition, committed }]
      );
      if (offsets.length === 0) continue;
      if (wanted.length < max) wanted.push({ group, topic, offsets });
      else omitted++;
    }
  }
  // One call for all groups, so that each other node gets only one request.
  const lags = await withLag(services, wanted.flatMap(({ offsets }) => offsets), deadline);
  const rows: GroupLagRow[] = [];
  let next = 0;
  for (const { group, topic, offsets } of wanted) {
    const lag = totalLag(lags.slice(next, next + offsets.length));
    next += offsets.length;
    if (lag === null) omitted++;
    else rows.push({ group, topic, lag });
  }
  return { rows, omitted };
}
