/** Finds where the bucket has left the history of this cluster. The latest catalog may have other records at its offsets (decision 96). */
import type { Catalog } from "../catalog/catalog.ts";
import type { ManifestHeader } from "../catalog/types.ts";
import type { Context } from "../context.ts";
import { latestHeader, loadCatalog } from "../objects/load.ts";
import type { Store } from "../objects/store.ts";
import type { FenceReason } from "../types.ts";
import { fenceReasonOf, isOfOtherBranch, type Reader, replacesOwn } from "./standing.ts";

/** Like `fenceReasonOf`, but also reads the earlier manifests that can show another history. @throws {IoFailed} @throws {DeadlineExceeded} */
export async function readFenceReason({ services, store }: Context, latest: ManifestHeader, reader: Reader): Promise<FenceReason | null> {
  const [reason, bucket] = [fenceReasonOf(latest, reader), reader.bucket!];
  // A clone of the disks has continued a copy of the bucket.
  if (reason === "ahead" && replacesOwn(await latestHeader(store, [bucket.neededManifest]), bucket)) return "foreign";
  if (reason !== null || !bucket.isRescued || latest.number <= bucket.announcedManifest) return reason;
  const firstMissed = await latestHeader(store, [bucket.announcedManifest + 1]);
  return firstMissed !== null && isOfOtherBranch(firstMissed, services.controller.image.terms) ? "ahead" : null;
}

/** Returns the catalog after the last manifest of this cluster, or null if that is gone. @throws {IoFailed} @throws {DeadlineExceeded} */
export async function readOwnCatalog(store: Store, reader: Reader): Promise<Catalog | null> {
  const { announcedManifest, neededManifest } = reader.bucket!;
  const mayBeLast = (number: number) => number >= neededManifest && number <= (announcedManifest || Infinity);
  for (const number of (await store.listManifests()).filter(mayBeLast).reverse()) {
    const header = await latestHeader(store, [number]);
    if (header === null || fenceReasonOf(header, reader) !== null) continue;
    const { catalog, damaged } = await loadCatalog(store, number);
    return damaged === null ? catalog : null;
  }
  return null;
}

/** Returns null if the other cluster has let the manifest of `own` expire, and so may have deleted its packs. */
export const unlessExpired = (own: Catalog | null, latest: Catalog): Catalog | null =>
  own !== null && own.header!.number >= (latest.snapshots[0]?.number ?? 0) ? own : null;
