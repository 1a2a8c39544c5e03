/** Sends requests about partitions to their leaders: one request per broker. Finds the new leader if a partition has moved. */
import type { Deadline } from "../../io/mod.ts";
import { partitionKey } from "../../protocol/mod.ts";
import { failureOf, KafkaError } from "../errors.ts";
import type { Outcome, PartitionOutcome } from "../admin_types.ts";
import type { Cluster, TopicPartition } from "../types.ts";
import { eachOutcome, failedWith, noAnswer } from "./outcomes.ts";

/** Groups items by topic, as Kafka's requests require. */
export function byTopic<Item extends TopicPartition>(
  items: readonly Item[],
): readonly (readonly [topic: string, items: readonly Item[]])[] {
  return [...Map.groupBy(items, ({ topic }) => topic)];
}

/**
 * Calls `attempt` for each partition leader. Returns one outcome per item, in the order of `items`.
 * @param action for error messages, for example `delete records of`.
 * @param attempt sends one request with the given items to a broker, and returns their outcomes by `partitionKey`.
 */
export async function atLeaders<Item extends TopicPartition, T>(
  cluster: Cluster,
  deadline: Deadline,
  action: string,
  items: readonly Item[],
  attempt: (node: number, items: readonly Item[]) => Promise<ReadonlyMap<string, Outcome<T>>>,
): Promise<readonly PartitionOutcome<T>[]> {
  const outcomes = await eachOutcome(cluster, deadline, items, async (pending) => {
    const { rows, byLeader } = await leadersOf<Item, T>(cluster, deadline, action, pending);
    await Promise.all([...byLeader].map(async ([node, itemsOfNode]) => {
      const answers = await attempt(node, itemsOfNode).catch((error) => {
        if (!(error instanceof KafkaError)) throw error;
        return new Map(itemsOfNode.map((item) => [partitionKey(item), failedWith<T>(error)]));
      });
      for (const item of itemsOfNode) {
        const row = answers.get(partitionKey(item)) ?? noAnswer(`${action} "${item.topic}-${item.partition}"`);
        rows.set(partitionKey(item), row);
        if (!row.ok && row.error.retriable) cluster.forgetTopic(item.topic);
      }
    }));
    return pending.map((item) => rows.get(partitionKey(item))!);
  });
  return items.map(({ topic, partition }, i) => ({ topic, partition, ...outcomes[i]! }));
}

async function leadersOf<Item extends TopicPartition, T>(cluster: Cluster, deadline: Deadline, action: string, items: readonly Item[]) {
  const topics = await cluster.topics(items.map(({ topic }) => topic), deadline);
  const rows = new Map<string, Outcome<T>>();
  const byLeader = new Map<number, Item[]>();
  for (const item of items) {
    const topic = topics.get(item.topic)!;
    const view = topic instanceof KafkaError ? topic : topic.partitions.find(({ partition }) => partition === item.partition);
    const name = `${action} "${item.topic}-${item.partition}"`;
    if (view instanceof KafkaError) rows.set(partitionKey(item), failedWith(failureOf(view.error, name)));
    else if (view === undefined || view.leader < 0) {
      cluster.forgetTopic(item.topic);
      const error = view === undefined ? "UNKNOWN_TOPIC_OR_PARTITION" : "LEADER_NOT_AVAILABLE";
      rows.set(partitionKey(item), failedWith(failureOf(error, name)));
    } else if (byLeader.get(view.leader)?.push(item) === undefined) byLeader.set(view.leader, [item]);
  }
  return { rows, byLeader };
}
