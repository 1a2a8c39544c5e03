/** Validates topic names by Kafka's rules. Unlike Kafka, Barnabas never uses topic names as file names. */
import { OFFSETS_TOPIC, SCHEMAS_TOPIC, TOPIC_NAME_LENGTH_MAX, TRANSACTIONS_TOPIC } from "../../../protocol/mod.ts";

const LEGAL = /^[a-zA-Z0-9._-]+$/;

/** Returns why the name is invalid, or null. */
export function topicNameProblem(name: string): string | null {
  if (name === "") return "Cannot use an empty topic name";
  if (name === "." || name === "..") return `Cannot use "${name}" as a topic name`;
  if (name.length > TOPIC_NAME_LENGTH_MAX) {
    return `Cannot use a topic name of ${name.length} characters: at most ${TOPIC_NAME_LENGTH_MAX} are allowed`;
  }
  if (!LEGAL.test(name)) return `Cannot use ${JSON.stringify(name)} as a topic name: only letters, digits, ".", "_" and "-" are allowed`;
  return null;
}

/** Topics that brokers create for internal use. Consumers with a wildcard subscription do not receive these topics. */
const internalTopics: ReadonlySet<string> = new Set([OFFSETS_TOPIC, TRANSACTIONS_TOPIC, "__share_group_state"]);
export const isInternalTopic = (name: string): boolean => internalTopics.has(name);

/** Returns whether a topic gains and loses replicas with the cluster, while the cluster has fewer brokers than the topic needs. */
export const growsWithCluster = (name: string): boolean => isInternalTopic(name) || name === SCHEMAS_TOPIC;

/** Name of Kafka's metadata log. No topic can have this name. */
export const RESERVED_TOPIC = "__cluster_metadata";
