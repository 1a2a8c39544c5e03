/**
 * Checks a backup, and restores it into a cluster. A restore only adds: it refuses partitions with other records, and keeps existing users,
 * settings and quotas. So it can run again after an interruption.
 */
import { type Cluster, KafkaError, type TopicView } from "../../client/mod.ts";
import { lossOfSettings } from "../../config/mod.ts";
import { type BatchHeader, forEachBatch, isControl, readBatchHeader } from "../../protocol/mod.ts";
import { addAccess, checkImports, planAccess } from "../copy/access.ts";
import { differingKeyIn, type Original } from "../copy/continuation.ts";
import { logOf } from "../copy/export.ts";
import { activeGroups, commitOffsets, FURTHER_IN_TARGET, type GroupCopy } from "../copy/groups.ts";
import { type Imported, importedRange, importPartition, NOTHING_IMPORTED } from "../copy/import.ts";
import { openSession, type Session, withNames } from "../copy/session.ts";
import { addSettings, clusterEntries, settingsIn } from "../copy/settings.ts";
import { importShareGroup } from "../copy/share_groups.ts";
import {
  changesOf,
  changeTopic,
  essentialOf,
  isCompacted,
  planTopics,
  retentionOf,
  type TopicSettings,
  topicSettingsOf,
} from "../copy/topics.ts";
import { sumOf } from "../../base/mod.ts";
import { nameOf, type Settings, TransferFailed, valueOf } from "../copy/types.ts";
import { Work } from "../copy/work.ts";
import { latestState, selected } from "./catalog.ts";
import { BackupDirectory, type BackupTask } from "./directory.ts";
import { type BackupManifest, type BackupResult, filesOf, summaryOf, type TopicBackup } from "./manifest.ts";

export interface RestoreOptions {
  /** Number of the backup. Null for the latest state of each topic. */
  readonly number: number | null;
  /** Limits the restore to these topics and their group offsets. Empty for everything. */
  readonly topics: readonly string[];
  /** Replication factor of all new topics. Null for the one in the backup, as far as the cluster has enough brokers. */
  readonly replicationFactor: number | null;
  /**
   * Called before the first change, if records are older than the retention of their topics. Throw to change nothing.
   * @param loss a sentence that names the topics and the number of records.
   * @returns `keep` to set `retention.ms=-1` for these topics, or `delete` to accept the loss.
   */
  onExpired(loss: string): Promise<"keep" | "delete">;
}

/** A topic on its way into the cluster. */
interface Plan {
  readonly stored: TopicBackup;
  /** The topic that the cluster had before the restore, with the offsets of each partition. */
  readonly existing: { readonly view: TopicView; readonly ranges: readonly Imported[] } | null;
  /** The settings that the topic will have. */
  readonly settings: TopicSettings;
  /** Number of records that are older than the retention. */
  expiredCount: number;
}

/** Reads all files that a restore would use. @param number see `RestoreOptions`. @throws {TransferFailed} if one is damaged. */
export async function verifyBackup(task: BackupTask, number: number | null): Promise<BackupResult> {
  const directory = await BackupDirectory.open(task.io, task.directory);
  const manifest = await chosenBackup(directory, number, []);
  const work = new Work(task);
  const files = filesOf(manifest.topics);
  work.begin("verifying", sumOf(files, ({ bytes }) => bytes));
  await work.map(files, async (file) => {
    for await (const chunk of directory.read(file)) count(work, chunk);
  });
  return { ...summaryOf(manifest), isComplete: true };
}

/** Checks the cluster and the backup, and then restores it. @throws {TransferFailed} @throws {KafkaError} @throws {IoFailed} */
export async function restoreBackup(task: BackupTask, cluster: Cluster, options: RestoreOptions): Promise<BackupResult> {
  const directory = await BackupDirectory.open(task.io, task.directory);
  const manifest = await chosenBackup(directory, options.number, options.topics);
  const session = openSession(task.io, cluster, new Work(task));
  const { admin, work, notes } = session;
  for (const text of manifest.notes) notes.say(text);

  work.begin("preparing");
  await checkImports(session, "restore");
  const views = new Map((await admin.listTopics()).map((view) => [view.name, view]));
  const plans = await planAll(session, directory, manifest.topics, views);
  await checkGroups(session, manifest.groups);
  const missing = await planMissing(session, manifest.topics.filter(({ name }) => !views.has(name)), options.replicationFactor);
  const restored = new Set(manifest.topics.map(({ name }) => name));
  const hasOtherTopics = [...views.keys()].some((name) => !restored.has(name));
  await addOtherSettings(session, manifest, hasOtherTopics, true);
  const access = await planAccess(session, manifest.cluster);
  await scanRecords(session, directory, plans);
  const keepsExpired = await decideOnExpired(session, plans, options);

  work.begin("preparing");
  await addOtherSettings(session, manifest, hasOtherTopics, false);
  for (const view of await work.inRequests(missing, async (part) => (await admin.createTopics(part)).values())) views.set(view.name, view);
  await work.map(plans, (plan) => setTopicSettings(session, plan, views.get(plan.stored.name)!, keepsExpired));
  await importRecords(session, directory, plans, views);
  work.begin("finishing");
  const failures = (await work.map(manifest.groups, (group) => restoreGroup(session, group).then(() => [], messageOf))).flat();
  await addAccess(session, access);
  if (failures.length > 0) throw new TransferFailed(withNames("Restored all but some group offsets. Run the restore again", failures));
  return { ...summaryOf(manifest), notes: notes.sentences, isComplete: notes.isComplete };
}

async function restoreGroup(session: Session, group: GroupCopy): Promise<void> {
  if (!group.isShare) await commitOffsets(session, group);
  else if (await importShareGroup(session, group)) session.notes.add(FURTHER_IN_TARGET, [group.groupId]);
}

function messageOf(error: unknown): readonly string[] {
  if (error instanceof KafkaError || error instanceof TransferFailed) return [error.message];
  throw error;
}

async function chosenBackup(directory: BackupDirectory, number: number | null, topics: readonly string[]): Promise<BackupManifest> {
  const named = await directory.manifest(number);
  // A backup that is chosen by its number does not depend on the other manifests.
  const { manifests, damaged } = number === null ? await directory.catalog() : { manifests: [], damaged: [] };
  const wholeNumber = manifests.find(({ scope }) => scope === "cluster")?.number ?? 0;
  // A damaged backup after the latest whole one may have the latest copy of a topic.
  if (damaged.some((one) => one > wholeNumber)) throw directory.unusable(damaged[0]!);
  const manifest = number === null ? latestState(manifests) : named;
  const chosen = topics.length === 0 ? manifest : selected(manifest, topics, manifests);
  return { ...chosen, notes: [...chosen.notes, ...damaged.map((one) => directory.damageOf(one))] };
}

/** Reports the progress over some batches, and calls `visit` with the header of each one that has records. */
function count(work: Work, batches: Uint8Array, visit?: (header: BatchHeader) => void): void {
  let recordCount = 0;
  forEachBatch(batches, (at) => {
    const header = readBatchHeader(batches, at);
    if (isControl(header)) return;
    recordCount += header.recordCount;
    visit?.(header);
  });
  work.advance(batches.length, recordCount, batches.length);
}

const originalOf = (directory: BackupDirectory, { partitions, topicId, settings }: TopicBackup, partition: number) =>
  ({ log: directory.logOf(partitions[partition]!), topicId, isCompacted: isCompacted(settings) }) satisfies Original;

/** Checks the topics that the cluster already has. @throws {TransferFailed} if one would not become a complete copy. */
async function planAll(
  session: Session,
  directory: BackupDirectory,
  topics: readonly TopicBackup[],
  views: ReadonlyMap<string, TopicView>,
) {
  const plans: Plan[] = [];
  for (const stored of topics) {
    const view = views.get(stored.name);
    if (view === undefined) {
      plans.push({ stored, existing: null, settings: stored.settings, expiredCount: 0 });
      continue;
    }
    const [found, wanted] = [view.partitions.length, stored.partitions.length];
    if (found !== wanted) {
      throw new TransferFailed(`Cannot restore "${view.name}": it exists with ${found} partitions, not ${wanted}. Delete it`);
    }
    const settings = settingsOfExisting(stored, await describeTopic(session, view.name));
    const ranges = await session.work.map(view.partitions, ({ partition }) => {
      return checkedRange(session, view, partition, originalOf(directory, stored, partition));
    });
    plans.push({ stored, existing: { view, ranges }, settings, expiredCount: 0 });
  }
  return plans;
}

async function describeTopic({ admin }: Session, name: string): Promise<TopicSettings> {
  return topicSettingsOf(name, valueOf((await admin.describeConfigs([{ type: "topic", name }]))[0]!));
}

/** Returns the settings of an existing topic after the restore. @throws {TransferFailed} if they delete more than those of the source. */
function settingsOfExisting({ name, settings }: TopicBackup, found: TopicSettings): TopicSettings {
  const merged = { own: { ...settings.own, ...found.own }, inherited: settings.inherited };
  const effective = (of: TopicSettings) => asMap({ ...essentialOf(found), ...essentialOf(of) });
  const loss = lossOfSettings(effective(settings), effective(merged));
  if (loss === null) return merged;
  const advice = "Remove these settings from the topic, or delete it";
  throw new TransferFailed(`Cannot restore "${name}": it exists with settings that would delete ${loss}, unlike in the backup. ${advice}`);
}

const asMap = (settings: Settings) => new Map(Object.entries(settings));

async function checkedRange({ requests }: Session, { name, topicId }: TopicView, partition: number, original: Original): Promise<Imported> {
  const place = { topic: name, topicId, partition };
  const range = await importedRange(requests, place, original);
  const mayDiffer = original.isCompacted && range.endOffset > range.startOffset;
  const offset = mayDiffer ? await differingKeyIn(logOf(requests, place, range.startOffset, range.endOffset), original.log) : null;
  if (offset === null) return range;
  throw new TransferFailed(
    `Cannot restore "${nameOf(place)}": the key at offset ${offset} differs, or is deleted in the backup. Delete the topic`,
  );
}

async function checkGroups(session: Session, groups: readonly GroupCopy[]): Promise<void> {
  const active = await activeGroups(session);
  const ids = groups.filter(({ groupId, offsets }) => offsets.length > 0 && active.has(groupId)).map(({ groupId }) => groupId);
  if (ids.length > 0) throw new TransferFailed(withNames("Cannot restore the offsets of groups with members. Stop their consumers", ids));
}

/** Chooses the replication factors, and lets the cluster validate the new topics. */
async function planMissing(session: Session, topics: readonly TopicBackup[], chosenFactor: number | null) {
  const { admin, work, notes } = session;
  const ofSingleNode = topics.filter(({ replicationFactor }) => chosenFactor === null && replicationFactor === null);
  notes.add(
    "Used the cluster's default replication factor, because the backup is from a single node",
    ofSingleNode.map(({ name }) => name),
  );
  const planned = await planTopics(session, topics.map((topic) => ({ ...topic, partitionCount: topic.partitions.length })), chosenFactor);
  await work.inRequests(planned, async (part) => (await admin.createTopics(part, { validateOnly: true })).values());
  return planned;
}

/** Adds the settings of the cluster and of the groups. Leaves out defaults that would delete records of other topics. */
async function addOtherSettings(session: Session, { cluster, groups }: BackupManifest, hasOtherTopics: boolean, validateOnly: boolean) {
  const { admin, work, notes } = session;
  if (Object.keys(cluster.settings).length > 0) {
    const { shared, ofNode } = await clusterEntries(session);
    const current = settingsIn(ofNode);
    const isHarmful = ([name, value]: readonly [string, string]) =>
      hasOtherTopics && lossOfSettings(asMap(current), asMap({ ...current, [name]: value })) !== null;
    const all = Object.entries(cluster.settings);
    const harmful = all.filter(isHarmful).map(([name]) => name);
    notes.leaveOut("Left out settings of the cluster that would delete records of other topics", harmful);
    await addSettings(session, { type: "broker" }, shared, Object.fromEntries(all.filter((one) => !isHarmful(one))), validateOnly);
  }
  await work.map(groups.filter(({ settings }) => Object.keys(settings).length > 0), async ({ groupId, settings }) => {
    const resource = { type: "group", name: groupId } as const;
    await addSettings(session, resource, valueOf((await admin.describeConfigs([resource]))[0]!), settings, validateOnly);
  });
}

/** Checks all files, and counts the expired records. @throws {TransferFailed} if a partition has deleted offsets of other records. */
async function scanRecords({ io, work }: Session, directory: BackupDirectory, plans: readonly Plan[]): Promise<void> {
  const files = plans.flatMap((plan) =>
    plan.stored.partitions.flatMap(({ files, startOffset }, partition) => files.map((file) => ({ plan, partition, startOffset, file })))
  );
  work.begin("verifying", sumOf(files, ({ file }) => file.bytes));
  await work.map(files, async ({ plan, partition, startOffset, file }) => {
    const oldestKeptMs = io.clock.wall() - retentionOf(plan.settings, "retention.ms");
    const deletedTo = plan.existing?.ranges[partition]?.startOffset ?? 0;
    const visit = ({ baseOffset, lastOffsetDelta, maxTimestamp, recordCount }: BatchHeader): void => {
      if (baseOffset + lastOffsetDelta < startOffset) return;
      if (maxTimestamp >= 0 && maxTimestamp < oldestKeptMs) plan.expiredCount += recordCount;
      else if (Math.max(baseOffset, startOffset) < deletedTo) throw deletedOffsets(plan, partition, deletedTo);
    };
    for await (const chunk of directory.read(file)) count(work, chunk, visit);
  });
}

function deletedOffsets({ stored: { name } }: Plan, partition: number, deletedTo: number): TransferFailed {
  const why = `it has deleted the offsets below ${deletedTo}, and records cannot return there`;
  return new TransferFailed(`Cannot restore "${nameOf({ topic: name, partition })}": ${why}. Delete the topic, or use another cluster`);
}

/** Returns whether the topics with expired records get unlimited retention. Records keep their timestamps, so it would apply at once. */
async function decideOnExpired({ notes }: Session, plans: readonly Plan[], options: RestoreOptions): Promise<boolean> {
  const expired = plans.filter(({ expiredCount }) => expiredCount > 0);
  if (expired.length === 0) return false;
  const counts = expired.map(({ stored, expiredCount }) => `${expiredCount} of ${stored.name}`);
  const loss = withNames('Retention can delete restored records at once, because they are older than "retention.ms"', counts);
  if (await options.onExpired(loss) === "delete") {
    notes.say(loss);
    return false;
  }
  for (const plan of expired) {
    const deletedAt = plan.existing?.ranges.findIndex((range, at) => range.startOffset > plan.stored.partitions[at]!.startOffset) ?? -1;
    if (deletedAt >= 0) throw deletedOffsets(plan, deletedAt, plan.existing!.ranges[deletedAt]!.startOffset);
  }
  notes.add('Set "retention.ms=-1" to keep expired records', expired.map(({ stored }) => stored.name));
  return true;
}

async function setTopicSettings(session: Session, plan: Plan, view: TopicView, keepsExpired: boolean): Promise<void> {
  const { stored, existing, settings, expiredCount } = plan;
  const isKept = Object.entries(stored.settings.own).some(([name, value]) => settings.own[name] !== value);
  if (isKept) session.notes.add("Kept the other settings of existing topics", [stored.name]);
  const own = keepsExpired && expiredCount > 0 ? { ...settings.own, "retention.ms": "-1" } : settings.own;
  const changes = changesOf(session, view, { ...settings, own }, await describeTopic(session, stored.name));
  await changeTopic(session, stored.name, existing === null ? changes : changes.filter(({ operation }) => operation === "set"));
}

async function importRecords(session: Session, directory: BackupDirectory, plans: readonly Plan[], views: ReadonlyMap<string, TopicView>) {
  const { requests, work } = session;
  const copies = plans.flatMap(({ stored, existing }) =>
    stored.partitions.map(({ files }, partition) => ({
      place: { topic: stored.name, topicId: views.get(stored.name)!.topicId, partition },
      original: originalOf(directory, stored, partition),
      range: existing?.ranges[partition] ?? NOTHING_IMPORTED,
      files,
    }))
  );
  work.begin("copying", sumOf(copies, ({ files, range }) => sumOf(files, (file) => file.endOffset > range.endOffset ? file.bytes : 0)));
  await work.map(
    copies.filter(({ original }) => original.log.endOffset > 0),
    ({ place, original, range }) => importPartition(requests, place, original, range, (records) => count(work, records)),
  );
}
