/**
 * Keeps the records that a replica removes, because no other replica may have them (decision 95). Each file has the batches of one removal,
 * in the format of a segment. It is complete and durable before the log changes.
 *
 * Most removals concern an uncommitted tail. But a replica cannot be sure of that, so these files stay for a week.
 */
import { invariant } from "../../base/mod.ts";
import { Closed, type Deadline, type DiskFile, type Io, IoFailed, type Timer } from "../../io/mod.ts";
import {
  baseOffsetOf,
  BATCH_HEADER_BYTES,
  batchSize,
  crc32c,
  forEachBatch,
  hasValidCrc,
  isControl,
  lastOffsetOf,
  MAGIC_V2,
  readBatchHeader,
  readMagic,
  type TopicIdPartition,
} from "../../protocol/mod.ts";
import { replaceFile } from "../directory/durable_file.ts";
import { CorruptLog, DiskFull } from "../errors.ts";
import type { StoredLog } from "../log/partition_log.ts";
import type { StorageLog } from "../settings.ts";
import type { Removal, SetAside, SetAsideFile } from "../types.ts";
import { idOf, nameOf, parseName } from "./file_name.ts";

const FOLDER = "set-aside";
/** Name of the file that exists while `hasSuspicion` is true. */
const SUSPICION_FILE = "suspicion";
const FILE_MS = 30_000;
/** Time for which a tail stays. Only the running time of one process counts, so that a wrong clock deletes nothing. */
const TAIL_MS = 7 * 86_400_000;
/** Maximum number of tails. The oldest ones are deleted first. */
const TAILS_MAX = 10_000;
/** Number of logs that are copied at the same time. Each needs about a megabyte of memory. */
const COPIES_MAX = 8;
/** Share of the free space that one file may take. */
const SPACE_FRACTION = { loss: 0.9, tail: 0.25 };
const READ_BYTES = 512 * 1024;

export interface SetAsideDependencies {
  readonly io: Io;
  readonly directory: string;
  readonly report: StorageLog;
  find(id: TopicIdPartition): StoredLog | null;
  wrote(byteLength: number): void;
  /** Reports a failed change of the folder. */
  failed(error: unknown): void;
}

export class SetAsideFolder implements SetAside {
  readonly #dependencies: SetAsideDependencies;
  readonly #io: Io;
  readonly #folder: string;
  /** The files by their id, oldest first, each with the monotonic time at which this process has written or found it. */
  readonly #files = new Map<string, { readonly file: SetAsideFile; readonly since: number }>();
  /** The ends of the queues of changes. Changes take the queues in turn. */
  readonly #queues = Array.from({ length: COPIES_MAX }, () => Promise.resolve());
  #changeCount = 0;
  #hasSuspicion = false;
  /** Null until the metadata is known. */
  #isSuspectedByCluster: boolean | null = null;
  #isDiskFull = false;
  #isMade = false;
  #isClosed = false;
  #timer: Timer | null = null;

  constructor(dependencies: SetAsideDependencies) {
    this.#dependencies = dependencies;
    this.#io = dependencies.io;
    this.#folder = `${dependencies.directory}/${FOLDER}`;
  }

  get hasSuspicion(): boolean {
    return this.#hasSuspicion;
  }
  get isLossSuspected(): boolean {
    return this.#hasSuspicion || this.#isSuspectedByCluster === true;
  }
  get reported(): readonly SetAsideFile[] {
    return this.#all.filter(({ isLoss }) => isLoss || this.isLossSuspected);
  }
  get #all(): readonly SetAsideFile[] {
    return Array.from(this.#files.values(), ({ file }) => file);
  }

  /** Lists the files, and removes those that a crash has left incomplete. */
  async load(): Promise<void> {
    const entries = await this.#io.disk.list(this.#folder, this.#deadline()).catch(unlessMissing) ?? [];
    this.#hasSuspicion = entries.some(({ name }) => name === SUSPICION_FILE);
    for (const file of entries.flatMap(({ name }) => parseName(name) ?? []).sort((a, b) => a.createdMs - b.createdMs)) {
      await this.#add(file);
    }
    for (const { name } of entries) if (name.endsWith(".tmp")) await this.#unlink(name);
  }

  /** Sets whether the metadata has a suspicion. No tail is deleted before the first call. */
  setSuspectedByCluster(isSuspected: boolean): void {
    if (this.#isSuspectedByCluster === isSuspected) return;
    this.#isSuspectedByCluster = isSuspected;
    this.#expire();
  }

  setDiskFull(isFull: boolean): void {
    this.#isDiskFull = isFull;
    if (isFull) this.#expire();
  }

  setSuspicion(hasSuspicion: boolean): Promise<void> {
    if (hasSuspicion === this.#hasSuspicion) return Promise.resolve();
    this.#hasSuspicion = hasSuspicion;
    return this.#change(0, async () => {
      await this.#makeFolder();
      if (hasSuspicion) return await replaceFile(this.#io, this.#folder, SUSPICION_FILE, [], this.#deadline());
      await this.#unlink(SUSPICION_FILE);
      await this.#io.disk.syncDirectory(this.#folder, this.#deadline());
      this.#expire();
    });
  }

  async keep(removal: Removal): Promise<void> {
    const log = this.#dependencies.find(removal);
    if (log === null || Math.max(removal.offset, log.logStartOffset) >= log.durableEndOffset) return;
    const isLoss = removal.isLoss || this.isLossSuspected;
    const number = this.#changeCount++;
    try {
      await this.#change(number, () => this.#copy(log, { ...removal, isLoss }, `${number}.tmp`));
    } catch (error) {
      if (isLoss || !(error instanceof DiskFull || error instanceof IoFailed && error.code === "ENOSPC")) throw error;
      this.#dependencies.report("warn", "The disk has no space for a copy of the records that a follower removes", { ...removal });
    }
    this.#expire();
  }

  read(id: string, position: number): Promise<Uint8Array | null> {
    return this.#withFile(id, (file, range) => readBatches(file, range, position, this.#deadline()));
  }

  readOrSkip(id: string, position: number): Promise<Uint8Array | number | null> {
    return this.#withFile(id, (file, range) =>
      readBatches(file, range, position, this.#deadline()).catch(async (error: unknown) => {
        if (!(error instanceof CorruptLog)) throw error;
        const bytes = await readAt(file, position, READ_BYTES + BATCH_HEADER_BYTES, this.#deadline());
        let at = 1;
        while (at < Math.min(bytes.length, READ_BYTES) && !mayBeginBatch(bytes, at, range)) at++;
        return position + at;
      }));
  }

  async #withFile<T>(id: string, use: (file: DiskFile, range: SetAsideFile) => Promise<T>): Promise<T | null> {
    const found = this.#files.get(id);
    if (found === undefined) return null;
    const file = await this.#io.disk.open(`${this.#folder}/${nameOf(found.file)}`, { mode: "read" }, this.#deadline());
    try {
      return await use(file, found.file);
    } finally {
      await file.close(this.#deadline());
    }
  }

  async delete(isChosen: (file: SetAsideFile) => boolean): Promise<number> {
    const chosen = this.#all.filter(isChosen);
    if (chosen.length === 0) return 0;
    for (const { id } of chosen) this.#files.delete(id);
    await this.#change(this.#changeCount++, async () => {
      for (const file of chosen) await this.#unlink(nameOf(file));
      await this.#io.disk.syncDirectory(this.#folder, this.#deadline());
    });
    return chosen.length;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await Promise.all(this.#queues);
  }

  /** Deletes the tails that are too old or too many, and all of them on a full disk. */
  #expire(): void {
    this.#timer?.cancel();
    if (this.#isClosed || this.#isSuspectedByCluster === null || this.isLossSuspected) return;
    const now = this.#io.clock.mono();
    const tails = [...this.#files.values()].filter(({ file }) => !file.isLoss);
    const expired = tails.filter(({ since }, at) => this.#isDiskFull || since + TAIL_MS <= now || at < tails.length - TAILS_MAX);
    const files = new Set(expired.map(({ file }) => file));
    invariant(!this.reported.some((file) => files.has(file)), "only an operator deletes reported records");
    this.delete((file) => files.has(file)).catch((cause: unknown) => {
      this.#dependencies.report("warn", "Cannot delete old files. The next start tries again", {
        folder: this.#folder,
        cause: String(cause),
      });
    });
    const next = tails[expired.length];
    if (next !== undefined) this.#timer = this.#io.timers.after(next.since + TAIL_MS - now, () => this.#expire(), false);
  }

  #change(number: number, work: () => Promise<void>): Promise<void> {
    const done = this.#queues[number % COPIES_MAX]!.then(() => this.#isClosed ? Promise.reject(new Closed(this.#folder)) : work());
    this.#queues[number % COPIES_MAX] = done.catch((error: unknown) => {
      // The caller gets each error. A failed sync also stops the node, like that of any other file.
      if (error instanceof IoFailed && error.op.startsWith("sync")) this.#dependencies.failed(error);
    });
    return done;
  }

  async #copy(log: StoredLog, { topic, topicId, partition, offset, isLoss }: Removal, temporary: string): Promise<void> {
    const { disk, clock } = this.#io;
    const { freeBytes } = await disk.space(this.#dependencies.directory, this.#deadline());
    const bytes = log.bytesFrom(offset);
    if (bytes > freeBytes * SPACE_FRACTION[isLoss ? "loss" : "tail"]) {
      throw new DiskFull(`Cannot set aside ${bytes} bytes in "${this.#folder}": the disk is too full. Free some space`);
    }
    await this.#makeFolder();
    try {
      const output = await disk.open(`${this.#folder}/${temporary}`, { mode: "exclusive" }, this.#deadline());
      const { checksum, ...range } = await this.#write(log, offset, output).finally(() => output.close(this.#deadline()));
      if (range.startOffset < 0) return await this.#unlink(temporary);
      const id = idOf({ topicId, partition, ...range }, checksum);
      const wasLoss = this.#files.get(id)?.file.isLoss ?? false;
      const file = { id, topic, topicId, partition, ...range, isLoss: isLoss || wasLoss, createdMs: Math.max(0, Math.floor(clock.wall())) };
      await disk.rename(`${this.#folder}/${temporary}`, `${this.#folder}/${nameOf(file)}`, this.#deadline());
      await disk.syncDirectory(this.#folder, this.#deadline());
      await this.#add(file);
      this.#io.coveragePoint(isLoss ? "storage.set_aside.loss" : "storage.set_aside.tail");
      if (isLoss) this.#dependencies.report("error", SET_ASIDE, { topic, partition, ...range });
    } catch (error) {
      await this.#unlink(temporary);
      throw error;
    }
  }

  /** Writes and syncs the intact batches from `offset` on. The start offset in the result is -1 if there are none. */
  async #write(log: StoredLog, offset: number, output: DiskFile) {
    const written = { startOffset: -1, endOffset: -1, recordCount: 0, checksum: 0 };
    let position = 0;
    for (let next = offset; (next = Math.max(next, log.logStartOffset)) < log.durableEndOffset;) {
      if (this.#isClosed) throw new Closed(this.#folder);
      const records = (await log.readCopy(next, log.durableEndOffset, this.#deadline()))?.records;
      if (records?.length === 0) break;
      if (records === undefined) {
        next = log.damage.holeAt(next)?.nextOffset ?? next;
        continue;
      }
      forEachBatch(records, (at) => {
        const header = readBatchHeader(records, at);
        if (written.startOffset < 0) written.startOffset = baseOffsetOf(records, at);
        if (!isControl(header)) written.recordCount += header.recordCount;
        next = written.endOffset = lastOffsetOf(records, at) + 1;
      });
      written.checksum = crc32c(records, 0, records.length, written.checksum);
      await output.write([records], position, this.#deadline());
      position += records.length;
      this.#dependencies.wrote(records.length);
    }
    await output.sync(this.#deadline());
    return written;
  }

  /** Adds a file. After a crash before the truncation, it replaces an earlier one with the same records. */
  async #add(file: SetAsideFile): Promise<void> {
    const earlier = this.#files.get(file.id)?.file;
    const [kept, dropped] = earlier?.isLoss && !file.isLoss ? [earlier, file] : [file, earlier];
    this.#files.delete(file.id);
    this.#files.set(file.id, { file: kept, since: this.#io.clock.mono() });
    if (dropped !== undefined && nameOf(dropped) !== nameOf(kept)) await this.#unlink(nameOf(dropped));
  }

  async #makeFolder(): Promise<void> {
    await this.#io.disk.makeDirectory(this.#folder, this.#deadline());
    if (!this.#isMade) await this.#io.disk.syncDirectory(this.#dependencies.directory, this.#deadline());
    this.#isMade = true;
  }

  async #unlink(name: string): Promise<void> {
    await this.#io.disk.removeFile(`${this.#folder}/${name}`, this.#deadline()).catch(unlessMissing);
  }

  #deadline(): Deadline {
    return this.#io.deadlines.in("storage.setAside", FILE_MS);
  }
}

const SET_ASIDE = 'Records that may have been acknowledged are no longer in their partition. See "barnabas set-aside list"';

function unlessMissing(error: unknown): undefined {
  if (!(error instanceof IoFailed && error.code === "ENOENT")) throw error;
}

/** Reads `length` bytes, or fewer at the end of the file. */
async function readAt(file: DiskFile, position: number, length: number, deadline: Deadline): Promise<Uint8Array> {
  const bytes = new Uint8Array(Math.min(length, Math.max(0, await file.size(deadline) - position)));
  for (let at = 0, count = 1; at < bytes.length && count > 0; at += count) {
    count = await file.read(bytes.subarray(at), position + at, deadline);
  }
  return bytes;
}

/** Returns whether the bytes look like the header of a batch of this file. Does not check the checksum. */
function mayBeginBatch(bytes: Uint8Array, at: number, { startOffset, endOffset }: SetAsideFile): boolean {
  if (at + BATCH_HEADER_BYTES > bytes.length || readMagic(bytes, at) !== MAGIC_V2) return false;
  const offset = new DataView(bytes.buffer, bytes.byteOffset).getBigInt64(at);
  return startOffset <= offset && offset < endOffset;
}

/** Reads whole batches from `position` on, and at least one unless the file ends there. @throws {CorruptLog} */
async function readBatches(file: DiskFile, range: SetAsideFile, position: number, deadline: Deadline): Promise<Uint8Array> {
  const bytesLeft = Math.max(0, await file.size(deadline) - position);
  let bytes = await readAt(file, position, READ_BYTES, deadline);
  const firstBytes = mayBeginBatch(bytes, 0, range) ? batchSize(bytes) : 0;
  if (firstBytes > bytes.length && firstBytes <= bytesLeft) bytes = await readAt(file, position, firstBytes, deadline);
  let end = 0;
  forEachBatch(bytes, (at, size) => void (at === end && hasValidCrc(bytes, at) && (end += size)));
  if (end > 0 || bytesLeft === 0) return bytes.subarray(0, end);
  throw new CorruptLog(`Cannot read "${file.path}": no intact batch begins at byte ${position}`);
}
