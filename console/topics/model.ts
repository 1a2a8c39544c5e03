/** Topics and partitions as the API returns them. Sizes and offsets are null while a node does not report them. */
import { api, apiList, type Responses } from "../ui/mod.ts";

export type TopicSummary = Responses.TopicSummary;

export type Partition = Responses.PartitionView;

export type Topic = Responses.Topic;

/** Returns a topic with all its partitions. */
export async function loadTopic(name: string, signal: AbortSignal): Promise<Topic> {
  const topic = await api<Topic>("GET", ["topics", name], { query: { limit: 1_000 }, signal });
  return topic.nextCursor === null
    ? topic
    : { ...topic, partitions: await apiList(["topics", name], (page: Topic) => page.partitions, { signal }) };
}

export const recordsIn = ({ startOffset, highWatermark }: Partition): number | null =>
  startOffset === null || highWatermark === null ? null : highWatermark - startOffset;

/** Returns whether some records are only in the bucket. */
export const isTiered = ({ sizeBytes, totalSizeBytes }: TopicSummary | Partition): boolean => sizeBytes !== totalSizeBytes;
