/** Describes the records that the deletion of a topic, the deletion of records, or a change of settings loses. */
import type { Call, Services } from "../../../broker/mod.ts";
import { cleanupDefaults, effectiveSettings, lossOfSettings, resolveTopicConfig } from "../../../config/mod.ts";
import type { Deadline } from "../../../io/mod.ts";
import { OFFSETS_TOPIC, SCHEMAS_TOPIC, TRANSACTIONS_TOPIC } from "../../../protocol/mod.ts";
import { deletionProblem, hasTieredPartitions, type TopicImage } from "../../../state/mod.ts";
import { type LogStates, logStates } from "../log_states.ts";
import { counted, someOf, topicsText } from "./words.ts";

type Overrides = ReadonlyMap<string, string>;

export interface SettingsChange {
  readonly type: "topic" | "broker";
  /** Name of the topic, or id of the broker. Empty for all brokers. */
  readonly name: string;
  /** Null removes a setting. */
  readonly operations: readonly { readonly name: string; readonly value: string | null }[];
}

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

/** Returns null unless the change lets the cleanup delete more records of a topic that has some. The change must be valid. */
export function lossOfSettingsChange(services: Services, change: SettingsChange, call: Call): Promise<string | null> {
  return lossesText(services, change.type === "topic" ? lossesInTopic(services, change) : lossesOfDefaults(services, change), call);
}

/** Describes what the cleanup deletes in each topic. Leaves out empty topics, and returns null if all are empty. */
export async function lossesText(services: Services, losses: Map<TopicImage, string>, { caller, deadline }: Call): Promise<string | null> {
  const logs = await logStates(services, [...losses.keys()], deadline);
  const affected = [...losses.keys()].filter((topic) => recordCount(topic, logs) !== 0);
  if (affected.length === 0) return null;
  const sentences = Array.from(Map.groupBy(affected, (topic) => losses.get(topic)!), ([loss, topics]) => {
    return `In ${topicsText(services, caller, topics.map(({ name }) => name))}, this deletes from now on: ${loss}.`;
  });
  return someOf(sentences, " ");
}

function lossesInTopic({ controller, nodeSettings }: Services, { name, operations }: SettingsChange): Map<TopicImage, string> {
  const { image } = controller;
  const topic = image.topics.get(name);
  const losses = new Map<TopicImage, string>();
  if (topic === undefined) return losses;
  const after = changed(topic.configs, operations);
  for (const own of distinctOverrides(controller)) {
    const defaults = cleanupDefaults(nodeSettings.withOverrides(own, image.configs("broker", "")));
    const loss = lossOfSettings(
      new Map([...effectiveSettings(defaults, topic.configs), ["remote.storage.enable", String(hasTieredPartitions(topic))]]),
      new Map([...effectiveSettings(defaults, after), ...after.entries().filter(([name]) => name.startsWith("remote."))]),
    );
    if (loss !== null) losses.set(topic, loss);
  }
  return losses;
}

/** Assumes that all brokers were started with the settings of this node, because the metadata has only the changes since. */
function lossesOfDefaults({ controller, nodeSettings }: Services, { name, operations }: SettingsChange): Map<TopicImage, string> {
  const { image } = controller;
  const ofAll = image.configs("broker", "");
  const isOfAll = name === "";
  const losses = new Map<TopicImage, string>();
  for (const own of isOfAll ? distinctOverrides(controller) : [image.configs("broker", name)]) {
    const before = cleanupDefaults(nodeSettings.withOverrides(own, ofAll));
    const after = cleanupDefaults(
      isOfAll ? nodeSettings.withOverrides(own, changed(ofAll, operations)) : nodeSettings.withOverrides(changed(own, operations), ofAll),
    );
    if (before.entries().every(([setting, value]) => after.get(setting) === value)) continue;
    for (const topic of image.topics.values()) {
      const loss = lossOfSettings(effectiveSettings(before, topic.configs), effectiveSettings(after, topic.configs));
      if (loss !== null) losses.set(topic, loss);
    }
  }
  return losses;
}

/** Returns the settings that were changed for single brokers, once for all brokers that have the same ones. */
function distinctOverrides({ image }: Services["controller"]): readonly Overrides[] {
  const all = Array.from(image.brokers.keys(), (id) => image.configs("broker", String(id)));
  return [...new Map(all.map((own) => [JSON.stringify([...own]), own])).values()];
}

function changed(overrides: Overrides, operations: SettingsChange["operations"]): Overrides {
  const next = new Map(overrides);
  for (const { name, value } of operations) {
    if (value === null) next.delete(name);
    else next.set(name, value);
  }
  return next;
}
