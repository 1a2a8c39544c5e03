/**
 * The files of a backup directory. `backup-<number>.json` is the manifest of a backup, and `records/` has the batches. A manifest is written
 * after all its files are durable, so a backup exists completely or not at all.
 */
import { type Deadline, type DiskFile, type Io, IoFailed } from "../../io/mod.ts";
import { BATCH_HEADER_BYTES, batchSize, type ConvertedBatches, crc32c, forEachBatch } from "../../protocol/mod.ts";
import { type Log, TransferFailed } from "../copy/types.ts";
import type { Task } from "../copy/work.ts";
import { checkPruning, pruned } from "./catalog.ts";
import { filesOf, type FirstManifest, type Manifest, type PartitionBackup, type RecordFile, upgraded } from "./manifest.ts";

/** Only a manifest with share groups has this format, because older versions would take them for consumer groups. Others have format 2. */
const FORMAT = 3;
const DISK_MS = 120_000;
/** A file ends after this size. A later backup drops the files whose records the cluster has deleted. */
const FILE_BYTES = 64 * 1024 * 1024;
const READ_BYTES = 2 * 1024 * 1024;
const MANIFEST = /^backup-([1-9]\d{0,8})\.json$/;
/** Begins with the number of the backup that has written the file. Only this backup and later ones use it. */
const RECORD_FILE = /^\d+-\d+\.log$/;
const UNWRITABLE = ["EACCES", "EPERM", "EROFS", "EINVAL"];
const TEMPORARY = "manifest.tmp";
const OTHER_ENTRIES = ["lock", "records", TEMPORARY, "lost+found"];
/** A scheme or a host, as in `s3://bucket` or `me@host:path`. One letter is a drive of Windows, and `10:30` is a time. */
const REMOTE = /^[\w.@+-]{2,}:(?!(?<=\d:)\d\d)/;

export interface BackupTask extends Task {
  readonly io: Io;
  readonly directory: string;
}

/** The backups of a directory, the latest first. */
export interface Catalog {
  readonly manifests: readonly Manifest[];
  /** Numbers of the backups whose manifests are damaged. */
  readonly damaged: readonly number[];
}

export class DamagedFile extends TransferFailed {}

export class BackupDirectory {
  readonly path: string;
  readonly #io: Io;
  #fileCount = 0;

  /** @throws {TransferFailed} if the path is a URL. */
  constructor(io: Io, path: string) {
    if (REMOTE.test(path)) {
      const advice = "Use a local or mounted directory, and copy it to the other system afterward";
      throw new TransferFailed(`Cannot use "${path}" for backups: URLs and other hosts are not supported. ${advice}`);
    }
    this.#io = io;
    this.path = path;
  }

  get #deadline(): Deadline {
    return this.#io.deadlines.in("backup", DISK_MS);
  }

  /** Creates the directory, and locks it against other backups. @throws {TransferFailed} if it has another purpose. */
  async lock(): Promise<{ release(): void }> {
    const { disk } = this.#io;
    const names = await this.#list("");
    // File managers and file servers add hidden entries, and users add notes to their backups.
    const hasBackups = names.some((name) => MANIFEST.test(name));
    const foreign = hasBackups ? undefined : names.find((name) => !name.startsWith(".") && !OTHER_ENTRIES.includes(name));
    if (foreign !== undefined) throw new TransferFailed(`Cannot back up to "${this.path}": it contains "${foreign}". Use a new directory`);
    await disk.makeDirectory(`${this.path}/records`, this.#deadline);
    await this.#syncParents();
    return await disk.lock(`${this.path}/lock`, this.#deadline).catch((error: unknown) => {
      if (!(error instanceof IoFailed) || error.code !== "EWOULDBLOCK") throw error;
      throw new TransferFailed(`Cannot back up to "${this.path}": another backup is writing to it. Wait until it has ended`);
    });
  }

  /** Returns the numbers of the complete backups, the latest first. */
  async numbers(): Promise<readonly number[]> {
    return (await this.#list("")).flatMap((name) => MANIFEST.exec(name)?.[1] ?? []).map(Number).sort((a, b) => b - a);
  }

  /** Reads all manifests. @throws {TransferFailed} if one has a newer format. */
  async catalog(): Promise<Catalog> {
    const [manifests, damaged]: [Manifest[], number[]] = [[], []];
    for (const number of await this.numbers()) {
      const manifest = await this.#manifest(number);
      if (manifest === null) damaged.push(number);
      else manifests.push(manifest);
    }
    return { manifests, damaged };
  }

  /** Returns a sentence that names a damaged manifest, and the command that removes it. */
  damageOf(number: number): string {
    const command = `barnabas backup delete ${this.path} --number ${number}`;
    return `"${this.path}/backup-${number}.json" is damaged. All files that it may need stay until you run "${command}"`;
  }

  /** Returns the error for a caller that needs a damaged manifest. */
  unusable(number: number): DamagedFile {
    return new DamagedFile(`"${this.path}/backup-${number}.json" is damaged. Choose another backup by its number, or take a new one`);
  }

  /** Reads a manifest. @param wanted null for the latest. @throws {TransferFailed} if it is missing or damaged. */
  async manifest(wanted: number | null): Promise<Manifest> {
    const numbers = await this.numbers();
    const number = wanted ?? numbers[0];
    if (number === undefined) throw new TransferFailed(`"${this.path}" has no complete backup: check the path, or run the backup again`);
    if (!numbers.includes(number)) {
      throw new TransferFailed(`"${this.path}" has no backup ${number}. It has: ${numbers.join(", ") || "none"}`);
    }
    const manifest = await this.#manifest(number);
    if (manifest === null) throw this.unusable(number);
    return manifest;
  }

  /** Returns null if the manifest is damaged. */
  async #manifest(number: number): Promise<Manifest | null> {
    const path = `${this.path}/backup-${number}.json`;
    const text = await this.#withFile(path, "read", async (file) => {
      return new TextDecoder().decode(await this.#read(file, 0, await file.size(this.#deadline)));
    }).catch((error: unknown) => {
      if (isBadSector(error)) return "";
      throw error;
    });
    const { format, crc, backup } = parsed(text);
    if (format !== undefined && format > FORMAT) {
      throw new TransferFailed(`"${path}" has format ${format}: use a newer version of Barnabas`);
    }
    const isIntact = backup?.number === number && crc === crcOf(backup);
    const manifest = !isIntact ? null : format === 1 ? upgraded(backup as unknown as FirstManifest) : backup;
    // The names become paths, so they must not come from the file unchecked.
    return manifest !== null && filesOf(manifest.topics).every(({ name }) => RECORD_FILE.test(name)) ? manifest : null;
  }

  /** Completes a backup, or replaces its manifest. Its files must be synced. */
  async commit(backup: Manifest): Promise<void> {
    const { disk } = this.#io;
    await disk.syncDirectory(`${this.path}/records`, this.#deadline);
    await this.#withFile(`${this.path}/${TEMPORARY}`, "create", async (file) => {
      await file.truncate(0, this.#deadline);
      const format = backup.groups.some(({ isShare }) => isShare) ? FORMAT : 2;
      await file.write([new TextEncoder().encode(JSON.stringify({ format, crc: crcOf(backup), backup }))], 0, this.#deadline);
      await file.sync(this.#deadline);
    });
    await disk.rename(`${this.path}/${TEMPORARY}`, `${this.path}/backup-${backup.number}.json`, this.#deadline);
    await disk.syncDirectory(this.path, this.#deadline);
  }

  /** Reduces or removes old backups, but never the last copy of a topic. Ignores damaged ones. Returns the backups that remain. Needs the lock. */
  async prune(keep: number): Promise<readonly Manifest[]> {
    const before = (await this.catalog()).manifests;
    const after = pruned(before, keep);
    checkPruning(before, after);
    for (const manifest of after) if (!before.includes(manifest)) await this.commit(manifest);
    await this.remove(before.map(({ number }) => number).filter((number) => !after.some((one) => one.number === number)));
    return after;
  }

  /** Removes these backups, and all files that no other backup can use. Needs the lock. */
  async remove(numbers: readonly number[]): Promise<void> {
    const { disk } = this.#io;
    const { manifests, damaged } = await this.catalog();
    const staying = manifests.filter(({ number }) => !numbers.includes(number));
    const used = new Set(staying.flatMap(({ topics }) => filesOf(topics).map(({ name }) => name)));
    const lastDamaged = damaged.find((number) => !numbers.includes(number)) ?? 0;
    for (const number of numbers) await disk.removeFile(`${this.path}/backup-${number}.json`, this.#deadline);
    await disk.syncDirectory(this.path, this.#deadline);
    for (const name of await this.#list("/records")) {
      const isUnused = RECORD_FILE.test(name) && !used.has(name) && parseInt(name) > lastDamaged;
      if (isUnused) await disk.removeFile(this.#pathOf(name), this.#deadline);
    }
  }

  /** Returns the copy of a partition as a `Log`. */
  logOf({ startOffset, endOffset, files }: PartitionBackup): Log {
    const read = (file: RecordFile) => this.read(file);
    return {
      startOffset,
      endOffset,
      async *chunksFrom(offset) {
        for (const file of files) if (file.endOffset > offset) yield* read(file);
      },
    };
  }

  /** Writes `first` and the following parts to a new file until it is full, and syncs it. @param next returns null at the end. */
  write(number: number, baseOffset: number, first: ConvertedBatches, next: () => Promise<ConvertedBatches | null>): Promise<RecordFile> {
    const name = `${number}-${++this.#fileCount}.log`;
    return this.#withFile(this.#pathOf(name), "exclusive", async (file) => {
      const written = { name, baseOffset, endOffset: baseOffset, recordCount: 0, bytes: 0, crc: 0 };
      for (let part: ConvertedBatches | null = first; part !== null; part = written.bytes < FILE_BYTES ? await next() : null) {
        await file.write(part.chunks, written.bytes, this.#deadline);
        for (const chunk of part.chunks) {
          written.crc = crc32c(chunk, 0, chunk.length, written.crc);
          written.bytes += chunk.length;
        }
        written.endOffset = part.endOffset;
        written.recordCount += part.recordCount;
      }
      await file.sync(this.#deadline);
      return written;
    });
  }

  /** Yields the content of a file in chunks of whole batches. @throws {DamagedFile} possibly after the last chunk. */
  async *read(stored: RecordFile): AsyncIterable<Uint8Array> {
    const path = this.#pathOf(stored.name);
    const damaged = (why: string) => new DamagedFile(`The backup is damaged: "${path}" ${why}. Take a new backup, or use another one`);
    let file: DiskFile | null = null;
    try {
      if (!await this.#has(stored)) throw damaged(`is missing or does not have ${stored.bytes} bytes`);
      file = await this.#io.disk.open(path, { mode: "read" }, this.#deadline);
      let crc = 0;
      for (let position = 0; position < stored.bytes;) {
        const left = stored.bytes - position;
        let bytes = await this.#read(file, position, Math.min(left, READ_BYTES));
        const firstSize = bytes.length < BATCH_HEADER_BYTES ? 0 : batchSize(bytes);
        if (firstSize > bytes.length && firstSize <= left) bytes = await this.#read(file, position, firstSize);
        const size = forEachBatch(bytes, () => {});
        if (size === 0) throw damaged(`has no batch at byte ${position}`);
        crc = crc32c(bytes, 0, size, crc);
        position += size;
        yield bytes.subarray(0, size);
      }
      if (crc !== stored.crc) throw damaged("has a wrong checksum");
    } catch (error) {
      throw isBadSector(error) ? damaged("cannot be read from the disk") : error;
    } finally {
      await file?.close(this.#deadline);
    }
  }

  /** Returns whether the file exists with the right size. Does not read it. */
  #has({ name, bytes }: RecordFile): Promise<boolean> {
    return orIfMissing(this.#withFile(this.#pathOf(name), "read", async (file) => await file.size(this.#deadline) === bytes), false);
  }

  /** Makes the name of the directory durable, and those of the parents that were created with it. */
  async #syncParents(): Promise<void> {
    const separators = [...this.path.matchAll(/[\\/]/g)].map(({ index }) => index);
    const parents = separators.map((at) => this.path.slice(0, at + 1));
    for (const parent of separators[0] === 0 ? parents : [".", ...parents]) {
      await this.#io.disk.syncDirectory(parent, this.#deadline).catch((error: unknown) => {
        // This process has created nothing in such a directory.
        if (!(error instanceof IoFailed && UNWRITABLE.includes(error.code))) throw error;
      });
    }
  }

  #pathOf(name: string): string {
    return `${this.path}/records/${name}`;
  }

  async #list(folder: string): Promise<readonly string[]> {
    return (await orIfMissing(this.#io.disk.list(this.path + folder, this.#deadline), [])).map(({ name }) => name);
  }

  /** Returns fewer bytes only at the end of the file. */
  async #read(file: DiskFile, position: number, length: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(length);
    let at = 0;
    for (let count = 1; at < length && count > 0; at += count) count = await file.read(bytes.subarray(at), position + at, this.#deadline);
    return bytes.subarray(0, at);
  }

  async #withFile<T>(path: string, mode: "read" | "create" | "exclusive", use: (file: DiskFile) => Promise<T>): Promise<T> {
    const file = await this.#io.disk.open(path, { mode }, this.#deadline);
    try {
      return await use(file);
    } finally {
      await file.close(this.#deadline);
    }
  }
}

const isBadSector = (error: unknown): boolean => error instanceof IoFailed && error.code === "EIO";
const crcOf = (backup: Manifest): number => crc32c(new TextEncoder().encode(JSON.stringify(backup)));

function parsed(text: string): { readonly format?: number; readonly crc?: number; readonly backup?: Manifest } {
  try {
    return JSON.parse(text) ?? {};
  } catch (error) {
    if (error instanceof SyntaxError) return {};
    throw error;
  }
}

function orIfMissing<T>(work: Promise<T>, otherwise: T): Promise<T> {
  return work.catch((error: unknown) => {
    if (error instanceof IoFailed && error.code === "ENOENT") return otherwise;
    throw error;
  });
}
