/** The interface of the transaction coordinator. Source: KIP-98, KIP-664, KIP-890. */
import type { Deadline } from "../../io/deadline.ts";
import type { KafkaErrorName } from "../../protocol/errors.ts";
import type { NodeId } from "../../protocol/ids.ts";
import type { TransactionMarker } from "../../protocol/records/mod.ts";
import type {
  AddPartitionsCommand,
  EndCommand,
  InitCommand,
  StoredTransaction,
  TransactionPartitions,
  TransactionReply,
  TransactionSettings,
  TransactionStateName,
} from "../../state/transactions/mod.ts";
import type { InternalTopicSettings } from "../internal_topic.ts";

export interface TransactionCoordinatorSettings extends TransactionSettings {
  /** Settings with which `__transaction_state` is created. */
  readonly topic: InternalTopicSettings;
  /** Maximum size of each read while a partition is loading. */
  readonly loadBufferBytes: number;
}

/** A command without the fields that the coordinator adds. */
type Input<C> = Omit<C, "kind" | "requestId" | "untilMs" | "newProducerId">;

/** A transaction marker, and the partitions to which it must be written. */
export interface PartitionMarkers extends TransactionMarker {
  readonly partitions: TransactionPartitions;
}

/** Results of writing one transaction marker, for each partition. */
export type MarkerResults = readonly { readonly topic: string; readonly partition: number; readonly error: KafkaErrorName }[];

/** Writes markers to partitions that `node` leads. The results are in the order of `markers`. Rejects if the outcome is unknown. */
export type RemoteMarkers = (node: NodeId, markers: readonly PartitionMarkers[], deadline: Deadline) => Promise<readonly MarkerResults[]>;

/** Current state of the transaction coordinator, for metrics. */
export interface TransactionStats {
  /** Partitions of `__transaction_state` led by this node that are still loading. */
  readonly loading: number;
  readonly active: number;
  /** Why the last attempt to load a partition has failed, by partition. */
  readonly loadFailures: ReadonlyMap<number, string>;
  /** Number of transactional ids in each state. */
  readonly states: ReadonlyMap<TransactionStateName, number>;
  /** Number of ended transactions whose marker is still missing in some partitions. */
  readonly ending: number;
}

/** The transaction coordinator. Methods report errors in their results and reject only on internal failures. */
export interface TransactionCoordinator {
  /** Returns the partition of `__transaction_state` that stores the transactional id. */
  partitionFor(transactionalId: string): number;
  /** Creates `__transaction_state` if necessary. Returns NONE if it exists. */
  ensureTopic(deadline: Deadline): Promise<KafkaErrorName>;
  /** Returns the node that coordinates the transactional id. Creates `__transaction_state` if necessary. */
  locate(transactionalId: string, deadline: Deadline): Promise<{ readonly error: KafkaErrorName; readonly nodeId: NodeId | null }>;
  /** Returns the producer id and epoch for a new instance of a producer. Aborts the transaction of older instances first. */
  initialize(request: Input<InitCommand>, deadline: Deadline): Promise<TransactionReply>;
  /**
   * Aborts the open transaction and fences its producer.
   * @returns INVALID_TXN_STATE if no transaction is open, and REQUEST_TIMED_OUT if the outcome is unknown.
   */
  abort(transactionalId: string, deadline: Deadline): Promise<KafkaErrorName>;
  addPartitions(request: Input<AddPartitionsCommand>, deadline: Deadline): Promise<TransactionReply>;
  /** Commits or aborts a transaction. Resolves when the decision is durable. The markers are written afterwards. */
  end(request: Input<EndCommand>, deadline: Deadline): Promise<TransactionReply>;
  /** Returns the transactional ids of this node, or a retriable error if some are not loaded. */
  list(): {
    readonly error: KafkaErrorName;
    readonly transactions: readonly { readonly transactionalId: string; readonly stored: StoredTransaction }[];
  };
  describe(transactionalId: string): { readonly error: KafkaErrorName; readonly stored: StoredTransaction | null };
  stats(): TransactionStats;
}
