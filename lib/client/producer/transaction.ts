/**
 * An open transaction: passes records to the producer and offsets to the group coordinator. The first failure dooms the transaction:
 * nothing more is sent, and it can only be aborted.
 */
import type { Io } from "../../io/mod.ts";
import type { KafkaErrorName } from "../../protocol/mod.ts";
import { KafkaError } from "../errors.ts";
import { optional } from "../input/checks.ts";
import { argument, GROUP_METADATA, OFFSETS } from "../input/arguments.ts";
import type {
  ConsumerApi,
  GroupMetadata,
  OffsetAndMetadata,
  OutgoingRecord,
  RecordMetadata,
  TopicPartition,
  Transaction,
} from "../types.ts";
import type { RecordOwner } from "./deliveries.ts";
import type { Identity, PartitionQueue } from "./partition_queue.ts";
import type { TransactionRequests, TransactionVersion } from "./transaction_requests.ts";

export interface TransactionContext {
  readonly io: Io;
  readonly requests: TransactionRequests;
  /** Timeout for adding partitions and committing offsets, including retries. */
  readonly timeoutMs: number;
  send(record: OutgoingRecord, owner: RecordOwner): Promise<RecordMetadata>;
  sendAll(records: Iterable<OutgoingRecord> | AsyncIterable<OutgoingRecord>, owner: RecordOwner): Promise<readonly RecordMetadata[]>;
  /** Sends all records and waits for their results. */
  flush(): Promise<void>;
  /** Fails all unsent records with `error`, and waits for the requests in flight to finish. */
  discard(error: KafkaError): Promise<void>;
}

/** Errors that the producer can recover from by aborting the transaction and starting a new one. */
const SOLVED_BY_ABORT: ReadonlySet<KafkaErrorName> = new Set([
  "TRANSACTION_ABORTABLE",
  "OUT_OF_ORDER_SEQUENCE_NUMBER",
  "UNKNOWN_PRODUCER_ID",
  "INVALID_PRODUCER_EPOCH",
  "INVALID_PRODUCER_ID_MAPPING",
  "INVALID_TXN_STATE",
]);

export class OpenTransaction implements Transaction, RecordOwner {
  readonly identity: Identity;
  readonly version: TransactionVersion;
  /** The first failure. After it, the transaction can only be aborted. */
  failure: KafkaError | null = null;
  /** Whether a request of this transaction may have been sent. If not, the transaction can end without an EndTxn request. */
  hasStarted = false;
  readonly #context: TransactionContext;
  readonly #partitions = new Set<PartitionQueue>();
  #isAdding = false;
  #isClosed = false;
  #discarding: Promise<void> = Promise.resolve();
  readonly #sending: Promise<unknown>[] = [];
  readonly #offsetCommits: Promise<void>[] = [];

  constructor(context: TransactionContext, identity: Identity, version: TransactionVersion) {
    this.#context = context;
    this.identity = identity;
    this.version = version;
  }

  get refusal(): KafkaError | null {
    return this.failure ?? (this.#isClosed ? new KafkaError("INVALID_TXN_STATE", "Cannot use the transaction: it has ended") : null);
  }

  send(record: OutgoingRecord): Promise<RecordMetadata> {
    return reportedByTransaction(this.#context.send(record, this));
  }

  sendAll(records: Iterable<OutgoingRecord> | AsyncIterable<OutgoingRecord>): Promise<readonly RecordMetadata[]> {
    const sending = reportedByTransaction(this.#context.sendAll(records, this));
    this.#sending.push(sending);
    return sending;
  }

  commitOffsets(source: ConsumerApi | GroupMetadata, offsets?: readonly (TopicPartition & OffsetAndMetadata)[]): Promise<void> {
    const { refusal } = this;
    if (refusal !== null) return Promise.reject(refusal);
    const commit = this.#commitOffsets(source, offsets).catch((error) => {
      throw error instanceof KafkaError ? this.fail(error) : error;
    });
    this.#offsetCommits.push(commit);
    return reportedByTransaction(commit);
  }

  async #commitOffsets(
    source: ConsumerApi | GroupMetadata,
    explicitOffsets?: readonly (TopicPartition & OffsetAndMetadata)[],
  ): Promise<void> {
    const method = "transaction.commitOffsets";
    const { group, offsets, rejoined } = "offsetsForTransaction" in Object(source)
      ? commitOf(source as ConsumerApi, argument(method, "offsets", optional(OFFSETS), explicitOffsets))
      : {
        group: argument(method, "source", GROUP_METADATA, source),
        offsets: argument(method, "offsets", OFFSETS, explicitOffsets),
        rejoined: null,
      };
    if (offsets.length === 0) return;
    this.hasStarted = true;
    const { io, requests, timeoutMs } = this.#context;
    const deadline = io.deadlines.in("commit offsets", timeoutMs);
    await requests.commitOffsets(this.identity, this.version, group, offsets, rejoined, deadline);
  }

  /** Waits until all records and offsets are written, and accepts no further ones. @throws {KafkaError} the first failure. */
  async finish(): Promise<void> {
    await Promise.all(this.#sending);
    this.#isClosed = true;
    await this.#context.flush();
    await Promise.all(this.#offsetCommits);
    if (this.failure !== null) throw this.failure;
  }

  /**
   * Returns whether batches can be sent to these partitions now. Always false after the transaction has failed.
   *
   * In version 1 of the transaction protocol, partitions must first be added to the transaction. If any are missing, this method sends
   * AddPartitionsToTxn and returns false.
   * @param resume called when AddPartitionsToTxn has finished.
   */
  isReady(queues: readonly PartitionQueue[], resume: () => void): boolean {
    if (this.failure !== null) return false;
    this.hasStarted = true;
    if (this.version === 2) return true;
    const missing = queues.filter((queue) => !this.#partitions.has(queue));
    if (missing.length > 0 && !this.#isAdding) void this.#add(missing).finally(resume);
    return missing.length === 0;
  }

  async #add(queues: readonly PartitionQueue[]): Promise<void> {
    const { io, requests, timeoutMs } = this.#context;
    this.#isAdding = true;
    try {
      await requests.addPartitions(this.identity, queues, () => this.failure !== null, io.deadlines.in("add partitions", timeoutMs));
      for (const queue of queues) this.#partitions.add(queue);
    } catch (error) {
      this.fail(error instanceof KafkaError ? error : new KafkaError("UNKNOWN_SERVER_ERROR", String(error), { cause: error }));
    }
    this.#isAdding = false;
  }

  /**
   * Marks the transaction as failed, so that it can only be aborted. Returns the error to report to the application.
   * That error never has `isOutcomeUnknown` set, because the abort discards all written records.
   */
  fail(error: KafkaError): KafkaError {
    const retriable = error.retriable || SOLVED_BY_ABORT.has(error.error);
    const failure = error.isOutcomeUnknown || retriable !== error.retriable
      ? new KafkaError(error.error, error.message, { cause: error.cause, retriable })
      : error;
    if (this.failure === null) {
      this.failure = failure;
      // Discard the other records a little later, because a batch may be reporting its results right now.
      this.#discarding = Promise.resolve().then(() => this.#context.discard(failure));
    }
    return failure;
  }

  /** Drops all records that were not sent, and waits until no record or offset is in flight. */
  async stop(): Promise<void> {
    this.fail(new KafkaError("INVALID_TXN_STATE", "Cannot send: the transaction was aborted"));
    await this.#discarding;
    await Promise.allSettled(this.#offsetCommits);
  }
}

/**
 * Returns the membership and offsets for a commit of a consumer. `rejoined` returns the membership for a retry after a rebalance. It throws
 * if the consumer has given up a partition of the commit, even briefly, because the coordinator does not check ownership.
 */
function commitOf(consumer: ConsumerApi, explicitOffsets?: readonly (TopicPartition & OffsetAndMetadata)[]) {
  const consumed = consumer.offsetsForTransaction();
  const offsets = explicitOffsets ?? consumed.offsets;
  const rejoined = (): GroupMetadata => {
    const { group } = consumer.offsetsForTransaction();
    if (offsets.every(consumed.isStillAssigned)) return group;
    throw new KafkaError("REBALANCE_IN_PROGRESS", "Cannot commit offsets in a transaction: a rebalance has revoked these partitions");
  };
  return { group: consumed.group, offsets, rejoined };
}

/**
 * Suppresses the unhandled rejection of `result`, and returns `result`. No error is lost, because `Producer.transaction` also throws it.
 */
function reportedByTransaction<T>(result: Promise<T>): Promise<T> {
  void Promise.allSettled([result]);
  return result;
}
