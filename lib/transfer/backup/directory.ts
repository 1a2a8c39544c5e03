/**
 * The backups in a directory, or under a prefix of a bucket. `backup-<number>.json` is the manifest of a backup, and `records/` has the
 * batches. A manifest is written after all its files are durable, so a backup exists completely or not at all.
 */
import { type Io, IoFailed } from "../../io/mod.ts";
import { BATCH_HEADER_BYTES, batchSize, type ConvertedBatches, crc32c, forEachBatch } from "../../protocol/mod.ts";
import { type Log, TransferFailed } from "../copy/types.ts";
import type { Task } from "../copy/work.ts";
import { BucketFiles } from "./bucket_files.ts";
import { checkPruning, pruned } from "./catalog.ts";
import { DiskFiles } from "./disk_files.ts";
import type { BackupFiles, Lock } from "./files.ts";
import { type BackupManifest, filesOf, type PartitionBackup, type RecordFile } from "./manifest.ts";

/** The format of a manifest with share groups. Others have format 2. */
const FORMAT = 3;
const READ_BYTES = 2 * 1024 * 1024;
const MANIFEST = /^backup-([1-9]\d{0,8})\.json$/;
/** Begins with the number of the backup that has written the file. Only this backup and later ones use it. */
const RECORD_FILE = /^\d+-\d+\.log$/;
/**
 * Lists the record files that may be removed unless a manifest uses them, by name or by the number of their backup. It exists only during a
 * backup, and after its interruption. Other files stay, because their manifest may only be missing.
 */
const REMOVABLE = "removable.json";
const OTHER_ENTRIES = [REMOVABLE, "lock", "locks", "records", "manifest.tmp", "lost+found"];
/** The folders that a cluster writes to its bucket. */
const CLUSTER_ENTRIES = ["manifests", "packs"];
/** A scheme or a host, as in `gs://bucket` or `me@host:path`. One letter is a drive of Windows, and `10:30` is a time. */
const REMOTE = /^[\w.@+-]{2,}:(?!(?<=\d:)\d\d)/;

export interface BackupTask extends Task {
  readonly io: Io;
  readonly directory: string;
}

/** The backups of a directory, the latest first. */
export interface Catalog {
  readonly manifests: readonly BackupManifest[];
  /** Numbers of the backups whose manifests are damaged. */
  readonly damaged: readonly number[];
}

export class DamagedFile extends TransferFailed {}

export class BackupDirectory {
  readonly path: string;
  readonly #files: BackupFiles;
  #fileCount = 0;

  private constructor(path: string, files: BackupFiles) {
    this.path = path;
    this.#files = files;
  }

  /** @param path a directory, or `s3://NAME/PREFIX`. @throws {TransferFailed} if it is another URL. @throws {IoFailed} */
  static async open(io: Io, path: string): Promise<BackupDirectory> {
    if (path.startsWith("s3://")) {
      const store = await io.openObjectStore({ url: path });
      return new BackupDirectory(store.url, new BucketFiles(io, store));
    }
    if (!REMOTE.test(path)) return new BackupDirectory(path, new DiskFiles(io, path));
    const advice = "Use s3://NAME/PREFIX, or the path of a local or mounted directory";
    throw new TransferFailed(`Cannot use "${path}" for backups: other URLs and hosts are not supported. ${advice}`);
  }

  /** Creates the directory, and locks it against other backups. @throws {TransferFailed} if it has another purpose. */
  async lock(): Promise<Lock> {
    const names = await this.#list("");
    if (names.some((name) => CLUSTER_ENTRIES.includes(name))) {
      throw new TransferFailed(`Cannot back up to "${this.path}": it is the bucket of a cluster. Use another prefix or directory`);
    }
    // File managers and file servers add hidden entries, and users add notes to their backups.
    const hasBackups = names.some((name) => MANIFEST.test(name));
    const foreign = hasBackups ? undefined : names.find((name) => !name.startsWith(".") && !OTHER_ENTRIES.includes(name));
    if (foreign !== undefined) throw new TransferFailed(`Cannot back up to "${this.path}": it contains "${foreign}". Use a new directory`);
    return await this.#files.lock();
  }

  /** Returns the names of the subdirectories. @throws {TransferFailed} if the directory is missing. */
  async folders(): Promise<readonly string[]> {
    const entries = await this.#files.list("");
    if (entries === null) throw new TransferFailed(`"${this.path}" does not exist: check the path`);
    return entries.filter(({ kind }) => kind === "directory").map(({ name }) => name).sort();
  }

  /** Returns the numbers of the complete backups, the latest first. */
  async numbers(): Promise<readonly number[]> {
    return (await this.#list("")).flatMap((name) => MANIFEST.exec(name)?.[1] ?? []).map(Number).sort((a, b) => b - a);
  }

  /** Reads all manifests. @throws {TransferFailed} if one has an unsupported format. */
  async catalog(): Promise<Catalog> {
    const [manifests, damaged]: [BackupManifest[], number[]] = [[], []];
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
  async manifest(wanted: number | null): Promise<BackupManifest> {
    const numbers = await this.numbers();
    const number = wanted ?? numbers[0];
    if (number === undefined && (await this.#list("")).includes("manifests")) {
      throw new TransferFailed(`"${this.path}" is the bucket of a cluster, not a backup. Use "barnabas serve --bucket URL --restore"`);
    }
    if (number === undefined) throw new TransferFailed(`"${this.path}" has no complete backup: check the path, or run the backup again`);
    if (!numbers.includes(number)) {
      throw new TransferFailed(`"${this.path}" has no backup ${number}. It has: ${numbers.join(", ") || "none"}`);
    }
    const manifest = await this.#manifest(number);
    if (manifest === null) throw this.unusable(number);
    return manifest;
  }

  /** Returns null if the manifest is damaged. */
  async #manifest(number: number): Promise<BackupManifest | null> {
    const path = `${this.path}/backup-${number}.json`;
    const bytes = await this.#files.read(`backup-${number}.json`).catch((error: unknown) => {
      if (isBadSector(error)) return new Uint8Array();
      throw error;
    });
    if (bytes === null) throw new TransferFailed(`"${path}" was just removed by another backup. Try again`);
    const { format, crc, backup } = parsed(new TextDecoder().decode(bytes));
    if (format !== undefined && format > FORMAT) {
      throw new TransferFailed(`"${path}" has format ${format}: use a newer version of Barnabas`);
    }
    if (backup?.number !== number || crc !== crcOf(backup)) return null;
    if (format === 1) {
      throw new TransferFailed(
        `"${path}" has format 1, which only the executable of commit 2d417b88 reads. Use a new directory for backups`,
      );
    }
    // The names become paths, so they must not come from the file unchecked.
    return filesOf(backup.topics).every(({ name }) => RECORD_FILE.test(name)) ? backup : null;
  }

  /** Completes a backup, or replaces its manifest. Needs the lock. */
  commit(backup: BackupManifest): Promise<void> {
    const format = backup.groups.some(({ isShare }) => isShare) ? FORMAT : 2;
    const bytes = new TextEncoder().encode(JSON.stringify({ format, crc: crcOf(backup), backup }));
    return this.#files.commit(`backup-${backup.number}.json`, bytes);
  }

  /** Reduces or removes old backups, but never the last copy of a topic. Ignores damaged ones. Returns the backups that remain. Needs the lock. */
  async prune(keep: number): Promise<readonly BackupManifest[]> {
    const before = (await this.catalog()).manifests;
    const after = pruned(before, keep);
    checkPruning(before, after);
    await this.#allowRemoval(before.filter((manifest) => !after.includes(manifest)).flatMap(namesOf));
    for (const manifest of after) if (!before.includes(manifest)) await this.commit(manifest);
    await this.remove(before.map(({ number }) => number).filter((number) => !after.some((one) => one.number === number)));
    return after;
  }

  /** Returns the number of a new backup, and lets its files be removed if it does not complete. Needs the lock. */
  async begin(): Promise<number> {
    const used = [...await this.numbers(), ...(await this.#recordFiles()).map((name) => parseInt(name))];
    const number = used.reduce((a, b) => Math.max(a, b), 0) + 1;
    await this.#allowRemoval([String(number)]);
    return number;
  }

  /**
   * Removes these backups with the files that no other one can use, and the files of interrupted work. Needs the lock.
   * @returns the number of files that stay although no manifest explains them.
   */
  async remove(numbers: readonly number[]): Promise<number> {
    const [{ manifests, damaged }, files] = [await this.catalog(), await this.#recordFiles()];
    const isRemoved = ({ number }: BackupManifest) => numbers.includes(number);
    const ofDamaged = files.filter((name) => damaged.some((number) => numbers.includes(number) && parseInt(name) <= number));
    const removable = new Set([...await this.#removable(), ...manifests.filter(isRemoved).flatMap(namesOf), ...ofDamaged]);
    const used = new Set(manifests.filter((manifest) => !isRemoved(manifest)).flatMap(namesOf));
    const lastDamaged = damaged.find((number) => !numbers.includes(number)) ?? 0;
    const unused = files.filter((name) => !used.has(name) && parseInt(name) > lastDamaged);
    const removed = unused.filter((name) => removable.has(name) || removable.has(String(parseInt(name))));
    await this.#files.remove(numbers.map((number) => `backup-${number}.json`), removed.map((name) => `records/${name}`));
    if ((await this.#list("")).includes(REMOVABLE)) await this.#files.remove([REMOVABLE], []);
    return unused.length - removed.length;
  }

  async #allowRemoval(entries: readonly string[]): Promise<void> {
    if (entries.length === 0) return;
    const removable = [...new Set([...await this.#removable(), ...entries])];
    await this.#files.commit(REMOVABLE, new TextEncoder().encode(JSON.stringify({ removable })));
  }

  async #removable(): Promise<readonly string[]> {
    return parsed(new TextDecoder().decode(await this.#files.read(REMOVABLE) ?? new Uint8Array())).removable ?? [];
  }

  async #recordFiles(): Promise<readonly string[]> {
    return (await this.#list("records/")).filter((name) => RECORD_FILE.test(name));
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

  /** Writes `first` and the following parts to a new file until it is full. @param next returns null at the end. */
  async write(
    number: number,
    baseOffset: number,
    first: ConvertedBatches,
    next: () => Promise<ConvertedBatches | null>,
  ): Promise<RecordFile> {
    const written = { name: `${number}-${++this.#fileCount}.log`, baseOffset, endOffset: baseOffset, recordCount: 0, bytes: 0, crc: 0 };
    const { fileBytes } = this.#files;
    async function* parts() {
      for (let part: ConvertedBatches | null = first; part !== null; part = written.bytes < fileBytes ? await next() : null) {
        for (const chunk of part.chunks) {
          written.crc = crc32c(chunk, 0, chunk.length, written.crc);
          written.bytes += chunk.length;
        }
        written.endOffset = part.endOffset;
        written.recordCount += part.recordCount;
        yield part.chunks;
      }
    }
    await this.#files.create(`records/${written.name}`, parts());
    return written;
  }

  /** Yields the content of a file in chunks of whole batches. @throws {DamagedFile} possibly after the last chunk. */
  async *read(stored: RecordFile): AsyncIterable<Uint8Array> {
    const name = `records/${stored.name}`;
    const damaged = (why: string) =>
      new DamagedFile(`The backup is damaged: "${this.path}/${name}" ${why}. Take a new backup, or use another one`);
    const readAt = async (position: number, length: number) => {
      // One more byte at the end shows whether the file is too long.
      const range = { position, bytes: position + length === stored.bytes ? length + 1 : length };
      const bytes = await this.#files.read(name, range).catch((error: unknown) => {
        throw isBadSector(error) ? damaged("cannot be read from the disk") : error;
      });
      if (bytes?.length !== length) throw damaged(`is missing or does not have ${stored.bytes} bytes`);
      return bytes;
    };
    let crc = 0;
    for (let position = 0; position < stored.bytes;) {
      const left = stored.bytes - position;
      let bytes = await readAt(position, Math.min(left, READ_BYTES));
      const firstSize = bytes.length < BATCH_HEADER_BYTES ? 0 : batchSize(bytes);
      if (firstSize > bytes.length && firstSize <= left) bytes = await readAt(position, firstSize);
      const size = forEachBatch(bytes, () => {});
      if (size === 0) throw damaged(`has no batch at byte ${position}`);
      crc = crc32c(bytes, 0, size, crc);
      position += size;
      yield bytes.subarray(0, size);
    }
    if (crc !== stored.crc) throw damaged("has a wrong checksum");
  }

  async #list(folder: string): Promise<readonly string[]> {
    return (await this.#files.list(folder) ?? []).map(({ name }) => name);
  }
}

const isBadSector = (error: unknown): boolean => error instanceof IoFailed && error.code === "EIO";
const crcOf = (backup: BackupManifest): number => crc32c(new TextEncoder().encode(JSON.stringify(backup)));

function parsed(
  text: string,
): { readonly format?: number; readonly crc?: number; readonly backup?: BackupManifest; readonly removable?: string[] } {
  try {
    return JSON.parse(text) ?? {};
  } catch (error) {
    if (error instanceof SyntaxError) return {};
    throw error;
  }
}

const namesOf = ({ topics }: BackupManifest): readonly string[] => filesOf(topics).map(({ name }) => name);
