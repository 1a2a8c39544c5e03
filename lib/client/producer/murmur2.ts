/**
 * Maps keys to partitions exactly like the Java client: 32-bit murmur2 of the key, without its sign bit, modulo the number of partitions.
 */

const SEED = 0x9747b28c;
const M = 0x5bd1e995;
const R = 24;

/** Returns the hash of `bytes[from, to)` as a signed 32-bit integer. */
export function murmur2(bytes: Uint8Array, from = 0, to = bytes.length): number {
  const length = to - from;
  let h = SEED ^ length;
  let at = from;
  for (; to - at >= 4; at += 4) {
    let k = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
    k = Math.imul(k, M);
    k ^= k >>> R;
    h = Math.imul(h, M) ^ Math.imul(k, M);
  }
  const rest = to - at;
  if (rest >= 3) h ^= bytes[at + 2]! << 16;
  if (rest >= 2) h ^= bytes[at + 1]! << 8;
  if (rest >= 1) h = Math.imul(h ^ bytes[at]!, M);
  h = Math.imul(h ^ (h >>> 13), M);
  return h ^ (h >>> 15);
}

/** Returns the partition for a hash. To match the Java client, clears the sign bit instead of taking the absolute value. */
export const partitionOfHash = (hash: number, partitions: number): number => (hash & 0x7fffffff) % partitions;
