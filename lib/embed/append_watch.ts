/**
 * Detects new records in all partitions, including partitions created later. Keeps only one range of new offsets per partition, so memory
 * use does not grow with the number of appends.
 */
import type { Services } from "../broker/services.ts";
import type { Controller } from "../controller/types.ts";
import type { Partition } from "../replication/types.ts";
import type { TopicImage } from "../state/metadata/image.ts";

/** A range of records that became readable in a partition since the previous event. The range can span several batches. */
export interface AppendedEvent {
  readonly topic: string;
  readonly partition: number;
  readonly baseOffset: number;
  /** Number of new offsets. `baseOffset + count` is the new end of the partition. */
  readonly count: number;
}

interface Watched {
  readonly partition: Partition;
  readonly isInternal: boolean;
  readonly subscription: { cancel(): void };
  /** Offset up to which records have been reported. */
  seen: number;
}

export class AppendWatch {
  readonly #services: Services;
  readonly #moved: () => void;
  /** Watched partitions by topic id and partition index. */
  readonly #watched = new Map<string, Watched>();
  readonly #dirty = new Set<Watched>();
  readonly #metadata: { cancel(): void };

  /** @param moved called when new records are readable. Must return at once, because the call happens during an append. */
  constructor(services: Services, controller: Controller, moved: () => void) {
    this.#services = services;
    this.#moved = moved;
    for (const topic of controller.image.topics.values()) this.#watch(topic);
    this.#metadata = controller.onApplied((delta) => {
      for (const topic of delta.topicsDeleted) this.#forget(topic);
      for (const topic of [...delta.topicsCreated, ...delta.topicsChanged]) this.#watch(topic);
    });
  }

  /** Returns the new records of each partition since the last call. Skips internal topics. */
  *take(): Iterable<AppendedEvent> {
    const dirty = [...this.#dirty];
    this.#dirty.clear();
    for (const watched of dirty) {
      const { partition: { topic, partition, highWatermark, logStartOffset }, isInternal, seen } = watched;
      // Leaves out records that were deleted before they could be reported.
      const baseOffset = Math.max(seen, Math.min(logStartOffset, highWatermark));
      watched.seen = highWatermark;
      if (highWatermark > baseOffset && !isInternal) yield { topic, partition, baseOffset, count: highWatermark - baseOffset };
    }
  }

  cancel(): void {
    this.#metadata.cancel();
    for (const { subscription } of this.#watched.values()) subscription.cancel();
    this.#watched.clear();
    this.#dirty.clear();
  }

  #watch(topic: TopicImage): void {
    for (const { partition: index } of topic.partitions) {
      const key = `${topic.topicId}/${index}`;
      const partition = this.#services.partitions.byId(topic.topicId, index);
      if (partition === null || this.#watched.has(key)) continue;
      const watched: Watched = {
        partition,
        isInternal: topic.internal,
        seen: partition.highWatermark,
        subscription: partition.subscribe(() => {
          if (partition.highWatermark === watched.seen || this.#dirty.has(watched)) return;
          this.#dirty.add(watched);
          this.#moved();
        }),
      };
      this.#watched.set(key, watched);
    }
  }

  #forget(topic: TopicImage): void {
    for (const { partition } of topic.partitions) {
      const key = `${topic.topicId}/${partition}`;
      const watched = this.#watched.get(key);
      if (watched === undefined) continue;
      watched.subscription.cancel();
      this.#watched.delete(key);
      this.#dirty.delete(watched);
    }
  }
}
