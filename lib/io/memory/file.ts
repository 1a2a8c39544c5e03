/** The content of an in-memory file. Keeps the old bytes of each unsynced write, so that a simulated crash can restore them. */
import { IoFailed } from "../errors.ts";

/** Size of a page of file content. A page is allocated on its first write, and reads as zeros until then. */
const PAGE_BYTES = 64 * 1024;

/** Counts and limits the space that the files of a disk use. */
export class Capacity {
  usedBytes = 0;

  constructor(readonly totalBytes: number) {}

  /** Reserves `bytes`. @throws {IoFailed} with code `ENOSPC` if there is not enough space. */
  take(bytes: number, path: string): void {
    if (this.usedBytes + bytes > this.totalBytes) throw new IoFailed("write", path, "ENOSPC");
    this.usedBytes += bytes;
  }
}

/** Undo information for a write that is not durable yet. A simulated crash uses it to revert the write. */
interface Pending {
  readonly offset: number;
  /** The bytes that the write replaced. Bytes after the old end of the file are not included. */
  readonly before: Uint8Array;
  sizeBefore: number;
}

export class MemoryFile {
  readonly kind = "file";
  readonly #capacity: Capacity;
  #pages: (Uint8Array | undefined)[] = [];
  #size = 0;
  /** Writes that are not durable yet, oldest first. */
  #pending: Pending[] = [];
  /** Number of directory entries and open handles that refer to this file. At 0 the pages are freed. */
  references = 0;

  constructor(capacity: Capacity) {
    this.#capacity = capacity;
  }

  get size(): number {
    return this.#size;
  }

  read(into: Uint8Array, offset: number): number {
    const count = Math.max(0, Math.min(into.length, this.#size - offset));
    this.#eachPage(offset, count, (page, from, length, done) => {
      const bytes = this.#pages[page];
      if (bytes === undefined) into.fill(0, done, done + length);
      else into.set(bytes.subarray(from, from + length), done);
    });
    return count;
  }

  /** Writes the chunks at `offset`. @throws {IoFailed} with code `ENOSPC` if the disk is full. Nothing is written in that case. */
  write(chunks: readonly Uint8Array[], offset: number, durable: boolean, path: string): void {
    const length = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    if (length === 0) return;
    this.#allocate(offset, length, path);
    if (!durable) this.#remember(offset, length);
    let at = offset;
    for (const chunk of chunks) {
      this.#put(chunk, at);
      at += chunk.length;
    }
    this.#size = Math.max(this.#size, at);
    if (durable) this.#overrule(offset, length);
  }

  truncate(size: number): void {
    this.#remember(size, Math.max(0, this.#size - size));
    this.#resize(size);
  }

  /** Makes all earlier writes durable. */
  sync(): void {
    this.#pending = [];
  }

  /**
   * Simulates a crash by reverting unsynced writes, newest first. The caller must first reset the disk's usage counter to zero, because
   * each file adds its own size back.
   */
  crash(): void {
    for (const page of this.#pages) if (page !== undefined) this.#capacity.usedBytes += PAGE_BYTES;
    for (const { offset, before, sizeBefore } of this.#pending.reverse()) {
      this.#put(before, offset);
      this.#resize(sizeBefore);
    }
    this.#pending = [];
  }

  free(): void {
    for (const page of this.#pages) if (page !== undefined) this.#capacity.usedBytes -= PAGE_BYTES;
    this.#pages = [];
  }

  #remember(offset: number, length: number): void {
    const before = new Uint8Array(Math.max(0, Math.min(length, this.#size - offset)));
    this.read(before, offset);
    this.#pending.push({ offset, before, sizeBefore: this.#size });
  }

  /**
   * Ensures that a durable write survives a simulated crash. A crash undoes earlier unsynced writes by restoring the bytes that they
   * replaced, which could overwrite the durable write. To prevent that, this method copies the durable bytes into their undo data.
   */
  #overrule(offset: number, length: number): void {
    for (const pending of this.#pending) {
      const from = Math.max(offset, pending.offset);
      const count = Math.min(offset + length, pending.offset + pending.before.length) - from;
      if (count > 0) {
        const now = new Uint8Array(count);
        this.read(now, from);
        pending.before.set(now, from - pending.offset);
      }
      pending.sizeBefore = Math.max(pending.sizeBefore, offset + length);
    }
  }

  #allocate(offset: number, length: number, path: string): void {
    const missing: number[] = [];
    this.#eachPage(offset, length, (page) => {
      if (this.#pages[page] === undefined) missing.push(page);
    });
    this.#capacity.take(missing.length * PAGE_BYTES, path);
    for (const page of missing) this.#pages[page] = new Uint8Array(PAGE_BYTES);
  }

  #put(bytes: Uint8Array, offset: number): void {
    this.#eachPage(offset, bytes.length, (page, from, length, done) => {
      this.#pages[page] ??= this.#newPage();
      this.#pages[page]!.set(bytes.subarray(done, done + length), from);
    });
  }

  /** Allocates a page even if the disk is full. Used when a simulated crash undoes a truncation and must restore the freed pages. */
  #newPage(): Uint8Array {
    this.#capacity.usedBytes += PAGE_BYTES;
    return new Uint8Array(PAGE_BYTES);
  }

  /** Sets the size of the file. Erases the bytes beyond the new size, so that they read as zeros if the file grows again. */
  #resize(size: number): void {
    this.#size = size;
    const kept = Math.ceil(size / PAGE_BYTES);
    for (const page of this.#pages.splice(kept)) if (page !== undefined) this.#capacity.usedBytes -= PAGE_BYTES;
    const inLast = size % PAGE_BYTES;
    if (inLast > 0) this.#pages[kept - 1]?.fill(0, inLast);
  }

  #eachPage(offset: number, length: number, visit: (page: number, from: number, length: number, done: number) => void): void {
    for (let done = 0; done < length;) {
      const page = Math.floor((offset + done) / PAGE_BYTES);
      const from = (offset + done) % PAGE_BYTES;
      const count = Math.min(PAGE_BYTES - from, length - done);
      visit(page, from, count, done);
      done += count;
    }
  }
}
