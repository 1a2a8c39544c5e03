/**
 * Compresses and decompresses record data. All decoders limit their output before they allocate memory (HAZARDS N5). gzip and zstd use
 * node:zlib, because Bun's own functions cannot limit their output. node:zlib is slow to load, so it is loaded on first use.
 */
import { createRequire } from "node:module";
import { once } from "../../../base/mod.ts";
import type { CompressionType } from "../batch.ts";
import { CompressionUnavailable, CorruptRecords, DecompressionLimitExceeded } from "../errors.ts";
import { gunzipOneMember } from "./gzip.ts";
import { compressLz4, decompressLz4 } from "./lz4.ts";
import { compressSnappy, decompressSnappy } from "./snappy.ts";
import { checkZstdFrames } from "./zstd.ts";

const zlib = once(() => createRequire(import.meta.url)("node:zlib") as typeof import("node:zlib"));

/** Checks that the runtime supports the compression type. @throws {CompressionUnavailable} for zstd in Node.js before 22.15. */
export function requireCompression(codec: CompressionType): void {
  if (codec === "zstd" && typeof zlib().zstdCompressSync !== "function") {
    throw new CompressionUnavailable("Cannot use zstd: this version of Node.js lacks it. Use 22.15 or newer");
  }
}

/** Converts a Buffer to a plain Uint8Array without copying, so that all compression types return the same class. */
const plain = ({ buffer, byteOffset, length }: Uint8Array): Uint8Array => new Uint8Array(buffer, byteOffset, length);

export function compress(codec: CompressionType, bytes: Uint8Array): Uint8Array {
  switch (codec) {
    case "none":
      return bytes;
    case "gzip":
      return plain(zlib().gzipSync(bytes));
    case "snappy":
      return compressSnappy(bytes);
    case "lz4":
      return compressLz4(bytes);
    case "zstd":
      requireCompression(codec);
      return plain(zlib().zstdCompressSync(bytes));
  }
}

/** Converts an error of node:zlib to `DecompressionLimitExceeded` or `CorruptRecords`. */
function translated(codec: string, maxOutputBytes: number, cause: unknown): Error {
  if (cause instanceof CorruptRecords) return cause;
  const code = (cause as { code?: unknown }).code;
  if (code === "ERR_BUFFER_TOO_LARGE") return new DecompressionLimitExceeded(codec, maxOutputBytes);
  return new CorruptRecords(`Cannot decompress ${codec}: the stream is malformed`, { cause });
}

/**
 * Decompresses record data. Without `strict`, a truncated zstd stream can return short or empty output without an error, so the caller must
 * check the number of records.
 * @param strict whether to reject data that Java or librdkafka consumers cannot read. For a batch that is stored as sent.
 * @throws {CorruptRecords} @throws {DecompressionLimitExceeded}
 */
export function decompress(codec: CompressionType, bytes: Uint8Array, maxOutputBytes: number, strict = false): Uint8Array {
  switch (codec) {
    case "none":
      return bytes;
    case "snappy":
      return decompressSnappy(bytes, maxOutputBytes, strict);
    case "lz4":
      return decompressLz4(bytes, maxOutputBytes, strict);
    case "gzip":
    case "zstd":
      requireCompression(codec);
      try {
        // Node.js has `crc32` since 20.15.
        if (strict && codec === "gzip" && "crc32" in zlib()) return plain(gunzipOneMember(zlib(), bytes, maxOutputBytes));
        const output = (codec === "gzip" ? zlib().gunzipSync : zlib().zstdDecompressSync)(bytes, { maxOutputLength: maxOutputBytes });
        if (strict && codec === "zstd") checkZstdFrames(bytes, output.length);
        return plain(output);
      } catch (cause) {
        throw translated(codec, maxOutputBytes, cause);
      }
  }
}

/** Asynchronous version of `decompress`, which runs gzip and zstd on the thread pool. Call it through `io.cpu.run`. */
export function decompressAsync(codec: CompressionType, bytes: Uint8Array, maxOutputBytes: number): Promise<Uint8Array> {
  if (codec !== "gzip" && codec !== "zstd") return Promise.resolve().then(() => decompress(codec, bytes, maxOutputBytes));
  return new Promise((resolve, reject) => {
    const done = (error: Error | null, output: Uint8Array) => {
      if (error) reject(translated(codec, maxOutputBytes, error));
      else resolve(plain(output));
    };
    const options = { maxOutputLength: maxOutputBytes };
    if (codec === "gzip") return zlib().gunzip(bytes, options, done);
    requireCompression(codec);
    zlib().zstdDecompress(bytes, options, done);
  });
}
