/** Finds the catalog of a fenced cluster. The latest one may have other records at the same offsets (decision 96). */
import type { Catalog } from "../catalog/catalog.ts";
import { latestHeader, loadCatalog } from "../objects/load.ts";
import type { Store } from "../objects/store.ts";
import { fenceReasonOf, type Reader } from "./standing.ts";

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
