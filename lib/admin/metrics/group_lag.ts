/** Calculates consumer lag per group and topic. Each node reports only the groups that it coordinates. */
import { nextTurn } from "../../io/mod.ts";
import { LATEST, type Services } from "../../broker/mod.ts";
import { toNumberOrInfinity } from "../../protocol/mod.ts";
import type { Committed } from "../lag.ts";
import { leaderOffsets } from "../leaders.ts";

export interface GroupLagRow {
  readonly group: string;
  readonly topic: string;
  readonly lag: number;
}

/** Time limit for calculating the consumer lag of all groups, including any requests to other nodes. */
const ANSWER_MS = 1_000;
/** Number of committed offsets after which the calculation lets other work run. */
const OFFSETS_PER_TURN = 20_000;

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
  /** End offsets by topic and partition. Null while unknown. */
  const ends = new Map<string, Map<number, number | null>>();
  let inTurn = 0;
  const endTurn = () => {
    inTurn = 0;
    return nextTurn(services.io);
  };
  for (const { groupId: group } of services.groups.listLoaded()) {
    if (inTurn >= OFFSETS_PER_TURN) await endTurn();
    if (wanted.length >= max || services.io.clock.mono() > deadline.at) {
      omitted++;
      continue;
    }
    // Does not wait for pending commits: the next scrape includes them.
    const { error, topics } = await services.groups.fetch(group, null, false, deadline);
    if (error !== "NONE") omitted++;
    for (const { topic, partitions } of topics) {
      inTurn += partitions.length;
      const count = services.controller.image.topics.get(topic)?.partitions.length ?? 0;
      const offsets = partitions.flatMap(({ partition, committed }) =>
        committed === null || partition >= count ? [] : [{ topic, partition, committed }]
      );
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
  for (const [at, end] of (await leaderOffsets(services, names, LATEST, deadline)).entries()) {
    if (end.ok) ends.get(names[at]!.topic)!.set(names[at]!.partition, end.value);
  }
  const rows: GroupLagRow[] = [];
  for (const { group, topic, offsets } of wanted) {
    if (inTurn >= OFFSETS_PER_TURN) await endTurn();
    inTurn += offsets.length;
    // Kafka's clients read a negative offset as "no offset".
    const positions = offsets.map(({ partition, committed }) => ({ partition, offset: toNumberOrInfinity(committed.offset) }))
      .filter(({ offset }) => offset >= 0);
    if (positions.length === 0) continue;
    const lag = sumOfLags(positions, ends.get(topic)!);
    if (lag === null) omitted++;
    else rows.push({ group, topic, lag });
  }
  return { rows, omitted };
}

/** Returns the total lag of a group in one topic, or null if an end offset is unknown. */
function sumOfLags(positions: readonly { partition: number; offset: number }[], ends: ReadonlyMap<number, number | null>): number | null {
  let sum = 0;
  for (const { partition, offset } of positions) {
    const end = ends.get(partition) ?? null;
    if (end === null) return null;
    sum += Math.max(0, end - offset);
  }
  return sum;
}
