/** Topics and partitions as the API returns them. Sizes and offsets are null while a node does not report them. */
import { api, apiList } from "../ui/mod.ts";

export interface TopicSummary {
  readonly name: string;
  readonly topicId: string;
  readonly internal: boolean;
  readonly partitionCount: number;
  readonly replicationFactor: number;
  readonly sizeBytes: number | null;
  readonly recordCount: number | null;
  readonly underReplicatedCount: number;
  readonly movingCount: number;
  readonly leaderlessCount: number;
}

export interface Partition {
  readonly partition: number;
  readonly leader: number | null;
  readonly inSyncReplicas: readonly number[];
  readonly addingReplicas: readonly number[];
  readonly removingReplicas: readonly number[];
  readonly offlineReplicas: readonly number[];
  readonly sizeBytes: number | null;
  readonly startOffset: number | null;
  readonly highWatermark: number | null;
  readonly endOffset: number | null;
  readonly logs: readonly { readonly node: number; readonly sizeBytes: number | null; readonly endOffset: number | null }[];
}

export interface Topic extends TopicSummary {
  readonly partitions: readonly Partition[];
}

/** Returns a topic with all its partitions. */
export async function loadTopic(name: string, signal: AbortSignal): Promise<Topic> {
  const topic = await api<Topic & { nextCursor: string | null }>("GET", ["topics", name], { query: { limit: 1_000 }, signal });
  return topic.nextCursor === null ? topic : { ...topic, partitions: await apiList(["topics", name], "partitions", { signal }) };
}

export const recordsIn = ({ startOffset, highWatermark }: Partition): number | null =>
  startOffset === null || highWatermark === null ? null : highWatermark - startOffset;
