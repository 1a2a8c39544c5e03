/** Compares the objects of the bucket with the catalog: deletes those that no manifest needs any more, and finds those that are missing. */
import { invariant } from "../../io/mod.ts";
import { manifestOfPack } from "../catalog/types.ts";
import type { Damage } from "../objects/inspect.ts";
import { numbersFrom } from "../objects/load.ts";
import type { ManifestLog } from "../objects/manifest_log.ts";
import { type Listing, manifestKey, packKey, type Store } from "../objects/store.ts";

export interface Swept extends Damage, Pick<Listing, "lastName"> {
  /** The keys to delete. */
  readonly unused: readonly string[];
}

/**
 * Call this while the bucket has all changes of the catalog. Returns null if another writer has added manifests.
 * Looks only at about `countMax` packs whose names come after `after`, because the next round waits meanwhile.
 */
export async function findUnused(
  store: Store,
  { catalog, lastNumber }: ManifestLog,
  after: string,
  countMax: number,
): Promise<Swept | null> {
  const { header, snapshots, packs } = catalog;
  invariant(header?.number === lastNumber, "only a catalog that is in the bucket decides what is deleted");
  const { sizes, lastName } = await store.listPacks(after, countMax);
  const numbers = await store.listManifests();
  if (numbers.some((number) => number > lastNumber)) return null;
  // A pack with a higher number may belong to a manifest that is being written.
  const unusedPacks = [...sizes.keys()].filter((name) => !packs.has(name) && manifestOfPack(name) <= lastNumber);
  const listed = new Set(numbers);
  const isInRange = (name: string) => name > after && name <= (lastName ?? name);
  return {
    lastName,
    unused: [...unusedPacks.map(packKey), ...numbers.filter((number) => number < snapshots[0]!.number).map(manifestKey)],
    packs: [...packs.values()].filter(({ name, bytes }) => isInRange(name) && sizes.get(name) !== bytes).map(({ name }) => name),
    hasManifests: numbersFrom(header.snapshotNumber, lastNumber).some((number) => !listed.has(number)),
  };
}
