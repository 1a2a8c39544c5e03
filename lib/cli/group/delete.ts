/** `barnabas group delete` deletes groups. `barnabas group delete-offsets` deletes selected committed offsets of a group. */
import { confirm, listed } from "../framework/confirm.ts";
import { command } from "../framework/declare.ts";
import { UsageError } from "../framework/exit.ts";
import { inOrder, settle } from "../framework/outcomes.ts";
import { chosenPartitions, partitionText } from "../partitions.ts";
import { counted } from "../../base/mod.ts";
import { isShareGroup, offsetsOf } from "./offsets.ts";

const POSITION_IS_LOST = ", so that consumers skip records or read them again";

export const deleteGroups = command({
  name: "delete",
  summary: "delete groups with their offsets",
  details: "Groups with active members cannot be deleted.",
  connects: true,
  isDestructive: true,
  json: "an array of groupId, ok, or error and message",
  flags: {},
  arguments: { ids: { label: "GROUP", help: "group id", many: true, completes: "group" } },
  examples: [{ command: "barnabas group delete billing --yes", does: "without confirmation" }],
  async run(context, { args }) {
    const admin = await context.clients.admin();
    await confirm(context, async () => {
      const offsets = (await Promise.all(args.ids.map(async (id) => offsetsOf(admin, id, await isShareGroup(admin, id) ?? false)))).flat();
      return `Delete ${listed("group", args.ids)}, with ${counted(offsets.length, "committed offset")}${
        offsets.length > 0 ? POSITION_IS_LOST : ""
      }`;
    });
    const rows = inOrder(args.ids, await admin.deleteGroups(args.ids)).map(([groupId, outcome]) => ({ of: { groupId }, outcome }));
    await settle(context, rows, ({ of }) => `Deleted group "${of["groupId"]}"`);
  },
});

export const deleteOffsets = command({
  name: "delete-offsets",
  summary: "delete committed offsets of a group",
  details:
    "Offsets of topics that members are subscribed to cannot be deleted. A share group must have no members, and forgets whole topics.",
  connects: true,
  isDestructive: true,
  json: "an array of topic, partition, ok, or error and message",
  flags: {
    "topic": { type: "list", short: "t", value: "TOPIC[:PARTITIONS]", help: "for example orders or orders:0,3-5", completes: "topic" },
  },
  arguments: { group: { label: "GROUP", help: "group id", completes: "group" } },
  examples: [{ command: "barnabas group delete-offsets billing --topic orders --yes", does: "delete the offsets of one topic" }],
  async run(context, { flags, args }) {
    if (flags.topic.length === 0) throw new UsageError('Flag "--topic" is missing: name the topics');
    const admin = await context.clients.admin();
    const isShare = await isShareGroup(admin, args.group);
    if (isShare && flags.topic.some((topic) => topic.includes(":"))) {
      throw new UsageError("For a share group, name only topics, without partitions");
    }
    const partitions = await chosenPartitions(admin, "--topic", flags.topic);
    await confirm(
      context,
      `Delete the offsets of group ${args.group} in ${listed("partition", partitions.map(partitionText))}${POSITION_IS_LOST}`,
    );
    const byTopic = isShare ? await admin.deleteShareGroupOffsets(args.group, [...new Set(partitions.map(({ topic }) => topic))]) : null;
    const done = byTopic === null
      ? await admin.deleteGroupOffsets(args.group, partitions)
      : partitions.map((one) => ({ ...one, ...byTopic.get(one.topic)! }));
    await settle(
      context,
      done.map((outcome) => ({ of: { topic: outcome.topic, partition: outcome.partition }, outcome })),
      ({ of }) => `Deleted the offset of ${of["topic"]}-${of["partition"]}`,
    );
  },
});
