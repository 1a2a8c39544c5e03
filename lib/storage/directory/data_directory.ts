/** Locks the data directory and checks its format version, node id and cluster id. Error messages include advice for the operator. */
import { invariant } from "../../base/mod.ts";
import { type Deadline, type Io, IoFailed } from "../../io/mod.ts";
import { type Uuid, uuidFromBytes, uuidToBytes } from "../../protocol/mod.ts";
import { jsonOf, readWholeFile, replaceFile } from "./durable_file.ts";
import { DataDirectoryRefused, RESTORE_ADVICE, UPGRADE_ADVICE } from "../errors.ts";
import { readCheckpointFile } from "../checkpoint/checkpoint_file.ts";
import { type DirectoryRepair, isInCluster, type StorageSettings } from "../settings.ts";

/** Version of the directory's format. Increased with each change that older versions of Barnabas would misread. */
export const FORMAT_VERSION = 2;
/** Node id of a directory that has asked to join a cluster, and has no answer yet. */
const JOINING = -1;
export const META_FILE = "meta.json";
export const LOCK_FILE = "lock";
/** Name of `meta.json` from the moment at which a failed first start begins to remove its files. */
const UNFINISHED_FILE = "unfinished";
/** Folder for the files that repairs have set aside. The node never reads them. */
export const DAMAGED_FOLDER = "damaged";

export interface DirectoryMeta {
  readonly formatVersion: number;
  readonly nodeId: number;
  readonly clusterId: Uuid | null;
  /** Ids of the nodes that have founded the cluster. Absent if the node has never listened for other nodes. */
  readonly voters?: readonly number[];
  /** Random id of this directory. If a node returns with another id, it has lost its data. */
  readonly directoryId: Uuid;
  /** The repair in progress. After a crash, the next start repeats it. */
  readonly repair?: DirectoryRepair;
  /** True from a join until the storage is first opened. */
  readonly isNew?: boolean;
}

/** Returns the fields that stay true after a start. */
export const identityOf = ({ repair: _repair, isNew: _isNew, ...identity }: DirectoryMeta): DirectoryMeta => identity;

export interface DataDirectory {
  readonly meta: DirectoryMeta;
  /** Whether this start initialized the directory. */
  readonly isNew: boolean;
  /** Whether this start has restored `meta.json` from the checkpoint. */
  readonly isRestored: boolean;
  /** Saves the cluster id if the directory has none yet. @throws {DataDirectoryRefused} if the directory belongs to another cluster. */
  setClusterId(clusterId: Uuid, deadline: Deadline): Promise<void>;
  /** Records that the repair is complete. @param generation the first WAL file that the checkpoint needs. */
  endRepair(generation: number, deadline: Deadline): Promise<void>;
  /**
   * Checks that the directory and its `meta.json` still exist.
   * @throws {DataDirectoryRefused} if they were removed while the node was running.
   */
  verify(deadline: Deadline): Promise<void>;
  release(): void;
}

/**
 * Locks the data directory and checks its content. Initializes a new directory. Begins or continues a repair.
 * @throws {DataDirectoryRefused} if this node cannot use it.
 */
export async function claimDataDirectory(
  io: Io,
  directory: string,
  settings: Pick<StorageSettings, "nodeId" | "clusterId" | "voters" | "repair" | "isInCluster">,
  deadline: Deadline,
): Promise<DataDirectory> {
  const { nodeId, clusterId, voters, repair: newRepair } = settings;
  const lock = await lockDirectory(io, directory, deadline);
  try {
    const { meta: found, state } = await readMeta(io, directory, deadline);
    if (state === "unfinished") await removeUnfinished(io, directory, deadline);
    if (found !== null) check(found, directory, { nodeId, clusterId, voters });
    const keepsId = newRepair === null || newRepair === "raft";
    const directoryId = (keepsId ? found?.directoryId : undefined) ?? uuidFromBytes(io.random("directory").bytes(16));
    const repair = newRepair ?? found?.repair;
    // A controller has just answered, so the other nodes have all metadata of an earlier damage.
    if (newRepair === "raft" && found?.repair !== "raft") await io.disk.removeDirectory(`${directory}/${DAMAGED_FOLDER}/raft`, deadline);
    let meta: DirectoryMeta = {
      formatVersion: FORMAT_VERSION,
      nodeId,
      clusterId: clusterId ?? found?.clusterId ?? null,
      ...(found?.voters === undefined ? {} : { voters: found.voters }),
      directoryId,
      ...(repair === undefined ? {} : { repair }),
    };
    const save = (deadline: Deadline) => writeMeta(io, directory, meta, deadline);
    // Sync the parent directory before `meta.json` is created. Later starts find `meta.json` and skip this sync.
    if (found === null) await syncParent(io, directory, deadline);
    const isCurrent = found?.clusterId === meta.clusterId && found.directoryId === directoryId;
    if (!isCurrent || found.isNew || newRepair !== null || state === "restored") await save(deadline);
    if (repair === "raft") await setRaftAside(io, directory, "raft", deadline);
    // No other node has this metadata, so no later repair may replace it.
    if (repair === "forked") await setRaftAside(io, directory, `forked-${uuidToBytes(directoryId).toHex()}`, deadline);
    return {
      get meta() {
        return meta;
      },
      isNew: found === null || found.isNew === true,
      isRestored: state === "restored",
      async setClusterId(id, deadline) {
        const hasNewVoters = meta.voters === undefined && isInCluster(settings);
        if (meta.clusterId === id && !hasNewVoters) return;
        check(meta, directory, { nodeId, clusterId: id, voters });
        meta = { ...meta, clusterId: id, ...(hasNewVoters ? { voters: voters ?? [nodeId] } : {}) };
        await save(deadline);
      },
      async endRepair(generation, deadline) {
        if (meta.repair === "wal") await setWalAside(io, directory, generation, deadline);
        meta = identityOf(meta);
        await save(deadline);
      },
      async verify(deadline) {
        const names = await io.disk.list(directory, deadline).catch((error: unknown) => {
          if (error instanceof IoFailed && error.code === "ENOENT") return [];
          throw error;
        });
        if (names.some(({ name }) => name === META_FILE)) return;
        throw refused(directory, `"${META_FILE}" was removed while the node was running`, RESTORE_ADVICE);
      },
      release: () => lock.release(),
    };
  } catch (error) {
    lock.release();
    throw error;
  }
}

/** An empty data directory that is locked while its node joins a cluster. */
export interface JoinClaim {
  /** Is durable, so that the cluster recognises a request that the node repeats after a crash. */
  readonly directoryId: Uuid;
  joined(identity: Required<Pick<DirectoryMeta, "nodeId" | "clusterId" | "voters">>, deadline: Deadline): Promise<void>;
  release(): void;
}

/** @throws {DataDirectoryRefused} if the directory is in use, or a node has used it without joining. */
export async function claimForJoin(io: Io, directory: string, deadline: Deadline): Promise<JoinClaim> {
  const settings = { nodeId: JOINING, clusterId: null, voters: null, repair: null, isInCluster: true };
  const { meta, release } = await claimDataDirectory(io, directory, settings, deadline).catch((error: unknown) => {
    throw error instanceof IoFailed ? refusedBySystem(directory, error) : error;
  });
  return {
    directoryId: meta.directoryId,
    joined: (identity, deadline) => writeMeta(io, directory, { ...meta, ...identity, isNew: true }, deadline),
    release,
  };
}

const writeMeta = (io: Io, directory: string, meta: DirectoryMeta, deadline: Deadline): Promise<void> =>
  replaceFile(io, directory, META_FILE, [new TextEncoder().encode(JSON.stringify(meta))], deadline);

async function setRaftAside(io: Io, directory: string, target: string, deadline: Deadline): Promise<void> {
  const folder = `${directory}/${DAMAGED_FOLDER}`;
  const has = async (path: string, wanted: string) => (await io.disk.list(path, deadline)).some(({ name }) => name === wanted);
  await io.disk.makeDirectory(folder, deadline);
  // If the folder was already moved, an interrupted repair may have created it again.
  if (await has(folder, target)) await io.disk.removeDirectory(`${directory}/raft`, deadline);
  else if (await has(directory, "raft")) await io.disk.rename(`${directory}/raft`, `${folder}/${target}`, deadline);
  for (const path of [folder, directory]) await io.disk.syncDirectory(path, deadline);
}

/** Moves the WAL files before `generation` to a folder of their own. They may have the only copy of records, so no repair removes them. */
async function setWalAside(io: Io, directory: string, generation: number, deadline: Deadline): Promise<void> {
  const [wal, damaged] = [`${directory}/wal`, `${directory}/${DAMAGED_FOLDER}`];
  const folder = `${damaged}/wal-${new Date(io.clock.wall()).toISOString().replace(/[-:.]/g, "")}-${generation}`;
  await io.disk.makeDirectory(folder, deadline);
  for (const path of [damaged, directory]) await io.disk.syncDirectory(path, deadline);
  for (const { name } of await io.disk.list(wal, deadline)) {
    if (name.endsWith(".wal") && parseInt(name) < generation) await io.disk.rename(`${wal}/${name}`, `${folder}/${name}`, deadline);
  }
  for (const path of [folder, wal]) await io.disk.syncDirectory(path, deadline);
}

/**
 * Removes the files of a failed first start, except the lock file. The caller must hold the lock. After a crash, the directory is either
 * complete or marked as unfinished, and the next start then finishes the removal.
 */
export async function removeFirstStart(io: Io, directory: string, deadline: Deadline): Promise<void> {
  const names = (await io.disk.list(directory, deadline)).map(({ name }) => name);
  if (names.includes(META_FILE)) {
    // A rename needs no free space.
    await io.disk.rename(`${directory}/${META_FILE}`, `${directory}/${UNFINISHED_FILE}`, deadline);
    await removeUnfinished(io, directory, deadline);
  } else if (names.includes(`${META_FILE}.tmp`)) await io.disk.removeFile(`${directory}/${META_FILE}.tmp`, deadline);
}

async function removeUnfinished(io: Io, directory: string, deadline: Deadline): Promise<void> {
  await io.disk.syncDirectory(directory, deadline);
  const entries = await io.disk.list(directory, deadline);
  const has = (wanted: string) => entries.some(({ name }) => name === wanted);
  invariant(has(UNFINISHED_FILE) && !has(META_FILE), "only a directory that is marked as unfinished is emptied");
  for (const { name, kind } of entries) {
    if (kind === "directory") await io.disk.removeDirectory(`${directory}/${name}`, deadline);
    else if (name !== LOCK_FILE && name !== UNFINISHED_FILE) await io.disk.removeFile(`${directory}/${name}`, deadline);
  }
  await io.disk.syncDirectory(directory, deadline);
  await io.disk.removeFile(`${directory}/${UNFINISHED_FILE}`, deadline);
  await io.disk.syncDirectory(directory, deadline);
}

/** Returns the identity of a data directory without locking it, or null if it is empty. @throws {DataDirectoryRefused} */
export function readIdentity(io: Io, directory: string, deadline: Deadline): Promise<DirectoryMeta | null> {
  return readMeta(io, directory, deadline).then(({ meta }) => meta, (error: unknown) => {
    if (error instanceof IoFailed && error.code === "ENOENT") return null;
    throw error instanceof IoFailed ? refusedBySystem(directory, error) : error;
  });
}

async function lockDirectory(io: Io, directory: string, deadline: Deadline): Promise<{ release(): void }> {
  try {
    await io.disk.makeDirectory(directory, deadline);
    return await io.disk.lock(`${directory}/${LOCK_FILE}`, deadline);
  } catch (error) {
    if (!(error instanceof IoFailed)) throw error;
    if (error.code === "EWOULDBLOCK") {
      throw refused(directory, "another node is using it", "Stop that node, or start this one with another data directory");
    }
    throw refusedBySystem(directory, error);
  }
}

/**
 * Syncs the parent directory, so that a new data directory survives a power loss. If this process may not open the parent,
 * the data directory is assumed to have existed before.
 */
async function syncParent(io: Io, directory: string, deadline: Deadline): Promise<void> {
  // A backslash separates names only on Windows. ".." is right on all systems.
  const parent = directory.includes("\\") ? `${directory}/..` : directory.replace(/\/+$/, "").replace(/[^/]*$/, "");
  try {
    await io.disk.syncDirectory(parent === "" ? "." : parent, deadline);
  } catch (error) {
    if (!(error instanceof IoFailed && (error.code === "EACCES" || error.code === "EPERM"))) throw error;
  }
}

/** Reads `meta.json`, or else its copy in the checkpoint. `meta` is null if the directory has no data. */
async function readMeta(
  io: Io,
  directory: string,
  deadline: Deadline,
): Promise<{ readonly meta: DirectoryMeta | null; readonly state?: "unfinished" | "restored" }> {
  const isMeta = (found: Partial<DirectoryMeta> | null | undefined): found is DirectoryMeta => typeof found?.formatVersion === "number";
  const bytes = await readWholeFile(io, `${directory}/${META_FILE}`, deadline);
  const meta = bytes instanceof Uint8Array ? jsonOf(bytes) : null;
  if (isMeta(meta)) return { meta };
  const names = (await io.disk.list(directory, deadline)).map(({ name }) => name);
  const foreign = names.find((name) => name !== LOCK_FILE && name !== `${META_FILE}.tmp`);
  if (foreign === undefined) return { meta: null };
  // The mark has the content of `meta.json`, so a user's file with that name does not count.
  const mark = bytes === null && names.includes(UNFINISHED_FILE)
    ? await readWholeFile(io, `${directory}/${UNFINISHED_FILE}`, deadline)
    : null;
  if (mark instanceof Uint8Array && isMeta(jsonOf(mark))) return { meta: null, state: "unfinished" };
  const checkpointFile = await readCheckpointFile(io, directory, deadline);
  const copy = checkpointFile === "damaged" ? null : checkpointFile?.identity;
  if (isMeta(copy)) return { meta: copy, state: "restored" };
  if (bytes !== null) throw refused(directory, `"${META_FILE}" is damaged`, RESTORE_ADVICE);
  throw refused(
    directory,
    `it holds "${foreign}" but no "${META_FILE}"`,
    foreign === "lost+found"
      ? "If this is the root of a volume, use a subdirectory of it"
      : `Use an empty directory for a new node. Otherwise the file was lost. ${RESTORE_ADVICE}`,
  );
}

function check(
  found: DirectoryMeta,
  directory: string,
  { nodeId, clusterId, voters }: Pick<StorageSettings, "nodeId" | "clusterId" | "voters">,
): void {
  if (found.formatVersion < FORMAT_VERSION) throw refused(directory, `it has the old format ${found.formatVersion}`, UPGRADE_ADVICE);
  if (found.formatVersion > FORMAT_VERSION) {
    throw refused(
      directory,
      `it has format ${found.formatVersion}, but this version supports formats up to ${FORMAT_VERSION}`,
      "Use the version that wrote it, or a newer one",
    );
  }
  if (found.nodeId !== nodeId && found.nodeId === JOINING) {
    throw refused(directory, "its node has begun to join a cluster", 'Start with "--join" again, or with an empty directory');
  }
  if (found.nodeId !== nodeId && nodeId === JOINING) {
    throw refused(directory, `node ${found.nodeId} has begun to start a new cluster with it`, "Join with an empty directory");
  }
  if (found.nodeId !== nodeId) {
    throw refused(
      directory,
      `it belongs to node ${found.nodeId}, this is node ${nodeId}`,
      "Start with that node id, or with another directory",
    );
  }
  if (clusterId !== null && found.clusterId !== null && found.clusterId !== clusterId) {
    throw refused(
      directory,
      `it belongs to cluster "${found.clusterId}", this node to "${clusterId}"`,
      `Start with the directory of this cluster, or with an empty one. Its folder "raft" may also have been lost. ${RESTORE_ADVICE}`,
    );
  }
  if (found.clusterId !== null && voters !== null) checkVoters(found.voters ?? [found.nodeId], nodeId, directory, voters);
}

/**
 * Throws if the founders differ from those stored in the data directory. With other founders, the cluster could elect two leaders,
 * or an empty node could overwrite this node's data.
 */
function checkVoters(found: readonly number[], nodeId: number, directory: string, voters: readonly number[]): void {
  if (found.length === voters.length && found.every((id) => voters.includes(id))) return;
  const wasAlone = found.length === 1 && found[0] === nodeId;
  const before = wasAlone ? "a single node" : `a cluster of the nodes ${found.join(", ")}`;
  const now = voters.length === 1 ? "a single node" : `part of a cluster of the nodes ${voters.join(", ")}`;
  throw refused(
    directory,
    `it has the data of ${before}, and this node is ${now}`,
    wasAlone
      ? 'To grow this node into a cluster, start it with "--peer-listen" instead, and the other nodes with "--join"'
      : `Set "controller.quorum.voters" (--voters) or "--join" as before, or use another directory`,
  );
}

/** For each error code of the operating system: what the operator should do. */
const ADVICE: Readonly<Record<string, string>> = {
  EISDIR: `A folder has taken the place of a file. ${RESTORE_ADVICE}`,
  ENOTDIR: `A file has taken the place of a folder. ${RESTORE_ADVICE}`,
  ENOENT: RESTORE_ADVICE,
  EACCES: "Check the path, its owner and its permissions",
  EPERM: "Check the path, its owner and its permissions",
  EROFS: "Its file system is read-only: make it writable, or use another directory",
  EIO: `The disk cannot read or write it: check the system log. ${RESTORE_ADVICE}`,
  ENOSPC: "Free some space on that disk",
  EDQUOT: "Free some space, or raise this user's quota",
  EMFILE: "Raise this user's limit for open files (ulimit -n)",
  ENFILE: "Raise the system's limit for open files",
};

/** Converts a system error into an error message with advice. */
export function refusedBySystem(directory: string, error: IoFailed): DataDirectoryRefused {
  return refused(directory, error.message, ADVICE[error.code] ?? "Check the system log", error);
}

function refused(directory: string, why: string, advice: string, cause?: unknown): DataDirectoryRefused {
  return new DataDirectoryRefused(`Cannot use data directory "${directory}": ${why}. ${advice}`, { cause });
}

/** A log is in `topics/<topic id in hex>/<partition>`. The id is in hex because base64 needs a case-sensitive file system. */
export const topicDirectoryName = (topicId: Uuid): string => uuidToBytes(topicId).toHex();

export const isUuidDirectory = (name: string): boolean => /^[0-9a-f]{32}$/.test(name);

export const uuidOfDirectory = (name: string): Uuid => uuidFromBytes(Uint8Array.fromHex(name));
