/** Declares the settings of the bucket (decision 85). The times on the controller apply. */
import { flag, int, long, text } from "./declare.ts";

const own = { own: true } as const;
const ownAndLive = { own: true, live: true } as const;

export const bucketSettings = [
  text("bucket.url", "", "Where the cluster keeps a copy of itself: s3://NAME/PREFIX or file:///DIRECTORY. The same on all nodes", {
    ...own,
    flag: "bucket",
    form: {
      accepted: "s3://NAME/PREFIX, file:///DIRECTORY, or nothing",
      matches: /^(?:s3:\/\/[^\s/@:?#]+(?:\/[^\s?#]*)?|file:\/\/\/.+)?$/,
    },
  }),
  int("bucket.lag.ms", 60_000, "Time within which a change reaches the bucket", { ...ownAndLive, min: 100 }),
  long("bucket.undo.ms", 86_400_000, "How long deleted topics and records can be restored from the bucket", { ...ownAndLive, min: 1_000 }),
  flag("bucket.restore", false, "Whether a new cluster restores the bucket, and takes it over from the cluster that has written it", {
    ...own,
    flag: "restore",
  }),
  flag("bucket.restore.copy", false, "Whether a new cluster restores the bucket and never writes to it, as a drill or for staging", {
    ...own,
    flag: "restore-copy",
  }),
  flag("bucket.restore.skip.damaged", false, "Whether a restore leaves out damaged and missing objects, instead of stopping", ownAndLive),
  text("bucket.encryption", "default", "The server-side encryption that writes to an S3 bucket request", {
    ...own,
    oneOf: ["default", "AES256", "aws:kms"],
  }),
  text("bucket.kms.key.id", "", "The key for bucket.encryption=aws:kms. Empty for the default key", own),
  flag(
    "log.remote.storage.enable",
    false,
    "Default of remote.storage.enable. Does not apply to compacted and internal topics. Topics that are tiered stay so without it",
    ownAndLive,
  ),
] as const;
