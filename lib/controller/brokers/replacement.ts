/** Logs when a node that has lost its data begins to copy its partitions, and when it is in sync again. */
import type { Io } from "../../io/mod.ts";
import { type NodeId, type Uuid, ZERO_UUID } from "../../protocol/mod.ts";
import type { MetadataImage, TopicImage } from "../../state/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import type { Controller } from "../types.ts";

const NAMES_MAX = 10;
const log = logOf("controller");

/** Returns whether the broker was last registered with another data directory. Call this before the broker registers again. */
export function hasLostData(image: MetadataImage, id: NodeId, directoryId: Uuid): boolean {
  const before = image.brokers.get(id)?.directoryId ?? ZERO_UUID;
  return before !== ZERO_UUID && before !== directoryId;
}

/**
 * Logs one line now, and another when the broker is in the ISR of all its partitions. Call this after the broker has registered.
 * Does not wait for partitions with a single replica, because no other node has their records.
 */
export function logCopying(clock: Io["clock"], controller: Pick<Controller, "image" | "onApplied">, id: NodeId): void {
  const startedMs = clock.mono();
  const topics = [...controller.image.topics.values()];
  const own = topics.flatMap(({ partitions }) => partitions.filter(({ replicas }) => replicas.includes(id)));
  const partitions = own.filter(({ replicas }) => replicas.length > 1).length;
  log("info", "This node has a new or outdated data directory, and copies its partitions from the other nodes", { partitions });
  if (own.length > partitions) {
    const names = topics.filter((topic) => topic.partitions.some(({ replicas }) => replicas.length === 1 && replicas[0] === id));
    log("warn", "Cannot copy partitions whose only replica was on this node. They have no leader: see barnabas doctor", {
      partitions: own.length - partitions,
      topics: names.slice(0, NAMES_MAX).map(({ name }) => name),
    });
  }

  const isBehind = (topic: TopicImage) =>
    topic.partitions.some(({ replicas, isr }) => replicas.length > 1 && replicas.includes(id) && !isr.includes(id));
  const behind = new Set(topics.filter(isBehind).map(({ topicId }) => topicId));
  const finishIfInSync = (): void => {
    if (behind.size > 0) return;
    watching.cancel();
    log("info", "This node has copied its partitions and is in sync", { ms: Math.round(clock.mono() - startedMs) });
  };
  const watching = controller.onApplied(({ topicsCreated, topicsChanged, topicsDeleted }) => {
    for (const topic of [...topicsCreated, ...topicsChanged]) {
      if (isBehind(topic)) behind.add(topic.topicId);
      else behind.delete(topic.topicId);
    }
    for (const { topicId } of topicsDeleted) behind.delete(topicId);
    finishIfInSync();
  });
  finishIfInSync();
}
