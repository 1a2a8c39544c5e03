/**
 * Encodes and decodes the header of a WAL frame. A frame contains one group commit: a header, the entries, and then the record batches.
 * Does no I/O. Header fields by byte position:
 *
 *   0 magic · 4 crc · 8 generation int64 · 16 sequence int64 · 24 position int64 · 32 previous crc · 36 size of the entries
 *   40 size of the batches · 44 node id
 *
 * `crc` covers the header and the entries. It skips the batches, which have their own CRC-32C. The batch header fields outside that CRC are
 * covered by `headersCrc` in each append entry. `previous crc` links the frame to the one before it.
 *
 * `generation` is the number of the WAL file. It exposes stale frames in a reused file (HAZARDS W5). `position` exposes frames that the
 * disk wrote to the wrong place (W6).
 */
import { crc32c, readInt32, readOffset, writeInt32, writeInt64 } from "../../protocol/records/mod.ts";

export const FRAME_HEADER_BYTES = 48;
/** Frames begin at sector boundaries, so that writing a frame never rewrites a sector of the previous one. */
export const FRAME_ALIGNMENT = 512;
/** Larger than any valid frame. A header with a larger size is damaged. */
export const FRAME_BYTES_MAX = 1024 * 1024 * 1024;
const MAGIC = 0x42574c31;
const CHECKED_FROM = 8;

export const alignFrame = (position: number): number => Math.ceil(position / FRAME_ALIGNMENT) * FRAME_ALIGNMENT;

/** Position of the next frame, and what its header must contain. */
export interface WalPosition {
  readonly generation: number;
  readonly position: number;
  /** Sequence number of the next frame. */
  readonly sequence: number;
  readonly previousCrc: number;
}

export interface FrameHeader {
  readonly generation: number;
  readonly sequence: number;
  readonly position: number;
  readonly previousCrc: number;
  readonly entriesBytes: number;
  readonly batchesBytes: number;
  readonly crc: number;
  readonly nodeId: number;
}

/** Writes the header into the first bytes of `head`, which already contains the entries. Returns the checksum. */
export function sealFrame(head: Uint8Array, at: WalPosition, batchesBytes: number, nodeId: number): number {
  writeInt32(head, 0, MAGIC);
  writeInt64(head, 8, at.generation);
  writeInt64(head, 16, at.sequence);
  writeInt64(head, 24, at.position);
  writeInt32(head, 32, at.previousCrc);
  writeInt32(head, 36, head.length - FRAME_HEADER_BYTES);
  writeInt32(head, 40, batchesBytes);
  writeInt32(head, 44, nodeId);
  const crc = crc32c(head, CHECKED_FROM, head.length);
  writeInt32(head, 4, crc);
  return crc;
}

/** Decodes the frame header at `at`. Returns null if no frame begins there. Does not verify the checksum. */
export function readFrameHeader(bytes: Uint8Array, at: number): FrameHeader | null {
  if (bytes.length - at < FRAME_HEADER_BYTES || readInt32(bytes, at) !== MAGIC) return null;
  const header: FrameHeader = {
    crc: readInt32(bytes, at + 4) >>> 0,
    generation: readOffset(bytes, at + 8),
    sequence: readOffset(bytes, at + 16),
    position: readOffset(bytes, at + 24),
    previousCrc: readInt32(bytes, at + 32) >>> 0,
    entriesBytes: readInt32(bytes, at + 36),
    batchesBytes: readInt32(bytes, at + 40),
    nodeId: readInt32(bytes, at + 44),
  };
  if (header.entriesBytes < 0 || header.batchesBytes < 0 || header.entriesBytes + header.batchesBytes > FRAME_BYTES_MAX) return null;
  return header;
}

/** Returns whether a frame may begin at `at`. A quick test before `readFrameHeader`. */
export const hasFrameMagic = (bytes: Uint8Array, at: number): boolean => readInt32(bytes, at) === MAGIC;

/** Returns whether the checksum of a frame is valid. `head` contains its header and entries. */
export function hasValidFrameCrc(head: Uint8Array): boolean {
  return (readInt32(head, 4) >>> 0) === crc32c(head, CHECKED_FROM, head.length);
}
