/** Brings the metadata in the catalog up to date with that of the cluster. */
import type { EffectiveSettings } from "../../config/mod.ts";
import { type Io, nextTurn } from "../../io/mod.ts";
import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from "../../protocol/mod.ts";
import { type MetadataImage, QUOTA_KEYS, SCRAM_MECHANISMS, targetReplicas, type TopicImage, VERSION_FEATURE } from "../../state/mod.ts";
import type { Catalog, Draft } from "./catalog.ts";
import { endOf, type Entry, hasRecords, manifestOfPack, type RestoredEnds, type Settings, type TopicMetadata } from "./types.ts";

/** Settings that fit only the nodes of one cluster, or only one restore. */
const NOT_COPIED = /\.throttled\.(replicas|rate)$|^controller\.quorum\.size$|^bucket\.restore\./;

const ENTRIES_PER_TURN = 5_000;

/** A restore ends all transactions, and a topic that is being filled has only records from the bucket. */
const isCopied = ({ name, restore }: TopicImage): boolean => name !== TRANSACTIONS_TOPIC && !restore?.source;

export const isEqual = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);

export function updateTopics(draft: Draft, image: MetadataImage): void {
  const { topics } = draft.catalog;
  for (const { metadata } of topics.values()) {
    const { topicId } = metadata;
    if (image.topicById(topicId) !== null) continue;
    // A node that returns with an old copy of its disk lacks topics that no user has deleted.
    draft.noteDeletion(metadata, image.deletedTopics.has(topicId) ? "topic" : "lost");
    draft.add({ type: "topicRemoved", topicId });
  }
  for (const topic of image.topics.values()) {
    if (!isCopied(topic)) continue;
    const [metadata, before] = [metadataOf(topic), topics.get(topic.topicId)];
    if (isEqual(metadata, before?.metadata)) continue;
    if (before !== undefined && metadata.partitionCount < before.metadata.partitionCount) draft.noteDeletion(before.metadata, "lost");
    draft.add({ type: "topic", metadata });
    if (hasRecords(metadata)) continue;
    for (const [partition, copy] of topics.get(topic.topicId)!.partitions.entries()) {
      if (endOf(copy) === 0) continue;
      draft.noteDeletion(metadata, "records");
      draft.add({ type: "reset", topicId: topic.topicId, partition, startOffset: 0, history: copy.history });
    }
  }
}

export function metadataOf({ topicId, name, partitions, configs, restore, tiers }: TopicImage): TopicMetadata {
  const highest = (value: (partition: TopicImage["partitions"][number]) => number) =>
    partitions.reduce((max, partition) => Math.max(max, value(partition)), 0);
  return {
    topicId,
    name,
    partitionCount: partitions.length,
    replicationFactor: Math.max(restore?.replicationFactor ?? 0, highest((partition) => targetReplicas(partition).length)),
    leaderEpoch: highest(({ leaderEpoch }) => leaderEpoch),
    settings: settingsOf(configs),
    ...tiers !== undefined && { isTiered: true },
  };
}

function settingsOf(values: EffectiveSettings): Settings {
  const copied = [...values].flatMap(([name, value]) => value === null || NOT_COPIED.test(name) ? [] : [[name, value] as const]);
  return Object.fromEntries(copied.sort(([a], [b]) => a < b ? -1 : 1));
}

/** Reads the image before it waits for the first time. */
export async function updateEntries(
  io: Io,
  draft: Draft,
  image: MetadataImage,
  cleanupDefaults: EffectiveSettings,
  undoMs: number,
): Promise<void> {
  const stale = new Set(draft.catalog.entries.keys());
  for (const [key, entry] of draft.catalog.entries) if (entry.type === "restoredEnds" && applies(entry, draft.catalog)) stale.delete(key);
  for (const [at, [parts, entry]] of [...entriesOf(image, cleanupDefaults, undoMs)].entries()) {
    if ((at + 1) % ENTRIES_PER_TURN === 0) await nextTurn(io);
    const key = JSON.stringify([entry.type, ...parts]);
    stale.delete(key);
    if (!isEqual(entry, draft.catalog.entries.get(key))) draft.add({ type: "entry", key, entry });
  }
  for (const key of stale) draft.add({ type: "entry", key, entry: null });
}

function applies({ manifestNumber }: RestoredEnds, { topics }: Catalog): boolean {
  const offsets = [...topics.values()].find(({ metadata }) => metadata.name === OFFSETS_TOPIC);
  return offsets?.partitions.some(({ chunks }) => chunks.some(({ pack }) => manifestOfPack(pack) < manifestNumber)) ?? false;
}

/** Yields each entry with the values that identify it. */
function* entriesOf(
  image: MetadataImage,
  cleanupDefaults: EffectiveSettings,
  undoMs: number,
): Iterable<readonly [readonly unknown[], Entry]> {
  yield [[], { type: "cleanupDefaults", settings: settingsOf(cleanupDefaults), undoMs }];
  for (const [feature, level] of image.features) if (feature !== VERSION_FEATURE) yield [[feature], { type: "feature", feature, level }];
  for (const resource of ["broker", "group", "client-metrics"] as const) {
    // The nodes of a restored cluster are other ones.
    for (const name of resource === "broker" ? [""] : image.configured(resource)) {
      yield [[resource, name], { type: "settings", resource, name, settings: settingsOf(image.configs(resource, name)) }];
    }
  }
  for (const { resourceType, resourceName, patternType, principal, host, operation, permission } of image.access.acls()) {
    const acl = { resourceType, resourceName, patternType, principal, host, operation, permission };
    yield [Object.values(acl), { type: "aclChanged", acl, isPresent: true }];
  }
  for (const [user, credentials] of image.access.users) {
    for (const mechanism of SCRAM_MECHANISMS) {
      const credential = credentials[mechanism];
      if (credential !== undefined) yield [[user, mechanism], { type: "credentialChanged", user, mechanism, credential }];
    }
  }
  for (const [entityKey, { entity, values }] of image.access.quotas) {
    for (const key of QUOTA_KEYS) {
      const value = values[key];
      if (value !== undefined) yield [[entityKey, key], { type: "quotaChanged", entity, key, value }];
    }
  }
}
