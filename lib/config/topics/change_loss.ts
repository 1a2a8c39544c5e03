/**
 * Answers what a change of settings will delete, for the HTTP API and the command line (decision 68). Any broker may get the leadership of a
 * topic, or become the controller, so the settings of each one count.
 */
import { listDefault } from "../check.ts";
import { CLEANUP_SETTINGS, durationText, type EffectiveSettings, lossOfSettings } from "./data_loss.ts";
import { brokerSettingByName, topicSettingByName } from "../declarations/names.ts";
import { topicSettingNames } from "../declarations/topic_settings.ts";

type Values = ReadonlyMap<string, string>;

export interface SettingsChange {
  readonly type: "topic" | "broker";
  /** Name of the topic, or id of the broker. Empty for all brokers. */
  readonly name: string;
  readonly operations: readonly {
    readonly name: string;
    readonly operation: "set" | "delete" | "append" | "subtract";
    readonly value?: string | null;
  }[];
}

export interface BrokerLayers {
  readonly id: number;
  /** The values that were set for this broker while the cluster ran. They take precedence over `ofAll`, those of all brokers. */
  readonly own: Values;
  readonly ofAll: Values;
  /** The values of its flags, environment and file. Null if the broker cannot be asked. */
  readonly atStart: Values | null;
}

export interface TopicLayer {
  readonly name: string;
  readonly configs: Values;
  readonly isTiered: boolean;
}

/** The state of the cluster's bucket. */
export interface Undoable {
  /** The time that applies now. Infinity if it is unknown. */
  readonly undoMs: number;
  /** Null if they are unknown. */
  readonly deletions: readonly { readonly topic: string; readonly kind: string; readonly atMs: number }[] | null;
  readonly nowMs: number;
  /** Names topics, as far as the user may see them. */
  topicsText(names: readonly string[]): string;
}

export interface Losses {
  /** The records that each topic loses, by its name. For example "records older than 1 hour". */
  readonly topics: ReadonlyMap<string, string>;
  /** Sentences on the deletions that can no longer be undone. Null if the undo time does not fall. */
  readonly undo: string | null;
}

export const UNDO_SETTING = "bucket.undo.ms";

const defaultsOfSetting = (name: string): readonly string[] => topicSettingByName.get(name)!.synonyms?.map((synonym) => synonym.name) ?? [];

/** The settings of brokers that `lossesOfChange` reads. */
export const LOSS_SETTINGS: readonly string[] = [...CLEANUP_SETTINGS.flatMap(defaultsOfSetting), UNDO_SETTING];

const DELETING = new Set([...topicSettingNames(({ deletes }) => deletes !== "never"), ...LOSS_SETTINGS]);

/** Returns false if the change deletes nothing in any cluster, so that the caller need not collect its settings. */
export const mayLose = ({ operations }: Pick<SettingsChange, "operations">): boolean => operations.some(({ name }) => DELETING.has(name));

/**
 * @param topics those that the change concerns.
 * @param bucket null if the cluster has none, or if the change does not name `UNDO_SETTING`.
 */
export function lossesOfChange(
  change: SettingsChange,
  brokers: readonly BrokerLayers[],
  topics: readonly TopicLayer[],
  bucket: Undoable | null = null,
): Losses {
  const pairs = brokers.map((broker) => [broker, changedBroker(broker, change)] as const);
  const known = pairs.flatMap((pair) => pair[0].atStart === null ? [] : [defaultsOf(pair, pair[0].atStart)]);
  const unknown = pairs.filter(([{ atStart }]) => atStart === null)
    .map((pair) => ({ id: pair[0].id, guesses: GUESSES.map((atStart) => defaultsOf(pair, atStart)) }));
  const losses = topics.flatMap((topic) => {
    const lossesWith = (all: readonly Defaults[]) => new Set(all.flatMap((defaults) => lossInTopic(topic, change, defaults) ?? []));
    const texts = lossesWith(known);
    const unclear: number[] = [];
    for (const { id, guesses } of unknown) {
      const [first, ...others] = lossesWith(guesses);
      if (others.length > 0) unclear.push(id);
      else if (first !== undefined) texts.add(first);
    }
    if (unclear.length > 0) texts.add(`records by the defaults of node ${unclear.join(" and node ")}, which cannot be read now`);
    return texts.size === 0 ? [] : [[topic.name, [...texts].join("; ")] as const];
  });
  return { topics: new Map(losses), undo: bucket && lossOfUndo(pairs, bucket) };
}

type BeforeAndAfter<T> = readonly [before: T, after: T];
type Defaults = BeforeAndAfter<Values>;

/** The broker settings with the default of a time or a size above which records are deleted. */
const LIMITS = topicSettingNames(({ deletes, type }) => deletes === "even by default" && (type === "long" || type === "int"))
  .map((name) => defaultsOfSetting(name)[0]!);

const guess = (policy: string, limit: string): Values => new Map(LIMITS.map((name) => [name, limit])).set("log.cleanup.policy", policy);

/** Stand for the start of a broker that cannot be asked. If they lead to different losses, the loss depends on that start. */
const GUESSES = ["delete", "compact", "compact,delete"].flatMap((policy) => ["-1", "1", "2"].map((limit) => guess(policy, limit)));

function defaultsOf([before, after]: BeforeAndAfter<BrokerLayers>, atStart: Values): Defaults {
  const merged = ({ own, ofAll }: BrokerLayers) => new Map([...atStart, ...ofAll, ...own]);
  return [merged(before), merged(after)];
}

function lossInTopic({ configs, isTiered }: TopicLayer, change: SettingsChange, [before, after]: Defaults): string | null {
  const old: EffectiveSettings = new Map([...before, ...configs, ["remote.storage.enable", String(isTiered)]]);
  return lossOfSettings(old, new Map([...after, ...change.type === "topic" ? changed(configs, change) : configs]));
}

function changedBroker(broker: BrokerLayers, change: SettingsChange): BrokerLayers {
  if (change.type === "topic") return broker;
  if (change.name === "") return { ...broker, ofAll: changed(broker.ofAll, change) };
  return change.name === String(broker.id) ? { ...broker, own: changed(broker.own, change) } : broker;
}

function changed(values: Values, { type, operations }: SettingsChange): Values {
  const next = new Map(values);
  const itemsOf = (list?: string | null) => (list ?? "").split(",").map((item) => item.trim()).filter((item) => item !== "");
  for (const { name, operation, value } of operations) {
    // A list that is not set starts from Kafka's default, and not from the inherited value.
    const items = itemsOf(next.get(name) ?? listDefault(type, name));
    if (operation === "delete") next.delete(name);
    else if (operation === "append") next.set(name, [...items, ...itemsOf(value)].join());
    else if (operation === "subtract") next.set(name, items.filter((item) => !itemsOf(value).includes(item)).join());
    else next.set(name, value ?? "");
  }
  return next;
}

function lossOfUndo(brokers: readonly BeforeAndAfter<BrokerLayers>[], { undoMs, deletions, nowMs, topicsText }: Undoable): string | null {
  const overrideOf = ({ own, ofAll }: BrokerLayers) => own.get(UNDO_SETTING) ?? ofAll.get(UNDO_SETTING);
  // A broker that cannot be asked may have started with any time.
  const timeAtStart = ({ atStart }: BrokerLayers) => atStart === null ? 0 : atStart.get(UNDO_SETTING) ?? UNDO_DEFAULT_MS;
  const timeOf = (broker: BrokerLayers) => Number(overrideOf(broker) ?? timeAtStart(broker));
  const affected = brokers.filter(([before, after]) => overrideOf(before) !== overrideOf(after));
  const lowered = affected.filter(([before, after]) => timeOf(after) < Math.max(timeOf(before), undoMs));
  if (lowered.length === 0) return null;
  const nextMs = Math.min(...lowered.map(([, after]) => timeOf(after)));
  const time = nextMs === 0 ? "a time that depends on a node that cannot be asked now" : `only ${durationText(nextMs)}`;
  const first = `Deletions can then be undone for ${time}.`;
  if (deletions === null) return `${first} All older ones vanish from the bucket, which cannot list them now.`;
  const listed = (kind: string, what: string) => {
    // The time of deleted records is that of the latest ones. Earlier ones may vanish before.
    const ofKind = deletions.filter((one) => one.kind === kind);
    const names = ofKind.filter(({ atMs }) => kind === "records" || atMs + nextMs <= nowMs).map(({ topic }) => topic);
    return names.length === 0 ? [] : [`${what} ${topicsText(names)}`];
  };
  const lost = [...listed("topic", "the copy of"), ...listed("records", "the records that were deleted before that time from")];
  return lost.length === 0 ? first : `${first} The bucket gives up ${lost.join(", and ")}.`;
}

const UNDO_DEFAULT_MS = brokerSettingByName.get(UNDO_SETTING)!.default;
