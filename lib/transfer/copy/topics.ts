/** Answers "which settings does a copy need?", and plans the topics of a restore or a mirror (decision 72). */
import type { ConfigChange, ConfigEntry, NewTopic, TopicView } from "../../client/mod.ts";
import { topicSettingNames } from "../../config/mod.ts";
import { MIN_IN_SYNC_CONFIG, SCHEMAS_TOPIC } from "../../protocol/mod.ts";
import type { Session } from "./session.ts";
import { changeSettings, ownSettings, settingsIn, textOf } from "./settings.ts";
import { type Settings, TransferFailed } from "./types.ts";

/** Settings that decide which records a topic accepts and keeps. A copy needs their values also if the topic inherits them. */
const ESSENTIAL = new Set(topicSettingNames(({ copied }) => copied === "always"));
const KEPT_BY_TARGET = new Set(topicSettingNames(({ copied }) => copied === "if set, or else the target keeps its own"));

const TIERING = "remote.storage.enable";

const only = (settings: Settings, isWanted: (name: string, value: string) => boolean): Settings =>
  Object.fromEntries(Object.entries(settings).filter(([name, value]) => isWanted(name, value)));

export interface TopicSettings {
  /** The settings of the topic itself. */
  readonly own: Settings;
  /** The values that `ESSENTIAL` settings get from the brokers, unless the topic overrides them. */
  readonly inherited: Settings;
}

export function topicSettingsOf(topic: string, entries: readonly ConfigEntry[]): TopicSettings {
  const inheritedValue = ({ source, value, synonyms }: ConfigEntry) =>
    source === "topic" ? synonyms.find((synonym) => synonym.source !== "topic")?.value ?? null : value;
  const essential = entries.filter(({ name }) => ESSENTIAL.has(name)).map((entry) => ({ ...entry, value: inheritedValue(entry) }));
  // Barnabas accepts no other policy for the schemas.
  const required = topic === SCHEMAS_TOPIC && { "cleanup.policy": "compact" };
  return { own: { ...ownSettings(entries, "topic"), ...required }, inherited: settingsIn(essential) };
}

/** Returns the effective values of the `ESSENTIAL` settings. */
export const essentialOf = ({ own, inherited }: TopicSettings): Settings => only({ ...inherited, ...own }, (name) => ESSENTIAL.has(name));

export const isCompacted = (settings: TopicSettings): boolean => essentialOf(settings)["cleanup.policy"]?.includes("compact") === true;

/** Returns the limit that a topic really has. Infinity if it has none. */
export function retentionOf(settings: TopicSettings, name: "retention.ms" | "retention.bytes"): number {
  const values = essentialOf(settings);
  const limit = Number(values[name] ?? -1);
  return values["cleanup.policy"]?.includes("delete") && limit >= 0 ? limit : Infinity;
}

/** Returns the lowest number of replicas, because a partition has more while it moves. */
export const replicationFactorOf = ({ partitions }: TopicView): number =>
  partitions.reduce((least, { replicas }) => Math.min(least, replicas.length), Infinity);

export interface WantedTopic {
  readonly name: string;
  readonly partitionCount: number;
  /** Null for the target's default. */
  readonly replicationFactor: number | null;
  readonly settings: TopicSettings;
}

/**
 * Returns the topics to create. They have the `ESSENTIAL` settings from the start, so that no node ever applies another retention.
 * @param chosenFactor replaces the replication factor of all topics, unless it is null.
 */
export async function planTopics(session: Session, topics: readonly WantedTopic[], chosenFactor: number | null): Promise<NewTopic[]> {
  const planned: NewTopic[] = [];
  for (const [wanted, alike] of Map.groupBy(topics, ({ replicationFactor }) => replicationFactor)) {
    // A cluster accepts any factor for `_schemas`, and adds its missing replicas later.
    const sample = alike.find(({ name }) => name !== SCHEMAS_TOPIC) ?? alike[0]!;
    const replicationFactor = chosenFactor ?? (wanted === null ? -1 : await possibleFactor(session, sample, wanted));
    if (chosenFactor === null && wanted !== null && replicationFactor < wanted) {
      const text = `Lowered the replication factor from ${wanted} to ${replicationFactor}, because the target has too few brokers`;
      session.notes.add(text, alike.map(({ name }) => name));
    }
    for (const { name, partitionCount, settings } of alike) {
      // A target that tiers topics by default would not accept these later.
      const untiered = only(settings.own, (name, value) => (name === TIERING || name === "bucket.enable") && value === "false");
      planned.push({ name, partitions: partitionCount, replicationFactor, configs: { ...essentialOf(settings), ...untiered } });
    }
  }
  return planned;
}

/** Returns the highest factor up to `wanted` that the cluster accepts. Counting brokers is not enough: a forwarding listener shows one. */
async function possibleFactor({ admin }: Session, { name }: WantedTopic, wanted: number): Promise<number> {
  for (let replicationFactor = wanted; replicationFactor > 1; replicationFactor--) {
    const outcome = (await admin.createTopics([{ name, partitions: 1, replicationFactor }], { validateOnly: true })).get(name)!;
    if (outcome.ok) return replicationFactor;
    if (outcome.error.error !== "INVALID_REPLICATION_FACTOR") throw outcome.error;
  }
  return 1;
}

/** Returns the changes after which the topic `target` behaves like the source. */
export function changesOf({ notes }: Session, target: TopicView, ofSource: TopicSettings, ofTarget: TopicSettings): ConfigChange[] {
  const differing = Object.entries(ofSource.inherited).filter(([name, value]) => ofTarget.inherited[name] !== value);
  // The target has other disks, so its operator may choose tiered storage there.
  const wanted: Record<string, string> = {
    ...Object.fromEntries(differing),
    ...only(ofTarget.own, (name) => KEPT_BY_TARGET.has(name)),
    ...ofSource.own,
    ...only(ofTarget.own, (name) => name === TIERING),
  };
  const factor = replicationFactorOf(target);
  if (factor > 0 && Number(wanted[MIN_IN_SYNC_CONFIG]) > factor) {
    wanted[MIN_IN_SYNC_CONFIG] = String(factor);
    notes.add(`Lowered "${MIN_IN_SYNC_CONFIG}" to the replication factor`, [target.name]);
  }
  const { own } = ofTarget;
  return Object.keys({ ...own, ...wanted }).filter((name) => own[name] !== wanted[name]).map((name) =>
    name in wanted ? { name, operation: "set", value: wanted[name]! } : { name, operation: "delete" }
  );
}

/**
 * Changes the settings of a topic. Returns the changes that the target does not accept, and adds notes about them.
 * @throws {TransferFailed} if one of these is `ESSENTIAL`. @throws {KafkaError}
 */
export async function changeTopic(session: Session, name: string, changes: readonly ConfigChange[]): Promise<readonly ConfigChange[]> {
  const refused = await changeSettings(session, { type: "topic", name }, changes);
  const essential = refused.find((change) => ESSENTIAL.has(change.name));
  if (essential !== undefined) {
    const why = `the target does not accept "${textOf(essential)}", and would keep other records than the source`;
    throw new TransferFailed(`Cannot copy "${name}": ${why}. Change this setting in the source, or leave the topic out`);
  }
  for (const text of refused.map(textOf)) {
    if (text === `${TIERING}=true`) session.notes.add(`The target does not accept "${text}", so its disks must hold all records`, [name]);
    else session.notes.leaveOut(`Left out the setting "${text}", which the target does not accept`, [name]);
  }
  return refused;
}
