/** `barnabas bucket restore` undoes a deletion. `barnabas bucket confirm` ends the protection of restored and of lost records. */
import type { Responses } from "../../admin/mod.ts";
import type { Context } from "../framework/context.ts";
import { command } from "../framework/declare.ts";
import { CommandFailed } from "../framework/exit.ts";
import { visible } from "../framework/output.ts";
import { counted } from "../../base/mod.ts";
import { type HttpApi, openApi, URL_FLAG } from "../http/api.ts";
import { ByteProgress, follow } from "./source.ts";

export const restore = command({
  name: "restore",
  summary: "restore a deleted topic or deleted records into the running cluster",
  details: `Creates a new topic, whose records keep their offsets. Overwrites nothing. Waits until the topic is complete. After Ctrl-C,
the cluster continues: to cancel, delete the new topic. For a whole cluster, use "barnabas serve --restore".`,
  connects: true,
  json: "topic, partitionCount, recordCount",
  flags: {
    "url": URL_FLAG,
    "as": { type: "string", value: "NAME", help: "name of the new topic, which must not exist; default TOPIC" },
    "id": { type: "string", value: "ID", help: "topic id, if several topics had the name; default that of the latest deletion" },
    "deleted-records": { type: "boolean", help: "for a deleted topic: also the records that were deleted before it" },
  },
  arguments: { topic: { label: "TOPIC", help: "its name in the bucket", completes: "topic" } },
  examples: [
    { command: "barnabas bucket restore orders", does: "a deleted topic" },
    { command: "barnabas bucket restore orders --as orders-restored", does: "a copy of a topic, with its deleted records" },
  ],
  async run(context, { flags, args }) {
    const api = await openApi(context, flags);
    const topic = flags.as ?? args.topic;
    const body = { topic: args.topic, as: topic, topicId: flags.id ?? undefined, withDeletedRecords: flags["deleted-records"] };
    await api.json<Responses.StartedBucketRestore>("/v1/bucket/restores", "topic", { method: "POST", body });
    const skipped = await whileFilling(context, api, topic);
    // Fails if the restore has ended because the topic was deleted, or if the status hides the topic from this user.
    const { partitionCount, recordCount } = await api.json<Responses.Topic>(`/v1/topics/${topic}`, "partitionCount");
    const records = recordCount === null ? "" : ` and ${counted(recordCount, "record")}`;
    await context.out.result(
      { topic, partitionCount, recordCount },
      () => `Restored topic "${topic}" with ${counted(partitionCount, "partition")}${records}\n`,
    );
    context.out.note(`Its retention and compaction wait. Check the records, and then run "barnabas bucket confirm ${topic}"`);
    if (skipped !== null) throw new CommandFailed(`The topic is incomplete. ${visible(skipped)}. The logs of the nodes list all such gaps`);
  },
});

/** Returns which records were left out, or null. */
async function whileFilling(context: Context, api: HttpApi, topic: string): Promise<string | null> {
  using progress = new ByteProgress(context, "Restoring");
  let totalBytes = 0;
  let lastProblem: string | null = null;
  for await (const { restores: [restore] } of follow(context, api, topic)) {
    if (restore?.phase !== "filling") return restore?.problem ?? null;
    const { bytesLeft, problem } = restore;
    if (problem !== null && problem !== lastProblem) {
      progress[Symbol.dispose]();
      context.out.note(`Waiting. ${visible(problem)}`);
    }
    lastProblem = problem;
    if (bytesLeft === null) continue;
    totalBytes = Math.max(totalBytes, bytesLeft);
    progress.show(totalBytes - bytesLeft, totalBytes);
  }
  return null;
}

export const confirm = command({
  name: "confirm",
  summary: "let retention work in restored topics, and let lost records expire in the bucket",
  details: `After a restore, retention and compaction wait, so that they do not delete old records before you have seen them.
After a loss of records without a deletion, nothing expires in the bucket. This command ends both, and first says what
will be deleted. It also gives up the records of tiered topics that neither the disks nor the bucket have.`,
  connects: true,
  isDestructive: true,
  json: "topicCount (those that have waited)",
  flags: { "url": URL_FLAG },
  arguments: { topic: { label: "TOPIC", help: "default all topics", optional: true, completes: "topic" } },
  examples: [{ command: "barnabas bucket confirm", does: "after the restore of a cluster" }],
  async run(context, { flags, args }) {
    const api = await openApi(context, flags);
    const change = { method: "POST", body: { topic: args.topic ?? undefined } } as const;
    const result = await api.json<Responses.BucketConfirmation>("/v1/bucket/confirm", "topicCount", change);
    const { topicCount } = result;
    await context.out.result(
      result,
      () => topicCount === 0 ? "Nothing waits for a confirmation\n" : `Confirmed ${counted(topicCount, "topic")}\n`,
    );
  },
});
