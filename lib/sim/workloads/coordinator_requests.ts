/**
 * Sends a transactional producer's requests to the coordinators, with retries. Also resends some requests much later, to simulate
 * duplicates that the network has delayed.
 * Source: KIP-98, KIP-890.
 */
import { type Cluster, KafkaError, openCluster } from "../../client/mod.ts";
import type { Deadline } from "../../io/mod.ts";
import {
  AddOffsetsToTxn,
  AddPartitionsToTxn,
  EndTxn,
  errorName,
  InitProducerId,
  type KafkaErrorName,
  TxnOffsetCommit,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import type { Client } from "./client.ts";
import { clientOptions, knob } from "./knobs.ts";

/** Request versions for simulating a producer from before KIP-890, which keeps its epoch from one transaction to the next. */
const OLD_VERSIONS = { addPartitions: 3, endTxn: 4, txnOffsetCommit: 4 };
const COMMIT_BY_NAME_MAX = 5;
/** Maximum delay before `sendLate` sends a request again. */
const LATE_MS_MAX = 10_000;
/**
 * Errors that end the transaction of a producer: another producer with the same transactional id has replaced it, or the transaction has
 * timed out.
 */
const ENDED: ReadonlySet<KafkaErrorName> = new Set([
  "INVALID_PRODUCER_EPOCH",
  "INVALID_PRODUCER_ID_MAPPING",
  "INVALID_TXN_STATE",
  "PRODUCER_FENCED",
  "TRANSACTION_ABORTABLE",
]);

export interface Identity {
  readonly producerId: number;
  readonly producerEpoch: number;
}

export interface Answer<Reply> {
  /** Error code of the final response. Null if none arrived in time. */
  readonly error: KafkaErrorName | null;
  readonly reply: Reply | null;
  /** Whether the request was sent more than once. An earlier attempt may then have taken effect. */
  readonly isRepeated: boolean;
}

interface Request<Reply> {
  readonly type: "group" | "transaction";
  readonly key: string;
  send(cluster: Cluster, node: number, deadline: Deadline): Promise<Reply>;
  errorOf(reply: Reply): number;
}

export class CoordinatorRequests {
  readonly #client: Client;
  readonly #cluster: Cluster;
  readonly #transactionalId: string;
  readonly #isNewEpoch: boolean;
  /**
   * Separate connections for the delayed duplicates that `sendLate` sends, so that they never block normal requests or wait behind them.
   */
  readonly #lateCluster: Cluster;
  readonly #late: Promise<void>[] = [];

  /** @param isNewEpoch whether the producer gets a new epoch for each transaction (KIP-890). */
  constructor(client: Client, cluster: Cluster, transactionalId: string, isNewEpoch: boolean) {
    this.#client = client;
    this.#cluster = cluster;
    this.#transactionalId = transactionalId;
    this.#isNewEpoch = isNewEpoch;
    this.#lateCluster = openCluster(client.io, clientOptions(client.context));
  }

  /**
   * Gets a producer id and epoch from the coordinator. Returns null if this failed.
   * @param previous the current id and epoch of this producer. With null, the request fences all other producers with this transactional
   * id.
   */
  async initialize(previous: Identity | null): Promise<Identity | null> {
    const { producerId, producerEpoch } = previous ?? { producerId: -1, producerEpoch: -1 };
    const { transactionalId } = this.#producer(-1, -1);
    const transactionTimeoutMs = knob(this.#client.context, "transactionTimeoutMs");
    const { error, reply } = await this.#ask({
      ...this.#toTransaction,
      send: (cluster, node, deadline) =>
        cluster.call(node, InitProducerId, { transactionalId, transactionTimeoutMs, producerId, producerEpoch }, { deadline }),
      errorOf: ({ errorCode }) => errorCode,
    });
    return error === "NONE" ? reply : null;
  }

  /** Sends AddPartitionsToTxn, which adds partitions to the transaction. Only producers from before KIP-890 need this request. */
  async addPartitions({ producerId, producerEpoch }: Identity, topic: string, partitions: readonly number[]): Promise<Answer<unknown>> {
    const request = {
      v3AndBelowTransactionalId: this.#transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [{ name: topic, partitions }],
    };
    return await this.#ask({
      ...this.#toTransaction,
      send: (cluster, node, deadline) =>
        cluster.call(node, AddPartitionsToTxn, request, { deadline, maxVersion: OLD_VERSIONS.addPartitions }),
      errorOf: ({ resultsByTopicV3AndBelow }) => resultsByTopicV3AndBelow[0]!.resultsByPartition[0]!.partitionErrorCode,
    });
  }

  /** Sends AddOffsetsToTxn, which adds a consumer group to the transaction. Only producers from before KIP-890 need this request. */
  async addGroup({ producerId, producerEpoch }: Identity, groupId: string): Promise<Answer<unknown>> {
    const request = { ...this.#producer(producerId, producerEpoch), groupId };
    return await this.#ask({
      ...this.#toTransaction,
      send: (cluster, node, deadline) => cluster.call(node, AddOffsetsToTxn, request, { deadline }),
      errorOf: ({ errorCode }) => errorCode,
    });
  }

  async commitOffset({ producerId, producerEpoch }: Identity, groupId: string, topic: string, offset: number): Promise<Answer<unknown>> {
    const partitions = [{ partitionIndex: 0, committedOffset: offset, committedMetadata: "" }];
    const request = { ...this.#producer(producerId, producerEpoch), groupId, topics: [{ name: topic, topicId: ZERO_UUID, partitions }] };
    const maxVersion = this.#isNewEpoch ? COMMIT_BY_NAME_MAX : OLD_VERSIONS.txnOffsetCommit;
    return await this.#ask({
      ...{ type: "group", key: groupId },
      send: (cluster, node, deadline) => cluster.call(node, TxnOffsetCommit, request, { deadline, maxVersion }),
      errorOf: ({ topics }) => topics[0]!.partitions[0]!.errorCode,
    });
  }

  async end({ producerId, producerEpoch }: Identity, isCommit: boolean): Promise<Answer<Identity>> {
    const request = { ...this.#producer(producerId, producerEpoch), committed: isCommit };
    const versions = this.#isNewEpoch ? { minVersion: OLD_VERSIONS.endTxn + 1 } : { maxVersion: OLD_VERSIONS.endTxn };
    return await this.#ask({
      ...this.#toTransaction,
      send: (cluster, node, deadline) => cluster.call(node, EndTxn, request, { deadline, ...versions }),
      errorOf: ({ errorCode }) => errorCode,
    });
  }

  /**
   * Sometimes sends a duplicate of a request after a random delay, to simulate a slow network. The response is ignored: the checks at the
   * end of the run detect any harm that the duplicate does.
   */
  sendLate(send: (cluster: Cluster) => Promise<unknown>): void {
    const { draws, context } = this.#client;
    if (!draws.chance(knob(context, "lateShare"))) return;
    this.#late.push(
      this.#client.sleep(draws.skewed(1, LATE_MS_MAX)).then(() => send(this.#lateCluster)).then(() => {
        context.world.coveragePoint("sim.transactions.late");
      }, ignoreKafkaError),
    );
  }

  /** Waits for the delayed duplicate requests of `sendLate`, then closes their connections. */
  async close(): Promise<void> {
    await Promise.all(this.#late);
    await this.#lateCluster.close();
  }

  get #toTransaction(): Pick<Request<unknown>, "type" | "key"> {
    return { type: "transaction", key: this.#transactionalId };
  }

  #producer(producerId: number, producerEpoch: number) {
    return { transactionalId: this.#transactionalId, producerId, producerEpoch };
  }

  async #ask<Reply>(request: Request<Reply>): Promise<Answer<Reply>> {
    const { world, context } = this.#client;
    const giveUpAt = world.now + knob(context, "patienceMs");
    // Send the request again later. Only newer producers do this, because older ones cannot protect their next transaction from late
    // requests of the previous one (KIP-890).
    if (this.#isNewEpoch) this.sendLate((cluster) => this.#attempt(request, cluster));
    for (let isRepeated = false;; isRepeated = true) {
      const reply = await this.#attempt(request);
      const error = reply === null ? null : errorName(request.errorOf(reply));
      if (error !== null && !new KafkaError(error, "").retriable) {
        if (error !== "NONE" && !ENDED.has(error)) world.fail(`${this.#client.name}: a request of a transaction got the error ${error}`);
        return { error, reply, isRepeated };
      }
      if (error !== null) this.#cluster.forgetCoordinator(request.type, request.key);
      if (world.now >= giveUpAt) return { error: null, reply: null, isRepeated };
      await this.#client.sleep(knob(context, "retryBackoffMs"));
    }
  }

  /** Sends a request to the coordinator. Returns null if there is no response. */
  async #attempt<Reply>({ type, key, send }: Request<Reply>, cluster = this.#cluster): Promise<Reply | null> {
    const deadline = this.#client.io.deadlines.in("transaction", knob(this.#client.context, "requestTimeoutMs"));
    try {
      return await send(cluster, await cluster.coordinator(type, key, deadline), deadline);
    } catch (error) {
      ignoreKafkaError(error);
      cluster.forgetCoordinator(type, key);
      return null;
    }
  }
}

function ignoreKafkaError(error: unknown): void {
  if (!(error instanceof KafkaError)) throw error;
}
