/**
 * The logs of a node, by topic id and partition.
 * Uses nested maps instead of combined string keys, because building a key for each WAL entry would dominate recovery time.
 */
import type { Uuid } from "../protocol/ids.ts";
import type { StoredLog } from "./log/partition_log.ts";

export class LogTable {
  readonly #byTopic = new Map<Uuid, Map<number, StoredLog>>();
  /** All logs in the order in which they were added. */
  readonly #all = new Set<StoredLog>();

  get(topicId: Uuid, partition: number): StoredLog | null {
    return this.#byTopic.get(topicId)?.get(partition) ?? null;
  }

  hasTopic(topicId: Uuid): boolean {
    return this.#byTopic.has(topicId);
  }

  add(log: StoredLog): StoredLog {
    let partitions = this.#byTopic.get(log.topicId);
    if (partitions === undefined) this.#byTopic.set(log.topicId, partitions = new Map());
    partitions.set(log.partition, log);
    this.#all.add(log);
    return log;
  }

  delete(log: StoredLog): void {
    const partitions = this.#byTopic.get(log.topicId);
    partitions?.delete(log.partition);
    if (partitions?.size === 0) this.#byTopic.delete(log.topicId);
    this.#all.delete(log);
  }

  values(): Iterable<StoredLog> {
    return this.#all.values();
  }
}
