/** Entry point of the storage module. `openStorage` opens a data directory and recovers its content. */
import { type Io, IoFailed } from "../io/mod.ts";
import { claimDataDirectory, META_FILE, refusedBySystem } from "./directory/data_directory.ts";
import { CHECKPOINT_FILE, readCheckpointFile } from "./checkpoint/checkpoint_file.ts";
import { NodeStorage } from "./node_storage.ts";
import { DEFAULT_STORAGE_SETTINGS, type StorageSettings } from "./settings.ts";

export { claimForJoin, DAMAGED_FOLDER, readIdentity } from "./directory/data_directory.ts";
export { readNodeListFile, writeNodeListFile } from "./directory/node_list_file.ts";
export * from "./errors.ts";
export type * from "./types.ts";
export { type StartupRollback, startupRollback } from "./directory/startup_rollback.ts";
export {
  DEFAULT_LOG_SETTINGS,
  DEFAULT_STORAGE_SETTINGS,
  type DirectoryRepair,
  MEMORY_STORAGE_SETTINGS,
  type StorageLog,
  type StorageSettings,
} from "./settings.ts";
export { type BatchSource, firstAtOrAfter, largestTimestamp } from "./log/timestamp_search.ts";
export { isSequenceBefore } from "./log/producers/sequences.ts";
export { NodeStorage } from "./node_storage.ts";
export { RETIRED, type Witness } from "./directory/witness.ts";
export { FRAME_ALIGNMENT, FRAME_HEADER_BYTES, readFrameHeader } from "./wal/frame.ts";
export { TopicNameLog } from "./topic_name_log.ts";

const REBUILD = "it is rebuilt from all segments. Segments that were lost too are detected only if another node has a replica. " +
  "Compare other topics with a backup";
/** Timeout for reading and writing the small files during a start. */
const OPEN_MS = 30_000;

/**
 * Locks the data directory, recovers its content and starts accepting appends.
 * @param isServing whether to start background work immediately. If false, the caller must call `beginBackgroundWork` after it has started
 * other modules.
 * @throws {DataDirectoryRefused} if the directory is in use, belongs to another node or was written by a newer version.
 * @throws {CorruptLog} if acknowledged data would be lost. No file is changed in this case.
 */
export async function openStorage(
  io: Io,
  settings: Partial<StorageSettings> & { readonly nodeId: number },
  directory: string,
  isServing = true,
): Promise<NodeStorage> {
  const all: StorageSettings = { ...DEFAULT_STORAGE_SETTINGS, ...settings };
  const deadline = io.deadlines.in("storage.open", OPEN_MS);
  const claim = await claimDataDirectory(io, directory, all, deadline).catch((error: unknown) => {
    throw error instanceof IoFailed ? refusedBySystem(directory, error) : error;
  });
  try {
    await io.disk.makeDirectory(`${directory}/wal`, deadline);
    await io.disk.makeDirectory(`${directory}/topics`, deadline);
    if (claim.isRestored) {
      all.log("warn", "The file with the node's identity was damaged or missing. It was restored from the checkpoint", {
        path: `${directory}/${META_FILE}`,
      });
    }
    let checkpointFile = await readCheckpointFile(io, directory, deadline);
    if (checkpointFile === "damaged") {
      all.log("warn", `The checkpoint is damaged: ${REBUILD}`, { path: `${directory}/${CHECKPOINT_FILE}` });
      checkpointFile = null;
    } else if (checkpointFile === null && !claim.isNew) {
      all.log("warn", `The checkpoint is missing: ${REBUILD}`, { path: `${directory}/${CHECKPOINT_FILE}` });
    }
    const storage = new NodeStorage(io, all, directory, claim);
    try {
      await storage.start(checkpointFile);
      if (isServing) storage.beginBackgroundWork();
    } catch (error) {
      await storage.abandon();
      throw error;
    }
    return storage;
  } catch (error) {
    claim.release();
    throw error instanceof IoFailed ? refusedBySystem(directory, error) : error;
  }
}
