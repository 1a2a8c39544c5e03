/** The findings about the bucket. Pure. */
import type { BucketFacts, MetadataFacts } from "./facts.ts";
import { type Finding, fix, nodesText } from "./finding.ts";

interface Node {
  readonly id: number;
  readonly bucket?: BucketFacts | null;
  readonly metadata: Pick<MetadataFacts, "bucketUrl">;
}

/** A copy counts as old when it is this much older than twice `bucket.lag.ms`. A failover or a retry takes less. */
const MARGIN_MS = 10_000;

const STATUS = "barnabas bucket status";
const CONFIRM = "barnabas bucket confirm";
const TIERING_OFF = "barnabas config set topic/TOPIC remote.storage.enable=false remote.log.delete.on.disable=true";
const TIERED_BEHIND = "New records of tiered topics cannot leave the disks, which fill up. Readers of old records may wait";

const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? "" : "s"}`;
const ageText = (ms: number): string =>
  ms < 120_000
    ? `${Math.round(ms / 1000)} seconds`
    : ms < 7_200_000
    ? `${Math.round(ms / 60_000)} minutes`
    : `${Math.round(ms / 3_600_000)} hours`;

/** Returns the controller's view, because other nodes may have missed its news. Without a controller, returns the oldest. */
function bucketOf(nodes: readonly Node[]): BucketFacts | undefined {
  const all = nodes.flatMap(({ bucket }) => bucket ?? []).sort((a, b) => b.ageMs - a.ageMs);
  return all.find(({ isController }) => isController) ?? all[0];
}

export function bucketNotes(nodes: readonly Node[]): readonly string[] {
  const bucket = bucketOf(nodes);
  const former = bucket === undefined ? nodes[0]?.metadata.bucketUrl : undefined;
  if (former !== undefined) return [`No node has --bucket, so the copy in ${former} is no longer kept up to date`];
  return bucket?.state === "read-only" ? [`This cluster is a copy of ${bucket.url} (--restore-copy). Its changes reach no bucket`] : [];
}

export function* bucketFindings({ brokers }: { readonly brokers: readonly Node[] }): Iterable<Finding> {
  const bucket = bucketOf(brokers);
  if (bucket === undefined) return;
  if (bucket.state !== "read-only") yield* differentUrls(brokers, bucket);
  yield* copy(bucket);
  yield* unknownObjects(bucket);
  yield* confirmations(bucket);
}

function* differentUrls(nodes: readonly Node[], { url }: BucketFacts): Iterable<Finding> {
  const others = nodes.filter(({ bucket }) => bucket !== undefined && bucket?.url !== url);
  for (const [other, group] of Map.groupBy(others, ({ bucket }) => bucket?.url)) {
    const ids = group.map(({ id }) => id);
    yield {
      id: "bucket-differs",
      severity: "warning",
      nodes: ids,
      problem: `"bucket.url" is ${other ?? "not set"} on ${nodesText(ids)}, but ${url} on another node`,
      impact: "The copy in the bucket is not kept up to date",
      fixes: [fix("Restart the nodes with the same --bucket, one at a time")],
    };
  }
}

function* copy({ url, state, ageMs, lagMs, problem, damagedObjectCount, hasTieredTopics }: BucketFacts): Iterable<Finding> {
  if (state === "fenced") {
    yield {
      id: "bucket-fenced",
      severity: "error",
      nodes: [],
      problem: `Another cluster has taken over the bucket ${url}`,
      impact: "The changes of this cluster reach no bucket, and the other cluster does not get them" +
        (hasTieredTopics ? ". No more records leave the disks, and the other cluster decides when those in the bucket expire" : ""),
      fixes: [
        fix("See which cluster writes to the bucket now", `${STATUS} --bucket ${/^[\w.:/-]+$/.test(url) ? url : "URL"}`),
        fix("If that cluster replaces this one, move the clients there, and stop this one"),
        fix("Otherwise restart the nodes of this cluster with an empty prefix in --bucket"),
        ...hasTieredTopics
          ? [
            fix(
              'Before that, turn tiered storage off. This gives up the old records, so first copy them with "barnabas mirror"',
              TIERING_OFF,
            ),
          ]
          : [],
      ],
    };
  }
  if (state === "copying" && ageMs > 2 * lagMs + MARGIN_MS) {
    yield {
      id: "bucket-behind",
      severity: "warning",
      nodes: [],
      problem: `The copy in ${url} is ${ageText(ageMs)} old${problem === null ? "" : `. ${problem}`}`,
      impact: `${
        hasTieredTopics ? TIERED_BEHIND : "Clients are not affected"
      }. If the cluster is lost now, a restore lacks the changes of this time`,
      fixes: [fix("Remove the cause. The uploads continue by themselves. Then check the age of the copy", STATUS)],
    };
  }
  if (damagedObjectCount === 0) return;
  yield {
    id: "bucket-damaged",
    severity: "warning",
    nodes: [],
    problem: `The bucket ${url} has ${counted(damagedObjectCount, "damaged or missing object")}`,
    impact: "A restore stops at such an object. The cluster uploads the records again if it still has them" +
      (hasTieredTopics ? ". Old records of tiered topics have no other copy" : ""),
    fixes: [
      fix("Make sure that no lifecycle rule and no other program deletes or changes objects below the prefix"),
      fix("Wait for the uploads, and check the bucket again", "barnabas bucket verify"),
    ],
  };
}

function* unknownObjects({ url, strayObjectCount = 0 }: BucketFacts): Iterable<Finding> {
  if (strayObjectCount === 0) return;
  yield {
    id: "bucket-unknown-objects",
    severity: "warning",
    nodes: [],
    problem: `The bucket ${url} has ${counted(strayObjectCount, "object")} without a manifest`,
    impact: 'Such objects may have records that this cluster lacks. They are deleted after "bucket.undo.ms"',
    fixes: [
      fix("Make sure that no other program deletes or adds objects below the prefix"),
      fix("Check that the topics have all records. If so, nothing else is needed", STATUS),
      fix('Otherwise copy the whole prefix to a safe place now, and see "Missing manifests" in docs/bucket.md'),
    ],
  };
}

function* confirmations({ lostTopicCount, lackingTopicCount = 0, unconfirmedTopicCount }: BucketFacts): Iterable<Finding> {
  if (lackingTopicCount > 0) {
    yield {
      id: "tiered-records-missing",
      severity: "error",
      nodes: [],
      problem: `Records of ${counted(lackingTopicCount, "tiered topic")} have left the disks, and are damaged or missing in the bucket`,
      impact: "Consumers wait at these records. New records may not reach the bucket, so the disks can fill up",
      fixes: [
        fix("List the topics. Put the objects back, for example from earlier versions in the bucket", STATUS),
        fix("If that is impossible, give the records up. Consumers then skip them", CONFIRM),
      ],
    };
  }
  if (lostTopicCount > lackingTopicCount) {
    yield {
      id: "bucket-records-lost",
      severity: "warning",
      nodes: [],
      problem: `The bucket has records of ${
        counted(lostTopicCount - lackingTopicCount, "topic")
      } that the cluster has lost without a deletion`,
      impact: "Until you confirm the loss, nothing expires in the bucket: it grows, and keeps deleted records",
      fixes: [fix("List the topics, with the commands that restore their records", STATUS), fix("Then let the records expire", CONFIRM)],
    };
  }
  if (unconfirmedTopicCount === 0) return;
  yield {
    id: "restore-unconfirmed",
    severity: "warning",
    nodes: [],
    problem: `The restore of ${counted(unconfirmedTopicCount, "topic")} is not confirmed`,
    impact: "Retention and compaction wait, so the disks fill up",
    fixes: [
      fix("List the topics. Check their records, and raise the retention of those whose old records you need", STATUS),
      fix("Then let retention and compaction work. The command first says what they delete", CONFIRM),
    ],
  };
}
