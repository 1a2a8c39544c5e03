/** Decodes text that is probably ASCII, such as names. This is much faster than TextDecoder. */

/** Undocumented Buffer method of Bun and Node.js that decodes Latin-1. Works on any Uint8Array. */
const latin1Slice = (Buffer.prototype as unknown as { latin1Slice(this: Uint8Array, start: number, end: number): string }).latin1Slice;

/** Returns the text in `bytes[start, end)`, or null if it contains other characters than ASCII. */
export function asciiText(bytes: Uint8Array, start: number, end: number): string | null {
  for (let i = start; i < end; i++) {
    if (bytes[i]! > 0x7f) return null;
  }
  return latin1Slice.call(bytes, start, end);
}
