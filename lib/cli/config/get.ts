/** `barnabas config get`: shows settings with their values and sources. */
import { suggestion } from "../../base/mod.ts";
import { isDefault, noEffectIn } from "../../config/mod.ts";
import { command } from "../framework/declare.ts";
import { CommandFailed } from "../framework/exit.ts";
import { valueOf } from "../framework/outcomes.ts";
import { parseResource, RESOURCE_FORM } from "./change.ts";

export const get = command({
  name: "get",
  summary: "show settings with their values and sources",
  details: "Without names, shows all settings that differ from their default. Hides secret values.",
  connects: true,
  json: "an array of name, value, source, isReadOnly, isSensitive, type, documentation, synonyms",
  flags: { "all": { type: "boolean", short: "a", help: "include settings with their default value" } },
  arguments: {
    resource: { label: "RESOURCE", help: RESOURCE_FORM },
    names: { label: "NAME", help: "names of the settings to show", optional: true, many: true, completes: "topic-setting" },
  },
  examples: [
    { command: "barnabas config get topic/orders --all", does: "all settings of a topic" },
    { command: "barnabas config get broker/1 log.retention.ms", does: "one setting of a broker" },
  ],
  async run({ clients, out }, { flags, args }) {
    const resource = parseResource(args.resource);
    const admin = await clients.admin();
    const [outcome] = await admin.describeConfigs([resource]);
    if (outcome === undefined) throw new CommandFailed(`The cluster did not return settings of "${args.resource}": try again`);
    const entries = valueOf(outcome).toSorted((a, b) => a.name < b.name ? -1 : 1);
    const unknown = args.names.find((name) => !entries.some((entry) => entry.name === name));
    if (unknown !== undefined) {
      throw new CommandFailed(`"${args.resource}" has no setting "${unknown}"${suggestion(unknown, entries.map(({ name }) => name))}`);
    }
    const shown = entries.filter((entry) =>
      args.names.length > 0 ? args.names.includes(entry.name) : flags.all || !isDefault(entry) && entry.source !== "unknown"
    );
    await out.result(shown, () =>
      out.table(
        [{ title: "NAME" }, { title: "VALUE" }, { title: "SOURCE" }, { title: "CHANGEABLE" }],
        shown.map(({ name, value, source, isReadOnly, isSensitive }) => [
          name,
          isSensitive ? "(hidden)" : value,
          source,
          isReadOnly ? "no" : "yes",
        ]),
      ));
    for (const entry of shown) {
      const { name } = entry;
      const reason = noEffectIn(entry.documentation);
      if (reason !== null && (args.names.length > 0 || !isDefault(entry))) out.note(`"${name}" has no effect: ${reason}`);
    }
    if (shown.length === 0) out.note("All settings have their defaults. Use --all to show them");
  },
});
