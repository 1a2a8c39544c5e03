/** Decides at the start of a node whether its cluster may use the bucket, and begins a restore. */
import { ZERO_UUID } from "../protocol/mod.ts";
import { hasTieredPartitions } from "../state/mod.ts";
import { type Context, log } from "./context.ts";
import { BucketUnusable, problemOf } from "./errors.ts";
import { fenceReasonOf } from "./lineage/standing.ts";
import { latestHeader } from "./objects/load.ts";
import { newBucket } from "./upload/writer.ts";

const ORIGINAL_ADVICE = "Leave out --restore-copy if these are the original disks of the cluster, and no clone or snapshot";
const METADATA_MS = 60_000;

/**
 * A cluster that has used this bucket before also starts while it is down.
 * @throws {BucketUnusable} @throws {IoFailed} @throws {DeadlineExceeded}
 */
export async function checkAtStart(context: Context): Promise<void> {
  const { services: { io, controller, settings }, store } = context;
  if (controller.image.bucket?.url !== store.url) await checkNewBucket(context);
  else if (!controller.image.bucket.isReadOnly && !settings.bucketRestoreCopy) {
    void probeUnlessFenced(context).catch((error) => {
      if (!context.isClosed) log("error", "Cannot use the bucket", { cause: problemOf(io, error) });
    });
  }
  const { bucket } = controller.image;
  if (bucket?.url !== store.url) return;
  if (settings.bucketRestore && bucket.isReadOnly) {
    throw new BucketUnusable(
      `Cannot take over "${store.url}": this cluster was made with --restore-copy, and may lack later changes. Use --restore on empty disks`,
    );
  }
}

async function probeUnlessFenced({ services: { io, controller }, store }: Context): Promise<void> {
  const latest = await latestHeader(store, await store.listManifests());
  await controller.catchUp(io.deadlines.in("bucket.metadata", METADATA_MS));
  const reader = { bucket: controller.image.bucket, term: Infinity, id: ZERO_UUID };
  if (latest === null || fenceReasonOf(latest, reader) === null) await store.probe();
}

async function checkNewBucket(context: Context): Promise<void> {
  const { services: { io, controller, settings }, store, store: { url } } = context;
  const restores = settings.bucketRestore || settings.bucketRestoreCopy;
  const numbers = await store.listManifests();
  const latest = await latestHeader(store, numbers);
  // Another node of this cluster may have begun to use the bucket a moment ago.
  await controller.catchUp(io.deadlines.in("bucket.metadata", METADATA_MS));
  const { image } = controller;
  const expected = image.bucket;
  if (expected?.url === url) return expected.isReadOnly ? undefined : await store.probe();
  if (expected?.isRestoring) return;
  const isForeign = numbers.length > 0 && (latest === null || latest.ownerId !== expected?.ownerId);
  const tiered = numbers.length === 0 ? image.topics.values().find(hasTieredPartitions) : undefined;
  if (tiered !== undefined) {
    throw new BucketUnusable(
      `Cannot use "${url}": old records of "${tiered.name}" are only in "${expected!.url}". Copy all objects from there first, or start ` +
        `with "--bucket ${expected!.url} --restore-copy", which only reads them. ${ORIGINAL_ADVICE}`,
    );
  }
  if (!restores && !isForeign) return await store.probe();

  const notEmpty = `this cluster has topics already. Restore on empty disks, or use another prefix`;
  if (!restores) {
    const whose = latest === null ? "another cluster" : `cluster ${latest.clusterId}, from ${new Date(latest.atMs).toISOString()}`;
    const choices =
      "To begin an empty cluster, give --bucket another prefix. To get a copy of that cluster, add --restore-copy, which only reads the " +
      "bucket. If that cluster is lost, and this one replaces it, add --restore instead";
    throw new BucketUnusable(
      `Cannot use "${url}": it has a copy of ${whose}${image.topics.size > 0 ? `, and ${notEmpty}` : `. ${choices}`}`,
    );
  }
  const isEmpty = numbers.length === 0 && !await store.hasPack("");
  if (isEmpty) throw new BucketUnusable(`Cannot restore "${url}": it has no copy of a cluster. Check the name and the prefix`);
  const isReadOnly = settings.bucketRestoreCopy;
  if (!isReadOnly && image.topics.size === 0) await store.probe();
  const next = { ...newBucket(context), isReadOnly, isRestoring: true };
  await controller.changeBucket({ kind: "changeBucket", expected, next }, io.deadlines.in("bucket.metadata", METADATA_MS));
  if (controller.image.bucket?.url !== url) throw new BucketUnusable(`Cannot restore "${url}": ${notEmpty}`);
}
