/** Reads the settings of topics, groups and the cluster, and sets them as far as the target accepts them. */
import { type ConfigChange, type ConfigEntry, type ConfigResource, KafkaError } from "../../client/mod.ts";
import { MIN_IN_SYNC_CONFIG } from "../../protocol/mod.ts";
import { brokersOf, type Session } from "./session.ts";
import { type Settings, valueOf } from "./types.ts";

/**
 * Settings that fit only one cluster. With `controller.quorum.size=manual`, a restored cluster would never get more voters. With
 * `allow.loss.of`, a copy of the schemas would have no protection. `remote.log.delete.on.disable` would delete other records in a copy.
 */
const NOT_COPIED = /\.throttled\.(replicas|rate)$|^controller\.quorum\.size$|^allow\.loss\.of$|^remote\.log\.delete\.on\.disable$/;
const OWN_SOURCES: readonly ConfigEntry["source"][] = ["topic", "group", "dynamic-default-broker"];
const OWN_SOURCE = { topic: "topic", group: "group", broker: "dynamic-default-broker" } as const;

export const settingsIn = (entries: readonly ConfigEntry[]): Settings =>
  Object.fromEntries(entries.flatMap(({ name, value }) => value === null ? [] : [[name, value]]));

/** Returns the settings that were set on a resource itself. Leaves out secrets, which brokers do not return, and `NOT_COPIED`. */
export const ownSettings = (entries: readonly ConfigEntry[], type: ConfigResource["type"]): Settings =>
  settingsIn(entries.filter(({ name, source }) => source === OWN_SOURCE[type] && !NOT_COPIED.test(name)));

export const settingChanges = (settings: Settings): readonly ConfigChange[] =>
  Object.entries(settings).map(([name, value]) => ({ name, value, operation: "set" }));

export const textOf = ({ name, value = "" }: ConfigChange): string => `${name}=${value}`;

/** Returns the settings that were set for the whole cluster, and the effective settings of one node. */
export async function clusterEntries(session: Session) {
  const [node] = await brokersOf(session);
  const rows = await session.admin.describeConfigs([{ type: "broker" }, { type: "broker", name: String(node!.id) }]);
  const [shared, ofNode] = [valueOf(rows[0]!), valueOf(rows[1]!)];
  // Every cluster reports this setting, also if no user has set it.
  const otherwise = ofNode.find(({ name }) => name === MIN_IN_SYNC_CONFIG)?.synonyms.find(({ source }) => !source.startsWith("dynamic"));
  return { shared: shared.filter(({ name, value }) => name !== MIN_IN_SYNC_CONFIG || value !== otherwise?.value), ofNode };
}

/** Applies changes, and returns those that the cluster does not accept. @throws {KafkaError} for other errors. */
export function changeSettings({ admin }: Session, resource: ConfigResource, all: readonly ConfigChange[], validateOnly = false) {
  return refusedOf(all, async (changes) => valueOf((await admin.alterConfigs([{ resource, changes }], { validateOnly }))[0]!));
}

/** Sends all items together, because they can depend on each other. After a refusal, adds them one by one. Returns the refused items. */
export async function refusedOf<Item>(items: readonly Item[], send: (items: readonly Item[]) => Promise<void>): Promise<readonly Item[]> {
  const isAccepted = (part: readonly Item[]) =>
    send(part).then(() => true, (error: unknown) => {
      if (error instanceof KafkaError && (error.error === "INVALID_CONFIG" || error.error === "INVALID_REQUEST")) return false;
      throw error;
    });
  if (items.length === 0 || await isAccepted(items)) return [];
  const accepted: Item[] = [];
  for (const item of items) if (await isAccepted([...accepted, item])) accepted.push(item);
  return items.filter((item) => !accepted.includes(item));
}

/**
 * Sets the settings that a group or the cluster does not have yet. Adds notes about the others.
 * @param entries the current settings of the resource.
 */
export async function addSettings(
  session: Session,
  resource: ConfigResource,
  entries: readonly ConfigEntry[],
  settings: Settings,
  validateOnly: boolean,
): Promise<void> {
  const existing = new Map(entries.filter(({ source }) => OWN_SOURCES.includes(source)).map(({ name, value }) => [name, value]));
  const changes = settingChanges(settings);
  const refused = await changeSettings(session, resource, changes.filter(({ name }) => !existing.has(name)), validateOnly);
  const kept = changes.filter(({ name, value }) => existing.has(name) && existing.get(name) !== value);
  const title = resource.name ?? "the cluster";
  session.notes.add(`Kept the values that ${title} already has`, kept.map(({ name }) => name));
  session.notes.leaveOut(`Left out settings of ${title} that the target does not accept`, refused.map(textOf));
}
