/** Collects the groups or transactions of all brokers. Starts again if a coordinator moves meanwhile, because the list could omit its items. */
import type { Deadline } from "../../io/mod.ts";
import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from "../../protocol/mod.ts";
import { KafkaError } from "../errors.ts";
import type { Cluster } from "../types.ts";

/** Internal topics whose partition leaders are the coordinators. */
const TOPICS = { groups: OFFSETS_TOPIC, transactions: TRANSACTIONS_TOPIC } as const;

/**
 * Calls `attempt` for each broker, and returns the items of all brokers.
 * @throws {KafkaError} if a broker or a coordinator is not available until the deadline.
 */
export function atAllCoordinators<T>(
  cluster: Cluster,
  what: keyof typeof TOPICS,
  deadline: Deadline,
  attempt: (node: number) => Promise<readonly T[]>,
): Promise<readonly T[]> {
  return cluster.retry(deadline, async () => {
    const before = await leadersOf(cluster, what, deadline);
    const lists = await Promise.all((await cluster.nodes(deadline)).map(({ id }) => attempt(id)));
    if (await leadersOf(cluster, what, deadline) === before) return lists.flat();
    throw new KafkaError("NOT_COORDINATOR", `Cannot list all ${what}: a coordinator has moved to another broker`);
  });
}

/** Returns the current leaders and leader epochs of the internal topic as a string. @throws {KafkaError} if a leader is missing. */
async function leadersOf(cluster: Cluster, what: keyof typeof TOPICS, deadline: Deadline): Promise<string> {
  const name = TOPICS[what];
  cluster.forgetTopic(name);
  const topic = (await cluster.topics([name], deadline)).get(name)!;
  // The topic does not exist yet, or this client has no permission to describe it.
  if (topic instanceof KafkaError) return "";
  const leaderless = topic.partitions.find(({ leader }) => leader < 0);
  if (leaderless !== undefined) {
    throw new KafkaError("COORDINATOR_NOT_AVAILABLE", `Cannot list all ${what}: "${name}-${leaderless.partition}" has no leader`);
  }
  return topic.partitions.map(({ leader, leaderEpoch }) => `${leader}/${leaderEpoch}`).join();
}
