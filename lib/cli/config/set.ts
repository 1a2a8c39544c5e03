/** `barnabas config set` and `barnabas config unset`: change settings, or reset them to their defaults. */
import { command } from "../framework/declare.ts";
import { UsageError } from "../framework/exit.ts";
import { parseSettings } from "../framework/values.ts";
import { CHANGE_DETAILS, changeConfigs, parseResource, RESOURCE_FORM } from "./change.ts";

const validateOnly = { type: "boolean", help: "check the request without changing anything" } as const;

export const set = command({
  name: "set",
  summary: "set settings",
  details: CHANGE_DETAILS,
  connects: true,
  isDestructive: true,
  json: "an array of resource, ok, or error and message",
  flags: {
    "append": { type: "boolean", help: "add values to a list setting" },
    "subtract": { type: "boolean", help: "remove values from a list setting" },
    "validate-only": validateOnly,
  },
  arguments: {
    resource: { label: "RESOURCE", help: RESOURCE_FORM },
    pairs: { label: "NAME=VALUE", help: "the new value", many: true, completes: "topic-setting" },
  },
  examples: [
    { command: "barnabas config set topic/orders retention.ms=7d max.message.bytes=2MiB", does: "two settings of a topic" },
    { command: "barnabas config set broker log.retention.ms=1d", does: "a setting of all running brokers" },
  ],
  async run(context, { flags, args }) {
    if (flags.append && flags.subtract) throw new UsageError("Choose one of --append and --subtract");
    const operation = flags.append ? "append" : flags.subtract ? "subtract" : "set";
    const changes = parseSettings("", args.pairs).map(([name, value]) => ({ name, operation, value } as const));
    await changeConfigs(context, [parseResource(args.resource)], changes, flags["validate-only"]);
  },
});

export const unset = command({
  name: "unset",
  summary: "reset settings to their defaults",
  details: "Asks first if a default would delete records.",
  connects: true,
  isDestructive: true,
  json: "an array of resource, ok, or error and message",
  flags: { "validate-only": validateOnly },
  arguments: {
    resource: { label: "RESOURCE", help: RESOURCE_FORM },
    names: { label: "NAME", help: "setting name", many: true, completes: "topic-setting" },
  },
  examples: [{ command: "barnabas config unset topic/orders retention.ms", does: "use the broker's default again" }],
  async run(context, { flags, args }) {
    const changes = args.names.map((name) => ({ name, operation: "delete" } as const));
    await changeConfigs(context, [parseResource(args.resource)], changes, flags["validate-only"]);
  },
});
