/**
 * Checks a backup, and restores it into a cluster. A restore only adds: it refuses partitions with other records, and keeps existing users,
 * settings and quotas. So it can run again after an interruption.
 */
import { forEachBatch, isControl, readBatchHeader } from "../../protocol/mod.ts";
import { type Cluster, type NewTopic, openAdmin, partitionKey, type TopicView } from "../../client/mod.ts";
import { checkImports, NO_CLUSTER_PARTS, ownSettings, restoreAccess, restoreSettings, type Session } from "./cluster_parts.ts";
import { BackupDirectory } from "./directory.ts";
import { type CopySource, importedRange, importPartition } from "./partitions.ts";
import {
  BackupFailed,
  type BackupSummary,
  type BackupTask,
  filesOf,
  type GroupBackup,
  type Manifest,
  type PartitionBackup,
  summaryOf,
  sumOf,
  type TopicBackup,
} from "./types.ts";
import { noteAbout, valueOf, Work } from "./work.ts";

export interface RestoreOptions {
  /** Number of the backup. Null for the latest. */
  readonly number: number | null;
  /** Limits the restore to these topics and their group offsets. Empty for everything. */
  readonly topics: readonly string[];
  /** Replication factor of all new topics. Null for the one in the backup, as far as the cluster has enough brokers. */
  readonly replicationFactor: number | null;
}

/** Reads all files of a backup. @param number null for the latest. @throws {BackupFailed} if it is damaged. */
export async function verifyBackup(task: BackupTask, number: number | null): Promise<BackupSummary> {
  const directory = new BackupDirectory(task.io, task.directory);
  const manifest = await directory.manifest(number);
  await verifyFiles(new Work(task), directory, manifest.topics);
  return summaryOf(manifest);
}

async function verifyFiles(work: Work, directory: BackupDirectory, topics: readonly TopicBackup[]): Promise<void> {
  const files = filesOf(topics);
  work.begin("verifying", sumOf(files, ({ bytes }) => bytes));
  await work.map(files, async (file) => {
    for await (const chunk of directory.read(file)) count(work, chunk);
  });
}

function count(work: Work, batches: Uint8Array): void {
  let recordCount = 0;
  forEachBatch(batches, (at) => {
    const header = readBatchHeader(batches, at);
    if (!isControl(header)) recordCount += header.recordCount;
  });
  work.advance(batches.length, recordCount, batches.length);
}

/** Checks the cluster and the backup, and then restores it. @throws {BackupFailed} @throws {KafkaError} @throws {IoFailed} */
export async function restoreBackup(task: BackupTask, cluster: Cluster, options: RestoreOptions): Promise<BackupSummary> {
  const { io } = task;
  const directory = new BackupDirectory(io, task.directory);
  const manifest = selected(await directory.manifest(options.number), options.topics);
  const { topics, groups } = manifest;
  const [admin, work] = [openAdmin(io, cluster.options, cluster), new Work(task)];
  const session: Session = { io, cluster, admin, work, notes: [...manifest.notes] };
  const restoreAllSettings = async (validateOnly: boolean) => {
    await restoreSettings(session, { type: "broker" }, manifest.cluster.settings, validateOnly);
    await work.map(groups, ({ groupId, settings }) => restoreSettings(session, { type: "group", name: groupId }, settings, validateOnly));
  };

  work.begin("preparing");
  await checkImports(session, "restore");
  const views = new Map((await admin.listTopics()).map((view) => [view.name, view]));
  const ends = await checkExisting(session, directory, topics, views);
  await checkGroups(session, groups);
  const missing = await planTopics(session, topics.filter(({ name }) => !views.has(name)), options.replicationFactor);
  await restoreAllSettings(true);
  await verifyFiles(work, directory, topics);

  work.begin("preparing");
  await restoreAllSettings(false);
  for (const view of await work.inRequests(missing, async (part) => (await admin.createTopics(part)).values())) views.set(view.name, view);
  const copies = topics.flatMap((topic) => copiesOf(directory, topic, views.get(topic.name)!));
  const endOf = ({ place }: Copy) => ends.get(partitionKey(place)) ?? 0;
  work.begin("copying", sumOf(copies, (copy) => sumOf(copy.files, ({ endOffset, bytes }) => endOffset > endOf(copy) ? bytes : 0)));
  await work.map(
    copies.filter(({ source }) => source.endOffset > 0),
    (copy) => importPartition(io, cluster, copy.place, copy.source, endOf(copy), (records) => count(work, records)),
  );
  work.begin("finishing");
  await work.map(groups, (group) => restoreOffsets(session, group));
  await noteRetention(session, manifest);
  await restoreAccess(session, manifest.cluster);
  return { ...summaryOf(manifest), notes: session.notes };
}

function selected(manifest: Manifest, names: readonly string[]): Manifest {
  if (names.length === 0) return manifest;
  const topics = manifest.topics.filter(({ name }) => names.includes(name));
  const [unknown] = noteAbout(
    `Backup ${manifest.number} lacks these topics`,
    names.filter((name) => !topics.some((one) => one.name === name)),
  );
  if (unknown !== undefined) throw new BackupFailed(unknown);
  const groups = manifest.groups.map(({ groupId, offsets }) => (
    { groupId, settings: {}, offsets: offsets.filter(({ topic }) => names.includes(topic)) }
  ));
  return { ...manifest, topics, groups: groups.filter(({ offsets }) => offsets.length > 0), cluster: NO_CLUSTER_PARTS, notes: [] };
}

type Copy = ReturnType<typeof copiesOf>[number];

function copiesOf(directory: BackupDirectory, { name, partitions }: TopicBackup, { topicId }: TopicView) {
  return partitions.map((stored, partition) => (
    { place: { topic: name, topicId, partition }, files: stored.files, source: sourceOf(directory, stored) }
  ));
}

function sourceOf(directory: BackupDirectory, { startOffset, endOffset, files }: PartitionBackup): CopySource {
  return {
    baseOffset: files[0]?.baseOffset ?? startOffset,
    startOffset,
    endOffset,
    async *chunksFrom(offset) {
      for (const file of files) if (file.endOffset > offset) yield* directory.read(file);
    },
  };
}

/** Checks the topics that the cluster already has. Returns their log ends by `partitionKey`. */
async function checkExisting(
  { io, cluster, admin, work, notes }: Session,
  directory: BackupDirectory,
  topics: readonly TopicBackup[],
  views: ReadonlyMap<string, TopicView>,
): Promise<ReadonlyMap<string, number>> {
  const existing = topics.filter(({ name }) => views.has(name));
  for (const { name, partitions: { length } } of existing) {
    const found = views.get(name)!.partitions.length;
    if (found !== length) throw new BackupFailed(`Cannot restore "${name}": it exists with ${found} partitions, not ${length}. Delete it`);
  }
  const entries = await work.inRequests(existing, (part) => admin.describeConfigs(part.map(({ name }) => ({ type: "topic", name }))));
  const differing = existing.filter(({ settings }, at) => {
    const own = ownSettings(entries[at]!, "topic");
    return Object.entries(settings).some(([name, value]) => own[name] !== value);
  });
  notes.push(...noteAbout("Kept the other settings of existing topics", differing.map(({ name }) => name)));
  const copies = existing.flatMap((topic) => copiesOf(directory, topic, views.get(topic.name)!));
  const ranges = await work.map(copies, ({ place, source }) => importedRange(io, cluster, place, source));
  const shortened = copies.filter(({ source }, at) => ranges[at]!.start > source.startOffset);
  const names = shortened.map(({ place }) => `${place.topic}-${place.partition}`);
  notes.push(...noteAbout("Did not restore the oldest offsets of these partitions, because the cluster has deleted them", names));
  return new Map(copies.map(({ place }, at) => [partitionKey(place), ranges[at]!.end]));
}

/** Returns the ids of the groups that have members. */
export async function activeGroups({ admin }: Session): Promise<ReadonlySet<string>> {
  return new Set((await admin.listGroups()).filter(({ state }) => !/^(Empty|Dead)$/.test(state)).map(({ groupId }) => groupId));
}

async function checkGroups(session: Session, groups: readonly GroupBackup[]): Promise<void> {
  const active = await activeGroups(session);
  const ids = groups.filter(({ groupId, offsets }) => offsets.length > 0 && active.has(groupId)).map(({ groupId }) => groupId);
  const [problem] = noteAbout("Cannot restore the offsets of groups with members. Stop their consumers", ids);
  if (problem !== undefined) throw new BackupFailed(problem);
}

/** Chooses the replication factors, and lets the cluster validate the new topics. */
async function planTopics(session: Session, topics: readonly TopicBackup[], chosen: number | null): Promise<readonly NewTopic[]> {
  const { admin, work, notes } = session;
  const planned: NewTopic[] = [];
  for (const [stored, alike] of Map.groupBy(topics, ({ replicationFactor }) => replicationFactor)) {
    const replicationFactor = chosen ?? (stored === null ? -1 : await possibleFactor(session, alike[0]!.name, stored));
    const names = alike.map(({ name }) => name);
    if (chosen === null && replicationFactor !== stored) {
      const text = stored === null
        ? "Used the cluster's default replication factor, because the backup is from a single node"
        : `Lowered the replication factor from ${stored} to ${replicationFactor}, because the cluster has too few brokers`;
      notes.push(...noteAbout(text, names));
    }
    for (const { name, partitions, settings } of alike) {
      planned.push({ name, partitions: partitions.length, replicationFactor, configs: settings });
    }
  }
  await work.inRequests(planned, async (part) => (await admin.createTopics(part, { validateOnly: true })).values());
  return planned;
}

/** Returns the highest factor up to `wanted` that the cluster accepts. Counting brokers is not enough: a forwarding listener shows one. */
export async function possibleFactor({ admin }: Session, name: string, wanted: number): Promise<number> {
  for (let replicationFactor = wanted; replicationFactor > 1; replicationFactor--) {
    const outcome = (await admin.createTopics([{ name, partitions: 1, replicationFactor }], { validateOnly: true })).get(name)!;
    if (outcome.ok) return replicationFactor;
    if (outcome.error.error !== "INVALID_REPLICATION_FACTOR") throw outcome.error;
  }
  return 1;
}

/** Commits the offsets of a group, unless the group is further already. Returns whether it is further in any partition. */
export async function restoreOffsets({ admin }: Session, { groupId, offsets }: GroupBackup): Promise<boolean> {
  const committed = new Map((await admin.listGroupOffsets(groupId)).map((row) => [partitionKey(row), row.offset]));
  const later = offsets.filter((row) => row.offset > (committed.get(partitionKey(row)) ?? -1));
  for (const outcome of await admin.alterGroupOffsets(groupId, later)) valueOf<void>(outcome);
  return offsets.some((row) => row.offset < (committed.get(partitionKey(row)) ?? -1));
}

/** Records keep their timestamps, so retention soon deletes all records of a backup that is older than `retention.ms`. */
async function noteRetention({ io, admin, work, notes }: Session, { topics, createdAtMs }: Manifest): Promise<void> {
  const entries = await work.inRequests(topics, (part) => admin.describeConfigs(part.map(({ name }) => ({ type: "topic", name }))));
  const expired = topics.filter((_, at) => {
    const settings = new Map(entries[at]!.map(({ name, value }) => [name, value]));
    const retentionMs = Number(settings.get("retention.ms"));
    return settings.get("cleanup.policy")?.includes("delete") && retentionMs >= 0 && io.clock.wall() - createdAtMs > retentionMs;
  });
  notes.push(
    ...noteAbout('Retention will delete the restored records, which are older than "retention.ms"', expired.map(({ name }) => name)),
  );
}
