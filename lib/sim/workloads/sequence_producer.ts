/**
 * A deliberately badly behaved idempotent producer. It resends batches over new connections while the old ones are still open, repeats
 * acknowledged batches, skips sequence numbers, and bumps its epoch at random.
 *
 * The broker must still append each record at most once and in order, and must accept any batch that has the expected sequence number.
 * Source: KIP-98, KIP-360.
 */
import { type Cluster, KafkaError, openCluster } from "../../client/mod.ts";
import { encodeBatch, errorName, InitProducerId, type KafkaErrorName, Produce, ZERO_UUID } from "../../protocol/mod.ts";
import type { Produced, RequestOutcome } from "../history.ts";
import { Violation } from "../world.ts";
import type { Client } from "./client.ts";
import { clientOptions, knob } from "./knobs.ts";
import type { Budget } from "./run_clients.ts";
import { valueOf } from "./values.ts";

/** Last version of Produce that identifies topics by name. */
const BY_NAME_MAX = 12;
/**
 * Maximum number of batches sent since the oldest unacknowledged one, inclusive. The limit is five because the broker detects duplicates
 * only among a producer's last five batches.
 */
const PENDING_BATCHES_MAX = 5;
/**
 * Number of acknowledged batches that the producer keeps for resending. Deliberately more than the five that the broker keeps for duplicate
 * detection.
 */
const REPEATABLE_MAX = 8;
/** Maximum number of open connections, including old ones with requests in transit. */
const CONNECTIONS_MAX = 3;

/**
 * Amount by which record timestamps are set in the past, so that they stay valid if the broker's clock jumps back. Must be less than a day,
 * or the broker would expire the producer's state.
 */
const RECORD_AGE_MS = 12 * 3_600_000;

type ProducedRecord = Pick<Produced, "kind" | "topic" | "partition" | "recordId" | "idempotent">;

interface SequencedBatch {
  /** Position of the batch in the order of creation. */
  readonly ordinal: number;
  readonly sequence: number;
  readonly epoch: number;
  readonly bytes: Uint8Array;
  readonly recordIds: readonly string[];
  readonly complete: (outcome: RequestOutcome, baseOffset: number) => void;
  /** Number of requests with this batch that have no response yet. */
  inFlight: number;
  /** Offset of the batch in the log. It is -1 if the batch was written at an unknown offset, and -2 if no write has been confirmed. */
  offset: number;
}

export class SequenceProducer {
  readonly #client: Client;
  readonly #topic: string;
  readonly #partition: number;
  readonly #connections: Cluster[] = [];
  #node = -1;
  #isFindingLeader = false;
  #identities = 0;
  #producerId = -1;
  #epoch = 0;
  #sequence = 0;
  #batches = 0;
  /** Batches without an acknowledgement, in the order of their sequence numbers. */
  readonly #pending: SequencedBatch[] = [];
  /** Acknowledged batches of the current epoch, in the order of acknowledgement. */
  #acknowledged: SequencedBatch[] = [];
  /** First epoch of the current producer id. */
  #firstEpoch = 0;

  constructor(client: Client, topic: string, partition: number) {
    this.#client = client;
    this.#topic = topic;
    this.#partition = partition;
  }

  /** Sends new batches until `budget.left` has counted down to 0. Resolves when no batch is pending any more. */
  async run(budget: Budget): Promise<void> {
    const { context, draws } = this.#client;
    const share = (name: string): boolean => draws.chance(knob(context, name));
    await this.#connect();
    await this.#newProducerId();
    while (budget.left > 0 || this.#pending.length > 0) {
      if (this.#client.hasEnded) return;
      if (share("newLinkShare")) await this.#connect();
      if (share("newIdentityShare")) await this.#newProducerId();
      else if (share("newEpochShare")) this.#raiseEpoch();
      if (this.#pending[0]?.inFlight === 0 || share("againShare")) this.#resendPending();
      else if (this.#canUseOldEpoch && draws.chance(context.plan.knobs["earlierShare"] ?? 0)) this.#sendOfEarlierEpoch();
      else if (share("repeatShare")) this.#repeat();
      else if (this.#canLeaveGap && share("gapShare")) await this.#leaveGap();
      else if (budget.left > 0 && this.#canSend) {
        budget.left--;
        this.#send(this.#next());
      }
      await this.#client.sleep(draws.float() * 2 * knob(context, "pauseMs"));
    }
    await Promise.all(this.#connections.map((connection) => connection.close()));
  }

  get #connection(): Cluster {
    return this.#connections.at(-1)!;
  }

  /**
   * Whether the next batch may be sent. Until the first acknowledgement, only one batch may be in flight. Otherwise the second batch could
   * arrive first and be accepted, because a broker accepts any sequence number from a producer that it has not seen yet.
   */
  get #canSend(): boolean {
    const first = this.#pending[0]?.ordinal ?? this.#batches;
    return this.#batches - first < (this.#acknowledged.length === 0 ? 1 : PENDING_BATCHES_MAX);
  }
  get #canLeaveGap(): boolean {
    return this.#pending.length === 0 && this.#acknowledged.length > 0;
  }

  async #connect(): Promise<void> {
    const { context, io, draws } = this.#client;
    const connection = openCluster(io, clientOptions(context));
    this.#connections.push(connection);
    this.#node = await this.#client.retryUntilOk(() => this.#findLeader(connection));
    while (this.#connections.length > CONNECTIONS_MAX || (this.#connections.length > 1 && draws.chance(0.5))) {
      await this.#connections.shift()!.close();
    }
  }

  async #findLeader(connection: Cluster): Promise<number> {
    const { context, io } = this.#client;
    const deadline = io.deadlines.in("find the broker", knob(context, "requestTimeoutMs"));
    if (context.bootstrap.length === 1) return (await connection.nodes(deadline))[0]!.id;
    connection.forgetTopic(this.#topic);
    const topic = (await connection.topics([this.#topic], deadline)).get(this.#topic)!;
    if (topic instanceof KafkaError) throw topic;
    return topic.partitions[this.#partition]!.leader;
  }

  /** Looks up the leader again, because the last request may have gone to the wrong node. Keeps the old leader if the lookup fails. */
  async #followLeader(): Promise<void> {
    if (this.#isFindingLeader) return;
    this.#isFindingLeader = true;
    this.#node = await this.#findLeader(this.#connection).catch((error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
      return this.#node;
    });
    this.#isFindingLeader = false;
  }

  /** Gets a new producer id and abandons all pending batches. Record order is not guaranteed between the old id and the new id. */
  async #newProducerId(): Promise<void> {
    const { io, context } = this.#client;
    const reply = await this.#client.retryUntilOk(async () => {
      const deadline = io.deadlines.in("get a producer id", knob(context, "requestTimeoutMs"));
      const row = await this.#connection.call("any", InitProducerId, { transactionalId: null, transactionTimeoutMs: 60_000 }, { deadline });
      if (row.errorCode !== 0) throw new KafkaError(errorName(row.errorCode), "Cannot get a producer id");
      return row;
    });
    this.#abandonPending();
    this.#producerId = reply.producerId;
    this.#epoch = this.#firstEpoch = reply.producerEpoch;
    this.#identities++;
  }

  /** Bumps the producer epoch and abandons all pending batches. Real clients do this to recover from unknown outcomes (KIP-360). */
  #raiseEpoch(): void {
    this.#abandonPending();
    this.#epoch++;
  }

  #abandonPending(): void {
    for (const { complete } of this.#pending.splice(0)) complete("unknown", -1);
    this.#acknowledged = [];
    this.#sequence = 0;
  }

  #next(): SequencedBatch {
    const batch = this.#batchAt(this.#sequence);
    this.#sequence += batch.recordIds.length;
    this.#batches++;
    this.#pending.push(batch);
    return batch;
  }

  #batchAt(sequence: number, epoch = this.#epoch): SequencedBatch {
    const { context, draws, io } = this.#client;
    const recordIds = Array.from({ length: 1 + draws.below(3) }, () => context.nextRecordId());
    const bytes = encodeBatch({
      records: recordIds.map((recordId) => ({
        ...{ timestamp: io.clock.wall() - RECORD_AGE_MS, key: null, headers: [] },
        value: new TextEncoder().encode(valueOf(recordId, draws.skewed(1, knob(context, "valueBytes")))),
      })),
      ...{ producerId: this.#producerId, producerEpoch: epoch, baseSequence: sequence },
    });
    const completions = recordIds.map((recordId) => this.#startRecord(recordId));
    return {
      ...{ ordinal: this.#batches, sequence, epoch, bytes, recordIds, inFlight: 0, offset: -2 },
      complete: (outcome, baseOffset) =>
        completions.forEach((complete, at) => complete(outcome, outcome === "ok" && baseOffset >= 0 ? baseOffset + at : -1)),
    };
  }

  #startRecord(recordId: string): (outcome: RequestOutcome, offset: number) => void {
    // Each producer id has its own client name in the history, because the order of records is guaranteed only for one producer id.
    const client = `${this.#client.name}/${this.#identities}`;
    const event: ProducedRecord = { kind: "produced", topic: this.#topic, partition: this.#partition, recordId, idempotent: true };
    const complete = this.#client.invoke((invocation) => ({ ...invocation, ...event, client, outcome: "unknown", offset: -1 }));
    return (outcome, offset) => complete((invocation) => ({ ...invocation, ...event, client, outcome, offset }));
  }

  /** Whether the broker must now reject batches with an older epoch. True once it has acknowledged a batch after the latest epoch bump. */
  get #canUseOldEpoch(): boolean {
    return this.#epoch > this.#firstEpoch && this.#acknowledged.length > 0;
  }

  /** Sends a batch with the previous epoch, as a zombie producer would. The broker must reject it. */
  #sendOfEarlierEpoch(): void {
    const batch = this.#batchAt(this.#sequence, this.#epoch - 1);
    void this.#request(batch).then((error) => {
      this.#client.context.world.coveragePoint("sim.sequences.earlier_epoch");
      if (error === "NONE") {
        this.#fail(`sequence ${batch.sequence} of epoch ${batch.epoch} was accepted although a newer epoch had written`);
      }
      batch.complete("unknown", -1);
    });
  }

  #resendPending(): void {
    for (const batch of this.#pending) this.#send(batch);
  }

  #repeat(): void {
    const { draws } = this.#client;
    if (this.#acknowledged.length > 0) this.#send(draws.pick(this.#acknowledged.slice(-REPEATABLE_MAX)));
  }

  /** Sends a batch that leaves a gap in the sequence numbers. Reports a violation if the broker accepts the batch. */
  async #leaveGap(): Promise<void> {
    const { draws, context } = this.#client;
    const batch = this.#batchAt(this.#sequence + 1 + draws.below(4));
    const error = await this.#request(batch);
    if (error === "NONE") {
      throw new Violation(`${this.#client.name}: a batch with sequence ${batch.sequence} was accepted although ${this.#sequence} was next`);
    }
    const isRefused = error === "OUT_OF_ORDER_SEQUENCE_NUMBER";
    batch.complete(isRefused ? "failed" : "unknown", -1);
    if (isRefused) context.world.coveragePoint("sim.sequences.gap_refused");
    // The outcome is unknown, and the batch may still reach the broker. Start a new epoch, so that the broker rejects the batch if it
    // arrives later.
    else this.#raiseEpoch();
  }

  #send(batch: SequencedBatch): void {
    // If all earlier batches are in the log, the broker must accept this batch or report a duplicate.
    const isNext = this.#pending[0] === batch;
    void this.#request(batch).then(
      (error) => this.#onResponse(batch, error, isNext),
      (error: unknown) => this.#client.world.fail(String(error)),
    );
  }

  #onResponse(batch: SequencedBatch, error: KafkaErrorName | null, isNext: boolean): void {
    const { context } = this.#client;
    const isCurrent = batch.epoch === this.#epoch && (this.#pending.includes(batch) || this.#acknowledged.includes(batch));
    if (this.#client.hasEnded || !isCurrent || error === null) return;
    if (error === "DUPLICATE_SEQUENCE_NUMBER" && this.#pending.includes(batch)) {
      this.#fail(`sequence ${batch.sequence} is one of the last ${PENDING_BATCHES_MAX} batches, but the broker does not know its offset`);
    }
    if (error === "NONE" || error === "DUPLICATE_SEQUENCE_NUMBER") return this.#acknowledge(batch);
    if (error === "OUT_OF_ORDER_SEQUENCE_NUMBER") {
      // The broker must not reject the next expected batch. It may reject all others, for example a late copy of an acknowledged batch that
      // it no longer remembers.
      if (isNext && this.#pending.includes(batch)) {
        this.#fail(`sequence ${batch.sequence} was rejected although all earlier batches are in the log`);
      }
      return context.world.coveragePoint("sim.sequences.refused");
    }
    // Retriable errors are normal during faults.
    if (!new KafkaError(error, "").retriable) this.#fail(`sequence ${batch.sequence} got the error ${error}`);
  }

  #acknowledge(batch: SequencedBatch): void {
    const { context } = this.#client;
    const at = this.#pending.indexOf(batch);
    if (at < 0) return;
    // This acknowledgement implies that all earlier batches are in the log, too. They stay pending until their own acknowledgements arrive.
    this.#pending.splice(at, 1);
    this.#acknowledged.push(batch);
    for (const recordId of batch.recordIds) {
      if (!context.isDurable(recordId)) this.#fail(`durability: ${recordId} was acknowledged and is not durable`);
    }
    batch.complete("ok", batch.offset);
    context.count("acknowledged", batch.recordIds.length);
  }

  /** Sends a batch. @returns the error code from the response, or null if no response arrived. */
  async #request(batch: SequencedBatch): Promise<KafkaErrorName | null> {
    const { io, context } = this.#client;
    const timeoutMs = knob(context, "requestTimeoutMs");
    const topicData = [{ name: this.#topic, topicId: ZERO_UUID, partitionData: [{ index: this.#partition, records: batch.bytes }] }];
    batch.inFlight++;
    try {
      const request = { acks: -1, timeoutMs, topicData };
      const options = { deadline: io.deadlines.in("produce", timeoutMs), maxVersion: BY_NAME_MAX };
      const reply = await this.#connection.call(this.#node, Produce, request, options);
      const { errorCode, baseOffset } = reply.responses[0]!.partitionResponses[0]!;
      if (errorCode === 0) this.#setOffset(batch, baseOffset);
      const error = errorName(errorCode);
      if (error === "NOT_LEADER_OR_FOLLOWER") await this.#followLeader();
      return error;
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      if (context.bootstrap.length > 1) await this.#followLeader();
      return null;
    } finally {
      batch.inFlight--;
    }
  }

  #setOffset(batch: SequencedBatch, baseOffset: number): void {
    if (baseOffset < 0) return;
    if (batch.offset >= 0 && batch.offset !== baseOffset) {
      this.#fail(`sequence ${batch.sequence} was reported at offset ${batch.offset} and at ${baseOffset}`);
    }
    batch.offset = baseOffset;
  }

  #fail(why: string): void {
    if (!this.#client.hasEnded) {
      this.#client.world.fail(
        `${this.#client.name} at ${this.#topic}-${this.#partition}, producer ${this.#producerId}, epoch ${this.#epoch}: ${why}`,
      );
    }
  }
}
