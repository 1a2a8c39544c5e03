/**
 * Creates missing topics when a client requests their metadata (`auto.create.topics.enable`). Concurrent requests for the same topic wait
 * for the same metadata commit.
 */
import { type KafkaErrorName, OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from "../../protocol/mod.ts";
import { isInternalTopic } from "../../state/mod.ts";
import { kafkaErrorOf } from "../error_mapping.ts";
import { auditChange } from "../security/access/audit.ts";
import { isAudited } from "../security/access/changes.ts";
import { creationDenial } from "../security/access/rules.ts";
import type { RequestContext } from "../handler.ts";
import { topicChanges } from "../operations/topics.ts";

/**
 * Creates the missing topics. Internal topics get the settings of their coordinators, and all others the defaults.
 * @returns the error of each topic that could not be created. All other topics exist and are usable.
 */
export async function autoCreate(
  context: RequestContext,
  names: readonly string[],
): Promise<ReadonlyMap<string, KafkaErrorName>> {
  const { services, connection, deadline } = context;
  const problems = new Map<string, KafkaErrorName>();
  for (const name of names) {
    const problem = creationDenial(context, name);
    if (problem !== null) problems.set(name, problem);
  }
  const report = (name: string, outcome: KafkaErrorName): void => {
    if (outcome === "NONE" && isAudited(context)) auditChange(connection, "AutoCreateTopics", { resource: `topic:${name}` });
    if (outcome !== "NONE" && outcome !== "TOPIC_ALREADY_EXISTS") problems.set(name, metadataError(outcome));
  };
  const wanted = names.filter((name) => !problems.has(name) && !services.controller.image.topics.has(name));
  try {
    for (const [name, coordinator] of [[OFFSETS_TOPIC, services.groups], [TRANSACTIONS_TOPIC, services.transactions]] as const) {
      if (wanted.includes(name)) report(name, await coordinator.ensureTopic(deadline));
    }
    const topics = wanted.filter((name) => !isInternalTopic(name))
      .map((name) => ({ name, partitions: -1, replicationFactor: -1, assignments: [], configs: [] }));
    const rows = topics.length === 0 ? [] : await topicChanges(services, connection).createTopics(topics, false, deadline);
    for (const [at, row] of rows.entries()) report(topics[at]!.name, row.ok ? "NONE" : row.error);
  } catch (error) {
    for (const name of wanted) report(name, kafkaErrorOf(error));
  }
  return problems;
}

const TEMPORARY_ERRORS: readonly KafkaErrorName[] = [
  "REQUEST_TIMED_OUT",
  "NOT_CONTROLLER",
  "THROTTLING_QUOTA_EXCEEDED",
  "COORDINATOR_NOT_AVAILABLE",
];

/** Replaces temporary errors with LEADER_NOT_AVAILABLE, so that clients repeat the metadata request. */
const metadataError = (error: KafkaErrorName): KafkaErrorName => TEMPORARY_ERRORS.includes(error) ? "LEADER_NOT_AVAILABLE" : error;
