/** Refuses a cluster whose version level is below the first one that this executable supports (decision 100). */
import { ZERO_UUID } from "../protocol/mod.ts";
import { decodeIdAndLevel, type MetadataImage, MetadataState, storedVersionLevel, VERSION_LEVELS } from "../state/mod.ts";
import { DataDirectoryRefused, type RaftStore, UPGRADE_ADVICE } from "../storage/mod.ts";

/** @throws {DataDirectoryRefused} */
export function refuseOldLevel(directory: string, image: MetadataImage): void {
  const level = storedVersionLevel(image);
  if (image.clusterId === ZERO_UUID || level >= VERSION_LEVELS.first) return;
  const why = `its cluster has version level ${level}, and this version needs ${VERSION_LEVELS.first}`;
  // An old cluster lists a node that joins before the node can see the level. The upgrade would wait for that node.
  const leave = image.nodes.size > 1 ? '. If this node has only just joined, first remove it with "barnabas cluster remove ID"' : "";
  throw new DataDirectoryRefused(`Cannot use data directory "${directory}": ${why}. ${UPGRADE_ADVICE}${leave}`);
}

/** Refuses a stored Raft log that never reaches the first level. @throws {DataDirectoryRefused} @throws {UnreadableMetadata} */
export function refuseOldLog(directory: string, { hardState, snapshot, entries }: RaftStore["recovered"]): void {
  // A learner may have only the start of the log. It is checked when it has caught up.
  if (hardState?.learnerId !== undefined) return;
  const state = new MetadataState();
  const commands = entries.filter(({ kind }) => kind === "command");
  for (const { data } of snapshot === null ? commands : [snapshot, ...commands]) {
    for (const record of decodeIdAndLevel(data)) state.replay(record);
    if (storedVersionLevel(state) >= VERSION_LEVELS.first) return;
  }
  refuseOldLevel(directory, state);
}
