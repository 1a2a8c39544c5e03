/**
 * CRC-32C (Castagnoli), the checksum of record batches and of the WAL. Short inputs use a lookup table, longer ones a native module.
 *
 * The native module takes about 10 ms to load, so it is loaded only after the process has checksummed 32 KiB. If loading fails, for example
 * because the temporary directory is read-only, all inputs use the table, which is several times slower.
 */
import { createRequire } from "node:module";
import { once } from "../../base/mod.ts";

type Checksum = (bytes: Uint8Array, seed: number) => number;

/** Minimum input size for the native module. For shorter inputs the lookup table is faster. */
const NATIVE_MIN_BYTES = 512;
/** The native module is loaded only after this many bytes have been checksummed in JavaScript, because loading it is slow. */
const BEFORE_NATIVE_BYTES = 32 * 1024;
const POLYNOMIAL = 0x82f63b78;

/** Eight tables of 256 entries ("slicing by 8"). Table k holds the checksum of each byte value followed by k zero bytes. */
const table = new Int32Array(8 * 256);
for (let n = 0; n < 256; n++) {
  let crc = n;
  for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1;
  table[n] = crc;
}
for (let n = 256; n < table.length; n++) table[n] = (table[n - 256]! >>> 8) ^ table[table[n - 256]! & 0xff]!;

/** A WebAssembly module with one function that has a SIMD variable. On x86, V8 accepts it only if the processor has SSE 4. */
const SIMD_MODULE = Uint8Array.of(0, 97, 115, 109, 1, 0, 0, 0, 1, 4, 1, 96, 0, 0, 3, 2, 1, 0, 10, 6, 1, 4, 1, 1, 123, 11);

/** Loads the native module in Node.js and Deno. Unlike Bun, they also run on processors without SSE 4, where the module would crash. */
function importNative(): unknown {
  if (!WebAssembly.validate(SIMD_MODULE)) throw new Error("The processor has no SSE 4 instructions");
  return createRequire(import.meta.url)("@node-rs/crc32");
}

const loaded = once((): { readonly checksum: Checksum; readonly refusal: string | null } => {
  try {
    // Bun's compiler embeds the native library only if `require` is called directly. Node.js and Deno have no global `require`.
    const native = typeof require === "function" ? require("@node-rs/crc32") : importNative();
    return { checksum: (native as typeof import("@node-rs/crc32")).crc32c, refusal: null };
  } catch (error) {
    return { checksum: (bytes, seed) => byTable(bytes, 0, bytes.length, seed), refusal: String(error) };
  }
});
const budget = { left: BEFORE_NATIVE_BYTES };

/** Returns why checksums use the slow fallback, or null if the native module works. Loads the module to find out. */
export const slowChecksums = (): string | null => loaded().refusal;

/**
 * Returns the checksum of `bytes[start, end)` as an unsigned integer.
 * @param seed checksum of the preceding data, to compute a checksum in several steps.
 */
export function crc32c(bytes: Uint8Array, start = 0, end = bytes.length, seed = 0): number {
  const length = end - start;
  if (length < NATIVE_MIN_BYTES) return byTable(bytes, start, end, seed);
  if (budget.left > 0) {
    budget.left -= length;
    if (budget.left > 0) return byTable(bytes, start, end, seed);
  }
  return loaded().checksum(start === 0 && end === bytes.length ? bytes : bytes.subarray(start, end), seed);
}

function byTable(bytes: Uint8Array, start: number, end: number, seed: number): number {
  let crc = ~seed;
  let i = start;
  for (; i + 8 <= end; i += 8) {
    crc ^= bytes[i]! | bytes[i + 1]! << 8 | bytes[i + 2]! << 16 | bytes[i + 3]! << 24;
    crc = table[0x700 + (crc & 0xff)]! ^ table[0x600 + (crc >>> 8 & 0xff)]! ^ table[0x500 + (crc >>> 16 & 0xff)]! ^
      table[0x400 + (crc >>> 24)]! ^ table[0x300 + bytes[i + 4]!]! ^ table[0x200 + bytes[i + 5]!]! ^ table[0x100 + bytes[i + 6]!]! ^
      table[bytes[i + 7]!]!;
  }
  for (; i < end; i++) crc = (crc >>> 8) ^ table[(crc ^ bytes[i]!) & 0xff]!;
  return ~crc >>> 0;
}
