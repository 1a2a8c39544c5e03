/** Finds under-replicated and leaderless partitions, together with their eligible leader replicas. */
import { DescribeTopicPartitions } from "../../protocol/mod.ts";
import type { Deadline } from "../../io/mod.ts";
import type { Cluster, TopicView } from "../../client/mod.ts";
import type { Clients } from "../context.ts";
import type { Output } from "../output.ts";

export interface ImpairedPartition {
  readonly topic: string;
  readonly partition: number;
  /** Node id of the leader, or -1 if there is none. */
  readonly leader: number;
  readonly inSync: readonly number[];
  readonly outOfSync: readonly number[];
  /** Replicas that are not in sync, but have all committed records (KIP-966). Null if the cluster does not report them. */
  readonly eligible: readonly number[] | null;
}

/** Returns all partitions that have no leader, or a replica that is not in sync. */
export async function impairedPartitions(
  clients: Clients,
  topics: readonly TopicView[],
  deadline: Deadline,
): Promise<readonly ImpairedPartition[]> {
  const found = topics.flatMap(({ name: topic, partitions }) =>
    partitions.filter(({ leader, isr, replicas }) => leader < 0 || isr.length < replicas.length).map((partition) => ({
      topic,
      ...partition,
    }))
  );
  if (found.length === 0) return [];
  const eligible = await eligibleReplicas(await clients.cluster(), [...new Set(found.map(({ topic }) => topic))], deadline);
  return found.map(({ topic, partition, leader, isr, replicas }) => ({
    topic,
    partition,
    leader,
    inSync: isr,
    outOfSync: replicas.filter((id) => !isr.includes(id)),
    eligible: eligible?.get(`${topic}-${partition}`) ?? null,
  }));
}

/** Returns the eligible leader replicas by partition. Returns null if the brokers are too old to report them. */
async function eligibleReplicas(cluster: Cluster, topics: readonly string[], deadline: Deadline) {
  if (await cluster.versionOf("any", DescribeTopicPartitions, deadline) === null) return null;
  const eligible = new Map<string, readonly number[]>();
  let cursor: { readonly topicName: string; readonly partitionIndex: number } | null = null;
  do {
    const reply: Awaited<ReturnType<typeof page>> = await page(cluster, topics, cursor, deadline);
    for (const { name, partitions } of reply.topics) {
      for (const { partitionIndex, eligibleLeaderReplicas } of partitions) {
        eligible.set(`${name}-${partitionIndex}`, eligibleLeaderReplicas ?? []);
      }
    }
    cursor = reply.nextCursor ?? null;
  } while (cursor !== null);
  return eligible;
}

const page = (
  cluster: Cluster,
  topics: readonly string[],
  cursor: { readonly topicName: string; readonly partitionIndex: number } | null,
  deadline: Deadline,
) => cluster.call("any", DescribeTopicPartitions, { topics: topics.map((name) => ({ name })), cursor }, { deadline });

const ROWS_MAX = 20;

/** Formats the partitions as a table with at most 20 rows. Partitions without a leader come first. */
export function impairedTable(out: Output, partitions: readonly ImpairedPartition[]): string {
  const table = out.table(
    [{ title: "PARTITION" }, { title: "LEADER", align: "right" }, { title: "IN SYNC" }, { title: "OUT OF SYNC" }, { title: "ELIGIBLE" }],
    partitions.toSorted((a, b) => Number(b.leader < 0) - Number(a.leader < 0)).slice(0, ROWS_MAX).map((
      { topic, partition, leader, inSync, outOfSync, eligible },
    ) => [
      `${topic}-${partition}`,
      leader < 0 ? "none" : leader,
      inSync.join(","),
      outOfSync.join(","),
      eligible?.join(",") ?? null,
    ]),
  );
  return partitions.length > ROWS_MAX ? `${table}… and ${partitions.length - ROWS_MAX} more: see --json\n` : table;
}
