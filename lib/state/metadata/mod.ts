/** The cluster metadata as a replicated state machine. */
export * from "./commands.ts";
export { decodeCommand, decodeReply, encodeCommand, encodeReply } from "./encoding/command_codec.ts";

export { hasTieredPartitions, isTiered } from "./bucket/decide_tiers.ts";
export { topicToDelete } from "./topics/decide_topics.ts";
export { deltaBetween } from "./delta.ts";
export { refusalOfRemoval } from "./nodes/decide_leaving.ts";
export { preferredElectionResult } from "./partitions/decide_leaders.ts";
export { bestLog, COMPARED_LOGS_MIN, comparedReplicas } from "./partitions/best_log.ts";
export { isDoubtful, mayElectPreferred } from "./partitions/leadership.ts";
export { hasPartitionsToHandOver, isNeeded, worksWithout } from "./partitions/full_disk.ts";
export { FEATURE_LEVELS, featureLevel, featureLevels } from "./features.ts";
export type * from "./image.ts";
export { RESCUE_WALL_MS, TERMS_MAX } from "./image.ts";
export { MetadataMachine } from "./machine.ts";
export {
  decodeIdAndLevel,
  decodeRecords,
  encodeRecords,
  levelOfRecord,
  type MetadataRecord,
  UnreadableMetadata,
} from "./encoding/records.ts";
export {
  isMoving,
  isUnderReplicated,
  mayEndMove,
  moveObstacle,
  newReplicas,
  originalReplicas,
  targetReplicas,
} from "./partitions/moves.ts";
export {
  allowLossCommand,
  allowsLoss,
  deletionProblem,
  isProtectedTopic,
  ONLY_REPLICA,
  recordDeletionProblem,
} from "./topics/protected_topics.ts";
export { type MetadataRules, PARTITIONS_PER_REQUEST_MAX } from "./rules.ts";
export { movesForReplicationFactor } from "./partitions/replication_factor.ts";
export { rescueRecords } from "./nodes/rescue.ts";
export { directoryIdOf, QUORUM_SIZE_CONFIG, refusalOfVoterChange } from "./nodes/decide_voters.ts";
export { stateChecksum } from "./encoding/checksum.ts";
export { decodeSnapshot, encodeSnapshot, snapshotHash, stateHash } from "./encoding/snapshot.ts";
export { MetadataState } from "./state.ts";
export * from "./version_level.ts";
export { isInternalTopic, topicNameProblem } from "./topics/topic_name.ts";
export { Spread } from "./partitions/spread.ts";
export { topicWithReplicaOn } from "./nodes/decide_nodes.ts";
