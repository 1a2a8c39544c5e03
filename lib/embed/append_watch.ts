/**
 * Detects new records in all partitions, including partitions created later. Keeps only one range of new offsets per partition, so memory
 * use does not grow with the number of appends.
 */
import type { RunningNode } from "../node/mod.ts";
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

/** A partition with its replicas on the watched nodes. */
interface Watched {
  readonly topic: string;
  readonly partition: number;
  readonly isInternal: boolean;
  readonly replicas: Map<RunningNode, { readonly replica: Partition; cancel(): void }>;
  /** Offset up to which records have been reported. */
  seen: number;
  /** Highest high watermark of any replica. */
  end: number;
}

/** @internal */
export class AppendWatch {
  readonly #moved: () => void;
  /** Watched partitions by topic id and partition index. */
  readonly #watched = new Map<string, Watched>();
  readonly #dirty = new Set<Watched>();
  #metadata: readonly { cancel(): void }[] = [];

  /** @param moved called when new records are readable. Must return at once, because the call happens during an append. */
  constructor(nodes: readonly RunningNode[], moved: () => void) {
    this.#moved = moved;
    this.follow(nodes);
    // Earlier records are not reported.
    for (const watched of this.#dirty) watched.seen = watched.end;
  }

  /** Watches these nodes instead of the previous ones. */
  follow(nodes: readonly RunningNode[]): void {
    this.cancel();
    this.#metadata = nodes.map((node) => {
      for (const topic of node.controller.image.topics.values()) this.#watch(node, topic);
      return node.controller.onApplied((delta) => {
        for (const topic of delta.topicsDeleted) this.#forget(topic);
        for (const topic of [...delta.topicsCreated, ...delta.topicsChanged]) this.#watch(node, topic);
      });
    });
  }

  /** Returns the new records of each partition since the last call. Skips internal topics. */
  *take(): Iterable<AppendedEvent> {
    const dirty = [...this.#dirty];
    this.#dirty.clear();
    for (const watched of dirty) {
      const { topic, partition, isInternal, replicas, seen, end } = watched;
      // Leaves out records that were deleted before they could be reported.
      const baseOffset = Math.max(seen, ...Array.from(replicas.values(), ({ replica }) => replica.logStartOffset));
      watched.seen = end;
      if (end > baseOffset && !isInternal) yield { topic, partition, baseOffset, count: end - baseOffset };
    }
  }

  cancel(): void {
    for (const subscription of this.#metadata) subscription.cancel();
    for (const watched of this.#watched.values()) unsubscribe(watched);
  }

  #watch(node: RunningNode, { name, topicId, internal, partitions }: TopicImage): void {
    for (const { partition } of partitions) {
      const key = `${topicId}/${partition}`;
      const replica = node.services.partitions.byId(topicId, partition);
      const watched: Watched = this.#watched.get(key) ??
        { topic: name, partition, isInternal: internal, replicas: new Map(), seen: 0, end: 0 };
      if (replica === null || watched.replicas.get(node)?.replica === replica) continue;
      const check = () => {
        if (replica.highWatermark <= watched.end) return;
        watched.end = replica.highWatermark;
        this.#dirty.add(watched);
        this.#moved();
      };
      const subscription = replica.subscribe(check);
      watched.replicas.get(node)?.cancel();
      watched.replicas.set(node, { replica, cancel: () => subscription.cancel() });
      this.#watched.set(key, watched);
      check();
    }
  }

  #forget(topic: TopicImage): void {
    for (const { partition } of topic.partitions) {
      const key = `${topic.topicId}/${partition}`;
      const watched = this.#watched.get(key);
      if (watched === undefined) continue;
      unsubscribe(watched);
      this.#watched.delete(key);
      this.#dirty.delete(watched);
    }
  }
}

function unsubscribe({ replicas }: Watched): void {
  for (const subscription of replicas.values()) subscription.cancel();
  replicas.clear();
}
