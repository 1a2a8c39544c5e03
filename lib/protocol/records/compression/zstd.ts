/**
 * Checks the framing of zstd data (RFC 8878). node:zlib ignores a truncated last frame, bytes after the last frame, and some wrong content
 * sizes. Java or librdkafka consumers fail on such data.
 */
import { CorruptRecords } from "../errors.ts";

const MAGIC = 0xfd2fb528;
/** Magic number of skippable frames, without its lowest four bits. */
const SKIPPABLE_MAGIC = 0x184d2a5;
const FLAG = { checksum: 4, singleSegment: 0x20 } as const;
const DICTIONARY_ID_BYTES = [0, 1, 2, 4];
/** Type of a block that repeats one byte. */
const RLE_BLOCK = 1;
/** Descriptor of a window of 128 MiB. Streaming decoders accept a larger window only if the whole frame happens to be in their buffer. */
const WINDOW_DESCRIPTOR_MAX = 0x88;

const corrupt = (why: string) => new CorruptRecords(`Cannot decompress zstd: ${why}`);

/** Checks that `bytes` are complete frames, and that their content sizes add up to `outputBytes`. @throws {CorruptRecords} */
export function checkZstdFrames(bytes: Uint8Array, outputBytes: number): void {
  let at = 0;
  const skip = (count: number): void => {
    at += count;
    if (at > bytes.length) throw corrupt("the last frame is truncated");
  };
  const readUint = (count: number): number => {
    skip(count);
    let value = 0;
    for (let back = 1; back <= count; back++) value = value * 256 + bytes[at - back]!;
    return value;
  };
  let declaredBytes = 0;
  let hasUnknownSize = false;
  while (at < bytes.length) {
    const magic = readUint(4);
    if (magic >>> 4 === SKIPPABLE_MAGIC) {
      skip(readUint(4));
      continue;
    }
    if (magic !== MAGIC) throw corrupt("other data follows the last frame");
    const flags = readUint(1);
    const isSingleSegment = (flags & FLAG.singleSegment) !== 0;
    if (!isSingleSegment && readUint(1) > WINDOW_DESCRIPTOR_MAX) throw corrupt("the window is larger than 128 MiB");
    skip(DICTIONARY_ID_BYTES[flags & 3]!);
    const sizeBytes = flags >> 6 === 0 ? Number(isSingleSegment) : 1 << (flags >> 6);
    declaredBytes += readUint(sizeBytes) + (sizeBytes === 2 ? 256 : 0);
    hasUnknownSize ||= sizeBytes === 0;
    for (let isLast = false; !isLast;) {
      const block = readUint(3);
      isLast = (block & 1) === 1;
      skip((block >> 1 & 3) === RLE_BLOCK ? 1 : block >> 3);
    }
    if (flags & FLAG.checksum) skip(4);
  }
  if (hasUnknownSize && declaredBytes > 0) throw corrupt("only some frames declare a content size, so the sizes cannot be checked");
  if (!hasUnknownSize && declaredBytes !== outputBytes) throw corrupt(`the content has ${outputBytes} bytes, expected ${declaredBytes}`);
}
