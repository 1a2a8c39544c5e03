/** Compares a manifest with the metadata of this cluster, which announces each of its own manifests first (decision 96). Pure. */
import type { Uuid } from "../../protocol/mod.ts";
import { type BucketImage, RESCUE_WALL_MS, type TermStart } from "../../state/mod.ts";
import { abandons, type ManifestHeader } from "../catalog/types.ts";
import { checksumOf } from "../objects/manifest.ts";
import { manifestKey } from "../objects/store.ts";
import type { FenceReason } from "../types.ts";

/** More attempts to write one manifest than a year has rounds. Ids are random, and have 52 bits. */
const ATTEMPTS_MAX = 2 ** 21;

/** The controller that reads the manifest. It has all metadata of earlier terms. */
export interface Reader {
  readonly bucket: BucketImage | null;
  readonly term: number;
  /** Random id of its process. */
  readonly id: Uuid;
}

/** Returns why this cluster must not build on a manifest, or null if the cluster has written it. */
export function fenceReasonOf(header: ManifestHeader, { bucket, term, id }: Reader): FenceReason | null {
  if (bucket === null) return "foreign";
  // A takeover before the last manifest of this cluster has happened in a copy of the bucket, which has other records since then.
  const isSuccessor = header.formerOwners?.some(([owner, lastNumber]) => owner === bucket.ownerId && lastNumber >= bucket.neededManifest);
  if (header.ownerId !== bucket.ownerId) return isSuccessor ? "taken-over" : "foreign";
  if (bucket.isRescued) return null;
  // Below version level 7, only the term shows a copy of the disks. Each term has one controller.
  const isOfLaterController = header.writer !== undefined && header.writer.term >= term && header.writer.id !== id;
  if (header.id === undefined) return isOfLaterController ? "ahead" : null;
  // An earlier attempt for the announced number may have arrived late. A later attempt can have records that these disks lack.
  const isAnnounced = header.id <= bucket.announcedId && bucket.announcedId - header.id < ATTEMPTS_MAX;
  return header.number <= bucket.neededManifest || isAnnounced ? null : "ahead";
}

/** Returns whether a manifest has the number of the last one of this cluster, but is another one. */
export const replacesOwn = (header: ManifestHeader | null, { neededManifest, neededChecksum }: BucketImage): boolean =>
  header?.number === neededManifest && neededChecksum !== 0 && neededChecksum !== checksumOf(header);

/**
 * Returns whether the survivor of a rescue is on another branch than the first manifest that it has missed, for example because its disk is an
 * old snapshot. On the same branch, the survivor has stopped in the term of that manifest, or before.
 */
export function isOfOtherBranch({ id, writer }: ManifestHeader, terms: readonly TermStart[]): boolean {
  const lastKnown = terms[terms.findLastIndex(({ wallMs }) => wallMs === RESCUE_WALL_MS) - 1];
  if (id === undefined || writer?.termId === undefined || lastKnown === undefined) return false;
  return writer.term < lastKnown.term || writer.term === lastKnown.term && writer.termId !== lastKnown.id;
}

/** Returns whether a takeover has put aside the manifest on which this cluster relies. Later catalogs then have other records. */
export function isAbandoned({ neededManifest, restoredManifest }: BucketImage, latest: ManifestHeader | null): boolean {
  return abandons(latest, Math.max(neededManifest, restoredManifest));
}

const DOCTOR = '"barnabas doctor" lists the choices';

/** Returns what is wrong, for logs and the status. @param latest null if no manifest can be read. */
export function fenceProblem(reason: FenceReason, url: string, latest: ManifestHeader | null, bucket: BucketImage | null): string {
  const [, forkedAfter] = latest?.formerOwners?.find(([owner]) => owner === bucket?.ownerId) ?? [];
  const foreignBecause = forkedAfter === undefined
    ? ", or all manifests of this cluster are missing there"
    : `. That one was restored from an earlier state of this cluster, and begins with "${manifestKey(forkedAfter + 1)}"`;
  const writer = latest === null ? "unknown" : `${latest.clusterId}, last change ${new Date(latest.atMs).toISOString()}`;
  return {
    "foreign": `"${url}" leads to the copy of another cluster (${writer})${foreignBecause}`,
    "taken-over": `"${url}" now belongs to another cluster (${writer}), so this one is no longer copied`,
    "ahead": `"${url}" has changes that these disks lack (${writer}). The disks are old, or a copy of these data directories writes to it`,
    "copy-flag": `The controller has --restore-copy, so this cluster only reads "${url}"`,
  }[reason] + `. ${DOCTOR}`;
}
