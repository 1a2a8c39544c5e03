/**
 * The format of a manifest: blocks of JSON, each after its size (int32), and a CRC-32C of them all (int32). The first block is the header.
 * The others are arrays of changes, compressed with LZ4. Blocks keep each turn of the event loop short.
 */
import { type Io, nextTurn } from "../../io/mod.ts";
import { compress, crc32c, decompress, readInt32, writeInt32 } from "../../protocol/mod.ts";
import type { Change, ManifestHeader } from "../catalog/types.ts";
import { BucketUnusable } from "../errors.ts";

const FORMAT = 1;
const BLOCK_CHANGES = 2_000;
const BLOCK_BYTES_MAX = 256 * 1024 * 1024;
const INT32_BYTES = 4;

export const encodeJson = (value: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(value));
export const decodeJson = (bytes: Uint8Array): unknown => JSON.parse(new TextDecoder().decode(bytes));

/** The position of the header in a manifest. */
export const HEADER_AT = INT32_BYTES;
export const encodeHeader = (header: ManifestHeader): Uint8Array => encodeJson({ format: FORMAT, ...header });
/** Tells two manifests with the same number apart. */
export const checksumOf = (header: ManifestHeader): number => crc32c(encodeHeader(header));

export interface Manifest {
  readonly header: ManifestHeader;
  readonly blocks: readonly Uint8Array[];
}

/** The changes must stay the same until this resolves. */
export async function encodeManifest(io: Io, header: ManifestHeader, changes: Iterable<Change>): Promise<Uint8Array> {
  const blocks = [encodeHeader(header)];
  const block: Change[] = [];
  const endBlock = () => blocks.push(compress("lz4", encodeJson(block.splice(0))));
  for (const change of changes) {
    if (block.push(change) < BLOCK_CHANGES) continue;
    endBlock();
    await nextTurn(io);
  }
  endBlock();
  const bytes = new Uint8Array(blocks.reduce((sum, { length }) => sum + INT32_BYTES + length, INT32_BYTES));
  let at = 0;
  for (const one of blocks) {
    writeInt32(bytes, at, one.length);
    bytes.set(one, at + INT32_BYTES);
    at += INT32_BYTES + one.length;
  }
  writeInt32(bytes, at, crc32c(bytes, 0, at));
  return bytes;
}

/** Returns null if the bytes are missing, damaged, or those of another manifest. @throws {BucketUnusable} if the format is too new. */
export function decodeManifest(number: number, bytes: Uint8Array | null): Manifest | null {
  const end = (bytes?.length ?? 0) - INT32_BYTES;
  if (bytes === null || end <= INT32_BYTES || readInt32(bytes, end) !== (crc32c(bytes, 0, end) | 0)) return null;
  const blocks: Uint8Array[] = [];
  for (let at = 0, size; at < end; at += INT32_BYTES + size) {
    size = readInt32(bytes, at) >>> 0;
    blocks.push(bytes.subarray(at + INT32_BYTES, at + INT32_BYTES + size));
  }
  const { format, ...header } = decodeJson(blocks.shift()!) as ManifestHeader & { readonly format: number };
  if (format !== FORMAT) {
    throw new BucketUnusable(`Cannot read manifest ${number}: a newer version of Barnabas has written it. Use that version`);
  }
  return header.number === number ? { header, blocks } : null;
}

export async function forEachChange(io: Io, { blocks }: Manifest, visit: (change: Change) => void): Promise<void> {
  for (const block of blocks) {
    for (const change of decodeJson(decompress("lz4", block, BLOCK_BYTES_MAX)) as readonly Change[]) visit(change);
    await nextTurn(io);
  }
}
