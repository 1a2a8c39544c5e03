/**
 * Creates missing topics when a client requests their metadata (`auto.create.topics.enable`). Concurrent requests for the same topic wait
 * for the same metadata commit.
 */
import type { Deadline } from "../../io/mod.ts";
import type { KafkaErrorName } from "../../protocol/mod.ts";
import { isInternalTopic } from "../../state/mod.ts";
import { kafkaErrorOf } from "../error_mapping.ts";
import type { Client } from "../quotas/quotas.ts";
import { topicChanges } from "../quotas/topic_changes.ts";
import type { Services } from "../services.ts";

/**
 * Creates the missing topics in one metadata change, with the default numbers of partitions and replicas.
 * @returns the error of each topic that could not be created. All other topics exist and are usable.
 */
export async function autoCreate(
  services: Services,
  client: Client,
  names: readonly string[],
  deadline: Deadline,
): Promise<ReadonlyMap<string, KafkaErrorName>> {
  const problems = new Map<string, KafkaErrorName>();
  // Leaves out internal topics: the group coordinator creates its topic itself, with other settings.
  const wanted = names.filter((name) => !isInternalTopic(name) && !services.controller.image.topics.has(name));
  for (const name of names) if (isInternalTopic(name)) problems.set(name, "UNKNOWN_TOPIC_OR_PARTITION");
  if (wanted.length === 0) return problems;
  try {
    const topics = wanted.map((name) => ({ name, partitions: -1, replicationFactor: -1, assignments: [], configs: [] }));
    const rows = await topicChanges(services, client).createTopics(topics, false, deadline);
    for (const [at, row] of rows.entries()) {
      if (!row.ok && row.error !== "TOPIC_ALREADY_EXISTS") problems.set(wanted[at]!, metadataError(row.error));
    }
  } catch (error) {
    const name = metadataError(kafkaErrorOf(error));
    for (const topic of wanted) problems.set(topic, name);
  }
  return problems;
}

/** Replaces temporary errors with LEADER_NOT_AVAILABLE, so that clients repeat the metadata request. */
const metadataError = (error: KafkaErrorName): KafkaErrorName =>
  error === "REQUEST_TIMED_OUT" || error === "NOT_CONTROLLER" || error === "THROTTLING_QUOTA_EXCEEDED" ? "LEADER_NOT_AVAILABLE" : error;
