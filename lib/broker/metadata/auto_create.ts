/**
 * Creates missing topics when a client requests their metadata (`auto.create.topics.enable`). Concurrent requests for the same topic wait
 * for the same metadata commit.
 */
import type { KafkaErrorName } from "../../protocol/mod.ts";
import { isInternalTopic } from "../../state/mod.ts";
import { kafkaErrorOf } from "../error_mapping.ts";
import { auditChange } from "../security/access/audit.ts";
import { isAudited } from "../security/access/changes.ts";
import { creationDenial } from "../security/access/rules.ts";
import type { RequestContext } from "../handler.ts";
import { topicChanges } from "../operations/topics.ts";

/**
 * Creates the missing topics in one metadata change, with the default numbers of partitions and replicas.
 * @returns the error of each topic that could not be created. All other topics exist and are usable.
 */
export async function autoCreate(
  context: RequestContext,
  names: readonly string[],
): Promise<ReadonlyMap<string, KafkaErrorName>> {
  const { services, connection, deadline } = context;
  const problems = new Map<string, KafkaErrorName>();
  for (const name of names) {
    // Leaves out internal topics: the group coordinator creates its topic itself, with other settings.
    const problem = creationDenial(context, name) ?? (isInternalTopic(name) ? "UNKNOWN_TOPIC_OR_PARTITION" : null);
    if (problem !== null) problems.set(name, problem);
  }
  const wanted = names.filter((name) => !problems.has(name) && !services.controller.image.topics.has(name));
  if (wanted.length === 0) return problems;
  try {
    const topics = wanted.map((name) => ({ name, partitions: -1, replicationFactor: -1, assignments: [], configs: [] }));
    const rows = await topicChanges(services, connection).createTopics(topics, false, deadline);
    for (const [at, row] of rows.entries()) {
      if (row.ok && isAudited(context)) auditChange(connection, "AutoCreateTopics", { resource: `topic:${wanted[at]}` });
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
