/** Facts about topics that brokers and clients share. */

/** Maximum length of a topic name. Valid names contain only ASCII characters, so this is also their maximum size in bytes. */
export const TOPIC_NAME_LENGTH_MAX = 249;

/** Internal topic in which group coordinators store groups and their committed offsets. */
export const OFFSETS_TOPIC = "__consumer_offsets";
/** Internal topic in which transaction coordinators store the states of transactions. */
export const TRANSACTIONS_TOPIC = "__transaction_state";
/** Topic of the schema registry. It is not internal, so that backups and mirrors copy it. */
export const SCHEMAS_TOPIC = "_schemas";

/** Name of the topic setting with which an administrator accepts the loss of the content of one of the three topics above. */
export const ALLOW_LOSS_CONFIG = "allow.loss.of";

/** Name of the topic and broker setting for the number of in-sync replicas that a write with acks=all needs. */
export const MIN_IN_SYNC_CONFIG = "min.insync.replicas";

/** The value of `min.insync.replicas` for a topic, or null if neither the topic nor the brokers set it. */
export type ConfiguredMinInSync = number | null;

/** Returns the minimum if `min.insync.replicas` is not set: two copies of each record, unless one failure would then stop all writes. */
export const defaultMinInSync = (replicaCount: number): number => replicaCount >= 3 ? 2 : 1;

/**
 * Returns the number of in-sync replicas that a partition needs to commit records. The controller and the leader must agree on it (KIP-966).
 * It never exceeds the number of replicas, so a partition with one replica stays writable with any setting. Replicas that a move adds,
 * or that have never been in sync, do not count.
 */
export function effectiveMinInSync(
  configured: ConfiguredMinInSync,
  { replicas, adding, neverInSync }: {
    readonly replicas: readonly number[];
    readonly adding?: readonly number[] | undefined;
    readonly neverInSync?: readonly number[] | undefined;
  },
): number {
  const original = replicas.length - (adding?.length ?? 0);
  const missing = neverInSync?.filter((id) => replicas.includes(id) && !adding?.includes(id)).length ?? 0;
  return Math.min(configured ?? defaultMinInSync(original), Math.max(1, original - missing));
}

/** Names of the headers that say where a dead letter comes from. Their values are text (KIP-1191). */
export const DEAD_LETTER_HEADERS = {
  topic: "__dlq.errors.topic",
  partition: "__dlq.errors.partition",
  offset: "__dlq.errors.offset",
  group: "__dlq.errors.group",
  deliveryCount: "__dlq.errors.delivery.count",
  message: "__dlq.errors.message",
} as const;
