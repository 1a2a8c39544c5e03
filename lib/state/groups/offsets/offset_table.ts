/**
 * Committed offsets by group, topic and partition. An offset becomes visible when it is durable. The table also tracks offsets that are
 * still being written, because deleting a group or topic must delete those too.
 */
import { invariant } from "../../../base/mod.ts";
import { type Uuid, ZERO_UUID } from "../../../protocol/mod.ts";
import type { CommittedOffset, GroupRecord } from "../types.ts";

type OffsetRecord = Extract<GroupRecord, { kind: "offset" }>;

interface Entry {
  /** Latest offset that is durable, or null if there is none. */
  durable: CommittedOffset | null;
  /** Log position of the record that holds the committed offset in `durable`. Records from earlier positions are ignored. */
  order: number;
  /** Number of records for this partition that are being written. */
  inFlight: number;
}

export interface TopicOffsets {
  readonly topic: string;
  readonly partitions: readonly {
    readonly partition: number;
    readonly committed: CommittedOffset;
    /** Whether a newer record for this partition is being written. */
    readonly isChanging: boolean;
  }[];
}

export class OffsetTable {
  readonly #groups = new Map<string, Map<string, Map<number, Entry>>>();

  /** Number of offsets in all groups, including those that are not durable yet. */
  get size(): number {
    let size = 0;
    for (const topics of this.#groups.values()) for (const partitions of topics.values()) size += partitions.size;
    return size;
  }

  /** Returns the durable offset, or null. */
  get(groupId: string, topic: string, partition: number): CommittedOffset | null {
    return this.#groups.get(groupId)?.get(topic)?.get(partition)?.durable ?? null;
  }

  /** Returns all durable offsets of a group. */
  all(groupId: string): TopicOffsets[] {
    const found: TopicOffsets[] = [];
    for (const [topic, partitions] of this.#groups.get(groupId) ?? []) {
      const durable = [];
      for (const [partition, { durable: committed, inFlight }] of partitions) {
        if (committed !== null) durable.push({ partition, committed, isChanging: inFlight > 0 });
      }
      if (durable.length > 0) found.push({ topic, partitions: durable });
    }
    return found;
  }

  hasGroup(groupId: string): boolean {
    return this.#groups.has(groupId);
  }

  has(groupId: string, topic: string, partition: number): boolean {
    return this.#groups.get(groupId)?.get(topic)?.has(partition) ?? false;
  }

  /** Returns tombstones for all offsets of the group, including offsets that are still being written. */
  tombstones(groupId: string, topic: string | null = null): OffsetRecord[] {
    const records: OffsetRecord[] = [];
    for (const [name, partitions] of this.#groups.get(groupId) ?? []) {
      if (topic !== null && name !== topic) continue;
      for (const partition of partitions.keys()) records.push(offsetTombstone(groupId, name, partition));
    }
    return records;
  }

  /** Returns tombstones for all offsets of a deleted topic, in all groups. Old offsets without a topic id are included. */
  topicTombstones(topic: string, topicId: Uuid): OffsetRecord[] {
    const records: OffsetRecord[] = [];
    for (const [groupId, topics] of this.#groups) {
      for (const [partition, { durable }] of topics.get(topic) ?? []) {
        const other = durable !== null && durable.topicId !== ZERO_UUID && topicId !== ZERO_UUID && durable.topicId !== topicId;
        if (!other) records.push(offsetTombstone(groupId, topic, partition));
      }
    }
    return records;
  }

  /** Returns tombstones for the offsets of all topics that are not in `topics`. */
  obsoleteTombstones(topics: ReadonlyMap<string, { readonly topicId: Uuid }>): OffsetRecord[] {
    const records: OffsetRecord[] = [];
    for (const [groupId, byTopic] of this.#groups) {
      for (const [topic, partitions] of byTopic) {
        for (const [partition, { durable, inFlight }] of partitions) {
          // An open transaction may have an offset for a new topic with the same name. The tombstone would also delete that offset.
          if (inFlight > 0 && topics.has(topic)) continue;
          const isOther = durable !== null && durable.topicId !== ZERO_UUID && durable.topicId !== topics.get(topic)?.topicId;
          if (isOther) records.push(offsetTombstone(groupId, topic, partition));
        }
      }
    }
    return records;
  }

  /** Marks an offset record as being written. Call `applied` or `failed` when the write ends. */
  pending({ groupId, topic, partition }: OffsetRecord): void {
    this.#entry(groupId, topic, partition).inFlight++;
  }

  /**
   * Applies an offset record that has become durable, unless a later record has already set the partition's offset. That can happen because
   * transactional offsets are applied only when their transaction commits.
   * @param order position of the record in the log.
   * @param wasPending whether `pending` was called for this record.
   */
  applied({ groupId, topic, partition, value }: OffsetRecord, order: number, wasPending: boolean): void {
    const entry = this.#entry(groupId, topic, partition);
    if (order > entry.order) [entry.durable, entry.order] = [value, order];
    if (wasPending) entry.inFlight--;
    this.#drop(groupId, topic, partition, entry);
  }

  /** Reports that a record could not be written. The previous offset remains valid. */
  failed({ groupId, topic, partition }: OffsetRecord): void {
    const entry = this.#entry(groupId, topic, partition);
    entry.inFlight--;
    this.#drop(groupId, topic, partition, entry);
  }

  #entry(groupId: string, topic: string, partition: number): Entry {
    let topics = this.#groups.get(groupId);
    if (topics === undefined) this.#groups.set(groupId, topics = new Map());
    let partitions = topics.get(topic);
    if (partitions === undefined) topics.set(topic, partitions = new Map());
    let entry = partitions.get(partition);
    if (entry === undefined) partitions.set(partition, entry = { durable: null, order: -1, inFlight: 0 });
    return entry;
  }

  #drop(groupId: string, topic: string, partition: number, entry: Entry): void {
    invariant(entry.inFlight >= 0, "each write of an offset ends once");
    if (entry.durable !== null || entry.inFlight > 0) return;
    const topics = this.#groups.get(groupId)!;
    const partitions = topics.get(topic)!;
    partitions.delete(partition);
    if (partitions.size === 0) topics.delete(topic);
    if (topics.size === 0) this.#groups.delete(groupId);
  }
}

export function offsetTombstone(groupId: string, topic: string, partition: number): OffsetRecord {
  return { kind: "offset", groupId, topic, partition, value: null };
}
