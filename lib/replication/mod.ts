/** The partitions that this node hosts, and their replication to other nodes. */
export { RecordsNotDeletable } from "./errors.ts";
export type { FollowerLag } from "./leader/follower_lags.ts";
export { LocalPartition } from "./partition/partition.ts";
export { type VerifyPart, verifyPart } from "./comparison/verification.ts";
export { ReplicaReceiver } from "./follower/receiver.ts";
export type { InSyncController } from "./leader/in_sync_changes.ts";
export { Replicator } from "./replicator.ts";
export type { SenderSettings } from "./leader/sender.ts";
export { ReplicaSet, type ReplicaSetDependencies, type SettingsOf } from "./replica_set.ts";
export type { AppendOptions, AppendResult, Partition, PartitionRead, Partitions, Reader, ReadRequest, RecordError } from "./types.ts";
export { copyRates } from "./leader/copy_throttle.ts";
