/** Finds out whether a bucket lacks what this cluster has written to it, for example because it is an empty mount or an unfinished copy. */
import type { BucketImage } from "../../state/mod.ts";
import { loadCatalog, type Loaded } from "../objects/load.ts";
import { checksumOf } from "../objects/manifest.ts";
import { manifestKey, packKey, type Store } from "../objects/store.ts";

/**
 * Returns why tiered topics must not use the bucket, or null. New records would leave the disks for a place that the operator is about to abandon or overwrite.
 * @throws {IoFailed} @throws {DeadlineExceeded}
 */
export async function lackOf(store: Store, { catalog, lastNumber, damaged }: Loaded, bucket: BucketImage): Promise<string | null> {
  if (lastNumber === 0) return bucket.neededManifest > 0 ? "it has no manifests. Check that the address leads to the right place" : null;
  if (bucket.url === store.url) return null;
  const lack = (key: string) => `it lacks "${key}". First copy all objects from "${bucket.url}"`;
  if (damaged !== null || lastNumber < bucket.neededManifest) return lack(manifestKey(damaged ?? bucket.neededManifest));
  const { sizes } = await store.listPacks("", Infinity);
  const missing = catalog.packs.values().find(({ name, bytes, isDamaged }) => !isDamaged && sizes.get(name) !== bytes);
  return missing === undefined ? null : lack(packKey(missing.name));
}

/**
 * Counts the manifests as damaged that the metadata knows and the bucket lacks. Their numbers are never used again, so that an operator can
 * put them back, and so that the right bucket does not look ahead of the disks after a start with a wrong one.
 * @throws {IoFailed} @throws {DeadlineExceeded}
 */
export async function withKnownManifests(store: Store, found: Loaded, bucket: BucketImage): Promise<Loaded> {
  const { neededManifest, neededChecksum, announcedManifest } = bucket;
  if (found.lastNumber < neededManifest) return await loadCatalog(store, Math.max(neededManifest, announcedManifest));
  // A late write of a former controller can take the place of a manifest that has vanished.
  const isReplaced = found.latest?.number === neededManifest && neededChecksum !== 0 && neededChecksum !== checksumOf(found.latest);
  if (!isReplaced) return found;
  const before = await loadCatalog(store, neededManifest - 1);
  return { ...before, lastNumber: found.lastNumber, damaged: before.damaged ?? neededManifest };
}
