/** The handlers of the Kafka APIs that belong to no feature, ordered by file name. */
import { APIS, ApiVersions } from "../../protocol/mod.ts";
import type { AnyHandler } from "../handler.ts";
import { acls } from "./acls.ts";
import { addOffsetsToTxn } from "./add_offsets_to_txn.ts";
import { addPartitionsToTxn } from "./add_partitions_to_txn.ts";
import { alterConfigs } from "./alter_configs.ts";
import { alterReplicaLogDirs } from "./alter_replica_log_dirs.ts";
import { apiVersions } from "./api_versions.ts";
import { clientQuotas } from "./client_quotas.ts";
import { consumerGroupDescribe } from "./consumer_group_describe.ts";
import { consumerGroupHeartbeat } from "./consumer_group_heartbeat.ts";
import { createPartitions } from "./create_partitions.ts";
import { createTopics } from "./create_topics.ts";
import { delegationTokens } from "./delegation_tokens.ts";
import { deleteGroups } from "./delete_groups.ts";
import { deleteRecords } from "./delete_records.ts";
import { deleteTopics } from "./delete_topics.ts";
import { describeCluster } from "./describe_cluster.ts";
import { describeConfigs } from "./describe_configs.ts";
import { describeGroups } from "./describe_groups.ts";
import { describeLogDirs } from "./describe_log_dirs.ts";
import { describeProducers } from "./describe_producers.ts";
import { describeQuorum } from "./describe_quorum.ts";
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
  apiVersions(() => HANDLERS),
  ...clientQuotas,
  consumerGroupDescribe,
  consumerGroupHeartbeat,
  createPartitions,
  createTopics,
  ...delegationTokens,
  deleteGroups,
  deleteRecords,
  deleteTopics,
  describeCluster,
  describeConfigs,
  describeGroups,
  describeLogDirs,
  describeProducers,
  describeQuorum,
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
  streamsGroupDescribe,
  syncGroup,
  ...transactions,
  txnOffsetCommit,
  unregisterBroker,
  updateFeatures,
  writeTxnMarkers,
];

/** Returns `HANDLERS` together with those of features. ApiVersions then advertises all of them that Kafka has too. */
export function handlersWith(added: readonly AnyHandler[]): readonly AnyHandler[] {
  const all = [...HANDLERS, ...added];
  const advertised = all.filter(({ api }) => APIS.some(({ key }) => key === api.key));
  return all.map((one) => one.api === ApiVersions ? apiVersions(() => advertised) : one);
}
