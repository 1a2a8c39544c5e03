/** The findings about the bucket. Pure. */
import { counted } from "../base/mod.ts";
import { type Finding, fix, type MetadataFacts, nodesText, type Rules } from "../diagnosis/mod.ts";
import type { BucketHealth } from "./types.ts";

export type BucketFacts = BucketHealth & { readonly isController: boolean; readonly hasTieredTopics?: boolean };

export const bucketRules: Rules<Node> = { ofCluster: [bucketFindings], notes: bucketNotes };

interface Node {
  readonly id: number;
  readonly bucket: BucketFacts | null;
  readonly metadata: Pick<MetadataFacts, "bucketUrl">;
}

/** A copy counts as old when it is this much older than twice `bucket.lag.ms`. A failover or a retry takes less. */
const MARGIN_MS = 10_000;

const STATUS = "barnabas bucket status";
const CONFIRM = "barnabas bucket confirm";
const TAKE_OVER = "barnabas bucket take-over";
const TIERED_UNREADABLE = "Records stay on the disks until their copy was read. Readers of old records may wait";
const TIERED_BEHIND = "New records of tiered topics cannot leave the disks, which fill up. Readers of old records may wait";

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
  if (former !== undefined) {
    return [
      `No node has --bucket, so this cluster no longer keeps the copy in ${former} up to date. A clone of a cluster needs another prefix`,
    ];
  }
  return bucket?.state === "read-only" ? [`This cluster is a copy of ${bucket.url} (--restore-copy). Its changes reach no bucket`] : [];
}

function* bucketFindings({ brokers }: { readonly brokers: readonly Node[] }): Iterable<Finding> {
  const bucket = bucketOf(brokers);
  if (bucket === undefined) return;
  if (bucket.state !== "read-only") yield* differentUrls(brokers, bucket);
  if (bucket.state === "fenced") yield fenced(bucket);
  yield* unreadable(bucket);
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

/** Each fix is safe for the cluster that the bucket belongs to, whichever of the two that is. */
function fenced({ url, fenceReason = "taken-over", hasTieredTopics }: BucketFacts): Finding {
  const look = fix("See what the bucket has, and when it last changed", `${STATUS} --bucket ${/^[\w.:/-]+$/.test(url) ? url : "URL"}`);
  const { problem, fixes } = {
    "foreign": {
      problem: `The bucket ${url} has the copy of another cluster, or lacks all manifests of this one`,
      fixes: [look, fix("Correct the address, the endpoint or the mount, or put the manifests back. The uploads continue by themselves")],
    },
    "taken-over": {
      problem: `Another cluster has taken over the bucket ${url}`,
      fixes: [
        look,
        fix("If that cluster replaces this one, move the clients there, and stop this one"),
        fix("If that was a mistake, take the bucket back. The records of the other cluster stay in it", TAKE_OVER),
      ],
    },
    "ahead": {
      problem: `The bucket ${url} is newer than the disks of this cluster. They are an old snapshot, or a copy of them has written to it`,
      fixes: [
        look,
        fix("If the right disks exist, restart the nodes with those. If this cluster is a clone, restart it with --restore-copy"),
        fix("If these are the only disks, keep them, and get the newer state: start nodes with --restore on new, empty directories"),
        fix("If this cluster has the state that you want, take the bucket over. The newer records stay in it", TAKE_OVER),
      ],
    },
    "copy-flag": {
      problem: `The controller has --restore-copy, so the cluster only reads the bucket ${url}`,
      fixes: [
        fix("If these disks are a clone or a snapshot, keep the flag. A lasting copy is better made with it on empty disks"),
        fix("If they are the original disks of the cluster, restart the nodes without the flag"),
      ],
    },
  }[fenceReason];
  const impact = "The changes of this cluster reach no bucket" +
    (hasTieredTopics ? ". No more records leave the disks, and consumers wait at old records that the bucket lacks" : "");
  return { id: "bucket-fenced", severity: fenceReason === "copy-flag" ? "warning" : "error", nodes: [], problem, impact, fixes };
}

function* unreadable({ url, readProblem = null, hasTieredTopics }: BucketFacts): Iterable<Finding> {
  if (readProblem === null) return;
  yield {
    id: "bucket-unreadable",
    severity: "warning",
    nodes: [],
    problem: `The copy in ${url} cannot be read back. ${readProblem}`,
    impact: `A restore may fail, or lack records${hasTieredTopics ? `. ${TIERED_UNREADABLE}` : ""}`,
    fixes: [fix("Remove the cause, and delete no objects. Then check the whole copy", "barnabas bucket verify")],
  };
}

function* copy({ url, state, ageMs, lagMs, problem, damagedObjectCount, hasTieredTopics }: BucketFacts): Iterable<Finding> {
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
      fix('Otherwise copy the whole prefix to a safe place now, and see "Missing manifests" in docs/operate/bucket.md'),
    ],
  };
}

function* confirmations({ url, lostTopicCount, lackingTopicCount, unconfirmedTopicCount }: BucketFacts): Iterable<Finding> {
  if (lackingTopicCount > 0) {
    yield {
      id: "tiered-records-missing",
      severity: "error",
      nodes: [],
      problem: `Records of ${counted(lackingTopicCount, "tiered topic")} have left the disks, and are damaged or missing in the bucket`,
      impact: "Consumers wait at these records. New records may not reach the bucket, so the disks can fill up",
      fixes: [
        fix(`Check that ${url} leads to the right place on all nodes, and that a copy to there has finished`),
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
