/** The transaction coordinator's settings, read from the node's settings. */
import type { BrokerSettings } from "../../config/mod.ts";
import type { TransactionCoordinatorSettings } from "./types.ts";

/** Bytes per read when loading `__transaction_state`. Smaller than Kafka's 5 MiB, so that each read blocks the event loop only briefly. */
const LOAD_BUFFER_BYTES = 1024 * 1024;

/** Returns a live view of the node's settings for the transaction coordinator, so that changes apply at once. */
export function transactionSettings(settings: BrokerSettings): TransactionCoordinatorSettings {
  return {
    get transactionalIdExpirationMs() {
      return settings.transactionalIdExpirationMs;
    },
    get topic() {
      return {
        partitions: settings.transactionStateLogNumPartitions,
        replicationFactor: settings.transactionStateLogReplicationFactor,
        configs: [
          { name: "cleanup.policy", value: "compact" },
          { name: "compression.type", value: "uncompressed" },
          { name: "min.insync.replicas", value: String(settings.transactionStateLogMinIsr) },
          { name: "segment.bytes", value: String(settings.transactionStateLogSegmentBytes) },
          { name: "unclean.leader.election.enable", value: "false" },
        ],
      };
    },
    loadBufferBytes: LOAD_BUFFER_BYTES,
  };
}
