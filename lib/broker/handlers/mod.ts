/** The handlers of all Kafka APIs that this broker answers, ordered by file name. ApiVersions advertises exactly these APIs. */
import type { AnyHandler } from "../handler.ts";
import { acls } from "./acls.ts";
import { addOffsetsToTxn } from "./add_offsets_to_txn.ts";
import { addPartitionsToTxn } from "./add_partitions_to_txn.ts";
import { alterConfigs } from "./alter_configs.ts";
import { alterReplicaLogDirs } from "./alter_replica_log_dirs.ts";
import { alterShareGroupOffsets } from "../../queues/handlers/alter_share_group_offsets.ts";
import { apiVersions } from "./api_versions.ts";
import { clientQuotas } from "./client_quotas.ts";
import { consumerGroupDescribe } from "./consumer_group_describe.ts";
import { consumerGroupHeartbeat } from "./consumer_group_heartbeat.ts";
import { createPartitions } from "./create_partitions.ts";
import { createTopics } from "./create_topics.ts";
import { delegationTokens } from "./delegation_tokens.ts";
import { deleteGroups } from "./delete_groups.ts";
import { deleteRecords } from "./delete_records.ts";
import { deleteShareGroupOffsets } from "../../queues/handlers/delete_share_group_offsets.ts";
import { deleteTopics } from "./delete_topics.ts";
import { describeCluster } from "./describe_cluster.ts";
import { describeConfigs } from "./describe_configs.ts";
import { describeGroups } from "./describe_groups.ts";
import { describeLogDirs } from "./describe_log_dirs.ts";
import { describeProducers } from "./describe_producers.ts";
import { describeQuorum } from "./describe_quorum.ts";
import { describeShareGroupOffsets } from "../../queues/handlers/describe_share_group_offsets.ts";
import { describeTopicPartitions } from "./describe_topic_partitions.ts";
import { electLeaders } from "./elect_leaders.ts";
import { endTxn } from "./end_txn.ts";
import { fetch } from "./fetch.ts";
import { findCoordinator } from "./find_coordinator.ts";
import { heartbeat } from "./heartbeat.ts";
import { incrementalAlterConfigs } from "./incremental_alter_configs.ts";
import { initProducerId } from "./init_producer_id.ts";
import { joinGroup } from "./join_group.ts";
import { leaveGroup } from "./leave_group.ts";
import { listConfigResources } from "./list_config_resources.ts";
import { listGroups } from "./list_groups.ts";
import { listOffsets } from "./list_offsets.ts";
import { metadata } from "./metadata.ts";
import { offsetCommit } from "./offset_commit.ts";
import { offsetDelete } from "./offset_delete.ts";
import { offsetFetch } from "./offset_fetch.ts";
import { offsetForLeaderEpoch } from "./offset_for_leader_epoch.ts";
import { partitionReassignments } from "./partition_reassignments.ts";
import { produce } from "./produce.ts";
import { raftVoters } from "./raft_voters.ts";
import { saslAuthenticate } from "./sasl_authenticate.ts";
import { saslHandshake } from "./sasl_handshake.ts";
import { scramCredentials } from "./scram_credentials.ts";
import { shareAcknowledge } from "../../queues/handlers/share_acknowledge.ts";
import { shareFetch } from "../../queues/handlers/share_fetch.ts";
import { shareGroupDescribe } from "../../queues/handlers/share_group_describe.ts";
import { shareGroupHeartbeat } from "../../queues/handlers/share_group_heartbeat.ts";
import { streamsGroupDescribe } from "./streams_group_describe.ts";
import { syncGroup } from "./sync_group.ts";
import { transactions } from "./transactions.ts";
import { txnOffsetCommit } from "./txn_offset_commit.ts";
import { unregisterBroker } from "./unregister_broker.ts";
import { updateFeatures } from "./update_features.ts";
import { writeTxnMarkers } from "./write_txn_markers.ts";

export const HANDLERS: readonly AnyHandler[] = [
  ...acls,
  addOffsetsToTxn,
  addPartitionsToTxn,
  alterConfigs,
  alterReplicaLogDirs,
  alterShareGroupOffsets,
  apiVersions(() => HANDLERS),
  ...clientQuotas,
  consumerGroupDescribe,
  consumerGroupHeartbeat,
  createPartitions,
  createTopics,
  ...delegationTokens,
  deleteGroups,
  deleteRecords,
  deleteShareGroupOffsets,
  deleteTopics,
  describeCluster,
  describeConfigs,
  describeGroups,
  describeLogDirs,
  describeProducers,
  describeQuorum,
  describeShareGroupOffsets,
  describeTopicPartitions,
  electLeaders,
  endTxn,
  fetch,
  findCoordinator,
  heartbeat,
  incrementalAlterConfigs,
  initProducerId,
  joinGroup,
  leaveGroup,
  listConfigResources,
  listGroups,
  listOffsets,
  metadata,
  offsetCommit,
  offsetDelete,
  offsetFetch,
  offsetForLeaderEpoch,
  ...partitionReassignments,
  produce,
  ...raftVoters,
  saslAuthenticate,
  saslHandshake,
  ...scramCredentials,
  shareAcknowledge,
  shareFetch,
  shareGroupDescribe,
  shareGroupHeartbeat,
  streamsGroupDescribe,
  syncGroup,
  ...transactions,
  txnOffsetCommit,
  unregisterBroker,
  updateFeatures,
  writeTxnMarkers,
];
