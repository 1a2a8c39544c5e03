/** Measures how many bytes the disk alone can store durably. No broker that syncs its records can be much faster. */
import { mkdtemp, open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

const WRITE_BYTES = 4 << 20;
const WRITES = 25;

/** Appends the same data to several files at once, and syncs after each write. Returns the bytes per millisecond for one file. */
export async function syncedBytesPerMs(files: number): Promise<number> {
  const directory = await mkdtemp(join(tmpdir(), "bench-disk-"));
  const block = Buffer.alloc(WRITE_BYTES, 7);
  const append = async (name: number): Promise<void> => {
    await using file = await open(join(directory, String(name)), "w");
    for (let count = 0; count < WRITES; count++) {
      await file.write(block);
      await file.datasync();
    }
  };
  try {
    const began = performance.now();
    await Promise.all(Array.from({ length: files }, (_, name) => append(name)));
    return WRITES * WRITE_BYTES / (performance.now() - began);
  } finally {
    await rm(directory, { recursive: true });
  }
}
