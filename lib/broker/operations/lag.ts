/** Calculates consumer lag from the committed offsets on this node, and the end offsets that the ListOffsets handler reports. */
import { InvariantBroken } from "../../base/mod.ts";
import { errorName, type Int64, type KafkaErrorName, lagOf, ListOffsets, type NodeId, partitionKey } from "../../protocol/mod.ts";
import type { CommittedOffset } from "../../state/groups/mod.ts";
import { refused, type Result } from "../../state/mod.ts";
import type { Call } from "../call.ts";
import type { Services } from "../services.ts";
import { leaderOf, type PartitionName } from "./led_partition.ts";
import { LATEST } from "./offset_lookup.ts";

const LIST_OFFSETS_VERSION = 7;

export interface Committed extends PartitionName {
  readonly committed: CommittedOffset;
}

export interface PartitionLag extends Committed {
  /** High watermark of the partition. Null if the leader does not report it before the deadline. */
  readonly endOffset: number | null;
  /** Number of unread records. Null if the end is unknown. */
  readonly lag: number | null;
}

/**
 * Returns the offsets of a group that this node coordinates. Omits negative offsets, which Kafka's clients read as "no offset".
 * @param waitsForCommits whether to wait for pending commits first.
 */
export async function committedOffsets(
  { groups }: Services,
  groupId: string,
  { deadline }: Call,
  waitsForCommits = true,
): Promise<{ readonly error: KafkaErrorName; readonly offsets: readonly Committed[] }> {
  const { error, topics } = await groups.fetch(groupId, null, waitsForCommits, deadline);
  const offsets = topics.flatMap(({ topic, partitions }) =>
    partitions.flatMap(({ partition, committed }) => committed === null || committed.offset < 0 ? [] : [{ topic, partition, committed }])
  );
  return { error, offsets };
}

/** Adds the end of the partition and the lag to each committed offset. */
export async function withLag(services: Services, rows: readonly Committed[], call: Call): Promise<readonly PartitionLag[]> {
  const ends = await leaderOffsets(services, rows, LATEST, call);
  return rows.map((row, at) => {
    const endOffset = ends[at]!.ok ? ends[at]!.value : null;
    return { ...row, endOffset, lag: lagOf(row.committed.offset, endOffset) };
  });
}

/**
 * Looks up the offset for `timestamp` (or `EARLIEST` or `LATEST`) in each partition. Each leader gets a request of its own, so that a
 * silent leader causes errors only for its own partitions.
 * @param isCommittedOnly whether the partitions end at their last stable offset.
 * @returns the offsets in the order of `partitions`, with -1 where no record matches.
 */
export async function leaderOffsets(
  services: Services,
  partitions: readonly PartitionName[],
  timestamp: Int64,
  call: Call,
  isCommittedOnly = false,
): Promise<readonly Result<number>[]> {
  const rows = new Map<string, Result<number>>();
  const led: (PartitionName & { readonly node: NodeId })[] = [];
  // Removes duplicates, because ListOffsets rejects them.
  for (const [key, name] of new Map(partitions.map((name) => [partitionKey(name), name]))) {
    const leader = leaderOf(services, name);
    if (leader.ok) led.push({ ...name, node: leader.value });
    else rows.set(key, leader);
  }
  await Promise.all(Array.from(Map.groupBy(led, ({ node }) => node), async ([node, names]) => {
    const topics = Array.from(Map.groupBy(names, ({ topic }) => topic), ([name, own]) => ({
      name,
      partitions: own.map(({ partition }) => ({ partitionIndex: partition, currentLeaderEpoch: -1, timestamp })),
    }));
    try {
      const request = { replicaId: -1, isolationLevel: isCommittedOnly ? 1 : 0, topics, timeoutMs: 0 };
      const found = await services.execute(ListOffsets, LIST_OFFSETS_VERSION, request, call, ({ topics }) => topics);
      for (const { name: topic, partitions } of found) {
        for (const { partitionIndex: partition, errorCode, offset = -1 } of partitions) {
          const name = { topic, partition };
          const row = errorCode === 0
            ? { ok: true, value: offset } as const
            : unavailable(name, `node ${node} returned ${errorName(errorCode)}`);
          rows.set(partitionKey(name), row);
        }
      }
    } catch (error) {
      if (!(error instanceof Error) || error instanceof InvariantBroken) throw error;
      for (const name of names) rows.set(partitionKey(name), unavailable(name, error.message));
    }
  }));
  return partitions.map((name) => rows.get(partitionKey(name))!);
}

const unavailable = ({ topic, partition }: PartitionName, reason: string): Result<number> =>
  refused("LEADER_NOT_AVAILABLE", `Cannot get the offsets of partition ${partition} of "${topic}": ${reason}; retry in a moment`);
