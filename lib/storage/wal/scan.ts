/**
 * Reads the WAL frame by frame, in bounded memory, without changing it. A frame holds one group commit.
 *
 * An invalid frame at the end is a torn write and is ignored. An invalid frame before a valid one is an error. Each frame is synced before
 * the next is written, so the invalid frame must have held acknowledged data (HAZARDS W4, W5).
 */
import { type Deadline, type DiskFile, type Io, IoFailed } from "../../io/mod.ts";
import { CorruptLog, RESTORE_ADVICE } from "../errors.ts";
import { areValidEntries } from "./entry.ts";
import {
  alignFrame,
  FRAME_ALIGNMENT,
  FRAME_HEADER_BYTES,
  type FrameHeader,
  hasFrameMagic,
  hasValidFrameCrc,
  readFrameHeader,
  type WalPosition,
} from "./frame.ts";

export interface ScannedFrame {
  readonly header: FrameHeader;
  /** The frame's encoded entries. Unless `staysValid` is true, the bytes are valid only until the visitor's promise resolves. */
  readonly entries: Uint8Array;
  readonly batches: Uint8Array;
  readonly staysValid: boolean;
}

export interface ScanSource {
  readonly io: Io;
  readonly nodeId: number;
  /** Numbers of the WAL files, oldest first. */
  readonly generations: readonly number[];
  path(generation: number): string;
  /** Maximum total size of the frames that stay in memory after they were visited. */
  readonly keptBytesMax: number;
}

const READ_MS = 30_000;
const WINDOW_BYTES = 8 * 1024 * 1024;

/**
 * Visits every complete frame from `from` on. Returns the position after the last one.
 * @throws {CorruptLog} if valid frames follow damage, or if a file is missing.
 */
export async function scanWal(
  source: ScanSource,
  from: WalPosition,
  visit: (frame: ScannedFrame) => Promise<void> | void,
): Promise<WalPosition> {
  let at = from;
  const generations = source.generations.filter((generation) => generation >= from.generation);
  if (generations[0] !== from.generation) {
    throw new CorruptLog(
      `Cannot recover: the WAL file "${source.path(from.generation)}" is missing. ` +
        `Nothing was changed. Put it back if it was moved. ${RESTORE_ADVICE}`,
    );
  }
  let keptBytesMax = source.keptBytesMax;
  for (const [index, generation] of generations.entries()) {
    if (index > 0) at = { ...at, generation, position: 0 };
    const reader = await WindowReader.open(source.io, source.path(generation), keptBytesMax);
    try {
      at = await scanFile(source, reader, at, null, visit);
      keptBytesMax = reader.keptBytesLeft;
      const later = await findLaterFrame(reader, at);
      if (later !== null) throw damaged(reader.path, at, later);
      const continues = await firstFrame(source, generations.slice(index + 1));
      // The later files have no new frames. They may contain copies of earlier frames, written by a start that failed.
      if (continues === null || continues.sequence < at.sequence) break;
      if (continues.sequence > at.sequence) {
        // Frames are missing at the end of this file or at the start of the next one.
        const next = generations[index + 1]!;
        if (continues.generation === next && continues.position === 0) throw damaged(reader.path, at, continues);
        throw damaged(source.path(next), { ...at, position: 0 }, continues);
      }
    } finally {
      await reader.close();
    }
  }
  return at;
}

/**
 * Visits frames that `scanWal` has already checked, starting at `from`.
 * @param ends maps each WAL file's number to the sequence number at which to stop (exclusive).
 */
export async function rescanWal(
  source: ScanSource,
  from: WalPosition,
  ends: ReadonlyMap<number, number>,
  visit: (frame: ScannedFrame) => Promise<void> | void,
): Promise<void> {
  let at = from;
  for (const generation of source.generations) {
    const end = ends.get(generation);
    if (generation < from.generation || end === undefined) continue;
    if (generation > from.generation) at = { ...at, generation, position: 0 };
    const reader = await WindowReader.open(source.io, source.path(generation), source.keptBytesMax);
    try {
      at = await scanFile(source, reader, at, end, visit);
      if (at.sequence !== end) throw new IoFailed("read", reader.path, "EIO");
    } finally {
      await reader.close();
    }
  }
}

/**
 * Visits every frame from `from` on whose header and entries are intact. Its batches may be damaged.
 * @returns the sequence number after the last frame.
 */
export async function salvageWal(
  source: ScanSource,
  from: WalPosition,
  visit: (frame: ScannedFrame, followsLoss: boolean) => Promise<void> | void,
): Promise<number> {
  let { sequence } = from;
  for (const generation of source.generations.filter((generation) => generation >= from.generation)) {
    const reader = await WindowReader.open(source.io, source.path(generation), 0);
    try {
      for (let position = generation === from.generation ? from.position : 0; position < reader.size;) {
        const frame = await readFrame(source, reader, position, generation, "head");
        if (frame === null || frame.header.sequence < sequence) {
          position += FRAME_ALIGNMENT;
          continue;
        }
        await visit(frame, frame.header.sequence > sequence);
        sequence = frame.header.sequence + 1;
        position = alignFrame(position + FRAME_HEADER_BYTES + frame.entries.length + frame.batches.length);
      }
    } finally {
      await reader.close();
    }
  }
  return sequence;
}

/**
 * Visits the frames of one WAL file.
 * @param checkedTo for frames that were verified before, the sequence number at which to stop. Null to verify and visit all frames.
 */
async function scanFile(
  source: ScanSource,
  reader: WindowReader,
  from: WalPosition,
  checkedTo: number | null,
  visit: (frame: ScannedFrame) => Promise<void> | void,
): Promise<WalPosition> {
  let at = from;
  while (at.sequence !== checkedTo) {
    const frame = await readFrame(source, reader, at.position, at.generation, checkedTo === null ? "all" : "nothing");
    if (frame === null || frame.header.sequence !== at.sequence || frame.header.previousCrc !== at.previousCrc) return at;
    await visit(frame);
    const end = at.position + FRAME_HEADER_BYTES + frame.header.entriesBytes + frame.header.batchesBytes;
    at = { generation: at.generation, position: alignFrame(end), sequence: at.sequence + 1, previousCrc: frame.header.crc };
  }
  return at;
}

/** Returns the frame at `position`, or null if it is invalid. Does not compare it with the previous frame. */
async function readFrame(
  source: ScanSource,
  reader: WindowReader,
  position: number,
  generation: number,
  checks: "all" | "head" | "nothing" = "all",
): Promise<ScannedFrame | null> {
  const start = reader.seen(position, FRAME_HEADER_BYTES) ?? await reader.bytes(position, FRAME_HEADER_BYTES);
  const header = start === null ? null : readFrameHeader(start, 0);
  if (header === null || header.generation !== generation || header.position !== position || header.nodeId !== source.nodeId) return null;
  const headBytes = FRAME_HEADER_BYTES + header.entriesBytes;
  const frameBytes = headBytes + header.batchesBytes;
  const frame = reader.seen(position, frameBytes) ?? await reader.bytes(position, frameBytes);
  if (frame === null) return null;
  const entries = frame.subarray(FRAME_HEADER_BYTES, headBytes);
  const batches = frame.subarray(headBytes);
  const { staysValid } = reader;
  if (checks === "nothing") return { header, entries, batches, staysValid };
  if (!hasValidFrameCrc(frame.subarray(0, headBytes))) return null;
  if (checks === "head") return { header, entries, batches, staysValid };
  return areValidEntries(entries, batches) ? { header, entries, batches, staysValid } : null;
}

/**
 * Returns a valid frame after the invalid frame at `at`, or null if there is none.
 * Only the last frame can be a torn write, so finding a later frame proves that the WAL is corrupt.
 */
async function findLaterFrame(reader: WindowReader, at: WalPosition): Promise<FrameHeader | null> {
  reader.forgetKept();
  for (let position = at.position + FRAME_ALIGNMENT; position + FRAME_HEADER_BYTES <= reader.size; position += FRAME_ALIGNMENT) {
    // Skip most positions quickly: a large file has more than 100,000 of them, and few contain a frame.
    if (reader.isSeen(position, FRAME_HEADER_BYTES) && !reader.mayBeginFrame(position)) continue;
    const start = await reader.bytes(position, FRAME_HEADER_BYTES);
    const header = start === null ? null : readFrameHeader(start, 0);
    if (header === null || header.generation !== at.generation || header.position !== position || header.sequence <= at.sequence) continue;
    const head = await reader.bytes(position, FRAME_HEADER_BYTES + header.entriesBytes);
    if (head !== null && hasValidFrameCrc(head)) return header;
  }
  return null;
}

/** Returns the first valid frame in these files, or null if there is none. */
async function firstFrame(source: ScanSource, generations: readonly number[]): Promise<FrameHeader | null> {
  for (const generation of generations) {
    const reader = await WindowReader.open(source.io, source.path(generation), 0);
    try {
      const frame = await readFrame(source, reader, 0, generation);
      const first = frame?.header ?? await findLaterFrame(reader, { generation, position: 0, sequence: -1, previousCrc: 0 });
      if (first !== null) return first;
    } finally {
      await reader.close();
    }
  }
  return null;
}

/** Returns the error for a WAL that is shorter than the checkpoint recorded. */
export function endsTooEarly(path: string, at: WalPosition, sequence: number): CorruptLog {
  return new CorruptLog(
    `Cannot recover: "${path}" ends at byte ${at.position} (frame ${at.sequence}), but the checkpoint shows that there were more (frame ` +
      `${sequence}): acknowledged records would be lost. Nothing was changed. ${RESTORE_ADVICE}`,
  );
}

function damaged(path: string, at: WalPosition, later: FrameHeader): CorruptLog {
  return new CorruptLog(
    `Cannot recover: "${path}" is damaged at byte ${at.position} (frame ${at.sequence}), and valid data follows (frame ${later.sequence}): ` +
      `acknowledged records would be lost. Nothing was changed. ${RESTORE_ADVICE}`,
  );
}

/**
 * Reads a WAL file in large blocks. The first blocks, up to `keptBytesMax` bytes, stay in memory so that recovery need not read them twice.
 * Later blocks are read into one reused buffer.
 */
class WindowReader {
  readonly path: string;
  readonly size: number;
  /** How many more bytes of the file may be cached in memory for the replay. */
  keptBytesLeft: number;
  readonly #io: Io;
  readonly #file: DiskFile;
  #buffer = new Uint8Array(0);
  #window = this.#buffer;
  #from = 0;
  #staysValid = false;

  private constructor(io: Io, file: DiskFile, size: number, keptBytesMax: number) {
    this.#io = io;
    this.#file = file;
    this.path = file.path;
    this.size = size;
    this.keptBytesLeft = keptBytesMax;
  }

  static async open(io: Io, path: string, keptBytesMax: number): Promise<WindowReader> {
    const deadline = io.deadlines.in("wal.recover", READ_MS);
    const file = await io.disk.open(path, { mode: "read" }, deadline);
    return new WindowReader(io, file, await file.size(deadline), keptBytesMax);
  }

  /** True if the bytes from the latest read stay valid. False if the next read may overwrite them. */
  get staysValid(): boolean {
    return this.#staysValid;
  }

  /** Stops caching further blocks of the file. Blocks that are already cached stay valid. */
  forgetKept(): void {
    this.keptBytesLeft = 0;
  }

  /** Returns `length` bytes of the file at `position`, or null if the file is too short. The result is valid until the next call. */
  async bytes(position: number, length: number): Promise<Uint8Array | null> {
    if (position + length > this.size) return null;
    const seen = this.seen(position, length);
    if (seen !== null) return seen;
    await this.#move(position, length);
    return this.#window.subarray(0, length);
  }

  /** Returns a range of the file from the buffered block, without I/O. Null if the range is not fully buffered. */
  seen(position: number, length: number): Uint8Array | null {
    const at = position - this.#from;
    return this.isSeen(position, length) ? this.#window.subarray(at, at + length) : null;
  }

  isSeen(position: number, length: number): boolean {
    const at = position - this.#from;
    return at >= 0 && at + length <= this.#window.length;
  }

  /** Returns whether the magic number of a frame is at `position`, which must be in the buffered block. */
  mayBeginFrame(position: number): boolean {
    return hasFrameMagic(this.#window, position - this.#from);
  }

  close(): Promise<void> {
    return this.#file.close(this.#deadline());
  }

  async #move(position: number, length: number): Promise<void> {
    const want = Math.min(Math.max(length, WINDOW_BYTES), this.size - position);
    if (this.#staysValid || want > this.#buffer.length) this.#buffer = new Uint8Array(want);
    const window = this.#buffer.subarray(0, want);
    this.#staysValid = want <= this.keptBytesLeft;
    if (this.#staysValid) this.keptBytesLeft -= want;
    for (let at = 0; at < want;) {
      const count = await this.#file.read(window.subarray(at), position + at, this.#deadline());
      if (count === 0) throw new IoFailed("read", this.path, "EIO");
      at += count;
    }
    this.#window = window;
    this.#from = position;
  }

  #deadline(): Deadline {
    return this.#io.deadlines.in("wal.recover", READ_MS);
  }
}
