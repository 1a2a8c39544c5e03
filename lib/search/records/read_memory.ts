/** Counts the batches that a search, a tail or a page of records reads and decompresses in the node's memory budget. */
import { type Call, clientOf, type Services } from "../../broker/mod.ts";

const MIB = 1024 * 1024;
/** Maximum size of a decompressed batch, because a small batch can decompress to a very large one (HAZARDS N5). */
export const DECOMPRESSED_BYTES_MAX = 16 * MIB;
/** Most batches are smaller than this, also when decompressed. */
const USUAL_BYTES_MAX = MIB;
/** Batches as they are in the log. */
const READ_BYTES = 2 * MIB;

const REUSED_BYTES_MIN = 64 * 1024;

/** Memory that the large reads of a search use again. With a new buffer for each read, garbage collection takes half of its time. */
export class ReadBuffer {
  #bytes: Uint8Array | undefined;
  #used = 0;

  readonly allocate = (length: number): Uint8Array => {
    if (length < REUSED_BYTES_MIN || this.#used + length > READ_BYTES) return new Uint8Array(length);
    return (this.#bytes ??= new Uint8Array(READ_BYTES)).subarray(this.#used, this.#used += length);
  };

  /** Allows later reads to overwrite all earlier ones. */
  reset(): void {
    this.#used = 0;
  }
}

/** A batch needs more memory than the job has reserved. */
export class NeedsMoreMemory extends Error {
  override readonly name = "NeedsMoreMemory";
}

/**
 * Runs a job that only reads, as soon as there is memory. If it throws `NeedsMoreMemory`, it runs again with more. Jobs that kept their
 * memory while they wait for more could block each other.
 * @param job receives the maximum size of a decompressed batch.
 * @throws {DeadlineExceeded}
 */
export async function withReadMemory<T>(
  { memory }: Pick<Services, "memory">,
  { caller, deadline }: Call,
  resultBytes: number,
  job: (unpackedBytesMax: number) => Promise<T>,
): Promise<T> {
  // zlib has its output twice while it joins the parts.
  const run = (bytesMax: number) =>
    memory.searches.run(clientOf(caller), READ_BYTES + 2 * bytesMax + resultBytes, deadline, () => job(bytesMax));
  try {
    return await run(USUAL_BYTES_MAX);
  } catch (error) {
    if (!(error instanceof NeedsMoreMemory)) throw error;
    return await run(DECOMPRESSED_BYTES_MAX);
  }
}
