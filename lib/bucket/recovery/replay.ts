/**
 * Continues a catalog beyond missing manifests, with the chunks that their packs describe, and with the later manifests. Does no I/O.
 * The changes may refer to topics, packs and offsets that are unknown, so the chunks enter the catalog only in `finish`.
 */
import { type Draft, indexAt, overwrite } from "../catalog/catalog.ts";
import { OFFSETS_TOPIC, partitionIdKey, type Uuid } from "../../protocol/mod.ts";
import {
  type Change,
  type Chunk,
  endOf,
  hasRecords,
  type ManifestHeader,
  manifestOfPack,
  type PartitionCopy,
  type PartitionKey,
  type TopicMetadata,
} from "../catalog/types.ts";
import { packName } from "../objects/store.ts";
import { addExisting, safeChunkCount } from "../upload/plan.ts";
import type { FoundChunk, FoundPack } from "./packs.ts";

/** Unlike in the catalog, there may be gaps between the chunks. */
type Copy = PartitionKey & { -readonly [Field in keyof PartitionCopy]: PartitionCopy[Field] } & {
  chunks: Chunk[];
  /** Whether no manifest has confirmed the end since a pack without one has added chunks. */
  endsInPack?: boolean;
};

export class Replay {
  /** Messages for the operator about lost data. */
  readonly losses: string[] = [];
  readonly #draft: Draft;
  readonly #copies = new Map<string, Copy>();
  readonly #removedTopics: Set<Uuid>;
  /** The latest chunk of a manifest, until its anchor. */
  #lastChunk: { readonly copy: Copy; readonly endOffset: number } | null = null;

  constructor(draft: Draft) {
    const { deletions, topics } = draft.catalog;
    this.#draft = draft;
    this.#removedTopics = new Set(deletions.map(({ metadata }) => metadata.topicId).filter((topicId) => !topics.has(topicId)));
  }

  /** Applies a change of a later manifest. */
  add(change: Change): void {
    const draft = this.#draft;
    switch (change.type) {
      // The next writer decides again what has expired.
      case "snapshot":
      case "expired":
        return;
      case "topic":
        return this.#setTopic(change.metadata);
      case "topicRemoved":
        return this.#removeTopic(change.topicId);
      case "deletion":
        if (change.deletion.kind === "topic") this.#removeTopic(change.deletion.metadata.topicId);
        return draft.add(change);
      case "pack": {
        // Here the pack may still have chunks. `finish` retires it otherwise.
        const { retiredIn: _, ...pack } = change.pack;
        return void (pack.unknown !== undefined && draft.catalog.packs.has(pack.name) || draft.add({ type: "pack", pack }));
      }
      case "entry":
      case "lossConfirmed":
        return draft.add(change);
      default:
        return this.#changeCopy(this.#copyOf(change), change);
    }
  }

  /** Adds the packs that have the number of one missing manifest. They may come from several attempts to write it. */
  addPacks(packs: readonly FoundPack[]): void {
    for (const { pack } of packs) this.#draft.add({ type: "pack", pack });
    const all = packs.flatMap(({ chunks }) => chunks).filter(({ topicId }) => !this.#removedTopics.has(topicId));
    for (const { topic } of all) {
      const knownCount = (topic && this.#draft.catalog.topics.get(topic.topicId)?.metadata.partitionCount) ?? 0;
      if (topic !== undefined && topic.partitionCount > knownCount) this.#setTopic(topic);
    }
    for (const found of Map.groupBy(all, partitionIdKey).values()) {
      const copy = Object.assign(this.#copyOf(found[0]!), { endsInPack: true });
      const trial = withChunks({ ...copy, chunks: [...copy.chunks] }, found.sort(byAge));
      // The controller has refused chunks with which a deleted key would return.
      if (safeChunkCount(trial.chunks) === trial.chunks.length) Object.assign(copy, trial);
      else withChunks(copy, found.filter(({ chunk }) => chunk.endOffset > endOf(copy)));
    }
  }

  /** Puts the chunks into the catalog. @param keepsOffsets whether the group offsets may advance if no records are known to be lost. */
  finish(header: ManifestHeader, keepsOffsets: boolean): void {
    const { catalog } = this.#draft;
    const copies = [...this.#copies.values()].filter(({ topicId }) => !this.#removedTopics.has(topicId));
    for (const [topicId, ofTopic] of Map.groupBy(copies, ({ topicId }) => topicId)) this.#completeTopic(topicId, ofTopic);
    const isOffsets = ({ topicId }: Copy) => catalog.topics.get(topicId)!.metadata.name === OFFSETS_TOPIC;
    for (const copy of copies) if (!isOffsets(copy)) this.#store(copy);
    const offsets = copies.filter(isOffsets);
    // Positions are in packs while they still wait for their results (decision 97). Only a manifest shows that the wait has ended.
    const safe = keepsOffsets && this.losses.length === 0 ? offsets.filter(({ endsInPack }) => !endsInPack) : [];
    for (const copy of safe) this.#store(copy);
    if (safe.length < offsets.length) {
      this.losses.push(
        'Offsets of groups stay as before the missing manifests. A group that was new then has none: set them with "barnabas group reset-offsets"',
      );
    }
    this.#copies.clear();
    catalog.seal(header);
  }

  #copyOf({ topicId, partition }: PartitionKey): Copy {
    const key = { topicId, partition };
    if (!this.#copies.has(partitionIdKey(key))) {
      const known = this.#draft.catalog.copyOf(key) ?? { startOffset: 0, chunks: [], anchor: null, history: 0 };
      this.#copies.set(partitionIdKey(key), { ...key, ...known, chunks: [...known.chunks] });
    }
    return this.#copies.get(partitionIdKey(key))!;
  }

  #changeCopy(copy: Copy, change: Extract<Change, PartitionKey>): void {
    switch (change.type) {
      case "reset":
        return void Object.assign(copy, { startOffset: change.startOffset, history: change.history, chunks: [], anchor: null });
      case "start":
        return moveStart(copy, change.startOffset);
      case "chunk":
        this.#lastChunk = { copy, endOffset: change.chunk.endOffset };
        return void (this.#draft.catalog.packs.has(change.chunk.pack) && place(copy.chunks, change.chunk));
      case "anchor":
        // An anchor follows the last chunk of a copy. Any records after that come from an attempt that has failed.
        copy.anchor = change.anchor;
        // A takeover also sets the anchors of copies that stay as they are.
        if (change.anchor === null || this.#lastChunk?.copy !== copy) return;
        overwrite(copy.chunks, this.#lastChunk.endOffset, Infinity, null);
        this.#lastChunk = null;
        return void (copy.endsInPack = false);
    }
  }

  #setTopic(metadata: TopicMetadata): void {
    const { topicId, name } = metadata;
    const former = this.#draft.catalog.topics.values().find((other) => other.metadata.name === name)?.metadata;
    if (former !== undefined && former.topicId !== topicId) {
      this.#draft.noteDeletion(former, "topic");
      this.#removeTopic(former.topicId);
    }
    this.#removedTopics.delete(topicId);
    this.#draft.add({ type: "topic", metadata });
  }

  #removeTopic(topicId: Uuid): void {
    this.#removedTopics.add(topicId);
    if (this.#draft.catalog.topics.has(topicId)) this.#draft.add({ type: "topicRemoved", topicId });
  }

  /** Makes sure that the catalog has a topic with these partitions. */
  #completeTopic(topicId: Uuid, copies: readonly Copy[]): void {
    const known = this.#draft.catalog.topics.get(topicId)?.metadata;
    const partitionCount = copies.reduce((max, { partition }) => Math.max(max, partition + 1), known?.partitionCount ?? 0);
    if (known !== undefined) return this.#draft.add({ type: "topic", metadata: { ...known, partitionCount } });
    const leaderEpoch = copies.reduce((max, { chunks }) => Math.max(max, lastEpochOf(chunks.at(-1)) ?? 0), 0);
    const [name, settings] = [`recovered-${topicId}`, { "retention.ms": "-1", "retention.bytes": "-1" }];
    this.#draft.add({ type: "topic", metadata: { topicId, name, partitionCount, replicationFactor: 1, leaderEpoch, settings } });
    this.losses.push(`The name and the settings of a topic are lost. Its records are in "${name}"`);
  }

  #store({ topicId, partition, startOffset, history, chunks, anchor }: Copy): void {
    const [draft, key] = [this.#draft, { topicId, partition }];
    const { metadata } = draft.catalog.topics.get(topicId)!;
    const lose = (from: number, end: number, why: string) =>
      this.losses.push(`The offsets ${from} to ${end - 1} of "${metadata.name}-${partition}" ${why}`);
    draft.add({ type: "reset", ...key, startOffset: hasRecords(metadata) ? startOffset : 0, history });
    if (!hasRecords(metadata)) return;
    const safeCount = safeChunkCount(chunks);
    for (const chunk of chunks.slice(0, safeCount)) {
      const end = endOf(draft.catalog.copyOf(key)!);
      if (chunk.baseOffset > end) {
        lose(end, chunk.baseOffset, "are in no intact object");
        addHole(draft, key, end, chunk);
      }
      addExisting(draft, key, chunk);
    }
    if (safeCount === chunks.length) draft.add({ type: "anchor", ...key, anchor });
    else lose(chunks[safeCount]!.baseOffset, chunks.at(-1)!.endOffset, "are left out, because deleted keys could return with them");
  }
}

const lastEpochOf = (chunk: Chunk | undefined): number | undefined => chunk?.epochs?.at(-1)?.[0];

/** Of two chunks with the same offsets, the later leader wins, and then the later compaction. */
function byAge({ chunk: a }: FoundChunk, { chunk: b }: FoundChunk): number {
  const byLeader = (lastEpochOf(a) ?? -1) - (lastEpochOf(b) ?? -1);
  const byCompaction = a.cleanedTo - b.cleanedTo;
  const byRange = a.endOffset - b.endOffset || b.baseOffset - a.baseOffset;
  return byLeader || byCompaction || byRange;
}

function withChunks(copy: Copy, found: readonly FoundChunk[]): Copy {
  for (const { chunk, anchor, startOffset = 0 } of found) {
    place(copy.chunks, chunk);
    if (chunk === copy.chunks.at(-1)) copy.anchor = anchor;
    moveStart(copy, startOffset);
  }
  return copy;
}

function moveStart(copy: Copy, startOffset: number): void {
  copy.startOffset = Math.max(copy.startOffset, startOffset);
  overwrite(copy.chunks, 0, copy.startOffset, null);
  if (copy.chunks.length === 0) copy.anchor = null;
}

/** Adds a chunk anywhere. Records of an earlier leader epoch cannot follow it: an unclean election has removed them. */
function place(chunks: Chunk[], chunk: Chunk): void {
  const at = indexAt(chunks, chunk.baseOffset);
  const old = chunks[at];
  if (old !== undefined && old.baseOffset < chunk.baseOffset) {
    chunks.splice(at, 1, { ...old, endOffset: chunk.baseOffset, isCut: true }, { ...old, baseOffset: chunk.baseOffset, isCut: true });
  }
  overwrite(chunks, chunk.baseOffset, chunk.endOffset, chunk);
  const next = indexAt(chunks, chunk.endOffset);
  while ((lastEpochOf(chunks[next]) ?? Infinity) < (lastEpochOf(chunk) ?? -1)) chunks.splice(next, 1);
}

/** Lost records get a chunk in a damaged pack that does not exist. So they are uploaded again, or reported, like all damaged ones. */
function addHole(draft: Draft, key: PartitionKey, baseOffset: number, next: Chunk): void {
  const pack = packName(manifestOfPack(next.pack), "0");
  draft.add({ type: "pack", pack: { name: pack, bytes: 1, crc: 0, isDamaged: true } });
  const nothing = { pack, position: 0, bytes: 1, trailerBytes: 0, epochs: [], purgeOffset: 0, isHole: true } as const;
  draft.add({ type: "chunk", ...key, chunk: { ...next, ...nothing, baseOffset, endOffset: next.baseOffset } });
}
