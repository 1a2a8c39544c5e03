/** The catalog: what a restore would find, and in which objects. It is the sum of the changes in the manifests. Pure. */
import { invariant } from "../../base/mod.ts";
import type { Uuid } from "../../protocol/mod.ts";
import {
  type Change,
  type Chunk,
  endOf,
  type Entry,
  type ManifestHeader,
  type Pack,
  type PartitionCopy,
  type PartitionKey,
  type Snapshot,
  type StoredDeletion,
  type TopicCopy,
  type TopicMetadata,
} from "./types.ts";

type Copy = { -readonly [Field in keyof PartitionCopy]: PartitionCopy[Field] } & { readonly chunks: Chunk[] };

export class Catalog {
  readonly #topics = new Map<Uuid, { metadata: TopicMetadata; readonly partitions: Copy[] }>();
  readonly #entries = new Map<string, Entry>();
  readonly #packs = new Map<string, Pack>();
  readonly #deletions = new Map<string, StoredDeletion>();
  /** Size of the chunks that each pack still has. */
  readonly #liveBytes = new Map<string, number>();
  /** The packs that the current manifest changes, and whether it has left a part of them unused. */
  readonly #touched = new Map<string, boolean>();
  readonly #expiredPacks = new Set<string>();
  #expiredBefore = 0;
  #snapshots: readonly Snapshot[] = [];
  #header: ManifestHeader | null = null;

  /** Null before the first manifest. */
  get header(): ManifestHeader | null {
    return this.#header;
  }
  get topics(): ReadonlyMap<Uuid, TopicCopy> {
    return this.#topics;
  }
  get entries(): ReadonlyMap<string, Entry> {
    return this.#entries;
  }
  /** All packs that a manifest from the first of `snapshots` on needs. */
  get packs(): ReadonlyMap<string, Pack> {
    return this.#packs;
  }
  /** The latest first. */
  get deletions(): readonly StoredDeletion[] {
    return [...this.#deletions.values()].sort((a, b) => b.manifestNumber - a.manifestNumber);
  }
  /** The oldest first. */
  get snapshots(): readonly Snapshot[] {
    return this.#snapshots;
  }

  /** The packs that have expired, and may not be deleted yet. */
  get expiredPacks(): ReadonlySet<string> {
    return this.#expiredPacks;
  }
  /** The manifests with lower numbers have expired. */
  get expiredBefore(): number {
    return this.#expiredBefore;
  }

  /** Call this after deleting expired packs. No manifest notes that: until the next snapshot, a new controller deletes them again. */
  forget(names: readonly string[]): void {
    for (const name of names) this.#expiredPacks.delete(name);
  }

  copyOf({ topicId, partition }: PartitionKey): PartitionCopy | undefined {
    return this.#topics.get(topicId)?.partitions[partition];
  }

  apply(change: Change): void {
    switch (change.type) {
      case "entry":
        return void (change.entry === null ? this.#entries.delete(change.key) : this.#entries.set(change.key, change.entry));
      case "topic":
        return this.#setTopic(change.metadata);
      case "topicRemoved":
        for (const copy of this.#topics.get(change.topicId)!.partitions) this.#cut(copy, 0, Infinity);
        return void this.#topics.delete(change.topicId);
      case "pack":
        this.#packs.set(change.pack.name, change.pack);
        this.#expiredPacks.delete(change.pack.name);
        return this.#count(change.pack.name, 0);
      case "deletion":
        return void this.#deletions.set(`${change.deletion.metadata.topicId} ${change.deletion.kind}`, change.deletion);
      case "lossConfirmed":
        return this.#confirmLoss(change.topicId);
      case "snapshot":
        return void (this.#snapshots = [...this.#snapshots, change.snapshot]);
      case "expired":
        return this.#expire(change.snapshotNumber);
      default:
        return this.#changeCopy(this.#topics.get(change.topicId)!.partitions[change.partition]!, change);
    }
  }

  /** Call this after the last change of a manifest. Finds the packs that have become wasteful, or are no longer used. */
  seal(header: ManifestHeader): void {
    this.#header = header;
    for (const [name, isCut] of this.#touched) {
      const [pack, liveBytes] = [this.#packs.get(name)!, this.#liveBytes.get(name)!];
      if (liveBytes === 0) this.#packs.set(name, { retiredIn: header.number, ...pack });
      else if (isCut || liveBytes < pack.bytes) this.#packs.set(name, { wastefulSinceMs: header.atMs, ...pack });
    }
    this.#touched.clear();
  }

  /** Call this instead of `seal` after reading a snapshot. Its writer has checked all packs, and there may be millions. */
  sealSnapshot(header: ManifestHeader): void {
    this.#touched.clear();
    this.seal(header);
  }

  /** Yields the changes that turn an empty catalog into this one. */
  *contents(): Iterable<Change> {
    for (const name of this.#expiredPacks) yield { type: "pack", pack: { name, bytes: 0, crc: 0, retiredIn: 0 } };
    yield { type: "expired", snapshotNumber: this.#expiredBefore };
    for (const snapshot of this.#snapshots) yield { type: "snapshot", snapshot };
    for (const deletion of this.#deletions.values()) yield { type: "deletion", deletion };
    for (const [key, entry] of this.#entries) yield { type: "entry", key, entry };
    for (const pack of this.#packs.values()) yield { type: "pack", pack };
    for (const [topicId, { metadata, partitions }] of this.#topics) {
      yield { type: "topic", metadata };
      for (const [partition, { startOffset, history, chunks, anchor }] of partitions.entries()) {
        if (startOffset > 0 || history > 0) yield { type: "reset", topicId, partition, startOffset, history };
        for (const chunk of chunks) yield { type: "chunk", topicId, partition, chunk };
        if (anchor !== null) yield { type: "anchor", topicId, partition, anchor };
      }
    }
  }

  #setTopic(metadata: TopicMetadata): void {
    const partitions = this.#topics.get(metadata.topicId)?.partitions ?? [];
    for (const removed of partitions.splice(metadata.partitionCount)) this.#cut(removed, 0, Infinity);
    while (partitions.length < metadata.partitionCount) partitions.push({ startOffset: 0, chunks: [], anchor: null, history: 0 });
    this.#topics.set(metadata.topicId, { metadata, partitions });
  }

  #changeCopy(copy: Copy, change: Extract<Change, PartitionKey>): void {
    switch (change.type) {
      case "reset":
        this.#cut(copy, 0, Infinity);
        return void Object.assign(copy, { startOffset: change.startOffset, history: change.history, anchor: null });
      case "start":
        this.#cut(copy, 0, change.startOffset);
        copy.startOffset = change.startOffset;
        return void (copy.chunks.length === 0 && (copy.anchor = null));
      case "anchor":
        return void (copy.anchor = change.anchor);
      case "chunk": {
        const { chunk } = change;
        invariant(fits(copy, chunk), "a chunk begins where another one begins, or at the end of the copy");
        invariant(
          this.#packs.has(chunk.pack) && this.#packs.get(chunk.pack)!.retiredIn === undefined,
          "a chunk is in a pack that is in use",
        );
        for (const old of overwrite(copy.chunks, chunk.baseOffset, chunk.endOffset, chunk)) this.#release(old, chunk.endOffset);
        return this.#count(chunk.pack, chunk.bytes);
      }
    }
  }

  #cut(copy: Copy, from: number, end: number): void {
    for (const old of overwrite(copy.chunks, from, end, null)) this.#release(old, end);
  }

  #release(chunk: Chunk, upTo: number): void {
    const isWhole = chunk.endOffset <= upTo;
    if (isWhole) this.#count(chunk.pack, -chunk.bytes);
    // The sizes do not show the waste if a restored topic shares other chunks of the pack.
    if (!isWhole || chunk.bytes < this.#packs.get(chunk.pack)!.bytes) this.#touched.set(chunk.pack, true);
  }

  #count(pack: string, bytes: number): void {
    this.#liveBytes.set(pack, (this.#liveBytes.get(pack) ?? 0) + bytes);
    this.#touched.set(pack, this.#touched.get(pack) ?? false);
  }

  #confirmLoss(topicId: Uuid): void {
    const lost = this.#deletions.get(`${topicId} lost`);
    if (lost === undefined) return;
    this.#deletions.delete(`${topicId} lost`);
    const kind = this.#topics.has(topicId) ? "records" : "topic";
    const isLatest = lost.manifestNumber > (this.#deletions.get(`${topicId} ${kind}`)?.manifestNumber ?? -1);
    if (isLatest) this.apply({ type: "deletion", deletion: { ...lost, kind } });
  }

  #expire(snapshotNumber: number): void {
    this.#expiredBefore = snapshotNumber;
    this.#snapshots = this.#snapshots.filter(({ number }) => number >= snapshotNumber);
    for (const [key, { manifestNumber, kind }] of this.#deletions) {
      invariant(kind !== "lost", "nothing expires while the bucket has the last copy of lost records");
      if (manifestNumber < snapshotNumber) this.#deletions.delete(key);
    }
    for (const { name, retiredIn = Infinity } of this.#packs.values()) {
      if (retiredIn > snapshotNumber) continue;
      invariant(this.#liveBytes.get(name) === 0, "a pack expires only when no partition has a chunk in it");
      for (const byName of [this.#packs, this.#liveBytes, this.#touched]) byName.delete(name);
      this.#expiredPacks.add(name);
    }
  }
}

/** Returns the index of the first chunk that ends after `offset`, or the number of chunks. */
export function indexAt(chunks: readonly Chunk[], offset: number): number {
  let [low, high] = [0, chunks.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (chunks[middle]!.endOffset > offset) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** Returns whether a chunk can be added to a copy without a gap, and without splitting another chunk. */
export function fits(copy: PartitionCopy, { baseOffset, endOffset }: Chunk): boolean {
  return endOffset > baseOffset && baseOffset === (copy.chunks[indexAt(copy.chunks, baseOffset)]?.baseOffset ?? endOf(copy));
}

/** Removes the offsets from `from` to `end`, and inserts `added` there. Returns the chunks that have lost offsets. */
export function overwrite(chunks: Chunk[], from: number, end: number, added: Chunk | null): readonly Chunk[] {
  const [first, next] = [indexAt(chunks, from), indexAt(chunks, end)];
  const kept = chunks[next];
  const isCut = kept !== undefined && kept.baseOffset < end;
  if (isCut) chunks[next] = { ...kept, baseOffset: end, isCut: true };
  const removed = chunks.splice(first, next - first, ...added === null ? [] : [added]);
  return isCut ? [...removed, kept] : removed;
}

/** The changes for the next manifest. Each is applied at once, so the catalog must be dropped if the manifest is not written. */
export class Draft {
  readonly changes: Change[] = [];
  readonly #noted = new Set<string>();

  /** @param expiryMs the result of `expiryTime`, or 0. */
  constructor(readonly catalog: Catalog, readonly nowMs: number, readonly expiryMs = 0) {}

  add(change: Change): void {
    this.catalog.apply(change);
    this.changes.push(change);
  }

  /** Notes that the next manifest lacks records of a topic which the previous one has. */
  noteDeletion(metadata: TopicMetadata, kind: StoredDeletion["kind"]): void {
    const manifestNumber = this.catalog.header?.number ?? 0;
    const key = `${metadata.topicId} ${kind}`;
    const expiry = kind === "records" && this.expiryMs > 0 ? { expiryMs: this.expiryMs } : {};
    if (!this.#noted.has(key)) this.add({ type: "deletion", deletion: { metadata, kind, atMs: this.nowMs, manifestNumber, ...expiry } });
    this.#noted.add(key);
  }
}
