/** Creates a backup of a running cluster. Apart from the users, it needs only Kafka's own APIs. */
import { OFFSETS_TOPIC, SCHEMAS_TOPIC } from "../../protocol/mod.ts";
import { AdminContext, type Cluster, KafkaError, listOffsets, openAdmin, type TopicPartition, type TopicView } from "../../client/mod.ts";
import { NO_CLUSTER_PARTS, ownSettings, readClusterParts, type Session } from "./cluster_parts.ts";
import { BackupDirectory } from "./directory.ts";
import { exportPartition, type Place } from "./partitions.ts";
import {
  BackupFailed,
  type BackupSummary,
  type BackupTask,
  type GroupBackup,
  type Manifest,
  type PartitionBackup,
  type RecordFile,
  summaryOf,
  sumOf,
  type TopicBackup,
} from "./types.ts";
import { noteAbout, valueOf, Work } from "./work.ts";

/** Maximum number of times that a partition's copy begins again. */
const RESTARTS_MAX = 5;

export interface BackupOptions {
  /** Limits the backup to these topics and their group offsets. Empty for the whole cluster. */
  readonly topics: readonly string[];
  /** Whether to copy all records, instead of sharing files with the previous backup. */
  readonly isFull: boolean;
  /** Number of backups that the directory keeps, including the new one. */
  readonly keep: number;
}

interface Run extends Session {
  readonly directory: BackupDirectory;
  readonly number: number;
  /** Names of the topics that were deleted during the backup. */
  readonly deleted: Set<string>;
}

/** The offsets to copy from a partition. */
interface Range extends Place {
  readonly start: number;
  readonly end: number;
  /** The partition in the previous backup, if this one may continue it. */
  readonly previous: PartitionBackup | undefined;
}

/** Adds a backup to the directory. @throws {BackupFailed} @throws {KafkaError} @throws {IoFailed} */
export async function createBackup(task: BackupTask, cluster: Cluster, options: BackupOptions): Promise<BackupSummary> {
  const { io } = task;
  const directory = new BackupDirectory(io, task.directory);
  const lock = await directory.lock();
  try {
    const latest = (await directory.numbers()).length === 0 ? null : await directory.manifest(null);
    const deadline = new AdminContext(io, cluster).deadline("find the cluster");
    const clusterId = await cluster.retry(deadline, () => cluster.clusterId(deadline));
    if (latest !== null && latest.clusterId !== clusterId) {
      throw new BackupFailed(`Cannot back up to "${directory.path}": it has backups of another cluster. Use a new directory`);
    }
    // Removes the files of an interrupted backup.
    await directory.prune(Infinity);
    const [admin, number, createdAtMs] = [openAdmin(io, cluster.options, cluster), (latest?.number ?? 0) + 1, io.clock.wall()];
    const run: Run = { io, cluster, admin, directory, number, work: new Work(task), notes: [], deleted: new Set() };
    const content = await copyCluster(run, options.topics, options.isFull ? [] : latest?.topics ?? []);
    const manifest: Manifest = { number, clusterId, createdAtMs, ...content, notes: run.notes };
    run.work.begin("finishing");
    await directory.commit(manifest);
    await directory.prune(options.keep);
    return summaryOf(manifest);
  } finally {
    lock.release();
  }
}

async function copyCluster(run: Run, names: readonly string[], previous: readonly TopicBackup[]) {
  const { io, cluster, admin, work, deleted } = run;
  work.begin("preparing");
  // Offsets are read before the records, so that consumers repeat records after a restore and never skip any.
  const groups = await readGroups(run, names.length === 0);
  const all = await admin.listTopics({ internal: true });
  if (all.some(({ name, partitions }) => name === OFFSETS_TOPIC && partitions.some(({ leader }) => leader < 0))) {
    throw new BackupFailed(`Cannot back up the groups: a partition of "${OFFSETS_TOPIC}" has no leader. Start the nodes that are down`);
  }
  const views = all.filter(({ name, isInternal }) => !isInternal && (names.length === 0 || names.includes(name)));
  const [unknown] = noteAbout(
    "Cannot back up unknown or internal topics",
    names.filter((name) => !views.some((view) => view.name === name)),
  );
  if (unknown !== undefined) throw new BackupFailed(unknown);
  const parts = names.length === 0 ? await readClusterParts(run) : NO_CLUSTER_PARTS;
  const earlier = new Map(previous.map((topic) => [`${topic.name} ${topic.topicId}`, topic]));
  const plans = (await work.map(views, (view) => unlessDeleted(run, view, () => planTopic(run, view, earlier)))).flatMap((one) =>
    one ?? []
  );

  const ranges = plans.flatMap(({ view, ranges }) => ranges.map((range) => ({ view, range })));
  work.begin(
    "copying",
    sumOf(ranges, ({ range: { start, end, previous } }) => Math.max(0, end - Math.max(start, previous?.endOffset ?? 0))),
  );
  const copies = new Map<Range, PartitionBackup | null>();
  await work.map(ranges.filter(({ view }) => view.name !== SCHEMAS_TOPIC), async ({ view, range }) => {
    copies.set(range, await unlessDeleted(run, view, () => copyPartition(run, range)));
  });
  // The schemas come last, and with a new end offset, so that the backup has the schema of each record.
  for (const { view, range } of ranges.filter(({ view }) => view.name === SCHEMAS_TOPIC)) {
    copies.set(range, await unlessDeleted(run, view, async () => copyPartition(run, (await offsetsOf(run, [range]))[0]!)));
  }
  run.notes.push(...noteAbout("These topics were deleted during the backup", [...deleted]));
  const isSingleNode = new Set(all.flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas))).size <= 1 &&
    (await cluster.nodes(new AdminContext(io, cluster).deadline("find the brokers"))).length === 1;
  const topics = plans.filter(({ view }) => !deleted.has(view.name)).map(({ view, settings, ranges }): TopicBackup => ({
    name: view.name,
    topicId: view.topicId,
    replicationFactor: isSingleNode ? null : replicationFactorOf(view),
    settings,
    partitions: ranges.map((range) => copies.get(range)!),
  }));
  const byName = new Map(topics.map(({ name, partitions }) => [name, partitions]));
  return { topics, groups: withinRecords(groups, ({ topic, partition }) => byName.get(topic)?.[partition]?.endOffset), cluster: parts };
}

/** Returns the lowest number of replicas, because a partition has more while it moves. */
export const replicationFactorOf = ({ partitions }: TopicView): number =>
  partitions.reduce((least, { replicas }) => Math.min(least, replicas.length), Infinity);

/** Runs a step for a topic. Returns null if the topic no longer exists. */
async function unlessDeleted<T>({ admin, deleted }: Run, { name, topicId }: TopicView, step: () => Promise<T>): Promise<T | null> {
  try {
    return deleted.has(name) ? null : await step();
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    const now = (await admin.describeTopics([name])).get(name)!;
    if (now.ok ? now.value.topicId === topicId : now.error.error !== "UNKNOWN_TOPIC_OR_PARTITION") throw error;
    deleted.add(name);
    return null;
  }
}

async function planTopic(run: Run, view: TopicView, earlier: ReadonlyMap<string, TopicBackup>) {
  const { name: topic, topicId } = view;
  const entries = valueOf((await run.admin.describeConfigs([{ type: "topic", name: topic }]))[0]!);
  // Compaction may have removed a tombstone since the previous backup, which still has the value.
  const isCompacted = entries.some(({ name, value }) => name === "cleanup.policy" && value?.includes("compact"));
  const previous = isCompacted ? undefined : earlier.get(`${topic} ${topicId}`);
  const places = view.partitions.map(({ partition }) => ({ topic, topicId, partition }));
  const ranges = (await offsetsOf(run, places)).map((range): Range => ({ ...range, previous: previous?.partitions[range.partition] }));
  return { view, settings: ownSettings(entries, "topic"), ranges };
}

/** Adds the log start and the last stable offset to each partition. All transactions below that offset have ended. */
async function offsetsOf<Item extends TopicPartition>({ io, cluster }: Run, places: readonly Item[]) {
  const at = async (position: "earliest" | "latest") => {
    const rows = await listOffsets(new AdminContext(io, cluster), places.map((place) => ({ ...place, position })), "read_committed");
    return rows.map((row) => valueOf<number | null>(row)!);
  };
  const [starts, ends] = [await at("earliest"), await at("latest")];
  return places.map((place, row) => ({ ...place, start: starts[row]!, end: Math.max(starts[row]!, ends[row]!) }));
}

async function copyPartition(run: Run, first: Range): Promise<PartitionBackup> {
  let range = first;
  for (let restarts = 0; restarts <= RESTARTS_MAX; restarts++) {
    const copy = await continueCopy(run, range, await sharedPart(run, range));
    if (copy !== null) return copy;
    range = (await offsetsOf(run, [{ ...range, previous: undefined }]))[0]!;
  }
  const name = `"${first.topic}-${first.partition}"`;
  throw new BackupFailed(`Cannot back up ${name}: its records are deleted faster than they are copied. Increase its retention`);
}

/** Returns the part of the previous backup that the partition still has, or an empty copy at the log start. */
async function sharedPart({ directory }: Run, { start, end, previous }: Range): Promise<PartitionBackup> {
  const empty = { startOffset: start, endOffset: start, leaderEpoch: -1, files: [] };
  if (previous === undefined || previous.startOffset > start || previous.endOffset <= start || previous.endOffset > end) return empty;
  const files = previous.files.filter(({ endOffset }) => endOffset > start);
  for (const file of files) if (!await directory.has(file)) return empty;
  return { ...previous, startOffset: start, files };
}

/** Adds the remaining records to a copy. Returns null if the partition no longer continues it. */
async function continueCopy({ io, cluster, directory, number, work }: Run, range: Range, shared: PartitionBackup) {
  if (range.start === range.end) return shared;
  const parts = exportPartition(io, cluster, range, shared, range.end);
  const files: RecordFile[] = [...shared.files];
  let { endOffset, leaderEpoch } = shared;
  let isComplete = false as boolean;
  const next = async () => {
    const { done, value } = await parts.next();
    // A generator returns its result only once.
    isComplete ||= value === true;
    if (done) return null;
    work.advance(value.endOffset - endOffset, value.recordCount, sumOf(value.chunks, ({ length }) => length));
    ({ endOffset, leaderEpoch } = value);
    return value;
  };
  for (let part; (part = await next()) !== null;) files.push(await directory.write(number, part.baseOffset, part, next));
  return isComplete ? { startOffset: range.start, endOffset, leaderEpoch, files } : null;
}

export async function readGroups({ admin, work }: Session, hasSettings: boolean): Promise<readonly GroupBackup[]> {
  // One list can miss a group whose coordinator changes at that moment.
  const ids = new Set(
    [...await admin.listGroups(), ...await admin.listGroups()].filter(({ type }) => type.toLowerCase() !== "share").map(({ groupId }) =>
      groupId
    ),
  );
  return await work.map([...ids], async (groupId) => {
    const [described] = hasSettings ? await admin.describeConfigs([{ type: "group", name: groupId }]) : [];
    // Groups have no settings before Apache Kafka 4.
    const isUnsupported = described === undefined || !described.ok && described.error.error === "INVALID_REQUEST";
    // Leader epochs are left out: those of another cluster would look like a truncation to consumers.
    const offsets = (await admin.listGroupOffsets(groupId)).map(({ topic, partition, offset, metadata }) => (
      { topic, partition, offset, metadata: metadata ?? "" }
    ));
    return { groupId, settings: isUnsupported ? {} : ownSettings(valueOf(described), "group"), offsets };
  });
}

/** Keeps the offsets of the copied partitions. A consumer that reads open transactions may be past the end of a copy. */
export function withinRecords(
  groups: readonly GroupBackup[],
  endOf: (partition: TopicPartition) => number | undefined,
): readonly GroupBackup[] {
  return groups.map((group) => ({
    ...group,
    offsets: group.offsets.flatMap((row) => {
      const end = endOf(row);
      return end === undefined ? [] : [{ ...row, offset: Math.min(row.offset, end) }];
    }),
  })).filter(({ offsets, settings }) => offsets.length + Object.keys(settings).length > 0);
}
