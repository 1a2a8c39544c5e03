/** The content of the catalog, and its changes. Manifests store the changes as JSON (docs/internals/disk-format.md). */
import type { AnchorBatch, JsonInt64, Uuid } from "../../protocol/mod.ts";
import type { AccessRecord } from "../../state/mod.ts";
import type { Deletion } from "../types.ts";

export type Settings = Readonly<Record<string, string>>;

export interface PartitionKey {
  readonly topicId: Uuid;
  readonly partition: number;
}

/** The index that locates records in a chunk. A manifest can still list old chunks without it (decision 100). */
export interface ChunkSummary {
  /** The time of the first batch with records, or -1. Records without a timestamp count as new. */
  readonly firstMs: number;
  /** The largest timestamp, or -1. */
  readonly newestMs: JsonInt64;
  /** The time of the upload, if some records have no timestamp. They age from then on. */
  readonly untimedMs?: number;
  /** The leader epochs in ascending order, each with its first offset. */
  readonly epochs: readonly (readonly [epoch: number, offset: number])[];
  readonly trailerBytes: number;
  readonly trailerCrc: number;
}

export type IndexedChunk = Chunk & ChunkSummary;
export const isIndexed = (chunk: Chunk): chunk is IndexedChunk => chunk.trailerBytes !== undefined;

/** The batches of one partition in one pack. */
export interface Chunk extends Partial<ChunkSummary> {
  readonly pack: string;
  readonly position: number;
  readonly bytes: number;
  readonly crc: number;
  /** Batches that end before this offset are deleted or replaced, although the pack still has them. */
  readonly baseOffset: number;
  readonly endOffset: number;
  /** Set if `bytes` includes batches outside these offsets. */
  readonly isCut?: true;
  /** Set if a recovery has found no pack for these offsets. `pack` is then a damaged one that does not exist. */
  readonly isHole?: true;
  /** The values of the log: `cleanedTo` before the batches were read, and `purgeOffset` afterward. */
  readonly cleanedTo: number;
  readonly purgeOffset: number;
}

export const NUMBER_DIGITS = 12;

/** Returns the number of the manifest that adds a pack. Its name begins with that. */
export const manifestOfPack = (name: string): number => Number(name.slice(0, NUMBER_DIGITS));

/** An object with chunks. */
export interface Pack {
  readonly name: string;
  readonly bytes: number;
  readonly crc: number;
  /** Since when the pack has records that are deleted, or stored again elsewhere. */
  readonly wastefulSinceMs?: number;
  /** The first manifest that has no chunk in this pack. */
  readonly retiredIn?: number;
  readonly isDamaged?: true;
  /**
   * Set if a sweep has found the pack, and no manifest had added it. It is retired, and counts as damaged, because it has no checksum.
   * - `leftover`: its manifest was written without it, after a failure. The records were uploaded again.
   * - `stray`: its manifest is missing, so it may have the only copy of records.
   */
  readonly unknown?: "leftover" | "stray";
  /** Set after the controller has read the right bytes from the store. Only then may the records of its chunks leave the disks. */
  readonly isChecked?: true;
}

/** The last batch that was uploaded. If the log has another one at its offset, the log no longer continues the copy. */
export type Anchor = AnchorBatch & { readonly partitionLeaderEpoch: number; readonly isCompacted?: true };

export interface PartitionCopy {
  readonly startOffset: number;
  /** Each begins at the end of the previous one, and the first at `startOffset`. */
  readonly chunks: readonly Chunk[];
  /** Null if there is nothing to compare. */
  readonly anchor: Anchor | null;
  /** Counts how often the log has lost records, so that its copy began anew. */
  readonly history: number;
}

export const endOf = ({ chunks, startOffset }: PartitionCopy): number => chunks.at(-1)?.endOffset ?? startOffset;

export interface TopicMetadata {
  readonly topicId: Uuid;
  readonly name: string;
  readonly partitionCount: number;
  readonly replicationFactor: number;
  /** The highest one of its partitions. */
  readonly leaderEpoch: number;
  readonly settings: Settings;
  /** Set if the topic uses tiered storage. A restore then leaves its records in the bucket. */
  readonly isTiered?: true;
}

export const hasRecords = ({ settings, isTiered }: TopicMetadata): boolean =>
  isTiered || settings["bucket.enable"]?.trim().toLowerCase() !== "false";

export interface TopicCopy {
  readonly metadata: TopicMetadata;
  readonly partitions: readonly PartitionCopy[];
}

/**
 * The ends of all partitions at a restore. It has moved the group offsets back to them, but the packs from before it still have the old
 * offsets. With those, a second restore would skip the records that were written in between.
 */
export interface RestoredEnds {
  readonly type: "restoredEnds";
  /** Applies to the packs of manifests before this one. */
  readonly manifestNumber: number;
  readonly topics: readonly { readonly name: string; readonly topicId: Uuid; readonly ends: readonly number[] }[];
}

/** A part of the metadata that belongs to no topic. */
export type Entry =
  | AccessRecord
  | RestoredEnds
  | {
    readonly type: "settings";
    readonly resource: "broker" | "group" | "client-metrics";
    readonly name: string;
    readonly settings: Settings;
  }
  /** The settings that delete records, for a topic that does not set them. `undoMs`: see `UndoTime`. Older versions leave it out. */
  | { readonly type: "cleanupDefaults"; readonly settings: Settings; readonly undoMs?: number }
  | { readonly type: "feature"; readonly feature: string; readonly level: number };

export interface StoredDeletion extends Pick<Deletion, "kind" | "atMs"> {
  readonly metadata: TopicMetadata;
  /** The last manifest before the deletion. */
  readonly manifestNumber: number;
  /** For the kind `records`: the time that retention used in that round. Absent if it was not known. */
  readonly expiryMs?: number;
}

export type Change =
  | { readonly type: "entry"; readonly key: string; readonly entry: Entry | null }
  | { readonly type: "topic"; readonly metadata: TopicMetadata }
  | { readonly type: "topicRemoved"; readonly topicId: Uuid }
  /** Removes all chunks. */
  | PartitionKey & { readonly type: "reset"; readonly startOffset: number; readonly history: number }
  | PartitionKey & { readonly type: "start"; readonly startOffset: number }
  /** Adds a chunk at the end, or replaces the same offsets in others. */
  | PartitionKey & { readonly type: "chunk"; readonly chunk: Chunk }
  | PartitionKey & { readonly type: "anchor"; readonly anchor: Anchor | null }
  /** Adds a pack, or changes it. */
  | { readonly type: "pack"; readonly pack: Pack }
  /** Replaces an earlier deletion of the same topic and kind. */
  | { readonly type: "deletion"; readonly deletion: StoredDeletion }
  | { readonly type: "lossConfirmed"; readonly topicId: Uuid }
  | { readonly type: "snapshot"; readonly snapshot: Snapshot }
  /** Gives up the manifests before a snapshot, and everything that only they need. */
  | { readonly type: "expired"; readonly snapshotNumber: number };

/** A manifest that has the whole catalog. */
export interface Snapshot {
  readonly number: number;
  readonly atMs: number;
  /** See `ManifestHeader`. */
  readonly runMs?: number;
}

export interface Completeness {
  /** The catalog has all changes from before this time. */
  readonly atMs: number;
  /** Whether that is the time of the manifest's own round, so that no known change was left out. */
  readonly isCurrent: boolean;
}

export interface ManifestHeader {
  /** Counts the manifests of a bucket, from 1. */
  readonly number: number;
  /** The latest snapshot. Equals `number` if this manifest is one. */
  readonly snapshotNumber: number;
  readonly atMs: number;
  /** For how long controllers have had the bucket open, by their monotonic clocks. The undo time counts in this. Older versions lack it. */
  readonly runMs?: number;
  /** The id that the metadata has announced. Absent below version level 7, and in the manifest with which a restore takes over. */
  readonly id?: number;
  /** The checksum of the header before it, unless that manifest was missing. */
  readonly previousChecksum?: number;
  readonly ownerId: Uuid;
  /** The clusters from which the bucket was taken over, the latest last. Each has the number of the last manifest before that. */
  readonly formerOwners?: readonly (readonly [ownerId: Uuid, lastNumber: number])[];
  /** The manifests whose changes `bucket take-over` has undone. */
  readonly abandoned?: readonly (readonly [first: number, last: number])[];
  readonly clusterId: Uuid;
  /**
   * The Raft term of the controller, the id of that term's `TermStart`, and a random id of its process. Absent in the manifest with which a
   * restore takes over.
   */
  readonly writer?: { readonly term: number; readonly termId?: number; readonly id: Uuid };
  /** Absent before the first complete copy, and in the manifests of older versions. */
  readonly complete?: Completeness;
}

export const abandons = (header: ManifestHeader | null, number: number): boolean =>
  header?.abandoned?.some(([first, last]) => first <= number && number <= last) ?? false;
