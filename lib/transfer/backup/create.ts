/** Creates a backup of a running cluster. Apart from the users and the windows of share groups, it needs only Kafka's own APIs. */
import { type Cluster, KafkaError, type TopicView } from "../../client/mod.ts";
import { IoFailed, sleep } from "../../io/mod.ts";
import { OFFSETS_TOPIC, SCHEMAS_TOPIC } from "../../protocol/mod.ts";
import { exportUsers } from "../copy/access.ts";
import { groupIds, readGroups, withinRecords } from "../copy/groups.ts";
import { brokersOf, openSession, type Session, withNames } from "../copy/session.ts";
import { clusterEntries, ownSettings } from "../copy/settings.ts";
import { readShareGroup, shareGroupWithin } from "../copy/share_groups.ts";
import { isCompacted, replicationFactorOf, type TopicSettings, topicSettingsOf } from "../copy/topics.ts";
import { sumOf } from "../../base/mod.ts";
import { nameOf, TransferFailed, valueOf } from "../copy/types.ts";
import { Work } from "../copy/work.ts";
import { lastCopiesOf, latestCopies } from "./catalog.ts";
import { BackupDirectory, type BackupTask } from "./directory.ts";
import { type BackupManifest, type BackupResult, type ClusterBackup, NO_CLUSTER_PARTS, summaryOf, type TopicBackup } from "./manifest.ts";
import { type CopiedPartition, copyPartition, type Range, rangesOf, type Run } from "./partition.ts";

const TRANSACTION_WAIT_MS = 900_000;
const PAUSE_MS = { first: 10, longest: 1_000 };
const REWOUND =
  'All groups would start at the beginning, because open transactions may hide their results. See "barnabas transaction list" for';
const DISK_FULL = ["ENOSPC", "EDQUOT"];
/** A valid name that stands for the topics without ACLs of their own. */
const ANY_OTHER_TOPIC = "-";

export interface BackupOptions {
  /** Limits the backup to these topics and their group offsets. Empty for the whole cluster. */
  readonly topics: readonly string[];
  /** Whether to copy all records, instead of sharing files with the previous backup. */
  readonly isFull: boolean;
  /** Number of backups that the directory keeps whole, including the new one. */
  readonly keep: number;
  /** How long the groups wait for open transactions. By default, the longest time that Kafka allows a transaction. */
  readonly transactionWaitMs?: number;
}

/** A topic on its way into the backup. */
interface Plan {
  readonly view: TopicView;
  readonly previous: TopicBackup | undefined;
  settings: TopicSettings;
  ranges: readonly Range[];
  readonly copies: CopiedPartition[];
  /** Whether the topic was deleted during the backup. */
  isDeleted: boolean;
}

/** Adds a backup to the directory. @throws {TransferFailed} @throws {KafkaError} @throws {IoFailed} */
export async function createBackup(task: BackupTask, cluster: Cluster, options: BackupOptions): Promise<BackupResult> {
  const { io } = task;
  const directory = await BackupDirectory.open(io, task.directory);
  const lock = await directory.lock();
  try {
    const session = openSession(io, cluster, new Work(task));
    const { manifests: earlier, damaged } = await directory.catalog();
    const deadline = session.requests.deadline("find the cluster");
    const clusterId = await cluster.retry(deadline, () => cluster.clusterId(deadline));
    if (earlier.some((manifest) => manifest.clusterId !== clusterId)) {
      throw new TransferFailed(`Cannot back up to "${directory.path}": it has backups of another cluster. Use a new directory`);
    }
    // Removes the files of an interrupted backup.
    const unknownCount = await directory.remove([]);
    if (unknownCount > 0) {
      session.notes.say(
        `Kept ${unknownCount} of the files in "${directory.path}/records" that no backup uses. If a "backup-NUMBER.json" is missing, put it back`,
      );
    }
    const [number, createdAtMs] = [await directory.begin(), io.clock.wall()];
    const content = await copyCluster({ ...session, directory, number, isFull: options.isFull }, options, earlier);
    const scope = options.topics.length === 0 ? "cluster" : "topics";
    const manifest: BackupManifest = { number, clusterId, createdAtMs, scope, ...content, notes: session.notes.sentences };
    session.work.begin("finishing");
    await directory.commit(manifest);
    const remaining = await directory.prune(options.keep);
    for (const [at, old] of remaining.entries()) {
      if (at >= options.keep) {
        session.notes.add(`Kept backup ${old.number}, which has the last copy of`, lastCopiesOf(old, remaining.slice(0, at)));
      }
    }
    for (const old of damaged) session.notes.say(directory.damageOf(old));
    return { ...summaryOf(manifest), notes: session.notes.sentences, isComplete: session.notes.isComplete };
  } catch (error) {
    if (!(error instanceof IoFailed && DISK_FULL.includes(error.code))) throw error;
    // A broker may use the same disk, so the space must not stay occupied until the next backup.
    await directory.remove([]);
    throw new TransferFailed(`Cannot back up to "${directory.path}": the disk is full. The earlier backups are intact. Free some space`);
  } finally {
    await lock.release();
  }
}

async function copyCluster(run: Run, options: BackupOptions, earlier: readonly BackupManifest[]) {
  const { topics: names, transactionWaitMs = TRANSACTION_WAIT_MS } = options;
  const { admin, work, notes } = run;
  work.begin("preparing");
  // Offsets are read before the records, so that consumers repeat records after a restore and never skip any.
  const ids = await groupIds(run);
  const groups = await readGroups(run, ids.consumer, names.length === 0);
  const shareGroups = await work.map(ids.share, (groupId) => readShareGroup(run, groupId));
  const all = await admin.listTopics({ internal: true });
  const previous = latestCopies(earlier);
  const plans = chosenTopics(all, names).map((view): Plan => ({
    view,
    previous: previous.get(`${view.name} ${view.topicId}`),
    settings: { own: {}, inherited: {} },
    ranges: [],
    copies: [],
    isDeleted: false,
  }));
  const parts = names.length === 0 ? await readClusterParts(run) : NO_CLUSTER_PARTS;
  if (names.length === 0) await noteHiddenTopics(run, parts.acls);
  await work.map(plans, (plan) => prepare(run, plan));
  const rows = [...groups.flatMap(({ offsets }) => offsets), ...shareGroups.flatMap(({ positions }) => positions)];
  const hasPositions = rows.some(({ topic }) => names.length === 0 || names.includes(topic));
  const unfinished = hasPositions ? await awaitTransactions(run, plans, transactionWaitMs) : [];
  notes.leaveOut(REWOUND, unfinished);

  const newOffsets = ({ ranges, previous }: Plan) =>
    sumOf(ranges, ({ partition, start, end }) => Math.max(0, end - Math.max(start, previous?.partitions[partition]?.endOffset ?? 0)));
  work.begin("copying", sumOf(plans, newOffsets));
  await copyTopics(run, plans.filter(({ view }) => view.name !== SCHEMAS_TOPIC));
  // The schemas come last, and with a new end offset, so that the backup has the schema of each record.
  const schemas = plans.filter(({ view }) => view.name === SCHEMAS_TOPIC);
  await work.map(schemas, (plan) => prepare(run, plan));
  await copyTopics(run, schemas);

  const deleted = plans.filter(({ isDeleted }) => isDeleted).map(({ view }) => view.name);
  if (names.length > 0 && deleted.length > 0) throw new TransferFailed(withNames("Cannot back up topics that were just deleted", deleted));
  notes.add("These topics were deleted during the backup", deleted);
  const replicas = new Set(all.flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas)));
  const isSingleNode = replicas.size <= 1 && (await brokersOf(run)).length === 1;
  const topics = plans.filter(({ isDeleted }) => !isDeleted).map((plan) => topicOf(run, plan, isSingleNode));
  const copied = new Map(topics.map(({ name, topicId, partitions }) => {
    return [name, { topicId, ends: partitions.map(({ startOffset, endOffset }) => unfinished.length > 0 ? startOffset : endOffset) }];
  }));
  const ofConsumers = withinRecords(groups, ({ topic, partition }) => copied.get(topic)?.ends[partition]);
  const ofWorkers = shareGroups.map((group) => shareGroupWithin(group, (topic) => copied.get(topic), notes))
    .filter(({ offsets, settings }) => offsets.length > 0 || names.length === 0 && Object.keys(settings).length > 0);
  return { topics, groups: [...ofConsumers, ...ofWorkers], cluster: parts };
}

/**
 * Extends the ranges until they include their first high watermarks, below which are the results of all work that the groups had finished
 * (decision 97). Names the partitions in which a transaction has outlasted `waitMs`.
 */
async function awaitTransactions(run: Run, plans: readonly Plan[], waitMs: number): Promise<readonly string[]> {
  const { io: { clock, timers }, work } = run;
  const firstRanges = new Map(plans.map((plan) => [plan, plan.ranges]));
  const shortRanges = (plan: Plan) =>
    plan.isDeleted
      ? []
      : plan.ranges.filter(({ end, highWatermark }, at) => end < Math.min(highWatermark, firstRanges.get(plan)![at]!.highWatermark));
  const until = clock.mono() + waitMs;
  for (let pauseMs = PAUSE_MS.first;; pauseMs = Math.min(2 * pauseMs, PAUSE_MS.longest)) {
    const waiting = plans.filter((plan) => shortRanges(plan).length > 0);
    if (waiting.length === 0 || clock.mono() >= until) return waiting.flatMap(shortRanges).map(nameOf);
    work.begin("waiting for transactions");
    await sleep(timers, pauseMs);
    await work.map(waiting, (plan) => prepare(run, plan));
  }
}

/** A list of topics silently lacks those that ACLs hide. A request by name is refused instead, even if the topic does not exist. */
async function noteHiddenTopics({ admin, notes }: Session, acls: ClusterBackup["acls"]): Promise<void> {
  const named = acls.flatMap(({ resourceType, resourceName }) => resourceType === "topic" && resourceName !== "*" ? [resourceName] : []);
  const outcomes = await admin.describeTopics([...new Set([ANY_OTHER_TOPIC, ...named])]);
  const hasHidden = outcomes.values().some((outcome) => !outcome.ok && outcome.error.error === "TOPIC_AUTHORIZATION_FAILED");
  if (!hasHidden) return;
  notes.leaveOut("The backup may lack topics: its user may not describe all of them. Use a super user, or choose topics with --topic");
}

function chosenTopics(all: readonly TopicView[], names: readonly string[]): readonly TopicView[] {
  if (all.some(({ name, partitions }) => name === OFFSETS_TOPIC && partitions.some(({ leader }) => leader < 0))) {
    throw new TransferFailed(`Cannot back up the groups: a partition of "${OFFSETS_TOPIC}" has no leader. Start the nodes that are down`);
  }
  const views = all.filter(({ name, isInternal }) => !isInternal && (names.length === 0 || names.includes(name)));
  const unknown = names.filter((name) => !views.some((view) => view.name === name));
  if (unknown.length > 0) throw new TransferFailed(withNames("Cannot back up unknown or internal topics", unknown));
  return views;
}

function prepare(run: Run, plan: Plan): Promise<void> {
  const { name: topic, topicId, partitions } = plan.view;
  return unlessDeleted(run, plan, async () => {
    plan.settings = topicSettingsOf(topic, valueOf((await run.admin.describeConfigs([{ type: "topic", name: topic }]))[0]!));
    plan.ranges = await rangesOf(run, partitions.map(({ partition }) => ({ topic, topicId, partition })));
  });
}

async function copyTopics(run: Run, plans: readonly Plan[]): Promise<void> {
  const partitions = plans.flatMap((plan) => plan.ranges.map((range) => ({ plan, range })));
  await run.work.map(partitions, ({ plan, range }) =>
    unlessDeleted(run, plan, async () => {
      const previous = plan.previous?.partitions[range.partition];
      plan.copies[range.partition] = await copyPartition(run, range, previous, isCompacted(plan.settings));
    }));
  // Offsets are listed by name. If the topic was created again meanwhile, they are those of the new topic.
  const ids = new Map((await run.admin.listTopics()).map(({ name, topicId }) => [name, topicId]));
  for (const plan of plans) plan.isDeleted ||= (ids.get(plan.view.name) ?? plan.view.topicId) !== plan.view.topicId;
}

/** Runs a step for a topic. If it fails because the topic no longer exists, marks the topic as deleted. */
async function unlessDeleted({ admin }: Run, plan: Plan, step: () => Promise<void>): Promise<void> {
  const { name, topicId } = plan.view;
  try {
    if (!plan.isDeleted) await step();
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    const now = (await admin.describeTopics([name])).get(name)!;
    if (now.ok ? now.value.topicId === topicId : now.error.error !== "UNKNOWN_TOPIC_OR_PARTITION") throw error;
    plan.isDeleted = true;
  }
}

function topicOf({ notes }: Run, { view, previous, settings, copies }: Plan, isSingleNode: boolean): TopicBackup {
  const hasLostPartitions = (previous?.partitions.length ?? 0) > copies.length;
  const hasDiverged = hasLostPartitions || copies.some((one) => one.hasDiverged);
  if (hasDiverged) notes.add("These topics have lost records since their previous backup, which is kept", [view.name]);
  return {
    name: view.name,
    topicId: view.topicId,
    history: (previous?.history ?? 0) + (hasDiverged ? 1 : 0),
    replicationFactor: isSingleNode ? null : replicationFactorOf(view),
    settings,
    partitions: copies.map(({ copy }) => copy),
  };
}

/** Reads the parts that the cluster has and the caller may read, and adds a note for each other part. */
async function readClusterParts(session: Session): Promise<ClusterBackup> {
  const { admin, notes } = session;
  const part = <T>(name: string, read: Promise<readonly T[]>): Promise<readonly T[]> =>
    read.catch((error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
      if (error.error === "CLUSTER_AUTHORIZATION_FAILED") {
        notes.leaveOut(`The backup has no ${name}: its user was not allowed to read them. Use one of "super.users"`);
      } else if (error.error === "UNSUPPORTED_VERSION") notes.say(`The backup has no ${name}: the cluster could not export them`);
      else if (error.error !== "SECURITY_DISABLED") throw error;
      return [];
    });
  const entries = await part("cluster settings", clusterEntries(session).then(({ shared }) => shared));
  const secrets = entries.filter(({ isSensitive, source }) => isSensitive && source === "dynamic-default-broker");
  notes.add("The backup lacks these secret settings", secrets.map(({ name }) => name));
  return {
    settings: ownSettings(entries, "broker"),
    credentials: await part("users", exportUsers(session)),
    acls: await part("ACLs", admin.listAcls()),
    quotas: await part("quotas", admin.listQuotas()),
  };
}
