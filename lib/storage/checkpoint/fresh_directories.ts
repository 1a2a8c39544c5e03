/** Syncs the parents of new log directories, so that the names of partition and topic directories survive a power loss. */
import { type Io, IoFailed } from "../../io/mod.ts";

const SYNC_MS = 30_000;

/** A log's directory, and a way to check whether it was newly created. */
export interface NewDirectory {
  readonly directory: string;
  /** Returns whether the directory was created since the last call. The caller must then sync the parent directory. */
  takeFresh(): boolean;
}

/**
 * Makes the newly created directories of these logs durable.
 * @throws any disk error. The caller must then not persist any state that refers to files in these directories.
 */
export async function syncFreshDirectories(
  io: Io,
  topicsDirectory: string,
  logs: readonly { readonly store: NewDirectory }[],
): Promise<void> {
  const topics = new Set<string>();
  for (const { store } of logs) {
    if (store.takeFresh()) topics.add(store.directory.slice(0, store.directory.lastIndexOf("/")));
  }
  if (topics.size === 0) return;
  for (const path of [...topics, topicsDirectory]) {
    await io.disk.syncDirectory(path, io.deadlines.in("checkpoint.syncDirectory", SYNC_MS)).catch((error: unknown) => {
      // A missing directory is not an error: the topic was deleted meanwhile.
      if (!(error instanceof IoFailed && error.code === "ENOENT")) throw error;
    });
  }
}
