/** Shows, verifies and restores from the bucket. The controller executes the operations. Source: decision 85. */
import type { Services } from "../../broker/mod.ts";
import type { Bucket } from "../types.ts";
import type { Result } from "../../state/mod.ts";
import { bucketSummary } from "../summary.ts";
import { problemOf } from "../../http/mod.ts";
import { type Api, field, integerParam, onCluster, Refused, topicName, visibleTopic } from "../../http/api/mod.ts";
import { BucketHealth, BucketStatus, BucketVerification, Confirmation, NewConfirmation, NewRestore, StartedRestore } from "./schemas.ts";
import { lossOfConfirmation, lossOfTakeover, waitingTopics } from "./losses.ts";

export { undoableIn } from "./losses.ts";
export * from "./schemas.ts";

interface Node {
  readonly services: Services;
  readonly bucket: Bucket | null;
}

const common = { tag: "bucket", problems: [404] } as const;
const LIMIT = { min: 0, max: 1_000_000, default: 100, example: 20 };

/** @throws {Refused} */
function bucketOf({ bucket, services }: Node): Bucket {
  if (bucket !== null) return bucket;
  const advice = 'start all nodes with "--bucket s3://NAME/PREFIX". See docs/operate/bucket.md';
  throw new Refused(problemOf("not-found", `Node ${services.nodeId} has no bucket: ${advice}`));
}

/** @throws {Refused} */
function valueOf<T>(row: Result<T>): T {
  if (!row.ok) throw new Refused(row.error, row.message);
  return row.value;
}

export function bucketRoutes(api: Api, context: Node): void {
  if (api.isForwarded) return;
  for (const add of [statusRoutes, restoreRoutes, takeoverRoute]) add(api, context);
}

function statusRoutes(api: Api, context: Node): void {
  api.add({
    ...common,
    method: "get",
    path: "/v1/bucket",
    id: "getBucket",
    summary: "Show the bucket",
    description: "The age of the copy, what could be restored, and the progress of restores and of the verification. The lists have " +
      "only the topics that the caller may describe.",
    query: {
      topic: field(topicName, "Lists only the topics of this name", "orders").optional(),
      limit: integerParam(LIMIT, "Maximum length of each list").optional(),
    },
    access: [onCluster("describe")],
    answer: BucketStatus,
    answers: { 200: "The state of the bucket" },
  }, async ({ query: { topic: only, limit = LIMIT.default }, caller, deadline }) => {
    const { contents, restores: all, lackingTopics, ...status } = valueOf(await bucketOf(context).status(deadline));
    const { authorizer, controller } = context.services;
    const isVisible = visibleTopic(authorizer, caller);
    const isWanted = (topic: string) => (only ?? topic) === topic && isVisible({ topic });
    const restores = all.filter(({ topic }) => isWanted(topic)).sort((a, b) => a.phase.localeCompare(b.phase));
    const summary = contents && bucketSummary(contents, { isWanted, limit, exists: (topic) => controller.image.topics.has(topic) });
    const lists = { restores: restores.slice(0, limit), lackingTopics: lackingTopics.filter(isWanted).slice(0, limit) };
    return { status: 200, body: { ...status, contents: summary, restoreCount: restores.length, ...lists } };
  });

  api.add({
    ...common,
    method: "post",
    path: "/v1/bucket/verify",
    id: "verifyBucket",
    summary: "Verify the bucket",
    description: "Starts to read all objects and to check their checksums, unless a verification is running. `GET /v1/bucket` shows " +
      "the progress. Damaged and missing objects are uploaded again, if the cluster still has their records.",
    access: [onCluster("alter")],
    answer: BucketVerification,
    answers: { 202: "The verification is running" },
  }, async ({ deadline }) => ({ status: 202, body: valueOf(await bucketOf(context).verify(deadline)) }));
}

function restoreRoutes(api: Api, context: Node): void {
  api.add({
    ...common,
    method: "post",
    path: "/v1/bucket/restores",
    id: "restoreFromBucket",
    summary: "Restore a topic or its deleted records",
    description: "Creates a new topic, and starts to fill it from the bucket. The records keep their offsets. `GET /v1/bucket` shows " +
      "the progress. Retention and compaction of the new topic wait for a confirmation.",
    body: NewRestore,
    // The ACLs of the new name apply to the records from now on, so only a caller that may change ACLs can choose it.
    access: [
      onCluster("alter"),
      { operation: "read", type: "topic", isInBody: true, namesIn: ({ body }) => [body.topic] },
      { operation: "create", type: "topic", isInBody: true, orOnCluster: true, namesIn: ({ body }) => [body.as ?? body.topic] },
    ],
    audited: ({ body }) => body,
    answer: StartedRestore,
    answers: { 202: "The topic exists, and is being filled" },
  }, async ({ body: { topic, as = topic, topicId = null, withDeletedRecords }, deadline }) => {
    valueOf(await bucketOf(context).restoreTopic({ topic, as, topicId, withDeletedRecords }, deadline));
    return { status: 202, body: { topic: as } };
  });

  api.add({
    ...common,
    method: "post",
    path: "/v1/bucket/confirm",
    id: "confirmBucket",
    summary: "Confirm a restore or a loss",
    description:
      "Lets retention and compaction work in restored topics, and lets records that the cluster has lost expire in the bucket. " +
      "Gives up the records of tiered topics that neither the disks nor the bucket have.",
    body: NewConfirmation,
    access: [onCluster("alter")],
    audited: ({ body }) => body,
    loses: async ({ body: { topic = null }, ...call }) =>
      lossOfConfirmation(context.services, valueOf(await bucketOf(context).status(call.deadline)), topic, call),
    answer: Confirmation,
    answers: { 200: "The topics no longer wait" },
  }, async ({ body: { topic = null }, deadline }) => {
    const bucket = bucketOf(context);
    const { restored, lost, lacking } = waitingTopics(valueOf(await bucket.status(deadline)), topic);
    valueOf(await bucket.confirm(topic, deadline));
    return { status: 200, body: { topicCount: new Set([...restored, ...lost, ...lacking]).size } };
  });
}

function takeoverRoute(api: Api, context: Node): void {
  api.add({
    ...common,
    method: "post",
    path: "/v1/bucket/takeover",
    id: "takeOverBucket",
    summary: "Take the bucket back from another cluster",
    description: "Lets a fenced cluster write to its bucket again, after a restore by mistake, or if its disks are older than the " +
      "bucket. The other cluster is fenced instead. Records that only that one had stay in the bucket until a confirmation.",
    access: [onCluster("alter")],
    loses: async ({ deadline }) => lossOfTakeover(valueOf(await bucketOf(context).status(deadline)).health),
    answer: BucketHealth,
    answers: { 200: "This cluster writes to the bucket again" },
  }, async ({ deadline }) => {
    const bucket = bucketOf(context);
    valueOf(await bucket.takeOver(deadline));
    return { status: 200, body: valueOf(await bucket.status(deadline)).health };
  });
}
