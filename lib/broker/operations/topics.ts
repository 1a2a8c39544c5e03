/** Creates and deletes partitions for a client, within its `controller_mutation_rate`. Source: KIP-599. */
import type { Controller } from "../../controller/types.ts";
import { refused, type Result } from "../../state/mod.ts";
import type { Services } from "../services.ts";
import type { Client } from "../security/quotas/quotas.ts";

export type TopicChanges = Pick<Controller, "createTopics" | "createPartitions" | "deleteTopics">;

/**
 * Returns the controller's operations with the client's quota applied. A topic is accepted while any quota is left, so that even the largest
 * topic succeeds at some point. Only successful changes count.
 * @param mayRefuse false for versions of requests whose clients do not know THROTTLING_QUOTA_EXCEEDED. Such clients only have to pause.
 */
export function topicChanges({ controller, quotas, settings }: Services, client: Client, mayRefuse = true): TopicChanges {
  const limit = quotas.limitsOf(client).controller_mutation_rate;
  if (limit === undefined) return controller;
  const partitionsOf = (name: string | undefined): number => controller.image.topics.get(name ?? "")?.partitions.length ?? 0;

  const limited = async <Item, Value>(
    items: readonly Item[],
    costOf: (item: Item) => number,
    change: (accepted: readonly Item[]) => Promise<readonly Result<Value>[]>,
  ): Promise<readonly Result<Value>[]> => {
    const costs = items.map((item) => Math.max(0, costOf(item)));
    let count = 0;
    for (let left = quotas.available(limit); count < items.length && (left >= 0 || !mayRefuse); count++) left -= costs[count]!;
    const rows = count === 0 ? [] : await change(items.slice(0, count));
    quotas.charge(limit, rows.reduce((sum, row, at) => row.ok ? sum + costs[at]! : sum, 0));
    const why = `Cannot create or delete more than ${limit.perSecond} partitions per second (controller_mutation_rate): try again later`;
    return [...rows, ...items.slice(count).map(() => refused("THROTTLING_QUOTA_EXCEEDED", why))];
  };

  return {
    createTopics: (topics, validateOnly, deadline) =>
      validateOnly ? controller.createTopics(topics, true, deadline) : limited(
        topics,
        ({ partitions, assignments }) => assignments.length || (partitions === -1 ? settings.numPartitions : partitions),
        (accepted) => controller.createTopics(accepted, false, deadline),
      ),
    createPartitions: (requests, validateOnly, deadline) =>
      validateOnly ? controller.createPartitions(requests, true, deadline) : limited(
        requests,
        ({ topic, totalCount }) => totalCount - partitionsOf(topic),
        (accepted) => controller.createPartitions(accepted, false, deadline),
      ),
    deleteTopics: (topics, deadline) =>
      limited(
        topics,
        (topic) => partitionsOf("name" in topic ? topic.name : controller.image.topicById(topic.topicId)?.name),
        (accepted) => controller.deleteTopics(accepted, deadline),
      ),
  };
}
