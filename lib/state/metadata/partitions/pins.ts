/** Pins the topics whose replicas a user has placed, so that automatic balancing does not undo this (decision 58). */
import type { Decision } from "../../machine.ts";
import { done, refused, type Result } from "../commands.ts";
import type { MetadataImage, TopicImage } from "../image.ts";
import type { MetadataRecord } from "../encoding/records.ts";

/** Returns the records for topics that were placed by hand. With one broker, the user had no choice, so nothing is pinned. */
export function pinRecords(image: MetadataImage, topics: Iterable<TopicImage>): MetadataRecord[] {
  if (image.brokers.size < 2) return [];
  return [...topics].flatMap(({ topicId }) => image.pinned.has(topicId) ? [] : [{ type: "topicPinned", topicId, isPinned: true }]);
}

export function pinTopic(image: MetadataImage, name: string, isPinned: boolean): Decision<MetadataRecord, readonly [Result<null>]> {
  const action = `${isPinned ? "pin" : "unpin"} "${name}"`;
  const topicId = image.topics.get(name)?.topicId;
  if (topicId === undefined) return { records: [], reply: [refused("UNKNOWN_TOPIC_OR_PARTITION", `Cannot ${action}: it does not exist`)] };
  return { records: [{ type: "topicPinned", topicId, isPinned }], reply: [done(null)] };
}
