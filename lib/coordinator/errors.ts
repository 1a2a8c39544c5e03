/** Converts errors of the partition that stores a coordinator's state to errors for the clients of the coordinator. */
import { kafkaError, type KafkaErrorName } from "../protocol/mod.ts";

/** Maps a partition error to the error that Kafka's coordinator would return to clients. Retriable errors map to retriable ones. */
export function coordinatorError(error: KafkaErrorName): KafkaErrorName {
  switch (error) {
    case "UNKNOWN_TOPIC_OR_PARTITION":
    case "NOT_ENOUGH_REPLICAS":
    case "NOT_ENOUGH_REPLICAS_AFTER_APPEND":
    case "REQUEST_TIMED_OUT":
      return "COORDINATOR_NOT_AVAILABLE";
    case "NOT_LEADER_OR_FOLLOWER":
    case "KAFKA_STORAGE_ERROR":
      return "NOT_COORDINATOR";
    case "INVALID_PRODUCER_EPOCH":
    case "TRANSACTION_COORDINATOR_FENCED":
      // The sender of a transaction marker needs these errors to stop its retries.
      return error;
    default:
      return kafkaError(error).retriable ? "COORDINATOR_NOT_AVAILABLE" : "UNKNOWN_SERVER_ERROR";
  }
}
