/**
 * Deletes the committed offsets of deleted topics, a few shards per event-loop turn. If a shard closes before its turn, the next
 * coordinator deletes the offsets after loading.
 */
import type { Io } from "../io/mod.ts";
import type { Uuid } from "../protocol/ids.ts";
import type { TopicImage } from "../state/metadata/image.ts";
import type { GroupHost } from "./group_shard.ts";

/** A turn exceeds this limit by at most the tombstones of one shard. */
const TOMBSTONES_PER_TURN = 5_000;

export class TopicDeletions {
  readonly #io: Io;
  readonly #partitionFor: (groupId: string) => number;
  /** Deleted topics by the shard that has not received them yet. Each turn removes at least one shard. */
  readonly #pending = new Map<GroupHost, readonly { readonly topic: string; readonly topicId: Uuid }[]>();
  #isPaused = false;

  constructor(io: Io, partitionFor: (groupId: string) => number) {
    this.#io = io;
    this.#partitionFor = partitionFor;
  }

  add(hosts: readonly GroupHost[], deleted: readonly TopicImage[]): void {
    const topics = deleted.map(({ name, topicId }) => ({ topic: name, topicId }));
    for (const host of hosts) this.#pending.set(host, this.#pending.get(host)?.concat(topics) ?? topics);
    if (!this.#isPaused) this.#run();
  }

  /**
   * Runs the pending deletions of the group's shard at once if they include one of `topics`. Must be called before a commit: a later
   * tombstone would also delete the offset of a new topic with the same name.
   * @param topics null for all topics.
   */
  flush(groupId: string, topics: readonly { readonly topic: string }[] | null): void {
    if (this.#pending.size === 0) return;
    const partition = this.#partitionFor(groupId);
    const names = topics === null ? null : new Set(topics.map(({ topic }) => topic));
    for (const [host, deleted] of this.#pending) {
      if (host.partition.partition === partition && deleted.some(({ topic }) => names?.has(topic) ?? true)) this.#submit(host);
    }
  }

  #run(): void {
    let tombstones = 0;
    for (const host of this.#pending.keys()) {
      tombstones += this.#submit(host);
      if (tombstones >= TOMBSTONES_PER_TURN) break;
    }
    this.#isPaused = tombstones >= TOMBSTONES_PER_TURN;
    if (this.#isPaused) this.#io.timers.soon(() => this.#run());
  }

  /** Returns the number of tombstones written. */
  #submit(host: GroupHost): number {
    const topics = this.#pending.get(host)!;
    this.#pending.delete(host);
    const before = host.shard.recordsWritten;
    host.submit({ kind: "topicsDeleted", topics });
    return host.shard.recordsWritten - before;
  }
}
