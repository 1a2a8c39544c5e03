/** Finds under-replicated and offline partitions, together with their eligible leader replicas. */
import { DescribeTopicPartitions } from "../../protocol/mod.ts";
import type { Deadline } from "../../io/mod.ts";
import type { Cluster, TopicView } from "../../client/mod.ts";
import type { Clients } from "../framework/context.ts";
import type { Output } from "../framework/output.ts";

export interface ImpairedPartition {
  readonly topic: string;
  readonly partition: number;
  /** Node id of the leader, or -1 if there is none. */
  readonly leader: number;
  /** Whether clients cannot use the partition. */
  readonly isOffline: boolean;
  readonly inSync: readonly number[];
  readonly outOfSync: readonly number[];
  /** Replicas that are not in sync, but have all committed records (KIP-966). Null if the cluster does not report them. */
  readonly eligible: readonly number[] | null;
}

type Replicas = Pick<TopicView["partitions"][number], "leader" | "isr" | "offlineReplicas">;

/** Returns whether the partition has no leader, or all its in-sync replicas are offline, for example because files are missing. */
export function isOffline({ leader, isr, offlineReplicas }: Replicas): boolean {
  return leader < 0 || offlineReplicas !== undefined && isr.every((id) => offlineReplicas.includes(id));
}

/** Returns the text for the LEADER column of a table. */
export function leaderText(partition: { readonly leader: number; readonly isOffline: boolean }): string | number {
  if (partition.leader < 0) return "none";
  return partition.isOffline ? `${partition.leader} (offline)` : partition.leader;
}

/** Returns all partitions that are offline, or have a replica that is not in sync. */
export async function impairedPartitions(
  clients: Clients,
  topics: readonly TopicView[],
  deadline: Deadline,
): Promise<readonly ImpairedPartition[]> {
  const found = topics.flatMap(({ name: topic, partitions }) =>
    partitions.filter((one) => isOffline(one) || one.isr.length < one.replicas.length).map((partition) => ({
      topic,
      ...partition,
    }))
  );
  if (found.length === 0) return [];
  const eligible = await eligibleReplicas(await clients.cluster(), [...new Set(found.map(({ topic }) => topic))], deadline);
  return found.map(({ topic, partition, leader, isr, replicas, ...rest }) => ({
    topic,
    partition,
    leader,
    isOffline: isOffline({ leader, isr, ...rest }),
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

/** Formats the partitions as a table with at most 20 rows. Offline partitions come first. */
export function impairedTable(out: Output, partitions: readonly ImpairedPartition[]): string {
  const table = out.table(
    [{ title: "PARTITION" }, { title: "LEADER", align: "right" }, { title: "IN SYNC" }, { title: "OUT OF SYNC" }, { title: "ELIGIBLE" }],
    partitions.toSorted((a, b) => Number(b.isOffline) - Number(a.isOffline)).slice(0, ROWS_MAX).map((
      { topic, partition, inSync, outOfSync, eligible, ...state },
    ) => [
      `${topic}-${partition}`,
      leaderText(state),
      inSync.join(","),
      outOfSync.join(","),
      eligible?.join(",") ?? null,
    ]),
  );
  return partitions.length > ROWS_MAX ? `${table}… and ${partitions.length - ROWS_MAX} more: see --json\n` : table;
}
