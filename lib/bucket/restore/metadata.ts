/** Restores topics, settings, users, ACLs and quotas from a catalog. Each step can be repeated after a change of the controller. */
import { cleanupDefaults } from "../../config/mod.ts";
import type { NewTopic } from "../../controller/types.ts";
import { type AccessRecord, isProtectedTopic, type Result, type TopicRestore } from "../../state/mod.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { Entry, Settings, TopicMetadata } from "../catalog/types.ts";
import { type Context, log, STEP_MS } from "../context.ts";
import { BucketUnusable, StepFailed } from "../errors.ts";

/** The old cluster may have held more elections than the bucket knows of. Clients ignore leaders with an epoch below one that they have seen. */
const LOST_EPOCHS = 1_000;
/** Number of changes, or of partitions, in one command. */
const COMMAND_ITEMS = 1_000;

/** Returns a topic that is filled from the bucket. It gets its missing replicas when the cluster has enough brokers. */
export function restoredTopic({ services }: Context, metadata: TopicMetadata, source: NonNullable<TopicRestore["source"]>): NewTopic {
  const { brokers, leaving } = services.controller.image;
  const { name, partitionCount, replicationFactor: wanted, leaderEpoch, isTiered } = metadata;
  // This cluster may have another default. If tiering was about to end, that would delete all records here, because the disks have none.
  const settings = isTiered ? { ...metadata.settings, "remote.storage.enable": "true" } : metadata.settings;
  const replicationFactor = Math.max(1, Math.min(wanted, [...brokers.keys()].filter((id) => !leaving.has(id)).length));
  return {
    name,
    partitions: partitionCount,
    replicationFactor,
    assignments: [],
    configs: Object.entries(settings).map(([name, value]) => ({ name, value })),
    leaderEpoch: leaderEpoch + LOST_EPOCHS,
    restore: { source, isUnconfirmed: !isProtectedTopic(name), replicationFactor: wanted > replicationFactor ? wanted : 0 },
  };
}

/** @throws {BucketUnusable} if this cluster does not accept a part. @throws {StepFailed} */
export async function restoreMetadata(context: Context, catalog: Catalog, manifestNumber: number): Promise<void> {
  const { io, controller, authorizer, settings: { bootstrapUserName, bootstrapUserPassword } } = context.services;
  const deadline = () => io.deadlines.in("bucket.metadata", STEP_MS);
  const entries = [...catalog.entries.values()];
  for (const entry of entries) if (entry.type === "feature") await controller.setFeature(entry.feature, entry.level, deadline());

  const changes = entries.flatMap((entry) => entry.type === "settings" ? [entry] : []).map(({ resource, name, settings }) => {
    const operations = Object.entries(settings).map(([name, value]) => ({ name, operation: "set" as const, value }));
    return { type: resource, name, operations, replaceAll: false };
  });
  // The settings of the cluster set the limits for all others.
  const [ofCluster, others] = [true, false].map((wanted) => changes.filter(({ type }) => (type === "broker") === wanted));
  for (const part of [ofCluster!, ...parts(others!, () => 1)]) expectDone(await controller.changeConfigs(part, false, deadline()));

  // The operator has just chosen or received the password of the first user.
  const isFirstUser = (entry: Entry) =>
    entry.type === "credentialChanged" && entry.user === bootstrapUserName && bootstrapUserPassword !== "";
  const access = entries.filter((entry): entry is AccessRecord => entry.type.endsWith("Changed") && !isFirstUser(entry));
  if (!authorizer.isOn && access.some(({ type }) => type === "aclChanged")) {
    log("warn", "The old cluster had ACLs, but this one does not enforce them. Every client can read all topics", {
      fix: "Start with --secure",
    });
  }
  for (const part of parts(access, () => 1)) expectDone([await controller.changeAccess(part, deadline())]);

  const pinned = differingDefaults(context, entries);
  const topics = Array.from(catalog.topics.values(), ({ metadata, metadata: { topicId } }) => {
    const settings = isProtectedTopic(metadata.name) ? metadata.settings : { ...pinned, ...metadata.settings };
    return { ...restoredTopic(context, { ...metadata, settings }, { topicId, manifestNumber, withDeletedRecords: false }), topicId };
  });
  for (const part of parts(topics, ({ partitions }) => partitions)) expectDone(await controller.createTopics(part, false, deadline()));
}

/** Returns the defaults of the old cluster that differ here, for example because of a forgotten flag. They would delete other records. */
function differingDefaults({ services }: Context, entries: readonly Entry[]): Settings {
  const here = cleanupDefaults(services.nodeSettings);
  const stored = entries.flatMap((entry) => entry.type === "cleanupDefaults" ? Object.entries(entry.settings) : []);
  const settings = Object.fromEntries(stored.filter(([name, value]) => here.has(name) && here.get(name) !== value));
  if (Object.keys(settings).length > 0) log("warn", "The old cluster had other defaults. The restored topics keep them", settings);
  return settings;
}

function parts<Item>(items: readonly Item[], sizeOf: (item: Item) => number): readonly (readonly Item[])[] {
  let total = 0;
  return [...Map.groupBy(items, (item) => Math.floor((total += sizeOf(item)) / COMMAND_ITEMS)).values()];
}

function expectDone(rows: readonly Result<unknown>[]): void {
  const refusal = rows.find((row) => !row.ok);
  if (refusal === undefined) return;
  if (refusal.error === "REQUEST_TIMED_OUT" || refusal.error === "INVALID_REPLICATION_FACTOR") throw new StepFailed(refusal.message);
  throw new BucketUnusable(`Cannot restore the metadata: ${refusal.message}. Start the nodes with the settings of the old cluster`);
}
