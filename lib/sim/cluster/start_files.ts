/** Damages the files that a node reads when it starts. No process may be running. */
import { FRAME_ALIGNMENT, FRAME_HEADER_BYTES, readFrameHeader } from "../../storage/mod.ts";
import { DIRECTORY } from "../broker/supervised_node.ts";
import type { PageCacheDisk } from "../disk/disk.ts";

const START_FILE = /\.wal$|\/(?:checkpoint|peers|nodes|meta\.json|raft\/state|raft\/snapshot)$/;

export function damageStartFiles(disk: PageCacheDisk, kind: "startFileRot" | "lastFrameRot" | "lostCheckpoint"): void {
  if (kind === "startFileRot") return disk.flipBit((path) => START_FILE.test(path));
  const files = new Map(disk.copyFiles());
  if (kind === "lostCheckpoint") files.delete(`${DIRECTORY}/checkpoint`);
  else {
    const frame = lastFrameOf(files);
    if (frame === null) return;
    const draws = disk.world.draws("last frame");
    if (draws.chance(0.5)) frame.fill(0);
    else frame[draws.below(frame.length)]! ^= 1 << draws.below(8);
  }
  disk.restoreFiles(files);
  disk.world.coveragePoint(`sim.${kind}`);
}

/** Returns a view of the frame with the highest sequence number. */
function lastFrameOf(files: ReadonlyMap<string, Uint8Array>): Uint8Array | null {
  let last: { readonly sequence: number; readonly bytes: Uint8Array } | null = null;
  for (const [path, bytes] of files) {
    for (let at = 0; path.endsWith(".wal") && at < bytes.length; at += FRAME_ALIGNMENT) {
      const header = readFrameHeader(bytes, at);
      if (header === null || header.sequence <= (last?.sequence ?? 0)) continue;
      last = { sequence: header.sequence, bytes: bytes.subarray(at, at + FRAME_HEADER_BYTES + header.entriesBytes + header.batchesBytes) };
    }
  }
  return last?.bytes ?? null;
}
