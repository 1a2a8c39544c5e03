/** Decides which backups of a directory stay, and which ones a restore uses. Pure. All lists of manifests have the latest first. */
import { invariant } from "../../base/mod.ts";
import type { GroupCopy } from "../copy/groups.ts";
import { withNames } from "../copy/session.ts";
import { TransferFailed } from "../copy/types.ts";
import { type BackupManifest, NO_CLUSTER_PARTS, type TopicBackup } from "./manifest.ts";

const ACCESS_PARTS = { credentials: "the users", acls: "the ACLs", quotas: "the quotas" } as const;
type AccessPart = keyof typeof ACCESS_PARTS;
const PARTS = Object.keys(ACCESS_PARTS) as readonly AccessPart[];

const keyOf = ({ name, topicId, history }: TopicBackup): string => `${name} ${topicId} ${history}`;
const hasRecords = ({ partitions }: TopicBackup): boolean => partitions.some(({ files }) => files.some((file) => file.recordCount > 0));
/** A copy without records does not count: the topic may have been emptied by mistake. */
const keysOf = ({ topics }: BackupManifest): readonly string[] => topics.filter(hasRecords).map(keyOf);
const namesOf = (topics: readonly TopicBackup[]): readonly string[] => topics.map(({ name }) => name);

/** Returns the topics with records, and the users, ACLs and quotas of a backup, if none of the `others` has them. */
function onlyIn(manifest: BackupManifest, others: readonly BackupManifest[]) {
  const elsewhere = new Set(others.flatMap(keysOf));
  const has = ({ cluster }: BackupManifest, part: AccessPart) => cluster[part].length > 0;
  return {
    topics: manifest.topics.filter((topic) => hasRecords(topic) && !elsewhere.has(keyOf(topic))),
    parts: PARTS.filter((part) => has(manifest, part) && !others.some((other) => has(other, part))),
  };
}

/** Names what would be lost with a backup, because none of the `others` has it. */
export function lastCopiesOf(manifest: BackupManifest, others: readonly BackupManifest[]): readonly string[] {
  const { topics, parts } = onlyIn(manifest, others);
  return [...namesOf(topics), ...parts.map((part) => ACCESS_PARTS[part])];
}

/**
 * Returns the backups that remain after pruning. These stay whole: the latest `keep`, and the latest one of the whole cluster. The others
 * are reduced to the last copies that they have.
 */
export function pruned(manifests: readonly BackupManifest[], keep: number): readonly BackupManifest[] {
  const current = currentOf(manifests);
  const kept: BackupManifest[] = [];
  for (const [at, manifest] of manifests.entries()) {
    const isCurrent = at < current.length;
    const staysWhole = at < keep || isCurrent && manifest.scope === "cluster";
    const remainder = staysWhole ? manifest : remainderOf(manifest, kept, isCurrent);
    if (remainder !== null) kept.push(remainder);
  }
  return kept;
}

/** Returns the backups that make up the latest state: the latest one of the whole cluster, and all later ones. */
function currentOf(manifests: readonly BackupManifest[]): readonly BackupManifest[] {
  const wholeAt = manifests.findIndex(({ scope }) => scope === "cluster");
  return wholeAt < 0 ? manifests : manifests.slice(0, wholeAt + 1);
}

/** @param isCurrent whether the backup belongs to the latest state. It then also keeps the latest copy of a topic without records. */
function remainderOf(manifest: BackupManifest, later: readonly BackupManifest[], isCurrent: boolean): BackupManifest | null {
  const { topics: lastCopies, parts } = onlyIn(manifest, later);
  const replaced = new Set(later.flatMap(({ topics }) => namesOf(topics)));
  const topics = manifest.topics.filter((topic) => lastCopies.includes(topic) || isCurrent && !replaced.has(topic.name));
  if (topics.length + parts.length === 0) return null;
  const partCount = PARTS.filter((part) => manifest.cluster[part].length > 0).length;
  if (manifest.scope === "remainder" && topics.length === manifest.topics.length && parts.length === partCount) return manifest;
  const cluster = { ...NO_CLUSTER_PARTS, ...Object.fromEntries(parts.map((part) => [part, manifest.cluster[part]])) };
  return { ...withTopics(manifest, namesOf(topics)), scope: "remainder", cluster };
}

/** Checks the result of `pruned`. */
export function checkPruning(before: readonly BackupManifest[], after: readonly BackupManifest[]): void {
  invariant(after[0] === before[0], "pruning keeps the latest backup");
  const left = new Set(after.flatMap(keysOf));
  invariant(before.flatMap(keysOf).every((key) => left.has(key)), "pruning keeps the last copy of each topic");
}

/** Returns the latest copy of each topic, by its name and id. */
export function latestCopies(manifests: readonly BackupManifest[]): ReadonlyMap<string, TopicBackup> {
  return new Map(manifests.toReversed().flatMap(({ topics }) => topics.map((topic) => [`${topic.name} ${topic.topicId}`, topic])));
}

/**
 * Returns what a restore uses by default: the latest backup of the whole cluster, with the topics of the later backups. Its notes name the
 * topics that only earlier backups have.
 */
export function latestState(manifests: readonly BackupManifest[]): BackupManifest {
  const used = currentOf(manifests);
  const state = used.reduceRight(updated);
  const numbers = used.map(({ number }) => String(number)).reverse();
  const combined = used.length > 1 ? [withNames("Each topic comes from the latest of these backups that has it", numbers)] : [];
  const lacking = manifests.flatMap((manifest, at) => {
    const names = lastCopiesOf(manifest, [state, ...manifests.slice(0, at)]);
    return names.length === 0 ? [] : [withNames(`Not included, and only in backup ${manifest.number}`, names)];
  });
  return { ...state, notes: [...state.notes, ...combined, ...lacking] };
}

/** Replaces the topics of `earlier`, and their group offsets, by those of a backup of single topics. */
function updated(earlier: BackupManifest, later: BackupManifest): BackupManifest {
  const replaced = new Set(namesOf(later.topics));
  const groups = new Map<string, GroupCopy>(earlier.groups.map((group) => [
    group.groupId,
    { ...group, offsets: group.offsets.filter(({ topic }) => !replaced.has(topic)) },
  ]));
  for (const group of later.groups) {
    const old = groups.get(group.groupId);
    if (old === undefined || old.isShare !== group.isShare) groups.set(group.groupId, group);
    else groups.set(group.groupId, { ...group.isShare ? group : old, offsets: [...old.offsets, ...group.offsets] });
  }
  return {
    ...earlier,
    number: later.number,
    createdAtMs: later.createdAtMs,
    topics: [...earlier.topics.filter(({ name }) => !replaced.has(name)), ...later.topics],
    groups: [...groups.values()],
    notes: [...earlier.notes, ...later.notes],
  };
}

/**
 * Returns some topics of a backup with their group offsets.
 * @param all the backups of the directory, for the error message.
 * @throws {TransferFailed} if the backup lacks a topic.
 */
export function selected(manifest: BackupManifest, names: readonly string[], all: readonly BackupManifest[]): BackupManifest {
  const has = ({ topics }: BackupManifest, name: string) => topics.some((topic) => topic.name === name);
  const lacking = names.filter((name) => !has(manifest, name));
  if (lacking.length === 0) return withTopics(manifest, names);
  const other = all.find((one) => has(one, lacking[0]!));
  const advice = other === undefined ? "" : `. Choose backup ${other.number}, which has "${lacking[0]}"`;
  throw new TransferFailed(withNames(`Backup ${manifest.number} lacks these topics`, lacking) + advice);
}

function withTopics(manifest: BackupManifest, names: readonly string[]): BackupManifest {
  const wanted = new Set(names);
  // Without its settings, a share group would deliver delayed records at once, and drop rejected ones.
  const groups = manifest.groups.map((group) => (
    { ...group, settings: group.isShare ? group.settings : {}, offsets: group.offsets.filter(({ topic }) => wanted.has(topic)) }
  ));
  return {
    ...manifest,
    topics: manifest.topics.filter(({ name }) => wanted.has(name)),
    groups: groups.filter(({ offsets }) => offsets.length > 0),
    cluster: NO_CLUSTER_PARTS,
    notes: [],
  };
}
