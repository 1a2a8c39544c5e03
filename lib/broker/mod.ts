/** Public interface of the module `broker`: the Kafka listeners and the handlers of all APIs. */
export { auditChange, auditDenial } from "./security/access/audit.ts";
export { Authorizer } from "./security/access/authorizer.ts";
export { guarded } from "./security/access/guard.ts";
export { asSubscriber, checkedByHandler, denial, maySee, onGroup, perItem, topicDenial, whole } from "./security/access/rules.ts";
export { AdvertisedCheck } from "./metadata/advertised_check.ts";
export { ANONYMOUS, type Call, type Caller, clientOf, EMBEDDING_CALLER, NO_ADDRESS, NODE_CALLER } from "./call.ts";
export { groupWriteError, isUnexpected, kafkaErrorOf, shareFetchError } from "./error_mapping.ts";
export type { ConnectionState } from "./connections/connection.ts";
export { deleteRecordsBefore } from "./operations/delete_records.ts";
export { describeDisk } from "./operations/describe_disk.ts";
export { FAULT_DELAY_MS_MAX, faultProblem } from "./faults/check.ts";
export { expectedHits, type FaultOwner, FaultSet, missedText, RequestFault, TOO_MANY_FAULTS } from "./faults/fault_set.ts";
export type { FaultApi, FaultHit, FaultOptions } from "./faults/types.ts";
export { FetchBudget } from "./fetch/fetch_budget.ts";
export { DelayedFetches } from "./fetch/delayed_fetches.ts";
export { FETCH_SESSION_LIMITS, FetchSessions } from "./fetch/fetch_session.ts";
export { Forwarding } from "./forwarding/forwarding.ts";
export { IncomingRequests } from "./forwarding/incoming.ts";
export { NodeRequests } from "./forwarding/node_requests.ts";
export { OutgoingRequests } from "./forwarding/outgoing.ts";
export { remoteMarkers } from "./forwarding/remote_markers.ts";
export { HANDLERS, handlersWith } from "./handlers/mod.ts";
export { OWN_HANDLERS } from "./transfer/mod.ts";
export { confirmLeadership, type Leadership, leadershipOf } from "./operations/leadership.ts";
export { leaderOf, ledPartition, type PartitionName } from "./operations/led_partition.ts";
export { type BrokerLimits, DEFAULT_LIMITS } from "./connections/limits.ts";
export { KafkaServer, type KafkaServerOptions, type KafkaServerStats } from "./connections/listener.ts";
export { groupsIn, NO_GROUPS } from "./security/login/groups.ts";
export { Logins } from "./security/login/logins.ts";
export type { Identity, LoggedIn, LoginFailure, LoginResult } from "./security/login/types.ts";
export { createFirstUser, PASSWORD_LENGTH_MAX, passwordChanges, USER_NAME_LENGTH_MAX } from "./security/login/users.ts";
export { offlineReplica } from "./metadata/offline_replica.ts";
export { type PeerEvent, PeerLog } from "./connections/client_log.ts";
export { type Phase, Readiness, type Unready, UNREADY_CODES } from "./readiness.ts";
export * from "./operations/offset_lookup.ts";
export * from "./operations/lag.ts";
export { type ReadBatch, readBatches, readWithTransactions, type TransactionOutcome } from "./operations/read_batches.ts";
export { writeBatch, type Written } from "./operations/write_batch.ts";
export { type AnyHandler, ELEMENT_BYTES, handler, NO_REPLY, type RequestContext } from "./handler.ts";
export { inProcess } from "./in_process.ts";
export { settingsOf } from "./operations/settings_of.ts";
export type { Services } from "./services.ts";
export { PendingFailovers } from "./metadata/pending_failovers.ts";
export { StoppedBrokers } from "./metadata/stopped_brokers.ts";
export type { BatchRefusals, ProducedBatch, RecordCheck } from "./produce/types.ts";
export { TransactionPartitions } from "./produce/transaction_partitions.ts";
export { type ListenerTls, unmappedSubject } from "./connections/listener_tls.ts";
export { Quotas } from "./security/quotas/quotas.ts";
export { Throttle } from "./security/quotas/throttle.ts";
export { topicChanges } from "./operations/topics.ts";
export { Traffic } from "./traffic.ts";
export {
  callUntil,
  type NodeOperation,
  nodeOperation,
  type OperationCall,
  type Outcome,
  outcome,
  SUCCESS,
} from "./forwarding/node_operation.ts";
export { fewRepeats } from "./duplicates.ts";
export { firstBatchBytes } from "./fetch/fetch_read.ts";
export { currentLeader, leaderEndpoints, type LeaderHint } from "./metadata/leader_hints.ts";
export { localGroup, type ShownGroup } from "./operations/group_members.ts";
export { missingGroup } from "./operations/missing_group.ts";
export { authorizedOperations } from "./security/access/authorized_operations.ts";
export { transferOutcome } from "./transfer/records.ts";
