/** The storage suite has no leader that moves the log start of the partitions that the node follows. */
import type { NodeStorage } from "../../storage/mod.ts";

/** Lets followed logs apply retention by themselves, which has the same effect on their files. Call this after opening partitions. */
export function retainAlone(storage: NodeStorage): void {
  for (const log of storage.logs()) log.replication = null;
}
