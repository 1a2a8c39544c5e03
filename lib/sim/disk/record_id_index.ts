/** Remembers where on the disk the id of each test record was written. `isDurable` then does not have to search all files. */
import type { SimFile } from "./file.ts";

const TILDE = 0x7e;
/** Length of the unique text that identifies a test record: `~`, 7 digits of base 36 and `~`. */
const RECORD_ID_BYTES = 9;

interface Location {
  readonly file: SimFile;
  readonly offset: number;
}

export class RecordIdIndex {
  readonly #locations = new Map<number, Location[]>();
  readonly #window = new Uint8Array(2 * RECORD_ID_BYTES);

  /** Registers the record ids in a write to `file` at `offset`. */
  written(file: SimFile, chunks: readonly Uint8Array[], offset: number): void {
    let at = offset;
    for (const chunk of chunks) {
      let next = chunk.indexOf(TILDE);
      if (at > 0) this.#across(file, at, chunk);
      while (next >= 0 && next + RECORD_ID_BYTES <= chunk.length) {
        const id = idAt(chunk, next);
        if (id >= 0) this.#add(id, file, at + next);
        next = chunk.indexOf(TILDE, id >= 0 ? next + RECORD_ID_BYTES : next + 1);
      }
      at += chunk.length;
    }
  }

  /**
   * Returns whether the test record identified by `recordId` would survive a power loss.
   * @param isDurable returns whether a given file would still exist after a power loss.
   */
  isDurable(recordId: string, isDurable: (file: SimFile) => boolean): boolean {
    const id = idOf(recordId);
    const found = this.#window.subarray(0, RECORD_ID_BYTES);
    return (this.#locations.get(id) ?? []).some(({ file, offset }) =>
      file.readDurable(found, offset) === RECORD_ID_BYTES && idAt(found, 0) === id && isDurable(file)
    );
  }

  /** Indexes a record id that begins before `chunk` and ends inside it. */
  #across(file: SimFile, at: number, chunk: Uint8Array): void {
    const before = Math.min(at, RECORD_ID_BYTES - 1);
    if (!endsEarly(chunk)) return;
    const length = file.read(this.#window, at - before);
    for (let start = 0; start < before && start + RECORD_ID_BYTES <= length; start++) {
      const id = this.#window[start] === TILDE ? idAt(this.#window, start) : -1;
      if (id >= 0) this.#add(id, file, at - before + start);
    }
  }

  #add(id: number, file: SimFile, offset: number): void {
    const locations = this.#locations.get(id);
    if (locations === undefined) this.#locations.set(id, [{ file, offset }]);
    else if (!locations.some((known) => known.file === file && known.offset === offset)) locations.push({ file, offset });
  }
}

/** Returns whether `chunk` may start with the rest of a record id. Looks for the id's closing `~` in the first bytes. */
function endsEarly(chunk: Uint8Array): boolean {
  for (let at = Math.min(RECORD_ID_BYTES - 1, chunk.length) - 1; at >= 0; at--) if (chunk[at] === TILDE) return true;
  return false;
}

function idOf(recordId: string): number {
  const bytes = new TextEncoder().encode(recordId);
  return bytes.length === RECORD_ID_BYTES ? idAt(bytes, 0) : -1;
}

/** Parses the record id that starts at `at`. Returns its number, or -1 if no record id starts there. */
function idAt(bytes: Uint8Array, at: number): number {
  if (bytes[at] !== TILDE || bytes[at + RECORD_ID_BYTES - 1] !== TILDE) return -1;
  let id = 0;
  for (let digit = at + 1; digit < at + RECORD_ID_BYTES - 1; digit++) {
    const byte = bytes[digit]!;
    const value = byte >= 0x30 && byte <= 0x39 ? byte - 0x30 : byte >= 0x61 && byte <= 0x7a ? byte - 0x57 : -1;
    if (value < 0) return -1;
    id = id * 36 + value;
  }
  return id;
}
