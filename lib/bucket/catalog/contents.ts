/** Summarizes a catalog for operators. Pure. */
import type { BucketContents } from "../types.ts";
import type { Catalog } from "./catalog.ts";
import { endOf, hasRecords } from "./types.ts";

export const sizeOf = (items: Iterable<{ readonly bytes: number }>): number => [...items].reduce((sum, { bytes }) => sum + bytes, 0);

/** Returns null before the first manifest. */
export function contentsOf(url: string, { header, packs, topics, entries, deletions }: Catalog): BucketContents | null {
  if (header === null) return null;
  const all = [...entries.values()];
  const stored = Array.from(topics.values(), ({ metadata, partitions }) => ({
    name: metadata.name,
    topicId: metadata.topicId,
    hasRecords: hasRecords(metadata),
    bytes: partitions.reduce((sum, { chunks }) => sum + sizeOf(chunks), 0),
    partitions: partitions.map((copy) => ({ startOffset: copy.startOffset, endOffset: endOf(copy) })),
  }));
  return {
    url,
    clusterId: header.clusterId,
    manifestNumber: header.number,
    writtenAtMs: header.atMs,
    completeAtMs: header.complete?.atMs ?? null,
    objectCount: packs.size,
    bytes: sizeOf(packs.values()),
    topics: stored.sort((a, b) => a.name < b.name ? -1 : 1),
    userCount: new Set(all.flatMap((entry) => entry.type === "credentialChanged" ? [entry.user] : [])).size,
    aclCount: all.filter(({ type }) => type === "aclChanged").length,
    quotaCount: all.filter(({ type }) => type === "quotaChanged").length,
    deletions: deletions.map(({ metadata: { name, topicId }, kind, atMs }) => ({ topic: name, topicId, kind, atMs })),
  };
}
