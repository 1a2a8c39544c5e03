/** Entry point of `messages`: all Kafka requests and responses, the records of `__consumer_offsets`, and the consumer protocol. */
import type { AnyApi } from "../schema/mod.ts";
import { AddOffsetsToTxn } from "./add_offsets_to_txn.ts";
import { AddPartitionsToTxn } from "./add_partitions_to_txn.ts";
import { AddRaftVoter } from "./add_raft_voter.ts";
import { AlterClientQuotas } from "./alter_client_quotas.ts";
import { AlterConfigs } from "./alter_configs.ts";
import { AlterPartitionReassignments } from "./alter_partition_reassignments.ts";
import { AlterReplicaLogDirs } from "./alter_replica_log_dirs.ts";
import { AlterShareGroupOffsets } from "./alter_share_group_offsets.ts";
import { AlterUserScramCredentials } from "./alter_user_scram_credentials.ts";
import { ApiVersions } from "./api_versions.ts";
import { ConsumerGroupDescribe } from "./consumer_group_describe.ts";
import { ConsumerGroupHeartbeat } from "./consumer_group_heartbeat.ts";
import { CreateAcls } from "./create_acls.ts";
import { CreateDelegationToken } from "./create_delegation_token.ts";
import { CreatePartitions } from "./create_partitions.ts";
import { CreateTopics } from "./create_topics.ts";
import { DeleteAcls } from "./delete_acls.ts";
import { DeleteGroups } from "./delete_groups.ts";
import { DeleteRecords } from "./delete_records.ts";
import { DeleteShareGroupOffsets } from "./delete_share_group_offsets.ts";
import { DeleteTopics } from "./delete_topics.ts";
import { DescribeAcls } from "./describe_acls.ts";
import { DescribeClientQuotas } from "./describe_client_quotas.ts";
import { DescribeCluster } from "./describe_cluster.ts";
import { DescribeConfigs } from "./describe_configs.ts";
import { DescribeDelegationToken } from "./describe_delegation_token.ts";
import { DescribeGroups } from "./describe_groups.ts";
import { DescribeLogDirs } from "./describe_log_dirs.ts";
import { DescribeProducers } from "./describe_producers.ts";
import { DescribeQuorum } from "./describe_quorum.ts";
import { DescribeShareGroupOffsets } from "./describe_share_group_offsets.ts";
import { DescribeTopicPartitions } from "./describe_topic_partitions.ts";
import { DescribeTransactions } from "./describe_transactions.ts";
import { DescribeUserScramCredentials } from "./describe_user_scram_credentials.ts";
import { ElectLeaders } from "./elect_leaders.ts";
import { EndTxn } from "./end_txn.ts";
import { ExpireDelegationToken } from "./expire_delegation_token.ts";
import { Fetch } from "./fetch.ts";
import { FindCoordinator } from "./find_coordinator.ts";
import { Heartbeat } from "./heartbeat.ts";
import { IncrementalAlterConfigs } from "./incremental_alter_configs.ts";
import { InitProducerId } from "./init_producer_id.ts";
import { JoinGroup } from "./join_group.ts";
import { LeaveGroup } from "./leave_group.ts";
import { ListConfigResources } from "./list_config_resources.ts";
import { ListGroups } from "./list_groups.ts";
import { ListOffsets } from "./list_offsets.ts";
import { ListPartitionReassignments } from "./list_partition_reassignments.ts";
import { ListTransactions } from "./list_transactions.ts";
import { Metadata } from "./metadata.ts";
import { OffsetCommit } from "./offset_commit.ts";
import { OffsetDelete } from "./offset_delete.ts";
import { OffsetFetch } from "./offset_fetch.ts";
import { OffsetForLeaderEpoch } from "./offset_for_leader_epoch.ts";
import { Produce } from "./produce.ts";
import { RemoveRaftVoter } from "./remove_raft_voter.ts";
import { RenewDelegationToken } from "./renew_delegation_token.ts";
import { SaslAuthenticate } from "./sasl_authenticate.ts";
import { SaslHandshake } from "./sasl_handshake.ts";
import { ShareAcknowledge } from "./share_acknowledge.ts";
import { ShareFetch } from "./share_fetch.ts";
import { ShareGroupDescribe } from "./share_group_describe.ts";
import { ShareGroupHeartbeat } from "./share_group_heartbeat.ts";
import { StreamsGroupDescribe } from "./streams_group_describe.ts";
import { SyncGroup } from "./sync_group.ts";
import { TxnOffsetCommit } from "./txn_offset_commit.ts";
import { UnregisterBroker } from "./unregister_broker.ts";
import { UpdateFeatures } from "./update_features.ts";
import { WriteTxnMarkers } from "./write_txn_markers.ts";

export * from "./add_offsets_to_txn.ts";
export * from "./add_partitions_to_txn.ts";
export * from "./add_raft_voter.ts";
export * from "./alter_client_quotas.ts";
export * from "./alter_configs.ts";
export * from "./alter_partition_reassignments.ts";
export * from "./alter_replica_log_dirs.ts";
export * from "./alter_share_group_offsets.ts";
export * from "./alter_user_scram_credentials.ts";
export * from "./api_versions.ts";
export * from "./consumer_group_describe.ts";
export * from "./consumer_group_heartbeat.ts";
export * from "./consumer_group_records.ts";
export * from "./consumer_offsets.ts";
export * from "./consumer_protocol.ts";
export * from "./create_acls.ts";
export * from "./create_delegation_token.ts";
export * from "./create_partitions.ts";
export * from "./create_topics.ts";
export * from "./delete_acls.ts";
export * from "./delete_groups.ts";
export * from "./delete_records.ts";
export * from "./delete_share_group_offsets.ts";
export * from "./delete_topics.ts";
export * from "./describe_acls.ts";
export * from "./describe_client_quotas.ts";
export * from "./describe_cluster.ts";
export * from "./describe_configs.ts";
export * from "./describe_delegation_token.ts";
export * from "./describe_groups.ts";
export * from "./describe_log_dirs.ts";
export * from "./describe_producers.ts";
export * from "./describe_quorum.ts";
export * from "./describe_share_group_offsets.ts";
export * from "./describe_topic_partitions.ts";
export * from "./describe_transactions.ts";
export * from "./describe_user_scram_credentials.ts";
export * from "./elect_leaders.ts";
export * from "./end_txn.ts";
export * from "./expire_delegation_token.ts";
export * from "./fetch.ts";
export * from "./find_coordinator.ts";
export * from "./heartbeat.ts";
export * from "./incremental_alter_configs.ts";
export * from "./init_producer_id.ts";
export * from "./join_group.ts";
export * from "./leave_group.ts";
export * from "./list_config_resources.ts";
export * from "./list_groups.ts";
export * from "./list_offsets.ts";
export * from "./list_partition_reassignments.ts";
export * from "./list_transactions.ts";
export * from "./metadata.ts";
export * from "./offset_commit.ts";
export * from "./offset_delete.ts";
export * from "./offset_fetch.ts";
export * from "./offset_for_leader_epoch.ts";
export * from "./produce.ts";
export * from "./remove_raft_voter.ts";
export * from "./renew_delegation_token.ts";
export * from "./sasl_authenticate.ts";
export * from "./sasl_handshake.ts";
export * from "./share_acknowledge.ts";
export * from "./share_fetch.ts";
export * from "./share_group_describe.ts";
export * from "./share_group_heartbeat.ts";
export * from "./share_group_records.ts";
export * from "./streams_group_describe.ts";
export * from "./sync_group.ts";
export * from "./transaction_state.ts";
export * from "./txn_offset_commit.ts";
export * from "./unregister_broker.ts";
export * from "./update_features.ts";
export * from "./write_txn_markers.ts";

/** All declared APIs, ordered by key. The broker supports those that have a handler. */
export const APIS: readonly AnyApi[] = [
  Produce,
  Fetch,
  ListOffsets,
  Metadata,
  OffsetCommit,
  OffsetFetch,
  FindCoordinator,
  JoinGroup,
  Heartbeat,
  LeaveGroup,
  SyncGroup,
  DescribeGroups,
  ListGroups,
  SaslHandshake,
  ApiVersions,
  CreateTopics,
  DeleteTopics,
  DeleteRecords,
  InitProducerId,
  OffsetForLeaderEpoch,
  AddPartitionsToTxn,
  AddOffsetsToTxn,
  EndTxn,
  WriteTxnMarkers,
  TxnOffsetCommit,
  DescribeAcls,
  CreateAcls,
  DeleteAcls,
  DescribeConfigs,
  AlterConfigs,
  AlterReplicaLogDirs,
  DescribeLogDirs,
  SaslAuthenticate,
  CreatePartitions,
  CreateDelegationToken,
  RenewDelegationToken,
  ExpireDelegationToken,
  DescribeDelegationToken,
  DeleteGroups,
  ElectLeaders,
  IncrementalAlterConfigs,
  AlterPartitionReassignments,
  ListPartitionReassignments,
  OffsetDelete,
  DescribeClientQuotas,
  AlterClientQuotas,
  DescribeUserScramCredentials,
  AlterUserScramCredentials,
  DescribeQuorum,
  UpdateFeatures,
  DescribeCluster,
  DescribeProducers,
  UnregisterBroker,
  DescribeTransactions,
  ListTransactions,
  ConsumerGroupHeartbeat,
  ConsumerGroupDescribe,
  ListConfigResources,
  DescribeTopicPartitions,
  ShareGroupHeartbeat,
  ShareGroupDescribe,
  ShareFetch,
  ShareAcknowledge,
  AddRaftVoter,
  RemoveRaftVoter,
  StreamsGroupDescribe,
  DescribeShareGroupOffsets,
  AlterShareGroupOffsets,
  DeleteShareGroupOffsets,
];
