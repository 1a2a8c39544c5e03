/**
 * A simulated consumer that reads from random offsets and looks up offsets by timestamp. It keeps some read buffers and checks them again
 * later, to verify that the storage does not reuse a buffer before it is released.
 */
import { type PartitionLog } from "../../storage/mod.ts";
import { Closed } from "../../io/mod.ts";
import { OffsetOutOfRange } from "../../storage/mod.ts";
import type { Partition, PartitionRead } from "../../replication/mod.ts";
import { Violation } from "../world.ts";
import { Actor } from "./actor.ts";
import type { PartitionModel } from "./partition_model.ts";
import type { RunningNode, StorageRun } from "./run.ts";
import type { Knobs } from "./settings.ts";
import { checkVisible, firstUnstable } from "./transaction_check.ts";

const SIZES = [1, 100, 400, 2_000, 20_000, 1_000_000];
const READ_MS = 10_000;

/** Returns the number of truncations so far. During a truncation, returns -1, so that the result of a read is not checked. */
const truncationsOf = (model: PartitionModel): number => model.isCutting ? -1 : model.truncations;

export class Reader extends Actor {
  readonly #topicName: string;
  readonly #partitions: number;
  readonly #isReplica: boolean;
  /** True if the reader also reads during truncations, and searches the log of a follower by timestamp. */
  readonly #readsAlways: boolean;
  #reading = 0;

  constructor(run: StorageRun, topicName: string, number: number, operations: number, knobs: Knobs) {
    super(run, "read", `${topicName}/${number}`, operations, { thinkMs: knobs["readThinkMs"] ?? 100 });
    this.#topicName = topicName;
    this.#partitions = knobs["partitions"] ?? 1;
    this.#isReplica = knobs["followed"] === 1;
    this.#readsAlways = knobs["readsAlways"] === 1;
  }

  protected get isBusy(): boolean {
    return this.#reading > 0;
  }
  protected override lost(): void {
    this.#reading = 0;
  }

  protected override act(node: RunningNode): void {
    if (this.left === 0 || this.#reading > 2) return;
    this.left--;
    const number = this.draws.below(this.#partitions);
    const topic = this.run.topics.byName(this.#topicName);
    const model = topic.partitions[number]!;
    const partition = node.replicas.byName(this.#topicName, number)!;
    const log = node.storage.log(topic.topicId, number)!;
    if (model.isUnknown || model.isOffline || model.isCutting && !this.#readsAlways) return;
    if ((!this.#isReplica || this.#readsAlways) && !model.isCompacted && this.draws.chance(0.15)) {
      if (this.draws.chance(0.3)) this.#findLargest(node, partition, log, model);
      else this.#findTimestamp(node, partition, model);
    } else this.#read(node, partition, log, model);
  }

  #read(node: RunningNode, partition: Partition, log: PartitionLog, model: PartitionModel): void {
    const { draws } = this;
    const start = log.logStartOffset, end = log.durableEndOffset;
    if (!model.isCutting) model.sawStart(start);
    const nearEnd = draws.chance(0.3);
    const fetchOffset = Math.min(end, nearEnd ? Math.max(start, end - draws.below(4)) : start + draws.below(end - start + 1));
    const maxBytes = draws.pick(SIZES);
    const atLeastOne = draws.chance(0.8);
    const reader = this.#isReplica ? "replica" : draws.chance(0.5) ? "consumer" : "committed";
    const cuts = truncationsOf(model);
    const stableOffset = Math.min(partition.highWatermark, firstUnstable(model, log));
    this.#reading++;
    node.heldReads++;
    const reading = partition.read({ fetchOffset, maxBytes, atLeastOne, reader }, node.io.deadlines.in("read", READ_MS));
    this.watch(node, reading, (read) => {
      this.run.counts.read++;
      // If the log was truncated during the read, the result cannot be checked.
      if (model.truncations !== cuts) return this.#release(node, read);
      const limit = this.#isReplica ? log.durableEndOffset : reader === "committed" ? read.lastStableOffset : read.highWatermark;
      if (read.lastStableOffset !== stableOffset && !this.run.mayMissData) {
        throw new Violation(`${model.name}: the last stable offset is ${read.lastStableOffset}, expected ${stableOffset}`);
      }
      const { chunks, byteLength } = read.records;
      model.checkRead(chunks, fetchOffset, limit);
      if (read.abortedTransactions !== null) checkVisible(model, chunks, read.abortedTransactions, true);
      if (byteLength === 0 && atLeastOne && fetchOffset < Math.min(end, limit) && !model.isCompacted) {
        throw new Violation(`${model.name}: a read at offset ${fetchOffset} returns nothing, but records up to ${limit} are readable`);
      }
      if (draws.chance(0.5)) return this.#release(node, read);
      this.run.world.after(draws.skewed(1, 500), "release", node.incarnation, () => {
        if (model.truncations === cuts) model.checkRead(chunks, fetchOffset, limit);
        this.#release(node, read);
      });
    }, (error) => {
      this.#settled(node);
      node.heldReads--;
      if (error instanceof OffsetOutOfRange && (fetchOffset < log.logStartOffset || model.truncations !== cuts)) return;
      this.#failed(error, model, log, `read of offset ${fetchOffset}`);
    });
  }

  #release(node: RunningNode, read: PartitionRead): void {
    read.records.bufferRef.release();
    node.heldReads--;
    this.#settled(node);
  }

  #settled(node: RunningNode): void {
    if (this.node === node) this.#reading--;
  }

  #findTimestamp(node: RunningNode, partition: Partition, model: PartitionModel): void {
    const { draws } = this;
    const start = partition.logStartOffset, end = partition.highWatermark;
    const target = draws.chance(0.1) ? 0 : Math.max(0, model.timestampNear(start + draws.below(end - start + 1)) + draws.below(3) - 1);
    const cuts = truncationsOf(model);
    this.#reading++;
    const log = node.storage.log(this.run.topics.byName(this.#topicName).topicId, partition.partition)!;
    this.watch(node, partition.findTimestamp(target, node.io.deadlines.in("timestamp", READ_MS)), (found) => {
      this.#settled(node);
      if (model.truncations !== cuts) return;
      const startAfter = partition.logStartOffset, endAfter = partition.highWatermark;
      const least = model.firstAt(target, startAfter, end);
      if (found === null) {
        if (least >= 0) throw new Violation(`${model.name}: the lookup of time ${target} finds nothing, but offset ${least} is not older`);
        return;
      }
      const fits = found.offset === model.firstAt(target, startAfter, endAfter) ||
        found.offset < startAfter && found.offset === model.firstAt(target, start, endAfter);
      if (!fits) throw new Violation(`${model.name}: the lookup of time ${target} finds offset ${found.offset}, expected ${least}`);
    }, (error) => {
      this.#settled(node);
      this.#failed(error, model, log, "look for a timestamp");
    });
  }

  #findLargest(node: RunningNode, partition: Partition, log: PartitionLog, model: PartitionModel): void {
    const start = partition.logStartOffset, end = partition.highWatermark;
    const cuts = truncationsOf(model);
    this.#reading++;
    this.watch(node, partition.maxTimestamp(node.io.deadlines.in("timestamp", READ_MS)), (found) => {
      this.#settled(node);
      if (model.truncations !== cuts) return;
      const offset = found?.offset ?? -1;
      // Retention may have deleted records during the search. The result is correct if it was correct at any moment of the search.
      const startAfter = partition.logStartOffset;
      const largest = model.largestIn(offset >= start && offset < startAfter ? offset : startAfter, end);
      if (offset !== largest) {
        throw new Violation(`${model.name}: the lookup of the largest timestamp finds offset ${offset}, expected ${largest}`);
      }
    }, (error) => {
      this.#settled(node);
      this.#failed(error, model, log, "look for the largest timestamp");
    });
  }

  #failed(error: Error, model: PartitionModel, log: PartitionLog, what: string): void {
    const isDeleted = !this.run.topics.byName(this.#topicName).partitions.includes(model);
    if (error instanceof Closed && (isDeleted || this.node === null)) return;
    if (log.offlineReason !== null && this.run.pastFaults.has("readFails")) model.isOffline = true;
    if (!this.run.isExplained(error) || error instanceof Closed) throw new Violation(`${model.name}: ${what} fails: ${error.stack}`);
  }
}
