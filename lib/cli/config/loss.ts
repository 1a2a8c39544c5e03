/**
 * Describes what a change of settings deletes. `lossesOfChange` has the rule; this file collects the settings for it. It uses Kafka's
 * protocol, so that it also works with Apache Kafka, and with nodes whose HTTP API is off.
 */
import type { AdminApi, ConfigChange, ConfigEntry, ConfigResource, Outcome } from "../../client/mod.ts";
import {
  type BrokerLayers,
  LOSS_SETTINGS,
  lossesOfChange,
  mayLose,
  noEffectIn,
  type TopicLayer,
  UNDO_SETTING,
  type Undoable,
} from "../../config/mod.ts";
import { statusOf } from "../bucket/source.ts";
import { listed } from "../framework/confirm.ts";
import type { Context } from "../framework/context.ts";
import { CommandFailed } from "../framework/exit.ts";
import { valueOf } from "../framework/outcomes.ts";
import { HttpApi } from "../http/api.ts";
import { recordCounts, recordsText } from "../partitions.ts";

/** Stands for the topics that ACLs hide from the user. No topic has this name. */
const HIDDEN: TopicLayer = { name: "", configs: new Map(), isTiered: false };
const DELETIONS_MAX = 10_000;

/**
 * Returns the question for the user, or null if the changes delete nothing.
 * @param resources topics, or one other resource. @throws {KafkaError} if the settings of a topic are unknown.
 */
export async function lossOfChanges(
  context: Context,
  resources: readonly ConfigResource[],
  changes: readonly ConfigChange[],
): Promise<string | null> {
  const { type, name = "" } = resources[0]!;
  if (type === "group" || !mayLose({ operations: changes })) return null;
  const admin = await context.clients.admin();
  const { brokers, entries } = await describeBrokers(admin);
  const isSet = (setting: string) => entries.some((entry) => entry.name === setting && Boolean(entry.value));
  const names = type === "topic"
    ? resources.map(({ name }) => name!)
    : (await admin.listTopics({ internal: true })).map(({ name }) => name);
  const mayHideTopics = type === "broker" && (entries.length === 0 || isSet("authorizer.class.name"));
  const topics = [...await describeTopics(admin, names), ...mayHideTopics ? [HIDDEN] : []];
  const changesUndo = changes.some(({ name }) => name === UNDO_SETTING) && (entries.length === 0 || isSet("bucket.url"));
  const operations = changes.filter(({ name }) =>
    !entries.some((entry) => entry.name === name && noEffectIn(entry.documentation) !== null)
  );
  const losses = lossesOfChange({ type, name, operations }, brokers, topics, changesUndo ? await undoableIn(context) : null);
  const sentences = [...await sentencesOf(context, losses.topics), ...losses.undo === null ? [] : [losses.undo]];
  return sentences.length === 0 ? null : `${sentences.join(" ")} Change the settings`;
}

async function sentencesOf(context: Context, losses: ReadonlyMap<string, string>): Promise<readonly string[]> {
  const visible = [...losses.keys()].filter((topic) => topic !== HIDDEN.name);
  const counts = visible.length === 0 ? new Map<string, number>() : await recordCounts(context, visible);
  // Changing an empty topic is like creating it with the new settings.
  const withRecords = visible.filter((topic) => counts.get(topic) !== 0);
  const sentences = Array.from(Map.groupBy(withRecords, (topic) => losses.get(topic)), ([records, names]) => {
    return `In ${listed("topic", names)}, with ${recordsText(names.map((name) => counts.get(name)))}, this can delete ${records}.`;
  });
  const hidden = losses.get(HIDDEN.name);
  return hidden === undefined ? sentences : [...sentences, `In any topics that this user may not see, this can delete ${hidden}.`];
}

/** A broker may be down, and the owner of a topic may lack the permission to describe it. `entries` has those of all other brokers. */
async function describeBrokers(admin: AdminApi) {
  const { nodes } = await admin.describeCluster({ fenced: true });
  const running = nodes.filter(({ isFenced }) => !isFenced);
  const outcomes = await admin.describeConfigs(running.map(({ id }) => ({ type: "broker", name: String(id) })));
  const described = new Map(outcomes.flatMap((outcome, at) => outcome.ok ? [[running[at]!.id, outcome.value] as const] : []));
  const entries = [...described.values()].flat();
  const ofAll = valuesFrom(entries, "dynamic-default-broker");
  const brokers = nodes.map(({ id }): BrokerLayers => {
    const own = described.get(id);
    return {
      id,
      own: valuesFrom(own ?? [], "dynamic-broker"),
      ofAll,
      atStart: own === undefined ? null : valuesFrom(own, "static-broker"),
    };
  });
  return { brokers, entries };
}

/** Only the synonyms have the values that a stronger source hides. Apache Kafka also lists those of other settings there. */
function valuesFrom(entries: readonly ConfigEntry[], source: ConfigEntry["source"]): ReadonlyMap<string, string> {
  const synonyms = entries.flatMap(({ name, synonyms }) => LOSS_SETTINGS.includes(name) ? synonyms.filter((one) => one.name === name) : []);
  return new Map(synonyms.flatMap((one) => one.source === source && one.value !== null ? [[one.name, one.value]] : []));
}

/** Leaves out topics that do not exist. The change itself reports them. */
async function describeTopics(admin: AdminApi, names: readonly string[]): Promise<readonly TopicLayer[]> {
  const outcomes = names.length === 0 ? [] : await admin.describeConfigs(names.map((name) => ({ type: "topic", name })));
  const isMissing = (outcome: Outcome<unknown>) => !outcome.ok && outcome.error.error === "UNKNOWN_TOPIC_OR_PARTITION";
  return outcomes.flatMap((outcome, at) => {
    if (isMissing(outcome)) return [];
    const entries = valueOf(outcome);
    const configs = new Map(entries.flatMap(({ name, value, source }) => source === "topic" && value !== null ? [[name, value]] : []));
    return [{
      name: names[at]!,
      configs,
      isTiered: entries.some(({ name, value }) => name === "remote.storage.enable" && value === "true"),
    }];
  });
}

async function undoableIn(context: Context): Promise<Undoable> {
  // The question then says that the deletions are unknown.
  const status = await statusOf(new HttpApi(context, null), null, DELETIONS_MAX).catch((error: unknown) => {
    if (error instanceof CommandFailed) return null;
    throw error;
  });
  return {
    undoMs: status?.undoMs ?? Infinity,
    deletions: status?.contents?.deletions ?? null,
    nowMs: context.io.clock.wall(),
    topicsText: (names) => listed("topic", names),
  };
}
