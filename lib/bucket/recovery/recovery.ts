/** Finds the records of damaged and missing manifests in their packs, for `verify`, restores and the controller (decision 98). */
import { type Uuid, ZERO_UUID } from "../../protocol/mod.ts";
import { type Catalog, Draft } from "../catalog/catalog.ts";
import { type Change, type ManifestHeader, manifestOfPack } from "../catalog/types.ts";
import { PACKS_IN_MEMORY } from "../context.ts";
import { latestHeader, type Loaded, readManifests } from "../objects/load.ts";
import { forEachChange } from "../objects/manifest.ts";
import { packKey, packName, readingAhead, type Store } from "../objects/store.ts";
import { takeOver } from "../restore/takeover.ts";
import { describePack, type FoundPack } from "./packs.ts";
import { Replay } from "./replay.ts";

const NOTES_MAX = 100;

/** `catalog` has all that could be found. `damaged` stays set, so the next manifest is a snapshot. */
export interface Recovered extends Loaded {
  /** Messages for the operator about recovered and lost data. Empty if no manifest is missing. */
  readonly notes: readonly string[];
}

type Listed = readonly [name: string, bytes: number];

/** The numbers of missing manifests between two that can be read. */
interface Gap {
  readonly from: number;
  readonly end: number;
  readonly before: ManifestHeader | null;
  readonly after: ManifestHeader | null;
}

/** All calls throw `BucketUnusable`, `IoFailed` or `DeadlineExceeded`. */
export class Recovery {
  readonly #store: Store;
  /** A controller repeats a recovery while it waits for objects. It then reads only the packs that were not intact. */
  readonly #intact = new Map<string, FoundPack>();

  constructor(store: Store) {
    this.#store = store;
  }

  /** Changes the catalog of `loaded`. @param ownerId the owner after the last manifest, if the caller knows it. */
  async recover(loaded: Loaded, ownerId?: Uuid): Promise<Recovered> {
    const [store, { catalog, damaged, lastNumber }] = [this.#store, loaded];
    if (damaged === null) this.#intact.clear();
    if (damaged === null) return { ...loaded, notes: [] };
    const first = catalog.header === null ? 1 : damaged;
    const listed = await unknownPacksFrom(store, catalog, first);
    const numbers = (await store.listManifests()).filter((number) => number >= first && number <= lastNumber && number !== damaged);
    const walk = new Walk(new Draft(catalog, store.io.clock.wall()), ownerId);
    const bridge = async (end: number, after: ManifestHeader | null) => {
      const gap = { from: walk.header === null ? first : walk.header.number + 1, end, before: walk.header, after };
      const packs = listed.filter(([name]) => manifestOfPack(name) >= gap.from && manifestOfPack(name) < end);
      if (gap.from < end) walk.bridge(gap, await Array.fromAsync(readingAhead(packs, PACKS_IN_MEMORY, (pack) => this.#describe(pack))));
    };
    for await (const [number, manifest] of readManifests(store, numbers)) {
      if (manifest === null) continue;
      await bridge(number, manifest.header);
      walk.header = manifest.header;
      await forEachChange(store.io, manifest, (change) => walk.add(change));
    }
    await bridge(lastNumber + 1, null);
    return { ...loaded, notes: walk.finish(lastNumber) };
  }

  async #describe([name, bytes]: Listed): Promise<FoundPack | null> {
    const describe = (read: Uint8Array | null) => read?.length === bytes ? describePack(name, read, this.#store.io.clock.wall()) : null;
    const found = this.#intact.get(name) ?? await this.#store.readPack({ pack: name, position: 0, bytes }, describe);
    if (found !== null) this.#intact.set(name, found);
    return found;
  }
}

/** Adds up two listings, like `listManifests`. */
async function unknownPacksFrom(store: Store, { packs }: Catalog, number: number): Promise<readonly Listed[]> {
  const list = async () => (await store.listPacks(packName(number, ""), Infinity)).sizes;
  return [...new Map([...await list(), ...await list()])].filter(([name]) => !packs.has(name)).sort(([a], [b]) => a < b ? -1 : 1);
}

/**
 * Counts the manifests after the latest one as missing if packs show that they were written. The packs with the highest number show nothing
 * about their own manifest, because each unfinished round leaves such packs. @param takesUnfinished counts that manifest too.
 */
export async function withMissingEnd(store: Store, loaded: Loaded, takesUnfinished: boolean): Promise<Loaded> {
  const next = loaded.lastNumber + 1;
  const last = (await unknownPacksFrom(store, loaded.catalog, next)).at(-1);
  const lastNumber = last === undefined ? 0 : manifestOfPack(last[0]) - Number(!takesUnfinished);
  // A running cluster has written more since the manifests were listed.
  if (lastNumber < next || await latestHeader(store, [next]) !== null) return loaded;
  return { ...loaded, lastNumber, damaged: loaded.damaged ?? next };
}

/** The decisions of one recovery: which packs belong to the catalog, and whether their records are complete. */
class Walk {
  /** The latest manifest that is applied. */
  header: ManifestHeader | null;
  readonly #draft: Draft;
  readonly #replay: Replay;
  readonly #ownerId: Uuid | undefined;
  readonly #notes = new Set<string>();
  /** Without any earlier group offsets, the later ones are the best choice. */
  readonly #hadCatalog: boolean;
  /** The gaps whose packs may be incomplete. A manifest repeats the packs of the one before it, which settles that for a gap of one. */
  readonly #doubts = new Set<number>();
  #lacksPacks = false;

  constructor(draft: Draft, ownerId: Uuid | undefined) {
    this.header = draft.catalog.header;
    this.#hadCatalog = this.header !== null;
    this.#draft = draft;
    this.#replay = new Replay(draft);
    this.#ownerId = ownerId;
  }

  add(change: Change): void {
    if (change.type === "pack" && change.pack.unknown === undefined && manifestOfPack(change.pack.name) === this.header!.number - 1) {
      const { name } = change.pack;
      if (this.#draft.catalog.packs.has(name)) this.#doubts.delete(manifestOfPack(name));
      else this.#lose(name);
    }
    this.#replay.add(change);
  }

  #ownerOfGap(before: Gap["before"], after: Gap["after"]): Uuid | undefined {
    if (after === null) return this.#ownerId ?? before?.ownerId;
    // Only the first manifest of a restore has no writer. The manifests before it belong to the former owner.
    const beginsRestore = after.writer === undefined;
    return beginsRestore ? before?.ownerId : after.ownerId;
  }

  bridge({ from, end, before, after }: Gap, packs: readonly (readonly [Listed, FoundPack | null])[]): void {
    const ownerId = this.#ownerOfGap(before, after);
    const lacksTakeover = before !== null && ownerId !== before.ownerId;
    if (lacksTakeover) {
      this.#replay.finish(before, this.#keepsOffsets);
      takeOver(this.#draft);
    }
    // A fenced cluster uploads packs until it notices that. Older packs do not name their owner.
    const isOwn = ({ chunks: [first] }: FoundPack) => before === null || (first?.ownerId ?? before.ownerId) === ownerId;
    const own = packs.flatMap(([, found]) => found !== null && isOwn(found) ? [found] : []);
    for (const ofManifest of Map.groupBy(own, ({ pack }) => manifestOfPack(pack.name)).values()) this.#replay.addPacks(ofManifest);
    for (const [[name], found] of packs) if (found === null) this.#lose(name);
    this.#doubts.add(from).add(end - 1);
    const which = end - from === 1 ? `Manifest ${from} is` : `The manifests ${from} to ${end - 1} are`;
    this.#notes.add(`${which} damaged or missing. Packs whose records were found: ${own.length} of ${packs.length}`);
  }

  /** Returns the notes. */
  finish(number: number): readonly string[] {
    const unknown = { snapshotNumber: number, atMs: this.#draft.nowMs, ownerId: ZERO_UUID, clusterId: ZERO_UUID };
    this.#replay.finish({ ...this.header ?? unknown, number }, this.#keepsOffsets);
    const metadata = this.#hadCatalog
      ? "Changes of topics, users, ACLs and quotas in these manifests may be lost. Check the latest ones, above all deletions"
      : "No snapshot of the metadata is left. Users, ACLs, quotas and settings may be lost, and deleted topics and records may return";
    const notes = [metadata, ...this.#notes, ...this.#replay.losses];
    return notes.length <= NOTES_MAX ? notes : [...notes.slice(0, NOTES_MAX), `${notes.length - NOTES_MAX} more losses are not listed`];
  }

  get #keepsOffsets(): boolean {
    return !this.#lacksPacks && (this.#doubts.size === 0 || !this.#hadCatalog);
  }

  #lose(name: string): void {
    this.#lacksPacks = true;
    this.#notes.add(`"${packKey(name)}" is damaged or missing too. Its records may be lost`);
  }
}
