/** Reads the catalog from the manifests of a bucket. */
import { Catalog } from "../catalog/catalog.ts";
import type { ManifestHeader } from "../catalog/types.ts";
import { checksumOf, decodeManifest, encodeHeader, forEachChange, HEADER_AT, type Manifest } from "./manifest.ts";
import { readingAhead, type Store } from "./store.ts";

const READS_MAX = 16;

export interface Loaded {
  /** The state before the first of `damaged`. */
  readonly catalog: Catalog;
  /** The latest manifest that can be read. It names the owner of the bucket. */
  readonly latest: ManifestHeader | null;
  /** The highest number that is in use, or 0. */
  readonly lastNumber: number;
  /** The first manifest whose changes are missing in `catalog`, or null. */
  readonly damaged: number | null;
  /** Whether the latest snapshot is damaged. */
  readonly lacksSnapshot: boolean;
}

/** Any object can have the name of a manifest, so `last` may be far away. Stop when too many are missing. */
export function* numbersFrom(first: number, last: number): Generator<number> {
  for (let number = first; number <= last; number++) yield number;
}

const readOnce = async (store: Store, number: number): Promise<Manifest | null> => decodeManifest(number, await store.getManifest(number));
const read = (store: Store, number: number): Promise<Manifest | null> => store.readAgain(() => readOnce(store, number));

/** Yields each manifest, or null for one that is damaged or missing. */
export const readManifests = (store: Store, numbers: Iterable<number>) => readingAhead(numbers, READS_MAX, (number) => read(store, number));

/** Returns the latest of these manifests that can be read. */
export async function latestHeader(store: Store, numbers: readonly number[]): Promise<ManifestHeader | null> {
  for (const number of numbers.toReversed()) {
    const manifest = await read(store, number);
    if (manifest !== null) return manifest.header;
  }
  return null;
}

/** @param upTo ignores later manifests. @throws {BucketUnusable} @throws {IoFailed} @throws {DeadlineExceeded} */
export async function loadCatalog(store: Store, upTo?: number): Promise<Loaded> {
  const numbers = (await store.listManifests()).filter((number) => number <= (upTo ?? Infinity));
  const lastNumber = upTo ?? numbers.at(-1) ?? 0;
  const latest = await latestHeader(store, numbers);
  const catalog = new Catalog();
  // A snapshot adds nothing to the manifests before it, so these can stand in for a damaged one.
  const skipped = new Set<number>();
  let first = latest?.snapshotNumber;
  let snapshot: Manifest | null = null;
  while (first !== undefined && (snapshot = await read(store, first)) === null) {
    skipped.add(first);
    first = (await latestHeader(store, numbers.filter((number) => number < first!)))?.snapshotNumber;
  }
  const loaded = (damaged: number | null) => ({ catalog, latest, lastNumber, damaged, lacksSnapshot: skipped.size > 0 });
  if (snapshot === null) return loaded(lastNumber === 0 ? null : latest?.snapshotNumber ?? lastNumber);
  await applyManifest(store, catalog, snapshot);
  for await (const [number, manifest] of readManifests(store, numbersFrom(first! + 1, lastNumber))) {
    const { atMs, runMs } = catalog.header!;
    if (skipped.has(number)) catalog.apply({ type: "snapshot", snapshot: { number, atMs, ...runMs !== undefined && { runMs } } });
    else if (manifest === null) return loaded(number);
    else if (!follows(manifest.header, catalog.header)) return { ...await loadBefore(store, number - 1), latest, lastNumber };
    else await applyManifest(store, catalog, manifest);
  }
  return loaded(null);
}

/** Counts a manifest as damaged, because it has taken the place of another one. */
export async function loadBefore(store: Store, number: number): Promise<Loaded> {
  const before = await loadCatalog(store, number - 1);
  return { ...before, damaged: before.damaged ?? number };
}

/** Adds the manifests that were written since the listing. Without this, a busy writer would always be first with the next one. */
export async function withLaterManifests(store: Store, loaded: Loaded): Promise<Loaded> {
  for (let manifest; loaded.damaged === null && (manifest = await readOnce(store, loaded.lastNumber + 1)) !== null;) {
    const { header } = manifest;
    if (!follows(header, loaded.latest)) break;
    const catalog = header.snapshotNumber === header.number ? new Catalog() : loaded.catalog;
    await applyManifest(store, catalog, manifest);
    loaded = { ...loaded, catalog, latest: header, lastNumber: header.number };
  }
  return loaded;
}

/** Brings a catalog up to date that another cluster writes. Reads all of it again only if the next manifests do not lead to the latest. */
export async function reloadCatalog(store: Store, known: Loaded | null): Promise<Loaded> {
  if (known === null || known.damaged !== null) return await loadCatalog(store);
  const numbers = await store.listManifestsOnce();
  const loaded = await withLaterManifests(store, known);
  const latest = loaded.lastNumber < (numbers.at(-1) ?? 0) ? null : loaded.latest;
  const isInPlace = latest !== null && await store.manifestHas(latest.number, HEADER_AT, encodeHeader(latest));
  return isInPlace ? loaded : await loadCatalog(store);
}

/** Returns false if the manifest before this one was removed, and another writer has used its number. */
const follows = ({ number, previousChecksum }: ManifestHeader, previous: ManifestHeader | null): boolean =>
  previousChecksum === undefined || previous?.number !== number - 1 || previousChecksum === checksumOf(previous);

async function applyManifest({ io }: Store, catalog: Catalog, manifest: Manifest): Promise<void> {
  await forEachChange(io, manifest, (change) => catalog.apply(change));
  const { header } = manifest;
  if (header.number === header.snapshotNumber) catalog.sealSnapshot(header);
  else catalog.seal(header);
}
