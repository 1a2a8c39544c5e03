/**
 * A transactional producer that uses the protocol without the client library. Each transaction writes to several partitions and commits an
 * offset of a group. Some transactions are aborted, and some take longer than their timeout.
 * Source: KIP-98, KIP-360, KIP-890.
 */
import { type Cluster, KafkaError, openCluster } from "../../client/mod.ts";
import { encodeBatch, errorName, type KafkaErrorName, Produce, ZERO_UUID } from "../../protocol/mod.ts";
import type { RequestOutcome } from "../history.ts";
import type { Client } from "./client.ts";
import { CoordinatorRequests, type Identity } from "./coordinator_requests.ts";
import { clientOptions, knob } from "./knobs.ts";
import { RecordedTransaction } from "./recorded_transaction.ts";
import type { Budget } from "./run_clients.ts";
import { valueOf } from "./values.ts";

/** Last Produce version before KIP-890. Up to this version, the producer epoch is not bumped after each transaction. */
const OLD_EPOCH_MAX = 11;
/** Last version of Produce that identifies topics by name. */
const BY_NAME_MAX = 12;
/**
 * Maximum number of batches per partition in one transaction. Must stay below five, because the broker detects duplicates only among a
 * producer's last five batches.
 */
const BATCHES_MAX = 4;
/** Amount by which record timestamps are set in the past, so that they stay valid if the broker's clock jumps back. */
const RECORD_AGE_MS = 12 * 3_600_000;

interface Batch {
  readonly partition: number;
  readonly bytes: Uint8Array;
  readonly setOffset: (baseOffset: number) => void;
}

export interface TransactionalProducerOptions {
  readonly transactionalId: string;
  readonly topic: string;
  readonly partitions: number;
  readonly group: string;
  /** Returns the offset that the next transaction commits. Each call returns a higher one. */
  nextOffset(): number;
  /** Whether the producer gets a new epoch for each transaction (KIP-890). */
  readonly isNewEpoch: boolean;
}

export class TransactionalProducer {
  readonly #client: Client;
  readonly #options: TransactionalProducerOptions;
  readonly #cluster: Cluster;
  readonly #requests: CoordinatorRequests;
  #identity: Identity | null = null;
  /** True if the producer must request a new epoch before its next transaction, for example after an error. */
  #needsEpoch = true;
  /** Next sequence number by partition. */
  #sequences = new Map<number, number>();
  #transactions = 0;

  constructor(client: Client, options: TransactionalProducerOptions) {
    this.#client = client;
    this.#options = options;
    this.#cluster = openCluster(client.io, clientOptions(client.context));
    this.#requests = new CoordinatorRequests(client, this.#cluster, options.transactionalId, options.isNewEpoch);
  }

  async run(budget: Budget): Promise<void> {
    const { context, draws } = this.#client;
    while (budget.left > 0) {
      if (this.#needsEpoch) await this.#initialize();
      else {
        budget.left--;
        await this.#runTransaction(this.#identity!);
        await this.#client.sleep(draws.float() * 2 * knob(context, "pauseMs"));
      }
    }
    await this.#requests.close();
    await this.#cluster.close();
  }

  async #initialize(): Promise<void> {
    this.#identity = await this.#requests.initialize(this.#client.draws.chance(0.5) ? this.#identity : null);
    this.#needsEpoch = this.#identity === null;
    this.#sequences = new Map();
  }

  async #runTransaction(identity: Identity): Promise<void> {
    const transaction = new RecordedTransaction(this.#client, `${this.#client.name}/${++this.#transactions}`);
    const writing = this.#write(identity, transaction);
    await this.#finish(identity, transaction, writing);
    await writing;
  }

  async #finish(identity: Identity, transaction: RecordedTransaction, writing: Promise<boolean>): Promise<void> {
    const { draws, context } = this.#client;
    // An impatient producer aborts the transaction while its records are on the way.
    const isImpatient = draws.chance(knob(context, "impatientShare"));
    const isWritten = isImpatient ? await this.#client.sleep(draws.skewed(0.1, 200)).then(() => false) : await writing;
    if (draws.chance(knob(context, "slowShare"))) await this.#client.sleep(draws.between(0.5, 1.5) * knob(context, "transactionTimeoutMs"));
    // Leave the transaction open. The next producer with this transactional id, or the timeout, aborts it.
    if (draws.chance(knob(context, "abandonShare"))) {
      this.#needsEpoch = true;
      return transaction.end("failed");
    }
    transaction.end(await this.#end(identity, transaction, isWritten && !draws.chance(knob(context, "abortShare"))));
  }

  async #end(identity: Identity, transaction: RecordedTransaction, isCommit: boolean): Promise<RequestOutcome> {
    if (isCommit) transaction.commitRequested();
    const { error, reply, isRepeated } = await this.#requests.end(identity, isCommit);
    if (error !== "NONE") this.#needsEpoch = true;
    else if (this.#options.isNewEpoch) {
      this.#identity = reply;
      this.#sequences = new Map();
    } else if (isRepeated) this.#needsEpoch = true;
    if (!isCommit) return "failed";
    if (error === "NONE") return "ok";
    // The coordinator accepts a repeated commit request. INVALID_TXN_STATE therefore means that the transaction was aborted.
    return error !== null && (!isRepeated || error === "INVALID_TXN_STATE") ? "failed" : "unknown";
  }

  /** Writes records and commits an offset. Returns false if the transaction must be aborted. */
  async #write(identity: Identity, transaction: RecordedTransaction): Promise<boolean> {
    const { draws, context } = this.#client;
    const { topic, partitions, group, isNewEpoch, nextOffset } = this.#options;
    const used = Array.from({ length: partitions }, (_, partition) => partition).filter(() => draws.chance(0.7));
    if (used.length === 0) used.push(draws.below(partitions));
    const batches = used.flatMap((partition) => {
      return Array.from({ length: 1 + draws.below(BATCHES_MAX) }, () => this.#batch(identity, transaction, partition));
    });
    const offset = draws.chance(knob(context, "offsetShare")) ? nextOffset() : null;
    if (offset !== null) transaction.addOffset(group, topic, offset);
    const steps = isNewEpoch ? [] : [() => this.#requests.addPartitions(identity, topic, used)];
    if (offset !== null && !isNewEpoch) steps.push(() => this.#requests.addGroup(identity, group));
    if (offset !== null) steps.push(() => this.#requests.commitOffset(identity, group, topic, offset));
    for (const step of steps) {
      const { error, isRepeated } = await step();
      if (isRepeated && !isNewEpoch) this.#needsEpoch = true;
      if (error !== "NONE") return this.#failed();
    }
    return await this.#produce(batches) || this.#failed();
  }

  #failed(): false {
    this.#needsEpoch = true;
    return false;
  }

  #batch({ producerId, producerEpoch }: Identity, transaction: RecordedTransaction, partition: number): Batch {
    const { context, draws, io } = this.#client;
    const baseSequence = this.#sequences.get(partition) ?? 0;
    const records = Array.from({ length: 1 + draws.below(3) }, () => transaction.addRecord(this.#options.topic, partition));
    this.#sequences.set(partition, baseSequence + records.length);
    const bytes = encodeBatch({
      records: records.map(({ recordId }) => ({
        ...{ timestamp: io.clock.wall() - RECORD_AGE_MS, key: null, headers: [] },
        value: new TextEncoder().encode(valueOf(recordId, draws.skewed(1, knob(context, "valueBytes")))),
      })),
      ...{ producerId, producerEpoch, baseSequence, transactional: true },
    });
    return { partition, bytes, setOffset: (base) => records.forEach(({ setOffset }, at) => setOffset(base < 0 ? -1 : base + at)) };
  }

  /** Sends all batches without waiting for responses, and repeats those that failed. Returns false if the transaction must be aborted. */
  async #produce(batches: readonly Batch[]): Promise<boolean> {
    const { context, world } = this.#client;
    const giveUpAt = world.now + knob(context, "patienceMs");
    for (let left = batches; left.length > 0;) {
      const leaders = await this.#leaders();
      const errors = await Promise.all(left.map((batch) => this.#send(batch, leaders.get(batch.partition) ?? -1)));
      if (errors.some((error) => error !== null && !isRetriable(error))) return false;
      left = left.filter((_, at) => errors[at] !== "NONE" && errors[at] !== "DUPLICATE_SEQUENCE_NUMBER");
      if (left.length > 0 && world.now >= giveUpAt) return false;
      if (left.length > 0) await this.#client.sleep(knob(context, "retryBackoffMs"));
    }
    return true;
  }

  /** Sends a batch. Returns the error code, or null if there was no response. */
  async #send(batch: Batch, leader: number): Promise<KafkaErrorName | null> {
    if (leader < 0) return null;
    this.#requests.sendLate((cluster) => this.#request(batch, leader, cluster));
    try {
      const { errorCode, baseOffset } = await this.#request(batch, leader);
      if (errorCode === 0) batch.setOffset(baseOffset);
      return errorName(errorCode);
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return null;
    }
  }

  async #request({ partition, bytes }: Batch, leader: number, cluster = this.#cluster) {
    const { topic, transactionalId, isNewEpoch } = this.#options;
    const timeoutMs = knob(this.#client.context, "requestTimeoutMs");
    const topicData = [{ name: topic, topicId: ZERO_UUID, partitionData: [{ index: partition, records: bytes }] }];
    const options = { deadline: this.#client.io.deadlines.in("produce", timeoutMs), maxVersion: isNewEpoch ? BY_NAME_MAX : OLD_EPOCH_MAX };
    const reply = await cluster.call(leader, Produce, { transactionalId, acks: -1, timeoutMs, topicData }, options);
    return reply.responses[0]!.partitionResponses[0]!;
  }

  async #leaders(): Promise<ReadonlyMap<number, number>> {
    const { topic } = this.#options;
    const deadline = this.#client.io.deadlines.in("find the leaders", knob(this.#client.context, "requestTimeoutMs"));
    try {
      const found = (await this.#cluster.topics([topic], deadline)).get(topic)!;
      this.#cluster.forgetTopic(topic);
      return found instanceof KafkaError ? new Map() : new Map(found.partitions.map(({ partition, leader }) => [partition, leader]));
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return new Map();
    }
  }
}

/**
 * Returns whether the transaction can continue after this Produce error code. OUT_OF_ORDER_SEQUENCE_NUMBER is not fatal: it means that an
 * earlier batch failed, and the producer resends that batch along with the rejected one.
 */
const isRetriable = (error: KafkaErrorName): boolean =>
  error === "NONE" || error === "DUPLICATE_SEQUENCE_NUMBER" || error === "OUT_OF_ORDER_SEQUENCE_NUMBER" ||
  new KafkaError(error, "").retriable;
