/** Describes the records that the deletion of a topic, the deletion of records, or a change of settings loses. */
import type { Call, Services } from "../../../broker/mod.ts";
import { resolveTopicConfig } from "../../../config/mod.ts";
import type { Deadline } from "../../../io/mod.ts";
import { OFFSETS_TOPIC, SCHEMAS_TOPIC, TRANSACTIONS_TOPIC } from "../../../protocol/mod.ts";
import { deletionProblem, type TopicImage } from "../../../state/mod.ts";
import { type LogStates, logStates } from "../lookups/log_states.ts";
import { counted } from "../../../base/mod.ts";
import { someOf, topicsText } from "./words.ts";

const INTERNAL_CONTENT = new Map([
  [OFFSETS_TOPIC, "the committed offsets of all groups"],
  [SCHEMAS_TOPIC, "all schemas of the registry"],
  [TRANSACTIONS_TOPIC, "the state of all transactions"],
]);

/** Returns the number of records in a topic, including uncommitted ones. Null if a leader has not reported its log. */
function recordCount({ topicId, partitions }: TopicImage, logs: LogStates): number | null {
  let count = 0;
  for (const { partition, leader } of partitions) {
    const log = logs(topicId, partition, leader);
    if (log === null) return null;
    count += log.endOffset - log.startOffset;
  }
  return count;
}

/** Returns a sentence on the copy of a topic in the bucket, after a blank. Empty if the cluster keeps no such copy. */
function undoText({ controller: { image: { bucket } }, settings }: Services, { configs }: TopicImage): string {
  if (settings.bucketUrl === "" || bucket === null || bucket.isReadOnly) return "";
  if (configs.get("bucket.enable")?.trim().toLowerCase() === "false") return ' The bucket has no copy ("bucket.enable=false").';
  return ' Records that have reached the bucket can be restored until "bucket.undo.ms" has passed.';
}

/** Returns null if the topic is empty, or if its deletion will be refused. */
export async function lossOfTopic(services: Services, topic: TopicImage, deadline: Deadline): Promise<string | null> {
  if (deletionProblem(topic) !== null) return null;
  const count = recordCount(topic, await logStates(services, [topic], deadline));
  if (count === 0) return null;
  const content = INTERNAL_CONTENT.get(topic.name);
  if (content !== undefined) return `Deletes topic "${topic.name}", which stores ${content}.`;
  const records = count === null ? "all its records (some partitions do not report how many)" : counted(count, "record");
  return `Deletes topic "${topic.name}" with ${records}, its settings, and the offsets that groups have committed for it.` +
    undoText(services, topic);
}

interface Log {
  readonly partition: number;
  readonly logStartOffset: number;
  readonly highWatermark: number;
}

/** Returns null if there are no records before the offset, or if the deletion will be refused. */
export function lossOfRecords(services: Services, topic: TopicImage, log: Log, before: number | "latest"): string | null {
  const { partition, logStartOffset: start, highWatermark } = log;
  const end = before === "latest" ? highWatermark : before;
  const isRefused = end > highWatermark || !resolveTopicConfig(topic.configs, services.settings).log.cleanupPolicy.delete;
  if (isRefused || end <= start) return null;
  return `Deletes ${counted(end - start, "record")} of "${topic.name}-${partition}" (offsets ${start} to ${end - 1}), ` +
    `even if a group has not read them.${undoText(services, topic)}`;
}

/** Describes what the cleanup deletes in each topic. Leaves out empty topics, and returns null if all are empty. */
export async function lossesText(
  services: Services,
  losses: ReadonlyMap<string, string>,
  { caller, deadline }: Call,
): Promise<string | null> {
  const topics = [...losses.keys()].flatMap((name) => services.controller.image.topics.get(name) ?? []);
  const logs = await logStates(services, topics, deadline);
  const affected = topics.filter((topic) => recordCount(topic, logs) !== 0).map(({ name }) => name);
  if (affected.length === 0) return null;
  const sentences = Array.from(Map.groupBy(affected, (name) => losses.get(name)!), ([loss, names]) => {
    return `In ${topicsText(services, caller, names)}, this deletes from now on: ${loss}.`;
  });
  return someOf(sentences, " ");
}
