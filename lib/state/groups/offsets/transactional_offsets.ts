/**
 * Pending offset commits of open transactions. Each takes effect only when its transaction commits. `OffsetTable` also tracks these
 * offsets, so that they are deleted along with their group or topic. Source: KIP-98, KIP-447.
 */
import type { GroupRecord } from "../types.ts";

type OffsetRecord = Extract<GroupRecord, { kind: "offset" }>;

export interface UndecidedOffset {
  readonly record: OffsetRecord;
  /** Orders offset commits: a commit that is later in `__consumer_offsets` has a higher number. */
  readonly order: number;
}

export class TransactionalOffsets {
  /** Offsets of open transactions, by producer id and then by partition. */
  readonly #byProducer = new Map<number, Map<string, UndecidedOffset>>();
  /** Number of open transactions with a pending offset commit, by group and partition. */
  readonly #counts = new Map<string, number>();

  /** Adds an offset. Returns the one that it replaces in the same transaction, or null. */
  add(producerId: number, offset: UndecidedOffset): UndecidedOffset | null {
    let offsets = this.#byProducer.get(producerId);
    if (offsets === undefined) this.#byProducer.set(producerId, offsets = new Map());
    const key = keyOf(offset.record);
    const replaced = offsets.get(key) ?? null;
    offsets.set(key, offset);
    if (replaced === null) this.#counts.set(key, (this.#counts.get(key) ?? 0) + 1);
    return replaced;
  }

  /** Removes and returns the offsets of a transaction that has ended. */
  end(producerId: number): readonly UndecidedOffset[] {
    const offsets = [...this.#byProducer.get(producerId)?.values() ?? []];
    this.#byProducer.delete(producerId);
    for (const { record } of offsets) this.#uncount(keyOf(record));
    return offsets;
  }

  /** Removes a group's offset for one partition from all open transactions. Returns the removed offsets. */
  delete(partition: OffsetRecord): readonly UndecidedOffset[] {
    const key = keyOf(partition);
    const deleted: UndecidedOffset[] = [];
    if (!this.#counts.has(key)) return deleted;
    for (const [producerId, offsets] of this.#byProducer) {
      const offset = offsets.get(key);
      if (offset === undefined) continue;
      deleted.push(offset);
      offsets.delete(key);
      if (offsets.size === 0) this.#byProducer.delete(producerId);
    }
    this.#counts.delete(key);
    return deleted;
  }

  /** Returns whether an open transaction has a pending offset commit for the partition. */
  has(groupId: string, topic: string, partition: number): boolean {
    return this.#counts.size > 0 && this.#counts.has(keyOf({ groupId, topic, partition }));
  }

  /** Returns the group's partitions that have a pending offset commit in an open transaction. */
  ofGroup(groupId: string): readonly { readonly topic: string; readonly partition: number }[] {
    const found = new Map<string, OffsetRecord>();
    for (const offsets of this.#byProducer.values()) {
      for (const [key, { record }] of offsets) if (record.groupId === groupId) found.set(key, record);
    }
    return [...found.values()];
  }

  #uncount(key: string): void {
    const count = this.#counts.get(key)! - 1;
    if (count === 0) this.#counts.delete(key);
    else this.#counts.set(key, count);
  }
}

const keyOf = ({ groupId, topic, partition }: Pick<OffsetRecord, "groupId" | "topic" | "partition">): string =>
  // Topic names contain no slash.
  `${partition}/${topic}/${groupId}`;
