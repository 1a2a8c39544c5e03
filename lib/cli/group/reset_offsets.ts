/** `barnabas group reset-offsets`: shows the new offsets, and commits them with --execute. Source of the options: KIP-122. */
import type { AdminApi, KafkaError, TopicPartition } from "../../client/mod.ts";
import { resetOffset } from "../../protocol/mod.ts";
import { confirm, listed } from "../framework/confirm.ts";
import type { Context } from "../framework/context.ts";
import { command } from "../framework/declare.ts";
import { explained } from "../framework/errors.ts";
import { CommandFailed, UsageError } from "../framework/exit.ts";
import { valueOf } from "../framework/outcomes.ts";
import { chosenPartitions, endsOf, offsetsAt, partitionText } from "../partitions.ts";
import { counted, sumOf } from "../../base/mod.ts";
import { OFFSET_SPEC_FORM, type OffsetSpec, parseOffsetSpec } from "../framework/values.ts";
import { byPartition, isShareGroup, offsetsOf } from "./offsets.ts";

export const resetOffsets = command({
  name: "reset-offsets",
  summary: "change the committed offsets of a group; shows a plan unless --execute is given",
  details: "The group must have no active members. Offsets are limited to existing records. --shift needs a committed offset.\n" +
    "--execute asks first if the group would skip records. A share group delivers all records from the new offsets on, also finished ones.",
  connects: true,
  isDestructive: true,
  json: "groupId, executed, and offsets: topic, partition, current, next, and error and message where it failed",
  flags: {
    "topic": { type: "list", short: "t", value: "TOPIC[:PARTITIONS]", help: "for example orders or orders:0,3-5", completes: "topic" },
    "all-topics": { type: "boolean", help: "all partitions with committed offsets, except a queue's dead letters" },
    "to": { type: "string", value: "PLACE", help: OFFSET_SPEC_FORM },
    "shift": { type: "integer", value: "N", help: "move offsets by N records; negative moves back" },
    "share": { type: "boolean", help: "if the group does not exist, create a share group and not a consumer group" },
    "dry-run": { type: "boolean", help: "only show the plan (default)" },
    "execute": { type: "boolean", help: "apply the plan" },
  },
  arguments: { group: { label: "GROUP", help: "group id", completes: "group" } },
  examples: [
    { command: "barnabas group reset-offsets billing --all-topics --to earliest", does: "show the plan to read all records again" },
    { command: "barnabas group reset-offsets billing --topic orders --to 2h --execute", does: "read the last two hours again" },
    { command: "barnabas group reset-offsets billing --topic orders:3 --shift 1 --execute", does: "skip one unreadable record" },
  ],
  async run(context, { flags, args }) {
    if ((flags.to === null) === (flags.shift === null)) throw new UsageError("Choose the new offsets: --to PLACE or --shift N");
    if ((flags.topic.length === 0) === !flags["all-topics"]) throw new UsageError("Choose the topics: --topic NAME or --all-topics");
    if (flags.execute && flags["dry-run"]) throw new UsageError("Choose one of --execute and --dry-run");
    const target = flags.to === null ? { shift: flags.shift! } : parseOffsetSpec("--to", flags.to, context.io.clock.wall());
    const admin = await context.clients.admin();
    const isShare = await isShareGroup(admin, args.group) ?? flags.share;
    if (flags.share && !isShare) throw new CommandFailed(`Group "${args.group}" is not a share group: leave out --share`);
    const kept = isShare && flags["all-topics"] ? await deadLetterTopicOf(admin, args.group) : null;
    const committed = (await offsetsOf(admin, args.group, isShare)).filter(({ topic }) => topic !== kept);
    const plan = await planned(context, admin, committed, flags.topic, target);
    if (plan.length === 0) throw new CommandFailed(`Group "${args.group}" has no committed offsets: choose partitions with --topic`);
    if (flags.execute) await confirmSkipping(context, args.group, plan);
    const failures = flags.execute ? await execute(admin, args.group, isShare, plan) : new Map<Step, Failure>();
    await show(context, args.group, plan, flags.execute, failures);
  },
});

interface Step extends TopicPartition {
  /** Committed offset, or null if there is none. */
  readonly current: number | null;
  readonly next: number;
}

type Failure = Pick<KafkaError, "error" | "message">;

/** A queue's position in this topic says which letters were sent back or discarded. Returns null if the user may not see the settings. */
async function deadLetterTopicOf(admin: AdminApi, group: string): Promise<string | null> {
  const row = (await admin.describeConfigs([{ type: "group", name: group }]))[0]!;
  if (!row.ok && row.error.error === "GROUP_AUTHORIZATION_FAILED") return null;
  return valueOf(row).find(({ name }) => name === "errors.deadletterqueue.topic.name")?.value ?? null;
}

async function planned(
  context: Context,
  admin: AdminApi,
  committed: readonly (TopicPartition & { readonly offset: number })[],
  topics: readonly string[],
  target: OffsetSpec | { readonly shift: number },
): Promise<readonly Step[]> {
  const current = new Map(committed.map(({ topic, partition, offset }) => [`${topic}/${partition}`, offset]));
  const partitions = topics.length === 0
    ? committed.map(({ topic, partition }) => ({ topic, partition }))
    : await chosenPartitions(admin, "--topic", topics);
  const at = ({ topic, partition }: TopicPartition) => current.get(`${topic}/${partition}`) ?? null;
  const isShift = typeof target === "object" && "shift" in target;
  const [ends, offsets] = await Promise.all([
    isShift ? endsOf(context.out, admin, partitions) : [],
    isShift ? [] : offsetsAt(context, admin, partitions, target),
  ]);
  const next = (partition: TopicPartition, row: number): number => {
    if (!isShift) return offsets[row]!;
    const { start, end } = ends[row]!;
    const name = `${partition.topic}-${partition.partition}`;
    if (start === null || end === null) throw new CommandFailed(`Partition ${name} has no leader: try again later`);
    const shifted = resetOffset({ start, end, atTime: -1, committed: at(partition) }, { kind: "shift", by: target.shift });
    if (shifted === null) throw new CommandFailed(`Cannot shift partition ${name}: it has no committed offset. Set one with --to`);
    return shifted.offset;
  };
  return partitions.map((partition, row) => ({ ...partition, current: at(partition), next: next(partition, row) }))
    .sort(byPartition);
}

async function confirmSkipping(context: Context, group: string, plan: readonly Step[]): Promise<void> {
  const forward = plan.filter(({ current, next }) => current !== null && next > current);
  if (forward.length === 0) return;
  const count = sumOf(forward, ({ current, next }) => next - current!);
  const partitions = listed("partition", forward.map(partitionText));
  await confirm(context, `Make group ${group} skip up to ${counted(count, "record")} that it has not read, in ${partitions}`);
}

/** Commits the new offsets. Returns the error of each partition that failed. */
async function execute(admin: AdminApi, group: string, isShare: boolean, plan: readonly Step[]): Promise<Map<Step, Failure>> {
  const offsets = plan.map(({ topic, partition, next }) => ({ topic, partition, offset: next }));
  const done = await (isShare ? admin.alterShareGroupOffsets(group, offsets) : admin.alterGroupOffsets(group, offsets));
  return new Map(plan.flatMap((step, row) => {
    const outcome = done[row];
    if (outcome === undefined || outcome.ok) return [];
    return [[step, { error: outcome.error.error, message: reasonOf(group, outcome.error) }] as const];
  }));
}

/** Returns the message for an error of the coordinator. UNKNOWN_MEMBER_ID means that the group still has members. */
function reasonOf(group: string, error: KafkaError): string {
  return ["UNKNOWN_MEMBER_ID", "NON_EMPTY_GROUP"].includes(error.error)
    ? `Group "${group}" has members: stop them first`
    : explained(error);
}

async function show(
  { out }: Context,
  groupId: string,
  plan: readonly Step[],
  executed: boolean,
  failures: ReadonlyMap<Step, Failure>,
): Promise<void> {
  const offsets = plan.map((step) => ({ ...step, ...failures.get(step) }));
  await out.result({ groupId, executed, offsets }, () =>
    out.table(
      [
        { title: "TOPIC" },
        { title: "PARTITION", align: "right" },
        { title: "CURRENT", align: "right" },
        { title: "NEW", align: "right" },
        { title: "CHANGE", align: "right" },
        ...(failures.size > 0 ? [{ title: "" }] : []),
      ],
      plan.map((step) => [
        step.topic,
        step.partition,
        step.current,
        step.next,
        step.current === null ? "new" : `${step.next < step.current ? "" : "+"}${step.next - step.current}`,
        ...(failures.size > 0 ? [failures.has(step) ? "failed" : "done"] : []),
      ]),
    ));
  for (const why of new Set(Array.from(failures.values(), ({ message }) => message))) out.error(why);
  if (failures.size > 0) throw new CommandFailed("");
  out.note(executed ? `Moved group "${groupId}"` : "Nothing has changed yet. Add --execute to apply this plan");
}
