/** Shows what a bucket can restore, and checks its objects. Needs no cluster. */
import type { Io, ObjectStore } from "../../io/mod.ts";
import { crc32c } from "../../protocol/mod.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { contentsOf, sizeOf } from "../catalog/contents.ts";
import type { Pack } from "../catalog/types.ts";
import { BucketUnusable, problemOf, SKIP_ADVICE } from "../errors.ts";
import { Recovery, withMissingEnd } from "../recovery/recovery.ts";
import type { BucketContents, Verification } from "../types.ts";
import { loadCatalog, type Loaded, numbersFrom, readManifests } from "./load.ts";
import { manifestKey, packKey, readingAhead, Store } from "./store.ts";

const LISTED_MAX = 100;
const READS_MAX = 2;

export const damagedManifest = (url: string, number: number): string =>
  `Cannot read the latest state of "${url}": "${manifestKey(number)}" is damaged or missing. ` +
  `If its cluster still runs, run "barnabas bucket verify" there. If the bucket is a copy, copy that object again. ${SKIP_ADVICE}`;

const unfinishedUpload = (number: number): string =>
  `Some packs belong to "${manifestKey(number)}", which does not exist. Either their upload has not finished, or that manifest is missing`;

/** Returns null if the bucket is empty. @throws {BucketUnusable} @throws {IoFailed} @throws {DeadlineExceeded} */
export async function readContents(io: Io, objects: ObjectStore): Promise<BucketContents | null> {
  return contentsOf(objects.url, await readCatalog(io, objects));
}

/** @throws {BucketUnusable} @throws {IoFailed} @throws {DeadlineExceeded} */
export async function readCatalog(io: Io, objects: ObjectStore): Promise<Catalog> {
  const store = new Store(io, objects);
  const { catalog, damaged } = await withMissingEnd(store, await loadCatalog(store), false);
  if (damaged !== null) throw new BucketUnusable(damagedManifest(objects.url, damaged));
  return catalog;
}

/** Reads the latest manifests and all packs, and compares their checksums. The result has the reason if that is impossible. */
export async function verifyBucket(io: Io, objects: ObjectStore, onProgress: (state: Verification) => void): Promise<Verification> {
  return (await verify(new Store(io, objects), onProgress, () => false)).verification;
}

export interface Damage {
  readonly packs: readonly string[];
  readonly hasManifests: boolean;
  /** Packs that count as damaged, and are intact again. */
  readonly mendedPacks?: readonly string[];
}

/**
 * Calls `onProgress` for the first time before it returns.
 * @param written what the writer knows. The bucket does not show that its latest manifests are missing, or which packs a damaged one has.
 * @param neededNumber the latest manifest that the metadata knows.
 */
export async function verify(
  store: Store,
  onProgress: (state: Verification) => void,
  isStopped: () => boolean,
  written: Pick<Loaded, "catalog" | "lastNumber"> | null = null,
  neededNumber = 0,
) {
  const startedAtMs = store.io.clock.wall();
  let state: Verification = { startedAtMs, state: "running", failure: null, checkedBytes: 0, totalBytes: 0, damagedCount: 0, damaged: [] };
  const update = (changes: Partial<Verification>) => onProgress(state = { ...state, ...changes });
  const found = new Map<string, string>();
  const mendedPacks: string[] = [];
  let manifests: readonly number[] = [];
  const [writtenNumber, writtenPacks] = [written?.lastNumber ?? 0, [...written?.catalog.packs.values() ?? []]];
  update({});
  try {
    const listed = await loadCatalog(store);
    const loaded = written === null ? await withMissingEnd(store, listed, false) : listed;
    const lastNumber = Math.max(loaded.lastNumber, writtenNumber, neededNumber);
    if (lastNumber === 0) throw new BucketUnusable(`Cannot verify "${store.url}": it has no copy of a cluster`);
    manifests = await damagedManifests(store, { ...loaded, lastNumber });
    // The writer needs no recovery: its next snapshot has everything.
    const withLastPacks = written === null ? await withMissingEnd(store, listed, true) : null;
    if (withLastPacks !== null && loaded.damaged !== null) update({ notes: (await new Recovery(store).recover(withLastPacks)).notes });
    else if (withLastPacks?.damaged) update({ notes: [unfinishedUpload(withLastPacks.damaged)] });
    const known = manifests.length > 0 && written !== null ? writtenPacks : [...loaded.catalog.packs.values()];
    const packs = known.filter(({ unknown }) => unknown === undefined);
    update({ totalBytes: sizeOf(packs) });
    for await (const [pack, problem] of readingAhead(packs, READS_MAX, (pack) => problemOfPack(store, pack))) {
      if (isStopped()) throw new BucketUnusable("The node has stopped, or is no longer the controller. Verify again");
      if (problem === null && pack.isDamaged) mendedPacks.push(pack.name);
      else if (problem !== null && pack.retiredIn === undefined) found.set(pack.name, problem);
      // A pack that was replaced because of its damage can only expire.
      else if (problem !== null && !pack.isDamaged) found.set(pack.name, `${problem}, and is only kept to undo deletions`);
      update({ checkedBytes: state.checkedBytes + pack.bytes });
    }
    // The cluster may have deleted expired packs meanwhile.
    const needed = found.size > 0 && manifests.length === 0 ? (await loadCatalog(store)).catalog.packs : found;
    for (const name of found.keys()) if (!needed.has(name)) found.delete(name);
  } catch (error) {
    state = { ...state, failure: problemOf(store.io, error) };
  }
  const damaged = [
    ...manifests.map((number) => ({ key: manifestKey(number), problem: "is damaged or missing" })),
    ...Array.from(found, ([name, problem]) => ({ key: packKey(name), problem })),
  ];
  update({ state: state.failure === null ? "done" : "failed", damagedCount: damaged.length, damaged: damaged.slice(0, LISTED_MAX) });
  return { verification: state, damage: { packs: [...found.keys()], hasManifests: manifests.length > 0, mendedPacks } satisfies Damage };
}

/** Returns at most `LISTED_MAX` numbers. One snapshot repairs them all. */
async function damagedManifests(store: Store, { latest, lastNumber, damaged: firstUnused }: Loaded): Promise<readonly number[]> {
  const damaged: number[] = [];
  for await (const [number, manifest] of readManifests(store, numbersFrom(latest?.snapshotNumber ?? lastNumber, lastNumber))) {
    // A manifest that has taken the place of another one has a right checksum.
    const isDamaged = manifest === null || number === firstUnused;
    if (isDamaged && damaged.push(number) >= LISTED_MAX) break;
  }
  return damaged;
}

function problemOfPack(store: Store, { name, bytes, crc }: Pack): Promise<string | null> {
  const check = (read: Uint8Array | null) => {
    if (read === null) return "is missing";
    return read.length === bytes && crc32c(read) === crc ? null : "has a wrong checksum";
  };
  return store.readPack({ pack: name, position: 0, bytes }, check, (problem) => problem === null);
}
