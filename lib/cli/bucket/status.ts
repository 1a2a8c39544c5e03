/** `barnabas bucket status`: shows the age of the copy, what could be restored, and how to undo each deletion. */
import type { Responses } from "../../admin/mod.ts";
import { command } from "../framework/declare.ts";
import { type Cell, type Output, visible } from "../framework/output.ts";
import { counted, durationText, sizeText } from "../../base/mod.ts";
import { timeText } from "../framework/values.ts";
import { openApi } from "../http/api.ts";
import { readDirectly, SOURCE_FLAGS, statusOf } from "./source.ts";

type Status = Responses.BucketStatus;
type Contents = NonNullable<Status["contents"]>;
type Fields = readonly (readonly [name: string, value: Cell])[];

const ROWS = 20;
const ALL_ROWS = 1_000_000;

const STATES = {
  "copying": "copying",
  "restoring": "the cluster is being restored",
  "read-only": "read-only: this cluster is a copy (--restore-copy), and its changes reach no bucket",
  "fenced": 'fenced: this cluster leaves the bucket untouched. Run "barnabas doctor"',
};
const LACKING_ADVICE = 'Put their objects back, or give the records up with "barnabas bucket confirm"';
const DELETIONS = { lost: "records lost", topic: "topic deleted", records: "records deleted" };

export const status = command({
  name: "status",
  summary: "show the age of the copy, what could be restored, and how to undo deletions",
  details: `With --bucket, it needs no cluster, and uses the AWS_* variables of this shell. See docs/operate/bucket.md.`,
  connects: true,
  json: "health (url, state, ageMs, problem, …), undoMs, contents (topics, deletions, …), restores, verification. With --bucket: contents",
  flags: { ...SOURCE_FLAGS, "all": { type: "boolean", help: `print all rows of each list, not only the first ${ROWS}` } },
  arguments: { topic: { label: "TOPIC", help: "list only the topics of this name", optional: true, completes: "topic" } },
  examples: [
    { command: "barnabas bucket status", does: "the bucket of the running cluster" },
    { command: "barnabas bucket status --bucket s3://backups/shop", does: "what a restore would find" },
  ],
  async run(context, { flags, args: { topic } }) {
    const { io, out } = context;
    const limit = flags.all || out.isJson ? ALL_ROWS : ROWS;
    if (flags.bucket === null) {
      const status = await statusOf(await openApi(context, flags), topic, limit);
      const fields = [...healthFields(status), ...contentFields(status.contents)];
      return await out.result(status, () => out.fields(fields) + contentsText(out, status.contents) + restoresText(out, status));
    }
    const stored = await readDirectly(context, flags, ({ readContents }, store) => readContents(io, store));
    const { bucketSummary } = await import("../../bucket/mod.ts");
    const contents = bucketSummary(stored, { isWanted: (name) => (topic ?? name) === name, limit });
    await out.result({ contents }, () => out.fields([["Bucket", stored.url], ...contentFields(contents)]) + contentsText(out, contents));
  },
});

function healthFields({ health, undoMs, verification, lackingTopics }: Status): Fields {
  const { url, state, ageMs, lagMs, problem, readProblem = null, damagedObjectCount, lackingTopicCount, strayObjectCount = 0 } = health;
  const lostTopicCount = health.lostTopicCount - lackingTopicCount;
  const fields: Fields = [
    ["Bucket", url],
    ["State", STATES[state]],
    ["Age of the copy", state === "read-only" ? null : `${durationText(ageMs)} (bucket.lag.ms is ${durationText(lagMs)})`],
    ["Problem", problem],
    ["Not readable", readProblem === problem ? null : readProblem],
    ["Records missing", lackingTopics.length === 0 ? null : `in ${lackingTopics.join(", ")}. ${LACKING_ADVICE}`],
    ["Damaged", damagedObjectCount === 0 ? null : `${counted(damagedObjectCount, "object")}, not replaced yet`],
    ["Unknown", strayObjectCount === 0 ? null : `${counted(strayObjectCount, "object")} without a manifest. Run "barnabas doctor"`],
    [
      "Deletions stay",
      state !== "copying"
        ? null
        : lostTopicCount === 0
        ? `${durationText(undoMs)} (bucket.undo.ms)`
        : `until "barnabas bucket confirm", because the cluster has lost records of ${counted(lostTopicCount, "topic")}`,
    ],
    [
      "Verification",
      verification && `${verification.state}, started ${timeText(verification.startedAtMs)}, ${verification.damagedCount} damaged`,
    ],
  ];
  return fields.filter(([, value]) => value !== null);
}

function contentFields(contents: Contents | null): Fields {
  if (contents === null) return [];
  const { writtenAtMs, completeAtMs = null, clusterId, bytes, objectCount, topicCount, userCount, aclCount, quotaCount } = contents;
  return [
    ["Complete up to", completeAtMs === null ? "unknown: no manifest notes a complete copy" : timeText(completeAtMs)],
    ["Last change", `${timeText(writtenAtMs)}, by cluster ${clusterId}`],
    ["Size", `${sizeText(bytes)} in ${counted(objectCount, "object")}`],
    ["Topics", topicCount],
    ["Access", `${counted(userCount, "user")}, ${counted(aclCount, "ACL")}, ${counted(quotaCount, "quota")}`],
  ];
}

/** Returns a table with its title, or nothing if it has no rows. */
function section(title: string, table: string, shown: readonly unknown[], count: number): string {
  if (count === 0) return "";
  return `\n${title}:\n${table}${count > shown.length ? `… and ${count - shown.length} more: name a TOPIC, or add --all\n` : ""}`;
}

function contentsText(out: Output, contents: Contents | null): string {
  if (contents === null) return "";
  const { topics, topicCount, deletions, deletionCount } = contents;
  const stored = out.table(
    [{ title: "TOPIC" }, ...["PARTITIONS", "OFFSETS", "SIZE"].map((title) => ({ title, align: "right" as const }))],
    topics.map((
      { name, partitionCount, hasRecords, offsetCount, bytes },
    ) => [name, partitionCount, ...hasRecords ? [offsetCount, sizeText(bytes)] : [null, "bucket.enable=false"]]),
  );
  const deleted = out.table(
    [{ title: "TOPIC" }, { title: "EVENT" }, { title: "TIME" }, { title: "TO UNDO" }],
    deletions.map(({ topic, kind, atMs, command }) => [topic, DELETIONS[kind], timeText(atMs), command]),
  );
  return section("A restore of the cluster gets", stored, topics, topicCount) +
    section("Only the bucket still has", deleted, deletions, deletionCount);
}

function restoresText(out: Output, { restores, restoreCount }: Status): string {
  const table = out.table(
    [{ title: "TOPIC" }, { title: "STATE" }],
    restores.map(({ topic, phase, bytesLeft, problem }) => [
      topic,
      phase === "unconfirmed"
        ? `${
          problem === null ? "complete" : `incomplete. ${visible(problem)}`
        }. Retention and compaction wait for "barnabas bucket confirm"`
        : `filling${bytesLeft === null ? "" : `, ${sizeText(bytesLeft)} left`}${problem === null ? "" : `. ${visible(problem)}`}`,
    ]),
  );
  return section("Restored topics", table, restores, restoreCount);
}
