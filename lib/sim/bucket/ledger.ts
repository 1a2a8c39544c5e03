/**
 * Records what the clients of one cluster have written, and when it was acknowledged. A restore must have everything that was acknowledged
 * before the *claim*: the latest time up to which a node has reported the bucket as complete.
 */
import { type Content, type Facts, keyOf, latestByKey, type PartitionContent, settingOf, type StoredRecord } from "./content.ts";
import { FRAGILE } from "./topics.ts";

export interface SentRecord extends Omit<StoredRecord, "offset"> {
  /** Ids of the records that may be in the same batch. */
  readonly batch: readonly string[];
  readonly mayRepeat: boolean;
  readonly isTransactional?: boolean;
  /** False while the producer has not tried to commit the record's transaction. */
  mayAppear: boolean;
  /** Null until the record, or its transaction, is acknowledged. */
  place: { readonly key: string; readonly offset: number; readonly ackedAt: number } | null;
}

export type PlacedRecord = SentRecord & { readonly place: NonNullable<SentRecord["place"]> };

/** A change of a fact. */
export interface Write {
  /** Undefined removes the fact. */
  readonly value: string | undefined;
  readonly sentAt: number;
  ackedAt: number;
  /** The time after which the write cannot take effect any more. */
  settledAt: number;
}

const ALWAYS = { sentAt: -1, ackedAt: -1, settledAt: -1 };

export function raise(offsets: Map<string, number>, key: string, offset: number): void {
  offsets.set(key, Math.max(offsets.get(key) ?? 0, offset));
}

/** Returns the partition to which the subject of a position refers. */
const partitionIn = ({ partitions }: Content, subject: string): PartitionContent | undefined =>
  partitions.find(({ topic, partition }) => subject.endsWith(` in ${topic}-${partition}`));

export class Ledger {
  readonly records = new Map<string, SentRecord>();
  /** The highest log start that a replica has had, by partition. */
  readonly highestStarts = new Map<string, number>();
  readonly highestLocalStarts = new Map<string, number>();
  /** The highest log start for which there is a reason, by partition. */
  readonly allowedStarts = new Map<string, number>();
  /** The records that the bucket has had while their partition was tiered. Only a deletion may remove them. */
  readonly tiered = new Set<SentRecord>();
  /** The confirmed DeleteRecords requests. */
  readonly deletions: { readonly key: string; readonly offset: number; readonly ackedAt: number }[] = [];
  /**
   * The time at which each position was first sent. All records that were acknowledged before count as its results. The key is its
   * metadata. The positions of a share group have none, so their key is the subject and the offset.
   */
  readonly commits = new Map<string, number>();
  /** The records in the transaction of a position, by its metadata. */
  readonly results = new Map<string, readonly SentRecord[]>();
  readonly #writes = new Map<string, Write[]>();
  #metadata: Facts = new Map();

  /** Adds what a restore has brought into the cluster. */
  adopt({ partitions, facts }: Content, ackedAt: number): void {
    for (const one of partitions) {
      this.allowStart(keyOf(one), one.start);
      const batch = one.records.map(({ id }) => id);
      for (const record of one.records) {
        const place = { key: keyOf(one), offset: record.offset, ackedAt };
        // The same record may be in the topic from which it was restored. It then needs a second entry.
        const name = this.records.has(record.id) ? `${record.id} ${place.key} ${place.offset}` : record.id;
        this.records.set(name, { ...record, batch, mayRepeat: true, mayAppear: true, place });
      }
    }
    for (const [subject, value] of facts) this.write(subject, { value, sentAt: -0.5, ackedAt, settledAt: 0 });
  }

  allowStart(key: string, offset: number): void {
    raise(this.allowedStarts, key, offset);
  }

  /** Returns the acknowledged records of a partition. */
  recordsOf(key: string): readonly PlacedRecord[] {
    return [...this.records.values()].filter((record): record is PlacedRecord => record.place?.key === key);
  }

  write(subject: string, write: Write): Write {
    this.#writes.set(subject, [...this.#writes.get(subject) ?? [], write]);
    return write;
  }

  /** Notes a value that a restore may have, but need not. */
  allow(subject: string, value: string, now: number): void {
    this.write(subject, { value, sentAt: now, ackedAt: Infinity, settledAt: now });
  }

  /** Notes the metadata after a committed change. */
  noteMetadata(facts: Facts, now: number): void {
    for (const subject of new Set([...facts.keys(), ...this.#metadata.keys()])) {
      const value = facts.get(subject);
      if (value !== this.#metadata.get(subject)) this.write(subject, { value, sentAt: now, ackedAt: now, settledAt: now });
    }
    this.#metadata = facts;
  }

  /** Returns the values that a fact may have had since `claim`. */
  valuesSince(subject: string, claim: number): readonly (string | undefined)[] {
    const writes = [{ value: undefined, ...ALWAYS }, ...this.#writes.get(subject) ?? []];
    const replacedBefore = Math.max(...writes.filter(({ ackedAt }) => ackedAt < claim).map(({ sentAt }) => sentAt));
    return writes.filter(({ settledAt }) => settledAt >= replacedBefore).map(({ value }) => value);
  }

  /** Returns the first reason why `content` is no valid restore, or null. */
  problemOf(content: Content, claim: number): string | null {
    for (const subject of new Set([...this.#writes.keys(), ...content.facts.keys()])) {
      const problem = this.#problemOfFact(content, subject, claim);
      if (problem !== null) return problem;
    }
    for (const one of content.partitions) {
      const mayBeLeftOut = this.valuesSince(settingOf(one.topicId, "bucket.enable"), claim).includes("false");
      const problem = this.strayRecord(one) ?? this.#missingTiered(one) ??
        (mayBeLeftOut || one.topic === FRAGILE ? null : this.#wrongStart(one, claim) ?? this.missingRecord(one, keyOf(one), claim)) ??
        this.#skippedWork(content, one);
      if (problem !== null) return `${one.topic}-${one.partition} (${one.start} to ${one.end}) ${problem}`;
    }
    return null;
  }

  /** Like `problemOf`, for a restore from damaged objects. @param claim null if packs are damaged. Otherwise only metadata may be lost. */
  problemOfSalvage({ partitions }: Content, claim: number | null): string | null {
    for (const one of partitions) {
      const mayBeLeftOut = claim === null || one.topic === FRAGILE ||
        this.valuesSince(settingOf(one.topicId, "bucket.enable"), 0).includes("false");
      // Records may have been deleted before their upload. The manifest that has noted this can be among the lost ones.
      const start = Math.max(one.start, this.highestStarts.get(keyOf(one)) ?? 0);
      const problem = this.strayRecord(one) ?? (mayBeLeftOut ? null : this.missingRecord({ ...one, start }, keyOf(one), claim));
      if (problem !== null) return `${one.topic}-${one.partition} (${one.start} to ${one.end}) ${problem}`;
    }
    return null;
  }

  #problemOfFact(content: Content, subject: string, claim: number): string | null {
    const found = content.facts.get(subject);
    const end = partitionIn(content, subject)?.end;
    const clamp = (value: string | undefined) =>
      end === undefined ? value : value?.replace(/^\d+/, (offset) => String(Math.min(Number(offset), end)));
    if (found !== clamp(found)) return `the ${subject} is ${found}, beyond the end ${end}`;
    // The clients do not know the positions of the share group, and not the id of a schema whose registration has timed out.
    if (!this.#writes.has(subject) && /^(?:offset of workers|id of schema)/.test(subject)) return null;
    // A topic whose tiering has not ended yet is restored as a tiered one.
    if (subject.startsWith("setting remote.storage.enable") && found === "true" && this.valuesSince(subject, 0).includes(found)) {
      return null;
    }
    const allowed = this.valuesSince(subject, claim).map(clamp);
    return allowed.includes(found) || subject.startsWith("offset of workers") && found !== undefined
      ? null
      : `the ${subject} is ${found}, not ${allowed.map(String).join(" or ")}`;
  }

  /** Describes a result that the restore lacks, although a restored position has passed its input. */
  #skippedWork(content: Content, one: PartitionContent): string | null {
    const wasLeftOut = this.valuesSince(settingOf(one.topicId, "bucket.enable"), 0).includes("false");
    if (wasLeftOut || one.topic === FRAGILE) return null;
    const lacking = this.recordsOf(keyOf(one)).filter(({ place }) => place.offset >= one.end && place.ackedAt >= 0);
    for (const [subject, value] of content.facts) {
      const [offset, metadata = ""] = value.split(" ");
      // A share group also advances to the log start, without any work.
      const followsStart = Number(offset) <= (partitionIn(content, subject)?.start ?? Infinity);
      const sentAt = this.commits.get(metadata) ?? (followsStart ? undefined : this.commits.get(`${subject} ${offset}`)) ?? -Infinity;
      const result = lacking.find((record) => record.place.ackedAt <= sentAt || this.results.get(metadata)?.includes(record));
      if (result !== undefined) return `lacks ${result.id} at offset ${result.place.offset}, but the later ${subject} is ${value}`;
    }
    return null;
  }

  #missingTiered(one: PartitionContent): string | null {
    const [start, ids] = [this.highestStarts.get(keyOf(one)) ?? 0, new Set(one.records.map(({ id }) => id))];
    const missing = this.recordsOf(keyOf(one)).find((record) =>
      this.tiered.has(record) && record.place.offset >= start && !ids.has(record.id)
    );
    return missing === undefined ? null : `lacks the tiered record ${missing.id} at offset ${missing.place.offset}`;
  }

  strayRecord({ records }: Pick<PartitionContent, "records">): string | null {
    const seen = new Set<string>();
    for (const { id, text, offset } of records) {
      const sent = this.records.get(id);
      if (sent?.text !== text) return `has the unknown record "${text}" at offset ${offset}`;
      if (!sent.mayAppear) return `has the aborted record ${id} at offset ${offset}`;
      if (seen.has(id) && !sent.mayRepeat) return `repeats the record ${id} at offset ${offset}`;
      seen.add(id);
    }
    return null;
  }

  #wrongStart(one: PartitionContent, claim: number): string | null {
    // A topic has no start until it is filled.
    const highest = this.highestStarts.get(keyOf(one)) ?? Infinity;
    if (one.start > highest) return `starts too late: the source never started after ${highest}`;
    const deletion = this.deletions.find(({ key, offset, ackedAt }) => key === keyOf(one) && ackedAt < claim && offset > one.start);
    return deletion === undefined ? null : `has records that were deleted before offset ${deletion.offset}`;
  }

  #deletedTo(key: string): number {
    return Math.max(0, ...this.deletions.filter((one) => one.key === key).map(({ offset }) => offset));
  }

  /** Describes a gap, or a record that is missing although it is older than `claim`. @param key the partition that was copied. */
  missingRecord({ records, start, end, isCompacted }: PartitionContent, key: string, claim: number, isUndo = false): string | null {
    const ids = new Map(records.map(({ offset, id }) => [offset, id]));
    const latest = latestByKey(records);
    const tombstones = [...this.records.values()].filter(({ isTombstone, mayAppear }) => isTombstone && mayAppear);
    for (const { id, key: recordKey, place } of this.records.values()) {
      if (place?.key !== key || place.offset < start) continue;
      const { offset, ackedAt } = place;
      const record = `${id} at offset ${offset}, acknowledged at ${ackedAt.toFixed(0)} with the claim at ${claim.toFixed(0)}`;
      if (offset >= end && ackedAt < claim) return `ends before ${record}`;
      if (offset >= end || ids.get(offset) === id) continue;
      // An undo lacks the records that were deleted before their upload.
      if (isUndo && !ids.has(offset) && ackedAt >= claim && offset < this.#deletedTo(key)) continue;
      if (!isCompacted || ids.has(offset)) return `lacks ${record}`;
      const kept = latest.get(recordKey);
      if (kept !== undefined && kept.offset > offset) continue;
      // Compaction may have removed the record because of one that the bucket does not have yet. That is a loss only before the claim.
      if (ackedAt >= claim) continue;
      if (kept !== undefined) return `has the old value ${kept.id} of ${recordKey} instead of ${record}`;
      const isDeleted = tombstones.some((other) =>
        other.key === recordKey && (other.place === null || other.mayRepeat || other.place.offset >= offset)
      );
      if (!isDeleted) return `has no value of ${recordKey}, not even ${record}`;
    }
    return null;
  }
}
