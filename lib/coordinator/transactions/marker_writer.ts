/**
 * Writes transaction markers to the partitions that this node leads. The coordinator of the transaction may be another node. Source:
 * KIP-98.
 */
import type { Controller } from "../../controller/types.ts";
import type { Deadline, Io } from "../../io/mod.ts";
import type { KafkaErrorName } from "../../protocol/errors.ts";
import { OFFSETS_TOPIC } from "../../protocol/mod.ts";
import type { Partitions } from "../../replication/types.ts";
import type { TransactionMarker } from "../../storage/types.ts";
import type { GroupCoordinator } from "../types.ts";
import { MarkerBudget } from "./marker_budget.ts";
import type { MarkerResults, PartitionMarkers } from "./types.ts";

export interface MarkerWriterDependencies {
  readonly io: Io;
  readonly controller: Pick<Controller, "image">;
  readonly partitions: Partitions;
  readonly groups: Pick<GroupCoordinator, "endTransaction">;
}

export class MarkerWriter {
  readonly #dependencies: MarkerWriterDependencies;
  readonly #budget: MarkerBudget;

  constructor(dependencies: MarkerWriterDependencies) {
    this.#dependencies = dependencies;
    this.#budget = new MarkerBudget(dependencies.io);
  }

  /** Returns a result for each partition: NONE if all in-sync replicas have the marker, or else the error. */
  async write({ partitions, ...marker }: PartitionMarkers, deadline: Deadline): Promise<MarkerResults> {
    const results: Promise<MarkerResults[number]>[] = [];
    for (const [topic, numbers] of partitions) {
      for (const partition of numbers) {
        const written = this.#budget.reserve()?.then(() => this.#writeUnlessLate(topic, partition, marker, deadline)) ??
          this.#writeOne(topic, partition, marker, deadline);
        results.push(written.then((error) => ({ topic, partition, error })));
      }
    }
    return await Promise.all(results);
  }

  /**
   * Appends the marker to local partitions without waiting for a disk sync.
   * @returns false if a partition rejects the marker, the transaction includes `__consumer_offsets`, or this turn has written too many
   *   markers. The caller must then fall back to `write`, which is safe even if some partitions already have the marker.
   */
  append({ partitions, ...marker }: PartitionMarkers): boolean {
    if (partitions.has(OFFSETS_TOPIC)) return false;
    for (const [topic, numbers] of partitions) {
      for (const partition of numbers) {
        if (this.#budget.isSpent) return false;
        void this.#budget.reserve();
        if (this.#dependencies.partitions.byName(topic, partition)?.endTransaction(marker).ok !== true) return false;
      }
    }
    return true;
  }

  /** Writes a marker that has waited for a later event-loop turn. Drops it after the deadline, because the coordinator then sends it again. */
  #writeUnlessLate(topic: string, number: number, marker: TransactionMarker, deadline: Deadline): Promise<KafkaErrorName> {
    if (this.#dependencies.io.clock.mono() >= deadline.at) return Promise.resolve("REQUEST_TIMED_OUT");
    return this.#writeOne(topic, number, marker, deadline);
  }

  #writeOne(topic: string, number: number, marker: TransactionMarker, deadline: Deadline): Promise<KafkaErrorName> {
    const { partitions, controller, groups } = this.#dependencies;
    if (topic === OFFSETS_TOPIC) return groups.endTransaction(number, marker, deadline);
    const partition = partitions.byName(topic, number);
    if (partition === null) {
      const isKnown = controller.image.topics.get(topic)?.partitions[number] !== undefined;
      return Promise.resolve(isKnown ? "NOT_LEADER_OR_FOLLOWER" : "UNKNOWN_TOPIC_OR_PARTITION");
    }
    const result = partition.endTransaction(marker);
    if (!result.ok) return Promise.resolve(result.error);
    const { promise, resolve } = Promise.withResolvers<KafkaErrorName>();
    partition.whenAcknowledged(result.lastOffset, -1, deadline, { acknowledged: (_, error) => resolve(error ?? "NONE") }, 0);
    return promise;
  }
}
