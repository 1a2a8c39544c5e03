/** Reads and restores the parts of a backup that belong to the whole cluster: settings, users, ACLs and quotas. */
import type { Io } from "../../io/mod.ts";
import { ExportUsers, ImportRecords, ImportUsers } from "../../protocol/mod.ts";
import {
  type AdminApi,
  AdminContext,
  type Cluster,
  type ConfigEntry,
  type ConfigResource,
  expectNoError,
  KafkaError,
} from "../../client/mod.ts";
import { BackupFailed, type ClusterBackup, type Settings } from "./types.ts";
import { noteAbout, valueOf, type Work } from "./work.ts";

/** The clients and the state of a running backup or restore. */
export interface Session {
  readonly io: Io;
  readonly cluster: Cluster;
  readonly admin: AdminApi;
  readonly work: Work;
  /** Sentences for the user about what was left out or adapted. */
  readonly notes: string[];
}

export const NO_CLUSTER_PARTS: ClusterBackup = { settings: {}, credentials: [], acls: [], quotas: [] };

const MIN_IN_SYNC = "min.insync.replicas";
const OWN_SOURCES: readonly ConfigEntry["source"][] = ["topic", "group", "dynamic-default-broker"];

/** Settings that fit only the nodes of one cluster. With `controller.quorum.size=manual`, a restored cluster would never get more voters. */
const OF_NODES = /\.throttled\.replicas$|^controller\.quorum\.size$/;

/** Returns the settings that were set on a resource itself. Leaves out secrets, which brokers do not return, and `OF_NODES`. */
export function ownSettings(entries: readonly ConfigEntry[], source: ConfigEntry["source"]): Settings {
  const own = entries.filter((entry) => entry.source === source && !OF_NODES.test(entry.name));
  return Object.fromEntries(own.flatMap(({ name, value }) => value === null ? [] : [[name, value]]));
}

/** Reads the parts that the cluster has and the caller may read, and adds a note for each other part. */
export async function readClusterParts(session: Session): Promise<ClusterBackup> {
  const { admin, notes } = session;
  const part = <T>(name: string, read: Promise<readonly T[]>): Promise<readonly T[]> =>
    read.catch((error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
      if (error.error === "CLUSTER_AUTHORIZATION_FAILED") notes.push(`The backup has no ${name}: its user was not allowed to read them`);
      else if (error.error === "UNSUPPORTED_VERSION") notes.push(`The backup has no ${name}: the cluster could not export them`);
      else if (error.error !== "SECURITY_DISABLED") throw error;
      return [];
    });
  const entries = await part("cluster settings", entriesOf(session, { type: "broker" }));
  const secrets = entries.filter(({ isSensitive, source }) => isSensitive && source === "dynamic-default-broker");
  notes.push(...noteAbout("The backup lacks these secret settings", secrets.map(({ name }) => name)));
  return {
    settings: ownSettings(entries, "dynamic-default-broker"),
    credentials: await part("users", exportUsers(session)),
    acls: await part("ACLs", admin.listAcls()),
    quotas: await part("quotas", admin.listQuotas()),
  };
}

/** Describes a resource. Leaves out the cluster-wide `min.insync.replicas` that every cluster reports without a user having set it. */
async function entriesOf({ io, cluster, admin }: Session, resource: ConfigResource): Promise<readonly ConfigEntry[]> {
  const entries = valueOf((await admin.describeConfigs([resource]))[0]!);
  if (resource.type !== "broker") return entries;
  const [node] = await cluster.nodes(new AdminContext(io, cluster).deadline("find the brokers"));
  const ofNode = valueOf((await admin.describeConfigs([{ type: "broker", name: String(node!.id) }]))[0]!);
  const otherwise = ofNode.find(({ name }) => name === MIN_IN_SYNC)?.synonyms.find(({ source }) => !source.startsWith("dynamic"));
  return entries.filter(({ name, value }) => name !== MIN_IN_SYNC || value !== otherwise?.value);
}

function exportUsers({ io, cluster }: Session): Promise<ClusterBackup["credentials"]> {
  const deadline = new AdminContext(io, cluster).deadline("export users");
  return cluster.retry(deadline, async () => {
    const { errorCode, errorMessage, credentials } = await cluster.call("any", ExportUsers, {}, { deadline });
    expectNoError(errorCode, "export users", errorMessage);
    return credentials;
  });
}

/** Checks that the cluster and the caller's permissions allow imports. @throws {BackupFailed} @throws {KafkaError} */
export async function checkImports(session: Session, verb: string): Promise<void> {
  const { io, cluster } = session;
  const deadline = new AdminContext(io, cluster).deadline("check the cluster");
  if (await cluster.retry(deadline, () => cluster.versionOf("any", ImportRecords, deadline)) === null) {
    throw new BackupFailed(`Cannot ${verb} into this cluster: it is not Barnabas, or its version is too old`);
  }
  await importUsers(session, []);
}

function importUsers({ io, cluster }: Session, credentials: ClusterBackup["credentials"]): Promise<void> {
  const deadline = new AdminContext(io, cluster).deadline("import users");
  return cluster.retry(deadline, async () => {
    const { errorCode, errorMessage } = await cluster.call("any", ImportUsers, { credentials }, { deadline });
    expectNoError(errorCode, "import into this cluster", errorMessage);
  });
}

/** Sets the settings that a resource does not have yet. */
export async function restoreSettings(session: Session, resource: ConfigResource, settings: Settings, validateOnly: boolean) {
  if (Object.keys(settings).length === 0) return;
  const { admin, notes } = session;
  const entries = await entriesOf(session, resource);
  const existing = new Map(entries.filter(({ source }) => OWN_SOURCES.includes(source)).map(({ name, value }) => [name, value]));
  const changes = Object.entries(settings).filter(([name]) => !existing.has(name)).map(([name, value]) => (
    { name, value, operation: "set" as const }
  ));
  if (changes.length > 0) valueOf((await admin.alterConfigs([{ resource, changes }], { validateOnly }))[0]!);
  const kept = Object.keys(settings).filter((name) => existing.has(name) && existing.get(name) !== settings[name]);
  if (!validateOnly) notes.push(...noteAbout(`Kept the values that ${resource.name ?? "the cluster"} already has`, kept));
}

/** Adds the users, quotas and ACLs that the cluster lacks. ACLs come last, because they may take permissions from the caller. */
export async function restoreAccess(session: Session, { credentials, quotas, acls }: ClusterBackup): Promise<void> {
  const { admin, notes, work } = session;
  const existing = credentials.length === 0 ? new Map() : Map.groupBy(await exportUsers(session), ({ user }) => user);
  const users = [...Map.groupBy(credentials, ({ user }) => user)];
  // A user's credentials stay in one request, so that an interrupted restore never leaves half a user.
  await work.inRequests(users.filter(([user]) => !existing.has(user)), async (part) => {
    await importUsers(session, part.flatMap(([, ofUser]) => ofUser));
    return [];
  });
  const kept = users.filter(([user, ofUser]) => existing.has(user) && JSON.stringify(existing.get(user)) !== JSON.stringify(ofUser));
  notes.push(...noteAbout("Kept the passwords of existing users", kept.map(([user]) => user)));

  const keyOf = ({ entity: { user, clientId, ip } }: ClusterBackup["quotas"][number]) => JSON.stringify({ user, clientId, ip });
  const limited = new Map((quotas.length === 0 ? [] : await admin.listQuotas()).map((quota) => [keyOf(quota), quota.values]));
  await work.map(quotas.filter((quota) => !limited.has(keyOf(quota))), ({ entity, values }) => admin.alterQuotas(entity, values));
  const isKept = (quota: ClusterBackup["quotas"][number]) =>
    limited.has(keyOf(quota)) && Object.entries(quota.values).some(([name, value]) => limited.get(keyOf(quota))![name] !== value);
  notes.push(...noteAbout("Kept existing quotas", quotas.filter(isKept).map(keyOf)));

  await work.inRequests(acls, (part) => admin.createAcls(part)).catch((error: unknown) => {
    if (!(error instanceof KafkaError) || error.error !== "SECURITY_DISABLED") throw error;
    notes.push(`Did not restore ${acls.length} ACLs, because this cluster does not use ACLs. Every client can read the restored records`);
  });
}
