/** The Raft consensus algorithm as a step function without I/O. */
export * from "./types.ts";
export { Raft } from "./raft.ts";
export { defaultRaftSettings, type RaftSettings } from "./settings.ts";
export { CommittedEntryLost, type RaftOptions } from "./state.ts";
