/**
 * All error codes of Apache Kafka 4.4.0. Each has an explanation for users and a flag for whether clients may retry.
 * `broker/error_mapping.ts` maps internal errors to these codes.
 */

const FATAL = false;
const RETRY = true;

/** Errors sorted by code. `RETRY` marks those that Kafka's own clients treat as retriable. */
const TABLE = {
  UNKNOWN_SERVER_ERROR: [-1, FATAL, "The broker had an unexpected error"],
  NONE: [0, FATAL, "No error"],
  OFFSET_OUT_OF_RANGE: [1, FATAL, "The offset is outside of the log"],
  CORRUPT_MESSAGE: [2, RETRY, "The records are corrupt or too large, or have no key although the topic requires one"],
  UNKNOWN_TOPIC_OR_PARTITION: [3, RETRY, "This broker does not host the topic or partition"],
  INVALID_FETCH_SIZE: [4, FATAL, "The fetch size is not valid"],
  LEADER_NOT_AVAILABLE: [5, RETRY, "The partition has no leader at the moment"],
  NOT_LEADER_OR_FOLLOWER: [6, RETRY, "This broker is not the leader of the partition, or has no replica of it"],
  REQUEST_TIMED_OUT: [7, RETRY, "The request timed out"],
  BROKER_NOT_AVAILABLE: [8, FATAL, "The broker is not available"],
  REPLICA_NOT_AVAILABLE: [9, RETRY, "The replica is not available at the moment"],
  MESSAGE_TOO_LARGE: [10, FATAL, "The record batch is larger than the topic allows"],
  STALE_CONTROLLER_EPOCH: [11, FATAL, "The request comes from an earlier controller"],
  OFFSET_METADATA_TOO_LARGE: [12, FATAL, "The metadata of a committed offset is too long"],
  NETWORK_EXCEPTION: [13, RETRY, "The connection closed before the response arrived"],
  COORDINATOR_LOAD_IN_PROGRESS: [14, RETRY, "The coordinator is still loading its state"],
  COORDINATOR_NOT_AVAILABLE: [15, RETRY, "The coordinator is not available at the moment"],
  NOT_COORDINATOR: [16, RETRY, "This broker is not the coordinator of the group or transaction"],
  INVALID_TOPIC_EXCEPTION: [17, FATAL, "The topic name is not valid, or the topic does not allow this request"],
  RECORD_LIST_TOO_LARGE: [18, FATAL, "The record batch is larger than a log segment"],
  NOT_ENOUGH_REPLICAS: [19, RETRY, "Too few replicas are in sync for this topic. The records were not written"],
  NOT_ENOUGH_REPLICAS_AFTER_APPEND: [20, RETRY, "The records were written, but to fewer in-sync replicas than the topic requires"],
  INVALID_REQUIRED_ACKS: [21, FATAL, "acks must be -1, 0 or 1"],
  ILLEGAL_GENERATION: [22, FATAL, "The generation id is not the current one of the group"],
  INCONSISTENT_GROUP_PROTOCOL: [23, FATAL, "The member supports none of the group's protocols"],
  INVALID_GROUP_ID: [24, FATAL, "The group id is not valid"],
  UNKNOWN_MEMBER_ID: [25, FATAL, "The group has no member with this id"],
  INVALID_SESSION_TIMEOUT: [26, FATAL, "The session timeout is outside of the range that the broker accepts"],
  REBALANCE_IN_PROGRESS: [27, FATAL, "The group is rebalancing: join again"],
  INVALID_COMMIT_OFFSET_SIZE: [28, FATAL, "The offset commit is too large"],
  TOPIC_AUTHORIZATION_FAILED: [29, FATAL, "Not allowed on this topic"],
  GROUP_AUTHORIZATION_FAILED: [30, FATAL, "Not allowed on this group"],
  CLUSTER_AUTHORIZATION_FAILED: [31, FATAL, "Not allowed on the cluster"],
  INVALID_TIMESTAMP: [32, FATAL, "A record's timestamp is too far from the broker's time"],
  UNSUPPORTED_SASL_MECHANISM: [33, FATAL, "The broker does not offer this SASL mechanism"],
  ILLEGAL_SASL_STATE: [34, FATAL, "The request is not valid at this step of the SASL authentication"],
  UNSUPPORTED_VERSION: [35, FATAL, "The broker does not support this version of the request"],
  TOPIC_ALREADY_EXISTS: [36, FATAL, "A topic with this name already exists"],
  INVALID_PARTITIONS: [37, FATAL, "The number of partitions is not valid"],
  INVALID_REPLICATION_FACTOR: [38, FATAL, "The replication factor is below 1 or above the number of brokers"],
  INVALID_REPLICA_ASSIGNMENT: [39, FATAL, "The replica assignment is not valid"],
  INVALID_CONFIG: [40, FATAL, "A setting is unknown or its value is not valid"],
  NOT_CONTROLLER: [41, RETRY, "This node is not the controller"],
  INVALID_REQUEST: [42, FATAL, "The request is malformed or contradicts itself"],
  UNSUPPORTED_FOR_MESSAGE_FORMAT: [43, FATAL, "The record format does not support this"],
  POLICY_VIOLATION: [44, FATAL, "A policy of the cluster forbids this request"],
  OUT_OF_ORDER_SEQUENCE_NUMBER: [45, FATAL, "The producer's sequence numbers have a gap"],
  DUPLICATE_SEQUENCE_NUMBER: [46, FATAL, "The broker already has records with this sequence number"],
  INVALID_PRODUCER_EPOCH: [47, FATAL, "The producer's epoch is out of date"],
  INVALID_TXN_STATE: [48, FATAL, "The state of the transaction does not allow this request"],
  INVALID_PRODUCER_ID_MAPPING: [49, FATAL, "The producer id does not belong to this transactional id"],
  INVALID_TRANSACTION_TIMEOUT: [50, FATAL, "The transaction timeout is above the broker's maximum"],
  CONCURRENT_TRANSACTIONS: [51, RETRY, "Another operation on the same transaction is in progress"],
  TRANSACTION_COORDINATOR_FENCED: [52, FATAL, "The transaction has moved to another coordinator"],
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: [53, FATAL, "Not allowed on this transactional id"],
  SECURITY_DISABLED: [54, FATAL, "Security features are disabled"],
  OPERATION_NOT_ATTEMPTED: [55, FATAL, "Not attempted, because another part of the request failed"],
  KAFKA_STORAGE_ERROR: [56, RETRY, "The broker's disk failed"],
  LOG_DIR_NOT_FOUND: [57, FATAL, "The broker has no such log directory"],
  SASL_AUTHENTICATION_FAILED: [58, FATAL, "The credentials are not valid"],
  UNKNOWN_PRODUCER_ID: [59, FATAL, "The broker has no state for this producer id"],
  REASSIGNMENT_IN_PROGRESS: [60, FATAL, "The partition is being reassigned"],
  DELEGATION_TOKEN_AUTH_DISABLED: [61, FATAL, "Delegation tokens are disabled"],
  DELEGATION_TOKEN_NOT_FOUND: [62, FATAL, "The delegation token does not exist"],
  DELEGATION_TOKEN_OWNER_MISMATCH: [63, FATAL, "The principal is neither the owner nor a renewer of the delegation token"],
  DELEGATION_TOKEN_REQUEST_NOT_ALLOWED: [64, FATAL, "Delegation tokens cannot be requested on this type of connection"],
  DELEGATION_TOKEN_AUTHORIZATION_FAILED: [65, FATAL, "Not allowed on this delegation token"],
  DELEGATION_TOKEN_EXPIRED: [66, FATAL, "The delegation token has expired"],
  INVALID_PRINCIPAL_TYPE: [67, FATAL, "The type of principal is not supported"],
  NON_EMPTY_GROUP: [68, FATAL, "The group still has members"],
  GROUP_ID_NOT_FOUND: [69, FATAL, "The group does not exist"],
  FETCH_SESSION_ID_NOT_FOUND: [70, RETRY, "The fetch session does not exist on this broker"],
  INVALID_FETCH_SESSION_EPOCH: [71, RETRY, "The epoch of the fetch session is not the expected one"],
  LISTENER_NOT_FOUND: [72, RETRY, "The partition's leader has no listener with the same name as this one"],
  TOPIC_DELETION_DISABLED: [73, FATAL, "Deleting topics is disabled"],
  FENCED_LEADER_EPOCH: [74, RETRY, "The leader epoch of the request is older than the broker's"],
  UNKNOWN_LEADER_EPOCH: [75, RETRY, "The leader epoch of the request is newer than the broker's"],
  UNSUPPORTED_COMPRESSION_TYPE: [76, FATAL, "The request version does not support this compression type"],
  STALE_BROKER_EPOCH: [77, FATAL, "The broker epoch is out of date: the broker has registered again"],
  OFFSET_NOT_AVAILABLE: [78, RETRY, "The new leader does not know its high watermark yet"],
  MEMBER_ID_REQUIRED: [79, FATAL, "The member must join again with the member id from this response"],
  PREFERRED_LEADER_NOT_AVAILABLE: [80, RETRY, "The preferred leader is not available"],
  GROUP_MAX_SIZE_REACHED: [81, FATAL, "The group has reached its maximum size"],
  FENCED_INSTANCE_ID: [82, FATAL, "Another consumer uses the same group.instance.id"],
  ELIGIBLE_LEADERS_NOT_AVAILABLE: [83, RETRY, "No replica that could become leader is available"],
  ELECTION_NOT_NEEDED: [84, RETRY, "The partition already has the right leader"],
  NO_REASSIGNMENT_IN_PROGRESS: [85, FATAL, "The partition is not being reassigned"],
  GROUP_SUBSCRIBED_TO_TOPIC: [86, FATAL, "The offsets cannot be deleted, because the group is subscribed to the topic"],
  INVALID_RECORD: [87, FATAL, "The broker rejected a record as invalid"],
  UNSTABLE_OFFSET_COMMIT: [88, RETRY, "An open transaction has offsets that are not committed yet"],
  THROTTLING_QUOTA_EXCEEDED: [89, RETRY, "A quota is exceeded: try again later"],
  PRODUCER_FENCED: [90, FATAL, "A newer producer uses the same transactional id"],
  RESOURCE_NOT_FOUND: [91, FATAL, "The resource does not exist"],
  DUPLICATE_RESOURCE: [92, FATAL, "The request contains the same resource twice"],
  UNACCEPTABLE_CREDENTIAL: [93, FATAL, "The credential does not meet the requirements"],
  INCONSISTENT_VOTER_SET: [94, FATAL, "The sender or the receiver is not one of the expected voters"],
  INVALID_UPDATE_VERSION: [95, FATAL, "The version of the update is not valid"],
  FEATURE_UPDATE_FAILED: [96, FATAL, "The features could not be updated"],
  PRINCIPAL_DESERIALIZATION_FAILURE: [97, FATAL, "The principal of a forwarded request could not be read"],
  SNAPSHOT_NOT_FOUND: [98, FATAL, "The snapshot does not exist"],
  POSITION_OUT_OF_RANGE: [99, FATAL, "The position is outside of the snapshot"],
  UNKNOWN_TOPIC_ID: [100, RETRY, "This broker does not host the topic id"],
  DUPLICATE_BROKER_REGISTRATION: [101, FATAL, "Another broker is registered with this id"],
  BROKER_ID_NOT_REGISTERED: [102, FATAL, "No broker with this id is registered"],
  INCONSISTENT_TOPIC_ID: [103, RETRY, "The log belongs to another topic id"],
  INCONSISTENT_CLUSTER_ID: [104, FATAL, "The request is for another cluster"],
  TRANSACTIONAL_ID_NOT_FOUND: [105, FATAL, "The transactional id does not exist"],
  FETCH_SESSION_TOPIC_ID_ERROR: [106, RETRY, "The fetch session mixes topic names and topic ids"],
  INELIGIBLE_REPLICA: [107, FATAL, "A replica cannot join the in-sync replicas at the moment"],
  NEW_LEADER_ELECTED: [108, FATAL, "The change succeeded, and the partition has a new leader"],
  OFFSET_MOVED_TO_TIERED_STORAGE: [109, FATAL, "The offset is in tiered storage"],
  FENCED_MEMBER_EPOCH: [110, FATAL, "The member must give up its partitions and join again"],
  UNRELEASED_INSTANCE_ID: [111, FATAL, "Another member still uses this instance id"],
  UNSUPPORTED_ASSIGNOR: [112, FATAL, "The group does not support this assignor"],
  STALE_MEMBER_EPOCH: [113, FATAL, "The member epoch is out of date: send a heartbeat, then try again"],
  MISMATCHED_ENDPOINT_TYPE: [114, FATAL, "The request was sent to the wrong type of endpoint"],
  UNSUPPORTED_ENDPOINT_TYPE: [115, FATAL, "This type of endpoint is not supported"],
  UNKNOWN_CONTROLLER_ID: [116, FATAL, "No controller has this id"],
  UNKNOWN_SUBSCRIPTION_ID: [117, FATAL, "The telemetry subscription is unknown or out of date"],
  TELEMETRY_TOO_LARGE: [118, FATAL, "The telemetry is larger than the broker accepts"],
  INVALID_REGISTRATION: [119, FATAL, "The controller rejected the broker's registration"],
  TRANSACTION_ABORTABLE: [120, FATAL, "The transaction failed and must be aborted; the transactional id stays usable"],
  INVALID_RECORD_STATE: [121, FATAL, "The record cannot be acknowledged in its current state"],
  SHARE_SESSION_NOT_FOUND: [122, RETRY, "The share session does not exist on this broker"],
  INVALID_SHARE_SESSION_EPOCH: [123, RETRY, "The epoch of the share session is not the expected one"],
  FENCED_STATE_EPOCH: [124, FATAL, "The state epoch of the share group is not the expected one"],
  INVALID_VOTER_KEY: [125, FATAL, "The voter key does not match this replica"],
  DUPLICATE_VOTER: [126, FATAL, "The voter is already in the voter set"],
  VOTER_NOT_FOUND: [127, FATAL, "The voter is not in the voter set"],
  INVALID_REGULAR_EXPRESSION: [128, FATAL, "The regular expression is not valid"],
  REBOOTSTRAP_REQUIRED: [129, FATAL, "The client must connect to its bootstrap servers again"],
  STREAMS_INVALID_TOPOLOGY: [130, FATAL, "The streams topology is not valid"],
  STREAMS_INVALID_TOPOLOGY_EPOCH: [131, FATAL, "The streams topology epoch is not valid"],
  STREAMS_TOPOLOGY_FENCED: [132, FATAL, "The streams topology is out of date"],
  SHARE_SESSION_LIMIT_REACHED: [133, RETRY, "The broker has reached its maximum number of share sessions"],
  GROUP_DELETION_FAILED: [134, FATAL, "The broker could not delete the group"],
  STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED: [135, FATAL, "The broker could not store the description of the topology"],
  CONTROLLER_ID_NOT_REGISTERED: [136, FATAL, "No controller has this id"],
} as const satisfies Record<string, readonly [code: number, retriable: boolean, text: string]>;

/** Kafka's name of an error. Only encoded messages use the numeric code. */
export type KafkaErrorName = keyof typeof TABLE;

export interface KafkaError {
  readonly name: KafkaErrorName;
  readonly code: number;
  /** Whether the same request may succeed later or on another broker. */
  readonly retriable: boolean;
  readonly text: string;
}

/** All errors, sorted by code. The first one has code -1. */
export const KAFKA_ERRORS: readonly KafkaError[] = (Object.keys(TABLE) as KafkaErrorName[]).map((name) => {
  const [code, retriable, text] = TABLE[name];
  return { name, code, retriable, text };
});

export function errorCode(name: KafkaErrorName): number {
  return TABLE[name][0];
}

/** Returns the name of a numeric code. Unknown codes give UNKNOWN_SERVER_ERROR, as in Kafka's clients. */
export function errorName(code: number): KafkaErrorName {
  return KAFKA_ERRORS[code + 1]?.name ?? "UNKNOWN_SERVER_ERROR";
}

export function kafkaError(name: KafkaErrorName): KafkaError {
  const [code, retriable, text] = TABLE[name];
  return { name, code, retriable, text };
}
