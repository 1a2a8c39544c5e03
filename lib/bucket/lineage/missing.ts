/** Finds out whether a bucket lacks what this cluster has written to it, for example because it is an empty mount or an unfinished copy. */
import type { BucketImage } from "../../state/mod.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { partitionIdKey, type Uuid } from "../../protocol/mod.ts";
import type { Pack } from "../catalog/types.ts";
import type { Context } from "../context.ts";
import { BucketUnusable, SKIP_ADVICE } from "../errors.ts";
import { surveyLogs } from "../logs.ts";
import { loadBefore, loadCatalog, type Loaded } from "../objects/load.ts";
import { manifestKey, packKey, packName, type Store } from "../objects/store.ts";
import { replacesOwn } from "./standing.ts";

const CHECK_PLACE = "Check that the address leads to the right place, and that a copy to there has finished";

export interface Lack {
  readonly topicIds: readonly Uuid[];
  /** Completes the sentence "Nothing is written, because …". */
  readonly why: string;
}

/**
 * Returns why these tiered topics must not use the bucket, or null. Their new records would leave the disks for a place that the operator
 * is about to abandon or overwrite.
 * @param isKnown whether this process has seen all packs at this URL before. @throws {IoFailed} @throws {DeadlineExceeded}
 */
export async function lackOf(context: Context, loaded: Loaded, topicIds: readonly Uuid[], isKnown: boolean): Promise<Lack | null> {
  const [{ store }, { catalog, lastNumber, damaged }] = [context, loaded];
  const { url, neededManifest } = context.services.controller.image.bucket!;
  if (lastNumber === 0) return neededManifest > 0 ? { topicIds, why: `it has no manifests. ${CHECK_PLACE}` } : null;
  // A pack of the missing manifest shows that it was written to this place, and has vanished.
  if (url === store.url && lastNumber < neededManifest && !await store.hasPack(packName(neededManifest, ""))) {
    return { topicIds, why: `it ends before "${manifestKey(neededManifest)}", like an outdated copy. ${CHECK_PLACE}` };
  }
  if (url === store.url) return isKnown ? null : await lackOfEvicted(context, catalog, topicIds);
  const lack = (key: string) => ({ topicIds, why: `it lacks "${key}". First copy all objects from "${url}"` });
  if (damaged !== null || lastNumber < neededManifest) return lack(manifestKey(damaged ?? neededManifest));
  const [missing] = await missingOf(store, [...catalog.packs.values().filter(({ isDamaged }) => !isDamaged)]);
  return missing === undefined ? null : lack(packKey(missing));
}

/** Other missing packs are no reason to wait, because their records are uploaded again. */
async function lackOfEvicted(context: Context, catalog: Catalog, all: readonly Uuid[]): Promise<Lack | null> {
  const { byKey } = await surveyLogs(context, all);
  const packsOf = (topicId: Uuid) =>
    (catalog.topics.get(topicId)?.partitions ?? []).flatMap(({ chunks }, partition) => {
      const { startOffset = 0, localStartOffset = Infinity } = byKey.get(partitionIdKey({ topicId, partition })) ?? {};
      return chunks.filter(({ baseOffset, endOffset }) => baseOffset < localStartOffset && endOffset > startOffset).map(({ pack }) => pack);
    });
  const missing = new Set(await missingOf(context.store, Array.from(new Set(all.flatMap(packsOf)), (name) => catalog.packs.get(name)!)));
  const topicIds = all.filter((topicId) => missing.size > 0 && packsOf(topicId).some((name) => missing.has(name)));
  const [first] = missing;
  return first === undefined ? null : { topicIds, why: `it lacks "${packKey(first)}", whose records have left the disks. ${CHECK_PLACE}` };
}

/**
 * Call this before a restore chooses its manifest. In an unfinished copy, it would choose an old one, and use the number of one that is still
 * to come. @throws {BucketUnusable} @throws {IoFailed} @throws {DeadlineExceeded}
 */
export async function refuseMissingPacks(store: Store, catalog: Catalog): Promise<void> {
  const isNeeded = (pack: Pack | undefined) => pack !== undefined && !pack.isDamaged && pack.retiredIn === undefined;
  const missing = await missingOf(store, [...catalog.packs.values().filter(isNeeded)]);
  if (missing.length === 0) return;
  // A running cluster may have replaced and deleted packs meanwhile.
  const { packs } = (await loadCatalog(store)).catalog;
  const name = missing.find((name) => isNeeded(packs.get(name)));
  if (name === undefined) return;
  throw new BucketUnusable(`Cannot restore "${store.url}": "${packKey(name)}" is damaged or missing. ${CHECK_PLACE}. ${SKIP_ADVICE}`);
}

function missingOf(store: Store, packs: readonly Pack[]): Promise<readonly string[]> {
  const list = async () => {
    const sizes = packs.length === 0 ? null : (await store.listPacks("", Infinity)).sizes;
    packs = packs.filter(({ name, bytes }) => sizes!.get(name) !== bytes);
    return packs.map(({ name }) => name);
  };
  return store.readAgain(list, ({ length }) => length === 0);
}

/**
 * Counts the manifests as damaged that the metadata knows and the bucket lacks. Their numbers are never used again, so that an operator can
 * put them back, and so that the right bucket does not look ahead of the disks after a start with a wrong one.
 * @throws {IoFailed} @throws {DeadlineExceeded}
 */
export async function withKnownManifests(store: Store, found: Loaded, bucket: BucketImage): Promise<Loaded> {
  const { neededManifest, announcedManifest } = bucket;
  if (found.lastNumber < neededManifest) return await loadCatalog(store, Math.max(neededManifest, announcedManifest));
  // A late write of a former controller can take the place of a manifest that has vanished.
  return replacesOwn(found.latest, bucket) ? { ...await loadBefore(store, neededManifest), lastNumber: found.lastNumber } : found;
}
