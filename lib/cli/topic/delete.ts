/** `barnabas topic delete` deletes topics. `barnabas topic delete-records` deletes the oldest records of partitions. */
import { confirm, listed } from "../framework/confirm.ts";
import { command } from "../framework/declare.ts";
import { CommandFailed, UsageError } from "../framework/exit.ts";
import { inOrder, settle } from "../framework/outcomes.ts";
import { chosenPartitions, endsOf, offsetsAt, partitionText, recordCounts, recordsText } from "../partitions.ts";
import { counted } from "../../base/mod.ts";
import { OFFSET_SPEC_FORM, parseOffsetSpec } from "../framework/values.ts";

/** The content of each internal topic, in words for users. */
const INTERNAL_STATE = new Map([
  ["__consumer_offsets", "the committed offsets of all groups"],
  ["__transaction_state", "the state of all transactions"],
  ["_schemas", "all schemas of the registry"],
]);

export const deleteTopics = command({
  name: "delete",
  summary: "delete topics with all their records",
  connects: true,
  isDestructive: true,
  json: "an array of topic, ok, or error and message",
  flags: { "if-exists": { type: "boolean", help: "ignore topics that do not exist" } },
  arguments: { names: { label: "TOPIC", help: "its name", many: true, completes: "topic" } },
  examples: [{ command: "barnabas topic delete orders --yes", does: "without confirmation" }],
  async run(context, { flags, args }) {
    const admin = await context.clients.admin();
    await confirm(context, async () => {
      const records = recordsText([...(await recordCounts(context, args.names)).values()]);
      const state = args.names.flatMap((name) => INTERNAL_STATE.get(name) ?? []);
      return `Delete ${listed("topic", args.names)}, with ${[records, ...state].join(", and ")}`;
    });
    const rows = inOrder(args.names, await admin.deleteTopics(args.names)).map(([name, outcome]) => {
      const isGone = flags["if-exists"] && !outcome.ok && outcome.error.error === "UNKNOWN_TOPIC_OR_PARTITION";
      return { of: { topic: name }, outcome: isGone ? { ok: true as const, value: undefined } : outcome };
    });
    await settle(context, rows, ({ of }) => `Deleted topic "${of["topic"]}"`);
  },
});

export const deleteRecords = command({
  name: "delete-records",
  summary: "delete the oldest records of partitions",
  details: "--before -N keeps the last N records of each partition that a consumer with read_committed receives, and all later records.",
  connects: true,
  isDestructive: true,
  json: "an array of topic, partition, ok, and start (the new first offset) or error and message",
  flags: { "before": { type: "string", value: "PLACE", help: `delete records before this position: ${OFFSET_SPEC_FORM}` } },
  arguments: { topics: { label: "TOPIC[:PARTITIONS]", help: "for example orders or orders:0,3-5", many: true, completes: "topic" } },
  examples: [
    { command: "barnabas topic delete-records orders --before latest", does: "all existing records" },
    { command: "barnabas topic delete-records orders:0 --before 7d", does: "records older than a week" },
  ],
  async run(context, { flags, args }) {
    if (flags.before === null) throw new UsageError('Flag "--before" is missing: add a position, or "latest" to delete all records');
    const spec = parseOffsetSpec("--before", flags.before, context.io.clock.wall());
    const admin = await context.clients.admin();
    const partitions = await chosenPartitions(admin, "TOPIC", args.topics);
    const [ends, offsets] = await Promise.all([
      endsOf(context.out, admin, partitions),
      offsetsAt(context, admin, partitions, spec, "read_committed"),
    ]);
    const count = offsets.reduce((sum, offset, row) => sum + Math.max(0, offset - (ends[row]?.start ?? offset)), 0);
    if (partitions.length === 0) throw new CommandFailed("No partitions to change");
    await confirm(context, `Delete ${counted(count, "record")} of ${listed("partition", partitions.map(partitionText))}`);
    const done = await admin.deleteRecords(partitions.map((partition, row) => ({ ...partition, offset: offsets[row]! })));
    await settle(
      context,
      done.map((outcome) => ({ of: { topic: outcome.topic, partition: outcome.partition }, outcome })),
      ({ of, value }) => `Partition ${of["topic"]}-${of["partition"]} begins at ${value}`,
      (start) => ({ start }),
    );
  },
});
