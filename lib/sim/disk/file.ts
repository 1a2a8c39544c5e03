/**
 * The content of one file on a simulated disk, in two versions: the current content, which programs read, and the durable content, which
 * survives a power loss. The zeros at the end of a preallocated file need no memory.
 */
import type { Draws } from "../random.ts";

/** A page has the size of a disk sector, which a real disk writes completely or not at all. */
const PAGE_BYTES = 512;
const PAGES_MIN = 8;
/** `isZero` compares this many bytes at once. */
const ZEROS_BYTES = 64 * 1024;

const MANY_ZEROS = new Uint8Array(ZEROS_BYTES);
/** Does the same as `into.set(bytes.subarray(start, end), at)`, without the cost of creating a view. */
const copyBytes = Buffer.prototype.copy as unknown as (
  this: Uint8Array,
  into: Uint8Array,
  at: number,
  start: number,
  end: number,
) => number;

/** Version number of a page that contains only zeros. A write gives a page a new, higher version number. */
const ZEROS = 0;

/** A sync in progress. Holds a copy of the changes that were unsynced when it started. */
export interface PendingSync {
  readonly pages: readonly number[];
  readonly versions: readonly number[];
  /** Content of the pages, in the order of `pages`. */
  readonly bytes: Uint8Array;
  readonly size: number;
  readonly truncatedTo: number;
  readonly sequence: number;
}

export interface PowerLossOptions {
  /** True if an interrupted write may leave garbage in a sector, instead of the old or the new content. */
  readonly garbage: boolean;
}

export class SimFile {
  readonly kind = "file";
  /** Number of directory entries of this file. The disk frees the space when there are no links and no open handles. */
  links = 0;
  openHandles = 0;
  /** Current content up to the last stored page. The rest of the file is zeros. */
  #current = new Uint8Array(0);
  /** Content that would survive a power loss. */
  #durable = new Uint8Array(0);
  // The following four arrays have one entry for each stored page.
  readonly #version: number[] = [];
  readonly #durableVersion: number[] = [];
  readonly #durableSequence: number[] = [];
  /** Dirty flag of each page: true if the next sync will write it. As on Linux, a failed sync also clears the flag. */
  readonly #dirty: boolean[] = [];
  /** All pages whose current and durable versions may differ. */
  readonly #changedPages = new Set<number>();
  /** Syncs in progress, oldest first. */
  #pendingSyncs: PendingSync[] = [];
  #versions = 0;
  #size = 0;
  #durableSize = 0;
  /** The smallest size to which the file was truncated since the last sync. Infinity if it was not truncated. */
  #truncatedTo = Infinity;
  #sizeSequence = 0;
  /** Counter that numbers syncs and O_DSYNC writes in order, so that a slow sync cannot overwrite data from a later one. */
  #lastSequence = 0;

  get size(): number {
    return this.#size;
  }
  get durableSize(): number {
    return this.#durableSize;
  }
  /** True if a power loss would not change the file. */
  get isDurable(): boolean {
    return this.#changedPages.size === 0 && this.#size === this.#durableSize && this.#truncatedTo === Infinity;
  }

  /** Reads the current content. @returns the number of bytes read. */
  read(into: Uint8Array, offset: number): number {
    return copyFrom(this.#current, into, offset, this.#size - offset);
  }

  readDurable(into: Uint8Array, offset: number): number {
    return copyFrom(this.#durable, into, offset, this.#durableSize - offset);
  }

  write(chunks: readonly Uint8Array[], offset: number): void {
    let at = offset;
    for (const chunk of chunks) {
      const isStored = chunk.length > 0 && (at < this.#pages * PAGE_BYTES || !isZero(chunk));
      if (isStored) this.#put(chunk, at);
      at += chunk.length;
    }
    if (at > offset) this.#size = Math.max(this.#size, at);
  }

  truncate(size: number): void {
    if (size < this.#size) {
      this.#truncatedTo = Math.min(this.#truncatedTo, size);
      this.#zeroFrom(size, this.#size);
    }
    this.#size = size;
  }

  /** Starts a sync of the content at this moment. Later writes are not part of it. */
  beginSync(): PendingSync {
    const pages: number[] = [];
    const versions: number[] = [];
    for (const page of this.#changedPages) {
      if (!this.#dirty[page]) continue;
      this.#dirty[page] = false;
      pages.push(page);
      versions.push(this.#version[page]!);
    }
    const bytes = new Uint8Array(pages.length * PAGE_BYTES);
    for (let at = 0; at < pages.length; at++) copyPage(this.#current, pages[at]!, bytes, at);
    const sync = { pages, versions, bytes, size: this.#size, truncatedTo: this.#truncatedTo, sequence: ++this.#lastSequence };
    this.#pendingSyncs.push(sync);
    return sync;
  }

  /** Completes a successful sync by making its pages durable. Skips pages that a later sync or write has already made durable. */
  endSync(sync: PendingSync): void {
    this.failSync(sync);
    const { pages, versions, bytes, size, truncatedTo, sequence } = sync;
    this.#growDurable();
    for (let at = 0; at < pages.length; at++) {
      const page = pages[at]!;
      if (this.#durableSequence[page]! < sequence) this.#makePageDurable(page, bytes, at, versions[at]!, sequence);
    }
    if (this.#sizeSequence < sequence) this.#makeSizeDurable(size, truncatedTo, sequence);
  }

  /** Ends a failed sync. As on Linux, its pages stay marked as clean, so the next sync does not write them. */
  failSync(sync: PendingSync): void {
    const at = this.#pendingSyncs.indexOf(sync);
    if (at >= 0) this.#pendingSyncs.splice(at, 1);
  }

  /**
   * Ends a sync without making anything durable, and marks its pages as dirty again for the next sync.
   * Used if the disk only pretended to sync, or if the process was killed.
   */
  abandonSync(sync: PendingSync): void {
    this.failSync(sync);
    for (const [at, page] of sync.pages.entries()) {
      this.#dirty[page] ||= this.#durableSequence[page]! < sync.sequence && this.#durableVersion[page] !== sync.versions[at];
    }
  }

  /** Ends a successful O_DSYNC write: makes its data and the file size durable. */
  makeDurable(offset: number, length: number): void {
    const sequence = ++this.#lastSequence;
    this.#growDurable();
    const end = Math.min(this.#pages, Math.ceil((offset + length) / PAGE_BYTES));
    for (let page = Math.floor(offset / PAGE_BYTES); page < end; page++) {
      this.#dirty[page] = false;
      this.#makePageDurable(page, this.#current, page, this.#version[page]!, sequence);
    }
    if (this.#truncatedTo < Infinity) this.#truncateDurable(this.#truncatedTo, sequence);
    this.#makeSizeDurable(this.#size, this.#truncatedTo, sequence);
  }

  /** Ends a failed O_DSYNC write. The new content is readable but not durable, and later syncs do not write it, as on Linux. */
  markClean(offset: number, length: number): void {
    const end = Math.min(this.#pages, Math.ceil((offset + length) / PAGE_BYTES));
    for (let page = Math.floor(offset / PAGE_BYTES); page < end; page++) this.#dirty[page] = false;
  }

  /**
   * Simulates a power loss. Each change that was not synced may have reached the disk or not. @returns the number of pages that were
   * written only partly.
   */
  losePower(draws: Draws, { garbage }: PowerLossOptions): number {
    this.#growDurable();
    const isTruncationPending = this.#truncatedTo < this.#durableSize;
    const isTruncationLost = isTruncationPending && !draws.chance(0.5);
    if (isTruncationPending && !isTruncationLost) this.#truncateDurable(this.#truncatedTo, ++this.#lastSequence);
    const pages = [...this.#changedPages].sort((a, b) => a - b);
    const loss = draws.pick(LOSSES);
    const writtenPages = loss === "prefix" ? draws.below(pages.length + 1) : loss === "all" ? Infinity : 0;
    let end = this.#durableSize;
    let torn = 0;
    for (const [index, page] of pages.entries()) {
      // The power loss undoes the truncation. Data that was written later, beyond the truncated end, is then lost as well.
      if (isTruncationLost && (page + 1) * PAGE_BYTES > this.#truncatedTo) continue;
      const dirty = this.#dirty[page] ? pageOf(this.#current, page) : null;
      const syncing = this.#contentInSync(page);
      if (dirty === null && syncing === null) continue;
      const content = dirty !== null && syncing !== null && draws.chance(0.3) ? syncing : dirty ?? syncing!;
      const durable = pageOf(this.#durable, page);
      if (index < writtenPages) durable.set(content);
      else if (loss === "torn" || loss === "prefix" && index === writtenPages) {
        durable.set(tear(durable, content, draws, garbage));
        torn++;
      } else continue;
      end = Math.max(end, Math.min(this.#size, (page + 1) * PAGE_BYTES));
    }
    if (!isTruncationLost) {
      // The file size may be durable before the content. The missing content then reads as zeros.
      const sizeIsAhead = this.#size > end && draws.chance(0.2);
      this.#durableSize = sizeIsAhead ? end + draws.below(this.#size - end + 1) : end;
    }
    this.#restart();
    return torn;
  }

  /**
   * Flips the same random bit in the durable and in the current content. @returns its byte offset, or -1 if the file has no durable data.
   */
  flipBit(draws: Draws): number {
    this.#growDurable();
    const durablePages: number[] = [];
    for (const [page, version] of this.#version.entries()) {
      if (version !== ZEROS && version === this.#durableVersion[page]) durablePages.push(page);
    }
    if (durablePages.length === 0) return -1;
    const page = draws.pick(durablePages);
    const within = Math.min(PAGE_BYTES, this.#durableSize - page * PAGE_BYTES);
    if (within <= 0) return -1;
    const at = page * PAGE_BYTES + draws.below(within);
    const bit = 1 << draws.below(8);
    this.#current[at]! ^= bit;
    this.#durable[at]! ^= bit;
    this.#version[page] = this.#durableVersion[page] = ++this.#versions;
    return at;
  }

  /** Number of stored pages. All later pages are zeros. */
  get #pages(): number {
    return this.#version.length;
  }

  #put(chunk: Uint8Array, at: number): void {
    const first = Math.floor(at / PAGE_BYTES);
    const end = Math.ceil((at + chunk.length) / PAGE_BYTES);
    while (this.#version.length < end) {
      this.#version.push(ZEROS);
      this.#durableVersion.push(ZEROS);
      this.#durableSequence.push(0);
      this.#dirty.push(false);
    }
    this.#current = grown(this.#current, end * PAGE_BYTES);
    this.#current.set(chunk, at);
    const version = ++this.#versions;
    for (let page = first; page < end; page++) {
      this.#version[page] = version;
      this.#dirty[page] = true;
      this.#changedPages.add(page);
    }
  }

  /** Fills the current content with zeros from offset `size` to offset `end`. */
  #zeroFrom(size: number, end: number): void {
    const first = Math.floor(size / PAGE_BYTES);
    const last = Math.min(this.#pages, Math.ceil(end / PAGE_BYTES));
    for (let page = first; page < last; page++) {
      if (this.#version[page] === ZEROS) continue;
      this.#version[page] = page * PAGE_BYTES < size ? ++this.#versions : ZEROS;
      this.#dirty[page] = true;
      this.#changedPages.add(page);
    }
    this.#current.fill(0, size, last * PAGE_BYTES);
  }

  /** Truncates the durable content, as if the disk had written the truncation. */
  #truncateDurable(size: number, sequence: number): void {
    const last = Math.min(this.#pages, Math.ceil(this.#durableSize / PAGE_BYTES));
    for (let page = Math.floor(size / PAGE_BYTES); page < last; page++) {
      if (this.#durableVersion[page] === ZEROS || this.#durableSequence[page] === sequence) continue;
      const from = Math.max(size, page * PAGE_BYTES);
      this.#durable.fill(0, from, (page + 1) * PAGE_BYTES);
      this.#durableVersion[page] = from > page * PAGE_BYTES ? ++this.#versions : ZEROS;
      this.#changedPages.add(page);
    }
    this.#durableSize = Math.min(this.#durableSize, size);
  }

  /** Grows `#durable` to at least the length of `#current`. */
  #growDurable(): void {
    if (this.#durable.length < this.#current.length) this.#durable = grown(this.#durable, this.#current.length);
  }

  /** Makes one page of the file durable. @param at position of the page's content in `bytes`, counted in pages. */
  #makePageDurable(page: number, bytes: Uint8Array, at: number, version: number, sequence: number): void {
    copyPage(bytes, at, this.#durable, page);
    this.#durableVersion[page] = version;
    this.#durableSequence[page] = sequence;
    if (this.#version[page] === version) this.#changedPages.delete(page);
  }

  #makeSizeDurable(size: number, truncatedTo: number, sequence: number): void {
    this.#durableSize = size;
    this.#sizeSequence = sequence;
    if (this.#truncatedTo === truncatedTo) this.#truncatedTo = Infinity;
  }

  /**
   * Returns the data that a pending sync is writing to this page.
   * Returns null if no sync is writing the page, or if a newer version of the page is already durable.
   */
  #contentInSync(page: number): Uint8Array | null {
    for (const { pages, bytes, sequence } of this.#pendingSyncs.toReversed()) {
      const at = pages.indexOf(page);
      if (at >= 0) return this.#durableSequence[page]! < sequence ? pageOf(bytes, at) : null;
    }
    return null;
  }

  /** Replaces the current content with the durable content, as a restart of the machine does. */
  #restart(): void {
    for (const page of this.#changedPages) {
      copyPage(this.#durable, page, this.#current, page);
      this.#version[page] = this.#durableVersion[page] = ++this.#versions;
      this.#dirty[page] = false;
    }
    this.#changedPages.clear();
    this.#pendingSyncs = [];
    this.#size = this.#durableSize;
    this.#truncatedTo = Infinity;
    // Data after the end of the file must not reappear when the file grows again.
    this.#current.fill(0, this.#size);
    this.#durable.fill(0, this.#size);
    for (let page = Math.ceil(this.#size / PAGE_BYTES); page < this.#pages; page++) {
      this.#version[page] = this.#durableVersion[page] = ZEROS;
    }
  }
}

/**
 * Which unsynced pages reach the disk in a power loss: none, all, the first few in file order (`prefix`), or a random subset (`torn`).
 * `torn` is listed twice to double its probability.
 */
const LOSSES = ["nothing", "all", "prefix", "torn", "torn"] as const;

const pageOf = (bytes: Uint8Array, page: number): Uint8Array => bytes.subarray(page * PAGE_BYTES, (page + 1) * PAGE_BYTES);

function copyPage(from: Uint8Array, page: number, into: Uint8Array, at: number): void {
  copyBytes.call(from, into, at * PAGE_BYTES, page * PAGE_BYTES, (page + 1) * PAGE_BYTES);
}

/** Returns the same bytes in an array of at least this length. */
function grown(bytes: Uint8Array<ArrayBuffer>, length: number): Uint8Array<ArrayBuffer> {
  if (length <= bytes.length) return bytes;
  const larger = new Uint8Array(Math.max(length, 2 * bytes.length, PAGES_MIN * PAGE_BYTES));
  larger.set(bytes);
  return larger;
}

/**
 * Fills `into` with the file content that starts at `offset`, and returns the number of bytes read.
 * @param bytes the stored part of the file. Anything beyond it reads as zeros.
 * @param available number of bytes from `offset` to the end of the file.
 */
function copyFrom(bytes: Uint8Array, into: Uint8Array, offset: number, available: number): number {
  const count = Math.max(0, Math.min(into.length, available));
  const stored = Math.max(0, Math.min(count, bytes.length - offset));
  if (stored > 0) copyBytes.call(bytes, into, 0, offset, offset + stored);
  if (stored < count) into.fill(0, stored, count);
  return count;
}

/**
 * Returns the content of a sector after an interrupted write: either `old` or the new `bytes`.
 * If `garbage` is true, there is a 10 % chance that the changed bytes are corrupted instead.
 */
function tear(old: Uint8Array, bytes: Uint8Array, draws: Draws, garbage: boolean): Uint8Array {
  const what = draws.float();
  if (!garbage || what >= 0.1) return what < 0.55 ? bytes : old;
  const torn = old.slice();
  const fill = what < 0.05 ? 0 : 1 + draws.below(255);
  for (let byte = 0; byte < PAGE_BYTES; byte++) if (old[byte] !== bytes[byte]) torn[byte] = Math.imul(fill, byte + 1);
  return torn;
}

function isZero(bytes: Uint8Array): boolean {
  if (bytes[0] !== 0 || bytes[bytes.length - 1] !== 0) return false;
  for (let at = 0; at < bytes.length; at += ZEROS_BYTES) {
    const piece = bytes.subarray(at, at + ZEROS_BYTES);
    if (Buffer.compare(piece, piece.length === ZEROS_BYTES ? MANY_ZEROS : MANY_ZEROS.subarray(0, piece.length)) !== 0) return false;
  }
  return true;
}
