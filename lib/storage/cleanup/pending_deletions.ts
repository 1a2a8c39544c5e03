/**
 * Removes the files of deleted logs and segments after `file.delete.delay.ms`. Until then they are kept under another name. If the node
 * stops earlier or a removal fails, the next start removes them.
 *
 * A partition can be reassigned to this node while its old log is being deleted. The new log then waits until the directory is free.
 */
import { Closed, type Io, IoFailed, type Timer } from "../../io/mod.ts";
import type { Uuid } from "../../protocol/mod.ts";
import { StorageFailed } from "../errors.ts";
import type { StoredLog } from "../log/partition_log.ts";
import { isUuidDirectory, uuidOfDirectory } from "../directory/data_directory.ts";
import type { LogTable } from "../log_table.ts";
import type { StorageLog } from "../settings.ts";

const FILE_MS = 30_000;
/** Number of renames that start in one event-loop turn. Starting thousands at once would block the event loop. */
const RENAMES_PER_TURN = 100;
/** While a topic has more renamed directories than this, a removal does not list them to find out whether it was the last one. */
const LISTED_MAX = 100;

export class PendingDeletions {
  /** The directories without a log that the sweep has kept, relative to the folder of the topics. */
  readonly unknown: string[] = [];
  readonly #io: Io;
  readonly #log: StorageLog;
  readonly #topicsDirectory: string;
  readonly #logs: LogTable;
  /** Timers of the pending deletions, each with the function that starts the deletion. */
  readonly #waiting = new Map<Timer, () => void>();
  readonly #running = new Set<Promise<void>>();
  /**
   * Renames and removals in progress, by directory. An entry stays if its operation fails, because a timed-out one may still take effect.
   */
  readonly #vacating = new Map<string, Promise<unknown>>();
  /** Callbacks that start the renames that wait for a later event-loop turn, oldest first. At most one for each deleted log. */
  readonly #queuedRenames: (() => void)[] = [];
  /** Number of renames that are queued or running. */
  #renames = 0;
  /** For each topic directory: the number of renamed directories whose removal has not ended. */
  readonly #renamedCounts = new Map<string, number>();
  /** Resolves when the latest deletion of a log is durable in the WAL. */
  #recorded: Promise<void> = Promise.resolve();
  /** Ends the wait of `whenRecorded`. */
  #stopWaiting: (() => void) | null = null;
  #stopped = false;
  #isFull = false;
  #isWalOutOfSpace = false;

  constructor(io: Io, log: StorageLog, topicsDirectory: string, logs: LogTable) {
    this.#io = io;
    this.#log = log;
    this.#topicsDirectory = topicsDirectory;
    this.#logs = logs;
  }

  /** Blocks reuse of a deleted log's directory until `vacated` resolves, which signals that the old files have been moved away. */
  async vacate(directory: string, vacated: Promise<void>): Promise<void> {
    const all = Promise.all([this.#vacating.get(directory), vacated]);
    this.#vacating.set(directory, all);
    await all;
    if (this.#vacating.get(directory) === all) this.#vacating.delete(directory);
  }

  /**
   * Waits until deleted logs no longer use this partition directory. A log calls this before it creates the directory.
   * @throws {StorageFailed} if the old files could not be moved away. The next start removes them.
   */
  async whenFree(directory: string): Promise<void> {
    try {
      await this.#vacating.get(directory);
      await this.#vacating.get(parentOf(directory));
    } catch (error) {
      throw new StorageFailed(`Cannot create "${directory}": it still has the files of a deleted log: ${String(error)}`);
    }
  }

  /** Waits until the WAL entry of a log's deletion is durable. */
  record(entry: Promise<void>): Promise<void> {
    return this.#recorded = entry;
  }

  /**
   * Waits until all deletions of logs so far are durable. Only one caller may wait at a time.
   * Does not wait while the WAL has no space for a commit, because the WAL may need the space that the caller's checkpoint frees.
   * A crash can then bring a deleted log back incomplete. The next start deletes it again, because its topic is deleted in the metadata.
   */
  whenRecorded(): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#isWalOutOfSpace) return resolve();
      this.#stopWaiting = resolve;
      this.#recorded.then(resolve, (error: unknown) => error instanceof Closed ? resolve() : reject(error));
    });
  }

  /** Sets whether the latest commit of the WAL has failed for lack of space. On a disk that is only nearly full, commits still succeed. */
  walIsOutOfSpace(isOutOfSpace: boolean): void {
    this.#isWalOutOfSpace = isOutOfSpace;
    if (isOutOfSpace) this.#stopWaiting?.();
  }

  /** Calls `remove` after the delay, unless storage is closed earlier. The timer does not keep the process running. */
  later(delayMs: number, what: string, remove: () => Promise<void>): void {
    if (this.#stopped) return;
    const begin = () => {
      this.#waiting.delete(timer);
      const running = remove().catch((cause: unknown) => {
        this.#log("warn", "Cannot remove deleted files: the next start tries again", { path: what, cause: String(cause) });
      }).finally(() => this.#running.delete(running));
      this.#running.add(running);
    };
    const timer = this.#io.timers.after(this.#isFull ? 0 : delayMs, begin, false);
    this.#waiting.set(timer, begin);
  }

  /** While the disk is full, removes pending files immediately to free space (HAZARDS W3). */
  diskIsFull(isFull: boolean): void {
    this.#isFull = isFull;
    if (!isFull) return;
    for (const [timer, begin] of [...this.#waiting]) {
      timer.cancel();
      begin();
    }
  }

  /**
   * Renames the directory of a deleted log, and removes it after the topic's `file.delete.delay.ms`.
   * @param sequence number of the next WAL frame, used to make the new name unique.
   */
  async rename(log: StoredLog, sequence: number): Promise<void> {
    try {
      if (++this.#renames > RENAMES_PER_TURN && !this.#stopped) {
        await new Promise<void>((resolve) => {
          if (this.#queuedRenames.push(resolve) === 1) this.#startRenamesSoon();
        });
      }
      await this.#rename(log, sequence);
    } finally {
      this.#renames--;
    }
  }

  #startRenamesSoon(): void {
    this.#io.timers.soon(() => {
      for (const start of this.#queuedRenames.splice(0, RENAMES_PER_TURN)) start();
      if (this.#queuedRenames.length > 0) this.#startRenamesSoon();
    });
  }

  async #rename(log: StoredLog, sequence: number): Promise<void> {
    const { store, segments, settings } = log;
    const { directory } = store;
    store.forgetFiles(segments);
    if (!store.mayExist) return;
    const renamed = `${directory}.${sequence}.deleted`;
    try {
      await this.#io.disk.rename(directory, renamed, this.#io.deadlines.in("log.rename", FILE_MS));
    } catch (error) {
      if (error instanceof IoFailed && error.code === "ENOENT") return;
      // An earlier log of the same partition was deleted in the same group commit.
      if (error instanceof IoFailed && (error.code === "ENOTEMPTY" || error.code === "EEXIST")) return this.#rename(log, sequence + 1);
      if (!(error instanceof IoFailed && error.code === "ENOSPC")) throw error;
      // There is no space for the new name. Remove the files now, or the disk stays full. The topic's directory is removed later.
      await this.#io.disk.removeDirectory(directory, this.#io.deadlines.in("log.remove", FILE_MS));
    }
    // A concurrent reader may have opened an old file again. Close it, because a new log may use the same name.
    store.forgetFiles(segments);
    this.#countRenamed(parentOf(directory), 1);
    this.later(
      settings.fileDeleteDelayMs,
      renamed,
      () => this.#removeDirectory(renamed, () => this.#countRenamed(parentOf(directory), -1)),
    );
  }

  #countRenamed(topic: string, change: number): void {
    const count = (this.#renamedCounts.get(topic) ?? 0) + change;
    if (count === 0) this.#renamedCounts.delete(topic);
    else this.#renamedCounts.set(topic, count);
  }

  /**
   * Removes leftover directories of logs that were deleted before the last restart.
   * A power loss can undo the rename to `.deleted`. But a directory also has no log if the checkpoint and the WAL are older than it.
   * So it stays unless the metadata knows its topic.
   */
  async sweep(isKnownTopic: (topicId: Uuid) => boolean): Promise<void> {
    for (const { name: topic, kind } of await this.#list(this.#topicsDirectory)) {
      if (this.#stopped) return;
      if (kind !== "directory" || !isUuidDirectory(topic)) continue;
      const path = `${this.#topicsDirectory}/${topic}`;
      for (const { name, kind } of await this.#list(path)) {
        if (kind !== "directory") continue;
        const isRenamed = /^\d+\.\d+\.deleted$/.test(name);
        if (!isRenamed && (!/^\d+$/.test(name) || this.#isUsed(topic, name))) continue;
        // A deletion in progress may not be durable yet, and a write to its files may still run.
        if (this.#vacating.has(`${path}/${name}`)) continue;
        if (isRenamed || isKnownTopic(uuidOfDirectory(topic))) await this.#removeDirectory(`${path}/${name}`);
        else this.unknown.push(`${topic}/${name}`);
      }
    }
  }

  /** Cancels deletions that have not started, and waits for the others. */
  async stop(): Promise<void> {
    this.#stopped = true;
    // Start the queued renames now. Later, another process may own the data directory.
    for (const start of this.#queuedRenames.splice(0)) start();
    for (const timer of this.#waiting.keys()) timer.cancel();
    this.#waiting.clear();
    await Promise.all(this.#running);
  }

  #isUsed(topic: string, partition: string): boolean {
    return this.#logs.get(uuidOfDirectory(topic), Number(partition)) !== null;
  }

  /** Returns whether the topic has logs, or directories that are still being renamed or removed. */
  #isTopicUsed(path: string): boolean {
    if (this.#logs.hasTopic(uuidOfDirectory(path.slice(this.#topicsDirectory.length + 1)))) return true;
    for (const directory of this.#vacating.keys()) if (parentOf(directory) === path) return true;
    return false;
  }

  async #removeDirectory(path: string, ended?: () => void): Promise<void> {
    const { disk, deadlines } = this.#io;
    const remove = (directory: string) => this.vacate(directory, disk.removeDirectory(directory, deadlines.in("log.remove", FILE_MS)));
    try {
      await remove(path);
    } finally {
      ended?.();
    }
    const topic = parentOf(path);
    const hasMany = (this.#renamedCounts.get(topic) ?? 0) > LISTED_MAX;
    const isLast = !hasMany && (await this.#list(topic)).length === 0 && !this.#isTopicUsed(topic);
    // If this fails, the empty topic directory stays. This does no harm: a new log can use it.
    if (isLast) await remove(topic).catch((error: unknown) => this.#stillUsable(topic, error));
    // A disk in memory frees the space only when the directory is synced.
    const parent = isLast ? this.#topicsDirectory : topic;
    await disk.syncDirectory(parent, deadlines.in("log.syncDirectory", FILE_MS)).catch((error: unknown) => {
      // The removal of another partition may have removed the topic's directory meanwhile.
      if (!(error instanceof IoFailed && error.code === "ENOENT")) throw error;
    });
  }

  /**
   * Handles an error from removing a directory. While a removal is pending, new logs must not use the directory, or they could lose their
   * files. This block ends if the removal has definitely failed. After a timeout the removal may still happen, so the error is rethrown.
   */
  #stillUsable(directory: string, error: unknown): void {
    if (!(error instanceof IoFailed)) throw error;
    this.#vacating.delete(directory);
  }

  async #list(path: string) {
    try {
      return await this.#io.disk.list(path, this.#io.deadlines.in("log.list", FILE_MS));
    } catch (error) {
      if (error instanceof IoFailed && error.code === "ENOENT") return [];
      throw error;
    }
  }
}

const parentOf = (path: string): string => path.slice(0, path.lastIndexOf("/"));
