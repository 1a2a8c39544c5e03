/**
 * Provides the buffers for appended batches, as a network connection does. Each buffer is overwritten with garbage when it is released, so
 * that a use after release shows up as corrupt data.
 */
import type { BufferRef } from "../../io/mod.ts";
import { Violation } from "../world.ts";

const GARBAGE = 0xee;

export class Frames {
  /** Number of buffers that are not released yet. */
  lent = 0;

  /** Returns a reference-counted handle for the buffer. The caller holds the first reference and must release it. */
  lend(bytes: Uint8Array): BufferRef {
    this.lent++;
    let count = 1;
    return {
      retain: () => {
        if (count === 0) throw new Violation("A buffer was retained after its release");
        count++;
      },
      release: () => {
        if (count === 0) throw new Violation("A buffer was released more often than it was retained");
        if (--count > 0) return;
        this.lent--;
        bytes.fill(GARBAGE);
      },
    };
  }
}
