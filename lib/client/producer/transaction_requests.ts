/**
 * Sends the requests of transactions to the transaction coordinator and the group coordinator, and retries them if the coordinator has
 * moved. Source: KIP-98, KIP-360 (epochs), KIP-447 (offsets of group members), KIP-890 (version 2 of the transaction protocol).
 */
import type { Deadline } from "../../io/mod.ts";
import {
  AddOffsetsToTxn,
  AddPartitionsToTxn,
  EndTxn,
  errorName,
  InitProducerId,
  kafkaError,
  type KafkaErrorName,
  TxnOffsetCommit,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import { failureOf, KafkaError } from "../errors.ts";
import { atCoordinator } from "../routes.ts";
import type { Cluster, GroupMetadata, OffsetAndMetadata, TopicPartition } from "../types.ts";
import type { Identity } from "./partition_queue.ts";

/**
 * Version of the transaction protocol (KIP-890). Version 2 needs no AddPartitionsToTxn or AddOffsetsToTxn requests, and gives every
 * transaction its own producer epoch.
 */
export type TransactionVersion = 1 | 2;

/** Last API versions that use the original transaction protocol, before KIP-890. */
const VERSION_1_MAX = { addPartitions: 3, endTxn: 4, txnOffsetCommit: 4 };
/** Last version of TxnOffsetCommit that has topic names. Callers identify offsets by name. */
const COMMIT_BY_NAME_MAX = 5;
/** Errors with which the coordinator rejects an old producer epoch. Which of the two it returns depends on the API version. */
const FENCED: ReadonlySet<KafkaErrorName> = new Set(["PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH"]);

/** Offset commit errors caused by a rebalance. The commit can be retried if the consumer still owns the partitions. */
const REBALANCING: ReadonlySet<KafkaErrorName> = new Set(["REBALANCE_IN_PROGRESS", "ILLEGAL_GENERATION"]);

type OffsetRow = TopicPartition & OffsetAndMetadata;

export class TransactionRequests {
  readonly #cluster: Cluster;
  readonly #id: string;
  readonly #timeoutMs: number;

  constructor(cluster: Cluster, transactionalId: string, transactionTimeoutMs: number) {
    this.#cluster = cluster;
    this.#id = transactionalId;
    this.#timeoutMs = transactionTimeoutMs;
  }

  /** Returns the newest version of the transaction protocol that the cluster supports. */
  async version(deadline: Deadline): Promise<TransactionVersion> {
    const level = await atCoordinator(
      this.#cluster,
      "transaction",
      this.#id,
      deadline,
      (node) => this.#cluster.featureLevel(node, "transaction.version", deadline),
    );
    return level >= 2 ? 2 : 1;
  }

  /**
   * Sends InitProducerId and returns the producer id with its new epoch.
   * @param previous the current producer id and epoch, or null on startup. On startup, the coordinator fences any earlier producer with
   * this transactional id and aborts its transaction.
   */
  async initProducerId(previous: Identity | null, deadline: Deadline): Promise<Identity> {
    const { producerId, producerEpoch } = await this.#send(
      `start the producer "${this.#id}"`,
      deadline,
      (node) =>
        this.#cluster.call(node, InitProducerId, {
          transactionalId: this.#id,
          transactionTimeoutMs: this.#timeoutMs,
          producerId: previous?.producerId ?? -1,
          producerEpoch: previous?.producerEpoch ?? -1,
        }, { deadline }),
    );
    return { producerId, producerEpoch };
  }

  /**
   * Adds partitions to the transaction. Only version 1 of the transaction protocol needs this.
   * @param hasFailed checked before each attempt. A request that follows the abort of a failed transaction would open a new one.
   */
  async addPartitions(
    identity: Identity,
    partitions: readonly TopicPartition[],
    hasFailed: () => boolean,
    deadline: Deadline,
  ): Promise<void> {
    const topics = [...Map.groupBy(partitions, ({ topic }) => topic)];
    const action = `add partitions to a transaction of "${this.#id}"`;
    await this.#send(action, deadline, async (node) => {
      if (hasFailed()) throw failureOf("INVALID_TXN_STATE", action, "the transaction has failed");
      const reply = await this.#cluster.call(node, AddPartitionsToTxn, {
        v3AndBelowTransactionalId: this.#id,
        v3AndBelowProducerId: identity.producerId,
        v3AndBelowProducerEpoch: identity.producerEpoch,
        v3AndBelowTopics: topics.map(([name, rows]) => ({ name, partitions: rows.map(({ partition }) => partition) })),
      }, { deadline, maxVersion: VERSION_1_MAX.addPartitions });
      const codes = reply.resultsByTopicV3AndBelow.flatMap(({ resultsByPartition }) => resultsByPartition)
        .map(({ partitionErrorCode }) => partitionErrorCode).filter((code) => code !== 0);
      // The coordinator adds all partitions or none. Return the error of the partition that failed. The other ones have
      // OPERATION_NOT_ATTEMPTED.
      return { errorCode: codes.find((code) => errorName(code) !== "OPERATION_NOT_ATTEMPTED") ?? codes[0] ?? 0 };
    });
  }

  /**
   * Commits a group's offsets as part of the transaction.
   * @param rejoined called before a retry after a rebalance. Returns the consumer's new member id and generation, or throws if the consumer
   * has lost its partitions. If null, the commit is not retried after a rebalance.
   */
  async commitOffsets(
    identity: Identity,
    version: TransactionVersion,
    group: GroupMetadata,
    offsets: readonly OffsetRow[],
    rejoined: (() => GroupMetadata) | null,
    deadline: Deadline,
  ): Promise<void> {
    const { groupId } = group;
    let member = group;
    const producer = { transactionalId: this.#id, ...identity, groupId };
    const action = `commit offsets of group "${groupId}" in a transaction of "${this.#id}"`;
    if (version === 1) await this.#send(action, deadline, (node) => this.#cluster.call(node, AddOffsetsToTxn, producer, { deadline }));
    const topics = [...Map.groupBy(offsets, ({ topic }) => topic)];
    await atCoordinator(this.#cluster, "group", groupId, deadline, async (node) => {
      const reply = await this.#cluster.call(node, TxnOffsetCommit, {
        ...producer,
        generationIdOrMemberEpoch: member.generation ?? -1,
        memberId: member.memberId ?? "",
        groupInstanceId: member.groupInstanceId ?? null,
        topics: topics.map(([name, rows]) => ({
          name,
          topicId: ZERO_UUID,
          partitions: rows.map(({ partition, offset, leaderEpoch, metadata }) => ({
            partitionIndex: partition,
            committedOffset: offset,
            committedLeaderEpoch: leaderEpoch ?? -1,
            committedMetadata: metadata ?? "",
          })),
        })),
      }, { deadline, maxVersion: version === 1 ? VERSION_1_MAX.txnOffsetCommit : COMMIT_BY_NAME_MAX });
      const failed = reply.topics.flatMap(({ partitions }) => partitions).find(({ errorCode }) => errorCode !== 0);
      if (failed === undefined) return;
      const failure = failureOf(failed.errorCode, action);
      if (rejoined === null || !REBALANCING.has(failure.error)) throw failure;
      member = rejoined();
      throw new KafkaError(failure.error, failure.message, { retriable: true });
    });
  }

  /**
   * Commits or aborts the transaction. Repeats the request until its outcome is known: the coordinator recognizes repeated requests.
   * @returns the producer id and epoch for the next transaction.
   * @throws {KafkaError} with `isOutcomeUnknown` if the transaction may have ended as requested.
   */
  async end(identity: Identity, version: TransactionVersion, isCommit: boolean, deadline: Deadline): Promise<Identity> {
    const action = `${isCommit ? "commit" : "abort"} a transaction of "${this.#id}"`;
    let mayHaveEnded = false;
    try {
      const { producerId, producerEpoch } = await this.#send(action, deadline, async (node) => {
        const request = { transactionalId: this.#id, ...identity, committed: isCommit };
        const wasUncertain = mayHaveEnded;
        // Until a final answer arrives, the coordinator may have written its decision, also if it answered with a retriable error.
        mayHaveEnded = true;
        const limits = version === 1 ? { maxVersion: VERSION_1_MAX.endTxn } : { minVersion: VERSION_1_MAX.endTxn + 1 };
        const reply = await this.#cluster.call(node, EndTxn, request, { deadline, ...limits }).catch((error) => {
          if (error instanceof KafkaError && !error.isOutcomeUnknown) mayHaveEnded = wasUncertain;
          throw error;
        });
        if (!kafkaError(errorName(reply.errorCode)).retriable) mayHaveEnded = wasUncertain;
        return reply;
      });
      return producerId < 0 ? identity : { producerId, producerEpoch };
    } catch (cause) {
      if (!(cause instanceof KafkaError)) throw cause;
      if (cause.error === "INVALID_TXN_STATE") {
        // The coordinator accepts repeated requests. This error therefore means that the transaction has ended the other way, for example
        // by its timeout.
        const message = `Cannot ${action}: the coordinator has already ended it, probably after "transactionTimeoutMs"`;
        throw new KafkaError(cause.error, message, { cause, retriable: true });
      }
      // The transaction of a fenced producer is aborted in any case, unless the producer has asked to commit it.
      if (!mayHaveEnded || !isCommit && cause.isFenced) throw cause;
      const message = `Cannot tell whether the producer could ${action}: ${cause.message}`;
      throw new KafkaError(cause.error, message, { cause, retriable: false, isOutcomeUnknown: true });
    }
  }

  /** Sends a request to the transaction coordinator. @throws {KafkaError} `PRODUCER_FENCED` if the coordinator has a newer epoch. */
  #send<Reply extends { readonly errorCode: number }>(
    action: string,
    deadline: Deadline,
    attempt: (node: number) => Promise<Reply>,
  ): Promise<Reply> {
    return atCoordinator(this.#cluster, "transaction", this.#id, deadline, async (node) => {
      const reply = await attempt(node);
      if (reply.errorCode === 0) return reply;
      if (!FENCED.has(errorName(reply.errorCode))) throw failureOf(reply.errorCode, action);
      const why = "another producer uses the same transactional id, or the transaction timed out";
      throw failureOf("PRODUCER_FENCED", action, why);
    });
  }
}
