/** Summarizes the contents of a bucket for the HTTP API and the command line. The size does not grow with the number of partitions. Pure. */
import type { BucketContents, Deletion } from "./types.ts";

export interface Selection {
  readonly isWanted: (topic: string) => boolean;
  /** Maximum length of each list. */
  readonly limit: number;
  /** Returns whether the running cluster has a topic. Default: whether the bucket has it. */
  readonly exists?: (topic: string) => boolean;
}

/** Retention deletes records all the time, and must not push the other deletions out of the list. */
export const DELETION_KINDS = ["lost", "topic", "records"] as const;

const SUFFIX = "-restored";
const TOPIC_LENGTH_MAX = 249;

export function bucketSummary(contents: BucketContents, { isWanted, limit, exists }: Selection) {
  const { url: _, topics: all, deletions: allDeletions, ...rest } = contents;
  const topics = all.filter(({ name }) => isWanted(name)).sort((a, b) => a.name < b.name ? -1 : 1);
  const deletions = DELETION_KINDS.flatMap((kind) => allDeletions.filter((one) => one.kind === kind && isWanted(one.topic)));
  const names = new Set(topics.map(({ name }) => name));
  const byName = Map.groupBy(deletions, ({ topic }) => topic);
  return {
    ...rest,
    topicCount: topics.length,
    topics: topics.slice(0, limit).map(({ partitions, ...topic }) => ({
      ...topic,
      partitionCount: partitions.length,
      offsetCount: partitions.reduce((sum, { startOffset, endOffset }) => sum + endOffset - startOffset, 0),
    })),
    deletionCount: deletions.length,
    deletions: deletions.slice(0, limit).map((deletion) => {
      const { topic, topicId } = deletion;
      const as = (exists?.(topic) ?? names.has(topic)) ? topic.slice(0, TOPIC_LENGTH_MAX - SUFFIX.length) + SUFFIX : topic;
      return { ...deletion, as, command: undoCommand(deletion, as, byName.get(topic)!.some((other) => other.topicId !== topicId)) };
    }),
  };
}

/** Names and ids can start with "-", which must not count as a flag. */
function undoCommand({ topic, topicId, kind }: Deletion, as: string, isAmbiguous: boolean): string {
  const flags = [
    ...as === topic ? [] : [`--as=${as}`],
    ...isAmbiguous ? [`--id=${topicId}`] : [],
    ...as === topic && kind !== "topic" ? ["--deleted-records"] : [],
  ];
  return ["barnabas bucket restore", ...topic.startsWith("-") ? [...flags, "--", topic] : [topic, ...flags]].join(" ");
}
