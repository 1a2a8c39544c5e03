/** Finds the records that a change of settings lets the cluster delete. `lossOfSettings` has the rule; this file finds the values. */
import type { AdminApi, ConfigChange, ConfigEntry, ConfigResource, Outcome } from "../../client/mod.ts";
import { CLEANUP_SETTINGS, type EffectiveSettings, listDefault, lossOfSettings, type Setting, topicSettings } from "../../config/mod.ts";
import { listed } from "../framework/confirm.ts";
import type { Context } from "../framework/context.ts";
import { valueOf } from "../framework/outcomes.ts";
import { recordCounts, recordsText } from "../partitions.ts";

/** The broker settings from which topics inherit values. */
const INHERITED = (topicSettings as readonly Setting[]).flatMap(({ synonyms = [] }) => synonyms.map(({ name }) => name));

/** Sources of values, strongest first. */
const SOURCES = ["topic", "dynamic-broker", "dynamic-default-broker", "static-broker", "default", "unknown"];

/** Stands for the topics that ACLs hide from the user. No topic has this name. */
const HIDDEN = "";

const UNKNOWN_RETENTION = "records older than the retention of the brokers, which this user cannot read";

type Loss = readonly [topic: string, records: string | null];

/** Returns the question for the user, or null if the changes delete no records. @throws {KafkaError} if the settings are unknown. */
export async function lossOfChanges(
  context: Context,
  resources: readonly ConfigResource[],
  changes: readonly ConfigChange[],
): Promise<string | null> {
  const admin = await context.clients.admin();
  const topics = resources.flatMap(({ type, name }) => type === "topic" ? [name] : []);
  const brokers = resources.filter(({ type }) => type === "broker");
  const ofBrokers = await Promise.all(brokers.map((broker) => lossesOfDefaults(admin, broker, changes)));
  const losses = [...await lossesOfTopics(admin, topics, changes), ...ofBrokers.flat()].filter(([, records]) => records !== null);
  if (losses.length === 0) return null;
  const visible = losses.filter(([topic]) => topic !== HIDDEN);
  const counts = await recordCounts(context, visible.map(([topic]) => topic));
  // Changing an empty topic is like creating it with the new settings.
  const withRecords = visible.filter(([topic]) => counts.get(topic) !== 0);
  const parts = Array.from(Map.groupBy(withRecords, ([, records]) => records), ([records, rows]) => {
    const names = [...new Set(rows.map(([topic]) => topic))];
    return `In ${listed("topic", names)}, with ${recordsText(names.map((name) => counts.get(name)))}, this can delete ${records}`;
  });
  const hidden = losses.find(([topic]) => topic === HIDDEN);
  if (hidden !== undefined) parts.push(`In any topics that this user may not see, this can delete ${hidden[1]}`);
  return parts.length === 0 ? null : `${parts.join(". ")}. Change the settings`;
}

async function lossesOfTopics(admin: AdminApi, topics: readonly string[], changes: readonly ConfigChange[]): Promise<readonly Loss[]> {
  const settings = await settingsOfTopics(admin, topics);
  if (settings.length === 0 || !changes.some(({ name }) => CLEANUP_SETTINGS.includes(name) || name.startsWith("remote."))) return [];
  // One broker has described the topics with its own defaults. The others may keep fewer records. Reading their settings needs a
  // permission for the cluster, which the owner of a topic may lack.
  const defaults = (await defaultsOfBrokers(admin)).flatMap((outcome) => outcome.ok ? [inheritedOf(outcome.value)] : []);
  return settings.flatMap(([topic, entries]) => {
    const ofBrokers = defaults.map((inherited): Loss => {
      const [before, after] = [[], changes].map((made) => new Map([...valuesAfter(inherited, "topic", []), ...overridesOf(entries, made)]));
      return [topic, lossOfSettings(before!, after!)];
    });
    if (inheritsUnknownRetention(entries, changes)) return ofBrokers.length > 0 ? ofBrokers : [[topic, UNKNOWN_RETENTION] as const];
    return [[topic, lossOfSettings(valuesAfter(entries, "topic", []), valuesAfter(entries, "topic", changes))] as const, ...ofBrokers];
  });
}

/** Apache Kafka does not list the inherited retention of a topic, if it comes from `log.retention.hours` or `.minutes`. */
function inheritsUnknownRetention(entries: readonly ConfigEntry[], changes: readonly ConfigChange[]): boolean {
  const entry = entries.find(({ name }) => name === "retention.ms");
  const isUnset = changes.findLast(({ name }) => name === "retention.ms")?.operation === "delete";
  return isUnset && entry?.source === "topic" && entry.synonyms.every(({ source }) => source === "topic");
}

/** Describes one broker, or all if `id` is missing. */
async function defaultsOfBrokers(admin: AdminApi, id?: string) {
  const ids = id === undefined ? (await admin.describeCluster()).nodes.map((node) => String(node.id)) : [id];
  return await admin.describeConfigs(ids.map((name) => ({ type: "broker", name })));
}

const inheritedOf = (entries: readonly ConfigEntry[]) => entries.filter(({ name }) => INHERITED.includes(name)).map(withOwnValuesOnly);

/** Returns the settings that a topic has of its own after the changes. */
function overridesOf(entries: readonly ConfigEntry[], changes: readonly ConfigChange[]): EffectiveSettings {
  const own = entries.filter(({ name, source }) => {
    const change = changes.findLast((one) => one.name === name);
    return change === undefined ? source === "topic" : change.operation !== "delete";
  });
  return valuesAfter(own, "topic", changes);
}

/** Checks each topic on each broker, because a topic or a broker may override the changed default. */
async function lossesOfDefaults(admin: AdminApi, { name }: ConfigResource, changes: readonly ConfigChange[]): Promise<readonly Loss[]> {
  if (!changes.some((change) => INHERITED.includes(change.name))) return [];
  const brokers = (await defaultsOfBrokers(admin, name)).map((outcome) => valueOf(outcome));
  const hasAcls = brokers.flat().some((entry) => entry.name === "authorizer.class.name" && Boolean(entry.value));
  const topics = await settingsOfTopics(admin, (await admin.listTopics({ internal: true })).map((topic) => topic.name));
  const source = name === undefined ? "dynamic-default-broker" : "dynamic-broker";
  return brokers.map(inheritedOf).flatMap((entries) => {
    const [before, after] = [valuesAfter(entries, source, []), valuesAfter(entries, source, changes)];
    return [...topics, ...hasAcls ? [[HIDDEN, []] as const] : []].map(([topic, ofTopic]): Loss => {
      const overrides = overridesOf(ofTopic, []);
      return [topic, lossOfSettings(new Map([...before, ...overrides]), new Map([...after, ...overrides]))];
    });
  });
}

/** Removes defaults and the values of other settings. A default of `log.retention.ms` would hide a value of `log.retention.hours`. */
function withOwnValuesOnly(entry: ConfigEntry): ConfigEntry {
  const synonyms = entry.synonyms.filter(({ name, source }) => name === entry.name && source !== "default");
  // While `log.retention.ms` is changed at run time, Apache Kafka has the true value of `log.retention.hours` only in its synonyms.
  return { ...entry, synonyms, value: synonyms[0]?.value ?? (entry.source === "default" ? null : entry.value) };
}

/** Leaves out topics that do not exist. The change itself reports them. */
async function settingsOfTopics(admin: AdminApi, topics: readonly string[]) {
  const outcomes = topics.length === 0 ? [] : await admin.describeConfigs(topics.map((name) => ({ type: "topic", name })));
  const isMissing = (outcome: Outcome<unknown>) => !outcome.ok && outcome.error.error === "UNKNOWN_TOPIC_OR_PARTITION";
  return outcomes.flatMap((outcome, at) => isMissing(outcome) ? [] : [[topics[at]!, valueOf(outcome)] as const]);
}

/** Returns the effective values after the changes are applied to one source. */
function valuesAfter(entries: readonly ConfigEntry[], source: string, changes: readonly ConfigChange[]): EffectiveSettings {
  return new Map(entries.map((entry) => {
    const change = changes.findLast(({ name }) => name === entry.name);
    const isOverridden = SOURCES.indexOf(entry.source) < SOURCES.indexOf(source);
    return [entry.name, change === undefined || isOverridden ? entry.value : changedValue(entry, source, change)];
  }));
}

function changedValue(entry: ConfigEntry, source: string, { operation, value = "" }: ConfigChange): string | null {
  const itemsOf = (list: string | null) => (list ?? "").split(",").map((item) => item.trim()).filter((item) => item !== "");
  // A list that this source does not set starts from Kafka's default, and not from the inherited value.
  const items = itemsOf(entry.source === source ? entry.value : listDefault(source === "topic" ? "topic" : "broker", entry.name));
  switch (operation) {
    case "set":
      return value;
    case "delete":
      return entry.synonyms.find((synonym) => synonym.source !== source)?.value ?? null;
    case "append":
      return [...items, ...itemsOf(value)].join();
    case "subtract":
      return items.filter((item) => !itemsOf(value).includes(item)).join();
  }
}
