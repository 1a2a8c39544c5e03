/**
 * Compares the objects of the bucket with the catalog, and deletes those that a manifest has expired. An object that the catalog does not
 * know is never deleted: the next manifest adds it, and it expires like all others (decision 98).
 */
import { invariant } from "../../base/mod.ts";
import { abandons, manifestOfPack, type Pack } from "../catalog/types.ts";
import type { Damage } from "../objects/inspect.ts";
import { numbersFrom, readManifests } from "../objects/load.ts";
import type { ManifestLog } from "../objects/manifest_log.ts";
import { type Listing, manifestKey, packKey, type Store } from "../objects/store.ts";

export interface Swept extends Damage, Pick<Listing, "lastName" | "archived"> {
  readonly unknownPacks: readonly Pack[];
  readonly expired: { readonly packs: readonly string[]; readonly manifests: readonly number[] };
}

/**
 * Call this while the bucket has all changes of the catalog. Returns null if another writer has added manifests.
 * Looks only at about `countMax` packs whose names come after `after`, and at as many expired ones, because the next round waits meanwhile.
 */
export async function compareObjects(store: Store, log: ManifestLog, after: string, countMax: number): Promise<Swept | null> {
  const { catalog: { header, packs, expiredPacks, expiredBefore }, lastNumber } = log;
  const [sizes, numbers] = [new Map<string, number>(), new Set<number>()];
  const addListings = async () => {
    const { lastName, archived, sizes: listed } = await store.listPacks(after, countMax);
    for (const [name, bytes] of listed) sizes.set(name, bytes);
    for (const number of await store.listManifestsOnce()) numbers.add(number);
    const isInRange = (name: string) => name > after && name <= (lastName ?? name);
    const isMissing = ({ name, bytes, isDamaged }: Pack) => !isDamaged && isInRange(name) && sizes.get(name) !== bytes;
    const hasManifests = numbersFrom(header!.snapshotNumber, lastNumber).some((number) => !numbers.has(number));
    return { lastName, archived, hasManifests, packs: [...packs.values().filter(isMissing).map(({ name }) => name)] };
  };
  const missing = await store.readAgain(addListings, ({ packs, hasManifests }) => packs.length === 0 && !hasManifests);
  if (numbers.values().some((number) => number > lastNumber)) return null;
  // The next manifest may still add the packs with its number.
  const unknown = [...sizes].filter(([name]) => !packs.has(name) && !expiredPacks.has(name) && manifestOfPack(name) !== lastNumber + 1);
  return {
    ...missing,
    unknownPacks: await unknownPacks(store, log, unknown),
    expired: { packs: [...expiredPacks.values().take(countMax)], manifests: [...numbers].filter((number) => number < expiredBefore) },
  };
}

async function unknownPacks(store: Store, { catalog, lastNumber }: ManifestLog, sizes: readonly (readonly [string, number])[]) {
  const isKept = (number: number) => number >= catalog.snapshots[0]!.number && number <= lastNumber;
  const intact = new Set<number>();
  for await (const [number, manifest] of readManifests(store, new Set(sizes.map(([name]) => manifestOfPack(name)).filter(isKept)))) {
    // The manifest of a restore has no writer. It may have taken the number of one that was missing.
    if (manifest?.header.writer !== undefined || abandons(catalog.header, number)) intact.add(number);
  }
  return sizes.map(([name, bytes]): Pack => {
    return { name, bytes, crc: 0, isDamaged: true, unknown: intact.has(manifestOfPack(name)) ? "leftover" : "stray" };
  });
}

/** The only code that deletes packs and manifests. */
export async function deleteExpired(store: Store, log: ManifestLog, { packs, manifests }: Swept["expired"]) {
  const { catalog, lastNumber } = log;
  invariant(catalog.header?.number === lastNumber, "only a catalog that is in the bucket decides what is deleted");
  const areExpired = packs.every((name) => catalog.expiredPacks.has(name) && !catalog.packs.has(name)) &&
    manifests.every((number) => number < catalog.expiredBefore);
  invariant(areExpired, "an object is deleted only because a manifest has expired it");
  if (packs.length + manifests.length > 0) await log.checkPlace();
  await store.delete([...packs.map(packKey), ...manifests.map(manifestKey)]);
  catalog.forget(packs);
}
