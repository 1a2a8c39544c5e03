/** The files of backups in a directory. The system releases its lock if the process dies. */
import { type Deadline, type DirectoryEntry, type DiskFile, type Io, IoFailed } from "../../io/mod.ts";
import { type BackupFiles, FILE_MS, type Lock, locked } from "./files.ts";

const UNWRITABLE = ["EACCES", "EPERM", "EROFS", "EINVAL"];

export class DiskFiles implements BackupFiles {
  readonly fileBytes = 64 * 1024 * 1024;
  readonly #io: Io;
  readonly #path: string;

  constructor(io: Io, path: string) {
    this.#io = io;
    this.#path = path;
  }

  get #deadline(): Deadline {
    return this.#io.deadlines.in("backup", FILE_MS);
  }

  async lock(): Promise<Lock> {
    const { disk } = this.#io;
    await disk.makeDirectory(`${this.#path}/records`, this.#deadline);
    await this.#syncParents();
    return await disk.lock(`${this.#path}/lock`, this.#deadline).catch((error: unknown) => {
      throw error instanceof IoFailed && error.code === "EWOULDBLOCK" ? locked(this.#path) : error;
    });
  }

  list(folder: string): Promise<readonly DirectoryEntry[] | null> {
    return unlessMissing(this.#io.disk.list(`${this.#path}/${folder}`.slice(0, -1), this.#deadline));
  }

  read(name: string, range?: { readonly position: number; readonly bytes: number }): Promise<Uint8Array | null> {
    return unlessMissing(this.#withFile(name, "read", async (file) => {
      const [position, bytes] = [range?.position ?? 0, new Uint8Array(range?.bytes ?? await file.size(this.#deadline))];
      let at = 0;
      for (let count = 1; at < bytes.length && count > 0; at += count) {
        count = await file.read(bytes.subarray(at), position + at, this.#deadline);
      }
      return bytes.subarray(0, at);
    }));
  }

  create(name: string, parts: AsyncIterable<readonly Uint8Array[]>): Promise<void> {
    return this.#withFile(name, "exclusive", async (file) => {
      let position = 0;
      for await (const chunks of parts) {
        await file.write(chunks, position, this.#deadline);
        for (const { length } of chunks) position += length;
      }
      await file.sync(this.#deadline);
    });
  }

  async commit(name: string, bytes: Uint8Array): Promise<void> {
    const { disk } = this.#io;
    await disk.syncDirectory(`${this.#path}/records`, this.#deadline);
    await this.#withFile("manifest.tmp", "create", async (file) => {
      await file.truncate(0, this.#deadline);
      await file.write([bytes], 0, this.#deadline);
      await file.sync(this.#deadline);
    });
    await disk.rename(`${this.#path}/manifest.tmp`, `${this.#path}/${name}`, this.#deadline);
    await disk.syncDirectory(this.#path, this.#deadline);
  }

  async remove(manifests: readonly string[], records: readonly string[]): Promise<void> {
    const { disk } = this.#io;
    for (const name of manifests) await disk.removeFile(`${this.#path}/${name}`, this.#deadline);
    await disk.syncDirectory(this.#path, this.#deadline);
    for (const name of records) await disk.removeFile(`${this.#path}/${name}`, this.#deadline);
  }

  /** Makes the name of the directory durable, and those of the parents that were created with it. */
  async #syncParents(): Promise<void> {
    const separators = [...this.#path.matchAll(/[\\/]/g)].map(({ index }) => index);
    const parents = separators.map((at) => this.#path.slice(0, at + 1));
    for (const parent of separators[0] === 0 ? parents : [".", ...parents]) {
      await this.#io.disk.syncDirectory(parent, this.#deadline).catch((error: unknown) => {
        // This process has created nothing in such a directory.
        if (!(error instanceof IoFailed && UNWRITABLE.includes(error.code))) throw error;
      });
    }
  }

  async #withFile<T>(name: string, mode: "read" | "create" | "exclusive", use: (file: DiskFile) => Promise<T>): Promise<T> {
    const file = await this.#io.disk.open(`${this.#path}/${name}`, { mode }, this.#deadline);
    try {
      return await use(file);
    } finally {
      await file.close(this.#deadline);
    }
  }
}

function unlessMissing<T>(work: Promise<T>): Promise<T | null> {
  return work.catch((error: unknown) => {
    if (error instanceof IoFailed && error.code === "ENOENT") return null;
    throw error;
  });
}
