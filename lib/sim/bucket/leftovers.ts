/** Searches the bytes of all objects for records that must be gone, and for records that must stay. */
import type { BucketContents } from "../../bucket/mod.ts";
import { type Content, keyOf, settingOf } from "./content.ts";
import type { Ledger } from "./ledger.ts";
import type { Site } from "./site.ts";
import type { SimStore } from "./store.ts";
import { FRAGILE } from "./topics.ts";

const RECORD_ID = /~[0-9a-z]{7}~/g;

/** Returns the key of an object for each record id in the store. */
function idsIn({ objects }: SimStore): ReadonlyMap<string, string> {
  const idsOf = (bytes: Uint8Array) => Buffer.from(bytes).toString("latin1").match(RECORD_ID) ?? [];
  return new Map([...objects].flatMap(([key, bytes]) => idsOf(bytes).map((id) => [id, key] as const)));
}

/** Describes a deleted record, or returns null. @param source the content of the cluster one undo time ago. */
export function leftoverOf(store: SimStore, ledger: Ledger, source: Content): string | null {
  const copied = source.partitions.filter(({ topicId }) => source.facts.get(settingOf(topicId, "bucket.enable")) !== "false");
  const live = new Set(copied.flatMap(({ records }) => records.map(({ id }) => id)));
  for (const [id, key] of idsIn(store)) {
    const { place = null, batch = [] } = ledger.records.get(id) ?? {};
    // A batch stays as long as one of its records does.
    if (place === null || batch.some((other) => live.has(other))) continue;
    const partition = copied.find((one) => keyOf(one) === place.key);
    if (partition === undefined || place.offset < partition.start) {
      return `${key} still has ${id} from offset ${place.offset} of ${place.key}`;
    }
  }
  return null;
}

/** Describes packs that the catalog does not have, or returns null. Expired packs are such orphans until their sweep ends. */
export function orphansOf(store: SimStore, contents: BucketContents | null): string | null {
  if (contents === null) return "the controller has not read the bucket";
  const packs = [...store.objects.keys()].filter((key) => key.startsWith("packs/"));
  return packs.length === contents.objectCount ? null : `the bucket has ${packs.length} packs, but knows ${contents.objectCount}`;
}

/** Describes a record that the cluster has lost and the bucket has given up without a confirmation, or returns null. */
export function unprotectedLossOf(store: SimStore, { ledger, claimAtLoss }: Site, source: Content): string | null {
  const fragile = source.partitions.find(({ topic }) => topic === FRAGILE);
  if (fragile === undefined || claimAtLoss === null) return null;
  const stored = idsIn(store);
  const lost = [...ledger.records.values()].find(({ id, place }) =>
    place?.key === keyOf(fragile) && place.ackedAt < claimAtLoss && place.offset >= (ledger.highestStarts.get(place.key) ?? 0) &&
    !stored.has(id)
  );
  return lost === undefined ? null : `no object has ${lost.id} from offset ${lost.place!.offset} any more`;
}
