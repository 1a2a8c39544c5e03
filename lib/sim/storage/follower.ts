/**
 * Acts as a follower replica: appends batches from a simulated leader to a partition log and advances the high watermark.
 * It also truncates the log, as after a leader change, and sometimes empties it, as after falling behind the leader's log start.
 */
import { type Deadline, IoFailed } from "../../io/mod.ts";
import { encodeEndTransactionMarker, patchBaseOffset, patchCrc, patchLeaderEpoch, writeInt32 } from "../../protocol/records/mod.ts";
import { DiskFull } from "../../storage/mod.ts";
import type { PartitionLog } from "../../storage/mod.ts";
import { formatRecordId } from "../disk/types.ts";
import { Violation } from "../world.ts";
import { Actor } from "./actor.ts";
import { makeBatch, markerBatch } from "./batches.ts";
import { recreate } from "./chores.ts";
import type { PartitionModel } from "./partition_model.ts";
import { checkProducers, PRODUCERS } from "./producer_check.ts";
import { checkTimestamps, type RunningNode, type StorageRun } from "./run.ts";
import type { Knobs } from "./settings.ts";
import type { NewBatch, StoredBatch } from "./stored_batch.ts";
import type { TopicModel } from "./topics.ts";
import { checkStableOffset } from "./transaction_check.ts";
import { TransactionList } from "./transaction_list.ts";

const CHANGE_MS = 10_000;
const CHECKPOINT_CHANCE = 0.5;
const BATCHES_MAX = 4;
const GAP_MAX = 6;
/** Position of the base sequence in the header of a batch. */
const BASE_SEQUENCE_AT = 53;

export class Follower extends Actor {
  readonly #topicName: string;
  readonly #partition: number;
  readonly #knobs: Knobs;
  readonly #hasTransactions: boolean;
  #waiting = 0;
  /** True while a truncation, a log replacement or a deletion of old records is in progress. */
  #isChanging = false;
  /** Leader epoch of the next batch. */
  #epoch = 1;

  constructor(run: StorageRun, topicName: string, partition: number, operations: number, knobs: Knobs) {
    super(run, "follow", `${topicName}/${partition}`, operations, knobs);
    this.#topicName = topicName;
    this.#partition = partition;
    this.#knobs = knobs;
    this.#hasTransactions = (knobs["transactions"] ?? 0) > 0;
  }

  protected get isBusy(): boolean {
    return this.#waiting > 0 || this.#isChanging;
  }
  protected override lost(): void {
    this.#waiting = 0;
    this.#isChanging = false;
  }
  protected override resumed(): void {
    this.#epoch++;
  }

  protected override act(node: RunningNode): void {
    if (this.#isChanging || this.left === 0) return;
    const topic = this.run.topics.byName(this.#topicName);
    const model = topic.partitions[this.#partition]!;
    const log = node.storage.log(topic.topicId, this.#partition)!;
    if (model.isUnknown || model.isOffline) {
      if (this.isFinishing) this.left = 0;
      return;
    }
    if (!this.isFinishing && this.#change(node, model, log)) return;
    if (this.#waiting >= 5) return;
    this.#append(node, topic, model, log);
  }

  /**
   * Sometimes advances the high watermark. Sometimes also truncates the log, replaces it by an empty one, or deletes its oldest records.
   * Returns true if such a change has started.
   */
  #change(node: RunningNode, model: PartitionModel, log: PartitionLog): boolean {
    const { draws } = this;
    const cutChance = this.#knobs["cutChance"] ?? 0.05;
    if (draws.chance(cutChance)) return this.#truncate(node, model, log);
    if (draws.chance(this.#knobs["restartChance"] ?? 0)) return this.#restart(node, model, log);
    if (draws.chance(0.3)) {
      const { highWatermark, durableEndOffset, logEndOffset } = log;
      const committedEnd = draws.chance(0.3)
        ? logEndOffset
        : model.batchBoundary(highWatermark + draws.below(durableEndOffset - highWatermark + 1));
      model.committedEnd = Math.max(model.committedEnd, committedEnd);
      // The high watermark of the leader can be above the end of this log.
      log.advanceHighWatermark(committedEnd === logEndOffset ? logEndOffset + draws.below(100) : committedEnd);
      const expected = Math.max(highWatermark, Math.min(committedEnd, durableEndOffset));
      if (log.highWatermark !== expected) {
        throw new Violation(`${model.name} has high watermark ${log.highWatermark}, expected ${expected}`);
      }
      if (!this.run.mayMissData) checkStableOffset(model, log);
    }
    return draws.chance(cutChance / 4) && this.#deleteOldest(node, model, log);
  }

  #append(node: RunningNode, topic: TopicModel, model: PartitionModel, log: PartitionLog): void {
    const batches = this.#leaderBatches(node, model);
    const bytes = Buffer.concat(batches.map((batch) => batch.bytes));
    this.run.largestBatchBytes = Math.max(this.run.largestBatchBytes, bytes.length);
    const endBefore = log.logEndOffset;
    const bufferRef = node.frames.lend(bytes);
    try {
      log.appendCopy(bytes, bufferRef, node.io.clock.wall());
      for (const batch of batches) model.copied(batch);
      this.run.counts.appended++;
      this.left--;
    } catch (error) {
      if (error instanceof Violation || error instanceof DiskFull) throw error;
      this.run.counts.refused++;
      return this.#failed(error, model, log);
    } finally {
      bufferRef.release();
    }
    this.#readRecent(model, log, endBefore);
    this.#awaitSync(node, topic, model, log, batches.at(-1)!);
  }

  /** Returns the next batches from the leader. There may be gaps between them, as after a compaction or a leader change. */
  #leaderBatches(node: RunningNode, model: PartitionModel): StoredBatch[] {
    const { draws } = this;
    const gapChance = this.#knobs["gapChance"] ?? 0;
    const batches: StoredBatch[] = [];
    let end = model.end;
    const transactions = this.#hasTransactions ? new TransactionList(model.batches) : null;
    // If the log starts in the middle of a batch, this batch begins before the log start. This must not depend on random numbers: the batch
    // is committed, so every leader must send it in the same way.
    let isSplit = model.isSplitAtStart && (this.#knobs["batchRecords"] ?? 0) > 1;
    for (let left = 1 + draws.below(BATCHES_MAX); left > 0;) {
      const producerId = draws.pick(PRODUCERS);
      const isMarker = transactions?.isOpen(producerId) === true && draws.chance(0.3);
      const batch = isMarker ? this.#transactionMarker(node, producerId, transactions) : this.#batch(node, producerId);
      if (isSplit) {
        if (batch.recordIds.length === 1) continue;
        end--;
        model.committedEnd = end + batch.recordIds.length;
      } else if (draws.chance(gapChance)) end += 1 + draws.below(GAP_MAX);
      isSplit = false;
      left--;
      if (draws.chance(0.05)) this.#epoch++;
      const bytes = batch.bytes.slice();
      patchBaseOffset(bytes, 0, end);
      patchLeaderEpoch(bytes, 0, this.#epoch);
      // All producers use the offsets as sequence numbers.
      if (!isMarker) writeInt32(bytes, BASE_SEQUENCE_AT, end);
      patchCrc(bytes, 0);
      const stored = { ...batch, bytes, base: end, last: end + batch.recordIds.length - 1, epoch: this.#epoch, earlier: null };
      batches.push(stored);
      transactions?.add(stored);
      end += batch.recordIds.length;
    }
    return batches;
  }

  #batch({ io }: RunningNode, producerId: number): NewBatch {
    const producer = { producerId, producerEpoch: 0, baseSequence: 0, transactional: this.#hasTransactions && producerId !== PRODUCERS[0] };
    return makeBatch(this.draws, this.#knobs, io.clock.wall(), () => this.run.nextRecordId(), producer);
  }

  #transactionMarker({ io }: RunningNode, producerId: number, transactions: TransactionList): NewBatch {
    const type = this.draws.chance(0.5) ? "commit" : "abort";
    const aborted = type === "abort" ? transactions.abortedOffsets(producerId) : null;
    const timestamp = io.clock.wall();
    const bytes = encodeEndTransactionMarker({ type, aborted, producerId, producerEpoch: 0, coordinatorEpoch: 0, timestamp });
    return markerBatch(bytes, this.run.nextRecordId(), timestamp, { producerId, end: type });
  }

  /** Checks that newly appended records can be read from memory for replication before they are durable. */
  #readRecent(model: PartitionModel, log: PartitionLog, from: number): void {
    const read = log.readRecent(from, 1 << 20);
    if (read === null) throw new Violation(`${model.name}: the records from offset ${from} on are not in memory directly after an append`);
    const end = model.checkContent(read.chunks, from);
    if (end !== model.end) throw new Violation(`${model.name}: readRecent() returns offsets up to ${end}, expected ${model.end}`);
    read.bufferRef.release();
  }

  #awaitSync(node: RunningNode, topic: TopicModel, model: PartitionModel, log: PartitionLog, last: StoredBatch): void {
    this.#waiting++;
    const { truncations } = model;
    log.whenDurable(last.last, (error) =>
      this.run.guard(() => {
        if (this.node !== node) return;
        this.#waiting--;
        if (error !== null) {
          if (model.truncations === truncations) this.#failed(error, model, log);
          return;
        }
        if (model.truncations !== truncations || topic !== this.run.topics.byName(this.#topicName)) return;
        this.run.counts.acknowledged++;
        model.acknowledge(last.last + 1);
        const isDurable = () => last.isTombstone || this.run.disk.isDurable(formatRecordId(last.recordIds[0]!));
        if (this.run.pastFaults.has("syncLies") || last.last < model.requestedStart || isDurable()) return;
        throw new Violation(`${model.name}: offset ${last.base} is reported as durable but is not`);
      }));
  }

  #truncate(node: RunningNode, model: PartitionModel, log: PartitionLog): boolean {
    const { draws } = this;
    const end = log.logEndOffset;
    const least = Math.max(log.logStartOffset, model.requestedStart, model.committedEnd);
    if (end <= least) return false;
    const offset = Math.max(least, draws.chance(0.7) ? end - draws.below(8) : least + draws.below(end - least));
    if (offset >= end) return false;
    model.truncationStarted(offset);
    this.#run(node, model, log, (deadline) => log.truncateTo(offset, deadline), () => {
      this.run.counts.cuts++;
      model.truncationDone(log.logStartOffset, log.logEndOffset);
      if (!this.run.mayMissData) checkStableOffset(model, log);
      if (!this.run.mayMissData) checkTimestamps(model, node.storage.log(log.topicId, log.partition)!);
      if (!this.run.mayForgetProducers && !this.run.pastFaults.has("syncLies")) checkProducers(model, log);
      // The next records of the new leader may have a lower epoch than the removed records.
      const least = Math.max(1, model.epochAt(model.end - 1));
      this.#epoch = least + draws.below(this.#epoch - least + 2);
    });
    return true;
  }

  #restart(node: RunningNode, model: PartitionModel, log: PartitionLog): boolean {
    const offset = log.logEndOffset + 1 + this.draws.below(100);
    model.restartStarted(offset);
    this.#run(node, model, log, (deadline) => log.resetTo(offset, deadline), () => {
      this.run.counts.cuts++;
      model.restartDone(log.logStartOffset, log.logEndOffset);
      this.#epoch = 1 + this.draws.below(this.#epoch + 1);
    });
    return true;
  }

  /** Deletes the oldest records, as if the leader had deleted them. */
  #deleteOldest(node: RunningNode, model: PartitionModel, log: PartitionLog): boolean {
    const { logStartOffset, highWatermark } = log;
    if (highWatermark <= logStartOffset) return false;
    const offset = logStartOffset + 1 + this.draws.below(highWatermark - logStartOffset);
    model.requestedStart = Math.max(model.requestedStart, offset);
    this.#run(node, model, log, (deadline) => log.advanceLogStart(offset, deadline), () => model.sawStart(log.logStartOffset));
    return true;
  }

  /** Starts a truncation or another change of the log. The follower appends nothing until the change has ended. */
  #run(node: RunningNode, model: PartitionModel, log: PartitionLog, change: (deadline: Deadline) => Promise<void>, done: () => void): void {
    this.#isChanging = true;
    if (this.draws.chance(this.#knobs["checkpointChance"] ?? CHECKPOINT_CHANCE)) this.#checkpointMeanwhile(node);
    const reassignChance = this.#knobs["reassignChance"] ?? 0;
    if (reassignChance > 0 && this.draws.chance(reassignChance)) {
      this.run.world.after(this.draws.skewed(0.01, 3), "reassign", node.incarnation, () => {
        if (this.node === node && !this.isFinishing) recreate(this.run, node, this.#topicName, this.#knobs, true);
      });
    }
    this.watch(node, change(node.io.deadlines.in("change", CHANGE_MS)), () => {
      this.#isChanging = false;
      if (this.run.topics.byName(this.#topicName).partitions.includes(model)) done();
    }, (error) => {
      this.#isChanging = false;
      // If the disk is full, the log refuses the change and stays as it was.
      if (error instanceof IoFailed && error.code === "ENOSPC" && log.offlineReason === null) model.changeRefused();
      this.#failed(error, model, log);
    });
  }

  /**
   * Schedules a checkpoint for about the time when the next disk sync completes.
   * The goal is to checkpoint in the middle of an operation such as a truncation, while memory and disk disagree.
   */
  #checkpointMeanwhile({ storage, incarnation }: RunningNode): void {
    const { run, draws } = this;
    run.disk.kernel.onNextDeviceCall((delayMs) => {
      run.world.after(delayMs + draws.between(-0.15, 0.15), "checkpoint", incarnation, () => {
        run.watch(incarnation, storage.checkpoint(), () => {}, (error) => run.fail(error));
      });
    });
  }

  #failed(error: unknown, model: PartitionModel, log: PartitionLog): void {
    if (log.offlineReason !== null && this.run.isExplained(error)) model.isOffline = true;
    const { name } = error as Error;
    if (name === "Overloaded" || name === "Closed" || this.run.isExplained(error)) return;
    throw new Violation(`${model.name}: a follower cannot change its log: ${(error as Error).stack}`);
  }
}
