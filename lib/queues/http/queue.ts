/** Finds a queue on its coordinator, and the form of a queue in responses. */
import { z } from "@hono/zod-openapi";
import type { Call, Caller } from "../../broker/mod.ts";
import { narrow } from "../../io/mod.ts";
import { figuresOf, type QueueState, queueState, unfinishedIn } from "../lag.ts";
import {
  count,
  field,
  flag,
  groupId,
  groupOf,
  isQueue,
  partitionIndex,
  Refused,
  text,
  topicName,
  visibleTopic,
} from "../../http/api/mod.ts";
import type { QueueServices } from "../services.ts";

const LEADERS_MS = 3_000;

const figure = (description: string) => field(z.int().min(0).nullable(), `${description}; null if a leader is not available`, 42);

const FIGURES = {
  waiting: figure("Records that a worker can get now, or that the queue has not looked at yet"),
  inProgress: figure("Records that workers have locked"),
  delayed: figure("Records that wait for a retry or for their timestamp"),
  pendingDeadLetters: figure("Dead records that are not in the dead-letter topic yet"),
  oldestMs: figure("Age of the oldest record that is waiting or in progress, or 0"),
};

export const Queue = z.object({
  groupId,
  topics: field(z.array(topicName), "Topics that the queue reads, ordered by name", ["orders"]),
  memberCount: count("Number of Kafka clients in the group. HTTP workers are no members"),
  ...FIGURES,
  dead: figure("Letters in the dead-letter topic that were neither sent back nor discarded. Needs `describe` on that topic"),
  deadLetterTopic: field(z.string().nullable(), "Null if dead records are dropped", "dlq.billing"),
  deadLetterTopicIsShared: flag(
    "Whether other groups use that topic too. `dead` then includes their letters, until a redrive skips them",
    false,
  ),
  deadLetterProblem: field(z.string().nullable(), "Why dead letters cannot be written, and what to do", null),
}).openapi("Queue");

const oldestOffset = field(
  z.int().min(-1).nullable(),
  "First record that is waiting or in progress, or -1; null if the leader is not available",
  7,
);

export const QueueDetail = Queue.extend({
  settings: field(
    z.object({
      lockMs: count("`share.record.lock.duration.ms`", 30000),
      deliveriesMax: count("`share.delivery.count.limit`", 5),
      backoffMs: count("`share.retry.backoff.ms`", 1000),
      backoffMaxMs: count("`share.retry.backoff.max.ms`", 3600000),
      isDelayed: flag("`share.delayed.delivery.enable`", false),
    }),
    "The most important settings of the group",
    { lockMs: 30000, deliveriesMax: 5, backoffMs: 1000, backoffMaxMs: 3600000, isDelayed: false },
  ),
  partitions: field(
    z.array(z.object({ topic: topicName, partition: partitionIndex, ...FIGURES, oldestOffset })),
    "Ordered by topic and partition",
    [],
  ),
  members: field(
    z.array(z.object({
      memberId: text("Member id", "5f0cQm1kTn2aZ8bXk9LwYg"),
      clientId: text("Client id", "billing-1"),
      clientHost: text("Address of the client", "/127.0.0.1"),
    })),
    "Kafka clients in the group",
    [],
  ),
}).openapi("QueueDetail");

/** Returns the state of a queue that must exist. @throws {Refused}, also if this node does not coordinate it. */
export async function queueNamed(services: QueueServices, id: string, { deadline }: Call): Promise<QueueState> {
  await groupOf(services, id, deadline);
  const missing = new Refused("GROUP_ID_NOT_FOUND", `There is no queue "${id}": list them at /v1/queues`);
  if (!isQueue(services, id)) throw missing;
  const now = services.io.clock.mono();
  const row = await queueState(services, id, narrow(deadline, "admin.askLeaders", now, Math.min(LEADERS_MS, (deadline.at - now) / 2)));
  if (!row.ok) throw new Refused(row.error, row.message);
  if (row.value === null) throw missing;
  return row.value;
}

/** Returns a queue with the topics that the caller may describe. */
export function queueView(
  services: QueueServices,
  { groupId, partitions, deadLetters }: QueueState,
  caller: Caller,
): z.input<typeof Queue> {
  const { shares, groups, authorizer, controller: { image } } = services;
  const isVisible = visibleTopic(authorizer, caller);
  const visible = partitions.filter(isVisible);
  const { deadLetterTopic } = shares.configOf(groupId);
  const usable = shares.deadLetterTopicOf(groupId);
  const isSharedWith = (other: string) =>
    other !== groupId && image.configs("group", other).get("errors.deadletterqueue.topic.name") === deadLetterTopic;
  return {
    groupId,
    topics: [...new Set(visible.map(({ topic }) => topic))],
    memberCount: groups.describeShareGroup(groupId).group?.members.length ?? 0,
    ...figuresOf(visible),
    dead: deadLetters.every(isVisible) ? unfinishedIn(deadLetters) : null,
    deadLetterTopic,
    deadLetterTopicIsShared: deadLetterTopic !== null && image.configured("group").some(isSharedWith),
    deadLetterProblem: usable.ok ? null : usable.message,
  };
}
