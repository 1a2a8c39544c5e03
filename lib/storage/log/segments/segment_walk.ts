/**
 * Reads a segment's file, and divides it into intact batches and holes: the parts that are damaged, missing or unreadable. Changes nothing.
 *
 * After a hole, the walk continues only where a batch header or the index says that a batch begins. A search for valid bytes could find a
 * batch that a producer has stored inside a record.
 */
import { type Deadline, type Io, IoFailed } from "../../../io/mod.ts";
import { baseOffsetOf, BATCH_HEADER_BYTES, batchSize, hasValidCrc, lastOffsetOf } from "../../../protocol/records/mod.ts";
import { isFileDamage } from "../../errors.ts";
import { misplaced, overlapsNext, type SegmentBounds } from "./batch_place.ts";
import type { Place, Segment, Span } from "./segment.ts";
import type { SegmentStore } from "./segment_store.ts";

/** Intact batches, whose `bytes` are valid until the walk continues, or a hole with its `cause`. */
export type Piece = Span & ({ readonly bytes: Uint8Array } | { readonly bytes: null; readonly cause: string });

const WINDOW_BYTES = 256 * 1024;
const PAGE_BYTES = 4096;
const READ_MS = 30_000;
/** Replaces bytes that cannot be read. Not 0, because the lost bytes of a record may well be zeros. */
const UNREADABLE = 0xa5;
const OVERLAP = "the offsets of two batches overlap";

export class SegmentWalk {
  readonly #io: Io;
  readonly #store: SegmentStore;
  readonly #segment: Segment;
  readonly #bounds: SegmentBounds;
  /** Expected end of the file when the walk was created. The walk ignores later appends. */
  readonly #end: Place;
  #fileBytes = 0;
  #isMissing = false;
  #buffer = new Uint8Array(0);
  /** The bytes of the latest read, from the file position `#windowAt` on. */
  #window = this.#buffer;
  #windowAt = 0;
  #readError: string | null = null;

  /** @param fileEnd end offset of the records that are in the file. */
  constructor(io: Io, store: SegmentStore, segment: Segment, bounds: SegmentBounds, fileEnd: number) {
    this.#io = io;
    this.#store = store;
    this.#segment = segment;
    this.#bounds = bounds;
    this.#end = { position: segment.written, offset: fileEnd };
  }

  /** Yields the pieces up to the end of the file. Begins at or before the batch that contains `from`. */
  async *from(from: number): AsyncGenerator<Piece> {
    if (this.#end.position === 0) return;
    await this.#open();
    let place = await this.#placeBefore(from);
    while (place.position < this.#end.position || this.#bounds.isDense && place.offset < this.#end.offset) {
      const found = await this.#intactAt(place);
      const piece = typeof found === "string" ? await this.#holeAt(place, found) : found;
      yield piece;
      place = { position: piece.endPosition, offset: piece.nextOffset };
    }
  }

  async #open(): Promise<void> {
    try {
      this.#fileBytes = await this.#store.sizeOf(this.#segment);
    } catch (error) {
      if (!isFileDamage(error)) throw error;
      this.#isMissing = true;
      return;
    }
    await this.#store.index.loadIfPossible(this.#segment, this.#bounds.isDense);
  }

  /** Returns the place of an intact, indexed batch before `from`, or the start of the segment. */
  async #placeBefore(from: number): Promise<Place> {
    const { base, index } = this.#segment;
    for (let distance = 1;; distance *= 2) {
      const { position, relativeOffset } = index.entryAt(from - base - distance);
      if (position === 0) return { position, offset: base };
      const place = await this.#indexedPlace(position, base + relativeOffset);
      if (place !== null) return place;
    }
  }

  /** Returns the place of the batch of an index entry, or null if the batch is damaged. */
  async #indexedPlace(position: number, lastOffset: number): Promise<Place | null> {
    const header = await this.#headerAt(position);
    if (header === null || lastOffsetOf(header) !== lastOffset) return null;
    const place = { position, offset: baseOffsetOf(header) };
    return typeof await this.#intactAt(place) === "string" ? null : place;
  }

  /** Returns one or more intact batches that begin at `place`, or the reason why the first one is not intact. */
  async #intactAt({ position, offset }: Place): Promise<Piece | string> {
    const bytesLeft = this.#end.position - position;
    const header = await this.#headerAt(position);
    if (header === null) return this.#isMissing ? "the file is missing" : "the file ends too early";
    const problem = misplaced(this.#bounds, header, 0, bytesLeft, offset);
    if (problem !== null) return this.#readError ?? problem;
    const bytes = await this.#read(position, batchSize(header) + BATCH_HEADER_BYTES);
    let cause = "the file ends too early";
    let at = 0, nextOffset = offset;
    while (at + BATCH_HEADER_BYTES <= bytes.length && misplaced(this.#bounds, bytes, at, bytesLeft - at, nextOffset) === null) {
      const end = at + batchSize(bytes, at);
      // Leave a later batch to the next piece unless the header after it is in the window, too.
      if (end + (at === 0 ? 0 : BATCH_HEADER_BYTES) > bytes.length) break;
      cause = this.#readError ?? "the batch fails its checksum";
      if (!hasValidCrc(bytes, at)) break;
      cause = OVERLAP;
      if (overlapsNext(this.#bounds, bytes, at, bytesLeft - at)) break;
      nextOffset = lastOffsetOf(bytes, at) + 1;
      at = end;
    }
    return at === 0 ? cause : { position, offset, endPosition: position + at, nextOffset, bytes: bytes.subarray(0, at) };
  }

  async #holeAt(place: Place, cause: string): Promise<Piece> {
    // Either of two overlapping batches may have the wrong offset.
    const next = await this.#nextByHeaders(place, cause === OVERLAP ? 2 : 1) ?? await this.#nextByIndex(place) ?? this.#end;
    return { ...place, endPosition: next.position, nextOffset: Math.max(place.offset, next.offset), bytes: null, cause };
  }

  /** Follows the lengths in the headers of damaged batches. Returns the first intact batch after at least `countMin` of them, or null. */
  async #nextByHeaders({ position, offset }: Place, countMin: number): Promise<Place | null> {
    for (let count = 0, header; (header = await this.#headerAt(position)) !== null; count++) {
      const size = batchSize(header), baseOffset = baseOffsetOf(header), offsetCount = lastOffsetOf(header) - baseOffset + 1;
      if (count >= countMin && typeof await this.#intactAt({ position, offset }) !== "string") return { position, offset: baseOffset };
      if (size < BATCH_HEADER_BYTES || !(offsetCount > 0)) return null;
      position += size;
      if (this.#bounds.isDense) offset += offsetCount;
    }
    return null;
  }

  async #nextByIndex(after: Place): Promise<Place | null> {
    const { base, index } = this.#segment;
    for (const { position, relativeOffset } of index.entriesAfter(after.position)) {
      if (position >= this.#fileBytes) break;
      const place = await this.#indexedPlace(position, base + relativeOffset);
      if (place !== null && place.offset >= after.offset) return place;
    }
    return null;
  }

  /** Returns bytes that begin with the header at `position`. Returns null if the file ends before the end of the header. */
  async #headerAt(position: number): Promise<Uint8Array | null> {
    const bytes = await this.#read(position, BATCH_HEADER_BYTES);
    return bytes.length < BATCH_HEADER_BYTES ? null : bytes;
  }

  /** Returns at least `bytesMin` bytes from `position` on, or all bytes up to the end of the file. */
  async #read(position: number, bytesMin: number): Promise<Uint8Array> {
    const bytesLeft = Math.max(0, Math.min(this.#end.position, this.#fileBytes) - position);
    if (bytesLeft === 0) return this.#window.subarray(0, 0);
    const isInWindow = position >= this.#windowAt && position + Math.min(bytesMin, bytesLeft) <= this.#windowAt + this.#window.length;
    if (isInWindow) return this.#window.subarray(position - this.#windowAt);
    const length = Math.min(Math.max(bytesMin, WINDOW_BYTES), bytesLeft);
    if (this.#buffer.length < length) this.#buffer = new Uint8Array(length);
    this.#window = this.#buffer.subarray(0, length);
    this.#windowAt = position;
    this.#readError = null;
    await this.#fill(this.#window, position, this.#io.deadlines.in("segment.check", READ_MS));
    return this.#window;
  }

  /** Reads from the file. After an I/O error, reads each page alone, so that the hole has only the unreadable batches. */
  async #fill(into: Uint8Array, position: number, deadline: Deadline): Promise<void> {
    try {
      into.fill(UNREADABLE, await this.#store.readSome(this.#segment, into, position, deadline));
    } catch (error) {
      if (!(error instanceof IoFailed && isFileDamage(error))) throw error;
      const firstBytes = PAGE_BYTES - position % PAGE_BYTES;
      if (into.length <= firstBytes) {
        this.#readError = `reading fails with ${error.code}`;
        return void into.fill(UNREADABLE);
      }
      for (let at = 0, end = firstBytes; at < into.length; at = end, end += PAGE_BYTES) {
        await this.#fill(into.subarray(at, end), position + at, this.#io.deadlines.in("segment.check", READ_MS));
      }
    }
  }
}
