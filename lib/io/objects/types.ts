/**
 * The interface to an object store: a prefix in an S3 bucket, or a directory. Keys are relative to that prefix, and consist of letters,
 * digits, `.`, `_`, `-` and `/`.
 *
 * A call rejects with `IoFailed` or `DeadlineExceeded`. After either, a write or a deletion may have happened, or may happen later.
 * The message of an `IoFailed` says what to do, and has no secrets. Its code is `EACCES` if the store refuses the credentials or the
 * operation, and `ENOENT` if the bucket does not exist.
 */
import type { Deadline } from "../deadline.ts";

export interface ObjectStoreOptions {
  /** `s3://BUCKET/PREFIX`, or `file:///DIRECTORY`. */
  readonly url: string;
  /** The server-side encryption that each write requests. Absent for the default of the bucket. */
  readonly encryption?: { readonly algorithm: "AES256" | "aws:kms"; readonly kmsKeyId?: string };
}

export interface StoredObject {
  readonly key: string;
  readonly bytes: number;
  /** Set if the object can be read only while an operator has restored it. Some archives do not show in a listing. */
  readonly isArchived?: true;
}

export interface ObjectStore {
  /** The URL in a normal form, without a slash at its end. It has no secrets. */
  readonly url: string;
  /** Returns the time of the server, continued from its latest response, or null before the first one. Absent if there is no server. */
  serverTime?(): number | null;
  /** Stores an object durably, as a whole or not at all. The caller must never change `bytes` again if the call rejects. */
  put(key: string, bytes: Uint8Array, deadline: Deadline): Promise<void>;
  /**
   * Like `put`, but only if the key does not exist. Of concurrent calls, one wins.
   * @returns false if the key exists. A repeated request may have created it, so the caller must read the object to be sure.
   */
  create(key: string, bytes: Uint8Array, deadline: Deadline): Promise<boolean>;
  /** Returns an object or a part of it, or null if the key does not exist. The part is shorter than `range` if the object ends earlier. */
  get(key: string, deadline: Deadline, range?: { readonly position: number; readonly bytes: number }): Promise<Uint8Array | null>;
  /**
   * Returns the next objects whose keys start with `prefix`, in the order of their keys.
   * @param prefix empty, or ends with `/`.
   * @param after the last key of the previous page, or empty.
   */
  list(
    prefix: string,
    after: string,
    deadline: Deadline,
  ): Promise<{ readonly objects: readonly StoredObject[]; readonly hasMore: boolean }>;
  /** Deletes objects, with as few requests as possible. A missing key is no error. */
  delete(keys: readonly string[], deadline: Deadline): Promise<void>;
  /** Fails the running calls and all later ones, so that a store that hangs does not keep the process alive. */
  close(): void;
}
