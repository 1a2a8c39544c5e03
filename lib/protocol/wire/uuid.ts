/** Converts UUIDs between 16 bytes and Kafka's text form, unpadded URL-safe base64. */
import type { Uuid } from "../ids.ts";

export const UUID_BYTES = 16;
const UUID_CHARS = 22;
const ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
const NOT_BASE64 = 255;

const SEXTET_OF = new Uint8Array(128).fill(NOT_BASE64);
for (let i = 0; i < ALPHABET.length; i++) SEXTET_OF[ALPHABET.charCodeAt(i)] = i;

/** Undocumented Buffer method of Bun and Node.js that encodes base64url several times faster than a loop. Works on any Uint8Array. */
const base64urlSlice =
  (Buffer.prototype as unknown as { base64urlSlice(this: Uint8Array, start: number, end: number): string }).base64urlSlice;

/** Returns the text form of the 16 bytes at `at`. `bytes` must contain them all. */
export function readUuid(bytes: Uint8Array, at: number): Uuid {
  return base64urlSlice.call(bytes, at, at + UUID_BYTES) as Uuid;
}

/** Writes the 16 bytes of a UUID at `at`. Returns false if the text is not a UUID. Some bytes may have changed in that case. */
export function writeUuid(uuid: string, into: Uint8Array, at: number): boolean {
  if (uuid.length !== UUID_CHARS) return false;
  let bits = 0;
  let bitCount = 0;
  let seen = 0;
  for (let i = 0; i < UUID_CHARS; i++) {
    const sextet = SEXTET_OF[uuid.charCodeAt(i)] ?? NOT_BASE64;
    seen |= sextet;
    bits = (bits << 6) | sextet;
    bitCount += 6;
    if (bitCount >= 8) {
      bitCount -= 8;
      into[at++] = bits >> bitCount;
      bits &= (1 << bitCount) - 1;
    }
  }
  return seen < 64 && bits === 0;
}

/** Returns whether `text` is a UUID in Kafka's text form. */
export function isUuid(text: string): text is Uuid {
  return writeUuid(text, new Uint8Array(UUID_BYTES), 0);
}

/** Converts 16 bytes to a UUID. @throws {RangeError} for any other number of bytes. */
export function uuidFromBytes(bytes: Uint8Array): Uuid {
  if (bytes.length !== UUID_BYTES) throw new RangeError(`Cannot make a UUID: ${bytes.length} bytes, not ${UUID_BYTES}`);
  return readUuid(bytes, 0);
}

/** Converts a UUID to its 16 bytes. @throws {RangeError} if the text is not a UUID. */
export function uuidToBytes(uuid: Uuid): Uint8Array {
  const bytes = new Uint8Array(UUID_BYTES);
  if (!writeUuid(uuid, bytes, 0)) throw new RangeError(`Cannot read UUID "${uuid}": not 22 characters of URL-safe base64`);
  return bytes;
}
