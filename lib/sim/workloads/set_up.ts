/** Creates the topics of a workload. */
import { openAdmin, type TopicPartition } from "../../client/mod.ts";
import type { Client } from "./client.ts";
import { patientOptions } from "./knobs.ts";

/** Delay before topic creation is retried if too few brokers have registered yet. */
const REGISTRATION_MS = 100;

export const partitionsOf = (topic: string, count: number): readonly TopicPartition[] =>
  Array.from({ length: count }, (_, partition) => ({ topic, partition }));

/**
 * Creates a topic, with retries, and adds the change to the history. TOPIC_ALREADY_EXISTS counts as success: no other workload uses the
 * name, so an earlier attempt must have created the topic.
 * @param assignments node ids of the replicas of each partition. By default, the cluster chooses them.
 */
export async function createTopic(
  client: Client,
  topic: string,
  partitions: number,
  configs: Readonly<Record<string, string>> = {},
  assignments?: readonly (readonly number[])[],
): Promise<void> {
  const detail = Object.entries(configs).map(([name, value]) => `${name}=${value}`).join(" ");
  const event = { kind: "changed", change: "createTopic", topic, partition: partitions, detail } as const;
  const complete = client.invoke((invocation) => ({ ...invocation, ...event, outcome: "unknown" }));
  const admin = openAdmin(client.io, patientOptions(client.context));
  let isTooEarly: boolean;
  do {
    isTooEarly = await client.retryUntilOk(async () => {
      const outcome = (await admin.createTopics([{
        name: topic,
        configs,
        ...assignments ? { assignments: new Map(assignments.entries()) } : { partitions },
      }])).get(topic)!;
      if (outcome.ok || outcome.error.error === "TOPIC_ALREADY_EXISTS") return false;
      // Too few nodes of the new cluster have registered yet.
      if (outcome.error.error === "INVALID_REPLICATION_FACTOR" || outcome.error.error === "INVALID_REPLICA_ASSIGNMENT") return true;
      throw outcome.error;
    });
    if (isTooEarly) await client.sleep(REGISTRATION_MS);
  } while (isTooEarly);
  complete((invocation) => ({ ...invocation, ...event, outcome: "ok" }));
  await admin.close();
}
