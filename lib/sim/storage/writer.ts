/**
 * A producer for one partition. Calls `Partition.append` like the broker, with several batches in flight. An idempotent producer retries
 * batches with an unknown outcome in the same order and with the same sequence numbers, even after a restart of the broker.
 */
import type { KafkaErrorName } from "../../protocol/errors.ts";
import type { Partition } from "../../replication/mod.ts";
import { formatRecordId } from "../disk/types.ts";
import { Violation } from "../world.ts";
import { Actor } from "./actor.ts";
import { makeBatch } from "./batches.ts";
import type { PartitionModel } from "./partition_model.ts";
import type { RunningNode, StorageRun } from "./run.ts";
import type { Knobs } from "./settings.ts";
import type { NewBatch, StoredBatch } from "./stored_batch.ts";
import type { TopicModel } from "./topics.ts";

interface PendingBatch {
  readonly batch: NewBatch;
  readonly topic: TopicModel;
  readonly sequence: number;
  readonly epoch: number;
  /** True while the producer waits for the acknowledgement. */
  inFlight: boolean;
  /** Number of the current attempt to append the batch. Acknowledgements of earlier attempts are ignored, to simulate a lost connection. */
  attempt: number;
}

const AGAIN_MS = 1;
const BURST_MS = 0.02;
const BACKOFF_MS = 60;
/** Errors after which the producer retries, because nothing was appended. */
const RETRIABLE: ReadonlySet<KafkaErrorName> = new Set(["NOT_ENOUGH_REPLICAS", "KAFKA_STORAGE_ERROR", "NOT_LEADER_OR_FOLLOWER"]);

/** Faults that can delay an append beyond its timeout. */
const SLOW = ["syncStalls", "diskSlow", "diskFull", "pause", "drift"];

export class Writer extends Actor {
  readonly #topicName: string;
  readonly #partition: number;
  readonly #knobs: Knobs;
  readonly #producerId: number;
  /** Batches that are neither acknowledged nor given up, oldest first. */
  #pending: PendingBatch[] = [];
  #topic: TopicModel;
  #sequence = 0;
  #epoch = 0;
  #nextAt = 0;
  #burst = 0;
  readonly #thinkMs: number;

  constructor(run: StorageRun, topicName: string, number: number, operations: number, knobs: Knobs) {
    super(run, "write", `${topicName}/${number}`, operations, knobs);
    this.#topicName = topicName;
    this.#knobs = knobs;
    this.#thinkMs = knobs["thinkMs"] ?? 20;
    this.#partition = number % (knobs["partitions"] ?? 1);
    this.#producerId = knobs["idempotent"] === 1 ? 1000 + number : -1;
    this.#topic = run.topics.byName(topicName);
  }

  protected get isBusy(): boolean {
    return this.#pending.length > 0;
  }

  protected override lost(): void {
    for (const pending of this.#pending) pending.inFlight = false;
    // Without idempotence, a retry could write a batch twice, so the producer gives up its batches.
    if (this.#producerId < 0) this.#pending = [];
  }

  protected override act(node: RunningNode): number | void {
    this.#checkTopic();
    const model = this.#topic.partitions[this.#partition]!;
    if (model.isUnknown || model.isOffline && this.isFinishing) {
      this.#pending = [];
      this.left = 0;
      return;
    }
    const partition = node.replicas.byName(this.#topicName, this.#partition)!;
    if (this.#pending.length > 1 && this.#producerId >= 0 && this.draws.chance(this.#knobs["lostReplies"] ?? 0)) this.#loseReplies();
    const again = this.#pending.find(({ inFlight }) => !inFlight);
    if (again !== undefined) return this.#send(node, partition, model, again) ? AGAIN_MS : BACKOFF_MS;
    // A new batch is sent only when no earlier one needs a retry, so that all batches stay in order.
    if (this.left === 0 || this.#pending.length >= (this.#knobs["inFlight"] ?? 5)) return;
    const now = this.run.world.now;
    if (now < this.#nextAt && !this.isFinishing) return this.#nextAt - now;
    // Sometimes sends several batches without a pause.
    this.#burst = this.#burst > 0 ? this.#burst - 1 : this.draws.chance(0.1) ? 5 : 0;
    this.#nextAt = this.#burst > 0 ? now : now + this.#thinkMs * 2 * this.draws.float();
    this.left--;
    const pending = this.#make(node);
    this.#pending.push(pending);
    if (!this.#send(node, partition, model, pending)) return BACKOFF_MS;
    if (this.#burst > 0) return BURST_MS;
  }

  #make(node: RunningNode): PendingBatch {
    const producer = this.#producerId < 0
      ? null
      : { producerId: this.#producerId, producerEpoch: this.#epoch, baseSequence: this.#sequence };
    const batch = makeBatch(this.draws, this.#knobs, node.io.clock.wall(), () => this.run.nextRecordId(), producer);
    const pending = { batch, topic: this.#topic, sequence: this.#sequence, epoch: this.#epoch, inFlight: false, attempt: 0 };
    this.#sequence += batch.recordIds.length;
    return pending;
  }

  /** Appends a batch. Returns false if the broker rejects it. */
  #send(node: RunningNode, partition: Partition, model: PartitionModel, pending: PendingBatch): boolean {
    const { counts } = this.run;
    const { batch } = pending;
    const bytes = batch.bytes.slice();
    this.run.largestBatchBytes = Math.max(this.run.largestBatchBytes, bytes.length);
    const bufferRef = node.frames.lend(bytes);
    const endBefore = partition.logEndOffset;
    const acks = this.#knobs["acksOne"] === 1 ? 1 : -1;
    const result = partition.append(bytes, bufferRef, { internal: false, acks });
    if (!result.ok) {
      bufferRef.release();
      counts.refused++;
      // The disk may have lost a file that it had reported as synced. The storage notices this only when it needs the file.
      if (this.run.mayMissData && node.storage.log(this.#topic.topicId, this.#partition)?.offlineReason != null) model.isUnknown = true;
      this.#refused(result.error, result.message ?? "", pending);
      return false;
    }
    const isDuplicate = result.baseOffset < endBefore;
    let kept = model.placeOf(batch);
    if (isDuplicate) {
      counts.duplicates++;
      if (kept === null && this.run.mayMissData && result.baseOffset < model.start) {
        // The batch was deleted from the log. `model` does not have it either, because its content was read from the log after the disk had
        // lost data that it had reported as synced.
        bufferRef.release();
        this.#forget(pending);
        return true;
      }
      const last = kept;
      // If the log has forgotten the producer, it may contain several copies of the batch and report the offset of any of them.
      while (this.#mayForget() && kept !== null && kept.base > result.baseOffset) kept = kept.earlier;
      if (kept === null || kept.base !== result.baseOffset) {
        throw new Violation(
          `${model.name}: a batch is treated as a duplicate of offset ${result.baseOffset}, but its offset is ${last?.base ?? "none"}`,
        );
      }
    } else {
      counts.appended++;
      if (kept !== null && !this.#mayForget()) {
        throw new Violation(
          `${model.name}: the batch of offset ${kept.base} is appended again at ${result.baseOffset}, sequence ${pending.sequence}`,
        );
      }
      kept = model.appended(batch, result.baseOffset, partition.leaderEpoch, bytes.slice());
    }
    bufferRef.release();
    pending.inFlight = true;
    const attempt = ++pending.attempt;
    const appendMs = this.run.knob("appendMs", 5000);
    const invokedAt = this.run.world.now;
    const deadline = node.io.deadlines.in("append", appendMs);
    const place = kept;
    partition.whenAcknowledged(result.lastOffset, acks, deadline, {
      acknowledged: (_, error) =>
        this.run.guard(() => {
          if (node.incarnation.alive && pending.attempt === attempt) {
            this.#told(model, pending, place, isDuplicate, error, invokedAt + appendMs);
          }
        }),
    }, 0);
    return true;
  }

  #told(
    model: PartitionModel,
    pending: PendingBatch,
    kept: StoredBatch,
    isDuplicate: boolean,
    error: KafkaErrorName | null,
    deadlineAt: number,
  ): void {
    if (!pending.inFlight) return;
    pending.inFlight = false;
    if (error !== null) {
      if (this.run.world.now >= deadlineAt && !SLOW.some((kind) => this.run.pastFaults.has(kind))) {
        throw new Violation(`${model.name}: offset ${kept.base} was not acknowledged in time, although no fault slows down the disk`);
      }
      // The outcome is unknown. Only an idempotent producer retries the batch.
      if (this.#producerId < 0) this.#forget(pending);
      return;
    }
    this.run.counts.acknowledged++;
    this.#forget(pending);
    if (pending.topic !== this.run.topics.byName(this.#topicName)) return;
    model.acknowledge(kept.last + 1);
    if (isDuplicate || this.run.pastFaults.has("syncLies") || kept.last < Math.max(model.requestedStart, model.start) || model.isRetained) {
      return;
    }
    if (kept.isTombstone) return;
    for (const recordId of [kept.recordIds[0]!, kept.recordIds.at(-1)!]) {
      if (!this.run.disk.isDurable(formatRecordId(recordId))) {
        throw new Violation(`${model.name}: offset ${kept.base} is acknowledged but not durable`);
      }
    }
  }

  /** Simulates a lost connection: all batches in flight are sent again, oldest first. */
  #loseReplies(): void {
    for (const pending of this.#pending) {
      if (!pending.inFlight) continue;
      pending.inFlight = false;
      pending.attempt++;
    }
  }

  #refused(error: KafkaErrorName, message: string, pending: PendingBatch): void {
    if (RETRIABLE.has(error)) {
      // A producer without idempotence gives up the batch and continues with a new one.
      if (this.#producerId < 0 && !this.isFinishing) this.#forget(pending);
      return;
    }
    if (error !== "OUT_OF_ORDER_SEQUENCE_NUMBER" || !this.#mayForget() && !this.run.mayMissData) {
      throw new Violation(`${this.#topicName}-${this.#partition} refuses sequence ${pending.sequence}: ${error}, ${message}`);
    }
    this.#pending = [];
    this.#restartSequence();
  }

  #forget(pending: PendingBatch): void {
    this.#pending.splice(this.#pending.indexOf(pending), 1);
  }

  /** Resets the producer if its topic was deleted and created again. */
  #checkTopic(): void {
    const topic = this.run.topics.byName(this.#topicName);
    if (topic === this.#topic) return;
    this.#topic = topic;
    this.#pending = [];
    this.#restartSequence();
  }

  #restartSequence(): void {
    this.#epoch++;
    this.#sequence = 0;
  }

  /** Returns whether the broker may have lost this producer's state, in which case it cannot detect a retry as a duplicate. */
  #mayForget(): boolean {
    return this.run.mayMissData || this.run.mayForgetProducers;
  }
}
