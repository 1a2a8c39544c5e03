/**
 * An object store in a directory, with one file for each object. Several processes can share it.
 *
 * It has a `Disk` of its own, because a network file system can hang while the node's disk is healthy. Only one operation runs at a time,
 * also after its deadline, so a hung directory blocks only one thread of the runtime's pool.
 */
import { randomUUID } from "node:crypto";
import fs from "node:fs/promises";
import { dirname, join } from "node:path";
import type { Deadline } from "../../deadline.ts";
import { IoFailed } from "../../errors.ts";
import type { Disk } from "../../io.ts";
import type { ObjectStore, StoredObject } from "../../objects/types.ts";
import { RunningCalls } from "../../objects/running_calls.ts";
import { SyncGate } from "../../sync_gate.ts";
import { createRealDisk } from "../disk/disk.ts";
import { checkKeys, isKey, KEYS_MAX, OBJECT_BYTES_MAX } from "./keys.ts";
import type { Machine } from "./machine.ts";

/** The folder of unfinished writes. Its name is not a key, so listings leave it out. */
const INCOMING = "+incoming";
/** After this time, an unfinished write belongs to a process that has died. */
const STALE_MS = 3_600_000;

/** The steps of an operation have no real time limit, because the gate must know when they have ended. */
const STEP_MS = 2 ** 40;
/** Fits into the memory for direct I/O. */
const WRITE_BYTES = 4 * 1024 * 1024;

const NO_ACCESS = "the user of this process may not use the directory. Change its owner or its permissions";
const NO_SPACE = "the disk of the directory is full. Free some space";
const NO_LINKS = "the file system lacks hard links or syncs. Use another one";
const ADVICE: Readonly<Record<string, string>> = {
  EACCES: NO_ACCESS,
  EPERM: `${NO_ACCESS}. Its file system must support hard links`,
  EROFS: "the file system is read-only. Mount it for writing",
  ENOSPC: NO_SPACE,
  EDQUOT: NO_SPACE,
  ENOTSUP: NO_LINKS,
  ENOSYS: NO_LINKS,
  ENOENT: "the directory has disappeared. Mount it again, or restart to begin with an empty one",
  ENOTDIR: "a part of the path is a file. Name a directory",
};

export class DirectoryStore implements ObjectStore {
  readonly url: string;
  readonly #root: string;
  readonly #incoming: string;
  readonly #machine: Machine;
  readonly #disk: Disk;
  readonly #gate: SyncGate;
  readonly #calls: RunningCalls;
  /** A folder that has existed and must not disappear. `#incoming` is preferred, because an unmounted root is still an empty directory. */
  #seen: string | null = null;
  #cleanedAt = -Infinity;

  constructor(url: string, root: string, machine: Machine) {
    this.url = url;
    this.#root = root;
    this.#incoming = join(root, INCOMING);
    this.#machine = machine;
    this.#disk = createRealDisk(machine.deadlines);
    this.#gate = new SyncGate(machine.deadlines, 1, url);
    this.#calls = new RunningCalls(machine.deadlines, url);
  }

  get #step(): Deadline {
    return this.#machine.deadlines.in("bucket.file", STEP_MS);
  }

  async put(key: string, bytes: Uint8Array, deadline: Deadline): Promise<void> {
    await this.#write(key, bytes, deadline, fs.rename);
  }

  create(key: string, bytes: Uint8Array, deadline: Deadline): Promise<boolean> {
    return this.#write(key, bytes, deadline, fs.link);
  }

  get(key: string, deadline: Deadline, range?: { readonly position: number; readonly bytes: number }): Promise<Uint8Array | null> {
    return this.#run("read from", [key], deadline, async () => {
      const bytes = await unless("ENOENT", read(join(this.#root, key), range?.position, range?.bytes));
      if (bytes === null || this.#seen === null) await this.#checkRoot();
      this.#machine.received(bytes?.length ?? 0);
      return bytes;
    });
  }

  list(prefix: string, after: string, deadline: Deadline): ReturnType<ObjectStore["list"]> {
    return this.#run("list", prefix === "" ? [] : [prefix.slice(0, -1)], deadline, async () => {
      const found: StoredObject[] = [];
      await this.#walk(prefix, after, found);
      await this.#checkRoot();
      return { objects: found.slice(0, KEYS_MAX), hasMore: found.length > KEYS_MAX };
    });
  }

  delete(keys: readonly string[], deadline: Deadline): Promise<void> {
    return this.#run("delete from", keys, deadline, async () => {
      const paths = keys.map((key) => join(this.#root, key));
      for (const path of paths) await unless("ENOENT", fs.unlink(path));
      for (const folder of new Set(paths.map((path) => dirname(path)))) {
        await unless("ENOENT", this.#disk.syncDirectory(folder, this.#step));
      }
      await this.#checkRoot();
    });
  }

  close(): void {
    this.#calls.close();
  }

  async #run<T>(op: string, keys: readonly string[], deadline: Deadline, work: () => Promise<T>): Promise<T> {
    checkKeys(this.url, keys);
    const explained = () =>
      work().catch((error: NodeJS.ErrnoException) => {
        const code = error.code ?? error.name;
        const reason = `${ADVICE[code] ?? "check the directory and its file system"} (${code})`;
        throw new IoFailed(op, this.url, code === "EPERM" || code === "EROFS" ? "EACCES" : code, { cause: error, reason });
      });
    return await this.#calls.run(deadline, () => this.#gate.run(deadline, explained));
  }

  /** Returns false if `publish` finds that the key exists. */
  #write(key: string, bytes: Uint8Array, deadline: Deadline, publish: (from: string, to: string) => Promise<void>): Promise<boolean> {
    return this.#run("write to", [key], deadline, async () => {
      await this.#prepare();
      const temporary = join(this.#incoming, randomUUID());
      try {
        await this.#writeFile(temporary, bytes);
        const folders = key.split("/").map((_, depth, parts) => join(this.#root, ...parts.slice(0, depth)));
        for (const folder of folders.slice(1)) await unless("EEXIST", fs.mkdir(folder, 0o700));
        const isPublished = await unless("EEXIST", publish(temporary, join(this.#root, key))) !== null;
        // Also if the key or a folder existed: its writer may have died before the sync.
        for (const folder of folders) await this.#disk.syncDirectory(folder, this.#step);
        return isPublished;
      } finally {
        await unless("ENOENT", fs.unlink(temporary));
      }
    });
  }

  /** Bypasses the page cache, which costs processor time and would push out the records that consumers read. */
  async #writeFile(path: string, bytes: Uint8Array): Promise<void> {
    const file = await this.#disk.open(path, { mode: "exclusive" }, this.#step);
    try {
      for (let at = 0; at < bytes.length; at += WRITE_BYTES) {
        await file.write([bytes.subarray(at, at + WRITE_BYTES)], at, this.#step, { bypassCache: true });
      }
      await file.sync(this.#step);
    } finally {
      await file.close(this.#step);
    }
  }

  async #makeDurably(path: string): Promise<void> {
    if (await unless("ENOENT", fs.stat(path)) !== null) return;
    if (dirname(path) !== path) await this.#makeDurably(dirname(path));
    await unless("EEXIST", fs.mkdir(path, 0o700));
    await this.#disk.syncDirectory(dirname(path), this.#step);
  }

  /** Creates the directory before the first write, and removes stale temporary files from time to time. */
  async #prepare(): Promise<void> {
    const { clock } = this.#machine;
    if (this.#seen !== this.#incoming) {
      await this.#checkRoot();
      await this.#makeDurably(this.#incoming);
      this.#seen = this.#incoming;
    }
    if (clock.mono() - this.#cleanedAt < STALE_MS) return;
    for (const name of await fs.readdir(this.#incoming)) {
      const path = join(this.#incoming, name);
      const stat = await unless("ENOENT", fs.stat(path));
      if (stat !== null && clock.wall() - stat.mtimeMs > STALE_MS) await unless("ENOENT", fs.unlink(path));
    }
    this.#cleanedAt = clock.mono();
  }

  /** Fails if the directory has disappeared. A directory that has never existed is an empty store. */
  async #checkRoot(): Promise<void> {
    for (const folder of [this.#incoming, this.#root]) {
      if (folder === this.#seen) return void await fs.stat(folder);
      if (await unless("ENOENT", fs.stat(folder)) !== null) return void (this.#seen = folder);
    }
  }

  /** Adds the objects below `prefix` to `found`, until it has more than a page. */
  async #walk(prefix: string, after: string, found: StoredObject[]): Promise<void> {
    const entries = await unless("ENOENT", fs.readdir(join(this.#root, prefix), { withFileTypes: true })) ?? [];
    const keys = entries.filter(({ name }) => isKey(name)).map((entry) => prefix + entry.name + (entry.isDirectory() ? "/" : ""));
    for (const key of keys.filter((key) => key > after || key.endsWith("/") && after.startsWith(key)).sort()) {
      if (found.length > KEYS_MAX) return;
      if (key.endsWith("/")) await this.#walk(key, after, found);
      else {
        const stat = await unless("ENOENT", fs.stat(join(this.#root, key)));
        if (stat?.isFile()) found.push({ key, bytes: stat.size });
      }
    }
  }
}

/** Returns null if the work fails with this code. */
function unless<T>(code: string, work: Promise<T>): Promise<T | null> {
  return work.catch((error: NodeJS.ErrnoException) => error.code === code ? null : Promise.reject(error));
}

async function read(path: string, position = 0, wanted = Infinity): Promise<Uint8Array> {
  const file = await fs.open(path);
  try {
    const length = Math.max(0, Math.min(wanted, (await file.stat()).size - position));
    if (length > OBJECT_BYTES_MAX) throw Object.assign(new Error("The object is too large"), { code: "EFBIG" });
    const bytes = new Uint8Array(length);
    let at = 0;
    for (let count = 1; at < length && count > 0; at += count) count = (await file.read(bytes, at, length - at, position + at)).bytesRead;
    return bytes.subarray(0, at);
  } finally {
    await file.close();
  }
}
