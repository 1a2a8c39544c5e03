/** `barnabas topic alter` changes the settings of topics. `barnabas topic add-partitions` increases their partition count. */
import { CHANGE_DETAILS, changeConfigs } from "../config/change.ts";
import { command } from "../framework/declare.ts";
import { UsageError } from "../framework/exit.ts";
import { inOrder, settle } from "../framework/outcomes.ts";
import { counted } from "../../base/mod.ts";
import { parseSettings } from "../framework/values.ts";

export const alter = command({
  name: "alter",
  summary: "change settings of topics",
  details: CHANGE_DETAILS,
  connects: true,
  isDestructive: true,
  json: "an array of resource, ok, or error and message",
  flags: {
    "set": { type: "list", short: "s", value: "NAME=VALUE", help: "the new value of a setting", completes: "topic-setting" },
    "unset": { type: "list", short: "u", value: "NAME", help: "reset a setting to the broker's default", completes: "topic-setting" },
    "validate-only": { type: "boolean", help: "check the request without changing anything" },
  },
  arguments: { names: { label: "TOPIC", help: "its name", many: true, completes: "topic" } },
  examples: [{ command: "barnabas topic alter orders --set retention.ms=1h --unset segment.ms", does: "keep records for an hour" }],
  async run(context, { flags, args }) {
    const changes = [
      ...parseSettings("--set", flags.set).map(([name, value]) => ({ name, operation: "set" as const, value })),
      ...flags.unset.map((name) => ({ name, operation: "delete" as const })),
    ];
    if (changes.length === 0) throw new UsageError("Nothing to change: use --set NAME=VALUE or --unset NAME");
    await changeConfigs(context, args.names.map((name) => ({ type: "topic", name })), changes, flags["validate-only"]);
  },
});

export const addPartitions = command({
  name: "add-partitions",
  summary: "add partitions to a topic",
  details: "Afterwards, records with the same key can go to another partition than before. Partitions cannot be removed.",
  connects: true,
  json: "an array of topic, ok, or error and message",
  flags: {
    "to": { type: "integer", value: "N", min: 1, help: "new total number of partitions" },
    "validate-only": { type: "boolean", help: "check the request without changing anything" },
  },
  arguments: { names: { label: "TOPIC", help: "its name", many: true, completes: "topic" } },
  examples: [{ command: "barnabas topic add-partitions orders --to 12", does: "raise the total to 12" }],
  async run(context, { flags, args }) {
    const total = flags.to;
    if (total === null) throw new UsageError('Flag "--to" is missing: give the new total number of partitions');
    const admin = await context.clients.admin();
    const totals = Object.fromEntries(args.names.map((name) => [name, total]));
    const done = await admin.createPartitions(totals, { validateOnly: flags["validate-only"] });
    await settle(
      context,
      inOrder(args.names, done).map(([name, outcome]) => ({ of: { topic: name }, outcome })),
      ({ of }) => `Topic "${of["topic"]}" ${flags["validate-only"] ? "could have" : "has"} ${counted(total, "partition")}`,
    );
  },
});
