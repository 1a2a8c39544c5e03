/** Maps Kafka's errors to HTTP statuses and problem bodies. Errors that are not listed become status 500. */
import type { KafkaErrorName, NodeId } from "../../protocol/mod.ts";
import { kafkaError } from "../../protocol/mod.ts";
import { type FieldError, type Problem, problemReply, problemType } from "../problem.ts";

const STATUS: Readonly<Partial<Record<KafkaErrorName, number>>> = {
  CORRUPT_MESSAGE: 400,
  INVALID_CONFIG: 400,
  INVALID_GROUP_ID: 400,
  INVALID_PARTITIONS: 400,
  INVALID_RECORD: 400,
  INVALID_REPLICA_ASSIGNMENT: 400,
  INVALID_REPLICATION_FACTOR: 400,
  INVALID_REQUEST: 400,
  INVALID_REQUIRED_ACKS: 400,
  INVALID_TIMESTAMP: 400,
  INVALID_TOPIC_EXCEPTION: 400,
  OFFSET_METADATA_TOO_LARGE: 400,
  OFFSET_OUT_OF_RANGE: 400,
  UNSUPPORTED_COMPRESSION_TYPE: 400,
  UNSUPPORTED_VERSION: 400,
  GROUP_AUTHORIZATION_FAILED: 403,
  POLICY_VIOLATION: 403,
  TOPIC_AUTHORIZATION_FAILED: 403,
  TOPIC_DELETION_DISABLED: 403,
  BROKER_ID_NOT_REGISTERED: 404,
  GROUP_ID_NOT_FOUND: 404,
  RESOURCE_NOT_FOUND: 404,
  TRANSACTIONAL_ID_NOT_FOUND: 404,
  UNKNOWN_TOPIC_ID: 404,
  UNKNOWN_TOPIC_OR_PARTITION: 404,
  VOTER_NOT_FOUND: 404,
  DUPLICATE_VOTER: 409,
  ELECTION_NOT_NEEDED: 409,
  GROUP_SUBSCRIBED_TO_TOPIC: 409,
  ILLEGAL_GENERATION: 409,
  INVALID_RECORD_STATE: 409,
  INVALID_UPDATE_VERSION: 409,
  NON_EMPTY_GROUP: 409,
  TOPIC_ALREADY_EXISTS: 409,
  UNKNOWN_MEMBER_ID: 409,
  MESSAGE_TOO_LARGE: 413,
  RECORD_LIST_TOO_LARGE: 413,
  THROTTLING_QUOTA_EXCEEDED: 429,
  BROKER_NOT_AVAILABLE: 503,
  CONCURRENT_TRANSACTIONS: 503,
  COORDINATOR_LOAD_IN_PROGRESS: 503,
  COORDINATOR_NOT_AVAILABLE: 503,
  ELIGIBLE_LEADERS_NOT_AVAILABLE: 503,
  FENCED_STATE_EPOCH: 503,
  LEADER_NOT_AVAILABLE: 503,
  // Every node forwards changes to the controller, so this error means that there is none.
  NOT_CONTROLLER: 503,
  NOT_COORDINATOR: 503,
  NOT_ENOUGH_REPLICAS: 503,
  NOT_LEADER_OR_FOLLOWER: 503,
  PREFERRED_LEADER_NOT_AVAILABLE: 503,
  REBALANCE_IN_PROGRESS: 503,
  NOT_ENOUGH_REPLICAS_AFTER_APPEND: 504,
  REQUEST_TIMED_OUT: 504,
  KAFKA_STORAGE_ERROR: 507,
};

/** Names of the Kafka errors that are explicitly mapped to an HTTP status. The documentation page lists them. */
export const KAFKA_PROBLEMS = Object.keys(STATUS) as readonly KafkaErrorName[];

/** Seconds after which a client should retry. */
const RETRY_AFTER_S = "1";

export const statusOf = (error: KafkaErrorName): number => STATUS[error] ?? 500;

/**
 * Returns the problem body for a Kafka error.
 * @param detail text that says what to do. Default: Kafka's description of the error.
 */
export function kafkaProblem(error: KafkaErrorName, detail?: string | null, errors?: readonly FieldError[]): Problem {
  const { text } = kafkaError(error);
  const status = statusOf(error);
  const more = status === 504 ? ": check the current state before you retry" : "";
  return {
    type: problemType(error.toLowerCase().replaceAll("_", "-")),
    title: text,
    status,
    detail: (detail || text) + more,
    kafkaError: error,
    ...(errors && { errors }),
  };
}

export function kafkaProblemReply(body: Problem): Response {
  return problemReply(body, body.status === 503 ? { "retry-after": RETRY_AFTER_S } : {});
}

/** Thrown by a route that rejects a request before it changes anything. */
export class Refused extends Error {
  override readonly name = "Refused";
  readonly problem: Problem;

  constructor(error: KafkaErrorName | Problem, detail?: string | null, errors?: readonly FieldError[]) {
    const problem = typeof error === "string" ? kafkaProblem(error, detail, errors) : error;
    super(problem.detail);
    this.problem = problem;
  }
}

/**
 * Thrown by a route, before it changes anything, if another node must execute the request. `Api` then forwards the request. The client
 * sees this error only if that is not possible.
 */
export class OnOtherNode extends Refused {
  /** @param role for example `coordinates group "billing"`. */
  constructor(readonly node: NodeId, readonly error: KafkaErrorName, role: string) {
    super(error, `Cannot pass the request to node ${node}, which ${role}: retry in a moment`);
  }
}
