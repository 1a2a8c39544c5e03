/** The schemas of the operations on the bucket. */
import { z } from "@hono/zod-openapi";
import { DELETION_KINDS } from "../summary.ts";
import { count, field, flag, orNull, text, topicName } from "../../http/api/mod.ts";

const time = (description: string) => count(`${description}, in milliseconds since 1970`, 1767225600000);
const topic = text("Name of the topic", "orders");
const topicId = text("Id of the topic", "5L6g3nShT-eMCtK--X86sw");
const reason = (description: string) => field(z.string().nullable(), description, null);

export const BucketHealth = z.object({
  url: text("The setting `bucket.url`", "s3://backups/shop"),
  state: field(
    z.enum(["copying", "restoring", "read-only", "fenced"]),
    "`read-only`: the cluster was started with `--restore-copy`. `fenced`: it leaves the bucket untouched, for `fenceReason`",
    "copying",
  ),
  fenceReason: field(
    z.enum(["foreign", "taken-over", "ahead", "copy-flag"]),
    "`foreign`: the URL leads to the copy of an unrelated cluster. `taken-over`: another cluster was restored from it. `ahead`: the disks " +
      "are older than the bucket, or a copy of them has written to it. `copy-flag`: the controller has `--restore-copy`",
    "taken-over",
  ).optional(),
  ageMs: field(z.number().min(0), "The bucket has all changes that are older than this", 12000),
  lagMs: count("The setting `bucket.lag.ms`", 60000),
  problem: reason("Why the copy is not up to date; null if there is no known reason"),
  readProblem: reason("Why objects cannot be read as they were written; null if all checks succeed").optional(),
  damagedObjectCount: count("Number of damaged or missing objects that are not replaced yet", 0),
  strayObjectCount: count("Number of objects without a manifest that may have the only copy of records. They expire", 0).optional(),
  unconfirmedTopicCount: count("Number of restored topics whose retention and compaction wait for a confirmation", 0),
  lostTopicCount: count("Number of topics that have lost records without a deletion. Nothing expires until a confirmation", 0),
  lackingTopicCount: count("Number of those topics that are tiered, and whose lost records the bucket lacks too", 0),
}).openapi("BucketHealth");

const StoredTopic = z.object({
  name: topic,
  topicId,
  hasRecords: flag("False with `bucket.enable=false`: the bucket then has only the settings"),
  bytes: count("Size of its records", 65536),
  partitionCount: count("Number of partitions"),
  offsetCount: count("Number of offsets. Compaction and transactions leave offsets without a record", 1042),
});

const Deletion = z.object({
  topic,
  topicId,
  kind: field(
    z.enum(DELETION_KINDS),
    "`lost`: the topic or its records have disappeared without a deletion. `topic`: the topic was deleted. `records`: a request, " +
      "retention or compaction has deleted records",
    "topic",
  ),
  atMs: time("The latest such event"),
  as: text("Suggested name for the restored topic", "orders"),
  command: text("Shell command that restores the records", "barnabas bucket restore orders"),
});

export const BucketContents = z.object({
  clusterId: text("Cluster that has written the latest manifest", "5L6g3nShT-eMCtK--X86sw"),
  manifestNumber: count("Number of the latest manifest", 42),
  writtenAtMs: time("Time of the latest manifest. An idle cluster writes none"),
  completeAtMs: time("A restore has all changes from before this time; null if no complete copy is known").nullable().optional(),
  objectCount: count("Number of objects with records, including those that are only kept to undo deletions"),
  bytes: count("Size of these objects", 65536),
  userCount: count("Number of users"),
  aclCount: count("Number of ACLs"),
  quotaCount: count("Number of quotas"),
  topicCount: count("Length of `topics` without the limit"),
  topics: field(z.array(StoredTopic), "Topics that a restore of the cluster would create, ordered by name", []),
  deletionCount: count("Length of `deletions` without the limit"),
  deletions: field(z.array(Deletion), "Records that only the bucket still has, ordered by kind, and then the latest first", []),
}).openapi("BucketContents");

export const BucketVerification = z.object({
  startedAtMs: time("Start of the verification"),
  state: field(z.enum(["running", "done", "failed"]), "`failed`: the bucket could not be read to the end", "running"),
  failure: reason("Why the verification has failed; null otherwise"),
  checkedBytes: count("Bytes that were checked", 4096),
  totalBytes: count("Bytes to check", 65536),
  damagedCount: count("Number of damaged or missing objects", 0),
  damaged: field(
    z.array(z.object({ key: text("Key of the object", "manifests/42"), problem: text("What is wrong", "it is missing") })),
    "The first 100 of these objects",
    [],
  ),
}).openapi("BucketVerification");

const Restore = z.object({
  topic,
  phase: field(z.enum(["filling", "unconfirmed"]), "Clients cannot use a topic while it is `filling`", "filling"),
  bytesLeft: field(z.int().min(0).nullable(), "Bytes that are still to be downloaded; null if unknown", 4096),
  problem: reason("Why the restore makes no progress, or which records it has left out; null otherwise"),
});

export const BucketStatus = z.object({
  health: BucketHealth.openapi({ description: "State of the copy" }),
  undoMs: count("The setting `bucket.undo.ms`", 86400000),
  contents: orNull(BucketContents, "Null if the controller cannot read the bucket, has not written to it yet, or never writes to it"),
  restoreCount: count("Length of `restores` without the limit", 0),
  restores: field(z.array(Restore), "Topics that are being restored, and then those that wait for a confirmation", []),
  lackingTopics: field(
    z.array(topic),
    "Tiered topics with records that neither the disks nor the bucket have. A confirmation gives these up",
    [],
  ),
  verification: orNull(BucketVerification, "The running or latest verification; null if the current controller has run none"),
}).openapi("BucketStatus");

export const NewRestore = z.strictObject({
  topic: field(topicName, "Name of the topic in the bucket", "orders"),
  as: field(topicName, "Name of the new topic, which must not exist. Default: the same name", "orders-restored").optional(),
  topicId: field(
    z.string().regex(/^[\w-]{22}$/, "the id of a topic, which has 22 characters"),
    "Chooses among topics of the same name. Default: the one in the latest deletion",
    "5L6g3nShT-eMCtK--X86sw",
  ).optional(),
  withDeletedRecords: flag(
    "Whether a deleted topic also gets the records that were deleted before it. The copy of an existing topic always gets them",
  ).default(false),
}).openapi("NewBucketRestore", { example: { topic: "orders" } });

export const StartedRestore = z.object({ topic: text("Name of the new topic", "orders") }).openapi("StartedBucketRestore");

export const NewConfirmation = z.strictObject({ topic: field(topicName, "Only this topic. Default: all", "orders").optional() })
  .openapi("NewBucketConfirmation", { example: {} });

export const Confirmation = z.object({ topicCount: count("Number of topics that have waited for this confirmation", 1) })
  .openapi("BucketConfirmation");
