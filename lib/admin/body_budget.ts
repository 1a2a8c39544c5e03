/** Limits the memory of request bodies. A request keeps its body while it waits for the parser, which can take seconds. */
import { RegistryError } from "../registry/state/mod.ts";
import { readWithinLimit } from "./v1/body.ts";

const TOTAL_BYTES_MAX = 16 * 1024 * 1024;
/** Bodies up to this size do not count, so that large ones cannot lock out usual schemas. */
const SMALL_BYTES_MAX = 32 * 1024;

/** Returns null if the body is too large. @throws {RegistryError} if other requests have used up the budget. */
export type ReadBody = () => Promise<Uint8Array | null>;

export class BodyBudget {
  #usedBytes = 0;

  /** Counts the bytes of the body from their arrival until `handle` ends. */
  async run<T>(request: Request, handle: (readBody: ReadBody) => Promise<T>): Promise<T> {
    let ownBytes = 0;
    // Chunks can still arrive after a timeout.
    let hasEnded = false;
    const count = (length: number): void => {
      if (length <= SMALL_BYTES_MAX) return;
      if (hasEnded || this.#usedBytes + length - ownBytes > TOTAL_BYTES_MAX) {
        throw new RegistryError("unavailable", "The schema registry has too many large requests: retry in a moment");
      }
      this.#usedBytes += length - ownBytes;
      ownBytes = length;
    };
    try {
      return await handle(() => readWithinLimit(request, count));
    } finally {
      hasEnded = true;
      this.#usedBytes -= ownBytes;
    }
  }
}
