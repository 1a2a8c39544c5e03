/**
 * Splits a byte stream into frames: an int32 length, then that many bytes. Rejects invalid lengths before a buffer is allocated.
 * Source: Kafka protocol guide, HAZARDS N3.
 */

export const FRAME_PREFIX_BYTES = 4;
/** Size of the shortest request: API key, version and correlation id. */
export const REQUEST_BYTES_MIN = 8;
/** Size of the shortest response: a correlation id. */
export const RESPONSE_BYTES_MIN = 4;

/** Thrown for a frame length that is too small or too large. The connection must then close: the start of the next frame is unknown. */
export class FrameError extends Error {
  override readonly name = "FrameError";
  /** @param looksLike the protocol that the peer appears to speak instead of Kafka's. Named in the error message. */
  constructor(readonly length: number, bytesMin: number, readonly bytesMax: number, readonly looksLike: "TLS" | "HTTP" | null) {
    const cause = looksLike === null ? "" : `, the bytes look like ${looksLike}`;
    super(`Cannot read a frame of ${length} bytes: ${bytesMin} to ${bytesMax} are accepted${cause}`);
  }
}

/**
 * Returns the length of the frame whose prefix is at `at`, without the prefix. Returns null if the 4-byte prefix is incomplete.
 * @throws {FrameError} if the length is below `bytesMin` or above `bytesMax`.
 */
export function frameLength(bytes: Uint8Array, at: number, bytesMax: number, bytesMin = REQUEST_BYTES_MIN): number | null {
  if (bytes.length - at < FRAME_PREFIX_BYTES) return null;
  const length = (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!;
  if (length < bytesMin || length > bytesMax) throw new FrameError(length, bytesMin, bytesMax, looksLike(bytes, at));
  return length;
}

export interface Cut {
  /** Complete frames in order, without their prefixes. Views into the input. */
  readonly frames: readonly Uint8Array[];
  /** Total size of the complete frames in bytes, including their length prefixes. */
  readonly consumed: number;
  /** Number of bytes needed to read the next frame, including its length prefix. 4 if the frame's length is not known yet. */
  readonly needed: number;
}

/**
 * Returns all complete frames at the start of `bytes`.
 * @throws {FrameError} if a frame has an invalid length, even if complete frames come before it.
 */
export function cutFrames(bytes: Uint8Array, bytesMax: number, bytesMin = REQUEST_BYTES_MIN): Cut {
  const frames: Uint8Array[] = [];
  let at = 0;
  let needed = FRAME_PREFIX_BYTES;
  for (;;) {
    const length = frameLength(bytes, at, bytesMax, bytesMin);
    if (length === null) break;
    const next = at + FRAME_PREFIX_BYTES + length;
    if (next > bytes.length) {
      needed = FRAME_PREFIX_BYTES + length;
      break;
    }
    frames.push(bytes.subarray(at + FRAME_PREFIX_BYTES, next));
    at = next;
  }
  return { frames, consumed: at, needed };
}

/**
 * Guesses from the first bytes whether the peer speaks TLS or HTTP instead of the Kafka protocol. TLS starts with a record type from 20 to
 * 23 and version 3.x. HTTP starts with a method name or "HTTP".
 */
function looksLike(bytes: Uint8Array, at: number): "TLS" | "HTTP" | null {
  const first = bytes[at]!;
  if (first >= 20 && first <= 23 && bytes[at + 1] === 3) return "TLS";
  const start = String.fromCharCode(...bytes.subarray(at, at + FRAME_PREFIX_BYTES));
  return /^(GET |PUT |POST|HEAD|DELE|OPTI|PATC|CONN|TRAC|PRI |HTTP)/.test(start) ? "HTTP" : null;
}
