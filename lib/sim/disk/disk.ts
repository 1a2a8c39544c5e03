/**
 * A simulated disk with a page cache. Written data is readable at once, but is safe from a power loss only after a sync.
 * The run's random seed determines how long calls take and which unsynced data is lost.
 */
import { type Deadlines, type Disk, IoFailed, SyncGate } from "../../io/mod.ts";
import type { DiskFault } from "../plan.ts";
import type { Draws } from "../random.ts";
import type { EndKind, Owner, World } from "../world.ts";
import { firstBytes, lengthOf } from "./chunks.ts";
import { DiskFaults } from "./faults.ts";
import type { SimFile } from "./file.ts";
import { Kernel } from "./kernel.ts";
import { RecordIdIndex } from "./record_id_index.ts";
import { type MountedDisk, SimMount } from "./mount.ts";
import { DirectoryTree, partsOf } from "./directory_tree.ts";
import type { SimDisk } from "./types.ts";

export interface PageCacheDiskOptions {
  readonly capacityBytes?: number;
  /** Duration of a sync in milliseconds: mostly near `usual`, sometimes up to `rare`. */
  readonly syncMs?: readonly [usual: number, rare: number];
  /** Share of the calls that take as long as a sync although they need none, like a read of a page that is not cached. Default: 0. */
  readonly slowCallShare?: number;
  /** Returns whether the fault `bitRot` may flip bits in this file. Default: in all files. */
  readonly canRot?: (path: string) => boolean;
}

const CAPACITY_BYTES = 16 * 1024 * 1024 * 1024;
const SYNC_MS = [0.2, 8] as const;
/** The disk allocates space in blocks of this size. */
const BLOCK_BYTES = 4096;
/** Usual duration of a call that only needs the page cache. */
const CALL_MS = 0.03;
const BYTES_PER_MS = 1_000_000;

export class PageCacheDisk implements SimDisk, MountedDisk {
  readonly world: World;
  readonly faults = new DiskFaults();
  readonly kernel: Kernel;
  readonly tree: DirectoryTree;
  readonly capacityBytes: number;
  readonly #name: string;
  readonly #syncMs: readonly [number, number];
  readonly #slowCallShare: number;
  readonly #delays: Draws;
  readonly #syncErrors: Draws;
  readonly #canRot: (path: string) => boolean;
  readonly #recordIds = new RecordIdIndex();
  readonly #locks = new Set<string>();
  /** Files that a power loss would change. */
  readonly #unsynced = new Set<SimFile>();
  #mounted: SimMount | null = null;
  #usedBytes = 0;
  #crashes = 0;

  constructor(
    world: World,
    name: string,
    { capacityBytes = CAPACITY_BYTES, syncMs = SYNC_MS, slowCallShare = 0, canRot = () => true }: PageCacheDiskOptions = {},
  ) {
    this.#canRot = canRot;
    this.world = world;
    this.#name = name;
    this.capacityBytes = capacityBytes;
    this.#syncMs = syncMs;
    this.#slowCallShare = slowCallShare;
    this.#delays = world.draws(`disk/${name}/delay`);
    this.#syncErrors = world.draws(`disk/${name}/syncError`);
    this.kernel = new Kernel(world, () => this.faults.stallsUntil);
    this.tree = new DirectoryTree((file) => this.releaseIfUnused(file));
  }

  mount(owner: Owner, deadlines: Deadlines): Disk {
    return this.#mounted = new SimMount(this, owner, deadlines, new SyncGate(deadlines));
  }

  /** Paths of the files that the current process has open. */
  get openPaths(): readonly string[] {
    return this.#mounted?.openPaths ?? [];
  }

  end(kind: EndKind): void {
    const draws = this.world.draws(`disk/${this.#name}/${kind}/${++this.#crashes}`);
    this.kernel.interruptAll(draws, kind);
    this.#locks.clear();
    this.#mounted?.end();
    this.#mounted = null;
    if (kind === "power") this.#losePower(draws);
  }

  /** Removes all files durably, as if the disk had been replaced. No process may be running. */
  erase(): void {
    const root = this.tree.directory("erase", "");
    for (const name of [...root.entries.keys()]) this.tree.removeDirectory(name);
    this.tree.endSync(root, this.tree.lastChange);
    this.world.coveragePoint("disk.erased");
  }

  /** Returns the current content of all files by path, like a snapshot of the file system. */
  copyFiles(): ReadonlyMap<string, Uint8Array> {
    return new Map(Array.from(this.tree.files(), ([path, file]) => {
      const bytes = new Uint8Array(file.size);
      file.read(bytes, 0);
      return [path, bytes];
    }));
  }

  /** Replaces all files durably by the result of `copyFiles`. No process may be running, and the disk must not be full. */
  restoreFiles(files: ReadonlyMap<string, Uint8Array>): void {
    this.erase();
    for (const [path, bytes] of files) {
      const parts = partsOf(path);
      this.tree.makeDirectory(parts.slice(0, -1).join("/"));
      const file = this.tree.open(path, "exclusive");
      this.write(file, [bytes], 0, path);
      file.makeDurable(0, bytes.length);
      this.trackUnsynced(file);
      for (const at of parts.keys()) this.tree.endSync(this.tree.directory("restore", parts.slice(0, at).join("/")), this.tree.lastChange);
    }
    this.world.coveragePoint("disk.restored");
  }

  apply(fault: DiskFault): void {
    this.faults.apply(fault, this.world.now);
    this.world.coveragePoint(`disk.${fault.kind}`);
    if (fault.kind === "syncStalls") this.kernel.applyStall();
    if (fault.kind === "bitRot") this.flipBit(this.#canRot);
  }

  heal(): void {
    this.faults.heal();
    this.kernel.applyStall();
  }

  isDurable(recordId: string): boolean {
    return this.#recordIds.isDurable(recordId, (file) => this.tree.isDurable(file));
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }
  get freeBytes(): number {
    return this.faults.isFull(this.world.now) ? 0 : Math.max(0, this.capacityBytes - this.#usedBytes);
  }

  /**
   * Returns a random duration for a call.
   * @param bytes number of bytes to read or write.
   * @param waitsForDevice true if the call waits for the disk itself, not only for the page cache.
   */
  delayMs(bytes: number, waitsForDevice: boolean): number {
    const isSlow = waitsForDevice || this.#slowCallShare > 0 && this.#delays.chance(this.#slowCallShare);
    const device = isSlow ? this.#delays.skewed(...this.#syncMs) : 0;
    return (device + CALL_MS * (0.2 + this.#delays.float()) + bytes / BYTES_PER_MS) * this.faults.slowdown(this.world.now);
  }

  /** Returns the error code of a failed sync. ENOSPC is possible, because some file systems allocate space only during the sync. */
  syncError(): "EIO" | "ENOSPC" {
    return this.#syncErrors.chance(0.25) ? "ENOSPC" : "EIO";
  }

  /** @throws {IoFailed} with the code `ENOSPC` if the disk is full. The part that fits is written nevertheless, as on Linux. */
  write(file: SimFile, chunks: readonly Uint8Array[], offset: number, path: string): void {
    const length = lengthOf(chunks);
    if (length === 0) return;
    const grows = blocksOf(offset + length) - blocksOf(file.size);
    const room = grows > 0 ? this.freeBytes : Infinity;
    const fits = grows * BLOCK_BYTES <= room;
    const end = fits ? offset + length : (blocksOf(file.size) + Math.floor(room / BLOCK_BYTES)) * BLOCK_BYTES;
    const written = fits ? chunks : firstBytes(chunks, end - offset);
    this.#resizing(file, () => file.write(written, offset));
    this.#recordIds.written(file, written, offset);
    this.trackUnsynced(file);
    if (!fits) throw new IoFailed("write", path, "ENOSPC");
  }

  truncate(file: SimFile, size: number): void {
    this.#resizing(file, () => file.truncate(size));
    this.trackUnsynced(file);
  }

  /** Updates the list of unsynced files after a change or a sync of this file. */
  trackUnsynced(file: SimFile): void {
    if (file.isDurable) this.#unsynced.delete(file);
    else this.#unsynced.add(file);
  }

  /** Frees the space of the file if it has no directory entry and no open handle any more. */
  releaseIfUnused(file: SimFile): void {
    if (file.links === 0 && file.openHandles === 0) this.#usedBytes -= blocksOf(file.size) * BLOCK_BYTES;
  }

  /** @throws {IoFailed} with the code `EWOULDBLOCK` if another process holds the lock. */
  lock(key: string, path: string): void {
    if (this.#locks.has(key)) throw new IoFailed("lock", path, "EWOULDBLOCK");
    this.#locks.add(key);
  }
  unlock(key: string): void {
    this.#locks.delete(key);
  }

  #resizing(file: SimFile, change: () => void): void {
    const before = blocksOf(file.size);
    change();
    this.#usedBytes += (blocksOf(file.size) - before) * BLOCK_BYTES;
  }

  #losePower(draws: Draws): void {
    const garbage = draws.chance(0.3);
    const files = this.tree.losePower(draws);
    let torn = 0;
    for (const file of this.#unsynced) torn += file.losePower(draws, { garbage });
    this.#unsynced.clear();
    this.#usedBytes = 0;
    for (const file of files) this.#usedBytes += blocksOf(file.size) * BLOCK_BYTES;
    this.world.trace.add("disk.lost", this.world.now, this.#crashes, torn);
    if (torn > 0) this.world.coveragePoint("disk.torn");
  }

  /** Flips one bit in a random file whose path `canRot` accepts. */
  flipBit(canRot: (path: string) => boolean): void {
    const draws = this.world.draws(`disk/${this.#name}/rot`);
    const files = [...this.tree.files()].filter(([path, file]) => file.durableSize > 0 && canRot(path));
    if (files.length === 0) return;
    const [, file] = draws.pick(files);
    this.world.trace.add("disk.rot", this.world.now, 0, file.flipBit(draws));
  }
}

const blocksOf = (bytes: number): number => Math.ceil(bytes / BLOCK_BYTES);
