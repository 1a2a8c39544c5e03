/** Reads a stream of unknown length into memory. Loaded on first use, because Node.js loads web streams slowly. */
import { LimitedBytesTransformStream } from "@std/streams/limited-bytes-transform-stream";
import { toArrayBuffer } from "@std/streams/to-array-buffer";

/** Bun's type declarations lack `from`. */
const Streams = ReadableStream as unknown as { from(source: AsyncIterable<Uint8Array>): ReadableStream<Uint8Array> };

/** Stops reading and throws the result of `tooLarge` after more than `bytesMax`. */
export async function readWhole(
  source: AsyncIterable<Uint8Array>,
  bytesMax: number,
  tooLarge: () => Error,
): Promise<Uint8Array<ArrayBuffer>> {
  const limit = new LimitedBytesTransformStream(bytesMax, { error: true });
  try {
    return new Uint8Array(await toArrayBuffer(Streams.from(source).pipeThrough(limit)));
  } catch (error) {
    throw error instanceof RangeError ? tooLarge() : error;
  }
}
