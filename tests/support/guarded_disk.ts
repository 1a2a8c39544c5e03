/** Wraps a disk so that a guard can delay, interrupt or fail each call. */
import type { Deadline, Disk, DiskFile, OpenOptions } from "../../lib/io/mod.ts";

export interface DiskGuard {
  /**
   * Runs a call that changes data.
   * @param half does only half of it, to simulate an interrupted write.
   * @param deadline given for the writes and syncs of files.
   */
  change<T>(work: () => Promise<T>, half?: () => Promise<void>, deadline?: Deadline): Promise<T>;
  /** Runs a call that only reads. */
  read<T>(work: () => Promise<T>): Promise<T>;
}

export function guardedDisk(inner: Disk, guard: DiskGuard): Disk {
  return {
    async open(path: string, options: OpenOptions, deadline: Deadline): Promise<DiskFile> {
      const open = () => inner.open(path, options, deadline);
      const isRead = options.mode === "read" || options.mode === "write";
      return guardedFile(isRead ? await guard.read(open) : await guard.change(open), guard);
    },
    list: (path, deadline) => guard.read(() => inner.list(path, deadline)),
    makeDirectory: (path, deadline) => guard.change(() => inner.makeDirectory(path, deadline)),
    rename: (from, to, deadline) => guard.change(() => inner.rename(from, to, deadline)),
    removeFile: (path, deadline) => guard.change(() => inner.removeFile(path, deadline)),
    removeDirectory: (path, deadline) => guard.change(() => inner.removeDirectory(path, deadline)),
    syncDirectory: (path, deadline) => guard.change(() => inner.syncDirectory(path, deadline)),
    space: (path, deadline) => guard.read(() => inner.space(path, deadline)),
    lock: (path, deadline) => guard.read(() => inner.lock(path, deadline)),
  };
}

const guardedFile = (file: DiskFile, guard: DiskGuard): DiskFile => ({
  path: file.path,
  write: (chunks, offset, d) =>
    guard.change(() => file.write(chunks, offset, d), async () => {
      const bytes = Buffer.concat(chunks as Uint8Array[]);
      await file.write([bytes.subarray(0, bytes.length >> 1)], offset, d);
      await file.sync(d);
    }, d),
  sync: (d) => guard.change(() => file.sync(d), undefined, d),
  read: (into, offset, d) => guard.read(() => file.read(into, offset, d)),
  size: (d) => guard.read(() => file.size(d)),
  truncate: (size, d) => guard.change(() => file.truncate(size, d)),
  close: (d) => guard.read(() => file.close(d)),
});
