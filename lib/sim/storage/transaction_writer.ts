/**
 * Simulates a transactional producer and its coordinator for one partition. Appends batches, followed by a commit or abort marker. Retries
 * each append until its outcome is known, even across broker restarts. Source: KIP-98, KIP-890.
 */
import { patchBaseOffset, patchLeaderEpoch, readEndTransactionMarker } from "../../protocol/records/mod.ts";
import type { AppendResult, Partition } from "../../replication/mod.ts";
import { Violation } from "../world.ts";
import { Actor } from "./actor.ts";
import { makeBatch, markerBatch } from "./batches.ts";
import type { PartitionModel } from "./partition_model.ts";
import type { RunningNode, StorageRun } from "./run.ts";
import type { Knobs } from "./settings.ts";
import type { NewBatch } from "./stored_batch.ts";
import type { TopicModel } from "./topics.ts";

const BACKOFF_MS = 60;
const RETRIABLE = new Set(["NOT_ENOUGH_REPLICAS", "KAFKA_STORAGE_ERROR", "NOT_LEADER_OR_FOLLOWER"]);

interface Step {
  /** Batch to append. Null for the last step, which appends the transaction marker. */
  readonly batch: NewBatch | null;
  readonly isCommit: boolean;
  /** True if writing the commit or abort marker also bumps the producer epoch (KIP-890). */
  readonly isNewEpoch: boolean;
  isInFlight: boolean;
}

export class TransactionWriter extends Actor {
  readonly #topicName: string;
  readonly #partition: number;
  readonly #knobs: Knobs;
  readonly #producerId: number;
  /** Whether the producer gets a new epoch for each transaction (KIP-890). */
  readonly #hasNewEpochs: boolean;
  #topic: TopicModel;
  #step: Step | null = null;
  #isOpen = false;
  #epoch = 0;
  #sequence = 0;

  constructor(run: StorageRun, topicName: string, number: number, operations: number, knobs: Knobs) {
    super(run, "transact", `${topicName}/${number}`, operations, knobs);
    this.#topicName = topicName;
    this.#partition = number % (knobs["partitions"] ?? 1);
    this.#knobs = knobs;
    this.#producerId = 2000 + number;
    this.#hasNewEpochs = this.draws.chance(0.6);
    this.#topic = run.topics.byName(topicName);
  }

  protected get isBusy(): boolean {
    return this.#step !== null || this.#isOpen;
  }
  protected override lost(): void {
    if (this.#step !== null) this.#step.isInFlight = false;
  }

  protected override act(node: RunningNode): number | void {
    const topic = this.run.topics.byName(this.#topicName);
    if (topic !== this.#topic) this.#restart(topic);
    const model = topic.partitions[this.#partition]!;
    if (model.isUnknown || model.isOffline && this.isFinishing) {
      this.#restart(topic);
      this.left = 0;
      return;
    }
    if (this.#step === null) {
      if (this.#isOpen && (this.isFinishing || this.draws.chance(this.#knobs["endChance"] ?? 0.3))) this.#end(this.#hasNewEpochs);
      else if (this.left > 0) this.#write(node);
      else return;
    }
    if (this.#step!.isInFlight) return;
    return this.#send(node, node.replicas.byName(this.#topicName, this.#partition)!, model, this.#step!) ? undefined : BACKOFF_MS;
  }

  #write(node: RunningNode): void {
    this.left--;
    const producer = { producerId: this.#producerId, producerEpoch: this.#epoch, baseSequence: this.#sequence, transactional: true };
    const batch = makeBatch(this.draws, this.#knobs, node.io.clock.wall(), () => this.run.nextRecordId(), producer);
    this.#step = { batch, isCommit: false, isNewEpoch: false, isInFlight: false };
  }

  #end(isNewEpoch: boolean, isCommit = this.draws.chance(0.5)): void {
    this.#step = { batch: null, isCommit, isNewEpoch, isInFlight: false };
  }

  /** Appends a batch or a transaction marker. Returns false if the broker rejects it. */
  #send(node: RunningNode, partition: Partition, model: PartitionModel, step: Step): boolean {
    const endBefore = partition.logEndOffset;
    const result = step.batch === null ? this.#sendMarker(partition, step) : this.#sendBatch(node, partition, step.batch);
    if (!result.ok) {
      this.run.counts.refused++;
      if (this.run.mayMissData && node.storage.log(this.#topic.topicId, this.#partition)?.offlineReason != null) model.isUnknown = true;
      if (RETRIABLE.has(result.error)) return false;
      if (!this.run.mayMissData) throw new Violation(`${model.name} refuses a transaction: ${result.error}, ${result.message}`);
      // The log has lost a part of the transaction. Abort the rest with a new epoch, as for a producer that has restarted.
      this.#end(true, false);
      return false;
    }
    if (result.baseOffset === endBefore) this.#appended(node, partition, model, step, endBefore);
    else this.#checkDuplicate(model, step, result.baseOffset);
    step.isInFlight = true;
    const deadline = node.io.deadlines.in("append", this.run.knob("appendMs", 5000));
    partition.whenAcknowledged(result.lastOffset, -1, deadline, {
      acknowledged: (_, error) =>
        this.run.guard(() => {
          if (!node.incarnation.alive || this.#step !== step) return;
          step.isInFlight = false;
          if (error === null) this.#done(model, step, result.lastOffset);
        }),
    }, 0);
    return true;
  }

  #sendBatch(node: RunningNode, partition: Partition, batch: NewBatch): AppendResult {
    const bytes = batch.bytes.slice();
    this.run.largestBatchBytes = Math.max(this.run.largestBatchBytes, bytes.length);
    const bufferRef = node.frames.lend(bytes);
    const join = partition.joins.begin(this.#producerId, this.#epoch);
    const result = partition.append(bytes, bufferRef, { internal: false, acks: -1, isNewEpoch: this.#hasNewEpochs, join });
    partition.joins.end(join);
    bufferRef.release();
    return result;
  }

  #sendMarker(partition: Partition, { isCommit, isNewEpoch }: Step): AppendResult {
    const producerEpoch = this.#epoch + (isNewEpoch ? 1 : 0);
    return partition.endTransaction({ isCommit, producerId: this.#producerId, producerEpoch, coordinatorEpoch: 0, isNewEpoch });
  }

  #appended(node: RunningNode, partition: Partition, model: PartitionModel, { batch, isCommit }: Step, base: number): void {
    this.run.counts.appended++;
    if (batch !== null) {
      const bytes = batch.bytes.slice();
      patchBaseOffset(bytes, 0, base);
      patchLeaderEpoch(bytes, 0, partition.leaderEpoch);
      if (!this.run.mayMissData && model.placeOf(batch) !== null) {
        throw new Violation(`${model.name}: a batch of a transaction is appended again at ${base}`);
      }
      model.appended(batch, base, partition.leaderEpoch, bytes);
      return;
    }
    const log = node.storage.log(this.#topic.topicId, this.#partition)!;
    const { chunks, bufferRef } = log.readRecent(base, 1)!;
    const bytes = chunks[0]!.slice();
    bufferRef.release();
    this.run.largestBatchBytes = Math.max(this.run.largestBatchBytes, bytes.length);
    const aborted = isCommit ? null : model.transactions.abortedOffsets(this.#producerId);
    const found = readEndTransactionMarker(bytes, 0)!;
    if (!this.run.mayMissData && JSON.stringify(found.aborted) !== JSON.stringify(aborted)) {
      throw new Violation(
        `${model.name}: the marker ${base} contains ${JSON.stringify(found.aborted)}, expected ${JSON.stringify(aborted)}`,
      );
    }
    const transaction = { producerId: this.#producerId, end: found.type };
    model.appended(markerBatch(bytes, this.run.nextRecordId(), node.io.clock.wall(), transaction), base, partition.leaderEpoch, bytes);
  }

  #checkDuplicate(model: PartitionModel, { batch }: Step, baseOffset: number): void {
    this.run.counts.duplicates++;
    if (this.run.mayMissData) return;
    if (batch === null) {
      if (model.transactions.isOpen(this.#producerId)) throw new Violation(`${model.name}: the marker of an open transaction is ignored`);
    } else if (model.placeOf(batch)?.base !== baseOffset) {
      throw new Violation(`${model.name}: a batch of a transaction is treated as a duplicate of offset ${baseOffset}`);
    }
  }

  #done(model: PartitionModel, { batch, isNewEpoch }: Step, lastOffset: number): void {
    this.run.counts.acknowledged++;
    this.#step = null;
    model.acknowledge(Math.min(lastOffset + 1, model.end));
    this.#isOpen = batch !== null;
    if (batch !== null) this.#sequence += batch.recordIds.length;
    if (!isNewEpoch) return;
    this.#epoch++;
    this.#sequence = 0;
  }

  /** Abandons the current transaction and bumps the producer epoch. Used when the topic was recreated or its log is no longer usable. */
  #restart(topic: TopicModel): void {
    this.#topic = topic;
    this.#step = null;
    this.#isOpen = false;
    this.#epoch++;
    this.#sequence = 0;
  }
}
