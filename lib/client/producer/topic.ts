/**
 * A topic with one queue per partition. Chooses the partition of each record. Source: the Java client's default partitioner; KIP-480
 * (sticky partitioner).
 */
import type { Random } from "../../io/mod.ts";
import { type Uuid, ZERO_UUID } from "../../protocol/mod.ts";
import { KafkaError } from "../errors.ts";
import { rejectOptions } from "../options.ts";
import type { Bytes, OutgoingRecord, TopicView } from "../types.ts";
import type { PendingRecords } from "./pending_records.ts";
import { murmur2, partitionOfHash } from "./murmur2.ts";
import { PartitionQueue } from "./partition_queue.ts";
import type { ProducerSettings } from "./settings.ts";

/** Size of the reused buffer for encoding keys. Longer keys get their own buffer. */
const SCRATCH_BYTES = 1024;

export class Topic {
  readonly name: string;
  /** Records that wait for the topic's metadata. */
  readonly pendingRecords: PendingRecords;
  /** Queues by partition number. The list never shrinks, even if the topic is created again with fewer partitions. */
  readonly queues: PartitionQueue[] = [];
  view: TopicView | null = null;
  /** Monotonic time at which the metadata was loaded. */
  loadedAt = -Infinity;
  /** Value of `Cluster.connectionFailures` when the last reload of the metadata began. Used only with `acks` 0. */
  connectionFailures = 0;
  readonly #settings: ProducerSettings;
  readonly #random: Random;
  readonly #scratch = Buffer.alloc(SCRATCH_BYTES);
  /** The sticky partition, which receives all records without a key until its current batch closes. -1 if none is chosen. */
  #sticky = -1;

  constructor(name: string, settings: ProducerSettings, random: Random, pendingRecords: PendingRecords) {
    this.name = name;
    this.pendingRecords = pendingRecords;
    this.#settings = settings;
    this.#random = random;
  }

  update(view: TopicView, now: number): void {
    this.view = view;
    this.loadedAt = now;
    for (let i = this.queues.length; i < view.partitions.length; i++) {
      this.queues.push(new PartitionQueue(this.name, i, this.#settings.inFlightMax));
    }
    if (this.#sticky >= this.#partitionCount) this.#sticky = -1;
  }

  /** Topic id. All zeros if the cluster does not support topic ids. */
  get id(): Uuid {
    return (this.view?.topicId ?? ZERO_UUID) as Uuid;
  }

  get #partitionCount(): number {
    return this.view?.partitions.length ?? 0;
  }

  /** Returns the leader's node id, or -1 if the partition has none. */
  leaderOf(partition: number): number {
    return this.view?.partitions[partition]?.leader ?? -1;
  }

  /** Returns the epoch of the partition's leader, or -1 if it is unknown. */
  leaderEpochOf(partition: number): number {
    return this.view?.partitions[partition]?.leaderEpoch ?? -1;
  }

  /** Returns the queue of the record's partition. @throws {KafkaError} if the partition does not exist. */
  queueFor(record: OutgoingRecord): PartitionQueue {
    const partition = this.#partitionOf(record);
    const queue = this.queues[partition];
    if (queue !== undefined && partition < this.#partitionCount) return queue;
    throw new KafkaError(
      "UNKNOWN_TOPIC_OR_PARTITION",
      `Cannot send to "${this.name}-${partition}": the last partition of the topic is ${this.#partitionCount - 1}`,
      { retriable: false },
    );
  }

  /** Called when a batch is closed: the next records without a key go to another partition. */
  batchClosed(partition: number): void {
    if (partition === this.#sticky) this.#sticky = -1;
  }

  #partitionOf(record: OutgoingRecord): number {
    if (record.partition !== undefined) return record.partition;
    const count = this.#partitionCount;
    if (this.#settings.partitioner !== null) {
      const chosen = this.#settings.partitioner(record, count);
      return Number.isInteger(chosen) ? chosen : rejectOptions(`"partitioner" must return an integer, and cannot be async`);
    }
    if (record.key !== undefined && record.key !== null) return partitionOfHash(this.#hash(record.key), count);
    if (this.#sticky < 0) this.#sticky = this.#randomPartition(count);
    return this.#sticky;
  }

  #hash(key: Bytes): number {
    if (typeof key !== "string") return murmur2(key);
    if (key.length * 3 > SCRATCH_BYTES) return murmur2(Buffer.from(key));
    return murmur2(this.#scratch, 0, this.#scratch.write(key, 0, "utf8"));
  }

  /** Returns a random partition, preferably one with a leader. */
  #randomPartition(count: number): number {
    const start = Math.floor(this.#random.float() * count);
    for (let i = 0; i < count; i++) {
      const partition = (start + i) % count;
      if (this.leaderOf(partition) >= 0) return partition;
    }
    return start;
  }
}
