/** The files of backups under a prefix of a bucket, with one object for each file. */
import type { Deadline, DirectoryEntry, Io, ObjectStore } from "../../io/mod.ts";
import { invariant, sumOf } from "../../base/mod.ts";
import { TransferFailed } from "../copy/types.ts";
import { slicesOf } from "../copy/work.ts";
import { type BackupFiles, FILE_MS, type Lock } from "./files.ts";
import { Lease } from "./lease.ts";

/** So many deletions fit into one request, and thus into the time of the lease. */
const DELETIONS_MAX = 1_000;

export class BucketFiles implements BackupFiles {
  /** Each running copy has one file in memory. */
  readonly fileBytes = 8 * 1024 * 1024;
  readonly #io: Io;
  readonly #store: ObjectStore;
  #lease: Lease | null = null;

  constructor(io: Io, store: ObjectStore) {
    this.#io = io;
    this.#store = store;
  }

  get #deadline(): Deadline {
    return this.#io.deadlines.in("backup", FILE_MS);
  }

  /** @throws {TransferFailed} if the lock is lost. */
  #whileLocked(): Deadline {
    invariant(this.#lease !== null, "only the holder of the lock changes backups");
    return this.#lease.deadline();
  }

  async lock(): Promise<Lock> {
    return this.#lease = await Lease.acquire(this.#io, this.#store);
  }

  async list(folder: string): Promise<readonly DirectoryEntry[]> {
    const entries = new Map<string, DirectoryEntry>();
    for (let after = "";;) {
      const { objects, hasMore } = await this.#store.list(folder, after, this.#deadline);
      for (const { key } of objects) {
        const [name, below] = key.slice(folder.length).split("/") as [string, string?];
        entries.set(name, { name, kind: below === undefined ? "file" : "directory" });
        // The next page skips the rest of a subfolder: all characters of keys come before this one.
        after = below === undefined ? key : `${folder}${name}/~`;
      }
      if (!hasMore) return [...entries.values()];
    }
  }

  read(name: string, range?: { readonly position: number; readonly bytes: number }): Promise<Uint8Array | null> {
    return this.#store.get(name, this.#deadline, range);
  }

  async create(name: string, parts: AsyncIterable<readonly Uint8Array[]>): Promise<void> {
    const chunks = (await Array.fromAsync(parts)).flat();
    const bytes = new Uint8Array(sumOf(chunks, ({ length }) => length));
    chunks.reduce((at, chunk) => (bytes.set(chunk, at), at + chunk.length), 0);
    // The upload may outlast the lease, because it cannot replace a file.
    this.#whileLocked();
    if (await this.#store.create(name, bytes, this.#deadline)) return;
    const stored = await this.read(name);
    if (stored?.length === bytes.length && stored.every((byte, at) => byte === bytes[at])) return;
    throw new TransferFailed(`Cannot write "${this.#store.url}/${name}": an interrupted backup has just written it. Try again`);
  }

  async commit(name: string, bytes: Uint8Array): Promise<void> {
    await this.#store.put(name, bytes, this.#whileLocked());
  }

  async remove(manifests: readonly string[], records: readonly string[]): Promise<void> {
    for (const names of [manifests, records].flatMap((all) => slicesOf(all, DELETIONS_MAX))) {
      await this.#store.delete(names, this.#whileLocked());
    }
  }
}
