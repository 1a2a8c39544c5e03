/** A log after a clean stop. Tests can damage it and open it many times, without a complete node. */
import type { Int64 } from "../../../lib/protocol/mod.ts";
import { BufferPool, type Disk, type Io } from "../../../lib/io/mod.ts";
import type { MemoryDisk } from "../../../lib/io/memory/mod.ts";
import { baseOffsetOf, batchSize, lastOffsetOf, maxTimestampOf } from "../../../lib/protocol/records/mod.ts";
import { CorruptLog, openStorage } from "../../../lib/storage/mod.ts";
import { FileCache } from "../../../lib/storage/directory/file_cache.ts";
import { IndexCache } from "../../../lib/storage/log/segments/index_cache.ts";
import { SegmentSyncs } from "../../../lib/storage/log/log_syncs.ts";
import { type LogDependencies, StoredLog } from "../../../lib/storage/log/partition_log.ts";
import type { SerializedLog } from "../../../lib/storage/log/serialized_log.ts";
import { readCheckpointFile } from "../../../lib/storage/checkpoint/checkpoint_file.ts";
import { DEFAULT_STORAGE_SETTINGS } from "../../../lib/storage/settings.ts";
import type { LogSettings } from "../../../lib/storage/types.ts";
import { append, batch, deadline, DIRECTORY, durable, id, logSettings, memory, readAll, SETTINGS, testIo } from "../storage/setup.ts";

export const PARTITION = `${DIRECTORY}/topics/80000000000000000000000000000001/0`;
const LATER = { op: "test", at: Infinity };

/** Position of a batch in the data of the log, and the most important fields of its header. */
export interface Placed {
  readonly at: number;
  readonly size: number;
  readonly base: number;
  readonly last: number;
  readonly maxTimestamp: Int64;
}

export class StoppedLog {
  readonly io: Io;
  readonly disk: MemoryDisk;
  /** All acknowledged batches, in order. */
  readonly truth: Uint8Array;
  readonly batches: readonly Placed[];
  readonly #saved: SerializedLog;
  readonly #settings: LogSettings;
  readonly #needs: LogDependencies;

  private constructor(io: Io, disk: MemoryDisk, truth: Uint8Array, saved: SerializedLog, settings: LogSettings) {
    this.io = io;
    this.disk = disk;
    this.truth = truth;
    this.batches = placesOf(truth);
    this.#saved = saved;
    this.#settings = settings;
    const nothing = () => {};
    const never = () => Promise.reject(new Error("It is only read"));
    this.#needs = {
      io,
      settings: { ...DEFAULT_STORAGE_SETTINGS, nodeId: 1 },
      syncs: new SegmentSyncs(),
      files: new FileCache(io, 100, nothing),
      pool: new BufferPool({ idleBytesMax: 1 << 20 }),
      indexes: new IndexCache(1 << 24),
      admit: nothing,
      commit: nothing,
      record: never,
      unwritten: nothing,
      written: nothing,
      changed: nothing,
      damaged: () => {},
      countDamage: () => {},
      wentOffline: nothing,
      removeLater: nothing,
      whenFree: never,
    };
  }

  /**
   * Creates a log with batches of different sizes, three leader epochs and an idempotent producer. Some timestamps are equal to or lower than the
   * previous one.
   */
  static async make(bytes: number, changes: Partial<LogSettings> = {}): Promise<StoppedLog> {
    const disk = memory();
    const io = testIo(disk);
    const settings = logSettings({ segmentBytes: bytes, ...changes });
    const storage = await openStorage(io, SETTINGS, DIRECTORY);
    const log = storage.createLog(id(1), settings);
    let sequence = 0;
    // Continue until the second segment begins, because the first one is then never written again.
    for (let number = 0; log.segments.length < 2; number++) {
      const count = 1 + number % 4;
      const timestamp = 1_700_000_000_000 + 1000 * (number - number % 3 + (number % 7 === 5 ? -4 : 0));
      const text = `${number} `.repeat(1 + (number * number) % 90);
      append(log, batch(text, { timestamp, count, producerId: 7, producerEpoch: 0, baseSequence: sequence }), Math.floor(number / 40));
      sequence += count;
      if (number % 16 === 15) await durable(log);
    }
    await durable(log);
    const truth = (await readAll(io, log)).slice();
    await storage.close(deadline(io));
    const checkpointFile = await readCheckpointFile(io, DIRECTORY, LATER);
    if (checkpointFile === null || checkpointFile === "damaged") throw new Error("There is no checkpoint");
    return new StoppedLog(io, disk, truth, checkpointFile.logs[0]!, settings);
  }

  get end(): number {
    return this.#saved.end;
  }
  /** Size of the first segment's file. */
  get segmentBytes(): number {
    return this.#saved.segments[0]![1];
  }

  /** Opens the log as a start does: without any data in memory, and without verified checksums. */
  open(): StoredLog {
    const log = new StoredLog(this.#needs, id(1).topicId, 0, this.#settings, PARTITION, true);
    log.restore(this.#saved);
    return log;
  }

  /**
   * Reads the log from offset `from` on, until `pieces` reads have succeeded, the log ends, or a read fails.
   * @returns null if all returned data is correct, "refused" if a read fails because of the damage, otherwise a description of the wrong data.
   */
  async wrongAt(log: StoredLog, from: number, pieces = Infinity): Promise<string | "refused" | null> {
    if (log.logStartOffset !== 0 || log.logEndOffset !== this.end) return `the log is [${log.logStartOffset}, ${log.logEndOffset})`;
    for (let next = from; next < this.end && pieces > 0; pieces--) {
      let read;
      try {
        read = await log.read(next, this.end, 4096, true, LATER);
      } catch (error) {
        if (error instanceof CorruptLog) return "refused";
        throw error;
      }
      if (read.byteLength === 0) return `nothing from ${next} on`;
      let at = this.placeOf(next).at;
      for (const chunk of read.chunks) {
        if (Buffer.compare(chunk, this.truth.subarray(at, at + chunk.length)) !== 0) return `other bytes from ${next} on`;
        at += chunk.length;
      }
      next = at < this.truth.length ? baseOffsetOf(this.truth, at) : this.end;
      read.bufferRef.release();
    }
    return null;
  }

  /** Returns the batch that contains the offset. */
  placeOf(offset: number): Placed {
    let low = 0, high = this.batches.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.batches[middle]!.base <= offset) low = middle;
      else high = middle - 1;
    }
    return this.batches[low]!;
  }

  async fileOf(name: string): Promise<Flipped> {
    const path = name.startsWith("/") ? name : `${PARTITION}/${name}`;
    const file = await this.disk.open(path, { mode: "write" }, LATER);
    const content = new Uint8Array(await file.size(LATER));
    await file.read(content, 0, LATER);
    return {
      content,
      async flip(bit) {
        const at = bit >> 3;
        await file.write([Uint8Array.of(content[at]! ^ (1 << (bit & 7)))], at, LATER);
        await file.sync(LATER);
      },
      async restore(bit) {
        await file.write([content.subarray(bit >> 3, (bit >> 3) + 1)], bit >> 3, LATER);
        await file.sync(LATER);
      },
    };
  }
}

/** A file in which a test can flip one bit at a time. */
export interface Flipped {
  readonly content: Uint8Array;
  flip(bit: number): Promise<void>;
  restore(bit: number): Promise<void>;
}

function placesOf(bytes: Uint8Array): Placed[] {
  const places: Placed[] = [];
  for (let at = 0; at < bytes.length; at += batchSize(bytes, at)) {
    places.push({
      at,
      size: batchSize(bytes, at),
      base: baseOffsetOf(bytes, at),
      last: lastOffsetOf(bytes, at),
      maxTimestamp: maxTimestampOf(bytes, at),
    });
  }
  return places;
}

/** Returns the content of all files by path. */
export async function eachFile(disk: Disk): Promise<Map<string, Uint8Array>> {
  const files = new Map<string, Uint8Array>();
  for await (const path of filesOf(disk, "")) {
    const file = await disk.open(path, { mode: "read" }, LATER);
    const content = new Uint8Array(await file.size(LATER));
    await file.read(content, 0, LATER);
    await file.close(LATER);
    files.set(path, content);
  }
  return files;
}

/** Saves the content of all files. @returns a function that restores them, and removes all other files. */
export async function savedFiles(disk: Disk): Promise<() => Promise<void>> {
  const files = await eachFile(disk);
  return async () => {
    for await (const path of filesOf(disk, "")) if (!files.has(path)) await disk.removeFile(path, LATER);
    for (const [path, content] of files) {
      const file = await disk.open(path, { mode: "create" }, LATER);
      await file.write([content], 0, LATER);
      await file.truncate(content.length, LATER);
      await file.sync(LATER);
      await file.close(LATER);
    }
  };
}

async function* filesOf(disk: Disk, directory: string): AsyncGenerator<string> {
  for (const { name, kind } of await disk.list(directory, LATER)) {
    if (kind === "directory") yield* filesOf(disk, `${directory}/${name}`);
    else yield `${directory}/${name}`;
  }
}
