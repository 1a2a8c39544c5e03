/**
 * Protects the topics in which the cluster stores its own state: schemas, committed offsets and transactions. All entry points reach these
 * rules through the controller. Source: docs/decisions/71_protected_topics.md.
 */
import { ALLOW_LOSS_CONFIG, OFFSETS_TOPIC, SCHEMAS_TOPIC, TRANSACTIONS_TOPIC } from "../../../protocol/mod.ts";
import type { TopicImage } from "../image.ts";

interface Protection {
  /** The value of `allow.loss.of` that ends the protection. */
  readonly content: string;
  readonly stores: string;
  /** The consequence of a deletion. */
  readonly loss: string;
  /** The usual way to remove a part of the content. */
  readonly instead: string;
}

const PROTECTIONS: ReadonlyMap<string, Protection> = new Map([
  [SCHEMAS_TOPIC, {
    content: "schemas",
    stores: "the schema registry",
    loss: "all schemas would be lost, and new schemas would get the ids that existing records carry",
    instead: 'To delete one subject, run "barnabas schema delete"',
  }],
  [OFFSETS_TOPIC, {
    content: "offsets",
    stores: "the consumer groups",
    loss: "all groups would lose their committed offsets, and would skip records or read them again",
    instead: 'To delete one group, run "barnabas group delete"',
  }],
  [TRANSACTIONS_TOPIC, {
    content: "transactions",
    stores: "the state of all transactions",
    loss: "open transactions would hang, and committed ones could stay incomplete",
    instead: 'To end one transaction, run "barnabas transaction abort"',
  }],
]);

/** The value of `allow.loss.of` for a topic that has one replica on purpose. It ends no protection. */
export const ONLY_REPLICA = "only-replica";

export const isProtectedTopic = (name: string): boolean => PROTECTIONS.has(name);

/** Returns whether an administrator has ended the protection of a topic. */
export function allowsLoss({ name, configs }: Pick<TopicImage, "name" | "configs">): boolean {
  return isProtectedTopic(name) && configs.get(ALLOW_LOSS_CONFIG)?.trim() === PROTECTIONS.get(name)!.content;
}

/** Returns the command that ends the protection of a topic, or null for other topics. */
export function allowLossCommand(name: string): string | null {
  const protection = PROTECTIONS.get(name);
  return protection === undefined ? null : `barnabas config set topic/${name} ${ALLOW_LOSS_CONFIG}=${protection.content}`;
}

/** Returns why a topic must not be deleted, or null. */
export function deletionProblem(topic: TopicImage): string | null {
  const protection = PROTECTIONS.get(topic.name);
  if (protection === undefined || allowsLoss(topic)) return null;
  return `Cannot delete "${topic.name}", which stores ${protection.stores}: ${protection.loss}. ${protection.instead}. ` +
    `To accept the loss, first run "${allowLossCommand(topic.name)}"`;
}

/** Returns why the oldest records of a topic must not be deleted, or null. */
export function recordDeletionProblem(name: string): string | null {
  const protection = PROTECTIONS.get(name);
  if (protection === undefined) return null;
  return `Cannot delete records of "${name}": it stores ${protection.stores}, and its oldest records are still in use. ${protection.instead}`;
}

/** Returns why a topic must not get more partitions, or null. */
export function growthProblem(name: string): string | null {
  const protection = PROTECTIONS.get(name);
  if (protection === undefined) return null;
  return `Cannot add partitions to "${name}": it stores ${protection.stores}, and the cluster would look for existing ` +
    `${protection.content} in the wrong partition. Keep the number of partitions`;
}

/** Returns why a topic must not have these settings, or null. Its own `cleanup.policy` keeps the defaults of the cluster from applying. */
export function protectedConfigsProblem(name: string, configs: ReadonlyMap<string, string>): string | null {
  const protection = PROTECTIONS.get(name);
  const allowed = configs.get(ALLOW_LOSS_CONFIG)?.trim() ?? "nothing";
  if (allowed !== "nothing" && allowed !== ONLY_REPLICA && allowed !== protection?.content) {
    const [owner] = [...PROTECTIONS].find(([, { content }]) => content === allowed) ?? [];
    return `Cannot set "${ALLOW_LOSS_CONFIG}=${allowed}" for topic "${name}": this value applies only to "${owner}"`;
  }
  if (protection === undefined || configs.get("cleanup.policy") === "compact") return null;
  return `Topic "${name}" needs "cleanup.policy=compact", because it stores ${protection.stores}. Retention would delete ` +
    `${protection.content} that are still in use`;
}
