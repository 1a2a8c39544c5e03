/**
 * Sends batches to the partition leaders. A request contains at most one batch per partition, and each broker can have several requests in
 * flight. Retriable failures are retried until the delivery timeout. Source: KIP-98, KIP-360, KIP-467.
 */
import type { Io } from "../../io/mod.ts";
import { errorName, type KafkaErrorName, Metadata, Produce } from "../../protocol/mod.ts";
import { failureOf, KafkaError, withOutcome } from "../errors.ts";
import { backoffMs, CONCURRENT_TRANSACTIONS } from "../retry.ts";
import type { Cluster } from "../types.ts";
import { ProducerIdentity } from "./identity.ts";
import {
  hasStaleLeaderEpoch,
  learnLeader,
  type OutgoingBatch,
  type ProduceReply,
  produceRequest,
  type ProduceRow,
  rowsOf,
  versionLimits,
} from "./requests.ts";
import type { ProducerSettings } from "./settings.ts";
import type { PartitionQueue } from "./partition_queue.ts";
import type { Topic } from "./topic.ts";
import { mayBeWrittenAfter, produceErrorKind } from "./produce_error_kind.ts";
import type { Transactions } from "./transactions.ts";

/** Maximum size of a request with several batches. A single batch may be larger. */
const REQUEST_BYTES_MAX = 1024 * 1024;

/** Initial backoff after a new leader rejects a batch because its own metadata is stale. The metadata usually catches up within 1 ms. */
const NEW_LEADER_MS = 5;

/** Longest time for which a closing producer with `acks` 0 waits until the brokers have read its requests. */
const RECEIVED_MS_MAX = 5_000;

export interface SenderCallbacks {
  /** Reloads the topic's metadata. Resolves even if that fails. */
  refresh(topic: Topic): Promise<void>;
  /** Seals the open batch of a queue and moves the batch to `waiting`. */
  close(topic: Topic, queue: PartitionQueue): void;
  /** Called when a broker has answered all requests. */
  onIdle(): void;
}

export class Sender {
  readonly #io: Io;
  readonly #cluster: Cluster;
  readonly #settings: ProducerSettings;
  readonly #acks: number;
  readonly #identity: ProducerIdentity;
  readonly #transactions: Transactions | null;
  readonly #callbacks: SenderCallbacks;
  /** Queues that may have a batch to send, in round-robin order. */
  readonly #offered = new Map<PartitionQueue, Topic>();
  readonly #unanswered = new Set<Promise<void>>();
  /** Number of unanswered requests by node id. */
  readonly #inFlight = new Map<number, number>();
  /** Nodes that were sent requests with `acks` 0. */
  readonly #sentWithoutReply = new Set<number>();
  #isScheduled = false;
  #isRenewing = false;

  constructor(io: Io, cluster: Cluster, settings: ProducerSettings, transactions: Transactions | null, callbacks: SenderCallbacks) {
    this.#io = io;
    this.#cluster = cluster;
    this.#settings = settings;
    this.#acks = settings.acks === "all" ? -1 : settings.acks;
    this.#identity = new ProducerIdentity(cluster);
    this.#transactions = transactions;
    this.#callbacks = callbacks;
  }

  /** Resolves when all current requests have been answered or have failed. */
  async whenAnswered(): Promise<void> {
    await Promise.all(this.#unanswered);
  }

  /**
   * Waits until the brokers have read the requests with `acks` 0, which closing the connections would drop. Sends each of them one more
   * request, because a broker answers in order. Never rejects: `acks` 0 promises no delivery.
   */
  async whenReceived(): Promise<void> {
    const deadline = this.#io.deadlines.in("close", Math.min(RECEIVED_MS_MAX, this.#cluster.options.requestTimeoutMs));
    const request = { topics: [], allowAutoTopicCreation: false };
    await Promise.allSettled(Array.from(this.#sentWithoutReply, (node) => this.#cluster.call(node, Metadata, request, { deadline })));
  }

  /** Returns whether the node has no unanswered requests. */
  isIdle(node: number): boolean {
    return this.#inFlightOf(node) === 0;
  }

  /** Schedules the batches of a partition for sending. Partitions that are scheduled in the same event-loop turn can share a request. */
  offer(topic: Topic, queue: PartitionQueue): void {
    this.#offered.set(queue, topic);
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    Promise.resolve().then(() => {
      this.#isScheduled = false;
      this.#sendOffered();
    });
  }

  #sendOffered(): void {
    const now = this.#io.clock.mono();
    const byLeader = new Map<number, [PartitionQueue, Topic][]>();
    for (const [queue, topic] of this.#offered) {
      if (!queue.isSendable(now)) {
        this.#offered.delete(queue);
        continue;
      }
      const leader = topic.leaderOf(queue.partition);
      if (leader < 0) this.#pause(topic, queue, 1, topic.leaderEpochOf(queue.partition), true);
      else if (byLeader.get(leader)?.push([queue, topic]) === undefined) byLeader.set(leader, [[queue, topic]]);
    }
    if (byLeader.size === 0 || !this.#ensureProducerId([...byLeader.values()].flat())) return;
    for (const [leader, queues] of byLeader) {
      while (this.#inFlightOf(leader) < this.#settings.inFlightMax && this.#sendSome(leader, queues, now));
    }
  }

  #inFlightOf(node: number): number {
    return this.#inFlight.get(node) ?? 0;
  }

  /** Sends one request with one batch of each queue. Returns false if no queue has a batch to send. */
  #sendSome(leader: number, queues: readonly (readonly [PartitionQueue, Topic])[], now: number): boolean {
    const batches: OutgoingBatch[] = [];
    let bytes = 0;
    for (const [queue, topic] of queues) {
      if (!queue.isSendable(now)) continue;
      if (queue.waiting.length === 0) this.#callbacks.close(topic, queue);
      bytes += queue.waiting[0]!.byteLength;
      if (batches.length > 0 && bytes > REQUEST_BYTES_MAX) break;
      const leaderEpoch = topic.leaderEpochOf(queue.partition);
      const identity = this.#transactions === null ? this.#identity.current : this.#transactions.identity;
      if (this.#transactions !== null) queue.adopt(identity!);
      batches.push({ topic, topicId: topic.id, leaderEpoch, queue, batch: queue.take(identity) });
      // Moves the queue to the end of the round-robin order.
      this.#offered.delete(queue);
      this.#offered.set(queue, topic);
    }
    if (batches.length === 0) return false;
    this.#inFlight.set(leader, this.#inFlightOf(leader) + 1);
    const sending = this.#send(leader, batches).finally(() => {
      this.#unanswered.delete(sending);
      this.#inFlight.set(leader, this.#inFlightOf(leader) - 1);
      if (this.isIdle(leader)) this.#callbacks.onIdle();
      // Offer the queues again: they may contain batches that could not be sent while too many requests were in flight.
      for (const { topic, queue } of batches) this.offer(topic, queue);
    });
    this.#unanswered.add(sending);
    return true;
  }

  async #send(leader: number, batches: readonly OutgoingBatch[]): Promise<void> {
    const timeoutMs = this.#cluster.options.requestTimeoutMs;
    const options = {
      deadline: this.#io.deadlines.in("produce", timeoutMs),
      ...versionLimits(batches, this.#settings.compression, this.#transactions?.version ?? null),
    };
    const request = produceRequest(batches, { acks: this.#acks, timeoutMs, transactionalId: this.#settings.transactionalId });
    let reply: ProduceReply | null = null;
    try {
      if (this.#acks === 0) await this.#cluster.sendWithoutReply(leader, Produce, request, options);
      else reply = await this.#cluster.call(leader, Produce, request, options);
    } catch (error) {
      const failure = asKafkaError(error);
      for (const outgoing of batches) this.#onRequestFailed(outgoing, failure);
      return;
    }
    if (reply === null) {
      this.#sentWithoutReply.add(leader);
      return this.#onSent(batches);
    }
    const rows = rowsOf(batches, reply);
    for (let i = 0; i < batches.length; i++) this.#onResult(batches[i]!, rows[i], reply);
  }

  /** Marks batches as delivered once they are sent. Used with `acks` 0, where the broker does not respond. */
  #onSent(batches: readonly OutgoingBatch[]): void {
    for (const { queue, batch } of batches) {
      queue.acknowledge(batch);
      batch.succeed(-1, -1);
    }
  }

  /**
   * Returns whether batches from these queues can be sent now. If a producer id is needed first, requests one and resumes sending when it
   * arrives. Transactional producers delegate this check to `Transactions.isReady`.
   */
  #ensureProducerId(queues: readonly (readonly [PartitionQueue, Topic])[]): boolean {
    if (this.#transactions !== null) return this.#transactions.isReady(queues.map(([queue]) => queue), () => this.#offerAgain());
    if (!this.#settings.idempotent) return true;
    const { current } = this.#identity;
    if (current !== null && !queues.some(([queue]) => queue.needsIdentity(current))) return true;
    if (!this.#isRenewing) void this.#renew();
    return false;
  }

  async #renew(): Promise<void> {
    this.#isRenewing = true;
    this.#io.coveragePoint("client.producer.new_identity");
    try {
      await this.#identity.renew(this.#io.deadlines.in("get a producer id", this.#settings.deliveryTimeoutMs));
    } catch (error) {
      const failure = asKafkaError(error);
      for (const [queue, topic] of [...this.#offered]) {
        // Fail the open batch too. Otherwise it would repeat the request at once, and get the same error.
        if (!failure.retriable) this.#callbacks.close(topic, queue);
        for (const batch of [...queue.waiting]) this.#abandon(queue, batch, failure);
      }
    }
    this.#isRenewing = false;
    this.#offerAgain();
  }

  #offerAgain(): void {
    for (const [queue, topic] of [...this.#offered]) this.offer(topic, queue);
  }

  /** Handles a request that failed without a usable response. */
  #onRequestFailed(outgoing: OutgoingBatch, error: KafkaError): void {
    const { topic, leaderEpoch, queue, batch } = outgoing;
    if (error.isOutcomeUnknown) batch.mayBeWritten = true;
    batch.lastFailure = error.message;
    if (batch.isSettled || !error.retriable) return this.#abandon(queue, batch, error);
    queue.requeue(batch);
    this.#pause(topic, queue, batch.tries, leaderEpoch, true);
  }

  #onResult(outgoing: OutgoingBatch, row: ProduceRow | undefined, reply: ProduceReply): void {
    const { topic, queue, batch } = outgoing;
    const error: KafkaErrorName = row === undefined ? "UNKNOWN_SERVER_ERROR" : errorName(row.errorCode);
    if (row !== undefined && error === "NONE") {
      queue.acknowledge(batch);
      batch.recycle();
      return batch.succeed(row.baseOffset, row.logAppendTimeMs);
    }
    batch.mayBeWritten = mayBeWrittenAfter(error, batch.mayBeWritten);
    batch.lastFailure = row?.errorMessage ?? error;
    const kind = produceErrorKind(error, this.#settings.idempotent);
    if (kind === "duplicate") {
      queue.acknowledge(batch);
      return batch.succeed(-1, -1);
    }
    // In a transaction, sequence numbers cannot start again. The transaction is aborted instead.
    const isLost = kind === "unknown-producer" || kind === "invalid-identity" || (kind === "out-of-order" && queue.isFirst(batch));
    const isFinal = kind === "fatal" || (kind === "too-large" && batch.count === 1) || (isLost && this.#transactions !== null);
    if (isFinal || batch.isSettled || row === undefined) return this.#fail(outgoing, error, row);
    switch (kind) {
      case "too-large":
        return queue.splitInto(batch, batch.split(this.#settings.compression, this.#transactions !== null));
      case "out-of-order":
        return queue.requeue(batch, queue.isFirst(batch) ? "epoch" : "none");
      case "unknown-producer":
        return queue.requeue(batch, "epoch");
      case "invalid-identity":
        return queue.requeue(batch, "identity");
      default:
        queue.requeue(batch);
        if (hasStaleLeaderEpoch(outgoing, row)) {
          // If the error repeats, the client's metadata may belong to a deleted topic.
          this.#pauseFor(NEW_LEADER_MS * batch.tries, topic, queue, outgoing.leaderEpoch, batch.tries > 1);
        } else if (error === "CONCURRENT_TRANSACTIONS") {
          const ms = backoffMs(batch.tries, CONCURRENT_TRANSACTIONS, this.#io.random("client").float());
          this.#pauseFor(ms, topic, queue, outgoing.leaderEpoch, false);
        } else this.#pause(topic, queue, batch.tries, outgoing.leaderEpoch, !learnLeader(this.#cluster, outgoing, row, reply));
    }
  }

  /**
   * Fails all records in the batch. If the broker rejected individual records (KIP-467), each of them gets its own error message, and the
   * rest get "another record of the same batch was rejected".
   */
  #fail({ queue, batch }: OutgoingBatch, error: KafkaErrorName, row: ProduceRow | undefined): void {
    const action = `send to "${queue.topic}-${queue.partition}"`;
    const why = row === undefined ? "the partition is missing in the broker's response" : row.errorMessage;
    const rejected = new Map(row?.recordErrors.map(({ batchIndex, batchIndexErrorMessage }) => [batchIndex, batchIndexErrorMessage]));
    const failure = (why: string | null): KafkaError => withOutcome(failureOf(error, action, why), batch.mayBeWritten);
    const whole = failure(why);
    queue.abandon(batch);
    batch.fail((index) => {
      if (rejected.size === 0) return whole;
      const own = rejected.get(index);
      return own !== undefined ? failure(own ?? why) : failure(`another record of the same batch was rejected: ${why ?? error}`);
    });
  }

  #abandon(queue: PartitionQueue, batch: Parameters<PartitionQueue["abandon"]>[0], error: KafkaError): void {
    queue.abandon(batch);
    batch.fail(() => withOutcome(error, batch.mayBeWritten));
  }

  /**
   * Pauses a queue after a failure, with exponential backoff, and refreshes the topic's metadata. Ends the pause early if the metadata
   * shows a new leader (KIP-951).
   * @param leaderEpoch epoch of the leader to which the failed batch was sent.
   */
  #pause(topic: Topic, queue: PartitionQueue, tries: number, leaderEpoch: number, isMetadataStale: boolean): void {
    const ms = backoffMs(tries, this.#cluster.options, this.#io.random("client").float());
    this.#pauseFor(ms, topic, queue, leaderEpoch, isMetadataStale);
  }

  #pauseFor(ms: number, topic: Topic, queue: PartitionQueue, leaderEpoch: number, isMetadataStale: boolean): void {
    this.#offered.delete(queue);
    const until = queue.pausedUntil = this.#io.clock.mono() + ms;
    if (isMetadataStale) this.#cluster.forgetTopic(topic.name);
    const resume = (): void => {
      if (queue.pausedUntil === until) queue.pausedUntil = 0;
      this.offer(topic, queue);
    };
    const refreshed = this.#callbacks.refresh(topic);
    void refreshed.then(() => {
      if (topic.leaderEpochOf(queue.partition) > leaderEpoch) resume();
    });
    this.#io.timers.after(ms, () => void refreshed.then(resume));
  }
}

/** Wraps errors that did not come from Kafka, for example a full request queue. */
const asKafkaError = (error: unknown): KafkaError =>
  error instanceof KafkaError ? error : new KafkaError("UNKNOWN_SERVER_ERROR", `Cannot send: ${String(error)}`, { cause: error });
