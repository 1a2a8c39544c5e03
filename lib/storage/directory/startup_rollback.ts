/**
 * Cleans up after a failed start: removes the files that it created, if the data directory was missing or empty before.
 * The cleanup holds the directory lock, so it cannot delete the files of another node that has started there since.
 */
import { type Deadline, type Io, IoFailed } from "../../io/mod.ts";
import { LOCK_FILE, removeFirstStart } from "./data_directory.ts";

export interface StartupRollback {
  /**
   * Removes the files that the failed start created. Call it only if this node obtained the directory lock and never acknowledged a write.
   * Close the storage files first.
   */
  takeBack(): Promise<void>;
}

/** Timeout of the removal. The timeout of the failed start may have expired already. */
const TIDY_MS = 5_000;

export async function startupRollback(io: Io, directory: string, deadline: Deadline): Promise<StartupRollback> {
  const before = await stateOf(io, directory, deadline);
  return {
    async takeBack() {
      if (before === "in use") return;
      const tidying = io.deadlines.in("tidy up", TIDY_MS);
      if (await stateOf(io, directory, tidying) === before) return;
      const lock = await io.disk.lock(`${directory}/${LOCK_FILE}`, tidying);
      try {
        await removeFirstStart(io, directory, tidying);
        // A directory that has existed before may be a mounted volume.
        await (before === "missing" ? removeWhole(io, directory, tidying) : io.disk.removeFile(`${directory}/${LOCK_FILE}`, tidying));
      } finally {
        lock.release();
      }
    },
  };
}

/** Renames the directory before removing it, so that another node can safely start on the same path during the removal. */
async function removeWhole(io: Io, directory: string, deadline: Deadline): Promise<void> {
  const aside = `${directory.replace(/\/+$/, "")}.removed`;
  try {
    await io.disk.rename(directory, aside, deadline);
  } catch (error) {
    // Windows cannot rename the directory, because its lock file is open.
    if (error instanceof IoFailed && error.code === "EPERM") return await io.disk.removeFile(`${directory}/${LOCK_FILE}`, deadline);
    throw error;
  }
  await io.disk.removeDirectory(aside, deadline);
}

/** Returns the state of the directory. One that cannot be read counts as "in use", so that nothing in it is removed. */
async function stateOf(io: Io, directory: string, deadline: Deadline): Promise<"missing" | "empty" | "in use"> {
  try {
    return (await io.disk.list(directory, deadline)).length === 0 ? "empty" : "in use";
  } catch (error) {
    if (!(error instanceof IoFailed)) throw error;
    return error.code === "ENOENT" ? "missing" : "in use";
  }
}
