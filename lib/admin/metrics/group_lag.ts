/** Calculates consumer lag per group and topic. Each node reports only the groups that it coordinates. */
import { nextTurn } from "../../io/mod.ts";
import { type Committed, committedOffsets, LATEST, leaderOffsets, NODE_CALLER, type Services } from "../../broker/mod.ts";
import { lagOf, totalLag } from "../../protocol/mod.ts";

export interface GroupLagRow {
  readonly group: string;
  readonly topic: string;
  readonly lag: number;
}

/** Time limit for calculating the consumer lag of all groups, including any requests to other nodes. */
const ANSWER_MS = 1_000;
/** Number of committed offsets after which the calculation lets other work run. */
const OFFSETS_PER_TURN = 10_000;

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
  const call = { caller: NODE_CALLER, deadline: services.io.deadlines.in("metrics.lag", ANSWER_MS) };
  /** End offsets by topic and partition. Null while unknown. */
  const ends = new Map<string, Map<number, number | null>>();
  let offsetsThisTurn = 0;
  const endTurn = () => {
    offsetsThisTurn = 0;
    return nextTurn(services.io);
  };
  for (const { groupId: group } of services.groups.listLoaded()) {
    if (offsetsThisTurn >= OFFSETS_PER_TURN) await endTurn();
    if (wanted.length >= max || services.io.clock.mono() > call.deadline.at) {
      omitted++;
      continue;
    }
    // Does not wait for pending commits: the next scrape includes them.
    const { error, offsets: all } = await committedOffsets(services, group, call, false);
    if (error !== "NONE") omitted++;
    offsetsThisTurn += all.length;
    for (const [topic, own] of Map.groupBy(all, ({ topic }) => topic)) {
      const count = services.controller.image.topics.get(topic)?.partitions.length ?? 0;
      const offsets = own.filter(({ partition }) => partition < count);
      if (offsets.length === 0) continue;
      if (wanted.length >= max) {
        omitted++;
        continue;
      }
      wanted.push({ group, topic, offsets });
      const ofTopic = ends.get(topic) ?? new Map<number, number | null>();
      for (const { partition } of offsets) ofTopic.set(partition, null);
      ends.set(topic, ofTopic);
    }
  }
  // One call for all groups, so that each other node gets only one request.
  const names = [...ends].flatMap(([topic, ofTopic]) => Array.from(ofTopic.keys(), (partition) => ({ topic, partition })));
  for (const [at, end] of (await leaderOffsets(services, names, LATEST, call)).entries()) {
    if (end.ok) ends.get(names[at]!.topic)!.set(names[at]!.partition, end.value);
  }
  const rows: GroupLagRow[] = [];
  for (const { group, topic, offsets } of wanted) {
    if (offsetsThisTurn >= OFFSETS_PER_TURN) await endTurn();
    offsetsThisTurn += offsets.length;
    const ofTopic = ends.get(topic)!;
    const lag = totalLag(offsets.map(({ partition, committed }) => ({ lag: lagOf(committed.offset, ofTopic.get(partition) ?? null) })));
    if (lag === null) omitted++;
    else rows.push({ group, topic, lag });
  }
  return { rows, omitted };
}
