/**
 * Adds a partition to a transaction when the partition receives that transaction's first batch (KIP-890). Older producers add partitions
 * themselves with AddPartitionsToTxn. For them, this node only checks with the coordinator that they did.
 */
import type { Controller } from "../../controller/types.ts";
import type { TransactionCoordinator } from "../../coordinator/mod.ts";
import { InvariantBroken } from "../../base/mod.ts";
import type { Deadline } from "../../io/mod.ts";
import { AddPartitionsToTxn, errorName, type KafkaErrorName, type NodeId, TRANSACTIONS_TOPIC } from "../../protocol/mod.ts";
import type { TransactionPartitions as Partitions } from "../../state/transactions/mod.ts";
import type { NodeRequests } from "../forwarding/node_requests.ts";

export interface Joining {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly partitions: Partitions;
  /**
   * True if the producer gets a new epoch for each transaction (KIP-890), and relies on the broker to add the partitions. False for older
   * producers, which add the partitions themselves with AddPartitionsToTxn.
   */
  readonly isNewEpoch: boolean;
}

/** AddPartitionsToTxn version that this broker uses for verify-only requests (KIP-890). */
const CHECK_VERSION = 4;
const ADD_VERSION = 5;

export class TransactionPartitions {
  readonly #nodeId: NodeId;
  readonly #controller: Pick<Controller, "image">;
  readonly #transactions: TransactionCoordinator;
  /** Sends requests to transaction coordinators on other nodes. Null in a single-node cluster. */
  readonly #requests: NodeRequests | null;

  constructor(nodeId: NodeId, controller: Pick<Controller, "image">, transactions: TransactionCoordinator, requests: NodeRequests | null) {
    this.#nodeId = nodeId;
    this.#controller = controller;
    this.#transactions = transactions;
    this.#requests = requests;
  }

  /**
   * Adds the partitions to the producer's transaction. For older producers, only verifies that they were already added. If the producer's
   * previous transaction is still completing, waits for it first. Returns NONE on success.
   */
  async join(joining: Joining, deadline: Deadline): Promise<KafkaErrorName> {
    const { topics } = this.#controller.image;
    const leader = topics.get(TRANSACTIONS_TOPIC)?.partitions[this.#transactions.partitionFor(joining.transactionalId)]?.leader ?? -1;
    if (leader === this.#nodeId || leader < 0 || this.#requests === null) return await this.#joinHere(joining, deadline);
    try {
      return await this.#joinAt(leader as NodeId, this.#requests, joining, deadline);
    } catch (error) {
      // The coordinator may have added the partitions, although this node got no response. This is harmless: a partition without records
      // only gets a marker.
      if (error instanceof InvariantBroken) throw error;
      return "COORDINATOR_NOT_AVAILABLE";
    }
  }

  async #joinHere({ isNewEpoch, ...joining }: Joining, deadline: Deadline): Promise<KafkaErrorName> {
    const { error, missing } = await this.#transactions.addPartitions(
      { ...joining, isCheck: !isNewEpoch, version: isNewEpoch ? 2 : 1 },
      deadline,
    );
    if (error !== "NONE" || isNewEpoch) return error;
    return missing !== undefined && missing.size > 0 ? "TRANSACTION_ABORTABLE" : "NONE";
  }

  async #joinAt(node: NodeId, requests: NodeRequests, joining: Joining, deadline: Deadline): Promise<KafkaErrorName> {
    const { transactionalId, producerId, producerEpoch, partitions, isNewEpoch } = joining;
    const topics = Array.from(partitions, ([name, numbers]) => ({ name, partitions: numbers }));
    const reply = await requests.send(node, AddPartitionsToTxn, isNewEpoch ? ADD_VERSION : CHECK_VERSION, {
      transactions: [{ transactionalId, producerId, producerEpoch, verifyOnly: !isNewEpoch, topics }],
      v3AndBelowTransactionalId: "",
      v3AndBelowProducerId: 0,
      v3AndBelowProducerEpoch: 0,
      v3AndBelowTopics: [],
    }, deadline);
    if (reply.errorCode !== undefined && reply.errorCode !== 0) return errorName(reply.errorCode);
    const rows = (reply.resultsByTransaction ?? []).flatMap(({ topicResults }) =>
      topicResults.flatMap((topic) => topic.resultsByPartition)
    );
    // The coordinator has not learned of a new partition yet.
    if (rows.some((row) => errorName(row.partitionErrorCode) === "UNKNOWN_TOPIC_OR_PARTITION")) return "COORDINATOR_NOT_AVAILABLE";
    const failed = rows.find(({ partitionErrorCode }) => partitionErrorCode !== 0);
    return failed === undefined ? "NONE" : errorName(failed.partitionErrorCode);
  }
}
