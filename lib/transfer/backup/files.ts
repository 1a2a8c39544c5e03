/** The interface to the files of backups, in a directory or under a prefix of a bucket. Names are relative to that place. */
import type { DirectoryEntry } from "../../io/mod.ts";
import { TransferFailed } from "../copy/types.ts";

/** The time limit of one operation. */
export const FILE_MS = 120_000;

export interface Lock {
  release(): void | Promise<void>;
}

export interface BackupFiles {
  /** A file of records ends after this size. A later backup drops the files whose records the cluster has deleted. */
  readonly fileBytes: number;
  /** Prepares the place, and locks it against other backups. All changes need the lock. @throws {TransferFailed} if it is locked. */
  lock(): Promise<Lock>;
  /** Returns the entries of a folder, or null if it is missing. @param folder empty, or ends with `/`. */
  list(folder: string): Promise<readonly DirectoryEntry[] | null>;
  /** Returns null if the file is missing, and fewer bytes only at its end. */
  read(name: string, range?: { readonly position: number; readonly bytes: number }): Promise<Uint8Array | null>;
  /** Writes a new file of records. Fails if it exists. */
  create(name: string, parts: AsyncIterable<readonly Uint8Array[]>): Promise<void>;
  /** Makes all files of records durable, and then writes or replaces a manifest atomically. */
  commit(name: string, bytes: Uint8Array): Promise<void>;
  /** Removes the manifests durably, and then the files of records. */
  remove(manifests: readonly string[], records: readonly string[]): Promise<void>;
}

export const locked = (path: string): TransferFailed =>
  new TransferFailed(`Cannot back up to "${path}": another backup is writing to it. Wait until it has ended`);
