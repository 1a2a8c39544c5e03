/** Chooses the changes that the next manifest repeats, so that the loss of a single manifest costs no metadata. Pure. */
import type { Catalog } from "../catalog/catalog.ts";
import { type Change, manifestOfPack } from "../catalog/types.ts";

/** Call this when the catalog has the manifest with these changes. The results change nothing if they are applied again. */
export function repeatsOf(changes: readonly Change[], { header, topics, entries, packs, deletions }: Catalog): readonly Change[] {
  const rare = new Set(deletions.filter(({ kind }) => kind !== "records"));
  return changes.flatMap((change): readonly Change[] => {
    switch (change.type) {
      case "entry":
        return (entries.get(change.key) ?? null) === change.entry ? [change] : [];
      case "topic":
        return topics.get(change.metadata.topicId)?.metadata === change.metadata ? [change] : [];
      case "deletion":
        return rare.has(change.deletion) ? [change] : [];
      case "lossConfirmed":
        // It must not confirm a later loss.
        return deletions.some(({ kind, metadata }) => kind === "lost" && metadata.topicId === change.topicId) ? [] : [change];
      case "pack":
        // They show whether packs are missing too.
        return manifestOfPack(change.pack.name) === header!.number ? [{ type: "pack", pack: packs.get(change.pack.name)! }] : [];
      default:
        return [];
    }
  });
}
